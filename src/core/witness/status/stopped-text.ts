/** Says why Pointsman itself keeps a group's clients out, and which command lets them in again. */
import type { SiteId } from "../../base/ids.js";
import type { DataWatch, Detector } from "../../health/health.js";
import type { AgentGroupReport } from "../../model/agents/agent.js";
import { hasUnknownFailsafe } from "../../model/agents/failsafe.js";
import { agentsAt } from "../../model/agents/lease.js";
import { awaitedAgents } from "../../model/agents/leave.js";
import type { GroupConfig } from "../../model/config.js";
import { describeBehind } from "../../model/database/text.js";
import { isLastPlanFailed, lookup, runningPlan } from "../../model/group.js";
import type { GroupState } from "../../model/state.js";
import { policyInputOf } from "../policy-input.js";
import type { WitnessContext } from "../witness-context.js";
import { failsafeStatusOf } from "./failsafe-status.js";

interface Facts {
  /** Those of the site's agents that are reporting. */
  readonly claims: readonly AgentGroupReport[];
  readonly hasLeader: boolean;
  readonly data: Pick<DataWatch, "statusOf">;
  readonly detector: Pick<Detector, "failsafesHeard" | "ownProbes">;
}

/** For a site whose gates are all shut. */
export function stoppedText(context: WitnessContext, group: GroupConfig, site: SiteId, facts: Facts): string {
  if (facts.claims.length === 0)
    return `site ${site} lets no client in without its agent, which is silent: start the host, or \`systemctl start pointsman-agent\` there`;
  const why = (facts.hasLeader ? whyWithLeader : whyWithoutLeader)(context, group, site, facts);
  return `Pointsman has stopped ${group.id} at ${site}, because ${why}`;
}

function whyWithoutLeader(
  { self, state: cluster }: WitnessContext,
  group: GroupConfig,
  site: SiteId,
  { detector }: Facts,
): string {
  const remedy =
    "too few witnesses reach each other. Repair the network, or start each missing witness with `systemctl start pointsman@NAME`";
  const { observed, ticket } = lookup(cluster.groups, group.id) ?? {};
  const home = cluster.members.find(({ witness }) => witness === self)?.site;
  const others = detector.ownProbes(cluster, group).filter((one) => one.site !== site);
  const areLost = others.every((one) => one.opinion === "down" && one.site !== home);
  // A takeover moves no observed group.
  if (!areLost || observed !== undefined) return remedy;
  const to = ticket?.status === "held" ? ticket.site : site;
  return `${remedy}. Only if the other sites are lost and powered off, run \`sudo pointsman takeover --to ${to}\``;
}

function whyWithLeader(
  { state: cluster, moment }: WitnessContext,
  group: GroupConfig,
  site: SiteId,
  { claims, data, detector }: Facts,
): string {
  const { id } = group;
  const explain = `see \`pointsman explain ${id}\``;
  const input = policyInputOf(cluster, id, { nowMs: moment.nowMs });
  if (input === null) return `its agent gets no lease: ${explain}`;
  const { state } = input;
  const { ticket, plan, source, agentFaults = [] } = state;
  if (runningPlan(state) !== null) return `a switch to ${plan?.to} has not finished: ${explain}`;
  const behind = source?.site === site ? data.statusOf(group)?.behind : undefined;
  if (behind !== undefined) return describeBehind(behind, id, site);
  if (state.takeover !== undefined)
    return `the takeover has not given it a primary: run \`sudo pointsman takeover --to ${site}\` again, which says why`;
  const observed = whyObservedIsShut(group, state);
  if (observed !== undefined) return observed;
  if (ticket.unconfirmed === true)
    return `the witnesses may have missed a switch, as after a restore. Check that ${ticket.site} was the last primary, then run \`pointsman resume ${id}\``;
  if (hasUnknownFailsafe(state)) {
    const heard = { agents: detector.failsafesHeard(moment.monoMs) };
    return failsafeStatusOf(cluster, input, heard)?.message ?? explain;
  }
  if (isLastPlanFailed(state))
    return `the switch to ${plan?.to} has failed. Repair what \`pointsman explain ${id}\` shows, then run \`pointsman resume ${id}\``;
  // No switch is accepted while an agent is ahead.
  const ahead = agentFaults.find(({ seen }) => seen !== undefined)?.message;
  if (ticket.status === "none")
    return ahead ?? `it has no primary: run \`pointsman switchover ${id} --to SITE\``;
  const fault = agentFaults.find(({ agent }) => agentsAt(group, site).includes(agent))?.message;
  const trouble = claims.flatMap(({ trouble, data }) => trouble ?? data?.unwritable?.why ?? [])[0];
  return fault ?? `${trouble ?? "its agent has not opened the gate"}: ${explain}`;
}

/** A switchover is refused under `mode: observe`, and a resume without a hold. */
function whyObservedIsShut({ id, mode }: GroupConfig, state: GroupState): string | undefined {
  const enable = `run \`pointsman enable ${id}\``;
  if (state.observed?.isRestored !== true || state.mode !== "hold")
    return mode === "observe"
      ? `it only observes, and its gate has stayed shut, as after a restore: ${enable}, and check the primary that it names`
      : undefined;
  const restored = "the witnesses were restored from a time when it only observed";
  return mode === "observe"
    ? `${restored}. If it has been enabled since, ${enable}, then switch over to the site that served; otherwise run \`pointsman resume ${id}\``
    : `${restored}: run \`pointsman switchover ${id} --to SITE\` with the site that served`;
}

/** Continues the news that a group's primary is down. A leaving group never fails over, and that cannot be undone. */
export function whatEndsLeave({ leave }: GroupState): string {
  if (leave === undefined || awaitedAgents(leave).length === 0) return "";
  return ", and a group that is leaving does not fail over. If the site is lost for good, remove the group with `pointsman config apply`, and start the standby by hand (docs/incidents/by-hand.md)";
}
