/**
 * The list of codes against the source: a code that a person may meet and cannot look up is a fault of the release.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import { CODE_TABLES, explainCode } from "../../src/cli/codes/page.js";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const LISTED = new Set(CODE_TABLES.flatMap(({ rows }) => rows.flatMap(([codes]) => codes)));

function sources(folder: string): string {
  return readdirSync(`${ROOT}/${folder}`, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts") && !file.startsWith("cli/codes/"))
    .map((file) => readFileSync(`${ROOT}/${folder}/${file}`, "utf8"))
    .join("\n");
}

it("has a cell for each column, and none that breaks its row", () => {
  for (const { heading, columns, rows } of CODE_TABLES)
    for (const [codes, ...cells] of rows) {
      assert.equal(cells.length, columns.length, `${heading}: ${String(codes)}`);
      for (const cell of cells) assert.doesNotMatch(cell, /[|\n]/, `${heading}: ${String(codes)}`);
    }
});

it("explains a code at each place where it means something", () => {
  assert.deepEqual(
    explainCode("stale_epoch").map(({ heading }) => heading),
    ["Steps of a plan", "What an agent says about its host"],
  );
  assert.deepEqual(explainCode("no_such_code"), []);
});

it("has every code that the drivers spell out", () => {
  // Codes that are types and not lists, found by the prefixes that each driver gives its own.
  const pattern = /"((?:dns|secret|hook|webhook|haproxy|api)_[a-z][a-z_]*|(?:STORAGE|TRANSPORT)_[A-Z_]+)"/g;
  const spelled = new Set(
    [
      ...["io", "kinds", "protocol", "witness"]
        .map((folder) => sources(`src/${folder}`))
        .join("\n")
        .matchAll(pattern),
    ].map((match) => match[1] ?? ""),
  );
  assert.ok(spelled.size > 40, `only ${spelled.size} codes found: did the drivers move?`);
  assert.deepEqual(
    [...spelled].filter((code) => !LISTED.has(code)),
    [],
  );
});

it("has every code that the core warns of", () => {
  const pattern = /(?:warn\(\s*|kind: "warning",\s*code: )"([a-z_]+)",/g;
  const codes = [...sources("src/core/witness").matchAll(pattern)].map((match) => match[1] ?? "");
  for (const code of ["disk_stalled", "agent_twice", "config_refused"]) assert.ok(codes.includes(code), code);
  assert.deepEqual(
    codes.filter((code) => !LISTED.has(code)),
    [],
  );
});

it("has no code that nobody gives any more", () => {
  const text = sources("src");
  const dead = [...LISTED].filter((code) => !new RegExp(`["]${code}["]|^ {2}${code}:`, "m").test(text));
  assert.deepEqual(dead, []);
});
