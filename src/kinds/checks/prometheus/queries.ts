/** Wraps the operator's query in aggregations, so that the answer is short for any number of series. */
import type { PrometheusProbe } from "./spec.js";

/** Number of steps that `for` is divided into, unless they would be shorter than a second. */
const STEPS = 30;

/** The query may end with a comment. */
const bracketed = (query: string): string => `(${query}\n)`;

/** Gives the highest and the lowest value. */
export function extremesQuery({ query }: PrometheusProbe): string {
  return `max${bracketed(query)} or label_replace(min${bracketed(query)}, "end", "low", "", "")`;
}

/** Gives the number of series that have been beyond one limit at every step of `for`. */
export function lastingQuery({ query, above, below, forMs }: PrometheusProbe, isScalar: boolean): string {
  const step = Math.ceil(forMs / 1000 / STEPS);
  // One more, so that the first step is at least `for` ago, wherever the server places them.
  const range = `[${(Math.ceil(forMs / 1000 / step) + 1) * step}s:${step}s]`;
  // Servers differ in whether a range includes its start.
  const allSteps = `scalar(count_over_time(vector(1)${range}))`;
  const values = `${isScalar ? "vector" : ""}${bracketed(query)}`;
  const limits = [...(above === null ? [] : [`> ${above}`]), ...(below === null ? [] : [`< ${below}`])];
  // `without ()` merges series that differ only in their metric name, which count_over_time would refuse.
  const lasting = limits.map(
    (limit) => `count_over_time((max without () (${values} ${limit}))${range}) >= ${allSteps}`,
  );
  return `count(${lasting.join(" or ")}) or vector(0)`;
}
