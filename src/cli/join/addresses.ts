/** The addresses of a joining machine. */
import { once } from "node:events";
import { BlockList, createServer, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import type { WitnessConfig } from "../../core/model/config.js";
import { addressesOf } from "../../io/net/addresses-of.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { isLoopback } from "../../io/tls/warnings.js";
import { parseAddress } from "../../protocol/transport/address.js";
import { measureConnectRtt } from "../check/round-trip.js";
import type { Offer } from "./messages.js";

export const ADMIN_PORT = 7401;

export function hostOf(address = ""): string {
  return parseAddress(address, "address").host;
}

/** The witness with the same ports at `host`; unchanged if it is there already. */
export function movedTo(model: WitnessConfig, host: string): WitnessConfig {
  const { id, site, peers, admin, dns, metrics, dashboard } = model;
  if (peers.some((peer) => hostOf(peer) === host)) return model;
  const move = (address = ""): string => formatHostPort({ ...parseAddress(address, "address"), host });
  // A server that was kept off the network must not appear on it.
  const isShared = (address?: string): boolean =>
    address !== undefined && (isLoopback(host) || !isLoopback(hostOf(address)));
  return {
    id,
    site,
    peers: [move(peers[0])],
    admin: move(admin),
    dns: dns && move(dns),
    ...(isShared(metrics) && { metrics: move(metrics) }),
    ...(isShared(dashboard) && { dashboard: move(dashboard) }),
  };
}

/** Its entry in a configuration file. */
export function entryOf({ site, peers, admin, dns, metrics, dashboard }: WitnessConfig): object {
  const peer = peers.length === 1 ? peers[0] : peers;
  return { site: site ?? undefined, peer, admin, dns: dns ?? undefined, metrics, dashboard };
}

/** The error code of an attempt to listen there; null: it works. */
export async function listenFault(host: string, port: number): Promise<string | null> {
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen(port, host), "listening");
    return null;
  } catch (error) {
    return String((error as NodeJS.ErrnoException).code);
  } finally {
    server.close();
  }
}

/** Those of the hosts that mean this machine. */
export async function ownHosts(hosts: readonly string[]): Promise<string[]> {
  // Not by listening: a host with a balancer often may listen at any address.
  const familyOf = (address: string): "ipv4" | "ipv6" => (isIPv6(address) ? "ipv6" : "ipv4");
  const own = new BlockList();
  for (const { address } of Object.values(networkInterfaces()).flatMap((all) => all ?? []))
    own.addAddress(address, familyOf(address));
  const found = await Promise.all(hosts.map(addressesOf));
  return hosts.filter((_, at) => found[at]?.some((one) => isLoopback(one) || own.check(one, familyOf(one))));
}

/** One line for each running witness that this machine cannot reach. */
export async function unreachableWitnesses({ witnesses }: Offer): Promise<string[]> {
  const lines = witnesses
    .filter(({ isUp }) => isUp)
    .map(async ({ id, peers }) => {
      const results = await Promise.all(peers.map((peer) => measureConnectRtt(peer)));
      const problems = results.flatMap((one) => (typeof one === "number" ? [] : one.problem));
      return problems.length < peers.length
        ? []
        : `this machine cannot reach ${id} at ${peers.join(" or ")} (${problems[0]}): is that port open to it?`;
    });
  return (await Promise.all(lines)).flat();
}
