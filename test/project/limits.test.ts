/**
 * The limits on what comes from outside stand in one folder and in one document: the same names, the same values.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const SOURCES = new URL("../../../src/io/limits/", import.meta.url);
const FOLDER = new URL("../../src/io/limits/", import.meta.url);
const DOCUMENT = fileURLToPath(new URL("../../../docs/limits.md", import.meta.url));

/** Of what the document writes; a bare number counts things. Units: bytes and ms, as in the constants. */
const UNITS: Readonly<Record<string, number>> = {
  "": 1,
  KiB: 1024,
  MiB: 1024 ** 2,
  GiB: 1024 ** 3,
  ms: 1,
  s: 1000,
  min: 60_000,
  h: 3_600_000,
};

/** By name; `NAME.part` for each part of a constant that has several. */
async function constants(): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  for (const file of readdirSync(SOURCES)) {
    const module = (await import(new URL(file.replace(/ts$/, "js"), FOLDER).href)) as Record<string, unknown>;
    for (const [name, value] of Object.entries(module)) {
      assert.ok(!found.has(name), `${name} stands in two files`);
      if (typeof value === "number") found.set(name, value);
      else for (const [part, one] of Object.entries(value as object)) found.set(`${name}.${part}`, one);
    }
  }
  return found;
}

/** The value that the document states, in the unit that the constant's name tells. */
function stated(name: string, cell: string): number {
  const [, digits = "", unit = ""] = /^(\d+)(?: (\w+))?$/.exec(cell) ?? [];
  if (/_(MB|MIB_MAX)$/.test(name)) assert.match(unit, /^Mi?B$/, name);
  else if (/_S_MAX$/.test(name)) assert.equal(unit, "s", name);
  else return Number(digits) * (UNITS[unit] ?? Number.NaN);
  return Number(digits);
}

test("docs/limits.md has every limit, with its value", async () => {
  const known = await constants();
  assert.ok(known.size > 50, `only ${known.size} limits found`);
  const rows = [...readFileSync(DOCUMENT, "utf8").matchAll(/^\|[^|]+\| ([^|]+) \| `([\w.]+)` \|$/gm)];
  const told = new Map(rows.map(([, cell = "", name = ""]) => [name, stated(name, cell)]));
  assert.equal(told.size, rows.length, "a limit stands in two rows");
  assert.deepEqual(new Map([...told].sort()), new Map([...known].sort()));
});
