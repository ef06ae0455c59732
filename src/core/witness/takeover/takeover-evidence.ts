/** What a witness without a leader can find out by itself before a takeover. */

import type { SiteId } from "../../base/ids.js";
import type { Detector } from "../../health/health.js";
import type { AgentReport } from "../../model/agents/agent.js";
import type { AgentFault } from "../../model/agents/agent-faults.js";
import { knownAgents } from "../../model/agents/known-agents.js";
import { agentsAt } from "../../model/agents/lease.js";
import { lookup } from "../../model/group.js";
import type { State, WitnessRecord } from "../../model/state.js";
import { isUpForAll, type PolicyInput } from "../../policy/policy.js";
import type { TakeoverOptions } from "../../state-machine/takeover.js";
import { strayFault } from "../leases/agent-faults.js";
import { addressOf } from "../leases/agent-processes.js";
import type { PreflightSchedule } from "../views/preflights.js";
import type { WitnessContext } from "../witness-context.js";

type Reports = ReadonlyMap<string, AgentReport>;

/** Its opinions, as the log would have them. */
export function ownRecord(
  { self, state, options, wallMs }: WitnessContext,
  detector: Pick<Detector, "viewOf">,
): WitnessRecord {
  const since = { sinceMs: 0, sinceWallMs: wallMs, index: state.appliedIndex };
  const observations = (state.config ?? options.config).groups
    .flatMap(({ id }) => detector.viewOf(id, []).observations)
    .map(({ target, opinion, evidence }) => [target, { opinion, evidence, ...since }]);
  return {
    witness: self,
    stale: false,
    abstaining: false,
    sinceMs: 0,
    observations: Object.fromEntries(observations),
  };
}

/** By group: the site that is up, and whose agents serve the group or a partner on the failsafe. */
export function servingSites(inputs: readonly PolicyInput[], reports: Reports): ReadonlyMap<string, SiteId> {
  const isServing = ({ group }: PolicyInput, site: SiteId): boolean =>
    agentsAt(group, site).some((agent) =>
      reports.get(agent)?.groups.some((claim) => claim.group === group.id && claim.serving !== null),
    );
  const sites = new Map<string, SiteId>();
  for (const input of inputs)
    for (const { site } of input.group.sites)
      if (isUpForAll(input, site) && [input, ...(input.partners ?? [])].some((one) => isServing(one, site)))
        sites.set(input.group.id, site);
  return sites;
}

/** By group: the agents that serve it, and that were added after `known` ends. */
export function unknownServers(known: State, reports: Reports): ReadonlyMap<string, readonly AgentFault[]> {
  const agents = knownAgents(known);
  const strangers = [...reports.values()].filter(({ agent }) => !agents.has(agent));
  return new Map(
    Object.values(known.groups).map((state) => [
      state.id,
      strangers
        .filter(({ groups }) => groups.some(({ group, serving }) => group === state.id && serving !== null))
        .map((report) =>
          strayFault({ agent: report.agent, address: addressOf(report) }, report.agent, state),
        ),
    ]),
  );
}

/** Preflight faults of a name that does not say what the log says. */
const NAME_FAULTS: ReadonlySet<string> = new Set(["names_differ", "stale_epoch"]);

/** What agents' epochs and the groups' names show of switches that `known` lacks. */
export function signsOfLaterSwitches(
  known: State,
  reports: Reports,
  preflights: Pick<PreflightSchedule, "reportsOf">,
): Pick<TakeoverOptions, "epochsAhead" | "outdated"> {
  const pointsElsewhere = (group: string): boolean =>
    preflights.reportsOf(group).some(({ faults }) => faults.some(({ code }) => NAME_FAULTS.has(code)));
  const outdated = new Set(Object.keys(known.groups).filter(pointsElsewhere));
  let epochsAhead = 0;
  for (const { group, seen } of [...reports.values()].flatMap(({ groups }) => groups)) {
    const ahead = seen - (lookup(known.groups, group)?.lastEpoch ?? seen);
    if (ahead > 0) outdated.add(group);
    epochsAhead = Math.max(epochsAhead, ahead);
  }
  return { epochsAhead, outdated };
}
