/**
 * Views of the witnesses: old and doubled ones are dropped, silence is noticed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { logIndex, witnessId } from "../../../../src/core/base/ids.js";
import type { Evidence, Opinion, View } from "../../../../src/core/model/observation.js";
import { EMPTY_STATE, type State, type WitnessRecord } from "../../../../src/core/model/state.js";
import { Views } from "../../../../src/core/witness/views/views.js";

const W = witnessId("w-a");
const TARGET = "shop/a/web";
const EVIDENCE = { kind: "ok", text: "", count: 1, falseAlarm: null, rttMs: 1, loss: null } as const;

function view(seq: number, opinion: Opinion = "up", incarnation = 1, abstaining = false): View {
  return {
    witness: W,
    incarnation,
    seq,
    abstaining,
    observations: [{ target: TARGET, opinion, evidence: EVIDENCE }],
    unheard: [],
    looks: [],
  };
}

function state(opinion: Opinion, change: Partial<WitnessRecord> = {}): State {
  const seen = { opinion, sinceMs: 0, sinceWallMs: 0, index: logIndex(1), evidence: EVIDENCE };
  const record = {
    witness: W,
    stale: false,
    abstaining: false,
    sinceMs: 0,
    observations: { [TARGET]: seen },
    ...change,
  };
  return { ...EMPTY_STATE, witnesses: { [W]: record } };
}

const at = (monoMs: number) => ({
  monoMs,
  sinceMonoMs: 1000,
  viewTimeoutMs: 500,
  configVersion: 1,
  targets: new Set([TARGET]),
});

test("a view that was overtaken, or is of a former incarnation, is dropped", () => {
  const views = new Views(400);
  const steps: readonly (readonly [View, boolean])[] = [
    [view(2), true],
    [view(2), false],
    [view(1), false],
    [view(3), true],
    [view(1, "up", 2), true],
    [view(9, "up", 1), false],
    [view(2, "up", 2), true],
  ];
  for (const [sent, taken] of steps) assert.equal(views.onView(sent, 0), taken, JSON.stringify(sent));
});

test("a late message of a former incarnation does not make a leader ignore the present one", () => {
  const views = new Views(400);
  assert.ok(views.onView(view(1, "up", 2), 0), "the first that this leader hears is the new incarnation");
  assert.ok(views.onView(view(99, "down", 1), 10), "nobody can tell that this one is older");
  assert.equal(views.onView(view(2, "up", 2), 200), false);
  assert.ok(views.onView(view(3, "up", 2), 411), "it goes on speaking, the other does not");
  assert.equal(views.onView(view(100, "down", 1), 420), false);
});

test("what a witness sees is written when it differs, and a witness that fell silent is stale, not sooner than the timeout", () => {
  const up = state("up");
  const views = new Views(400);
  assert.equal(views.dueCommand(W, up, at(1400)), null, "a new leader waits");
  assert.deepEqual(views.dueCommand(W, up, at(1501)), { kind: "stale", witness: W });
  assert.equal(views.dueCommand(W, state("up", { stale: true }), at(1501)), null, "and says it once");
  views.onView(view(1, "down"), 2000);
  const command = views.dueCommand(W, up, at(2000));
  assert.deepEqual(command?.kind === "observe" && command.observations.map(({ opinion }) => opinion), [
    "down",
  ]);
  assert.equal(views.dueCommand(W, state("down"), at(2000)), null, "nothing new");
  assert.equal(views.dueCommand(W, state("down", { stale: true }), at(2000))?.kind, "observe", "heard again");
  assert.equal(views.dueCommand(W, state("down", { abstaining: true }), at(2000))?.kind, "observe");
  assert.equal(
    views.dueCommand(W, up, { ...at(2000), targets: new Set() }),
    null,
    "a target that no document names",
  );
  assert.deepEqual(views.dueCommand(W, up, at(2501)), { kind: "stale", witness: W });
  assert.equal(views.dueCommand(witnessId("w-x"), up, at(2000)), null, "a witness that no document names");
});

test("a leader believes what was seen since it listens, and no opinion that its witness has given up", () => {
  const cases: readonly (readonly [string, View | null, number, Partial<WitnessRecord>, unknown])[] = [
    ["heard before it listened", view(1), 999, {}, { stale: true, opinion: "up", isComplete: false }],
    ["not heard at all", null, 0, {}, { stale: true, opinion: "up", isComplete: false }],
    ["heard since", view(1), 1000, {}, { stale: false, opinion: "up", isComplete: true }],
    ["changed its mind", view(1, "down"), 1000, {}, { stale: false, opinion: "unknown", isComplete: false }],
    ["stale in the log", null, 0, { stale: true }, { stale: true, opinion: "up", isComplete: true }],
    [
      "back, not written yet",
      view(1),
      1800,
      { stale: true },
      { stale: true, opinion: "up", isComplete: false },
    ],
    [
      "gone, with news that nobody wrote",
      view(1, "down"),
      1000,
      { stale: true },
      { stale: true, opinion: "up", isComplete: true },
    ],
  ];
  for (const [name, sent, heardMs, record, expected] of cases) {
    const views = new Views(400);
    if (sent !== null) views.onView(sent, heardMs);
    const { witnesses, isComplete } = views.currentRecords(state("up", record).witnesses, 1000, 2000);
    const { stale, observations } = witnesses[W] ?? {};
    assert.deepEqual({ stale, opinion: observations?.[TARGET]?.opinion, isComplete }, expected, name);
  }
  const views = new Views(400);
  views.onView(view(1, "up", 1, true), 1000);
  assert.equal(views.currentRecords(state("up").witnesses, 1000, 2000).witnesses[W]?.abstaining, true);
});

test("what was seen under an older document is not written: the check may ask something else now", () => {
  const views = new Views(400);
  const now = { ...at(1100), configVersion: 2 };
  views.onView({ ...view(1), configVersion: 1 }, 1050);
  assert.equal(views.dueCommand(W, state("down"), now), null);
  views.onView({ ...view(2), configVersion: 2 }, 1060);
  assert.equal(views.dueCommand(W, state("down"), now)?.kind, "observe");
});

/** What is logged in an hour about a target that stays down, and says `textAt` each second. */
function rewrites(textAt: (second: number) => string): Evidence[] {
  const views = new Views(400);
  const written: Evidence[] = [];
  for (let second = 1; second <= 3600; second++) {
    const evidence = written.at(-1) ?? { ...EVIDENCE, kind: "ambiguous", text: textAt(0) };
    const logged = { opinion: "down", sinceMs: 0, sinceWallMs: 0, index: logIndex(1), evidence } as const;
    const seen = {
      target: TARGET,
      opinion: "down",
      evidence: { ...EVIDENCE, kind: "definite", text: textAt(second) },
    } as const;
    views.onView({ ...view(second), observations: [seen] }, 1000 * second);
    const command = views.dueCommand(
      W,
      state("down", { observations: { [TARGET]: logged } }),
      at(1000 * second),
    );
    if (command?.kind === "observe") written.push(...command.observations.map((one) => one.evidence));
  }
  return written;
}

test("a failing check's new reason replaces its first, and changes nothing that decisions use", () => {
  const written = rewrites((second) => (second < 50 ? "timeout" : second < 90 ? "status 500" : "status 503"));
  assert.deepEqual(
    written.map(({ kind, text }) => `${kind} ${text}`),
    ["ambiguous status 500", "ambiguous status 503"],
  );
});

test("a reason that changes with every probe does not fill the log", () => {
  assert.ok(rewrites((second) => `lag is ${second} s`).length < 12);
  assert.ok(rewrites((second) => `request ${(second * 7919).toString(36)} failed`).length < 25);
  assert.equal(rewrites((second) => (second < 3599 ? `lag ${second}` : "refused")).at(-1)?.text, "refused");
});
