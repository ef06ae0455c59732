/** Key order is stored data: a check whose JSON differs counts as new, and is ignored until it has passed. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { builtLines, goldenFile } from "./built.js";

test("every kind builds to the recorded JSON, in the recorded key order", () => {
  assert.deepEqual(builtLines(), readFileSync(goldenFile("built.txt"), "utf8").trimEnd().split(/\r?\n/));
});
