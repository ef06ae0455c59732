/** A group moves when waiting will not help, and only then. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterShape } from "../../sim/document.js";
import { PATIENCE_ROUNDS, type PatienceRound } from "../../sim/fault-plan.js";
import { drawPatiencePlan, PATIENT_CLUSTER } from "../../sim/patience-rounds.js";
import { runSimulation } from "../../sim/run.js";
import { Violation } from "../../sim/violation.js";

function play(round: PatienceRound, shape: Partial<ClusterShape>): void {
  const cluster = { ...PATIENT_CLUSTER, ...shape };
  const ending = { kind: "patience", rounds: [round] } as const;
  const { violation } = runSimulation({
    plan: { ...drawPatiencePlan(1), cluster, stormMs: 1, faults: [], ending },
  });
  if (violation !== null) throw new Violation(violation.checker, violation.what);
  assert.equal(violation, null);
}

const LOSSY = { dataLoss: 100_000, stopMs: 20_000 };

for (const round of PATIENCE_ROUNDS.filter((one) => one !== "blip" && one !== "late return"))
  test(`a web service: ${round}`, () => play(round, { client: true, allowsWitnesses: true }));

for (const round of ["crash", "blip", "lost site", "late return"] as const)
  test(`a database that can lose writes: ${round}`, () => play(round, LOSSY));

for (const round of ["restart", "late return"] as const)
  test(`groups that move together: ${round}`, () => play(round, { ...LOSSY, groups: 2, together: "chain" }));
