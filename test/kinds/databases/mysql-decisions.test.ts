/** When a MySQL or MariaDB server is promoted, and when a rejoin erases its data. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decidePromotion,
  type PromotionDecision,
  type PromotionFacts,
} from "../../../src/kinds/databases/mysql/promotion-decision.js";
import {
  type Comparison,
  decideRejoin,
  type RejoinDecision,
  type RejoinFacts,
} from "../../../src/kinds/databases/mysql/rejoin-decision.js";

const INTACT: Comparison = {
  server: "compared",
  isBlank: false,
  pointsAtSource: false,
  isComparable: true,
  hasGap: false,
  hasReusedGtids: false,
  isAccountedFor: true,
  isWaiting: false,
  surplus: "none",
  isSourceRestored: false,
  hasFlashback: true,
  refusal: "none",
};
const BLANK: Comparison = { ...INTACT, isBlank: true, isComparable: false };
const OLDER: Comparison = { ...INTACT, isComparable: false };
const AHEAD: Comparison = { ...INTACT, surplus: "logged" };

const REJOINS: readonly (readonly [string, RejoinFacts, RejoinDecision["action"], RegExp])[] = [
  ["an empty directory", { server: "absent" }, "copy", /no whole database/],
  ["a server that does not start", { server: "unstartable" }, "keep and copy", /does not start/],
  ["a streaming replica", { server: "following" }, "stay", /already/],
  ["an intact old primary", INTACT, "follow", /nothing that the source lacks/],
  ["a new replica of the source", { ...BLANK, pointsAtSource: true }, "follow", /nothing/],
  ["a database without GTIDs", BLANK, "keep and copy", /cannot be compared/],
  ["reused GTIDs", { ...INTACT, hasReusedGtids: true }, "keep and copy", /other rows/],
  [
    "GTIDs that may be reused",
    { ...INTACT, hasReusedGtids: "unknown" },
    "keep and copy",
    /rule out a restore/,
  ],
  ["an older copy", OLDER, "copy", /older copy/],
  ["a replica with a gap", { ...INTACT, hasGap: true }, "copy", /older copy/],
  [
    "an older copy that waits for consent",
    { ...OLDER, isWaiting: true },
    "keep and copy",
    /cannot be compared/,
  ],
  [
    "an older copy that no agent knew",
    { ...OLDER, isAccountedFor: false },
    "keep and copy",
    /cannot be compared/,
  ],
  ["an unrelated database", { ...OLDER, surplus: "unexamined" }, "keep and copy", /cannot be compared/],
  ["a source that has purged its log", { ...INTACT, refusal: "purged" }, "copy", /source has purged/],
  ["a source that lacks its last GTID", { ...INTACT, refusal: "diverged" }, "keep and copy", /never logged/],
  ["a surplus that may be harmless", { ...INTACT, surplus: "unexamined" }, "forget", /harmless/],
  ["a surplus that is purged", { ...INTACT, surplus: "purged" }, "keep and copy", /only it had/],
  ["a surplus on MariaDB", AHEAD, "flashback", /source lacks/],
  ["a surplus on MySQL", { ...AHEAD, hasFlashback: false }, "save log and copy", /source lacks/],
  [
    "a surplus from a restored source",
    { ...AHEAD, isSourceRestored: true },
    "save log and copy",
    /restored source/,
  ],
];

for (const [name, facts, action, reason] of REJOINS)
  test(`the rejoin of ${name}: ${action}`, () => {
    const decision = decideRejoin(facts);
    assert.equal(decision.action, action);
    assert.match(decision.reason, reason);
  });

function allComparisons(): Comparison[] {
  const either = [false, true];
  const values: { readonly [Fact in keyof Comparison]: readonly Comparison[Fact][] } = {
    server: ["compared"],
    isBlank: either,
    pointsAtSource: either,
    isComparable: either,
    hasGap: either,
    hasReusedGtids: [false, true, "unknown"],
    isAccountedFor: either,
    isWaiting: either,
    surplus: ["none", "unexamined", "logged", "purged"],
    isSourceRestored: either,
    hasFlashback: either,
    refusal: ["none", "purged", "diverged"],
  };
  let all = [INTACT];
  for (const [fact, choices] of Object.entries(values))
    all = all.flatMap((facts) => choices.map((value) => ({ ...facts, [fact]: value })));
  return all;
}

test("unless its GTIDs are known to be its own, a server is kept whole and waits for consent", () => {
  for (const facts of allComparisons())
    if (facts.hasReusedGtids !== false) assert.equal(decideRejoin(facts).action, "keep and copy");
});

test("a server with a surplus neither follows nor is copied without keeping it", () => {
  for (const facts of allComparisons())
    if (facts.surplus !== "none") assert.doesNotMatch(decideRejoin(facts).action, /^(stay|follow|copy)$/);
});

const REPLICA: PromotionFacts = {
  isWritable: false,
  hasUpstream: true,
  hasNamedChannel: false,
  isNewRestore: false,
  holdsCommits: true,
};
const SOURCE: PromotionFacts = { ...REPLICA, hasUpstream: false, holdsCommits: false };
const OPEN = { action: "open", detaches: false, reason: "may take writes at once" } as const;
const STAY = { action: "stay", reason: "is writable already" } as const;

const PROMOTIONS: readonly (readonly [string, PromotionFacts, PromotionDecision])[] = [
  [
    "a replica",
    REPLICA,
    { action: "hold", detaches: true, renewsOrigin: false, reason: "has applied all that it received" },
  ],
  [
    "a replica with a named channel",
    { ...REPLICA, hasNamedChannel: true },
    { action: "refuse", reason: "named replication channels are not supported: use only the default one" },
  ],
  ["a restarted source", SOURCE, { ...OPEN, renewsOrigin: false }],
  ["a source with a named channel", { ...SOURCE, hasNamedChannel: true }, { ...OPEN, renewsOrigin: false }],
  ["an accepted restore", { ...SOURCE, isNewRestore: true }, { ...OPEN, renewsOrigin: true }],
  ["a running primary", { ...SOURCE, isWritable: true }, { ...STAY, detaches: false }],
  ["a primary that replicates", { ...REPLICA, isWritable: true }, { ...STAY, detaches: true }],
];

for (const [name, facts, decision] of PROMOTIONS)
  test(`the promotion of ${name}: ${decision.action}`, () => {
    assert.deepEqual(decidePromotion(facts), decision);
  });
