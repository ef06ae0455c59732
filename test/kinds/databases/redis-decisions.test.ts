/** When Redis or Valkey is made writable, and when a rejoin may replace its data. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { siteId } from "../../../src/core/base/ids.js";
import type { Point } from "../../../src/kinds/databases/redis/marker.js";
import {
  decidePromotion,
  type PromotionDecision,
  type PromotionFacts,
  sharedTransactions,
} from "../../../src/kinds/databases/redis/promotion-decision.js";
import {
  decideRejoin,
  type RejoinDecision,
  type RejoinFacts,
  startOfOwnWrites,
} from "../../../src/kinds/databases/redis/rejoin-decision.js";

const BOTH = [false, true] as const;

const REPLICA: PromotionFacts = {
  isPrimary: false,
  marker: "earlier",
  isEmpty: false,
  abandonsWrites: false,
};
const branch = (mayShareTail: boolean): PromotionDecision => ({
  kind: "branch",
  why: "is writable",
  mayShareTail,
});
const PROMOTIONS: readonly (readonly [string, Partial<PromotionFacts>, PromotionDecision])[] = [
  ["a replica", {}, branch(true)],
  ["a demoted primary", { marker: "own" }, branch(true)],
  ["a replica without a marker", { marker: "none" }, branch(false)],
  ["a restored server", { abandonsWrites: true }, branch(false)],
  ["a primary that no agent has promoted", { isPrimary: true }, branch(false)],
  ["a promoted primary", { isPrimary: true, marker: "own" }, { kind: "resume", why: "is writable already" }],
  ["an empty server", { marker: "none", isEmpty: true }, { kind: "refuse", why: "this database is empty" }],
  ["an accepted empty server", { marker: "none", isEmpty: true, abandonsWrites: true }, branch(false)],
];

for (const [name, facts, decision] of PROMOTIONS)
  test(`the promotion of ${name}: ${decision.kind}`, () =>
    assert.deepEqual(decidePromotion({ ...REPLICA, ...facts }), decision));

test("a promotion lets the old primary discard only what is known to be shared", () => {
  for (const inTail of [3, "unknown"] as const)
    for (const hasOwnWrites of [...BOTH, "unknown"] as const)
      assert.equal(sharedTransactions(inTail, hasOwnWrites), inTail === 3 && hasOwnWrites === false ? 3 : 0);
});

const SOURCE = { from: siteId("a"), isSourcePrimary: true };
const UNLOADABLE = { ...SOURCE, round: "unloadable" } as const;
const RUNNING = {
  ...SOURCE,
  round: "running",
  lacksTls: false,
  hasWriteError: false,
  isAttached: false,
} as const;
const DETACHED = {
  ...SOURCE,
  round: "detached",
  sourceHasAll: false,
  isEmpty: false,
  isSourceMarked: true,
  ownTransactions: "unknown",
} as const;
const REJOINS: readonly (readonly [RejoinFacts, RejoinDecision["kind"], string])[] = [
  [UNLOADABLE, "keep_files_and_empty", "is missing"],
  [{ ...RUNNING, lacksTls: true, isAttached: true }, "refuse_tls", "with TLS"],
  [{ ...RUNNING, hasWriteError: true, isAttached: true }, "refuse", "cannot write"],
  [{ ...RUNNING, isAttached: true }, "follow", "already replicates"],
  [RUNNING, "detach", "has to be compared"],
  [{ ...DETACHED, sourceHasAll: true }, "follow", "has all its writes"],
  [{ ...DETACHED, isEmpty: true }, "keep_snapshot_and_follow", "is empty"],
  [{ ...DETACHED, isSourceMarked: false, ownTransactions: 0 }, "refuse", "has not taken charge"],
  [DETACHED, "keep_all_and_follow", "cannot be counted"],
  [{ ...DETACHED, ownTransactions: 0 }, "follow", "no writes of its own"],
  [{ ...DETACHED, ownTransactions: 1 }, "keep_tail_and_follow", "may lack"],
];

for (const [facts, kind, why] of REJOINS)
  test(`a rejoin: ${kind} (${why}), but only from a primary`, () => {
    const decision = decideRejoin(facts);
    assert.equal(decision.kind, kind);
    assert.ok(decision.why.includes(why), decision.why);
    assert.deepEqual(decideRejoin({ ...facts, isSourcePrimary: false }), {
      kind: "refuse",
      why: "site a does not answer as a primary",
    });
  });

test("writes that cannot be counted are never replaced without consent", () => {
  for (const isSourcePrimary of BOTH)
    for (const isSourceMarked of BOTH)
      for (const sourceHasAll of BOTH)
        for (const isEmpty of BOTH) {
          const { kind } = decideRejoin({
            ...DETACHED,
            isSourcePrimary,
            isSourceMarked,
            sourceHasAll,
            isEmpty,
          });
          const isProvenSafe = isSourcePrimary && (sourceHasAll || isEmpty);
          assert.equal(kind !== "refuse" && kind !== "keep_all_and_follow", isProvenSafe);
        }
});

test("a server that may have been promoted by hand owns all writes after its last marker", () => {
  const ours = { branch: "x", beat: 5 };
  const rows: readonly (readonly [common: Point, untouched: Point | "none", inDoubt: Point])[] = [
    [
      ["w", 9, 2],
      ["w", 9, 2],
      ["w", 9, 2],
    ],
    [
      ["x", 4, 2],
      ["x", 4, 2],
      ["x", 4, 2],
    ],
    [
      ["x", 5, 2],
      ["x", 5, 2],
      ["x", 5, 0],
    ],
    [["x", 6, 2], "none", ["x", 5, 0]],
  ];
  for (const [common, untouched, inDoubt] of rows) {
    assert.deepEqual(startOfOwnWrites(ours, common, false), untouched);
    for (const wasWritable of [true, "unknown"] as const)
      assert.deepEqual(startOfOwnWrites(ours, common, wasWritable), inDoubt);
  }
});
