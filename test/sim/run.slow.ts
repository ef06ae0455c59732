/** The simulator repeats a whole run, catches a subtle planted bug, and shrinks a failing plan. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePlan, planText } from "../../sim/fault-plan.js";
import type { Fault } from "../../sim/faults/faults.js";
import { drawPlan } from "../../sim/random-plan.js";
import { runSimulation } from "../../sim/run.js";
import { shrink } from "../../sim/shrink.js";
import { jointCommitted } from "../../src/core/raft/quorum.js";
import { Tracker } from "../../src/core/raft/tracker.js";
import type { Input } from "../../src/core/witness/contract.js";
import type { Witness } from "../../src/core/witness/witness.js";
import { withBug } from "./run-fixture.js";

test("a plan that fails shrinks to what is needed for it", () => {
  const { faults, ...plan } = drawPlan(3);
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

test("a leader that uses its former voters until its next quorum check is caught", () => {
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
    const plan = drawPlan(1);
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

test("a run is reproduced exactly from its seed, and from its plan file", () => {
  const first = runSimulation({ seed: 3 });
  assert.ok(first.events > 1000);
  assert.equal(runSimulation({ seed: 3 }).hash, first.hash);
  assert.equal(runSimulation({ plan: parsePlan(planText(first.plan)) }).hash, first.hash);
  assert.notEqual(runSimulation({ seed: 4 }).hash, first.hash);
});
