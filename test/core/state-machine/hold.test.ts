/** What time does to a hold: it ends only those that asked for it, and reminds people of the others. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, term } from "../../../src/core/base/ids.js";
import { LOG_VERSION } from "../../../src/core/model/log/log-version.js";
import { indexAfterRestore, restoredState } from "../../../src/core/state-machine/restore.js";
import { formatHold } from "../../../src/text/hold.js";
import { A, B, config, DONE, decideCommand, group, LEADER, type Log, withPrimary } from "../model/fixture.js";
import { SmallWorld } from "../plan/small-world.js";

const [MINUTE, HOUR] = [60_000, 3_600_000];
const TIMER = { kind: "hold_timer", group: "shop" } as const;
const ENDLESS = { kind: "hold", group: "shop", by: "ann", reason: "disk swap" } as const;
const TIMED = { ...ENDLESS, by: "ci", reason: "deploy", forMs: 10 * MINUTE } as const;

function upgraded(document = config()): Log {
  const log = withPrimary(document);
  log.must({
    kind: "upgrade",
    version: LOG_VERSION,
    nodes: log.state.members.map(({ node }) => node),
  });
  return log;
}

test("an expiry comes on time, and changes nothing but the mode", () => {
  for (const mode of ["automatic", "approve"] as const) {
    const log = upgraded(config([group({ mode })]));
    const before = { ...log.group, failedSites: [B], automaticAtMs: [5] };
    log.state = { ...log.state, groups: { shop: before } };
    assert.equal(log.must(TIMED).records[0]?.message, "shop is on hold (ci: deploy) for 10 min");
    assert.equal(formatHold(log.group, log.nowMs + MINUTE), "on hold (ends in 9 m 00 s)");
    assert.equal(log.push(TIMER, 10 * MINUTE - 1).accepted, false);
    assert.equal(log.must(TIMER).records[0]?.kind, "resume");
    assert.deepEqual(log.group, before);
  }
});

test("of two timed holds, the one that ends later counts", () => {
  const log = upgraded();
  log.must(TIMED);
  const shorter = log.must({ ...TIMED, by: "bob", forMs: MINUTE }, MINUTE);
  assert.match(shorter.records[0]?.message ?? "", /for 9 min, because of an earlier hold \(ci: deploy\)/);
  assert.equal(log.push(TIMER, 2 * MINUTE).accepted, false);
  log.must(TIMED);
  assert.equal(log.push(TIMER, 9 * MINUTE).accepted, false);
  log.must(TIMER, MINUTE);
});

const NEED_A_PERSON: Readonly<Record<string, (log: Log) => void>> = {
  "a person": (log) => log.must(ENDLESS),
  "a failed plan": (log) => {
    log.must(decideCommand({ plan: "switchover", by: "ann", epoch: epoch(2), from: A, to: B }));
    log.must({ kind: "close", group: "shop", epoch: epoch(2), status: "failed", reason: "x", hold: "look" });
  },
  "a restore": (log) => {
    const { state } = log;
    const nodes = state.members.map(({ node }) => node);
    const place = { nodes, nextNode: state.nextNode, index: indexAfterRestore(state), term: term(1) };
    log.state = restoredState(state, {
      ...place,
      config: config(),
      by: LEADER,
      wallMs: 7,
      skippedEpochs: 9,
      what: "restored",
    });
  },
};

for (const [who, place] of Object.entries(NEED_A_PERSON))
  test(`the hold of ${who} does not expire with a timed hold before or after it`, () => {
    for (const isTimedFirst of [true, false]) {
      const log = upgraded();
      if (isTimedFirst) log.must(TIMED);
      place(log);
      const { holdReason } = log.group;
      if (!isTimedFirst)
        assert.match(log.must(TIMED).records[0]?.message ?? "", /until `pointsman resume shop`/);
      for (let i = 0; i < 3; i++) log.push(TIMER, HOUR);
      assert.deepEqual([log.group.mode, log.group.holdReason], ["hold", holdReason]);
    }
  });

test("an aborted failover does not start again when a timed hold expires", () => {
  const world = new SmallWorld(upgraded());
  world.opinions["a"] = "down";
  while (world.log.plan.epoch < 2) assert.ok(world.step(() => DONE));
  world.log.must(TIMED);
  assert.ok(world.abort());
  world.end(() => DONE);
  world.log.push(TIMER, HOUR);
  assert.equal(world.log.group.mode, "hold");
});

test("a forgotten hold is reported after an hour, then daily; a new hold starts from zero", () => {
  const log = upgraded();
  const reminders = (each: () => void): string[] =>
    Array.from({ length: 50 }).flatMap(() => {
      each();
      return log.push(TIMER, HOUR).records.map(({ kind, message }) => `${kind} ${/\d+ h/.exec(message)}`);
    });
  log.must(ENDLESS);
  assert.deepEqual(log.must(TIMER).records, []);
  assert.deepEqual(
    reminders(() => undefined),
    ["hold 1 h", "hold 25 h", "hold 49 h"],
  );
  assert.equal(formatHold(log.group, log.nowMs), "still on hold after 2 d 2 h");
  log.must({ kind: "resume", group: "shop", by: "ann" });
  assert.deepEqual(
    reminders(() => log.must({ ...TIMED, forMs: 2 * HOUR })),
    ["hold 24 h", "hold 48 h"],
  );
});
