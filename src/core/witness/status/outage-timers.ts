/** For how long each group has had a failing part, and whether that is an outage yet. Times are monotonic. */
import type { Plan } from "../../model/state.js";
import type { WitnessContext } from "../witness-context.js";
import type { PartEvidence } from "./service-parts.js";

/** Longer than the restart of a service, or a failover that goes well. A storage error is told before its failover. */
const LASTING_MS = { storage: 3000, other: 10_000 };
/** The evidence lags behind the end of a move or a restart. Unit: ms. */
const SETTLE_MS = 3000;

type Moment = WitnessContext["moment"];

interface Timer {
  readonly sinceMs: number;
  readonly seenMs: number;
  /** Without the times in which nothing was known. */
  readonly failedMs: number;
  /** When the failure was last expected. */
  readonly quietMs: number;
  readonly isFailing: boolean;
}

export class OutageTimers {
  readonly #timers = new Map<string, Timer>();
  /** By failing group: when its last plan began. */
  readonly #plans = new Map<string, { readonly epoch: number; readonly sinceMs: number }>();

  /** The groups that are failing, or have just been. */
  get groups(): Iterable<string> {
    return this.#timers.keys();
  }

  onFailure(group: string, { forMs = 0 }: PartEvidence, isExpected: boolean, nowMs: number): void {
    const last = this.#timers.get(group);
    const failedMs = (last?.failedMs ?? 0) + (last?.isFailing ? nowMs - last.seenMs : 0);
    this.#timers.set(group, {
      sinceMs: Math.min(last?.sinceMs ?? nowMs, nowMs - forMs),
      seenMs: nowMs,
      failedMs: Math.max(failedMs, forMs),
      quietMs: isExpected ? nowMs : (last?.quietMs ?? Number.NEGATIVE_INFINITY),
      isFailing: true,
    });
  }

  onPlan(plan: Plan, moment: Moment): void {
    this.#plans.set(plan.group, { epoch: plan.epoch, sinceMs: moment.monoMs - this.planAgeMs(plan, moment) });
  }

  /** An agent that keeps restarting must not keep its failure from ever lasting. */
  onUnknown(group: string, nowMs: number): void {
    const last = this.#timers.get(group);
    if (last === undefined || nowMs - last.seenMs > LASTING_MS.other) this.end(group);
    else this.#timers.set(group, { ...last, isFailing: false });
  }

  end(group: string): void {
    this.#timers.delete(group);
    this.#plans.delete(group);
  }

  /** After a pause of this witness, whose evidence is then as old as the pause. */
  clear(): void {
    this.#timers.clear();
  }

  /** The time since the failure began; 0 if it has not been timed yet. */
  ageMs(group: string, nowMs: number): number {
    return Math.round(nowMs - (this.#timers.get(group)?.sinceMs ?? nowMs));
  }

  /** Cluster time stands still without a leader, but the allowance of a planned move must run out. */
  planAgeMs({ group, epoch, startedAtMs }: Plan, { nowMs, monoMs }: Moment): number {
    const known = this.#plans.get(group);
    return Math.max(nowMs - startedAtMs, known?.epoch === epoch ? monoMs - known.sinceMs : 0);
  }

  /** `moreMs`: beyond the usual time. */
  hasLasted(group: string, { isStorage, forMs = 0 }: PartEvidence, moreMs = 0): boolean {
    const timer = this.#timers.get(group);
    if (timer === undefined || timer.seenMs - timer.quietMs < SETTLE_MS + moreMs) return false;
    // Another part may have failed for the rest of the timer's time.
    if (isStorage && forMs >= LASTING_MS.storage + moreMs) return true;
    return timer.failedMs >= LASTING_MS.other + moreMs;
  }
}
