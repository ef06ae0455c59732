/**
 * What the kernel would do with a client's connection: which sockets listen.
 *
 * It asks `ss`, because /proc/net hides whether an IPv6 wildcard also takes IPv4, and lists every connection.
 */
import { isIPv6 } from "node:net";
import type { Port } from "../../config/ports.js";
import { plain } from "../host/addresses/neighbours.js";
import { outputOf } from "../host/tools.js";

export type { Port };

/** A port at one address. */
export interface Destination extends Port {
  readonly address: string;
}

/** Its `address` may be a wildcard: `0.0.0.0`, `::` for IPv6 alone, or `*` for both. */
export interface BoundSocket extends Destination {
  /** The name of its process, or else of its unit. Absent: not asked for, or not visible to this process. */
  readonly program?: string;
}

export function keyOf({ protocol, address, port }: Destination): string {
  return `${protocol} ${address} ${port}`;
}

/** Null: `ss` does not work. `withPrograms` makes it search every process. Rejects if it is too slow. */
export async function boundSockets(withPrograms = false): Promise<BoundSocket[] | null> {
  const listing = await outputOf("ss", [withPrograms ? "-lntuep" : "-lntu"]);
  return listing === null ? null : readSockets(listing);
}

export function readSockets(listing: string): BoundSocket[] {
  return listing.split("\n").flatMap((line) => {
    const [protocol, , , , local = ""] = line.split(/\s+/);
    const [, host, port] = /^(.+):(\d+)$/.exec(local) ?? [];
    if (host === undefined || (protocol !== "tcp" && protocol !== "udp")) return [];
    // An old `ss` writes no brackets, and does not say whether its `::` also takes IPv4.
    const address = host === "::" ? "*" : host.replace(/[[\]]|%.*/g, "").replace(/^::ffff:(?=.*\.)/, "");
    // Without CAP_SYS_PTRACE, as in the agent's unit, other processes' sockets show only their control group.
    const program =
      /users:\(\("([^"]+)"/.exec(line)?.[1] ??
      /cgroup:\S*\/(\S+\.(?:service|socket))(?:\s|$)/.exec(line)?.[1];
    return { protocol, port: Number(port), address, ...(program !== undefined && { program }) };
  });
}

export function socketsAt({ protocol, port }: Port, sockets: readonly BoundSocket[]): BoundSocket[] {
  return sockets.filter((one) => one.port === port && one.protocol === protocol);
}

/** Whether the port has sockets, but none would get the connections to that address if the host had it. */
export function isMissed(to: Destination, sockets: readonly BoundSocket[]): boolean {
  const accepting = ["*", isIPv6(to.address) ? "::" : "0.0.0.0", to.address].map(plain);
  const own = socketsAt(to, sockets);
  return own.length > 0 && !own.some(({ address }) => accepting.includes(plain(address)));
}
