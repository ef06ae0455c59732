/** The hosted workflow runs the first tier on every Node.js that users are told will work, and on no other. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");

/** The major versions in a text such as "20.20, 24.16", in order. */
function majors(text = ""): number[] {
  return (text.match(/[\d.]+/g) ?? []).map((version) => Number.parseInt(version, 10)).sort((a, b) => a - b);
}

const matrix: readonly number[] = parse(read(".github/workflows/test.yml")).jobs.test.strategy.matrix.node;

test("the workflow's matrix has the versions of Node.js that the README names", () => {
  assert.deepEqual(matrix, majors(/with Node\.js (.*?) also work/.exec(read("README.md"))?.[1]));
});

test("the matrix begins at the minimum in package.json, and has every version in the manual's table", () => {
  assert.deepEqual(majors(JSON.parse(read("package.json")).engines.node), matrix.slice(0, 1));
  const rows = /^\| Node\.js \|.*\n(?:\| \|.*\n)*/m.exec(read("docs/reference/versions.md"))?.[0] ?? "";
  const versions = rows.split("\n").flatMap((row) => majors(row.split("|").slice(2, 4).join()));
  assert.deepEqual(new Set(versions), new Set(matrix));
});
