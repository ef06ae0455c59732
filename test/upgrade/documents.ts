/**
 * Documents and agents' files that the release starts with, and many small changes of them: whatever it took, this
 * build starts with, too, if only with a warning.
 */
import { execFileSync } from "node:child_process";
import { parse, stringify } from "yaml";
import type * as agentFiles from "../../src/drivers/config/agent-file.js";
import type * as clusterFiles from "../../src/drivers/config/config.js";
import { moduleOf } from "./contract.js";
import { THIS } from "./packages.js";
import { RELEASES } from "./released.js";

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

/**
 * The document with one value left out, or replaced by `each` of the others: in turn, so that all of them have theirs.
 */
function* changesOf(document: unknown, each: number): Generator<string> {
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
  for (const { holder, key } of places) {
    const before = holder[key];
    for (let i = 0; i < each; i++) {
      holder[key] = OTHER_VALUES[turn++ % OTHER_VALUES.length];
      yield stringify(document);
    }
    if (!Array.isArray(holder)) {
      delete holder[key];
      yield stringify(document);
    }
    holder[key] = before;
  }
}

/** What became of the documents: how many the release took, and which of them this build refuses. */
export interface Judged {
  readonly taken: number;
  readonly refused: readonly string[];
}

/** Judges the release's examples, and changes of them, as the builds in `before` and `now` would at a start. */
export async function compareDocuments(before: string, now: string, changes = 1): Promise<Judged> {
  const judges = await Promise.all(
    [before, now].map(async (root) => {
      const { parseConfig } = await moduleOf<typeof clusterFiles>(root, "drivers/config/config.js");
      const { parseAgentConfig } = await moduleOf<typeof agentFiles>(root, "drivers/config/agent-file.js");
      return { cluster: parseConfig, agent: parseAgentConfig };
    }),
  );
  // The release's package has no examples.
  const git = (...words: string[]): string =>
    execFileSync("git", ["-C", THIS, ...words], { encoding: "utf8" });
  const files = git("ls-tree", "-r", "--name-only", RELEASES["0.1.0"].commit, "examples")
    .split("\n")
    .filter((name) => name.endsWith(".yaml"));
  let taken = 0;
  const refused: string[] = [];
  for (const file of files) {
    const text = git("show", `${RELEASES["0.1.0"].commit}:${file}`);
    const kind = file.includes("agent-") ? "agent" : "cluster";
    for (const each of [text, ...changesOf(parse(text), changes)]) {
      const [old, current] = judges.map((judge) => judge[kind](each, file, "start"));
      if (old?.kind !== "accepted") continue;
      taken += 1;
      if (current?.kind === "refused") refused.push(`${file}: ${current.errors[0]?.message}\n${each}`);
    }
  }
  return { taken, refused };
}
