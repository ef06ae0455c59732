/** Parses human-readable durations, the same way for configurations, scenarios and the command line. */

const UNITS: readonly (readonly [name: RegExp, ms: number])[] = [
  [/^(ms|msecs?|millis|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];

/**
 * Parses `90s`, `1.5m`, `.5s`, `30 seconds` or `1m30s`. Unit: ms, perhaps with a fraction. Null for ambiguous input:
 * `10` (no unit), `10M` (minutes or months), `1,5s`, `1:30`, and units that are not in descending order.
 */
export function readDuration(text: string): number | null {
  const part = /(\d+(?:\.\d+)?|\.\d+) ?([A-Za-z]{1,12}) ?/y;
  const written = text.trim();
  let totalMs = 0;
  let lastUnitMs = Number.POSITIVE_INFINITY;
  do {
    const [, number, word = ""] = part.exec(written) ?? [];
    const name = word.length > 2 ? word.toLowerCase() : word;
    const unitMs = UNITS.find(([names]) => names.test(name))?.[1];
    if (unitMs === undefined || unitMs >= lastUnitMs) return null;
    totalMs += Number(number) * unitMs;
    lastUnitMs = unitMs;
  } while (part.lastIndex < written.length);
  return totalMs;
}
