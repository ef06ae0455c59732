/** V8 settings for a witness. */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { WitnessCost } from "../config/cost.js";
import { everyBeat } from "../io/aligned-timers.js";

/** Above this rate, the probes in flight no longer fit in the smallest young generation. */
const MANY_PROBES_A_SECOND = 200;
/** The same threshold for checks, however infrequent: all of them run at once after a start or a change. */
const MANY_TARGETS = 1000;
/** Buffers are collected when they have grown by this much. Unit: bytes. */
const BUFFER_GROWTH_MAX = 2 * 1024 * 1024;
/** How often that is checked. Unit: ms. */
const BUFFER_CHECK_MS = 100;
/** How much the old generation grows between two collections. */
const GROWTH_PERCENT = { usual: 40, duringChange: 300 };
/** A configuration is expected to be in force this long after its trial starts. Unit: ms. */
const CHANGE_MS = 10_000;

/**
 * Tunes V8 for a process that does little but runs for years.
 *
 * The young generation keeps its current size: under any steady trickle of garbage it would grow to three times 16 MB,
 * and never shrink. The old generation is collected when it has grown by two fifths since the last collection; by
 * default, V8 lets it grow up to fourfold.
 */
export function tuneEngine(): void {
  setFlagsFromString("--semi-space-growth-factor=1");
  collectAfterGrowth(GROWTH_PERCENT.usual);
  collectBuffersEarly();
}

function collectAfterGrowth(percent: number): void {
  setFlagsFromString(`--heap-growing-percent=${percent}`);
}

/**
 * Each read from a socket leaves a buffer of up to 64 KB, which V8 counts as a small object. Under a flood, 20 MB of
 * them would pile up before the next minor collection.
 */
function collectBuffersEarly(): void {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as (options: { readonly type: "minor" }) => void;
  let lowest = Number.POSITIVE_INFINITY;
  const check = (): void => {
    const bytes = getHeapStatistics().external_memory;
    lowest = Math.min(lowest, bytes);
    if (bytes - lowest < BUFFER_GROWTH_MAX) return;
    collect({ type: "minor" });
    lowest = getHeapStatistics().external_memory;
  };
  everyBeat(BUFFER_CHECK_MS, check, { keepsAlive: false });
}

/** With many probes, the young generation may grow again; otherwise each probe would be promoted to the old one. */
export function tuneEngineForProbes({ probesPerSecond, targets }: WitnessCost): void {
  if (probesPerSecond <= MANY_PROBES_A_SECOND && targets <= MANY_TARGETS) return;
  setFlagsFromString("--semi-space-growth-factor=2");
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
