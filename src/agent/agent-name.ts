/**
 * Two agents of one name on one host would undo each other's gates. So the name is claimed with an abstract socket,
 * which disappears with the process and has the same scope as the gate: one network namespace.
 */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { listedName, pathOf } from "./host/name-socket.js";

/** How often a successor looks whether the name is free. Unit: ms. */
const POLL_MS = 2;

/** The process that has claimed a name. */
export interface NameHolder {
  readonly pid: number;
  /** False once it has given the name up, or has ended. */
  readonly holds: () => boolean;
}

/** Returns the function that releases the name. Rejects with `agent_running` if it is taken after `timeoutMs`. */
export async function claimName(name: string, timeoutMs = 0): Promise<() => void> {
  const endMs = performance.now() + timeoutMs;
  for (;;) {
    const release = await tryName(name);
    if (release !== null) return release;
    if (performance.now() >= endMs) break;
    await sleep(POLL_MS);
  }
  const message = `an agent ${name} is running on this host already: stop it, or give this one another name (\`agent\` in its file)`;
  throw Object.assign(new Error(message), { code: "agent_running" });
}

/** Resolves when the holder has given its name up. */
export async function released({ holds }: NameHolder): Promise<void> {
  while (holds()) await sleep(POLL_MS);
}

/**
 * The `pointsman agent` process that has this name; null if there is none. The kernel is asked, because
 * a pid file may be stale and a signal would end whatever has that pid now. An agent inside a witness does not count.
 */
export function findHolder(name: string): NameHolder | null {
  const sockets = socketsOf(name);
  for (const pid of attempt(() => readdirSync("/proc"), []).filter((entry) => /^\d+$/.test(entry))) {
    const words = attempt(() => readFileSync(`/proc/${pid}/cmdline`, "utf8"), "").split("\0");
    if (words.find((word) => word === "agent" || word === "run") !== "agent") continue;
    for (const file of attempt(() => readdirSync(`/proc/${pid}/fd`), [])) {
      const holds = (): boolean => sockets.has(attempt(() => readlinkSync(`/proc/${pid}/fd/${file}`), ""));
      if (holds()) return { pid: Number(pid), holds };
    }
  }
  return null;
}

/** Whether an agent of this name runs, also inside a witness. Claiming the name to find out could make a start fail. */
export function isClaimed(name: string): boolean {
  return socketsOf(name).size > 0;
}

/** As the links in /proc/PID/fd name them. */
function socketsOf(name: string): ReadonlySet<string> {
  const shown = listedName(name);
  return new Set(
    attempt(() => readFileSync("/proc/net/unix", "utf8"), "")
      .split("\n")
      .map((line) => line.trim().split(/\s+/))
      .filter(([, , , , , , , path = ""]) => path === shown)
      .map(([, , , , , , inode]) => `socket:[${inode}]`),
  );
}

function tryName(name: string): Promise<(() => void) | null> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.unref();
    server.once("error", ({ code }: NodeJS.ErrnoException) =>
      resolve(code === "EADDRINUSE" ? null : () => undefined),
    );
    server.listen({ path: pathOf(name) }, () => resolve(() => server.close()));
  });
}

/** Processes come and go while /proc is read. */
function attempt<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch {
    return otherwise;
  }
}
