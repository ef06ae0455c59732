/**
 * Reports at once that a table has been deleted, as by a restart of the firewall.
 *
 * It is only a shortcut, because the gate also checks its table every second. So its failures are ignored.
 */
import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { baseEnvironment } from "../../../io/exec/run-command.js";

/** `nft` would outlive a killed agent, so a shell ends it when its own input ends. */
const SCRIPT = "nft monitor destroy tables & exec >&-; read -r _; kill $!";

export class TableWatch {
  readonly #onDeleted: () => void;
  #monitor: ChildProcess | null = null;

  /** `onDeleted` is called for any table, also when the agent itself deletes one. */
  constructor(onDeleted: () => void) {
    this.#onDeleted = onDeleted;
  }

  /** Does nothing while it runs. */
  start(): void {
    if (this.#monitor !== null) return;
    try {
      const monitor = spawn("/bin/sh", ["-c", SCRIPT], {
        env: baseEnvironment({ LC_ALL: "C" }),
        stdio: ["pipe", "pipe", "ignore"],
      });
      monitor.on("error", () => {}).unref();
      for (const pipe of [monitor.stdin, monitor.stdout]) (pipe as Socket).unref().on("error", () => {});
      monitor.stdout.on("data", () => this.#monitor === monitor && this.#onDeleted());
      monitor.stdout.on("close", () => this.#monitor === monitor && this.stop());
      this.#monitor = monitor;
    } catch {
      // The next start tries again.
    }
  }

  stop(): void {
    this.#monitor?.stdin?.destroy();
    this.#monitor = null;
  }
}
