/** The settings of V8 for a witness. */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { WitnessCost } from "../drivers/config/cost.js";

/** With more, the probes under way no longer fit into the smallest space for young objects. */
const MANY_PROBES_A_SECOND = 200;
/** The same for checks, however rare: all of them run at once after a start or a change. */
const MANY_TARGETS = 1000;
/** Buffers are collected when they have grown by so much. Unit: bytes. */
const BUFFER_GROWTH_MAX = 2 * 1024 * 1024;
/** How often that is checked. Unit: ms. */
const BUFFER_CHECK_MS = 100;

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
  setFlagsFromString("--heap-growing-percent=40");
  // Later versions of Node compile early by themselves, and print an error for this flag.
  if (process.versions.node.startsWith("20.")) setFlagsFromString("--interrupt-budget=20000");
  collectBuffersEarly();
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

/** Lets the space for young objects grow again if there are many probes: each would else be copied into the old one. */
export function tuneEngineForProbes({ probesPerSecond, targets }: WitnessCost): void {
  if (probesPerSecond > MANY_PROBES_A_SECOND || targets > MANY_TARGETS)
    setFlagsFromString("--semi-space-growth-factor=2");
}
