/** Cheap guard of the planted bugs: sources move on, and a patch that fits no longer would test nothing. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { MUTANTS } from "./catalogue.js";
import { copyWith } from "./copy.js";
import { edited, FAMILIES, familyOf } from "./mutant.js";
import { SAMPLE } from "./sample.js";

const DIST = new URL("../../", import.meta.url);

test("a mutant whose patch no longer fits the code is reported by name", () => {
  const texts = new Map<string, string>();
  const misfits = MUTANTS.flatMap(({ id, edits }) => {
    for (const { file } of edits) {
      const text = texts.get(file) ?? readFileSync(fileURLToPath(new URL(file, DIST)), "utf8");
      texts.set(file, text);
      try {
        if (edited(file, text, edits) === text) return [`${id} changes nothing in ${file}`];
      } catch (error) {
        return [`${id}: ${error instanceof Error ? error.message : String(error)}`];
      }
    }
    return [];
  });
  assert.deepEqual(
    misfits,
    [],
    "adapt the patches in test/mutants/catalogue to the code as compiled in dist",
  );
});

test("two mutants have one name, or one has no family", () => {
  const ids = MUTANTS.map(({ id }) => id);
  assert.deepEqual(ids, [...new Set(ids)]);
  for (const id of ids) assert.ok(FAMILIES[familyOf(id)] !== undefined, `${id} has no family`);
});

test("the sample lacks a family, or names a mutant that does not exist", () => {
  const sampled = MUTANTS.filter(({ id }) => SAMPLE.includes(id));
  assert.equal(sampled.length, SAMPLE.length);
  assert.deepEqual(new Set(sampled.map(({ id }) => familyOf(id))), new Set(Object.keys(FAMILIES)));
});

test("the copy that contains a mutant lacks something that its hunt needs", () => {
  const copy = copyWith([]);
  try {
    const hunt = spawnSync(process.execPath, [join(copy.path, "test/mutants/hunt.js"), "raft", "2"], {
      encoding: "utf8",
    });
    assert.deepEqual([hunt.stderr, hunt.stdout], ["", '{"seed":2,"found":null}\n']);
  } finally {
    copy.remove();
  }
});
