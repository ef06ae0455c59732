/** The settings of V8 for a witness. */
import { setFlagsFromString } from "node:v8";

/** With more, the probes under way no longer fit into the smallest space for young objects. */
const MANY_PROBES_A_SECOND = 200;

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
}

/** Lets the space for young objects grow again if there are many probes: each would else be copied into the old one. */
export function tuneEngineForProbes(probesPerSecond: number): void {
  if (probesPerSecond > MANY_PROBES_A_SECOND) setFlagsFromString("--semi-space-growth-factor=2");
}
