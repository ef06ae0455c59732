/**
 * The facts of all groups, round after round. Judging a group is most of the dashboard's work, so a group at rest is
 * judged again only when something that it depends on has changed, and now and then for what time alone changes.
 */
import type { GroupReport } from "../../core/model/admin.js";
import type { State } from "../../core/model/state.js";
import { type GroupFacts, groupFacts } from "./group-facts.js";
import { areSame } from "./thread-copy.js";

/** Every group is judged at least once in this time, so that "just moved" ends, for example. Unit: ms. */
export const REFRESH_MS = 10_000;
/** The words of these obstacles count down. */
const COUNTDOWNS: readonly string[] = ["hold_down", "budget_spent"];

interface Judged {
  readonly facts: GroupFacts;
  /** The keys of its targets. */
  readonly targets: readonly string[];
  /** What it was judged from; null: it is not at rest. */
  readonly inputs: readonly unknown[] | null;
}

export interface GroupSource {
  readonly state: () => State;
  readonly report: (group: string) => GroupReport | null;
}

export class Rows {
  readonly #source: GroupSource;
  #judged = new Map<string, Judged>();

  constructor(source: GroupSource) {
    this.#source = source;
  }

  /** A group that was not judged again has the same object as before. `nowMs`: cluster time. */
  all(nowMs: number): GroupFacts[] {
    const judged = new Map<string, Judged>();
    const ids = Object.keys(this.#source.state().groups);
    for (const [at, id] of ids.entries()) {
      // Each group has periods of its own, so that they do not all end in the same round.
      const period = Math.floor(nowMs / REFRESH_MS + at / ids.length);
      const one = this.#judge(id, period, nowMs);
      if (one !== null) judged.set(id, one);
    }
    this.#judged = judged;
    return Array.from(judged.values(), ({ facts }) => facts);
  }

  #judge(id: string, period: number, nowMs: number): Judged | null {
    const state = this.#source.state();
    const known = this.#judged.get(id);
    if (known?.inputs != null && areSame(known.inputs, inputsOf(state, id, known.targets, period)))
      return known;
    const report = this.#source.report(id);
    if (report === null) return null;
    const targets = report.sites.flatMap((site) => site.targets.map(({ target }) => target));
    const inputs = isAtRest(report) ? inputsOf(state, id, targets, period) : null;
    return { facts: groupFacts(report, state.history, nowMs), targets, inputs };
  }
}

function isAtRest({ group, standing, readiness, together }: GroupReport): boolean {
  return (
    together === undefined &&
    standing.code === "primary_up" &&
    group.proposal === null &&
    readiness !== undefined &&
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
