/**
 * Documents and agents' files that the release starts with, and many small changes of them: whatever it took, this
 * build starts with, too, if only with a warning.
 */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import type * as agentFiles from "../../src/config/agent-file.js";
import type * as clusterFiles from "../../src/config/config.js";
import { moduleOf } from "./contract.js";
import { THIS } from "./packages.js";
import { installReleased, type Released } from "./released.js";

/** What operators may write in the place of a value, by mistake or on purpose. */
const OTHER_VALUES: readonly unknown[] = [
  ...[null, "", " ", "a b", "constructor", "ä", "x".repeat(300), true, 0, 1, -1, 1.5, 1e9],
  ...[
    "1ms",
    "1s",
    "10m",
    "999h",
    "::1",
    "127.0.0.1:1",
    "[::1]:65535",
    "http://[::1]:80/a?b#c",
    "(a+)+$",
    "*",
  ],
  ...[[], {}, [""], ["a", "a"]],
];

type Node = Record<string, unknown>;

/** The document with one value left out, or replaced by the next of `OTHER_VALUES`. */
function* changesOf(document: unknown, changeEvery: number): Generator<string> {
  const places: { readonly holder: Node; readonly key: string }[] = [];
  const walk = (value: unknown): void => {
    if (typeof value !== "object" || value === null) return;
    for (const [key, inner] of Object.entries(value)) {
      places.push({ holder: value as Node, key });
      walk(inner);
    }
  };
  walk(document);
  let turn = 0;
  for (const { holder, key } of places.filter((_, i) => i % changeEvery === 0)) {
    const before = holder[key];
    holder[key] = OTHER_VALUES[turn++ % OTHER_VALUES.length];
    yield stringify(document);
    if (!Array.isArray(holder)) {
      delete holder[key];
      yield stringify(document);
    }
    holder[key] = before;
  }
}

/** What became of the documents: how many the release took, and which of them this build refuses. */
export interface Evaluated {
  readonly taken: number;
  readonly refused: readonly string[];
}

/**
 * Validates the release's examples, and changes of them, as it and the build in `now` would at a start. One value in
 * `changeEvery` is changed.
 */
export async function compareDocuments(
  release: Released,
  now: string,
  changeEvery: number,
): Promise<Evaluated> {
  const judges = await Promise.all(
    [installReleased(release).root, now].map(async (root) => {
      const folder = existsSync(join(root, "dist/src/config")) ? "config" : "drivers/config"; // up to 0.2.0
      const { parseConfig } = await moduleOf<typeof clusterFiles>(root, `${folder}/config.js`);
      const { parseAgentConfig } = await moduleOf<typeof agentFiles>(root, `${folder}/agent-file.js`);
      return { cluster: parseConfig, agent: parseAgentConfig };
    }),
  );
  // The first release's package has no examples.
  const git = (...words: string[]): string =>
    execFileSync("git", ["-C", THIS, ...words], { encoding: "utf8" });
  const files = git("ls-tree", "-r", "--name-only", release.commit, "examples")
    .split("\n")
    .filter((name) => /\/(pointsman|agent-.*)\.yaml$/.test(name));
  let taken = 0;
  const refused: string[] = [];
  for (const file of files) {
    const text = git("show", `${release.commit}:${file}`);
    const kind = file.includes("agent-") ? "agent" : "cluster";
    for (const each of [text, ...changesOf(parse(text), changeEvery)]) {
      const [old, current] = judges.map((judge) => judge[kind](each, file, "start"));
      if (old?.kind !== "accepted") continue;
      taken += 1;
      if (current?.kind === "refused") refused.push(`${file}: ${current.errors[0]?.message}\n${each}`);
    }
  }
  return { taken, refused };
}
