/** The settings of V8 for a witness. */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { WitnessCost } from "../config/cost.js";

/** With more, the probes under way no longer fit into the smallest space for young objects. */
const MANY_PROBES_A_SECOND = 200;
/** The same for checks, however rare: all of them run at once after a start or a change. */
const MANY_TARGETS = 1000;
/** Buffers are collected when they have grown by so much. Unit: bytes. */
const BUFFER_GROWTH_MAX = 2 * 1024 * 1024;
/** How often that is checked. Unit: ms. */
const BUFFER_CHECK_MS = 100;
/** By how much the old objects grow between two collections. */
const GROWTH_PERCENT = { usual: 40, duringChange: 300 };
/** So long after the start of its trial a configuration is expected to be in force. Unit: ms. */
const CHANGE_MS = 10_000;
/** How much of a function runs before it is compiled; `usual` is V8's default. Unit: bytes of bytecode. */
const COMPILE_BUDGET = { early: 20_000, usual: 135_168 };

/**
 * Makes V8 suit a process that does little, but runs for years.
 *
 * The space for young objects stays at the size that it has now: it would grow to three times 16 MB under any steady
 * trickle of garbage, and never shrink. The other objects are collected when there are two fifths more of them than the
 * last time; V8 would wait for up to four times as many.
 *
 * Functions are compiled after a third of the usual work, as what runs ten times a second would else be interpreted for
 * many minutes. That costs half as much processor time again in the first minute, and saves a quarter from the third
 * one on.
 */
export function tuneEngine(): void {
  setFlagsFromString("--semi-space-growth-factor=1");
  collectAfterGrowth(GROWTH_PERCENT.usual);
  compileAfter(COMPILE_BUDGET.early);
  collectBuffersEarly();
}

function collectAfterGrowth(percent: number): void {
  setFlagsFromString(`--heap-growing-percent=${percent}`);
}

function compileAfter(budget: number): void {
  // Later versions of Node compile early by themselves, and print an error for this flag.
  if (process.versions.node.startsWith("20.")) setFlagsFromString(`--interrupt-budget=${budget}`);
}

/**
 * Each read from a socket leaves a buffer of up to 64 KB, which V8 counts as a small object. Under a flood, 20 MB of
 * them would pile up before the next collection of young objects.
 */
function collectBuffersEarly(): void {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as (options: { readonly type: "minor" }) => void;
  let lowest = Number.POSITIVE_INFINITY;
  setInterval(() => {
    const bytes = getHeapStatistics().external_memory;
    lowest = Math.min(lowest, bytes);
    if (bytes - lowest < BUFFER_GROWTH_MAX) return;
    collect({ type: "minor" });
    lowest = getHeapStatistics().external_memory;
  }, BUFFER_CHECK_MS).unref();
}

/**
 * With many probes the space for young objects may grow again: each would else be copied into the old one.
 * Functions are no longer compiled early: they soon run often enough, and compiling so many at once delays a change.
 */
export function tuneEngineForProbes({ probesPerSecond, targets }: WitnessCost): void {
  if (probesPerSecond <= MANY_PROBES_A_SECOND && targets <= MANY_TARGETS) return;
  setFlagsFromString("--semi-space-growth-factor=2");
  compileAfter(COMPILE_BUDGET.usual);
}

let endOfChange: NodeJS.Timeout | undefined;

/** A large configuration multiplies the heap at once, which would start one collection after another. */
export function tuneEngineForChange(cost: WitnessCost): void {
  tuneEngineForProbes(cost);
  if (cost.targets <= MANY_TARGETS) return;
  collectAfterGrowth(GROWTH_PERCENT.duringChange);
  clearTimeout(endOfChange);
  endOfChange = setTimeout(collectAfterGrowth, CHANGE_MS, GROWTH_PERCENT.usual).unref();
}
