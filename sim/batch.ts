/**
 * The part of a sweep that one worker runs on its own: some seeds, then variants of the plans that reached new
 * coverage. A batch depends only on its first seed, not on the number of workers or their speed.
 */

import type { Plan } from "./fault-plan.js";
import { variantOf } from "./plan-variants.js";
import { drawPlanOf } from "./random-plan.js";
import { type Found, runSimulation, type SimResult } from "./run.js";
import { shrink } from "./shrink.js";
import { DID } from "./year/year.js";

export interface Batch {
  readonly first: number;
  readonly count: number;
  /** Play each plan again and compare. */
  readonly twice: boolean;
  readonly shrink: boolean;
  /** Inject only the faults that hostile outsiders can cause. */
  readonly hostile: boolean;
  /** Every plan has a database. */
  readonly data?: boolean;
  /** Every plan is an operator's year, and none is a variant. */
  readonly year?: boolean;
}

export interface Failure extends Found {
  /** "17", or "variant 3 of 17". */
  readonly run: string;
  readonly plan: Plan;
  /** The number of faults before shrinking. */
  readonly faultsBefore: number;
}

export interface BatchReport {
  readonly runs: number;
  readonly events: number;
  readonly simulatedMs: number;
  readonly marks: readonly string[];
  readonly shapes: readonly string[];
  /** By kind of act: the number of years that drew it, and of those that could carry it out. */
  readonly acts: Readonly<Record<string, readonly [drawn: number, done: number]>>;
  readonly failures: readonly Failure[];
}

/** One in this many runs plays a variant. */
const VARIANTS_ONE_IN = 4;
/** Maximum number of plans tried while shrinking; fewer for a large configuration, whose runs are slow. */
const SHRINK_RUNS = 120;
/** Maximum number of failures per batch that are worth the time to shrink. */
const SHRUNK_MAX = 1;

export function runBatch({ first, count, twice, shrink: shouldShrink, ...only }: Batch): BatchReport {
  const marks = new Set<string>();
  const shapes = new Set<string>();
  const failures: Failure[] = [];
  const parents: { readonly seed: number; readonly plan: Plan }[] = [];
  const acts: Record<string, readonly [number, number]> = {};
  let events = 0;
  let simulatedMs = 0;

  const runOf = (seed: number): SimResult => runSimulation({ plan: drawPlanOf(seed, only) });
  const take = (run: string, result: SimResult): boolean => {
    events += result.events;
    simulatedMs += result.simulatedMs;
    const known = marks.size + shapes.size;
    for (const mark of result.marks) marks.add(mark);
    for (const shape of result.shapes) shapes.add(shape);
    const { plan, hash, violation } = result;
    for (const kind of new Set(plan.ending.kind === "year" ? plan.ending.acts.map((act) => act.kind) : [])) {
      const [drawn, done] = acts[kind] ?? [0, 0];
      acts[kind] = [drawn + 1, done + Number(result.marks.includes(DID + kind))];
    }
    if (violation !== null)
      failures.push(failureOf(run, plan, violation, shouldShrink && failures.length < SHRUNK_MAX));
    else if (twice && runSimulation({ plan }).hash !== hash)
      failures.push({ run, plan, faultsBefore: plan.faults.length, ...notDeterministic });
    return violation === null && marks.size + shapes.size > known;
  };

  const variants = only.year === true ? 0 : Math.floor(count / VARIANTS_ONE_IN);
  for (let seed = first; seed < first + count - variants; seed++) {
    const result = runOf(seed);
    if (take(String(seed), result)) parents.push({ seed, plan: result.plan });
  }
  for (let variant = 0; variant < variants; variant++) {
    // The latest plans added coverage when that was hardest.
    const parent = parents.at(-1 - (variant % Math.max(1, parents.length)));
    const other = parents[variant % Math.max(1, parents.length)];
    const seed = first + count - variants + variant;
    if (parent === undefined || other === undefined) take(String(seed), runOf(seed));
    else {
      const plan = variantOf(parent.plan, other.plan, seed);
      take(`variant ${seed} of ${parent.seed}`, runSimulation({ plan }));
    }
  }
  return { runs: count, events, simulatedMs, marks: [...marks], shapes: [...shapes], acts, failures };
}

const notDeterministic = {
  checker: "I22 SameSeedSameTrace",
  atMs: 0,
  what: "replaying the same plan gave a different trace",
};

function failureOf(run: string, plan: Plan, found: Found, shouldShrink: boolean): Failure {
  const faultsBefore = plan.faults.length;
  if (!shouldShrink) return { run, plan, faultsBefore, ...found };
  const runs = Math.floor(SHRINK_RUNS / Math.ceil(plan.cluster.groups / 2));
  const smaller = shrink(plan, found.checker, runs).plan;
  return { run, plan: smaller, faultsBefore, ...(runSimulation({ plan: smaller }).violation ?? found) };
}
