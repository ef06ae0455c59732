/** What policy is given of a group, and the log command for what it then wants. */
import { type Epoch, epoch, type SiteId } from "../base/ids.js";
import { judgeGroup } from "../health/health.js";
import type { Command, DecideCommand } from "../model/command.js";
import { findGroup, type GroupConfig } from "../model/config.js";
import { lookup } from "../model/group.js";
import type { GroupState, State } from "../model/state.js";
import { setOf } from "../model/together.js";
import { planSteps, rollbackSteps } from "../plan/plan.js";
import type { Move, PolicyInput } from "../policy/policy.js";

/** What a witness knows besides the replicated state. */
export interface Present extends Pick<PolicyInput, "nowMs" | "heard" | "openWindows"> {
  /** The records to judge by. Absent: those of the state. */
  readonly witnesses?: State["witnesses"];
}

/** For a caller that keeps verdicts, or has the views by group. */
export type Seen = (group: GroupConfig, current: GroupState) => Pick<PolicyInput, "verdicts" | "heard">;

/** Null: there is no such group. */
export function policyInputOf(state: State, id: string, present: Present, seen?: Seen): PolicyInput | null {
  const { config, maintenance } = state;
  if (config === null) return null;
  const { witnesses = state.witnesses, ...known } = present;
  const inputOf = (name: string): PolicyInput | null => {
    const [group, current] = [findGroup(config, name), lookup(state.groups, name)];
    if (group === undefined || current === undefined) return null;
    const judged = seen?.(group, current) ?? { verdicts: judgeGroup(config, group, witnesses, current) };
    return { config, group, state: current, maintenance, ...known, ...judged };
  };
  const own = inputOf(id);
  const set = setOf(config, id);
  if (own === null || set.length === 0) return own;
  return { ...own, partners: set.flatMap((other) => (other.id === id ? [] : (inputOf(other.id) ?? []))) };
}

/**
 * Whether the site has been down without a break since `atMs`, in cluster time. It is judged by the log alone, so a new
 * leader says the same. A site that went down later may only have been drained or fenced.
 */
export function isDownSince(
  state: Pick<State, "config" | "groups" | "witnesses">,
  group: GroupConfig,
  site: SiteId | null,
  atMs: number,
): boolean {
  if (state.config === null) return false;
  return judgeGroup(state.config, group, state.witnesses, lookup(state.groups, group.id)).some(
    (one) => one.site === site && one.verdict === "down" && one.sinceMs !== null && one.sinceMs <= atMs,
  );
}

/** The command that begins the move, and those that go with it. `isApproval`: it answers the groups' proposals. */
export function decideCommand(input: PolicyInput, move: Move, by: string, isApproval = false): Command {
  const decisionOf = (
    { group, state }: PolicyInput,
    { plan, from, to, reason, evidence }: Move,
  ): DecideCommand => ({
    kind: "decide",
    group: group.id,
    epoch: nextEpoch(state.lastEpoch),
    plan,
    from,
    to,
    steps:
      plan === "rollback" ? rollbackSteps(group, state, from) : planSteps(group, plan, from, state.ticket),
    reason,
    evidence,
    by,
    ...(isApproval && state.proposal !== null ? { approves: state.proposal.index } : {}),
  });
  const others = (input.partners ?? []).flatMap((partner) => {
    const own = move.others?.find(({ group }) => group === partner.group.id);
    return own === undefined ? [] : [decisionOf(partner, own)];
  });
  const first = decisionOf(input, move);
  return others.length === 0 ? first : { kind: "decide_together", decisions: [first, ...others] };
}

/** The epoch after `last`. */
function nextEpoch(last: Epoch): Epoch {
  return epoch(last + 1);
}
