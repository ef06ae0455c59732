/**
 * Questions about a group's state that `apply`, policy and plan must answer alike.
 *
 * Each is one question with one answer: who gives the ticket up when it goes to a site, is a rollback owed,
 * which steps need the ticket. They are answered only here, because two different answers
 * could make two sites primary.
 */
import type { Epoch, SiteId } from "../base/ids.js";
import type { GroupConfig } from "./config.js";
import type { GroupState, Plan, PlanKind, Proposal, State, StepRecord, Ticket } from "./state.js";
import { needsTicket } from "./step.js";

/**
 * Which site gives the ticket up when it goes to `to`: the holder, or the last holder of a revoked ticket.
 * Null when there is nobody, or when it goes back to that same site: a site is never fenced in its own favour.
 */
export function takenFrom(ticket: Ticket, to: SiteId): SiteId | null {
  return ticket.site === to ? null : ticket.site;
}

/** Agents hold the ticket, or may still hold a lease on it, whose expiry must be waited for. */
export function isLeased(ticket: Ticket): boolean {
  return ticket.lease !== undefined;
}

/** The epoch of the plan that gave the ticket: the last one sent to targets that compare epochs. */
export function grantEpoch(ticket: Ticket): Epoch {
  return ticket.grantEpoch ?? ticket.epoch;
}

/** The plan under way, or null. */
export function runningPlan(group: GroupState): Plan | null {
  return group.plan?.status === "running" ? group.plan : null;
}

/** The record at the plan's cursor; null when all steps are finished. */
export function currentStep(plan: Plan): StepRecord | null {
  return plan.steps[plan.cursor] ?? null;
}

/** The plan's epoch holds the ticket. */
export function isGranted(group: GroupState, plan: Plan): boolean {
  return group.ticket.status === "held" && group.ticket.epoch === plan.epoch;
}

/** The plan has no step left to run before its ticket may be granted. */
export function isGrantDue(group: GroupState, plan: Plan): boolean {
  const step = currentStep(plan);
  return !isGranted(group, plan) && (step === null || needsTicket(step.step));
}

/**
 * The site that a failed switchover or failback must be rolled back to, or null when nothing is owed.
 * A closed plan with status `rolled_back` is the promise; the next plan keeps it, whoever leads by then.
 */
export function rollbackOwed(group: GroupState): SiteId | null {
  const { plan } = group;
  return plan?.status === "rolled_back" ? plan.from : null;
}

/** The last plan failed and nothing has been decided since: the ticket stays where the plan left it. */
export function isLastPlanFailed(group: GroupState): boolean {
  return group.plan?.status === "failed";
}

/**
 * How the group works when it is not on hold. A group that is configured to start on hold is automatic once resumed.
 */
export function workingMode(group: GroupConfig): Exclude<GroupConfig["mode"], "hold"> {
  return group.mode === "hold" ? "automatic" : group.mode;
}

/** A first ticket for the site that was observed to serve moves nothing, so it needs no approval. */
export function keepsServingSite(
  { observed }: GroupState,
  { plan, to }: Pick<Switch, "plan" | "to">,
): boolean {
  return plan === "initial" && observed?.site === to;
}

/** One switch, whoever wants it. */
export interface Switch {
  readonly plan: PlanKind;
  readonly from: SiteId | null;
  readonly to: SiteId;
}

/** Whether a proposal and a decision mean the same move; why it is wanted may have changed. */
export function isSameSwitch(one: Switch, other: Switch): boolean {
  return one.plan === other.plan && one.from === other.from && one.to === other.to;
}

/** Nobody answered the proposal in time. A rejected one has been answered, so it does not expire. */
export function isExpired(proposal: Proposal, nowMs: number): boolean {
  return proposal.rejected === null && nowMs >= proposal.expiresAtMs;
}

/** A value of a record by a key that came from outside; never one of `Object.prototype`. */
export function lookup<T>(record: Readonly<Record<string, T>>, key: string): T | undefined {
  return Object.hasOwn(record, key) ? record[key] : undefined;
}

/** Before this log version a person could write `policy` as their name, and only people asked for switchovers. */
const POLICY_SWITCHOVERS_SINCE_VERSION = 8;

/** Whether policy itself decided this switchover, because the primary is degraded or shutting down. */
export function isPolicySwitchover(state: Pick<State, "logVersion">, kind: PlanKind, by: string): boolean {
  return (
    kind === "switchover" && by === "policy" && (state.logVersion ?? 0) >= POLICY_SWITCHOVERS_SINCE_VERSION
  );
}
