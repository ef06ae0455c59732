/**
 * The facts of all groups, round after round. Evaluating groups is most of the dashboard's work, so an idle group is
 * re-evaluated only when one of its inputs has changed, and periodically for changes caused by time alone.
 */

import type { GroupReport } from "../../core/model/admin.js";
import type { AgentFailsafe } from "../../core/model/agents/failsafe-status.js";
import type { State } from "../../core/model/state.js";
import { type GroupFacts, groupFacts } from "./group-facts.js";
import { surroundingsIn } from "./surroundings.js";
import { areSame } from "./thread-copy.js";

/** Every group is evaluated at least this often, so that "just moved" expires, for example. Unit: ms. */
export const REFRESH_MS = 10_000;
/** The messages of these obstacles contain a countdown. */
const COUNTDOWNS: readonly string[] = ["hold_down", "budget_spent"];

interface Evaluated {
  readonly facts: GroupFacts;
  /** The keys of its targets. */
  readonly targets: readonly string[];
  /** The inputs of its evaluation; null if it is not idle. */
  readonly inputs: readonly unknown[] | null;
}

export interface GroupSource {
  readonly state: () => State;
  /** What the group's agents tell this witness; compared by identity. */
  readonly heard?: (group: string) => readonly AgentFailsafe[] | undefined;
  readonly report: (group: string) => GroupReport | null;
}

export class Rows {
  readonly #source: GroupSource;
  #evaluated = new Map<string, Evaluated>();

  constructor(source: GroupSource) {
    this.#source = source;
  }

  /** A group that was not re-evaluated keeps the same object. `nowMs`: cluster time. */
  all(nowMs: number): GroupFacts[] {
    const evaluated = new Map<string, Evaluated>();
    const ids = Object.keys(this.#source.state().groups);
    for (const [at, id] of ids.entries()) {
      // The groups' periods are staggered, so that they do not all end in the same round.
      const period = Math.floor(nowMs / REFRESH_MS + at / ids.length);
      const one = this.#evaluate(id, period, nowMs);
      if (one !== null) evaluated.set(id, one);
    }
    this.#evaluated = evaluated;
    return Array.from(evaluated.values(), ({ facts }) => facts);
  }

  #evaluate(id: string, period: number, nowMs: number): Evaluated | null {
    const state = this.#source.state();
    const known = this.#evaluated.get(id);
    const heard = this.#source.heard?.(id);
    const inputsFor = (targets: readonly string[]) => [heard, ...inputsOf(state, id, targets, period)];
    if (known?.inputs != null && areSame(known.inputs, inputsFor(known.targets))) return known;
    const report = this.#source.report(id);
    if (report === null) return null;
    const targets = report.sites.flatMap((site) => site.targets.map(({ target }) => target));
    const inputs = isAtRest(report) ? inputsFor(targets) : null;
    return { facts: groupFacts(report, state.history, surroundingsIn(state, nowMs, heard)), targets, inputs };
  }
}

function isAtRest({ group, standing, readiness, together }: GroupReport): boolean {
  return (
    together === undefined &&
    standing.code === "primary_up" &&
    group.proposal === null &&
    readiness.state !== "pending" &&
    !readiness.obstacles.some(({ code }) => COUNTDOWNS.includes(code))
  );
}

/** The parts of the state are replaced and never changed, so it is enough to compare them by identity. */
function inputsOf(state: State, id: string, targets: readonly string[], period: number): unknown[] {
  const inputs: unknown[] = [period, state.config, state.logVersion, state.maintenance, state.groups[id]];
  for (const { stale, abstaining, sinceMs, preflights, observations } of Object.values(state.witnesses)) {
    inputs.push(stale, abstaining, sinceMs, preflights?.[id]);
    for (const target of targets) inputs.push(observations[target]);
  }
  return inputs;
}
