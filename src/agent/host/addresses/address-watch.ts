/**
 * Reports at once that an address has left its interface.
 *
 * NetworkManager and systemd-networkd remove every address that they do not know when they configure an interface
 * again. The next renewal would add ours back, but clients would wait until then.
 *
 * One `ip monitor` serves all groups, and runs only while an address is watched. If the agent is killed, it ends when
 * it next writes, at the latest when that address expires. It is only a shortcut, so its failures are ignored.
 */
import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import type { VirtualAddress } from "../../../config/host-config.js";
import { baseEnvironment } from "../../../io/exec/run-command.js";
import { plain } from "./neighbours.js";

const DELETED = /^Deleted \d+: \S+\s+inet6? ([\da-f.:]+)/gm;
/** No line of `ip` is longer. Unit: characters. */
const LINE_MAX = 1000;

const watches = new Map<() => void, readonly string[]>();
let monitor: ChildProcess | null = null;

/** `onRemoved` is also called when the agent itself removes one. Returns a function that ends the watch. */
export function watchRemoval(addresses: readonly VirtualAddress[], onRemoved: () => void): () => void {
  if (addresses.length === 0) return () => undefined;
  watches.set(
    onRemoved,
    addresses.map(({ address }) => plain(address)),
  );
  monitor ??= startMonitor();
  return () => {
    watches.delete(onRemoved);
    if (watches.size > 0) return;
    // Without a pid it has not started, and the signal would go elsewhere.
    if (monitor?.pid !== undefined) monitor.kill("SIGKILL");
    monitor = null;
  };
}

function startMonitor(): ChildProcess | null {
  try {
    const child = spawn("ip", ["-oneline", "monitor", "address"], {
      env: baseEnvironment({ LC_ALL: "C" }),
      stdio: ["ignore", "pipe", "ignore"],
    });
    let rest = "";
    child.on("error", () => {}).unref();
    (child.stdout as Socket).unref().on("error", () => {});
    child.stdout.setEncoding("utf8").on("data", (chunk: string) => {
      const text = rest + chunk;
      const end = text.lastIndexOf("\n") + 1;
      rest = text.slice(end, end + LINE_MAX);
      const removed = new Set([...text.slice(0, end).matchAll(DELETED)].map(([, address]) => plain(address)));
      if (removed.size === 0) return;
      for (const [onRemoved, addresses] of watches)
        if (addresses.some((one) => removed.has(one))) onRemoved();
    });
    return child;
  } catch {
    return null;
  }
}
