/** Builds a group's policy input, and the log command for the policy's decision. */

import { type Epoch, epoch, type SiteId } from "../base/ids.js";
import { evaluateGroup } from "../health/health.js";
import type { LiveStatus } from "../model/agents/failsafe-status.js";
import { findGroup, type GroupConfig } from "../model/config.js";
import { lookup } from "../model/group.js";
import type { Command, DecideCommand } from "../model/log/command.js";
import { FIELDS_VERSION } from "../model/log/log-version.js";
import type { GroupState, State, StepName } from "../model/state.js";
import { setOf } from "../model/together.js";
import { drainsOnlyRequests, rollbackSteps, stepsOf } from "../plan/plan.js";
import type { Move, PolicyInput } from "../policy/policy.js";

/** What a witness knows besides the replicated state. */
export interface Present
  extends Pick<
    PolicyInput,
    "nowMs" | "heard" | "openWindows" | "isSilent" | "isOverdue" | "shutdownOf" | "waits"
  > {
  /** The witness records to evaluate. Absent: those in the state. */
  readonly witnesses?: State["witnesses"];
  /** For reports only. Absent: nothing is heard. */
  readonly liveStatus?: LiveStatus | undefined;
}

/** For a caller that keeps verdicts, or has the views by group. */
export type Seen = (group: GroupConfig, current: GroupState) => Pick<PolicyInput, "verdicts" | "heard">;

/** Null: there is no such group. */
export function policyInputOf(state: State, id: string, present: Present, seen?: Seen): PolicyInput | null {
  const { config, maintenance } = state;
  if (config === null) return null;
  const { logVersion } = state;
  const { witnesses = state.witnesses, liveStatus, waits = liveStatus?.waits, ...known } = present;
  const inputOf = (name: string): PolicyInput | null => {
    const [group, current] = [findGroup(config, name), lookup(state.groups, name)];
    if (group === undefined || current === undefined) return null;
    const evaluated = seen?.(group, current) ?? {
      verdicts: evaluateGroup(config, group, witnesses, current),
    };
    return { config, group, state: current, maintenance, logVersion, waits, ...known, ...evaluated };
  };
  const own = inputOf(id);
  const set = setOf(config, id);
  if (own === null || set.length === 0) return own;
  return { ...own, partners: set.flatMap((other) => (other.id === id ? [] : (inputOf(other.id) ?? []))) };
}

/**
 * Whether a switchover of the group would leave a site that the log has as down, for this group or one that moves with
 * it. False until every member can read that in a decision.
 */
export function leavesDownSite(
  state: Pick<State, "config" | "groups" | "witnesses">,
  group: GroupConfig,
  from: SiteId | null,
): boolean {
  const { config, groups, witnesses } = state;
  if (config === null) return false;
  // After a switch that failed half-way, the new site has the ticket while the traffic still goes to the old one.
  const left = from ?? lookup(groups, group.id)?.routed?.site;
  return [group, ...setOf(config, group.id)]
    .flatMap((one) => evaluateGroup(config, one, witnesses, lookup(groups, one.id)))
    .some(({ site, verdict }) => site === left && verdict === "down");
}

/** What an operator's request adds to a decision. */
interface Asked {
  /** It answers the groups' proposals. */
  readonly isApproval?: boolean;
  /** Whether the site that a group leaves is down; groups that move together may be at different sites. */
  readonly isDown?: (from: SiteId | null) => boolean;
  /** A drain may guard data, so it is skipped only if the site is down and the operator accepts that risk. */
  readonly maySkipDrain?: boolean;
  /** The agents whose hosts the operator has powered off. */
  readonly hostsOff?: readonly string[] | undefined;
}

/** The command that begins the move, and those that go with it. */
export function decideCommand(input: PolicyInput, move: Move, by: string, asked: Asked = {}): Command {
  const { isApproval = false, isDown = () => false, maySkipDrain = false, hostsOff } = asked;
  const isRun = (group: GroupConfig, step: StepName, from: SiteId | null): boolean =>
    !(step === "drain" && (maySkipDrain || drainsOnlyRequests(group)) && isDown(from));
  const decisionOf = (
    { group, state }: PolicyInput,
    { plan, from, to, reason, evidence, acceptsLoss, isForShutdown, cause }: Move,
  ): DecideCommand => ({
    kind: "decide",
    group: group.id,
    epoch: nextEpoch(state.lastEpoch),
    plan,
    from,
    to,
    steps:
      plan === "rollback"
        ? rollbackSteps(group, state, from)
        : stepsOf(group, plan, from, state.ticket).filter((step) => isRun(group, step, from)),
    reason,
    evidence,
    by,
    ...(isApproval && state.proposal !== null ? { approves: state.proposal.index } : {}),
    ...(isDown(from) ? { leavesDownSite: true } : {}),
    ...(isForShutdown && { isForShutdown }),
    ...(cause && (input.logVersion ?? 0) >= FIELDS_VERSION && { cause }),
    ...(acceptsLoss === true && group.data !== undefined ? { acceptsLoss } : {}),
  });
  const others = (input.partners ?? []).flatMap((partner) => {
    const own = move.others?.find(({ group }) => group === partner.group.id);
    return own === undefined ? [] : [decisionOf(partner, own)];
  });
  const first = { ...decisionOf(input, move), ...(hostsOff === undefined ? {} : { hostsOff }) };
  return others.length === 0 ? first : { kind: "decide_together", decisions: [first, ...others] };
}

/** The epoch after `last`. */
function nextEpoch(last: Epoch): Epoch {
  return epoch(last + 1);
}
