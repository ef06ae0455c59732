/**
 * Every reader of outside input with a few inputs, the same each time. `npm run prove -- fuzz` takes as many as there
 * is time for.
 */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { scaled } from "../support/scale.js";
import { allReaders } from "./catalogue.js";
import { tryReader } from "./trial.js";

const SEED = 1;
const RUNS = scaled(100);
/** Larger ones take their time, and grow as these do. */
const SIZE_MAX = 65_536;

describe("whatever comes from outside, each reader keeps its promise", { concurrency: 2 }, async () => {
  for (const subject of await allReaders()) {
    const { name, weight } = subject.reader;
    test(name, async () => {
      const runs = Math.ceil(RUNS / weight);
      const { findings } = await tryReader(subject, { seed: SEED, runs, ms: 0, sizeMax: SIZE_MAX });
      assert.deepEqual(findings, []);
    });
  }
});
