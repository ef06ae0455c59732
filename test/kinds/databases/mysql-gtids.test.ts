/** A wrong comparison of GTIDs discards transactions uncounted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { count, isComparable, surplus } from "../../../src/kinds/databases/mysql/gtids.js";

const A = "aaaaaaaa-0542-11f2-a738-02fc00000001";
const B = "bbbbbbbb-0542-11f2-a738-02fc00000001";

for (const [name, ours, theirs, only] of [
  ["a replica that is behind", `${A}:1-5`, `${A}:1-9,\n${B}:1`, 0],
  ["gaps on both sides", `${A}:1-5:8-12`, `${A}:1-2:4-9`, 4],
  ["tagged transactions", `${A}:1-5:fix:1-2`, `${A}:1-9`, 2],
  ["an old primary whose numbers were used again", "0-1-15", "0-1-10,0-2-99", 5],
  ["an old primary none of whose writes arrived", "0-2-10,0-1-12,0-2-10", "0-1-4,0-2-99", 2],
  ["one number that two servers used", "0-1-11,0-2-11", "0-1-11", 1],
  ["a source that never knew an earlier server", "[0-3-4,0-1-10]", "0-1-10,0-2-20", 0],
  ["another domain", "0-1-10,7-2-3", "0-1-10", 3],
] as const)
  test(`transactions are miscounted with ${name}`, () => assert.equal(count(surplus(ours, theirs)), only));

test("a new or restored server is taken for one that is merely behind", () => {
  assert.equal(isComparable("0-2-100", "0-1-50,0-2-200", "1"), true);
  assert.equal(isComparable("0-1-40", "0-1-50,0-2-200", "1"), false);
  assert.equal(isComparable("", "0-2-200", "1"), false);
  assert.equal(isComparable(`${B}:1-3`, `${A}:1-9`, B), false);
});
