/** A wrong comparison of GTIDs discards transactions uncounted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { count, isComparable, surplus, withoutSurplus } from "../../../src/kinds/databases/mysql/gtids.js";
import { isHarmless } from "../../../src/kinds/databases/mysql/harmless.js";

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

test("a reset forgets more than the surplus, or ends on an earlier server's entry", () => {
  const entries = (ours: string, theirs: string): string =>
    [...new Set(withoutSurplus(ours, theirs).split(","))].join();
  assert.equal(entries("0-3-4,0-1-10,0-2-12,7-2-1", "0-2-6,0-1-99"), "0-3-4,0-2-6,0-1-10");
  assert.equal(entries(`${A}:1-5:8-12,\n${B}:1-3`, `${A}:1-99,${B}:1`), `${B}:1-1,${A}:1-5,${A}:8-12`);
});

test("a statement that changes data passes for a harmless one", () => {
  for (const statement of [
    "",
    "ANALYZE DELETE FROM t",
    "/*!50000 DELETE FROM t WHERE */ FLUSH > 0",
    "/*M! DELETE FROM t WHERE */ FLUSH > 0",
    "/* a */ DELETE FROM t WHERE /* b */ FLUSH > 0",
    "DROP VIEW IF EXISTS mysql.pointsman_test_write, shop.v",
    "REPAIR TABLE t",
  ])
    assert.equal(isHarmless(statement), false, statement);
});
