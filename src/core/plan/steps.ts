/**
 * Which steps a plan has, how long each may take, and when it is worth trying again.
 */
import { routeSpecOf } from "../../kinds/routes/specs.js";
import type { SiteId } from "../base/ids.js";
import { agentHookMs, hasOrder, requestsMsOf, stopMsOf } from "../model/agents/lease.js";
import type { GroupConfig } from "../model/config.js";
import { isLeased } from "../model/group.js";
import { primaryChecks } from "../model/primary-checks.js";
import { routeDrainMs, routeMs } from "../model/route.js";
import type { PlanKind, StepName, StepOutcome, StepRecord, Ticket } from "../model/state.js";
import { isOutOfReach, lacksMeans, type RetryConfig, STEP_ORDER } from "../model/step.js";
import { TRIES_OF_ONE } from "../model/turns.js";
import { isForeignChange } from "./failure.js";

/**
 * What an actuator may need on top of a hook's or a server's own timeout: starting a program, reading files.
 * Unit: ms.
 */
const OVERHEAD_MS = 1_000;
/** Agents that were granted the ticket must let traffic in within this time. Unit: ms. */
const AGENT_OPENS_MS = 10_000;

/**
 * The steps of a plan, in order. `from`: the site that gives up the ticket; without one there is nothing to drain or
 * fence. A drain asks the old site to stop gracefully, so only planned moves have one. It precedes the fence, which may
 * power the site off (docs/internals/decisions.md, "Drain before fence"). A rollback fences the site that it takes the
 * ticket from. A leased ticket is always fenced, whatever the configuration now says, because the lease keeps running.
 */
export function stepsOf(
  group: GroupConfig,
  kind: PlanKind,
  from: SiteId | null,
  ticket: Ticket,
): readonly StepName[] {
  const { verify } = group;
  const has: Record<StepName, boolean> = {
    precheck: true,
    fence: (group.fence.kind !== "none" || isLeased(ticket)) && from !== null,
    drain:
      (drainMs(group) > 0 || hasOrder(group, "drain")) &&
      from !== null &&
      // A restored ticket may name a database that was left behind. Its drain would fail, and the rollback promote it.
      !(group.data !== undefined && ticket.unconfirmed === true) &&
      (kind === "switchover" || kind === "failback"),
    promote: group.promote !== null || agentHookMs(group, "promote") !== null,
    route: group.route.length > 0 || group.fence.kind === "agent",
    verify:
      group.route.length + verify.servers.length + verify.resolvers.length > 0 ||
      verify.probe !== undefined ||
      group.data !== undefined ||
      primaryChecks(group).length > 0,
    announce: group.announce.length > 0,
  };
  return STEP_ORDER.filter((step) => has[step]);
}

/** Whether the group's drain only waits for running requests. It then guards no data, and stops no service. */
export function drainsOnlyRequests(group: GroupConfig): boolean {
  return requestsMsOf(group) > 0 && drainMs(group) === 0 && agentHookMs(group, "drain") === null;
}

/** The longest that one attempt of a step may take, retries inside included. Unit: ms. */
export function deadlineMs(group: GroupConfig, step: StepName): number {
  return group.steps?.[step]?.deadlineMs ?? neededMs(group, step);
}

/** The time that the parts of the step may take according to their own timeouts. */
function neededMs(group: GroupConfig, step: StepName): number {
  switch (step) {
    case "precheck":
      return 0;
    case "fence":
      return OVERHEAD_MS + (group.fence.kind === "exec" ? group.fence.hook.timeoutMs : stopMsOf(group));
    case "drain":
      return OVERHEAD_MS + Math.max(drainMs(group), requestsMsOf(group) + (agentHookMs(group, step) ?? 0));
    case "promote":
      return OVERHEAD_MS + Math.max(group.promote?.timeoutMs ?? 0, agentHookMs(group, step) ?? 0);
    case "route":
      return (
        OVERHEAD_MS + Math.max(group.fence.kind === "agent" ? AGENT_OPENS_MS : 0, ...group.route.map(routeMs))
      );
    case "verify":
      return OVERHEAD_MS + group.verify.timeoutMs;
    case "announce":
      return (
        OVERHEAD_MS + Math.max(0, ...group.announce.map((to) => ("hook" in to ? to.hook : to).timeoutMs))
      );
  }
}

/** Whether the leader has its own part in the step, in addition to that of any agents. */
export function leaderRuns(group: GroupConfig, step: StepName): boolean {
  switch (step) {
    case "drain":
      return drainMs(group) > 0;
    case "promote":
      return group.promote !== null;
    case "route":
      return group.route.length > 0;
    default:
      return true;
  }
}

/** Whether the leader starts a program for the step, which would survive the leader until its own timeout. */
export function mayOutliveLeader(group: GroupConfig, step: StepName): boolean {
  switch (step) {
    case "fence":
      return group.fence.kind === "exec";
    case "drain":
      return group.drain !== null;
    case "promote":
      return group.promote !== null;
    case "route":
      return group.route.some((route) => routeSpecOf(route).hook !== undefined);
    default:
      return false;
  }
}

/** First the routes take new sessions away from the old site, then its hook lets it finish its work. */
function drainMs(group: GroupConfig): number {
  return routeDrainMs(group.route) + (group.drain?.timeoutMs ?? 0);
}

/** The step's retry limit and backoff. */
export function retryOf(group: GroupConfig, step: StepName): RetryConfig {
  return group.steps?.[step]?.retry ?? group.retry;
}

/** The maximum number of attempts; infinite if the step is configured to be retried until it succeeds. */
export function attemptsOf(group: GroupConfig, step: StepName): number {
  const isEndless = group.steps?.[step]?.onFailure === "retry";
  return isEndless ? Number.POSITIVE_INFINITY : retryOf(group, step).limit;
}

/**
 * Whether the step is retried after this outcome. Regardless of the limit, it gets `turns` attempts if one witness
 * lacks a prerequisite that another may have, and a second witness tries a server that the first could not reach.
 */
export function canRetry(
  group: GroupConfig,
  turns: number,
  { step, attempt }: Pick<StepRecord, "step" | "attempt">,
  outcome: StepOutcome,
): boolean {
  if (isForeignChange(outcome)) return false;
  if (isOutOfReach(outcome) && turns > 1 && attempt <= TRIES_OF_ONE) return true;
  const attempts = attemptsOf(group, step);
  const canHelp = outcome.retriable || attempts === Number.POSITIVE_INFINITY;
  return (canHelp && attempt < attempts) || (lacksMeans(outcome) && attempt < turns);
}

/** The cluster time from which the step may be tried again: backoff doubled with each attempt, counted from its end. */
export function retryAtMs(group: GroupConfig, record: StepRecord): number {
  const { backoffMs, backoffMaxMs } = retryOf(group, record.step);
  // 2^30 is far past any maximum; more would only lose precision.
  const doubled = backoffMs * 2 ** Math.min(30, Math.max(0, record.attempt - 1));
  return (record.finishedAtMs ?? 0) + Math.min(backoffMaxMs, doubled);
}
