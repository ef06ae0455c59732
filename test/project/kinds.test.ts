/** Only a kind's own folder knows it by name. Other code asks its spec, config or driver. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";

const ROOT = new URL("../../../", import.meta.url);

const SOURCES = ["src", "sim"].flatMap((top) =>
  readdirSync(new URL(top, ROOT), { recursive: true, encoding: "utf8" })
    .filter((file) => /\.tsx?$/.test(file))
    .map((file) => `${top}/${file}`),
);
const KINDS = new Set(
  SOURCES.flatMap((file) => /^src\/kinds\/\w+\/(\w+)\/driver\.ts$/.exec(file)?.[1] ?? []),
);
const NAME = `"(${[...KINDS].join("|")})"`;
/** A fence has an `exec` of its own, which belongs to the core. */
const COMPARISON = new RegExp(
  `(?<!fence\\.)\\bkind(?:"\\])? [!=]== ${NAME}|case ${NAME}:|${NAME}\\]\\.includes\\([\\w.]*kind\\)`,
  "g",
);

function comparisons(file: string, text: string): string[] {
  return [...text.matchAll(COMPARISON)]
    .filter(([, a, b, c]) => !new RegExp(`^src/kinds/\\w+/${a ?? b ?? c}/`).test(file))
    .map(([found]) => `${file}: ${found}`);
}

test("no code compares with a kind's name outside the kind's folder", () => {
  assert.deepEqual(
    SOURCES.flatMap((file) => comparisons(file, readFileSync(new URL(file, ROOT), "utf8"))),
    [],
  );
});

test("each form of comparison is found, but not in the kind's folder", () => {
  for (const text of ['route.kind !== "haproxy"', 'case "haproxy":', '["haproxy"].includes(route.kind)']) {
    assert.equal(comparisons("src/witness/x.ts", text).length, 1, text);
    assert.deepEqual(comparisons("src/kinds/routes/haproxy/x.ts", text), []);
  }
});
