/** A step can fail at one witness and succeed at another, so they take turns. */
import type { WitnessId } from "../base/ids.js";
import type { ClusterConfig } from "./config.js";
import type { Plan, State } from "./state.js";

/** Attempts of one leader at a step before it hands over; it does so sooner if it lacks a key or a hook. */
export const TRIES_OF_ONE = 2;

/** The leaders that have begun the plan's current step, as far as the history reaches. */
export function whoTried({ history }: State, { group, epoch, steps, cursor }: Plan): ReadonlySet<WitnessId> {
  const step = steps[cursor]?.step;
  const begun = history.filter(
    (record) =>
      record.kind === "step_begun" &&
      record.group === group &&
      record.epoch === epoch &&
      record.step === step,
  );
  return new Set(begun.map(({ leader }) => leader));
}

/**
 * How many attempts that step gets: one for each witness. One leader may use up several, so there are twice as many
 * while a witness that is alive has not tried.
 */
export function turnsOf(state: State, { witnesses }: ClusterConfig, plan: Plan): number {
  const count = witnesses.length;
  if ((plan.steps[plan.cursor]?.attempt ?? 0) < count) return count;
  const tried = whoTried(state, plan);
  const isOwed = witnesses.some(({ id }) => state.witnesses[id]?.stale === false && !tried.has(id));
  return isOwed ? 2 * count : count;
}
