/** Which seeds and cases a simulator test runs at the current `TEST_SCALE`. */
import { scaled } from "../support/scale.js";

/** Consecutive seeds, `full` of them at full scale. */
export function seeds(full: number, first = 1): number[] {
  return Array.from({ length: scaled(full) }, (_, i) => first + i);
}

/** An evenly spaced sample that starts with the first case; every case at full scale. */
export function sample<T>(cases: readonly T[], minimum = 1): T[] {
  const count = scaled(cases.length, minimum);
  return cases.filter((_, i) => (i * count) % cases.length < count);
}
