/**
 * The processes that a group needs on this host. One that has ended makes the agent report trouble, which the witnesses
 * count as its site being down. It shuts no gate: where no other site can take over, what is left goes on serving.
 */
import { cutFaultText } from "../model/readiness.js";

/** When the absence of one process counts. */
export interface WatchRule {
  /** It may be absent for so long. Unit: ms. */
  readonly confirmMs: number;
  /** It runs only while the site serves, because a hook starts it. */
  readonly isOnlyAtPrimary: boolean;
}

/** What a hook has just started may not have been found yet. Unit: ms. */
const START_MS = 3000;

export class Watches {
  /** Why the group cannot be served here, as judged last; null: all runs. */
  trouble: string | null = null;
  private readonly rules: readonly WatchRule[];
  /** By the place of its rule. */
  private readonly absent = new Map<number, { readonly why: string; readonly sinceMonoMs: number }>();
  private servingSinceMonoMs: number | null = null;

  constructor(rules: readonly WatchRule[]) {
    this.rules = rules;
  }

  /** `why`: the process is absent, in words; null: it runs. */
  onWatched(watch: number, why: string | null, monoMs: number): void {
    if (why === null) this.absent.delete(watch);
    else this.absent.set(watch, { why, sinceMonoMs: this.absent.get(watch)?.sinceMonoMs ?? monoMs });
  }

  /** True when `trouble` has changed. */
  judge(monoMs: number, isServing: boolean): boolean {
    this.servingSinceMonoMs = isServing ? (this.servingSinceMonoMs ?? monoMs) : null;
    const before = this.trouble;
    this.trouble = null;
    for (const [watch, { why, sinceMonoMs }] of this.absent) {
      const rule = this.rules[watch];
      if (rule === undefined || monoMs - sinceMonoMs < rule.confirmMs) continue;
      const servingMs = monoMs - (this.servingSinceMonoMs ?? monoMs);
      if (!rule.isOnlyAtPrimary || servingMs >= Math.max(START_MS, rule.confirmMs))
        this.trouble ??= cutFaultText(why);
    }
    return this.trouble !== before;
  }
}
