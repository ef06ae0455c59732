/**
 * Random histories against an all-seeing observer (histories.ts). The seed is fixed; set RAFT_SEED and TEST_SCALE to
 * search elsewhere.
 */
import { test } from "node:test";
import fc from "fast-check";
import { scaled } from "../../support/scale.js";
import { converge, play } from "./histories.js";

const seed = Number(process.env["RAFT_SEED"] ?? 20260730);
const numRuns = scaled(300);

const histories = fc.tuple(
  fc.constantFrom(1, 2, 3, 3, 3, 4, 5),
  fc.record({
    preVote: fc.boolean(),
    checkQuorum: fc.boolean(),
    asyncStorageWrites: fc.constantFrom(true, true, true, false),
    joinAppends: fc.boolean(),
    repeatTransfer: fc.boolean(),
    promptElections: fc.boolean(),
    maxInflightMsgs: fc.constantFrom(0, 1, 3),
    maxSizePerMsg: fc.constantFrom(0, 1, 40),
    maxCommittedSizePerReady: fc.constantFrom(0, 20),
    maxUncommittedSize: fc.constantFrom(0, 10),
    seed: fc.nat(),
  }),
  fc.array(fc.nat(), { minLength: 300, maxLength: 700, size: "max" }),
);

test("no random history of lost, doubled, reordered messages and crashes breaks safety, and all converge after it", () => {
  fc.assert(
    fc.property(histories, ([size, options, steps]) => {
      converge(play(size, options, steps, false));
    }),
    { seed, numRuns, includeErrorInReport: true, endOnFailure: process.env["RAFT_SHRINK"] === undefined },
  );
});

test("members whose disks fall back to an earlier state never undo a committed entry", () => {
  fc.assert(
    fc.property(histories, ([size, options, steps]) => {
      play(size, options, steps, true);
    }),
    { seed, numRuns, includeErrorInReport: true, endOnFailure: process.env["RAFT_SHRINK"] === undefined },
  );
});
