/**
 * Limits concurrent route steps to what their servers accept (model/route.ts). A step that waits here has not begun, so
 * it uses up neither attempts nor its deadline.
 *
 * Steps are admitted by priority, then in arrival order. Retries get every fourth turn, lowest attempt first. Steps
 * that keep failing therefore starve no others, and a leader that cannot reach the server finds out from a second
 * attempt without waiting for every group's first attempt.
 */
import { memoize } from "../../base/memoize.js";
import type { ClusterConfig, GroupConfig } from "../../model/config.js";
import { serverLimitsOf } from "../../model/route.js";

const serversOf = memoize((group: GroupConfig) => serverLimitsOf(group).map(({ server }) => server));

/** By server: the lowest limit that any group gives it. */
const limitsOf = memoize((config: ClusterConfig) => {
  const limits = new Map<string, number>();
  for (const { server, limit } of config.groups.flatMap((group) => serverLimitsOf(group)))
    limits.set(server, Math.min(limit, limits.get(server) ?? limit));
  return limits;
});

/** For sorting: the highest priority first. */
export function byPriority(a: GroupConfig, b: GroupConfig): number {
  return (b.priority ?? 0) - (a.priority ?? 0);
}

/** Number of first attempts admitted per retry while both kinds are waiting. */
const FIRST_ATTEMPTS_PER_RETRY = 3;

interface Waiting {
  readonly group: GroupConfig;
  readonly attempt: number;
}

export class RouteSlots {
  /** By group: the servers at which it has a slot. */
  readonly #holders = new Map<string, readonly string[]>();
  /** By server: how many slots are taken. */
  readonly #taken = new Map<string, number>();
  readonly #waiting = new Map<string, Waiting>();
  #firstAttemptsInARow = 0;
  /** A group came or went since `admit` was called last. */
  #hasChanged = false;

  /** The groups that have a slot. */
  get admitted(): readonly string[] {
    return [...this.#holders.keys()];
  }

  /** Whether the group may begin that attempt of its route step now. If not, it waits until `admit` names it. */
  acquire(group: GroupConfig, attempt: number): boolean {
    if (this.#holders.has(group.id) || serversOf(group).length === 0) return true;
    if (!this.#waiting.has(group.id)) this.#hasChanged = true;
    this.#waiting.set(group.id, { group, attempt });
    return false;
  }

  /** The group needs no slot any more, whether it had one or waited for one. */
  release(group: string): void {
    this.#waiting.delete(group);
    for (const server of this.#holders.get(group) ?? []) this.#count(server, -1);
    if (this.#holders.delete(group)) this.#hasChanged = true;
  }

  /** Gives the free slots to waiting groups, and returns those. */
  admit(config: ClusterConfig): readonly GroupConfig[] {
    if (!this.#hasChanged) return [];
    this.#hasChanged = false;
    const limits = limitsOf(config);
    const isFree = (server: string): boolean => (this.#taken.get(server) ?? 0) < (limits.get(server) ?? 1);
    const mayBegin = ({ group }: Waiting): boolean => serversOf(group).every(isFree);
    const inOrder = [...this.#waiting.values()]
      .filter(mayBegin)
      .sort((a, b) => a.attempt - b.attempt || byPriority(a.group, b.group));
    const first = inOrder.filter(({ attempt }) => attempt === 1);
    const later = inOrder.slice(first.length);
    const admitted: GroupConfig[] = [];
    for (;;) {
      const isRetryDue = this.#firstAttemptsInARow >= FIRST_ATTEMPTS_PER_RETRY;
      const next = isRetryDue ? (later.shift() ?? first.shift()) : (first.shift() ?? later.shift());
      if (next === undefined) return admitted;
      if (!mayBegin(next)) continue;
      const { group, attempt } = next;
      this.#firstAttemptsInARow = attempt === 1 ? this.#firstAttemptsInARow + 1 : 0;
      this.#waiting.delete(group.id);
      this.#holders.set(group.id, serversOf(group));
      for (const server of serversOf(group)) this.#count(server, 1);
      admitted.push(group);
    }
  }

  /** Clears the queue. Groups that still need a slot ask again under the current configuration. */
  forgetWaiting(): void {
    this.#waiting.clear();
  }

  #count(server: string, by: number): void {
    this.#taken.set(server, (this.#taken.get(server) ?? 0) + by);
  }
}
