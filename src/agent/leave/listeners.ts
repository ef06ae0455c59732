/** Which programs listen on which ports, for other hosts. It takes root to see every process. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { socketIn } from "../host/public-sockets.js";
import { hasSystemd, mustSucceed } from "../host/systemd/systemctl.js";
import { SHARED_UNIT } from "../listening/owners.js";

export interface Listener {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
  /** Such as "nginx (process 812)". */
  readonly process: string;
  /** Null: no service or socket of systemd stands for the program alone. */
  readonly unit: string | null;
}

export async function findListeners(): Promise<Listener[]> {
  const sockets = listeningSockets();
  const found = new Map<string, Listener>();
  // The lowest process that has a socket is usually the one that opened it.
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  for (const pid of pids.sort((a, b) => Number(a) - Number(b)))
    for (const file of attempt(() => readdirSync(`/proc/${pid}/fd`), [])) {
      const link = attempt(() => readlinkSync(`/proc/${pid}/fd/${file}`), "");
      const socket = sockets.get(link);
      if (socket === undefined || found.has(link)) continue;
      const name = attempt(() => readFileSync(`/proc/${pid}/comm`, "utf8").trim(), "a program");
      const unit = name === "systemd" && pid === "1" ? await socketUnit(socket.port) : serviceOf(pid);
      found.set(link, { ...socket, process: `${name} (process ${pid})`, unit });
    }
  return [...sockets].map(
    ([link, socket]) => found.get(link) ?? { ...socket, process: "the kernel or a container", unit: null },
  );
}

/** By what a link in /proc/PID/fd says. */
export function listeningSockets(): Map<string, Pick<Listener, "protocol" | "port">> {
  const sockets = new Map<string, Pick<Listener, "protocol" | "port">>();
  for (const protocol of ["tcp", "udp"] as const) {
    const ipv6 = attempt(() => readFileSync(`/proc/net/${protocol}6`, "utf8"), "");
    for (const line of (readFileSync(`/proc/net/${protocol}`, "utf8") + ipv6).split("\n")) {
      const socket = socketIn(line, protocol);
      if (socket !== null) sockets.set(`socket:[${socket.inode}]`, { protocol, port: socket.port });
    }
  }
  return sockets;
}

function serviceOf(pid: string): string | null {
  const groups = attempt(() => readFileSync(`/proc/${pid}/cgroup`, "utf8"), "");
  const unit = /^(?:0:|\d+:name=systemd):.*?\/([^/\n]+\.service)(?:\/|$)/m.exec(groups)?.[1];
  return unit === undefined || !hasSystemd() || SHARED_UNIT.test(unit) ? null : unit;
}

async function socketUnit(port: number): Promise<string | null> {
  const lines = await mustSucceed(["list-sockets", "--no-legend", "--full"]);
  return new RegExp(`^\\S*:${port}\\s+(\\S+\\.socket)`, "m").exec(lines)?.[1] ?? null;
}

/** Processes come and go while /proc is read. */
function attempt<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch {
    return otherwise;
  }
}
