/** The conditions that a group can be in, and their severities. diagnose.ts finds them. */

import type { GapSeries } from "../agents/gap.js";
import type { TargetKey } from "../config.js";
import type { Plan, Proposal, Routed } from "../state.js";
import type { Obstacle } from "./readiness.js";

/**
 * - `critical`: the group does not serve, two hosts may serve, or it does not fail over although it should.
 * - `warning`: monitoring reports it.
 * - `notice`: `status` shows the group as having a problem, but monitoring stays quiet.
 * - `info`: not a problem in itself.
 */
const SEVERITIES = ["critical", "warning", "notice", "info"] as const;
type Severity = (typeof SEVERITIES)[number];
type AlarmSeverity = "critical" | "warning";

/** The usual severity of each code. Conditions of equal severity are reported in this order. */
const CODES = {
  agent_fault: "critical",
  serving_down: "critical",
  all_down: "critical",
  no_primary: "critical",
  primary_down: "critical",
  failsafe_waits: "critical",
  plan_failed: "critical",
  routed_elsewhere: "critical",
  misdirected: "critical",
  plan_running: "warning",
  about_to_move: "warning",
  failsafe_in_use: "warning",
  serving_unknown: "warning",
  no_standby: "warning",
  policy_note: "warning",
  on_hold: "warning",
  awaits_approval: "warning",
  rejoin_waits: "warning",
  primary_unknown: "warning",
  no_successor: "warning",
  sites_failed: "warning",
  failover_obstacle: "warning",
  preflight_warning: "warning",
  not_ready: "notice",
  ticket_revoked: "notice",
  plan_unfinished: "notice",
  records_outdated: "notice",
  new_checks_fail: "notice",
  checks_fail: "notice",
  recent_gaps: "notice",
  not_known_served: "notice",
  // The leader's notes in the log, which keep pagers' incidents open. They lag behind the conditions above.
  noted_not_served: "info",
  noted_blocked: "info",
  noted_not_ready: "info",
  no_switch_succeeded: "info",
} as const satisfies Record<string, Severity>;

export type ConditionCode = keyof typeof CODES;
/** The codes that monitoring may report. */
export type AlarmCode = {
  [Code in ConditionCode]: (typeof CODES)[Code] extends AlarmSeverity ? Code : never;
}[ConditionCode];

/** Why a standby could not take over. A verdict from a newer witness may have any value. */
export interface PassedSite {
  readonly site: string;
  readonly why: "failed" | "down" | "unknown" | "data_unfit" | "promotion_checks";
}

/** The facts of the conditions that have any. */
interface Facts
  extends Record<"agent_fault" | "misdirected" | "failover_obstacle" | "preflight_warning", Obstacle>,
    Record<
      "serving_down" | "serving_unknown" | "primary_down" | "primary_unknown",
      { readonly site: string }
    >,
    Record<
      "failsafe_waits" | "failsafe_in_use" | "about_to_move" | "policy_note",
      { readonly message: string }
    > {
  readonly recent_gaps: GapSeries;
  readonly plan_failed: Plan;
  readonly plan_running: { readonly plan: Plan; readonly forMs: number; readonly awaitsSilentHosts: boolean };
  readonly routed_elsewhere: Routed;
  readonly awaits_approval: Proposal;
  /** A brief report does not name the site. */
  readonly rejoin_waits: { readonly site: string | undefined };
  readonly no_successor: readonly PassedSite[];
  readonly sites_failed: readonly string[];
  readonly records_outdated: Pick<Obstacle, "code" | "message">;
  readonly new_checks_fail: readonly TargetKey[];
}

type FactsOf<Code> = Code extends keyof Facts ? Facts[Code] : null;

export type Condition<Code extends ConditionCode = ConditionCode> = {
  [One in Code]: {
    readonly code: One;
    readonly severity: Severity;
    readonly facts: FactsOf<One>;
    /** The command that ends the condition, or else the one that explains it. */
    readonly remedy: string;
  };
}[Code];

/** Collects the conditions of one group. */
export class Conditions {
  readonly #all: Condition[] = [];
  readonly #explain: string;

  constructor(group: string) {
    this.#explain = `pointsman explain ${group}`;
  }

  add<Code extends ConditionCode>(
    code: Code,
    facts: FactsOf<Code>,
    { severity = CODES[code], remedy = this.#explain }: Partial<Pick<Condition, "severity" | "remedy">> = {},
  ): void {
    this.#all.push({ code, severity, facts, remedy } as Condition);
  }

  get hasAlarm(): boolean {
    return this.#all.some(isAlarm);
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
export function isAlarm(one: Condition): one is Condition<AlarmCode> & { readonly severity: AlarmSeverity } {
  return one.severity === "critical" || one.severity === "warning";
}

export function findCondition<Code extends ConditionCode>(
  conditions: readonly Condition[],
  code: Code,
): Condition<Code> | undefined {
  return conditions.find((one) => one.code === code) as Condition<Code> | undefined;
}
