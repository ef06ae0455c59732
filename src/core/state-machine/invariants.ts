/**
 * Invariants between the states before and after a command, whichever rule applied it. Every witness checks them for
 * each command, and halts before anything can depend on a corrupt state.
 *
 * Each assertion is something that `apply` guarantees for any prior state and any command: `apply` refuses what does
 * not fit in old logs or malformed input, so these never halt a witness here.
 */

import { assert } from "../base/assert.js";
import { removedHolders } from "../model/agents/agent-faults.js";
import { compareVersions, failsafeOf } from "../model/agents/failsafe.js";
import { findGroup } from "../model/config.js";
import { lookup, runningPlan } from "../model/group.js";
import type { Command } from "../model/log/command.js";
import { votersOf } from "../model/members.js";
import type { GroupState, Plan, State } from "../model/state.js";

/** Throws `InvariantError` when `command` led from `before` to a state that must be impossible after it. */
export function assertInvariants(before: State, after: State, command: Command): void {
  if (before.members !== after.members) assertMembers(before, after, command);
  if (before.groups === after.groups) return;
  for (const [id, to] of Object.entries(after.groups)) {
    const from = lookup(before.groups, id);
    if (from !== undefined && from !== to) assertGroup(from, to, command, after.config);
  }
}

function assertGroup(from: GroupState, to: GroupState, command: Command, config: State["config"]): void {
  const explain = (what: string) => (): string =>
    `${command.kind} of ${to.id}: ${what}; before: ${JSON.stringify([from.ticket, from.plan])}, after: ${JSON.stringify([to.ticket, to.plan])}`;
  assert(from.lastEpoch <= to.lastEpoch, explain("the last epoch went back"));
  assert(from.ticket.epoch <= to.ticket.epoch, explain("the ticket's epoch went back"));
  assert(
    isOnePlanAtATime(from, to),
    explain("a plan began beside another one, or under an epoch that was used"),
  );
  assert(
    isGrantedToTarget(from, to),
    explain("the ticket went to a site that no running plan has as its target"),
  );
  assert(
    !isHandedOverAtOnce(from, to),
    explain("a site got the ticket before the one that held it was fenced"),
  );
  assert(isNextStep(from, to), explain("a step was left out, or repeated after its end"));
  assert(isBegunInOrder(from, to), explain("a step began before the one before it had ended"));
  assert(
    isLeaseKept(from, to, retiredBy(command, from, config)),
    explain("a lease that may still run was forgotten, or made shorter"),
  );
  assert(compareVersions(failsafeOf(from).floor, failsafeOf(to).floor) <= 0, explain("the floor went back"));
}

/** A plan begins under the epoch after the last one, and only when no other plan runs. */
function isOnePlanAtATime(from: GroupState, { plan }: GroupState): boolean {
  if (plan === null || plan.epoch === from.plan?.epoch) return true;
  return runningPlan(from) === null && plan.epoch === from.lastEpoch + 1;
}

/** A ticket that changes hands goes to the target of the plan that runs, under the plan's epoch. */
function isGrantedToTarget({ ticket: from }: GroupState, to: GroupState): boolean {
  const { status, site, epoch } = to.ticket;
  if (status !== "held" || (from.status === "held" && from.site === site)) return true;
  const plan = runningPlan(to);
  return plan !== null && plan.to === site && plan.epoch === epoch;
}

/**
 * A ticket is revoked before another site gets it, and its holder is fenced if it was leased or the plan has a fence.
 */
function isHandedOverAtOnce({ ticket: from }: GroupState, { ticket: to, plan }: GroupState): boolean {
  if (to.status !== "held" || from.site === null || from.site === to.site) return false;
  if (from.status === "held") return true;
  const fence = plan?.steps.find(({ step }) => step === "fence");
  return fence === undefined ? from.lease !== undefined : fence.status !== "done";
}

/** Within one plan the cursor moves from one step to the next, and only past one that has ended. */
function isNextStep({ plan: from }: GroupState, { plan: to }: GroupState): boolean {
  if (from === null || to === null || from.epoch !== to.epoch || from.cursor === to.cursor) return true;
  return to.cursor === from.cursor + 1 && hasEnded(to, from.cursor);
}

/** A step that has just begun follows steps that have all ended. */
function isBegunInOrder({ plan: from }: GroupState, { plan: to }: GroupState): boolean {
  if (to === null || from?.epoch !== to.epoch) return true;
  const begun = to.steps.findIndex(
    (record, at) => record.status === "begun" && record.attempt !== from.steps[at]?.attempt,
  );
  return to.steps.every((_, at) => at >= begun || hasEnded(to, at));
}

function hasEnded({ steps }: Plan, at: number): boolean {
  const status = steps[at]?.status;
  return status === "done" || status === "skipped";
}

/** The removed agents of which the command says that they have stopped. */
function retiredBy(command: Command, group: GroupState, config: State["config"]): readonly string[] {
  const decisions = command.kind === "decide_together" ? command.decisions : [command];
  const named = decisions.flatMap((one) =>
    one.kind === "retire" || one.kind === "hosts_off"
      ? one.agents
      : (one.kind === "decide" && one.hostsOff) || [],
  );
  const configured = config === null || named.length === 0 ? undefined : findGroup(config, group.id);
  return configured === undefined
    ? []
    : removedHolders(configured, group).filter((one) => named.includes(one));
}

/** While the ticket stays at its site, the state keeps every possible lease holder and the longest wait for expiry. */
function isLeaseKept(
  { ticket: from }: GroupState,
  { ticket: to }: GroupState,
  retired: readonly string[],
): boolean {
  if (from.lease === undefined || from.site !== to.site) return true;
  const { agents, waitMs } = from.lease;
  return (
    to.lease !== undefined &&
    to.lease.waitMs >= waitMs &&
    agents.every((one) => to.lease?.agents.includes(one) || retired.includes(one))
  );
}

/** A member keeps its node id and the disk that it is bound to, and the configuration lists exactly the voters. */
function assertMembers(before: State, after: State, command: Command): void {
  // Before the first configuration there are no members, and nothing to compare with.
  if (before.config === null) return;
  const explain = (what: string) => (): string =>
    `${command.kind}: ${what}; before: ${JSON.stringify(before.members)}, after: ${JSON.stringify(after.members)}`;
  assert(before.nextNode <= after.nextNode, explain("the next node id went back"));
  for (const member of after.members) {
    const known = before.members.find(({ node }) => node === member.node);
    if (known === undefined) {
      const isNew = member.node >= before.nextNode && member.node < after.nextNode;
      assert(isNew, explain(`node id ${member.node} was given twice`));
      continue;
    }
    assert(known.witness === member.witness, explain(`node ${member.node} became another witness`));
    assert(
      known.disk === null || known.disk === member.disk,
      explain(`node ${member.node} moved to another disk`),
    );
  }
  assert(votersOf(before).length === 0 || votersOf(after).length > 0, explain("no voter is left"));
  assert(
    !isListed(before) || isListed(after),
    explain("the configuration lists other witnesses than the voters"),
  );
}

/** The witnesses of the replicated configuration are the voters. */
function isListed(state: State): boolean {
  const listed = new Set(state.config?.witnesses.map(({ id }) => id));
  const voters = votersOf(state);
  return voters.length === listed.size && voters.every(({ witness }) => listed.has(witness));
}
