/** The addresses and ports that a group's checks connect to. */
import { isIP } from "node:net";
import type { SiteId } from "../core/base/ids.js";
import { siteInGroup } from "../core/model/agents/lease.js";
import {
  type ClusterConfig,
  type GroupConfig,
  isRequiredOfPrimary,
  type ProbeSpec,
} from "../core/model/config.js";
import { CHECKED_PORTS_MAX } from "../io/limits/peers.js";
import { type HostPort, hostPortOf } from "../io/net/host-port.js";
import { checkSpecOf } from "../kinds/checks/specs.js";
import { singleProbes } from "./single-probes.js";

type Endpoint = HostPort & { readonly usesUdp?: boolean };

export interface CheckedPort {
  readonly port: number;
  readonly usesUdp: boolean;
  /** The IP address that the check connects to. Absent: it has a host name. */
  readonly address?: string;
}

/** What the witnesses tell an agent about a group, since its own file need not name any port. */
export interface GroupPorts {
  readonly group: string;
  /** Those of `client`, of `verify.probe`, and of the required checks of the agent's site. */
  readonly ports: readonly CheckedPort[];
  /** The witnesses run a `promote` hook, which may change what listens. */
  readonly hasPromote: boolean;
}

export function endpointsOf(check: ProbeSpec | undefined): Endpoint[] {
  return (check === undefined ? [] : singleProbes(check)).flatMap(({ probe }) => {
    const { monitor, usesUdp = false } = checkSpecOf(probe);
    if ("port" in probe) return { ...probe, usesUdp };
    return "url" in probe && monitor === undefined && URL.canParse(probe.url)
      ? hostPortOf(new URL(probe.url))
      : [];
  });
}

/** Where the required checks of a site go. */
export function checkedEndpoints(group: GroupConfig, site: SiteId): Endpoint[] {
  const targets = group.sites.find((at) => at.site === site)?.targets ?? [];
  return targets.filter(isRequiredOfPrimary).flatMap(({ probe }) => endpointsOf(probe));
}

/** One entry for each group that lists the agent. */
export function portsOfAgent({ groups }: ClusterConfig, agent: string): GroupPorts[] {
  return groups.flatMap((group) => {
    const site = siteInGroup(group, agent);
    if (site === null) return [];
    const ports = [
      ...endpointsOf(group.client?.probe),
      ...endpointsOf(group.verify.probe),
      ...checkedEndpoints(group, site),
    ].map(({ host, port, usesUdp = false }) => ({
      port,
      usesUdp,
      ...(isIP(host) !== 0 && { address: host }),
    }));
    return { group: group.id, ports: ports.slice(0, CHECKED_PORTS_MAX), hasPromote: group.promote !== null };
  });
}
