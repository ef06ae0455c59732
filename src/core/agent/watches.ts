/**
 * The processes that a group needs on this host. If one exits, the agent reports trouble, which the witnesses count as
 * its site being down. No gate is closed: if no other site can take over, the remaining processes keep serving.
 */
import { cutFaultText } from "../model/status/readiness.js";

/** When the absence of one process counts. */
export interface WatchRule {
  /** How long it may be absent. Unit: ms. */
  readonly confirmMs: number;
  /** It runs only while the site serves, because a hook starts it. */
  readonly isOnlyAtPrimary: boolean;
}

/** The grace period for finding a process that a hook has just started. Unit: ms. */
const START_MS = 3000;

export class Watches {
  /** Why the group cannot be served here, as last evaluated; null if every process is running. */
  trouble: string | null = null;
  /** How often a witness's prompt has found every process running that the group needs here now. */
  looks = 0;
  readonly #rules: readonly WatchRule[];
  /** By the index of the rule. */
  readonly #absent = new Map<number, { readonly why: string; readonly sinceMonoMs: number }>();
  #servingSinceMonoMs: number | null = null;

  constructor(rules: readonly WatchRule[]) {
    this.#rules = rules;
  }

  /** `why`: the reason that the process is considered absent; null if it is running. */
  onWatched(watch: number, why: string | null, monoMs: number): void {
    if (why === null) this.#absent.delete(watch);
    else this.#absent.set(watch, { why, sinceMonoMs: this.#absent.get(watch)?.sinceMonoMs ?? monoMs });
  }

  /** `running`: the rules whose processes the host has just seen. Any other may have exited since its last poll. */
  onLooked(running: readonly number[]): void {
    const isIdle = (rule: WatchRule): boolean => rule.isOnlyAtPrimary && this.#servingSinceMonoMs === null;
    if (this.#rules.every((rule, watch) => isIdle(rule) || running.includes(watch))) this.looks++;
  }

  /** True when `trouble` has changed. */
  evaluate(monoMs: number, isServing: boolean): boolean {
    this.#servingSinceMonoMs = isServing ? (this.#servingSinceMonoMs ?? monoMs) : null;
    const before = this.trouble;
    this.trouble = null;
    for (const [watch, { why, sinceMonoMs }] of this.#absent) {
      const rule = this.#rules[watch];
      if (rule === undefined || monoMs - sinceMonoMs < rule.confirmMs) continue;
      const servingMs = monoMs - (this.#servingSinceMonoMs ?? monoMs);
      if (!rule.isOnlyAtPrimary || servingMs >= Math.max(START_MS, rule.confirmMs))
        this.trouble ??= cutFaultText(why);
    }
    return this.trouble !== before;
  }
}
