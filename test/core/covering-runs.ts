/** Parameters for property tests that also assert which cases their inputs reached. */
import { scaled } from "../support/scale.js";

/** A shortened run could miss a rare case by chance, so its seed is fixed. A full run draws a new seed. */
export function coveringRuns(full: number, minimum = 1): { numRuns: number; seed?: number } {
  const numRuns = scaled(full, minimum);
  return numRuns < full ? { numRuns, seed: 1 } : { numRuns };
}
