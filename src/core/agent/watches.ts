/**
 * The processes that a group needs on this host. If one exits, the agent reports trouble, which the witnesses count as
 * its site being down. No gate is closed: if no other site can take over, the remaining processes keep serving.
 */
import type { ServiceChange } from "../model/agents/service-change.js";
import { cutFaultText } from "../model/status/readiness.js";

/** When the absence of one process counts. */
export interface WatchRule {
  /** How long it may be absent. Unit: ms. */
  readonly confirmMs: number;
  /** It runs only while the site serves, because a hook starts it. */
  readonly isOnlyAtPrimary: boolean;
}

interface Absence {
  readonly why: string;
  readonly change: ServiceChange | undefined;
  readonly sinceMonoMs: number;
}

/** The grace period for finding a process that a hook has just started. Unit: ms. */
const START_MS = 3000;

export class Watches {
  /** Why the group cannot be served here, as last evaluated; null if every process is running. */
  trouble: string | null = null;
  /** What is happening to the absent processes. Undefined also if one of those that count will not come back. */
  change: ServiceChange | undefined;
  /** How often a witness's prompt has found every process running that the group needs here now. */
  looks = 0;
  readonly #rules: readonly WatchRule[];
  /** By the index of the rule. */
  readonly #absent = new Map<number, Absence>();
  #servingSinceMonoMs: number | null = null;

  constructor(rules: readonly WatchRule[]) {
    this.#rules = rules;
  }

  /** `why`: the reason that the process is considered absent; null if it is running. */
  onWatched(watch: number, why: string | null, monoMs: number, change?: ServiceChange): void {
    if (why === null) this.#absent.delete(watch);
    else
      this.#absent.set(watch, { why, change, sinceMonoMs: this.#absent.get(watch)?.sinceMonoMs ?? monoMs });
  }

  /** `running`: the rules whose processes the host has just seen. Any other may have exited since its last poll. */
  onLooked(running: readonly number[]): void {
    const isIdle = (rule: WatchRule): boolean => rule.isOnlyAtPrimary && this.#servingSinceMonoMs === null;
    if (this.#rules.every((rule, watch) => isIdle(rule) || running.includes(watch))) this.looks++;
  }

  /** True when `trouble` or `change` has changed. */
  evaluate(monoMs: number, isServing: boolean): boolean {
    this.#servingSinceMonoMs = isServing ? (this.#servingSinceMonoMs ?? monoMs) : null;
    const [trouble, change] = [this.trouble, this.change];
    this.trouble = null;
    this.change = undefined;
    let isLasting = false;
    for (const [watch, absence] of this.#absent) {
      const mayReturn = absence.change !== undefined && absence.change.state !== "crashed";
      if (isServing && mayReturn && this.change?.state !== "restarting") this.change = absence.change;
      if (!this.#counts(watch, absence, monoMs)) continue;
      this.trouble ??= cutFaultText(absence.why);
      isLasting ||= !mayReturn;
    }
    if (isLasting) this.change = undefined;
    return this.trouble !== trouble || this.change !== change;
  }

  #counts(watch: number, { sinceMonoMs }: Absence, monoMs: number): boolean {
    const rule = this.#rules[watch];
    if (rule === undefined || monoMs - sinceMonoMs < rule.confirmMs) return false;
    const servingMs = monoMs - (this.#servingSinceMonoMs ?? monoMs);
    return !rule.isOnlyAtPrimary || servingMs >= Math.max(START_MS, rule.confirmMs);
  }
}
