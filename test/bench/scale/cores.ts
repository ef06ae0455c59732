/**
 * Keeps one core for the leader's main thread, as on a machine that has a core to spare. Here the other witnesses, the
 * services, the viewers and V8's background threads would interrupt it, and their time would count as its own.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { WITNESSES } from "../../e2e/harness/document.js";
import type { Scene } from "./scene.js";

export class Cores {
  readonly #own: bigint;
  readonly #shared: bigint;

  /** Takes one core from this process, and from all that it starts later. Throws if it has only one. */
  constructor() {
    const mask = /^Cpus_allowed:\s+(\S+)/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0";
    const all = BigInt(`0x${mask.replaceAll(",", "")}`);
    this.#shared = all & (all - 1n);
    this.#own = all ^ this.#shared;
    if (this.#shared === 0n) throw new Error("--own-core needs at least two cores");
    allow(process.pid, this.#shared, "--all-tasks");
  }

  /** From now on only the main thread of this witness runs on that core. */
  giveTo(witness: string, { cluster }: Scene): void {
    for (const id of WITNESSES.filter((one) => cluster.isRunning(one)))
      allow(cluster.pid(id), id === witness ? this.#own : this.#shared);
  }
}

function allow(pid: number, mask: bigint, ...flags: string[]): void {
  execFileSync("taskset", [...flags, "--pid", mask.toString(16), String(pid)]);
}
