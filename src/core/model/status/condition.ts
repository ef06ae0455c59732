/** The conditions that a group can be in, and their severities. diagnose.ts finds them. */

import type { PolicyStatus } from "../admin.js";
import type { GapSeries } from "../agents/gap.js";
import type { TargetKey } from "../config.js";
import type { Diverged } from "../database/data.js";
import type { Plan, Proposal, Routed } from "../state.js";
import type { Obstacle } from "./readiness.js";

/**
 * - `critical`: the group does not serve, two hosts may serve, or it does not fail over although it should.
 * - `warning`: monitoring reports it.
 * - `notice`: `status` shows the group as having a problem, but monitoring stays quiet.
 * - `info`: not a problem in itself.
 */
export const SEVERITIES = ["critical", "warning", "notice", "info"] as const;
export type Severity = (typeof SEVERITIES)[number];

/** The usual severity of each code. Conditions of equal severity are reported in this order. */
const CODES = {
  agent_fault: "critical",
  all_down: "critical",
  no_primary: "critical",
  primary_down: "critical",
  agents_unaccounted: "critical",
  switch_failed: "critical",
  routed_elsewhere: "critical",
  misdirected: "critical",
  switch_running: "warning",
  about_to_move: "warning",
  serving_alone: "warning",
  on_hold: "warning",
  awaits_approval: "warning",
  not_moving: "warning",
  rejoin_waits: "warning",
  primary_unknown: "warning",
  no_standby: "warning",
  sites_failed: "warning",
  not_ready: "warning",
  warning: "warning",
  records_outdated: "notice",
  new_checks_fail: "notice",
  checks_fail: "notice",
  not_known_served: "notice",
  recent_gaps: "notice",
  // The leader's notes in the log, which keep pagers' incidents open. They lag behind the conditions above.
  noted_not_served: "info",
  noted_blocked: "info",
  noted_not_ready: "info",
  no_switch_succeeded: "info",
} as const satisfies Record<string, Severity>;

export type ConditionCode = keyof typeof CODES;

/** Why a standby could not take over. A verdict from a newer witness may have any value. */
export interface PassedSite {
  readonly site: string;
  readonly why: "failed" | "down" | "unknown" | "data_unfit" | "promotion_checks";
}

/** The facts of the conditions that have any. */
interface Facts
  extends Record<"agent_fault" | "misdirected" | "not_ready" | "warning", Obstacle>,
    Record<"agents_unaccounted" | "serving_alone", { readonly message: string }>,
    Record<"about_to_move" | "not_moving", Pick<PolicyStatus, "code" | "message">> {
  readonly primary_down: { readonly site: string };
  /** `why`: the leader's account, where it has one. */
  readonly primary_unknown: { readonly site: string; readonly why: string | undefined };
  readonly recent_gaps: GapSeries;
  readonly switch_failed: Plan;
  readonly switch_running: {
    readonly plan: Plan;
    readonly forMs: number;
    readonly awaitsSilentHosts: boolean;
  };
  readonly routed_elsewhere: Routed;
  readonly awaits_approval: Proposal;
  /** A brief report does not name the site. */
  readonly rejoin_waits: { readonly site: string | undefined; readonly diverged: Diverged | undefined };
  readonly no_standby: readonly PassedSite[];
  readonly sites_failed: readonly string[];
  readonly records_outdated: Pick<Obstacle, "code" | "message">;
  readonly new_checks_fail: readonly TargetKey[];
}

export type FactsOf<Code> = Code extends keyof Facts ? Facts[Code] : null;

export type Condition<Code extends ConditionCode = ConditionCode> = {
  [One in Code]: {
    readonly code: One;
    readonly severity: Severity;
    readonly facts: FactsOf<One>;
  };
}[Code];

/** Collects the conditions of one group. */
export class Conditions {
  readonly #all: Condition[] = [];

  add<Code extends ConditionCode>(code: Code, facts: FactsOf<Code>, severity: Severity = CODES[code]): void {
    this.#all.push({ code, severity, facts } as Condition);
  }

  worstFirst(): Condition[] {
    return this.#all.sort((one, other) => rankOf(one) - rankOf(other));
  }
}

const ORDER = Object.keys(CODES);

function rankOf({ code, severity }: Condition): number {
  return SEVERITIES.indexOf(severity) * ORDER.length + ORDER.indexOf(code);
}

/** Whether monitoring reports the condition. */
export function isAlarm({ severity }: { readonly severity: Severity }): boolean {
  return severity === "critical" || severity === "warning";
}
