/**
 * `propose`, `withdraw` and `reject`: a switch that policy wants in mode `approve`, until an operator answers.
 *
 * A proposal revokes nothing: the ticket and the epoch stay as they are until a `decide` cites it as approved
 * (apply-plan.ts), and that command is validated against the state at that point. A proposal is identified by its log
 * index, so an answer can never apply to a different proposal from the one that the operator read.
 */

import { findGroup } from "../model/config.js";
import { isExpired, isSameSwitch, lookup, rollbackOwed, runningPlan, takenFrom } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { planName } from "../model/plan-text.js";
import type { GroupState, Proposal, State } from "../model/state.js";
import { auditEvent, type Change, refused, type Stamp, withGroup } from "./change.js";

/** Proposes a switch to an operator, replacing any older proposal. */
export function propose(state: State, stamp: Stamp, command: CommandOf<"propose">): Change {
  const group = lookup(state.groups, command.group);
  const config = state.config === null ? undefined : findGroup(state.config, command.group);
  if (group === undefined || config === undefined) return refused(`no group ${command.group} is configured`);
  const refusal = proposeRefusal(group, command, stamp.nowMs);
  if (refusal !== null) return refused(refusal);
  if (!config.sites.some(({ site }) => site === command.to))
    return refused(`${command.group} has no site ${command.to}`);
  const { plan, from, to, reason, evidence } = command;
  const proposal: Proposal = {
    index: stamp.index,
    plan,
    from,
    to,
    reason,
    evidence,
    proposedAtMs: stamp.nowMs,
    expiresAtMs: stamp.nowMs + config.approveWithinMs,
    rejected: null,
  };
  const message = `${planName(plan)} of ${group.id} to ${to} waits for approval: ${reason}`;
  // This record already gives the reason for not acting; a separate note would repeat it.
  const after = { ...group, proposal, notedCode: AWAITS_APPROVAL };
  return withGroup(state, after, auditEvent("proposal", group.id, message, evidence));
}

/** Policy's code for a group whose proposal waits. */
const AWAITS_APPROVAL = "awaits_approval";

function proposeRefusal(group: GroupState, command: CommandOf<"propose">, nowMs: number): string | null {
  if (group.mode !== "approve") return `${group.id} is in mode ${group.mode}`;
  if (command.after !== group.lastEpoch) return `epoch ${group.lastEpoch} was used meanwhile`;
  if (runningPlan(group) !== null || rollbackOwed(group) !== null)
    return `a plan of ${group.id} is under way`;
  if (takenFrom(group.ticket, command.to) !== command.from)
    return `the ticket is not taken from ${command.from ?? "nobody"}`;
  const { proposal } = group;
  const stands = proposal !== null && isSameSwitch(proposal, command) && !isExpired(proposal, nowMs);
  return stands ? `the same is proposed already (${proposal.index})` : null;
}

/** Withdraws a proposal whose cause is gone. */
export function withdraw(state: State, command: CommandOf<"withdraw">): Change {
  const at = findProposal(state, command);
  if (typeof at === "string") return refused(at);
  const { group, proposal } = at;
  const what = proposal.rejected === null ? "is withdrawn" : "is no longer wanted";
  const message = `the proposed ${planName(proposal.plan)} of ${group.id} to ${proposal.to} ${what}: ${command.reason}`;
  return withGroup(
    state,
    { ...group, proposal: null, notedCode: null },
    auditEvent("proposal", group.id, message),
  );
}

/** An operator's rejection. It lasts until the cause is gone, policy wants something else, or the group is resumed. */
export function reject(state: State, stamp: Stamp, command: CommandOf<"reject">): Change {
  const at = findProposal(state, command);
  if (typeof at === "string") return refused(at);
  const { group, proposal } = at;
  const { by, reason } = command;
  const rejected = { by, reason, atMs: stamp.nowMs };
  const message = `the proposed ${planName(proposal.plan)} of ${group.id} to ${proposal.to} is rejected by ${by}: ${reason}`;
  return withGroup(
    state,
    { ...group, proposal: { ...proposal, rejected }, notedCode: REJECTED },
    auditEvent("proposal", group.id, message),
  );
}

/** Policy's code for a group whose proposal was refused. */
const REJECTED = "rejected";

function findProposal(
  state: State,
  command: CommandOf<"withdraw"> | CommandOf<"reject">,
): { readonly group: GroupState; readonly proposal: Proposal } | string {
  const group = lookup(state.groups, command.group);
  if (group === undefined) return `no group ${command.group} is configured`;
  const { proposal } = group;
  if (proposal === null) return `nothing of ${group.id} is proposed`;
  if (proposal.index !== command.proposal)
    return `proposal ${command.proposal} made room for proposal ${proposal.index}`;
  return { group, proposal };
}
