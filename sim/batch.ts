/**
 * The part of a sweep that one worker plays alone: some seeds, then variants of the plans that reached new coverage.
 * What happens in a batch depends on its first seed only, not on the number of workers or their speed.
 */

import type { Plan } from "./fault-plan.js";
import { variantOf } from "./plan-variants.js";
import { drawHostilePlan, drawPlan } from "./random-plan.js";
import { type Found, runSimulation, type SimResult } from "./run.js";
import { shrink } from "./shrink.js";

export interface Batch {
  readonly first: number;
  readonly count: number;
  /** Play each plan again and compare. */
  readonly twice: boolean;
  readonly shrink: boolean;
  /** Nothing goes wrong but what hostile outsiders do. */
  readonly hostile: boolean;
}

export interface Failure extends Found {
  /** "17", or "variant 3 of 17". */
  readonly run: string;
  readonly plan: Plan;
  /** How many faults there were before it was made smaller. */
  readonly faultsBefore: number;
}

export interface BatchReport {
  readonly runs: number;
  readonly events: number;
  readonly simulatedMs: number;
  readonly marks: readonly string[];
  readonly shapes: readonly string[];
  readonly failures: readonly Failure[];
}

/** One run in so many plays a variant. */
const VARIANTS_ONE_IN = 4;
/** So many plans are tried to make one smaller; fewer of a large document, whose runs take long. */
const SHRINK_RUNS = 120;
/** More failures than this of one promise in a batch are not worth the time to make them smaller. */
const SHRUNK_MAX = 1;

export function runBatch({ first, count, twice, shrink: makesSmaller, hostile }: Batch): BatchReport {
  const marks = new Set<string>();
  const shapes = new Set<string>();
  const failures: Failure[] = [];
  const parents: { readonly seed: number; readonly plan: Plan }[] = [];
  let events = 0;
  let simulatedMs = 0;

  const runOf = (seed: number): SimResult =>
    runSimulation({ plan: hostile ? drawHostilePlan(seed) : drawPlan(seed) });
  const take = (run: string, result: SimResult): boolean => {
    events += result.events;
    simulatedMs += result.simulatedMs;
    const known = marks.size + shapes.size;
    for (const mark of result.marks) marks.add(mark);
    for (const shape of result.shapes) shapes.add(shape);
    const { plan, hash, violation } = result;
    if (violation !== null)
      failures.push(failureOf(run, plan, violation, makesSmaller && failures.length < SHRUNK_MAX));
    else if (twice && runSimulation({ plan }).hash !== hash)
      failures.push({ run, plan, faultsBefore: plan.faults.length, ...notTheSame });
    return violation === null && marks.size + shapes.size > known;
  };

  const variants = Math.floor(count / VARIANTS_ONE_IN);
  for (let seed = first; seed < first + count - variants; seed++) {
    const result = runOf(seed);
    if (take(String(seed), result)) parents.push({ seed, plan: result.plan });
  }
  for (let variant = 0; variant < variants; variant++) {
    // The latest had the most to add to.
    const parent = parents.at(-1 - (variant % Math.max(1, parents.length)));
    const other = parents[variant % Math.max(1, parents.length)];
    const seed = first + count - variants + variant;
    if (parent === undefined || other === undefined) take(String(seed), runOf(seed));
    else {
      const plan = variantOf(parent.plan, other.plan, seed);
      take(`variant ${seed} of ${parent.seed}`, runSimulation({ plan }));
    }
  }
  return { runs: count, events, simulatedMs, marks: [...marks], shapes: [...shapes], failures };
}

const notTheSame = {
  checker: "I22 SameSeedSameTrace",
  atMs: 0,
  what: "the same plan, played again, went another way",
};

function failureOf(run: string, plan: Plan, found: Found, makesSmaller: boolean): Failure {
  const faultsBefore = plan.faults.length;
  if (!makesSmaller) return { run, plan, faultsBefore, ...found };
  const runs = Math.floor(SHRINK_RUNS / Math.ceil(plan.cluster.groups / 2));
  const smaller = shrink(plan, found.checker, runs).plan;
  return { run, plan: smaller, faultsBefore, ...(runSimulation({ plan: smaller }).violation ?? found) };
}
