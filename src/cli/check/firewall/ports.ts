/** The ports of this host that other machines must reach, for an agent and for a witness. */
import { networkInterfaces } from "node:os";
import { plain } from "../../../agent/host/addresses/neighbours.js";
import { readRedirections } from "../../../agent/host/nftables/redirections.js";
import { databasePorts } from "../../../agent/listening/candidates.js";
import { isWeb } from "../../../agent/listening/service-ports.js";
import type { AgentConfig } from "../../../config/agent-file.js";
import type { GroupPorts } from "../../../config/endpoints.js";
import type { GroupResources } from "../../../config/host-config.js";
import { namedPorts } from "../../../config/ports.js";
import type { WitnessConfig } from "../../../core/model/config.js";
import { addressesOf } from "../../../io/net/addresses-of.js";
import { isLoopback } from "../../../io/tls/warnings.js";
import { parseAddress } from "../../../protocol/transport/address.js";
import type { Inbound } from "./rules.js";

const PEERS = "the witnesses and agents";

/** Takes the addresses at which it listens. Metrics and dashboard are left out: they may be closed on purpose. */
export async function witnessPorts({ peers, admin, dns }: WitnessConfig): Promise<Inbound[]> {
  const names = await listeningAt(dns ? [dns] : [], "resolvers");
  return [
    ...(await listeningAt(peers, PEERS)),
    ...(await listeningAt([admin], "commands and joining machines")),
    ...names.flatMap((one): Inbound[] => [one, { ...one, protocol: "udp" }]),
  ];
}

/** With the peer port of a witness on the same host. `checked`: what the witnesses have said about the groups. */
export async function agentPorts(config: AgentConfig, checked: readonly GroupPorts[]): Promise<Inbound[]> {
  const { listen, witnesses, groups, site } = config;
  // A container's published port is forwarded, so the rules for the host's own ports do not apply to it.
  const isRedirected = await readRedirections().catch(() => () => true);
  const services = await Promise.all(
    groups.map((group) => withSources(group, servicePorts(group, site, checked))),
  );
  return [
    ...(await listeningAt(listen === undefined ? [] : [listen], "the other agents")),
    ...(await listeningAt(
      witnesses.flatMap(({ addresses }) => addresses),
      PEERS,
    )),
    ...services.flat().filter((one) => !isRedirected(one)),
  ];
}

/** Only the web ports of a group with a database are opened to everybody: the operator names its other clients. */
export async function withSources({ database }: GroupResources, all: Inbound[]): Promise<Inbound[]> {
  if (database === undefined) return all;
  const hosts = Object.values<string | readonly string[]>(database.hosts).flat();
  const sources = (
    await Promise.all(hosts.map((one) => addressesOf(parseAddress(one, "hosts").host)))
  ).flat();
  return all.map((one) =>
    one.protocol === "tcp" && one.port === (one.lastPort ?? one.port) && !isWeb(one)
      ? { ...one, sources }
      : one,
  );
}

function servicePorts(resources: GroupResources, site: string, checked: readonly GroupPorts[]): Inbound[] {
  const { group, addresses, ports } = resources;
  const users = `the clients and checks of ${group}`;
  const probed = checked.filter((one) => one.group === group).flatMap((one) => one.ports);
  return [
    ...probed.flatMap(({ port, usesUdp, address = "" }): Inbound[] => {
      const moving = addresses.find((one) => plain(one.address) === plain(address));
      const device = moving?.interface ?? deviceOf(address);
      // A check may also go to a balancer, or to another host of the site.
      if (device === undefined) return [];
      // The traffic for an address on `lo` arrives elsewhere.
      return [{ protocol: usesUdp ? "udp" : "tcp", port, users, ...(device !== "lo" && { device }) }];
    }),
    // Nobody has said that clients need the assumed ports, so the firewall may block them on purpose.
    ...(ports === null ? [] : namedPorts(ports)).map(({ protocol, from, to }) => ({
      protocol,
      port: from,
      lastPort: to,
      users,
    })),
    ...databasePorts(resources, site).map(
      (port): Inbound => ({ protocol: "tcp", port, users: `the clients and standbys of ${group}` }),
    ),
  ];
}

/** Leaves out the addresses of other hosts, and those that no other host can reach. */
async function listeningAt(addresses: readonly string[], users: string): Promise<Inbound[]> {
  const found = addresses.map(async (address): Promise<Inbound[]> => {
    const { host, port } = parseAddress(address, "address");
    if (host === "0.0.0.0" || host === "::") return [{ protocol: "tcp", port, users }];
    const devices = (await addressesOf(host)).flatMap((one) => deviceOf(one) ?? []);
    return devices.map((device) => ({ protocol: "tcp", port, users, ...(device !== "lo" && { device }) }));
  });
  return (await Promise.all(found)).flat();
}

function deviceOf(address: string): string | undefined {
  if (address === "" || isLoopback(address)) return undefined;
  const [label] =
    Object.entries(networkInterfaces()).find(([, all]) =>
      all?.some((one) => plain(one.address) === plain(address)),
    ) ?? [];
  // An address may have a label, such as eth0:1.
  return label?.split(":")[0];
}
