/**
 * Finds the ports of a service that its fence leaves open, as when HTTP/3 is switched on after `join`. It never shuts
 * one, since that could cut off clients that nobody has thought of. The group is not ready until a person decides.
 */

import type { AgentConfig } from "../../config/agent-file.js";
import type { PortFence, PortRange } from "../../config/host-config.js";
import { formatRanges, namedPorts, rangeOf } from "../../config/ports.js";
import { PORT_UNFENCED } from "../../core/model/status/readiness.js";
import type { GroupFault } from "../host/preflight-checks.js";
import { hasSystemd } from "../host/systemd/systemctl.js";
import { KnownListeners } from "./known-listeners.js";
import type { Listener } from "./owners.js";
import { type HostPorts, unfencedOf } from "./service-ports.js";

/** So that the remedy fits into a fault's message. The other ports are named once these are dealt with. */
const PORTS_MAX = 4;
const LINE_MAX = 45;

type Host = HostPorts & Pick<AgentConfig, "file">;

export class UnfencedCheck {
  readonly #host: Host;
  readonly #listeners: KnownListeners;

  constructor(host: Host, listeners = new KnownListeners()) {
    this.#host = host;
    this.#listeners = listeners;
  }

  /** Rejects when inconclusive. */
  async faults(): Promise<GroupFault[]> {
    if (this.#host.groups.every(({ ports }) => ports === null)) return [];
    return unfencedFaults(this.#host, await this.#listeners.read());
  }
}

export function unfencedFaults(host: Host, listeners: readonly Listener[]): GroupFault[] {
  return host.groups.flatMap((resources) => {
    const { group, ports: fence } = resources;
    const all = unfencedOf(host, listeners, resources).sort((one, other) => one.port - other.port);
    const [first] = all;
    if (fence === null || first === undefined) return [];
    const own = all.filter(({ owner }) => owner === first.owner);
    const numbers = [...new Set(own.map(({ port }) => port))].slice(0, PORTS_MAX);
    const ports = own.filter(({ port }) => numbers.includes(port)).map(rangeOf);
    const owner = (first.owner ?? "a program").slice(0, 50);
    const reload = hasSystemd() ? "systemctl reload pointsman-agent" : "pointsman agent reload";
    const message = `${owner} listens on port ${formatRanges(ports)}, which stays open at a standby. Under groups.${group}.ports in ${host.file ?? "this agent's file"}, ${fencingLines(fence, ports)}, or if that is intended, ${lineWith("open", fence.open ?? [], ports)}; then \`${reload}\``;
    return { group, code: PORT_UNFENCED, message, blocks: false };
  });
}

/** What to write under `ports` so that these are fenced too. */
function fencingLines(fence: PortFence, more: readonly PortRange[]): string {
  const lines = (["tcp", "udp"] as const).flatMap((key) => {
    // These two keys take bare numbers.
    const of = (ranges: readonly PortRange[]): PortRange[] =>
      ranges.filter(({ protocol }) => protocol === key).map((one) => ({ ...one, protocol: "tcp" }));
    return of(more).length === 0 ? [] : lineWith(key, of(namedPorts(fence)), of(more));
  });
  return lines.join(" and ");
}

function lineWith(key: string, before: readonly PortRange[], more: readonly PortRange[]): string {
  const line = `${key}: [${formatRanges([...before, ...more])}]`;
  return line.length <= LINE_MAX ? `write \`${line}\`` : `add ${formatRanges(more)} to \`${key}\``;
}
