/** The sockets at which other hosts can reach a server here. It only reads /proc/net, so it is cheap to repeat. */
import { open, readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { Port } from "../../config/host-config.js";

export interface PublicSocket extends Port {
  readonly inode: string;
}

/** The state of a listening socket in /proc/net. */
const LISTENING = { tcp: "0A", udp: "07" } as const;
/** 127.0.0.0/8, ::1 and ::ffff:127.0.0.0/104, as a little-endian kernel prints them. */
const LOOPBACK = /^(?:(?:0{16}FFFF0000)?\w{6}7F|0{24}01000000)$/;
/** Clients of DHCP and DHCPv6. Fencing them would cost the host its address. */
const CLIENT_PORTS: readonly number[] = [68, 546];
/** A resolver sends each query from a random port, and has usually closed that socket after this time. Unit: ms. */
const QUERY_MS = 1000;

/** Reads a line of /proc/net/tcp, udp, tcp6 or udp6. Null: no other host can connect to it. */
export function socketIn(line: string, protocol: Port["protocol"]): PublicSocket | null {
  const [, local = "", , state, , , , , , inode = ""] = line.trim().split(/\s+/);
  const [address = "", port = ""] = local.split(":");
  const isPublic = state === LISTENING[protocol] && !LOOPBACK.test(address);
  return isPublic ? { protocol, port: Number.parseInt(port, 16), inode } : null;
}

/** Leaves out the UDP sockets of clients. `known`: an earlier result, whose sockets need no second look. */
export async function publicSockets(known: readonly PublicSocket[] = []): Promise<PublicSocket[]> {
  const tcp = await socketsOf("tcp");
  const range = await readFile("/proc/sys/net/ipv4/ip_local_port_range", "utf8").catch(() => "32768 60999");
  const [low = 0, high = 0] = range.trim().split(/\s+/).map(Number);
  const isPaired = ({ port }: Port): boolean => tcp.some((one) => one.port === port);
  const udp = (await socketsOf("udp")).filter(
    (one) => isPaired(one) || !((low <= one.port && one.port <= high) || CLIENT_PORTS.includes(one.port)),
  );
  const isIn = (all: readonly PublicSocket[]) => (one: PublicSocket) =>
    isPaired(one) || all.some(({ inode }) => inode === one.inode);
  if (udp.every(isIn(known))) return [...tcp, ...udp];
  await sleep(QUERY_MS);
  return [...tcp, ...udp.filter(isIn(await socketsOf("udp")))];
}

async function socketsOf(protocol: Port["protocol"]): Promise<PublicSocket[]> {
  const sockets: PublicSocket[] = [];
  for (const table of [protocol, `${protocol}6`]) {
    // A kernel without IPv6 has no such table.
    const file = await open(`/proc/net/${table}`).catch((error: NodeJS.ErrnoException) =>
      error.code === "ENOENT" ? null : Promise.reject(error),
    );
    try {
      for await (const line of file?.readLines() ?? []) {
        // The listeners come first, and a busy server has thousands of connections after them.
        if (protocol === "tcp" && /^ *\d+: \S+ \S+ (?!0A)/.test(line)) break;
        const socket = socketIn(line, protocol);
        if (socket !== null) sockets.push(socket);
      }
    } finally {
      await file?.close();
    }
  }
  return sockets;
}
