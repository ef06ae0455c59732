/**
 * A copy of Raft's compiled code in which every private field is a plain one, so that a member can be forked, and
 * compared with another down to its last variable.
 *
 * The explorer does both, millions of times, and the core should offer neither: a `clone()` that forgets a new field
 * would make the search miss what it is there to find. Here nothing can be forgotten, because all fields are taken but
 * a few, which are listed with the reason.
 *
 * The copy is made by turning `#name` into `hidden_name`. On the way a bug of test/mutants may be planted.
 */
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { RawNode } from "../../../../src/core/raft/raft.js";
import { type Edit, edited } from "../../../mutants/mutant.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";

const CORE = fileURLToPath(new URL("../../../../src/core", import.meta.url));

/** What raft.ts exports. */
export type RaftModule = typeof import("../../../../src/core/raft/raft.js");

/** Loads a fresh copy. Of `edits` those are made that are for Raft. */
export async function loadForkable(edits: readonly Edit[] = []): Promise<RaftModule> {
  const copy = temporaryDirectory("explore");
  try {
    cpSync(join(CORE, "base"), join(copy, "base"), { recursive: true });
    cpSync(join(CORE, "raft"), join(copy, "raft"), { recursive: true });
    writeFileSync(join(copy, "package.json"), '{"type":"module"}');
    for (const file of readdirSync(join(copy, "raft")).filter((name) => name.endsWith(".js"))) {
      const path = join(copy, "raft", file);
      const text = edited(`src/core/raft/${file}`, readFileSync(path, "utf8"), edits);
      writeFileSync(path, text.replace(/#(?=[A-Za-z])/g, "hidden_"));
    }
    return (await import(pathToFileURL(join(copy, "raft", "raft.js")).href)) as RaftModule;
  } finally {
    removeDirectory(copy);
  }
}

/** Shared between a member and its forks, since nothing changes them: settings, and bytes. */
const isShared = (key: string): boolean => key === "settings";

/**
 * Left out of a member's identity: the settings, and the random election timeout. The explorer decides itself when a
 * timer runs out, so what would have been drawn next makes no difference.
 */
const LEFT_OUT: ReadonlySet<string> = new Set(["settings", "randomizedElectionTimeout", "hidden_random"]);

function forkValue(value: unknown, known: Map<object, unknown>): unknown {
  if (typeof value === "function") throw new Error("a member holds a function: it cannot be forked");
  if (typeof value !== "object" || value === null) return value;
  if (Object.isFrozen(value) || ArrayBuffer.isView(value)) return value;
  const earlier = known.get(value);
  if (earlier !== undefined) return earlier;
  if (Array.isArray(value)) {
    const copy: unknown[] = [];
    known.set(value, copy);
    for (const part of value) copy.push(forkValue(part, known));
    return copy;
  }
  if (value instanceof Map) {
    const copy = new Map<unknown, unknown>();
    known.set(value, copy);
    for (const [key, part] of value) copy.set(forkValue(key, known), forkValue(part, known));
    return copy;
  }
  if (value instanceof Set) {
    const copy = new Set<unknown>();
    known.set(value, copy);
    for (const part of value) copy.add(forkValue(part, known));
    return copy;
  }
  const copy = Object.create(Object.getPrototypeOf(value) as object) as Record<string, unknown>;
  known.set(value, copy);
  for (const [key, part] of Object.entries(value)) copy[key] = isShared(key) ? part : forkValue(part, known);
  return copy;
}

/** A second member in the same state, that shares nothing with the first which either could change. */
export function fork(node: RawNode): RawNode {
  return forkValue(node, new Map()) as RawNode;
}

/** A text that is equal for equal states and different for different ones. */
export function identity(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value);
  if (ArrayBuffer.isView(value)) return `<${(value as Uint8Array).join(",")}>`;
  if (Array.isArray(value)) return `[${value.map(identity).join(",")}]`;
  if (value instanceof Map)
    return `{${[...value].map(([k, v]) => `${identity(k)}:${identity(v)}`).join(",")}}`;
  if (value instanceof Set) return `{${[...value].map(identity).join(",")}}`;
  let text = "(";
  for (const [key, part] of Object.entries(value)) if (!LEFT_OUT.has(key)) text += `${identity(part)};`;
  return `${text})`;
}
