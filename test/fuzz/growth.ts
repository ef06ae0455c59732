/**
 * How the time of a reader grows with its input, measured at twice the size.
 *
 * A busy machine only ever makes things slower, so the shortest of several runs counts, and what looks bad is measured
 * again before it is called a finding. What takes but a small part of what is allowed, at the largest size that the
 * product lets through, is harmless, however it grows.
 */
import type { Reader } from "./reader.js";

/** Of the time that is allowed: below it the collector of garbage says more than the reader does. */
const MEASURABLE_SHARE = 1 / 5;
/** Twice the input: a linear reader takes 2 times as long, one that grows with the square 4 times. */
const RATIO_MAX = 3.2;
const TRIES = 5;

/** The shortest of `runs` runs; one is enough for what is over at once or takes long. Unit: ms. */
async function shortest(reader: Reader, input: unknown, runs: number): Promise<number> {
  let best = Number.POSITIVE_INFINITY;
  for (let i = 0; i < runs && (i === 0 || best < 10 * reader.withinMs); i++)
    best = Math.min(best, await reader.time(input));
  return best;
}

/**
 * What is wrong with the time that inputs of this shape take, in words; null: nothing. `tell` hears each size before.
 */
export async function growthProblem(
  reader: Reader,
  shape: (size: number) => unknown,
  tell: (size: number) => void = () => {},
): Promise<string | null> {
  const { limit, withinMs } = reader;
  // From small to large, so that what explodes is found before it takes for ever.
  let size = Math.max(1, limit >> 8);
  for (; ; size = Math.min(limit, size * 2)) {
    tell(size);
    const input = shape(size);
    let ms = await shortest(reader, input, 1);
    if (ms > withinMs) ms = await shortest(reader, input, TRIES);
    if (ms > withinMs)
      return `${Math.round(ms)} ms at size ${size}, at most ${withinMs} ms are allowed up to ${limit}`;
    if (size === limit) break;
  }
  const [half, whole] = [shape(limit >> 1), shape(limit)];
  let [halfMs, wholeMs] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
  for (let i = 0; i < TRIES; i++) {
    tell(limit);
    wholeMs = Math.min(wholeMs, await shortest(reader, whole, 3));
    if (wholeMs < withinMs * MEASURABLE_SHARE) return null;
    halfMs = Math.min(halfMs, await shortest(reader, half, 3));
    if (wholeMs / halfMs < RATIO_MAX) return null;
  }
  const [less, more] = [halfMs, wholeMs].map((ms) => ms.toFixed(1));
  return `${less} ms at size ${limit >> 1}, ${more} ms at ${limit}: it grows with the square`;
}
