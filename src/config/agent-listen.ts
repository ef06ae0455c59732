/** Checks an agent's `listen`: other agents must be able to dial it as written, even while the gate is shut. */
import { isIPv6 } from "node:net";
import { splitHostPort } from "../io/net/host-port.js";
import { type Finding, findingAt, showValue } from "../schema/problem.js";
import { plainHost } from "../schema/values.js";
import type { GroupResources } from "./host-config.js";

/** The usual port of `listen`. */
export const AGENT_PORT = 7404;

export function checkListen(listen: string, groups: readonly GroupResources[]): Finding[] {
  const found = splitHostPort(listen);
  if (typeof found === "string") return [];
  const path = ["listen"];
  const wrong = (code: Finding["code"], message: string, remedy: string): Finding[] => [
    findingAt(code, path, message, remedy, showValue(path, listen)),
  ];
  const host = canonical(found.host);
  const ownAddress = "Write this host's own address or name: the agents of the other sites connect to it.";
  if (host === "0.0.0.0" || host === "[::]") return wrong("invalid", "is a wildcard address", ownAddress);
  return groups.flatMap(({ group, addresses, ports }) => {
    const why = `of group ${group}, which is blocked while the site is not primary`;
    if (addresses.some(({ address }) => canonical(address) === host))
      return wrong("contradiction", `is an address ${why}`, ownAddress);
    const isGated = ports?.ports.some(
      ({ protocol, from, to }) => protocol === "tcp" && from <= found.port && found.port <= to,
    );
    if (isGated !== true) return [];
    return wrong("contradiction", `has a port ${why}`, "Choose a port outside the group's `ports.tcp`.");
  });
}

function canonical(host: string): string {
  return plainHost(isIPv6(host) ? `[${host}]` : host);
}
