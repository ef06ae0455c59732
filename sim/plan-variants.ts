/**
 * Variants of plans that reached new coverage, as in coverage-guided fuzzing: the same plan with a few faults moved,
 * removed, repeated, or taken from another plan.
 */
import { Dice } from "./dice.js";
import type { Plan } from "./fault-plan.js";
import type { Fault } from "./faults/faults.js";

/** A variant of `plan`; `seed` decides how it differs. Faults are borrowed from `other` if it has the same cluster. */
export function variantOf(plan: Plan, other: Plan, seed: number): Plan {
  const dice = new Dice(seed, "child");
  const fitting = JSON.stringify(other.cluster) === JSON.stringify(plan.cluster) ? other.faults : plan.faults;
  let faults = [...plan.faults];
  for (let changes = dice.between(1, 5); changes > 0 && faults.length > 0; changes--) {
    const at = dice.between(0, faults.length - 1);
    const fault = faults[at];
    if (fault === undefined) continue;
    const moved = { ...fault, atMs: dice.between(0, plan.stormMs) };
    const near = { ...fault, atMs: Math.max(0, fault.atMs + dice.between(-200, 200)) };
    const change = dice.pick<readonly Fault[]>([
      [],
      [near],
      [near],
      [moved],
      [fault, moved],
      [fault, dice.pick(fitting)],
    ]);
    faults = faults.toSpliced(at, 1, ...change);
  }
  faults.sort((a, b) => a.atMs - b.atMs);
  // With the original seed, the run is identical up to the first change.
  return { ...plan, seed: dice.chance(0.7) ? plan.seed : seed, faults };
}
