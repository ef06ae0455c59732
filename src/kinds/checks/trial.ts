/**
 * Some checks do extra work only when their target fails. A trial does that work now and then while all is well, so
 * that a limit is not first met in the disaster. It runs in the background, and never delays or changes a verdict.
 */
import type { ProbeResult } from "../../core/model/observation.js";

/** From the end of one trial to the next. Unit: ms. */
const PAUSE_MS = 30_000;

const trials = new WeakMap<object, { dueMs: number; blind: string | null }>();

/**
 * The passing result, with what the last trial of `check` found. `trial` gives the reason why the check could not fail,
 * or null. If it rejects, the earlier finding stands.
 */
export function withTrial(
  passed: Extract<ProbeResult, { kind: "ok" }>,
  check: object,
  trial: () => Promise<string | null>,
): ProbeResult {
  const state = trials.get(check) ?? { dueMs: 0, blind: null };
  trials.set(check, state);
  if (performance.now() >= state.dueMs) {
    state.dueMs = Number.POSITIVE_INFINITY;
    void trial()
      // One failure may be bad luck.
      .then((blind) => (blind === null ? null : trial()))
      .catch(() => state.blind)
      .then((blind) => trials.set(check, { blind, dueMs: performance.now() + PAUSE_MS }));
  }
  return state.blind === null ? passed : { ...passed, blind: state.blind };
}
