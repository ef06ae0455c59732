/** The tables of PostgreSQL's promotion and rejoin. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type CostlyFacts,
  decidePromotion,
  type PromotionFacts,
} from "../../../src/kinds/databases/postgresql/promotion-decision.js";
import { decideRejoin, type RejoinFacts } from "../../../src/kinds/databases/postgresql/rejoin-decision.js";

const ANSWERS = [true, false, "unknown"] as const;

test("a promotion has a reason, and asks only for the facts that it needs", () => {
  const running = { role: "standby", abandonsTimelines: false } as const;
  const former = { ...running, wasPrimary: true } as const;
  const detached = { ...former, hasUpstream: false } as const;
  const logged = { ...detached, hasSavedUnlogged: false } as const;
  const rows: [PromotionFacts, string][] = [
    [{ role: "primary", abandonsTimelines: true }, "stay: it is the primary"],
    [{ ...former, abandonsTimelines: true }, "promote: it was restored"],
    [running, "ask: wasPrimary"],
    [{ ...running, wasPrimary: false }, "promote: it was a standby"],
    [{ ...running, role: "stopped", wasPrimary: false }, "promote: it was a standby"],
    [{ ...former, role: "stopped" }, "resume: it was a stopped primary"],
    [former, "ask: hasUpstream"],
    [{ ...former, hasUpstream: true }, "promote: it may have replayed another server's log"],
    [detached, "ask: hasSavedUnlogged"],
    [{ ...detached, hasSavedUnlogged: true }, "resume: a promotion would empty unlogged tables"],
    [{ ...detached, hasSavedUnlogged: "unknown" }, "ask: isNextTimelineFree"],
    [logged, "ask: isNextTimelineFree"],
    [{ ...logged, isNextTimelineFree: false }, "resume: the next timeline may be taken"],
    [{ ...logged, isNextTimelineFree: "unknown" }, "resume: the next timeline may be taken"],
    [
      { ...logged, isNextTimelineFree: true },
      "promote: a restart would close its port, which could start a failover",
    ],
  ];
  for (const [facts, expected] of rows) {
    const decision = decidePromotion(facts);
    assert.equal(`${decision.kind}: ${decision.kind === "ask" ? decision.fact : decision.reason}`, expected);
  }
});

test("whatever the answers, a promotion goes ahead, and a former primary takes no doubtful timeline", () => {
  const answers: Record<keyof CostlyFacts, readonly (boolean | "unknown")[]> = {
    wasPrimary: [true, false],
    hasUpstream: [true, false],
    hasSavedUnlogged: ANSWERS,
    isNextTimelineFree: ANSWERS,
  };
  const explore = (facts: PromotionFacts): void => {
    const decision = decidePromotion(facts);
    const said = JSON.stringify(facts);
    if (decision.kind === "ask") {
      assert.equal(facts[decision.fact], undefined, said);
      for (const answer of answers[decision.fact]) explore({ ...facts, [decision.fact]: answer });
      return;
    }
    assert.equal(decision.kind === "stay", facts.role === "primary", said);
    if (decision.kind === "resume") assert.ok(facts.wasPrimary && !facts.abandonsTimelines, said);
    if (decision.kind === "promote" && facts.wasPrimary && !facts.hasUpstream)
      assert.equal(facts.isNextTimelineFree, true, said);
  };
  for (const role of ["primary", "standby", "stopped"] as const)
    for (const abandonsTimelines of [true, false]) explore({ role, abandonsTimelines });
});

test("a rejoin has a reason, and says what it discards", () => {
  const forked = {
    log: "forked",
    ownTransactions: 3,
    isSameBeforeFork: true,
    isSameTimelineNumber: false,
  } as const;
  const rows: [RejoinFacts, string, number | "unknown" | null, RegExp][] = [
    [{ log: "none" }, "copy", 0, /no whole database/],
    [{ log: "unrelated" }, "keep and copy", "unknown", /another database/],
    [{ log: "unknown" }, "keep and copy", "unknown", /cannot be read/],
    [{ log: "overwritten" }, "keep and copy", "unknown", /was overwritten/],
    [{ log: "rewritten", ownTransactions: 0 }, "copy", 0, /misstate the fork/],
    [{ log: "rewritten", ownTransactions: 3 }, "copy", 3, /misstate the fork/],
    [{ log: "rewritten", ownTransactions: "unknown" }, "keep and copy", "unknown", /misstate the fork/],
    [forked, "rewind", 3, /the source lacks/],
    [{ ...forked, ownTransactions: 0 }, "rewind", 0, /the source lacks/],
    [{ ...forked, ownTransactions: "unknown" }, "keep and copy", "unknown", /since the fork is gone/],
    [{ ...forked, isSameBeforeFork: "unknown" }, "copy", 3, /before the fork is gone/],
    [{ ...forked, isSameTimelineNumber: true }, "copy", 3, /cannot tell the two timelines apart/],
    [{ log: "behind", sourceHasRest: false }, "copy", 0, /has recycled/],
    [{ log: "behind", sourceHasRest: true }, "follow", null, /all of its log/],
  ];
  for (const [facts, kind, discards, reason] of rows) {
    const decision = decideRejoin(facts);
    assert.deepEqual([decision.kind, "discards" in decision ? decision.discards : null], [kind, discards]);
    assert.match(decision.reason, reason);
  }
});

test("an unknown fact allows no follow and no rewind, and what is uncounted is kept whole", () => {
  const all: RejoinFacts[] = [
    { log: "none" },
    { log: "unrelated" },
    { log: "unknown" },
    { log: "overwritten" },
  ];
  for (const sourceHasRest of [true, false]) all.push({ log: "behind", sourceHasRest });
  for (const ownTransactions of [0, 3, "unknown"] as const) {
    all.push({ log: "rewritten", ownTransactions });
    for (const isSameBeforeFork of [true, "unknown"] as const)
      for (const isSameTimelineNumber of [true, false])
        all.push({ log: "forked", ownTransactions, isSameBeforeFork, isSameTimelineNumber });
  }
  for (const facts of all) {
    const decision = decideRejoin(facts);
    const said = JSON.stringify(facts);
    if (said.includes("unknown")) assert.match(decision.kind, /copy$/, said);
    if (facts.log === "unknown") assert.equal(decision.kind, "keep and copy");
    if ("ownTransactions" in facts) {
      assert.equal("discards" in decision && decision.discards, facts.ownTransactions, said);
      assert.equal(decision.kind === "keep and copy", facts.ownTransactions === "unknown", said);
    }
  }
});
