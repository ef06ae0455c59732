/**
 * `decide`, `begin`, `finish`, `grant` and `close`: the life of a plan in the log.
 *
 * Every command is a compare-and-set on the group's epoch, the step at the cursor and its attempt. The ticket's safety
 * depends on these rules, not on any leader behaving correctly:
 * - `decide` takes the next epoch and revokes the ticket in the same entry; a second decision finds the plan running;
 * - a ticket that agents hold as a lease is revoked by the `begin` of the fence instead: until then its site serves, is
 *   drained, and has its lease renewed; after that nobody renews it (docs/internals/protocol.md);
 * - `grant` gives it to the running plan's target only, and only when no step is left that has to come before; a leased
 *   one to another site only when the fence was seen to be done;
 * - a step that acts for the new primary cannot begin before the grant.
 * So at every index at most one site holds the ticket, and its epoch has been used by one plan only.
 */

import type { SiteId } from "../base/ids.js";
import { leaseAt, termsInForce, widerLease } from "../model/agents/lease.js";
import { findGroup } from "../model/config.js";
import { isUnsynced } from "../model/database/data.js";
import { describeLoss } from "../model/database/text.js";
import {
  currentStep,
  isExpired,
  isGrantDue,
  isGranted,
  isLeased,
  isPolicySwitchover,
  isSameSwitch,
  keepsServingSite,
  lookup,
  rollbackOwed,
  runningPlan,
  takenFrom,
} from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { FIELDS_VERSION, logVersionOf } from "../model/log/log-version.js";
import { isUnderMaintenance } from "../model/maintenance.js";
import { isReturn, keepsMoves } from "../model/move.js";
import { describeDone, howItEnded, planName } from "../model/plan-text.js";
import { leavesFailedSite } from "../model/primary-checks.js";
import type {
  AuditKind,
  GroupState,
  Plan,
  PlanKind,
  State,
  StepKey,
  StepName,
  StepRecord,
  Ticket,
} from "../model/state.js";
import { isSkippable, needsTicket, STEP_ORDER } from "../model/step.js";
import { isTakeoverPlan } from "../model/takeover.js";
import { hostsOff, withFormerEnded, withoutFailsafe } from "./apply-failsafe.js";
import { heldUntilResumed } from "./apply-hold.js";
import { withRecordsWritten } from "./apply-records.js";
import { type AuditEvent, type Change, refused, type Stamp, withFields, withGroup } from "./change.js";
import { withBasis } from "./database/loss-claims.js";
import { withFailedService, withoutFailedService } from "./failed-services.js";
import { withTtlCountdown } from "./former-ttl.js";
import { withMove } from "./moves.js";
import { withTakeoverEnded } from "./takeover.js";

/** Starts a plan under the next epoch and takes the ticket away. */
export function decide(state: State, stamp: Stamp, command: CommandOf<"decide">): Change {
  const change = startPlan(state, stamp, command);
  if (change.kind === "refused" || command.hostsOff === undefined) return change;
  const off = hostsOff(change.state, stamp, { agents: command.hostsOff, by: command.by });
  if (off.kind === "refused") return off;
  return { ...off, events: [...change.events, ...off.events] };
}

function startPlan(state: State, stamp: Stamp, command: CommandOf<"decide">): Change {
  const group = lookup(state.groups, command.group);
  const config = state.config === null ? undefined : findGroup(state.config, command.group);
  if (group === undefined || config === undefined) return refused(`no group ${command.group} is configured`);
  if (config.mode === "observe") return refused(`${group.id} only observes`);
  const isAutomatic =
    (AUTOMATIC.has(command.plan) && !isTakeoverPlan(group, command.plan)) ||
    command.approves !== undefined ||
    isPolicySwitchover(state, command.plan, command.by);
  const refusal =
    decideRefusal(group, command, isAutomatic) ?? approvalRefusal(group, command, isAutomatic, stamp.nowMs);
  if (refusal !== null) return refused(refusal);
  if (!config.sites.some(({ site }) => site === command.to)) {
    return refused(`${command.group} has no site ${command.to}`);
  }
  // Decided before the maintenance was known.
  if (isAutomatic && group.ticket.site !== command.to && isUnderMaintenance(state, command.to))
    return refused(`site ${command.to} is under maintenance`);
  // Decided before the primary began to write alone. A rollback drains the source instead.
  if (command.plan !== "rollback" && command.acceptsLoss !== true && isUnsynced(config, group, command.to))
    return refused(`site ${command.to} is no longer synced`);
  const plan: Plan = {
    group: group.id,
    epoch: command.epoch,
    kind: command.plan,
    from: command.from,
    to: command.to,
    reason: command.reason,
    ...(command.cause && { cause: command.cause }),
    evidence: command.evidence,
    by: command.by,
    status: "running",
    index: stamp.index,
    startedAtMs: stamp.nowMs,
    ...(keepsMoves(state) ? { startedWallMs: stamp.wallMs } : {}),
    endedAtMs: null,
    endReason: null,
    cursor: 0,
    steps: command.steps.map(pendingStep),
    ...(command.leavesDownSite === true ? { leavesDownSite: true } : {}),
    ...(command.isForShutdown === true && { isForShutdown: true }),
    ...(command.acceptsLoss === true ? { acceptsLoss: true } : {}),
    ...(isOfLiveService(group, command) && { isOfLiveService: true }),
    aborted: null,
  };
  const after: GroupState = {
    ...(leavesFailedSite(plan) && plan.from !== null ? withFailedService(state, config, group) : group),
    ticket: isLeased(group.ticket) ? group.ticket : revoked(group.ticket),
    proposal: null,
    lastEpoch: command.epoch,
    plan,
  };
  const path = `${command.from === null ? "" : `from ${command.from} `}to ${command.to}`;
  return withGroup(
    state,
    after,
    withFields(
      planEvent(
        plan,
        "decision",
        `${plan.cause === "takeover" ? "takeover" : planName(command.plan)} of ${group.id} ${path}, by ${plan.by}: ${plan.reason}`,
        [...plan.evidence],
      ),
      { code: plan.kind, site: plan.to, ...(plan.from !== null && { from: plan.from }) },
    ),
  );
}

function isOfLiveService({ observed, plan }: GroupState, { from }: CommandOf<"decide">): boolean {
  return (
    observed !== undefined || (from === null && plan?.isOfLiveService === true && plan.status === "failed")
  );
}

/** Starts the plans of several groups; if one of them is refused, none starts. */
export function decideTogether(
  before: State,
  stamp: Stamp,
  { decisions }: CommandOf<"decide_together">,
): Change {
  let state = before;
  const events: AuditEvent[] = [];
  for (const decision of decisions) {
    const change = decide(state, stamp, decision);
    if (change.kind === "refused") return change;
    state = change.state;
    events.push(...change.events);
  }
  return { kind: "changed", state, events };
}

/**
 * Kinds of plan that only policy decides: a hold stops them, and in mode `approve` they need approval. Neither applies
 * to an operator's switchover or a pending rollback.
 */
const AUTOMATIC: ReadonlySet<PlanKind> = new Set<PlanKind>(["initial", "failover", "failback"]);

function decideRefusal(group: GroupState, command: CommandOf<"decide">, isAutomatic: boolean): string | null {
  if (group.leave !== undefined) return `${group.id} is leaving Pointsman`;
  const running = runningPlan(group);
  if (running !== null) return `a plan of ${group.id} runs (epoch ${running.epoch})`;
  if (command.epoch !== group.lastEpoch + 1) {
    return `epoch ${command.epoch} is not the one after ${group.lastEpoch}`;
  }
  const from = takenFrom(group.ticket, command.to);
  if (command.from !== from)
    return `the ticket is taken from ${from ?? "nobody"}, not ${command.from ?? "nobody"}`;
  // Decided before the hold was known: both commands were in flight at the same time.
  if (group.mode === "hold" && isAutomatic) return `${group.id} is on hold`;
  if (group.ticket.ungated !== undefined && from !== null)
    return `nothing ends what ${from} serves before its agents run`;
  if (isLeased(group.ticket) && from !== null && !command.steps.includes("fence"))
    return `agents of ${from} hold the ticket, and the plan does not fence them`;
  const owed = rollbackOwed(group);
  if (owed !== (command.plan === "rollback" ? command.to : null)) {
    return owed === null
      ? `no rollback of ${group.id} is owed`
      : `a rollback of ${group.id} to ${owed} is owed first`;
  }
  return isOrdered(command.steps) ? null : `steps ${command.steps.join(", ")} are out of order`;
}

/** Whether the decision has the approval that it needs, for exactly this switch. */
function approvalRefusal(
  group: GroupState,
  command: CommandOf<"decide">,
  isAutomatic: boolean,
  nowMs: number,
): string | null {
  const { approves } = command;
  if (approves === undefined) {
    const needsOne = group.mode === "approve" && isAutomatic && !keepsServingSite(group, command);
    return needsOne ? `a ${planName(command.plan)} of ${group.id} has to be approved` : null;
  }
  const { proposal } = group;
  if (proposal === null || proposal.index !== approves)
    return `what was approved (proposal ${approves}) does not stand any more`;
  if (isExpired(proposal, nowMs)) return `proposal ${approves} has expired`;
  return isSameSwitch(proposal, command)
    ? null
    : `proposal ${approves} is a ${planName(proposal.plan)} to ${proposal.to}, not a ${planName(command.plan)} to ${command.to}`;
}

function isOrdered(steps: readonly StepName[]): boolean {
  const places = steps.map((step) => STEP_ORDER.indexOf(step));
  return places.length > 0 && places.every((place, i) => i === 0 || place > (places[i - 1] ?? place));
}

function pendingStep(step: StepName): StepRecord {
  return {
    step,
    status: "pending",
    attempt: 0,
    begunAtMs: null,
    finishedAtMs: null,
    by: null,
    outcome: null,
  };
}

/** Begins the step at the cursor, or begins it again: after a failure, or where a former leader left it. */
export function begin(state: State, stamp: Stamp, command: CommandOf<"begin">): Change {
  const at = currentStepOf(state, command.key);
  if (typeof at === "string") return refused(at);
  const { group, plan, record } = at;
  const { step, attempt } = command.key;
  if (plan.aborted !== null) return refused(`${title(plan)} is being stopped by ${plan.aborted.by}`);
  if (attempt !== record.attempt + 1)
    return refused(`attempt ${attempt} of ${step} does not follow ${record.attempt}`);
  if (needsTicket(step) && !isGranted(group, plan))
    return refused(`${step} before the grant of epoch ${plan.epoch}`);
  const again =
    record.status === "begun"
      ? `, begun again: ${record.by ?? "a former leader"} left attempt ${record.attempt} without an outcome`
      : attempt > 1
        ? `, attempt ${attempt}`
        : "";
  const begun: StepRecord = {
    ...record,
    status: "begun",
    attempt,
    begunAtMs: stamp.nowMs,
    finishedAtMs: null,
    by: command.leader,
    outcome: null,
  };
  const after =
    step === "fence" ? { ...withoutFailsafe(group, stamp), ticket: revoked(group.ticket) } : group;
  return withGroup(
    state,
    { ...after, plan: withStep(plan, begun, plan.cursor) },
    planEvent(plan, "step_begun", `step ${step} begun by ${command.leader}${again}`, [], step),
  );
}

/** Records how the running attempt ended; `next` moves the plan on. */
export function finish(state: State, stamp: Stamp, command: CommandOf<"finish">): Change {
  const at = currentStepOf(state, command.key);
  if (typeof at === "string") return refused(at);
  const { group, plan, record } = at;
  const { step, attempt } = command.key;
  const { outcome, next } = command;
  if (record.status !== "begun" || attempt !== record.attempt) {
    return refused(
      `${step} stands at attempt ${record.attempt}, ${record.status}, not at attempt ${attempt}`,
    );
  }
  // Neither a configuration nor a leader can make a plan skip a step that its safety depends on.
  if (next ? outcome.kind !== "done" && !isSkippable(step) : outcome.kind === "done") {
    return refused(`${step} ${outcome.kind} may not ${next ? "pass" : "stay"}`);
  }
  const skipped = next && outcome.kind !== "done";
  const finished: StepRecord = {
    ...record,
    status: skipped ? "skipped" : outcome.kind,
    finishedAtMs: stamp.nowMs,
    outcome,
  };
  const routed =
    step === "route" && outcome.kind === "done" ? { site: plan.to, epoch: plan.epoch } : group.routed;
  const written =
    routed === group.routed ? group : withTtlCountdown(withRecordsWritten(group, plan.epoch), stamp.nowMs);
  const words = `${outcome.kind}${outcome.kind === "done" ? "" : ` [${outcome.code}]`}: ${outcome.message}`;
  const { unpromoted: _, ...promoted } = group.ticket;
  const ticket = step === "promote" && next ? promoted : group.ticket;
  const after = step === "fence" && outcome.kind === "done" ? withFormerEnded(written, stamp) : written;
  return withGroup(
    state,
    { ...after, ticket, routed, plan: withStep(plan, finished, plan.cursor + (next ? 1 : 0)) },
    withFields(
      planEvent(
        plan,
        "step_finished",
        `step ${step} ${words}${skipped ? " (skipped: the plan goes on without it)" : ""}`,
        outcome.detail === "" ? [] : outcome.detail.split("\n"),
        step,
      ),
      { result: finished.status, code: outcome.code, text: outcome.message },
    ),
  );
}

/** Gives the ticket to the running plan's target. */
export function grant(state: State, stamp: Stamp, command: CommandOf<"grant">): Change {
  const group = lookup(state.groups, command.group);
  const plan = group === undefined ? null : runningPlan(group);
  if (group === undefined || plan === null) return refused(`no plan of ${command.group} runs`);
  if (command.epoch !== plan.epoch || command.site !== plan.to) {
    return refused(
      `the running plan is for ${plan.to} at epoch ${plan.epoch}, not ${command.site} at ${command.epoch}`,
    );
  }
  if (plan.aborted !== null) return refused(`${title(plan)} is being stopped by ${plan.aborted.by}`);
  const { ticket } = group;
  const loss = command.loss && withBasis(state, group, plan, command.loss);
  // A leased ticket stays with its site through a plan that gives it back to that same site.
  const stays = isLeased(ticket) && ticket.site === plan.to;
  if (ticket.status === "held" && !stays)
    return refused(`the ticket of ${group.id} is held by ${ticket.site ?? "?"}`);
  if (!isGrantDue(group, plan))
    return refused(`step ${currentStep(plan)?.step ?? "?"} comes before the grant`);
  if (isLeased(ticket) && !stays && !isFenced(plan))
    return refused(`agents of ${ticket.site ?? "?"} may still hold the ticket of ${group.id}`);
  const config = state.config === null ? undefined : findGroup(state.config, group.id);
  const lease =
    state.config === null || config === undefined
      ? undefined
      : leaseAt(termsInForce(state, state.config), config, plan.to);
  const kept = stays ? ticket.lease : undefined;
  const wider = kept === undefined || lease === undefined ? (kept ?? lease) : widerLease(kept, lease);
  const { observed, ...managed } = group;
  // The agents of an observed group have left its traffic alone, and do so here until their first lease.
  const first = observed !== undefined && lease !== undefined ? { agents: lease.agents } : undefined;
  const ungated = ticket.site === plan.to ? ticket.ungated : first;
  const granted: Ticket = {
    status: "held",
    site: plan.to,
    epoch: plan.epoch,
    grantedAtMs: stamp.nowMs,
    ...(wider === undefined ? {} : { lease: wider }),
    ...(ungated === undefined ? {} : { ungated }),
    ...(currentStep(plan)?.step === "promote" ? { unpromoted: true } : {}),
  };
  return withGroup(
    state,
    { ...managed, ticket: granted, ...(loss && { plan: { ...plan, loss } }) },
    planEvent(plan, "grant", `${plan.to} is primary of ${group.id}`, loss && [describeLoss(loss)]),
  );
}

/** Ends the running plan. */
export function close(state: State, stamp: Stamp, command: CommandOf<"close">): Change {
  const group = lookup(state.groups, command.group);
  const plan = group === undefined ? null : runningPlan(group);
  if (group === undefined || plan === null) return refused(`no plan of ${command.group} runs`);
  if (command.epoch !== plan.epoch)
    return refused(`the running plan has epoch ${plan.epoch}, not ${command.epoch}`);
  const { status, gapMs, outage } = command;
  if (status === "done" && (currentStep(plan) !== null || !isGranted(group, plan))) {
    return refused(`${title(plan)} is not at its end`);
  }
  if (status === "rolled_back" && (plan.from === null || plan.kind === "rollback")) {
    return refused(`${title(plan)} has nowhere to roll back to`);
  }
  const ended: Plan = {
    ...plan,
    status,
    endedAtMs: stamp.nowMs,
    endReason: command.reason,
    ...(gapMs !== undefined && { gapMs }),
    ...(outage && { outage }),
  };
  const after: GroupState = {
    ...(command.hold === null ? group : heldUntilResumed(group, command.hold)),
    plan: ended,
    failedSites:
      command.because === undefined ? failedSitesAfter(state, group, plan, status) : group.failedSites,
    ...(status === "done" ? { notedCode: null } : {}),
    // The first grant, and a grant back to the same site, move nothing, so they start no hold-down.
    // Nor does a shutdown move, which is no sign of flapping.
    ...(status === "done" && plan.from !== null && !plan.isForShutdown
      ? { lastSwitchAtMs: stamp.nowMs }
      : {}),
    ...(status === "done" ? automaticSwitches(state, group, plan, stamp) : {}),
  };
  const tail: AuditEvent[] =
    command.hold === null ? [] : [planEvent(plan, "hold", `${group.id} is on hold: ${command.hold}`)];
  const settled = status === "done" && plan.kind !== "rollback" ? withTakeoverEnded(state, after) : after;
  if (settled.mode !== after.mode)
    tail.push(planEvent(plan, "resume", `the hold of ${group.id} ends with the takeover`));
  return withGroup(
    state,
    withMove(state, status === "done" ? withoutFailedService(settled, plan.to) : settled, stamp.wallMs),
    planEvent(plan, `plan_${status}`, `${describeEnd(plan, status)}: ${command.reason}`),
    ...tail,
  );
}

/**
 * What a finished plan costs from the budget of automatic switches. Operators' moves, shutdown moves, rollbacks and
 * grants back to the same site are free.
 */
function automaticSwitches(
  state: State,
  group: GroupState,
  plan: Plan,
  stamp: Stamp,
): Pick<GroupState, "automaticAtMs"> {
  const { budget } = (state.config === null ? undefined : findGroup(state.config, group.id)) ?? {};
  const isAutomatic =
    (plan.by === "policy" && (plan.kind === "failover" || plan.kind === "failback")) ||
    isPolicySwitchover(state, plan.kind, plan.by);
  if (budget === undefined || !isAutomatic || plan.from === null || plan.isForShutdown) return {};
  return { automaticAtMs: [...(group.automaticAtMs ?? []), stamp.nowMs].slice(-budget.switches) };
}

function describeEnd(plan: Plan, status: CommandOf<"close">["status"]): string {
  if (status === "done") return `${plan.group} ${describeDone(plan)}`;
  const what = howItEnded(plan);
  // Before the reason, which a notice may cut. A rollback takes the data back, and reports its own loss.
  const loss = plan.loss === undefined ? "" : ` (${describeLoss(plan.loss)})`;
  return `${title(plan)} ${what}${status === "failed" ? loss : " and is rolled back"}`;
}

/**
 * Which sites are excluded after a plan. The target is blamed if the plan failed after it was granted the ticket, but
 * not for a failed precheck or a fence that failed elsewhere. After a failback or a switchover by policy that got past
 * its precheck, the target is always blamed, so that the move is not retried automatically forever. Operators may retry
 * their own. A shutdown move is never repeated, so it counts as a failover.
 */
function failedSitesAfter(
  state: State,
  group: GroupState,
  plan: Plan,
  status: CommandOf<"close">["status"],
): readonly SiteId[] {
  if (status === "done") return group.failedSites.filter((site) => site !== plan.to);
  if (plan.isOfLiveService) return group.failedSites;
  const isFailedReturn = logVersionOf(state) >= FIELDS_VERSION && isReturn(group, plan);
  const blamed =
    plan.kind === "failover" || plan.kind === "initial" || plan.isForShutdown || isFailedReturn
      ? isGranted(group, plan)
      : (plan.kind === "failback" || isPolicySwitchover(state, plan.kind, plan.by)) &&
        currentStep(plan)?.step !== "precheck";
  return blamed && !group.failedSites.includes(plan.to) ? [...group.failedSites, plan.to] : group.failedSites;
}

/** The revoked ticket: nobody renews it from this log entry on. */
function revoked(ticket: Ticket): Ticket {
  return ticket.status === "held" ? { ...ticket, status: "revoked" } : ticket;
}

/** Whether the plan has ensured that the former holder lets no more traffic in. */
function isFenced(plan: Plan): boolean {
  return plan.steps.some(({ step, status }) => step === "fence" && status === "done");
}

/** The running plan and the record that `key` names, or why it names none. */
function currentStepOf(
  state: State,
  key: StepKey,
): { readonly group: GroupState; readonly plan: Plan; readonly record: StepRecord } | string {
  const group = lookup(state.groups, key.group);
  const plan = group === undefined ? null : runningPlan(group);
  if (group === undefined || plan === null) return `no plan of ${key.group} runs`;
  if (key.epoch !== plan.epoch) return `the running plan has epoch ${plan.epoch}, not ${key.epoch}`;
  const record = currentStep(plan);
  if (record === null || record.step !== key.step)
    return `the plan stands at ${record?.step ?? "its end"}, not ${key.step}`;
  return { group, plan, record };
}

function withStep(plan: Plan, record: StepRecord, cursor: number): Plan {
  return { ...plan, cursor, steps: plan.steps.map((old) => (old.step === record.step ? record : old)) };
}

function title(plan: Plan): string {
  return `${planName(plan.kind)} of ${plan.group} to ${plan.to}`;
}

function planEvent(
  plan: Plan,
  kind: AuditKind,
  message: string,
  detail: readonly string[] = [],
  step: StepName | null = null,
): AuditEvent {
  return { kind, group: plan.group, epoch: plan.epoch, step, message, detail };
}
