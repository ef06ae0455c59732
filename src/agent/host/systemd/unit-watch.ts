/** Whether a unit counts as running. A restart by systemd is not a failure, unless the unit keeps crashing. */

import type { ProcessWatch } from "../../../config/host-config.js";
import type { ServiceState } from "../../../core/model/agents/service-change.js";
import type { Found } from "../contract.js";
import { isActive, isRestarting, spanMs, type Unit } from "./systemctl.js";

/** So many crashes in a row are a crash loop. */
const CRASHES_MAX = 3;
/** A run of this length ends a row of crashes. Unit: ms. */
const STABLE_MS = 60_000;
/** The time limit for a restart, beyond the unit's pause after a clean exit: systemd's default for a start. */
const RESTART_MS_MAX = 90_000;

export const WATCHED_PROPERTIES = [
  ...["LoadState", "ActiveState", "SubState", "MainPID", "Job", "Result"],
  ...["Restart", "RestartUSec", "RestartUSecNext", "NRestarts", "RuntimeMaxUSec"],
  ...["InactiveExitTimestampMonotonic", "ActiveExitTimestampMonotonic", "ExecMainExitTimestampMonotonic"],
] as const;

export type WatchedUnit = Pick<Unit, (typeof WATCHED_PROPERTIES)[number]>;

/** Remembers a unit's restarts from one look to the next. */
export class UnitWatch {
  /** Whether the end of its process may be harmless, so that only systemd can tell. */
  mayRestart = false;
  /** A process that has exited, although systemd may still name it for a moment. */
  endedPid: number | null = null;
  readonly #name: string;
  readonly #toleratesCrash: boolean;
  /** systemd's count of automatic restarts, as last seen and when the unit last ran. A start by hand resets it. */
  #restarts: number | null = null;
  #restartsAtRun = 0;
  #crashes = 0;
  /** How the last observed run ended. A quick restart hides that, and is then taken to be like the one before. */
  #wasClean = false;
  #runningSinceMs: number | null = null;
  #awaySinceMs: number | null = null;

  constructor({ name, toleratesCrash = false }: Pick<ProcessWatch, "name" | "toleratesCrash">) {
    this.#name = name;
    this.#toleratesCrash = toleratesCrash;
  }

  /** `isUpgrading`: whether a package manager is at work. */
  judge(unit: WatchedUnit, nowMs: number, isUpgrading: () => boolean = () => false): Found {
    const name = this.#name;
    const hasEnded = Number(unit.MainPID) === this.endedPid;
    // More likely a misspelt name than a failure of the site.
    if (unit.LoadState === "not-found") return { kind: "unknown", why: `there is no unit ${name}` };
    const restartsAfter = this.#toleratesCrash ? /^(always|on-)/ : /^(always|on-success)/;
    this.mayRestart = restartsAfter.test(unit.Restart);
    const isRunning = isActive(unit) && !(hasEnded && this.mayRestart);
    // Between its stop and its start, a unit that systemd restarts is inactive, with a job.
    const isQueued = unit.Job !== "" && Number(unit.NRestarts) > this.#restartsAtRun;
    const isComingBack = this.mayRestart && (isActive(unit) || isRestarting(unit) || isQueued);
    if (!isRunning && !isComingBack) {
      this.#forget();
      const why = unit.Result === "start-limit-hit" ? "has hit its start limit" : `is ${unit.ActiveState}`;
      return { kind: "absent", why: `unit ${name} ${why}`, state: stateOfAbsent(unit, isUpgrading) };
    }
    this.#count(unit, isRunning, nowMs);
    if (isRunning) this.endedPid = null;
    if (this.#crashes >= CRASHES_MAX)
      return { kind: "absent", why: `unit ${name} keeps crashing`, state: "crashed" };
    if (isRunning) return { kind: "running", pid: Number(unit.MainPID) || null };
    if (!this.#toleratesCrash && hasCrashed(unit)) return { kind: "absent", why: `unit ${name} has crashed` };
    // From systemd 254, `RestartSteps` lengthens the pause, after clean exits too.
    const pauseMs = this.#wasClean ? spanMs(unit.RestartUSecNext || unit.RestartUSec) : 0;
    return nowMs - (this.#awaySinceMs ?? nowMs) > pauseMs + RESTART_MS_MAX
      ? { kind: "absent", why: `unit ${name} has not come back from its restart` }
      : { kind: "restarting" };
  }

  #count(unit: WatchedUnit, isRunning: boolean, nowMs: number): void {
    const restarts = Number(unit.NRestarts) || 0;
    const added = restarts - (this.#restarts ?? restarts);
    if (added < 0) this.#forget();
    if (added > 0) {
      this.#crashes = this.#wasClean || !this.mayRestart ? 0 : this.#crashes + added;
      this.#runningSinceMs = null;
      if (this.#wasClean) this.#awaySinceMs = null;
    }
    this.#restarts = restarts;
    if (unit.SubState.includes("auto-restart")) this.#wasClean = !hasCrashed(unit);
    this.#awaySinceMs = isRunning ? null : (this.#awaySinceMs ?? nowMs);
    this.#runningSinceMs = isRunning ? (this.#runningSinceMs ?? nowMs) : null;
    if (isRunning) this.#restartsAtRun = restarts;
    if (nowMs - (this.#runningSinceMs ?? nowMs) >= STABLE_MS) this.#crashes = 0;
  }

  #forget(): void {
    this.#restarts = null;
    this.#crashes = 0;
    this.#runningSinceMs = null;
    this.#awaySinceMs = null;
  }
}

function stateOfAbsent(unit: WatchedUnit, isUpgrading: () => boolean): ServiceState {
  if (unit.Job !== "" || unit.ActiveState === "activating") return "restarting";
  if (hasCrashed(unit) && !hasFailedToStop(unit)) return "crashed";
  return isUpgrading() ? "restarting" : "stopped";
}

/** Many programs exit with an error when they are stopped. In a crash, the process ends before the unit does. */
function hasFailedToStop(unit: WatchedUnit): boolean {
  const leftAt = Number(unit.ActiveExitTimestampMonotonic);
  const isFirst =
    Number(unit.InactiveExitTimestampMonotonic) < leftAt &&
    leftAt < Number(unit.ExecMainExitTimestampMonotonic);
  return isFirst && ["exit-code", "signal", "timeout"].includes(unit.Result);
}

/** Reaching `RuntimeMaxSec` is a timeout to systemd, but it is how the unit is meant to end. */
export function hasCrashed({ Result, RuntimeMaxUSec }: WatchedUnit): boolean {
  return Result !== "success" && !(Result === "timeout" && Number.isFinite(spanMs(RuntimeMaxUSec)));
}
