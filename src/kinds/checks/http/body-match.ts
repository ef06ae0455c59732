/**
 * Matches a response against the operator's expectations in a time that the target cannot control: work that may take
 * more than a few milliseconds runs in a thread that can be terminated.
 *
 * A pattern that takes long on one target's page is tried seldom there and waits behind the others, so that neither
 * they nor the processor suffer. It is remembered by target: the page of another one, or a much shorter one, may be
 * easy.
 */
import {
  JSON_INLINE_MAX,
  MATCH_MEMORY_MB,
  MATCH_TIMEOUT_MS,
  MATCH_WAIT_MS,
  SEARCH_TEXT_INLINE_MAX,
  SLOW_PATTERN_PAUSE_MS,
} from "../../../io/limits/probes.js";
import { type Found, type Queried, tasks } from "../../../io/worker/tasks.js";
import { TaskError, TaskThread } from "../../../io/worker/thread.js";
import { stripLeadingRepetition } from "./pattern.js";

/** Longer than any interval at which health is usually asked. Unit: ms. */
const IDLE_MS = 60_000;
/** After this time, a slow pattern is tried as if it were new. Unit: ms. */
const EXPIRY_MS = 600_000;
/** One for all probes of the process. */
const thread = new TaskThread({ memoryMb: MATCH_MEMORY_MB, idleMs: IDLE_MS });
const BUDGET = { timeMs: MATCH_TIMEOUT_MS, waitMs: MATCH_WAIT_MS };

interface Slow {
  /** Number of consecutive timeouts. */
  readonly times: number;
  /** Of the page. Unit: characters. */
  readonly length: number;
  /** Time of the last timeout. */
  readonly atMs: number;
}

/** By target and pattern. */
const slow = new Map<string, Slow>();

export async function contains(body: string, part: string): Promise<boolean> {
  return part.length <= SEARCH_TEXT_INLINE_MAX
    ? tasks.contains(part, body)
    : thread.run("contains", [part, body], BUDGET);
}

export async function valueAt(body: string, steps: readonly (string | number)[]): Promise<Found> {
  return body.length <= JSON_INLINE_MAX
    ? tasks.valueAt(body, steps)
    : thread.run("valueAt", [body, steps], BUDGET);
}

/** Parses a Prometheus response. Rejects with `TaskError`. */
export async function queried(body: string): Promise<Queried> {
  return body.length <= JSON_INLINE_MAX ? tasks.queried(body) : thread.run("queried", [body], BUDGET);
}

/**
 * Whether the pattern is found in the body of `target` (whose name is used for nothing else). Rejects with `TaskError`.
 */
export async function matches(body: string, pattern: string, target: string): Promise<boolean> {
  const key = `${target} ${pattern}`;
  const known = slow.get(key);
  // The page is much shorter than the one on which the pattern was slow, so its speed here is unknown.
  const isKnown = known !== undefined && body.length > known.length / 2;
  const ageMs = ({ atMs }: Slow): number => performance.now() - atMs;
  // A single timeout may be this machine's fault.
  if (isKnown && known.times > 1 && ageMs(known) < SLOW_PATTERN_PAUSE_MS)
    throw new TaskError("late", "it took too long on an earlier probe");
  try {
    const quick = stripLeadingRepetition(pattern);
    const found = await thread.run("matches", [quick, body], { ...BUDGET, isSlow: isKnown });
    if (isKnown) slow.delete(key);
    return found;
  } catch (error) {
    if (error instanceof TaskError && error.why === "late") {
      // Some targets are no longer probed, or have a different pattern.
      for (const [old, one] of slow) if (ageMs(one) > EXPIRY_MS) slow.delete(old);
      const times = isKnown ? known.times + 1 : 1;
      slow.set(key, { times, length: body.length, atMs: performance.now() });
    }
    throw error;
  }
}

/**
 * Whether a pattern that is found in the body would take too long to find nothing there. Rejects with `TaskError` if
 * that could not be tried.
 */
export async function isSlowToFail(body: string, pattern: string): Promise<boolean> {
  try {
    await thread.run("matchesSpoiled", [stripLeadingRepetition(pattern), body], { ...BUDGET, isSlow: true });
    return false;
  } catch (error) {
    if (error instanceof TaskError && error.why === "late") return true;
    throw error;
  }
}
