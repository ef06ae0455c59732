/** The word `witnesses` in an agent's `ports.allow`, which stands for the witnesses' current addresses. */
import { isIP } from "node:net";
import { readHostPort } from "../io/net/host-port.js";
import type { GroupResources } from "./host-config.js";

export const WITNESSES = "witnesses";

type Witnesses = readonly { readonly addresses: readonly string[] }[];

/** Their IP addresses. Firewall rules cannot hold host names, so those are left out. */
export function witnessHosts(all: Witnesses): string[] {
  const hosts = all
    .flatMap(({ addresses }) => addresses.map((text) => readHostPort(text)))
    .flatMap((one) => (typeof one === "string" || isIP(one.host) === 0 ? [] : one.host.replace(/%.*/, "")));
  return [...new Set(hosts)].sort();
}

/** The groups with that word filled in. */
export function withWitnesses(groups: readonly GroupResources[], all: Witnesses): readonly GroupResources[] {
  const witnesses = witnessHosts(all);
  return groups.map((group) =>
    group.ports?.witnesses === undefined ? group : { ...group, ports: { ...group.ports, witnesses } },
  );
}
