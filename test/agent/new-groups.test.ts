/** Which groups an agent's disk lets it start without a gate. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { epochPath, newGroups } from "../../src/agent/epoch-file.js";
import { scratchDirectory } from "../support/directories.js";

const OWNER = { cluster: "acme", agent: "b" };
const CASES = [
  ["no file", null, ["shop", "wiki"]],
  ["a damaged file", { epochs: 7 }, []],
  ["a standby of an older release", { epochs: {} }, []],
  ["a further group", { epochs: { shop: 0 } }, ["wiki"]],
  ["a group that may be renamed", { epochs: { store: 3 } }, []],
  ["an observed group", { epochs: { shop: 0, wiki: 0 }, ungated: { shop: true, wiki: false } }, ["shop"]],
] as const;

for (const [name, content, expected] of CASES)
  test(`new groups with ${name}: ${expected.join(", ") || "none"}`, async (t) => {
    const directory = scratchDirectory(t, "new");
    if (content !== null) await writeFile(epochPath(directory), JSON.stringify({ ...OWNER, ...content }));
    assert.deepEqual(await newGroups(directory, OWNER, ["shop", "wiki"]), expected);
  });
