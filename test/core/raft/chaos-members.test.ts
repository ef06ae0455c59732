/**
 * Random histories in which members come and go (histories-members.ts). The seed is fixed; a full run outside CI draws
 * and prints one more. RAFT_SEED and TEST_SCALE search elsewhere.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { scaled } from "../../support/scale.js";
import { playMembers } from "./histories-members.js";

const FULL_RUNS = 40;
const numRuns = scaled(FULL_RUNS, 10);
const drawn = Math.floor(Math.random() * 2 ** 31);
// What CI runs is the same each time: a finding of a drawn seed is for a desk, where RAFT_SEED repeats it.
const fixed = process.env["CI"] === "true" || numRuns < FULL_RUNS ? [20260731] : [20260731, drawn];
const seeds = process.env["RAFT_SEED"] === undefined ? fixed : [Number(process.env["RAFT_SEED"])];

const histories = fc.tuple(
  fc.record({
    preVote: fc.boolean(),
    checkQuorum: fc.boolean(),
    asyncStorageWrites: fc.constantFrom(true, true, true, false),
    joinAppends: fc.boolean(),
    repeatTransfer: fc.boolean(),
    promptElections: fc.boolean(),
    stepDownOnRemoval: fc.boolean(),
    maxInflightMsgs: fc.constantFrom(0, 1, 3),
    maxSizePerMsg: fc.constantFrom(0, 1, 40),
    maxCommittedSizePerReady: fc.constantFrom(0, 20),
    seed: fc.nat(),
  }),
  fc.array(fc.nat(), { minLength: 300, maxLength: 700, size: "max" }),
);

for (const seed of seeds) {
  test(`no history in which members come and go, logs are cut and disks lose power breaks safety, and all converge after it (RAFT_SEED=${seed})`, () => {
    const total = { changes: 0, snapshots: 0, installs: 0 };
    fc.assert(
      fc.property(histories, ([options, steps]) => {
        playMembers(options, steps, total);
      }),
      { seed, numRuns, includeErrorInReport: true, endOnFailure: process.env["RAFT_SHRINK"] === undefined },
    );
    // Else the histories do not test what they are there for.
    assert.ok(
      total.changes > numRuns && total.snapshots > numRuns && total.installs > numRuns / 4,
      JSON.stringify(total),
    );
  });
}
