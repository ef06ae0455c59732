/**
 * What an outsider saw of who serves, and what follows from it: the longest time without an answer, and whether two
 * ever served at once.
 *
 * An answer proves that its host let traffic in and out at some moment of the exchange. Answers that follow one another
 * closely prove it for the time between them, too: no ticket goes to another site and back within that time.
 */

/** One exchange that was answered. Unit: ms, all on one clock. */
export interface Answer {
  readonly sinceMs: number;
  readonly atMs: number;
  readonly from: string;
}

export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * A run of answers of one host: it served from `since` or `at` of the first (which of the two nobody can say) to
 * `since` or `at` of the last.
 */
interface Run {
  readonly first: Answer;
  last: Answer;
}

/** Answers that are no farther apart are one run. Unit: ms. */
const CLOSE_MS = 100;

function runsOf(answers: readonly Answer[]): readonly Run[] {
  const runs: Run[] = [];
  for (const answer of answers) {
    const run = runs.at(-1);
    if (run !== undefined && answer.sinceMs - run.last.sinceMs <= CLOSE_MS) run.last = answer;
    else runs.push({ first: answer, last: answer });
  }
  return runs;
}

/** True when the whole of `inner`, however its ends are taken, lies in what is certain of `outer`. */
function isWithin(inner: Run, outer: Run): boolean {
  return inner.first.sinceMs >= outer.first.atMs && inner.last.atMs <= outer.last.sinceMs;
}

/** For how long two hosts served at once for certain, 1 at least when they did; 0: never. Unit: ms. */
export function overlapMs(one: readonly Answer[], other: readonly Answer[]): number {
  let total = 0;
  const others = runsOf(other);
  for (const a of runsOf(one)) {
    for (const b of others) {
      const ms = Math.min(a.last.sinceMs, b.last.sinceMs) - Math.max(a.first.atMs, b.first.atMs);
      if (ms > 0 || isWithin(a, b) || isWithin(b, a)) total += Math.max(1, ms);
    }
  }
  return total;
}

/** The longest time in a span without an answer to the client. Unit: ms. */
export function longestOutageMs(answers: readonly Answer[], { fromMs, toMs }: Span): number {
  let lastMs = fromMs;
  let longest = 0;
  for (const { atMs } of answers) {
    if (atMs < fromMs || atMs > toMs) continue;
    longest = Math.max(longest, atMs - lastMs);
    lastMs = atMs;
  }
  return Math.max(longest, toMs - lastMs);
}

/**
 * How long clients were turned away in a span: each attempt without an answer counts until the next attempt. A client
 * that was itself kept from running has made no attempts, so that costs nothing. Unit: ms.
 */
export function unansweredMs(answers: readonly Answer[], missedMs: readonly number[], span: Span): number {
  const attempts = [
    ...answers.map(({ sinceMs }) => ({ sinceMs, isMissed: false })),
    ...missedMs.map((sinceMs) => ({ sinceMs, isMissed: true })),
  ]
    .filter(({ sinceMs }) => sinceMs >= span.fromMs && sinceMs <= span.toMs)
    .sort((a, b) => a.sinceMs - b.sinceMs);
  return attempts.reduce(
    (sum, { sinceMs, isMissed }, i) =>
      sum + (isMissed ? (attempts[i + 1]?.sinceMs ?? span.toMs) - sinceMs : 0),
    0,
  );
}
