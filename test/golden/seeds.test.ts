/** The simulator still plays the recorded seeds event for event, so no change of behaviour goes unnoticed. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runSimulation } from "../../sim/run.js";
import { scaled } from "../support/scale.js";
import { goldenFile } from "./built.js";

/** The seeds with the shortest runs. They are played at every scale. */
const CHEAP = [6, 14, 17, 20];

const recorded = readFileSync(goldenFile("seeds.txt"), "utf8").trimEnd().split(/\r?\n/);
const seeds = [...new Set([...CHEAP, ...recorded.map((_, at) => at + 1)])];

for (const seed of seeds.slice(0, scaled(seeds.length, CHEAP.length))) {
  test(`seed ${seed} has its recorded hash; after an intended change, run \`npm run golden\``, () => {
    assert.equal(`${seed} ${runSimulation({ seed }).hash}`, recorded[seed - 1]);
  });
}
