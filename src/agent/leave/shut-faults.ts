/**
 * What a departure keeps shut (shut-ports.ts) may be in the way of the groups that this host has now. No check of the
 * witnesses would show that, because the rules let them pass.
 */
import type { AgentConfig } from "../../config/agent-file.js";
import type { GroupResources } from "../../config/host-config.js";
import type { HostFault } from "../../core/model/status/readiness.js";
import type { HostCode } from "../host/host-error.js";
import { listeningSockets } from "./listeners.js";
import { type LoadedPorts, notTakenBy, portsText, withoutPorts } from "./shut-ports.js";

const CODE: HostCode = "hands_port_shut";

/** The shut ports on which something listens. `takers`: the groups that will take theirs over. */
export function shutPortFaults(
  config: AgentConfig,
  loaded: readonly LoadedPorts[],
  takers: readonly GroupResources[],
): HostFault[] {
  return loaded.flatMap(({ name, ports, isKept, opening }) => {
    const staying = takers.reduce((rest, taker) => notTakenBy(config, taker, name, rest), ports);
    const listening = [...listeningSockets().values()]
      .map(({ protocol, port }) => ({ protocol, from: port, to: port }))
      .sort((a, b) => a.from - b.from);
    const shut = isKept ? staying : ports;
    const blocked = withoutPorts(shut, withoutPorts(shut, listening));
    if (blocked.length === 0) return [];
    const message = `${portsText(blocked)} is shut to clients since ${name} left, but a program listens there. If it serves a group of this host, open the port with \`${opening}\`. Otherwise stop that program`;
    return { code: CODE, message, blocks: config.groups.some(mayUseAnyPort) };
  });
}

/** A group that names its ports takes them over, so the shut ones are not its own. */
export function mayUseAnyPort({ ports }: GroupResources): boolean {
  return ports === null;
}
