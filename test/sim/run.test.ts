/** Runs of the simulator as a whole: one plan is one run, whoever plays it, and what fails becomes small. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { type Plan, parsePlan, planText } from "../../sim/fault-plan.js";
import type { Fault } from "../../sim/faults/faults.js";
import { variantOf } from "../../sim/plan-variants.js";
import { runSimulation } from "../../sim/run.js";
import { shrink } from "../../sim/shrink.js";
import { jointCommitted } from "../../src/core/raft/quorum.js";
import { Tracker } from "../../src/core/raft/tracker.js";
import type { Input } from "../../src/core/witness/contract.js";
import { Witness } from "../../src/core/witness/witness.js";

/** Plays with a bug in the core: `bug` is called before each step of a witness. */
function withBug<T>(bug: (self: Witness, input: Input | undefined) => void, play: () => T): T {
  const { step } = Witness.prototype;
  Witness.prototype.step = function (...inputs: Input[]) {
    bug(this, inputs[0]);
    return step.apply(this, inputs);
  };
  try {
    return play();
  } finally {
    Witness.prototype.step = step;
  }
}

test("a run is played again to the byte from its seed, and from the file of its plan", () => {
  const first = runSimulation({ seed: 3 });
  assert.ok(first.events > 1000);
  assert.equal(runSimulation({ seed: 3 }).hash, first.hash);
  assert.equal(runSimulation({ plan: parsePlan(planText(first.plan)) }).hash, first.hash);
  assert.notEqual(runSimulation({ seed: 4 }).hash, first.hash);
});

test("a plan that cannot be played is told as that, and not as a fault of the core", () => {
  const { plan } = runSimulation({ seed: 3 });
  const crash = { atMs: 1, kind: "crash", witness: "w-z" };
  const wrong: readonly (readonly [object, RegExp])[] = [
    [{ cluster: {} }, /cluster has "witnesses": nothing/],
    [{ cluster: null }, /cluster is null/],
    [{ stormMs: 1e15 }, /"stormMs"/],
    [{ delayMs: 5 }, /"delayMs": 5/],
    [{ faults: [null] }, /fault 1 is null/],
    [
      { faults: [{ atMs: 1, kind: "constructor" }] },
      /fault 1 has "kind": "constructor".*there are the kinds crash/,
    ],
    [{ faults: [crash] }, /fault 1 names witness "w-z"; there are w-a/],
    [{ ending: { kind: "toString" } }, /"ending" is of kind "toString"/],
    [{ ending: { kind: "heal" } }, /ending has "core"/],
  ];
  for (const [change, expected] of wrong)
    assert.throws(() => parsePlan(JSON.stringify({ ...plan, ...change })), expected);
});

test("a core that looks at the machine's clock, dice, timers or promises is caught, and the test that runs it is not", () => {
  const reaches: readonly (() => unknown)[] = [
    () => Date.now(),
    () => new Date(),
    () => Math.random(),
    () => performance.now(),
    () => setTimeout(() => undefined, 0),
    () => Promise.resolve().then(() => undefined),
  ];
  for (const reach of reaches) {
    const { violation } = withBug(reach, () => runSimulation({ seed: 3 }));
    assert.equal(violation?.checker, "I20 NoThrow");
    assert.match(violation.what, /is the machine's/);
  }
  assert.ok(Date.now() > 0 && Math.random() < 1);
});

test("a plan that fails shrinks to what is needed for it", () => {
  const { faults, ...plan } = runSimulation({ seed: 3 }).plan;
  const crash: Fault = { atMs: 2117, forMs: 431, kind: "crash", witness: "w-b" };
  const stop: Fault = { atMs: 3903, forMs: 1210, kind: "stop", witness: "w-b" };
  const others = faults.filter(({ kind }) => kind !== "stop" && kind !== "disk_stall").slice(0, 10);
  const large = { ...plan, stormMs: 5000, loss: 0, faults: [crash, stop, ...others] };
  const lived = new WeakSet<Witness>();
  const bug = (self: Witness, input: Input | undefined): void => {
    if (input?.kind === "restored" && input.hardState.term > 0) lived.add(self);
    if (input?.kind === "stop" && lived.has(self)) throw new Error("planted");
  };
  const small = withBug(bug, () => shrink(large, "I20 NoThrow", 80).plan);
  assert.deepEqual(
    new Set(small.faults.map(({ kind }) => kind)),
    new Set(["crash", "stop"]),
    planText(small),
  );
  assert.deepEqual([small.cluster.witnesses, small.ending.kind], [3, "none"]);
});

test("a leader that counts by its former voters until it next looks at its quorum is caught", () => {
  const { committed, resetActive, switchTo } = Tracker.prototype;
  const former = new WeakMap<Tracker, Tracker["config"]>();
  Tracker.prototype.switchTo = function (...args) {
    if (this.config.incoming.length > 0) former.set(this, this.config);
    switchTo.apply(this, args);
  };
  Tracker.prototype.resetActive = function (self) {
    former.delete(this);
    resetActive.call(this, self);
  };
  Tracker.prototype.committed = function () {
    return jointCommitted(former.get(this) ?? this.config, (id) => this.progress(id)?.match);
  };
  try {
    const ask = { kind: "ask", group: "shop", at: "w-a", patient: true } as const;
    const { plan } = runSimulation({ seed: 1 });
    const slow = { atMs: 1000, forMs: 4000, kind: "disk_slow", ms: 1000 } as const;
    const { violation } = runSimulation({
      plan: {
        ...plan,
        cluster: { ...plan.cluster, witnesses: 3, groups: 1, smallLogs: false },
        ...{ loss: 0, delayMs: [1, 10], diskMs: [0, 20], stormMs: 5000, ending: { kind: "none" } },
        faults: [
          { atMs: 900, kind: "join", everyMs: 70 },
          { ...slow, witness: "w-b" },
          { ...slow, witness: "w-x" },
          ...[1000, 1400, 1800, 2200, 2600].flatMap((atMs): Fault[] => [
            { ...ask, atMs, wish: "hold" },
            { ...ask, atMs: atMs + 200, wish: "resume" },
          ]),
        ],
      },
    });
    assert.equal(violation?.checker, "I8 CommittedOnQuorum");
  } finally {
    Object.assign(Tracker.prototype, { committed, resetActive, switchTo });
  }
});

test("a line that stands twice in a plan is two faults, in memory as in a file", () => {
  const pause: Fault = { atMs: 1000, forMs: 500, kind: "pause", witness: "w-b" };
  const { plan } = runSimulation({ seed: 3 });
  const twice: Plan = { ...plan, stormMs: 4000, faults: [pause, pause], ending: { kind: "none" } };
  assert.equal(runSimulation({ plan: twice }).hash, runSimulation({ plan: parsePlan(planText(twice)) }).hash);
});

test("a child of a plan is a plan, and the same each time", () => {
  const [a, b] = [runSimulation({ seed: 5 }).plan, runSimulation({ seed: 6 }).plan];
  assert.deepEqual(variantOf(a, b, 7), variantOf(a, b, 7));
  assert.notDeepEqual(variantOf(a, b, 7).faults, a.faults);
});

test("no bug that the simulator once found is back", () => {
  const directory = fileURLToPath(new URL("../../../sim/regressions", import.meta.url));
  for (const name of readdirSync(directory)) {
    const { violation } = runSimulation({ plan: parsePlan(readFileSync(join(directory, name), "utf8")) });
    assert.equal(violation, null, `${name}: ${violation?.what}`);
  }
});
