/** What the cluster knows about the ports of a joining host: from its checks, and from the agents' reports. Pure. */
import { checkedEndpoints } from "../../config/endpoints.js";
import { formatPort, formatRanges, overlaps, rangesIn } from "../../config/ports.js";
import type { SiteId } from "../../core/base/ids.js";
import type { StatusReport } from "../../core/model/admin.js";
import type { ReportedPorts } from "../../core/model/agents/agent.js";
import type { ClusterConfig, GroupConfig } from "../../core/model/config.js";
import { checkedPorts } from "./guarded.js";

/** For `AgentOffer.checked`. `own`: the groups of the host's agent. */
export function checkedOn(
  { groups }: ClusterConfig,
  own: readonly GroupConfig[],
  site: SiteId,
): Record<string, string[]> {
  const hostsOf = (group: GroupConfig): string[] => checkedEndpoints(group, site).map(({ host }) => host);
  const hosts = new Set(own.flatMap(hostsOf));
  return Object.fromEntries(
    groups
      .filter((group) => hostsOf(group).some((host) => hosts.has(host)))
      .map((group) => [group.id, checkedPorts(group, site).map(formatPort)]),
  );
}

/** All that the group's other agents fence, so that a host whose service is not running gets the same fence. */
export function knownPorts(status: StatusReport, group: string, agent: string): ReportedPorts | undefined {
  const reports = [...fencesOf(status, group)].flatMap(([name, ports]) => (name === agent ? [] : ports));
  const all = (key: keyof ReportedPorts): string[] => [...new Set(reports.flatMap((one) => one[key]))];
  if (reports.length === 0) return undefined;
  return { named: all("named"), assumed: all("assumed"), open: all("open"), allow: all("allow") };
}

/** One line for each host that lacks a port which the new `agent` has found. Nothing shuts it there unasked. */
export function unequalFences(status: StatusReport, group: string, agent: string): string[] {
  const fences = fencesOf(status, group);
  const { named = [], assumed = [] } = fences.get(agent) ?? {};
  return [...fences].flatMap(([other, its]) => {
    const decided = rangesIn([...its.named, ...its.assumed, ...its.open]);
    const missing = rangesIn([...named, ...assumed]).filter((one) => !overlaps(decided, one));
    return missing.length === 0
      ? []
      : `warning: agent ${other} does not fence port ${formatRanges(missing)}. If the service may listen there too, add it to groups.${group}.ports in that agent's file, and reload it.`;
  });
}

/** By agent. */
export function fencesOf({ agents }: StatusReport, id: string): Map<string, ReportedPorts> {
  return new Map(
    agents.flatMap(({ agent, groups }) =>
      groups.flatMap(({ group, ports }) =>
        group === id && ports !== undefined ? [[agent, ports] as const] : [],
      ),
    ),
  );
}
