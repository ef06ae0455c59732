/**
 * S6 by replay: whatever leader dies where, and however steps end, a plan that began comes to an end.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { epoch } from "../../../src/core/base/ids.js";
import type { GroupConfig } from "../../../src/core/model/config.js";
import type { Opinion } from "../../../src/core/model/observation.js";
import type { StepOutcome } from "../../../src/core/model/state.js";
import { rollbackSteps } from "../../../src/core/plan/plan.js";
import { coveringRuns } from "../covering-runs.js";
import {
  A,
  B,
  C,
  config,
  DONE,
  decideCommand,
  FAILED,
  group,
  type Log,
  started,
  withPrimary,
} from "../model/fixture.js";
import { type Fate, SmallWorld } from "./small-world.js";

const FOREIGN: StepOutcome = { ...FAILED, code: "foreign_change", retriable: false };
const OUTCOMES: readonly StepOutcome[] = [
  DONE,
  FAILED,
  { ...FAILED, kind: "unknown" },
  { ...FAILED, retriable: false },
  FOREIGN,
];

/** The commands of one switchover that goes well. */
function nominal(): Log {
  const world = new SmallWorld(withPrimary());
  world.switchover(B);
  assert.equal(
    world.end(() => DONE),
    "done",
  );
  return world.log;
}

test("after any prefix of a switchover, a new leader brings it to an end, whatever the outcomes", () => {
  const { envelopes } = nominal();
  const first = envelopes.findIndex(
    ({ command }) => command.kind === "decide" && command.plan === "switchover",
  );
  assert.ok(envelopes.length - first > 15, "the switchover has all its commands");
  const ends = new Set<string>();
  for (let cut = first + 1; cut <= envelopes.length; cut++) {
    for (const outcome of OUTCOMES) {
      const log = started();
      for (const envelope of envelopes.slice(1, cut)) log.must(envelope.command);
      const closed = log.plan.status === "done";
      const world = new SmallWorld(log);
      world.newLeader();
      const end = world.end(() => outcome);
      ends.add(end);
      world.checkRuns();
      if (outcome === DONE) {
        assert.equal(end, "done");
        assert.deepEqual(
          [log.group.ticket.site, log.group.lastEpoch, world.decisions],
          [B, 2, 0],
          `cut at ${cut}`,
        );
      } else if (!closed && outcome === FOREIGN && log.plan.status === "failed") {
        assert.deepEqual([end, world.decisions], ["hold", 0], "no rollback over a stranger's record");
      } else {
        assert.ok(world.decisions <= 1, "one epoch more, for the rollback");
      }
      // A step runs again only under a new attempt: at most once more for the leader that was lost.
      const texts = world.runs.map((key) => JSON.stringify(key));
      assert.equal(new Set(texts).size, texts.length);
    }
  }
  assert.deepEqual([...ends].sort(), ["done", "hold"]);
});

test("a leader lost in every step in turn: the next ones finish it under one epoch", () => {
  for (const kind of ["failover", "switchover"] as const) {
    const world = new SmallWorld(withPrimary());
    if (kind === "failover") world.opinions["a"] = "down";
    else world.switchover(B);
    const crashed = new Set<string>();
    const end = world.end(({ step: at }) => {
      if (crashed.has(at)) return DONE;
      crashed.add(at);
      return "crash";
    });
    assert.equal(end, "done");
    assert.equal(crashed.size, kind === "failover" ? 5 : 7);
    assert.deepEqual([world.log.group.lastEpoch, world.log.group.ticket.site], [2, B]);
    for (const command of world.late)
      assert.equal(world.log.push(command).accepted, false, "a late wish is a no-op");
  }
});

test("what is done again where the ticket is moves nothing, and leaves the budget for what does", () => {
  const world = new SmallWorld(
    withPrimary(config([group({ budget: { switches: 1, withinMs: 3_600_000 } })])),
  );
  const { log } = world;
  log.nowMs += 600_000;
  world.opinions = { a: "down", b: "up", c: "down" };
  world.step(() => DONE);
  // A blip: a is back, and b is gone when it is looked at.
  world.opinions = { a: "up", b: "down", c: "up" };
  assert.equal(
    world.end(() => DONE),
    "done",
  );
  assert.deepEqual(
    [log.plan.kind, log.plan.from, log.plan.to, log.group.lastEpoch],
    ["failover", null, A, 3],
  );
  log.nowMs += 600_000;
  world.opinions = { a: "down", b: "up", c: "up" };
  world.end(() => DONE);
  assert.equal(log.group.ticket.site, B, world.standing.message);
});

const fates: fc.Arbitrary<Fate> = fc.oneof(
  { weight: 5, arbitrary: fc.constant<Fate>(DONE) },
  { weight: 3, arbitrary: fc.constantFrom<Fate>(...OUTCOMES) },
  { weight: 2, arbitrary: fc.constantFrom<Fate>("silence", "crash", "crash-after-begin") },
);

const turn = fc.record({
  fate: fates,
  /** Before this turn: a new leader, a late command of an old one, a change of view, a person. */
  event: fc.oneof(
    { weight: 8, arbitrary: fc.constant("none") },
    { weight: 1, arbitrary: fc.constantFrom("approve", "approve", "reject", "abort") },
    { weight: 1, arbitrary: fc.constantFrom("leader", "late", "hold", "resume") },
    {
      weight: 1,
      arbitrary: fc.constantFrom("a down", "a up", "b down", "b unknown", "b up", "c down", "c up"),
    },
  ),
});

const shapes = fc.record({
  mode: fc.constantFrom("automatic", "approve" as const),
  fence: fc.constantFrom<GroupConfig["fence"]>(group().fence, { kind: "none" }),
  onFailure: fc.constantFrom("next", "wait" as const),
  failback: fc.constantFrom<GroupConfig["failback"]>({ kind: "manual" }, { kind: "automatic", afterMs: 1 }),
  holdDownMs: fc.constantFrom(0, 60_000),
  retry: fc.constantFrom(
    { limit: 0, backoffMs: 1, backoffMaxMs: 1 },
    { limit: 2, backoffMs: 50, backoffMaxMs: 60 },
  ),
});

test("random outcomes, crashes, views and people: every plan ends loudly, in order, one epoch a switch", () => {
  const ends = { done: 0, hold: 0, nobody: 0 };
  fc.assert(
    fc.property(
      shapes,
      fc.option(fc.constantFrom(B, C)),
      fc.array(turn, { maxLength: 80, size: "max" }),
      fc.constantFrom(...OUTCOMES),
      (shape, asked, turns, last) => {
        const world = new SmallWorld(withPrimary(config([group(shape)])));
        if (asked !== null) world.switchover(asked);
        else world.opinions["a"] = "down";
        for (const { fate, event } of turns) {
          const before = world.log.group.lastEpoch - world.decisions;
          happen(world, event);
          assert.equal(world.log.group.lastEpoch - world.decisions, before, "only a decision takes an epoch");
          world.step(() => fate);
        }
        ends[world.end(() => last)]++;
        world.checkRuns();
        assert.equal(world.log.group.lastEpoch, 1 + world.decisions);
      },
    ),
    { ...coveringRuns(400), includeErrorInReport: true },
  );
  // A full run reaches the rarest end about 20 times.
  for (const [end, count] of Object.entries(ends)) assert.ok(count > 0, `${end}: ${count}`);
});

function happen(world: SmallWorld, event: string): void {
  const { log } = world;
  if (event === "leader") world.newLeader();
  else if (event === "late") log.push(world.late.pop() ?? decideCommand());
  else if (event === "hold") log.push({ kind: "hold", group: "shop", by: "ann", reason: "" });
  else if (event === "approve") world.approve();
  else if (event === "reject") world.reject();
  else if (event === "abort") world.abort();
  else if (event === "resume") log.push({ kind: "resume", group: "shop", by: "ann" });
  else if (event !== "none") {
    const [site = "", opinion = ""] = event.split(" ");
    world.opinions[site] = opinion as Opinion;
  }
}

test("a group that stays at its site when a person resumes it has its whole budget left, and no hold-down", () => {
  const budget = { switches: 1, withinMs: 3_600_000 };
  const log = withPrimary(config([group({ budget, onFailure: "wait" })]));
  const world = new SmallWorld(log);
  world.opinions = { a: "down", b: "up", c: "up" };
  assert.equal(
    world.end(({ step }) => (step === "verify" ? FAILED : DONE)),
    "hold",
  );
  log.must({ kind: "resume", group: "shop", by: "ann" });
  assert.equal(
    world.end(() => DONE),
    "done",
  );
  assert.equal(log.group.ticket.site, B);
  world.opinions = { a: "up", b: "down", c: "up" };
  assert.equal(world.standing.code, "failover", world.standing.message);
});

test("a planned move that its leader could not carry out is given up before any step of it runs", () => {
  const world = new SmallWorld(withPrimary());
  world.switchover(B);
  const end = world.end(({ step }) => (step === "precheck" ? { ...FAILED, retriable: false } : DONE));
  assert.equal(end, "done");
  assert.equal(world.log.group.ticket.site, A);
  assert.deepEqual(
    world.runs.map((key) => `${key.epoch} ${key.step}`),
    ["2 precheck", "3 route"],
  );
});

test("without routes, a move that touched nothing leaves the old site as it is if that was promoted", () => {
  const bare = group({ route: [] });
  const log = withPrimary(config([bare]));
  log.must(decideCommand({ epoch: epoch(2), plan: "switchover", from: A, to: B }));
  const state = { ...log.group, routed: null };
  const unpromoted = { ...state, ticket: { ...state.ticket, unpromoted: true as const } };
  assert.equal(rollbackSteps(bare, state, null).join(" "), "precheck");
  assert.equal(rollbackSteps(bare, unpromoted, null).join(" "), "precheck promote announce");
});
