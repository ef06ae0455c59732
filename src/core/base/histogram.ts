/**
 * A Prometheus-style histogram: cheap enough to be always on, accurate enough for percentiles.
 */

/** Values are counted under the first bound that they do not exceed, and past the last one in `count` alone. */
export class Histogram {
  /** Ascending. */
  readonly bounds: readonly number[];
  /** For each bound: the number of values above the previous bound and up to this one. */
  readonly counts: number[];
  count = 0;
  sum = 0;
  max = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = bounds;
    this.counts = bounds.map(() => 0);
  }

  observe(value: number): void {
    const at = this.bounds.findIndex((bound) => value <= bound);
    if (at >= 0) this.counts[at] = (this.counts[at] ?? 0) + 1;
    this.count += 1;
    this.sum += value;
    this.max = Math.max(this.max, value);
  }
}
