/**
 * Counts the sessions that a drained nginx still has with some servers. Only the kernel knows them.
 *
 * The drain's reload leaves them all with old workers, which close their idle keepalive connections at once.
 * Whatever a new worker has open belongs to another upstream.
 */
import { isIPv6 } from "node:net";
import { endianness } from "node:os";
import { ipv6Hex } from "../../../core/base/ipv6.js";
import { Deadline } from "../../../io/net/deadline.js";
import type { Server, Sessions } from "../contract.js";
import { readText, runBalancerTool } from "../tools.js";
import { batched } from "./batches.js";
import { oldWorkersOf, type Worker } from "./processes.js";

/** A witness waits only briefly for a drain's last count. Unit: ms. */
const LIST_MS = 300;
const ESTABLISHED = "01";
/** For each directory, prints "worker" and then "[INODE]" lines. A file may be closed meanwhile, which is no error. */
const LIST_SOCKETS = `ls -ln "$@" 2>/dev/null | sed -n 's/.* socket://p; s/^total .*/worker/p'`;

interface Connections {
  readonly remotes: readonly string[];
  /** Why those of other programs may be among them, and the remedy. */
  readonly warning: string | null;
}

const connectionsShared = batched<string, Connections>(([pidFile]) => connectionsOf(pidFile));

export async function countSessions(pidFile: string, servers: readonly Server[]): Promise<Sessions> {
  const wanted = new Set(servers.map(kernelAddress));
  const { remotes, warning } = await connectionsShared(pidFile, pidFile);
  const count = remotes.filter((remote) => wanted.has(remote)).length;
  if (count === 0 || warning === null) return { count };
  return { count, warning: `the agent cannot tell which connections are nginx's, and counts ${warning}` };
}

async function connectionsOf(pidFile: string): Promise<Connections> {
  const workers = await oldWorkersOf(pidFile).catch(() => null);
  if (workers?.length === 0) return { remotes: [], warning: null };
  const [inodes, ...tables] = await Promise.all([
    workers && socketsOf(workers),
    readText("/proc/net/tcp"),
    readText("/proc/net/tcp6"),
  ]);
  const remotes = tables
    .join("")
    .split("\n")
    .flatMap((line) => {
      const [, , remote = "", state, , , , uid, , inode = ""] = line.trim().split(/ +/);
      const isOwn = inodes?.has(inode) ?? workers?.some(({ user }) => user.uid === Number(uid)) ?? true;
      return state === ESTABLISHED && isOwn ? [remote] : [];
    });
  if (workers === null) return { remotes, warning: "all of this host: check that nginx runs, and `pidFile`" };
  return {
    remotes,
    warning: inodes === null ? "all of its user: if that persists, give the agent CAP_SYS_PTRACE" : null,
  };
}

/** The inodes of their sockets; null: unknown. */
async function socketsOf(workers: readonly Worker[]): Promise<Set<string> | null> {
  const command = ["sh", "-c", LIST_SOCKETS, "sh", ...workers.map(({ pid }) => `/proc/${pid}/fd`)];
  const deadline = Deadline.in(LIST_MS);
  // Without CAP_SYS_PTRACE, even root may not see another user's open files.
  for (const user of [workers[0]?.user, undefined]) {
    const listed = await runBalancerTool(command, { user, timeoutMs: deadline.leftMs }).catch(() => null);
    // Every worker has a socket to its master, so one that shows none could not be read.
    if (listed?.match(/worker\n\[/g)?.length === workers.length) return new Set(listed.match(/\d+/g));
  }
  return null;
}

/** As /proc/net/tcp writes an address: words of 32 bits in the machine's byte order, then the port. */
function kernelAddress({ host, port }: Server): string {
  const bytes = isIPv6(host) ? Buffer.from(ipv6Hex(host), "hex") : Buffer.from(host.split(".").map(Number));
  if (endianness() === "LE") bytes.swap32();
  return `${bytes.toString("hex")}:${port.toString(16).padStart(4, "0")}`.toUpperCase();
}
