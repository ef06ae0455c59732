/** What the Patroni driver decides, without a server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decidePromotion,
  decideWait,
  type PromotionDecision,
  type PromotionFacts,
  type WaitDecision,
  type WaitFacts,
} from "../../../src/kinds/databases/patroni/promotion-decision.js";
import {
  decideRejoin,
  type RejoinDecision,
  type RejoinFacts,
} from "../../../src/kinds/databases/patroni/rejoin-decision.js";

const ELECTING: PromotionFacts = { role: "standby", hasWritablePeer: false, patroni: "running", starts: 0 };
const PROMOTIONS: readonly [string, Partial<PromotionFacts>, PromotionDecision][] = [
  ["this member is writable", { role: "primary", patroni: "unknown" }, { kind: "done" }],
  ["another member is writable", { hasWritablePeer: true, patroni: "asking" }, { kind: "done" }],
  ["Patroni has exited once", { patroni: "stopped", starts: 1 }, { kind: "start" }],
  [
    "Patroni has exited twice",
    { patroni: "stopped", starts: 2 },
    { kind: "fail", reason: "Patroni keeps exiting" },
  ],
  ["Patroni asks", { patroni: "asking" }, { kind: "allow" }],
  ["Patroni asks for a silent server", { patroni: "asking", role: "unknown" }, { kind: "wait" }],
  ["Patroni has not asked", {}, { kind: "wait" }],
];
for (const [name, facts, decision] of PROMOTIONS)
  test(`promotion: ${name}`, () => assert.deepEqual(decidePromotion({ ...ELECTING, ...facts }), decision));

const WAITING: WaitFacts = {
  role: "standby",
  lock: "free",
  isPaused: false,
  waitedMs: 5000,
  electionSeconds: 60,
  startSeconds: 300,
  idleMs: 0,
  hasLed: true,
  isRestoreAccepted: false,
};
const late = (seconds: number): WaitDecision => ({
  kind: "fail",
  reason: `Patroni has promoted no member within ${seconds} s`,
});
const WAITS: readonly [string, Partial<WaitFacts>, WaitDecision][] = [
  ["the election goes on", {}, { kind: "wait" }],
  ["nobody is elected in time", { waitedMs: 61_000 }, late(60)],
  ["Patroni does not answer in time", { waitedMs: 61_000, lock: "unknown", isPaused: "unknown" }, late(60)],
  ["a leader is starting", { waitedMs: 61_000, lock: "theirs" }, { kind: "wait" }],
  ["a leader does not start in time", { waitedMs: 361_000, lock: "theirs" }, late(360)],
  ["a pause outlasts the election", { waitedMs: 61_000, isPaused: true }, { kind: "paused" }],
  ["a restored member is not elected", { isRestoreAccepted: true }, { kind: "nominate" }],
  ["a restored member may yet be elected", { isRestoreAccepted: true, waitedMs: 1000 }, { kind: "wait" }],
  ["a restored member is paused", { isRestoreAccepted: true, isPaused: true }, { kind: "wait" }],
  ["a restored member is silent", { isRestoreAccepted: true, role: "unknown" }, { kind: "wait" }],
  ["the former primary is not promoted", { lock: "ours", idleMs: 5000 }, { kind: "restart" }],
  ["a former standby is not promoted", { lock: "ours", idleMs: 5000, hasLed: false }, { kind: "wait" }],
];
for (const [name, facts, decision] of WAITS)
  test(`election: ${name}`, () => assert.deepEqual(decideWait({ ...WAITING, ...facts }), decision));

const UNCOMPARED: RejoinFacts = { way: "unknown", uncountedId: null, peerAhead: null };
const REJOINS: readonly [string, Partial<RejoinFacts>, RejoinDecision][] = [
  ["its log fits", { way: "follow" }, { kind: "follow" }],
  ["it needs a rewind", { way: "rewind" }, { kind: "take" }],
  ["it needs a copy", { way: "copy" }, { kind: "take" }],
  ["it could not be compared", {}, { kind: "take" }],
  [
    "its writes cannot be counted",
    { way: "copy", uncountedId: "x" },
    { kind: "take-after-consent", id: "x" },
  ],
  [
    "another member may have more log",
    { peerAhead: "a2:5432" },
    {
      kind: "yield",
      reason:
        "the member at a2:5432 rejoins first, because it may have more log: if it has no agent, stop it",
    },
  ],
];
for (const [name, facts, decision] of REJOINS)
  test(`rejoin: ${name}`, () => assert.deepEqual(decideRejoin({ ...UNCOMPARED, ...facts }), decision));

test("only a log that is known to fit is followed, and uncounted writes always need consent", () => {
  for (const way of ["follow", "rewind", "copy", "unknown"] as const)
    for (const uncountedId of [null, "x"])
      for (const peerAhead of [null, "a2:5432"]) {
        const { kind } = decideRejoin({ way, uncountedId, peerAhead });
        assert.equal(kind === "follow", way === "follow" && uncountedId === null);
        assert.equal(kind === "take-after-consent", uncountedId !== null);
      }
});
