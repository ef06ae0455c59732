/** Finds what would explain a group's failing checks among the host's units. Pure, apart from the memory of crashes. */
import type { ServiceChange, ServiceState } from "../../../core/model/agents/service-change.js";
import { isActive, type Unit } from "./systemctl.js";
import { UnitWatch, WATCHED_PROPERTIES } from "./unit-watch.js";

export const CHANGE_PROPERTIES = [...WATCHED_PROPERTIES, "Type", "ActiveEnterTimestampMonotonic"] as const;
export type ChangingUnit = Pick<Unit, (typeof CHANGE_PROPERTIES)[number]>;

/** A unit that stopped or started this long before the first failed check may still be its cause. Unit: ms. */
const BEFORE_MS = 10_000;
/** Crashes that are further apart are no loop. Unit: ms. */
const FORGET_MS = 60_000;

/** Times are those of CLOCK_MONOTONIC, which systemd uses too. Unit: ms. */
export interface Moment {
  readonly nowMs: number;
  /** When the witnesses began to see a check fail. */
  readonly failingSinceMs: number;
  readonly isUpgrading: () => boolean;
}

export class UnitChanges {
  readonly #histories = new Map<string, { readonly watch: UnitWatch; readonly seenMs: number }>();

  /**
   * `isBehindCheck`: the unit listens on a checked port. Any other daemon may be what that one depends on, as PHP-FPM
   * is for nginx. That is a guess, so neither a crash counts, nor what began long before the failure.
   */
  of(name: string, unit: ChangingUnit, isBehindCheck: boolean, moment: Moment): ServiceChange | undefined {
    const state = this.#stateOf(name, unit, moment);
    if (state === undefined) return undefined;
    const change = { state, what: `unit ${name}` };
    if (isBehindCheck) return change;
    if (state === "crashed" || unit.Type === "oneshot") return undefined;
    // systemd forgets the times of a stopped unit that nothing refers to.
    const changedMs = Math.max(
      msOf(unit.ActiveExitTimestampMonotonic),
      msOf(unit.InactiveExitTimestampMonotonic),
    );
    const isOld = !isActive(unit) && changedMs > 0 && changedMs < moment.failingSinceMs - BEFORE_MS;
    return isOld ? undefined : change;
  }

  #stateOf(
    name: string,
    unit: ChangingUnit,
    { nowMs, failingSinceMs, isUpgrading }: Moment,
  ): ServiceState | undefined {
    for (const [known, { seenMs }] of this.#histories)
      if (nowMs - seenMs > FORGET_MS) this.#histories.delete(known);
    const watch = this.#histories.get(name)?.watch ?? new UnitWatch({ name, toleratesCrash: true });
    this.#histories.set(name, { watch, seenMs: nowMs });
    const found = watch.judge(unit, nowMs, isUpgrading);
    if (found.kind === "absent") return found.state;
    if (found.kind === "unknown") return undefined;
    // Most units count as started before their program listens.
    const isFresh = msOf(unit.ActiveEnterTimestampMonotonic) > failingSinceMs - BEFORE_MS;
    return found.kind === "restarting" || unit.Job !== "" || isFresh ? "restarting" : undefined;
  }
}

/** The one that matters most. */
export function worstChange(changes: readonly ServiceChange[]): ServiceChange | undefined {
  const find = (state: ServiceState): ServiceChange | undefined => changes.find((one) => one.state === state);
  return find("crashed") ?? find("restarting") ?? find("stopped");
}

function msOf(microseconds: string): number {
  return Number(microseconds) / 1000;
}
