/**
 * While a shutdown waits for the agent, every stop job waits too, so a `systemctl stop` of the agent or of a hook would
 * never return. This finds such commands, and repeats them in a way that ignores the order of units.
 */
import { readdir, readFile, stat } from "node:fs/promises";
import { basename } from "node:path";
import { SHUTDOWN_WAIT_MS } from "../../core/agent/shutdown.js";
import { systemctl } from "./systemctl.js";

const ELSEWHERE = /^(-H|-M|--host|--machine|--user)/;

/** The units that a command line stops on this host, in its order. */
export function unitsStoppedBy([program = "", ...args]: readonly string[]): readonly string[] {
  if (basename(program) !== "systemctl" || args.some((arg) => ELSEWHERE.test(arg))) return [];
  if (args.some((arg) => arg.includes("ignore-dependencies"))) return [];
  const [verb, ...units] = args.filter((arg) => arg !== "" && !arg.startsWith("-"));
  return verb === "stop" ? units : [];
}

export class WaitingStops {
  readonly #hurried = new Set<string>();
  #isLooking = false;

  /** Never rejects. */
  async hurry(): Promise<void> {
    if (this.#isLooking) return;
    this.#isLooking = true;
    const names = await readdir("/proc").catch(() => []);
    const pids = names.filter((name) => /^\d+$/.test(name) && !this.#hurried.has(name));
    // A process may end at any moment.
    await Promise.all(pids.map((pid) => this.#look(pid).catch(() => undefined)));
    this.#isLooking = false;
  }

  async #look(pid: string): Promise<void> {
    // Reading a command line can hang on a process that is short of memory, unlike reading its name.
    if ((await readFile(`/proc/${pid}/comm`, "utf8")) !== "systemctl\n") return;
    if ((await stat(`/proc/${pid}`)).uid !== 0) return;
    const units = unitsStoppedBy((await readFile(`/proc/${pid}/cmdline`, "utf8")).split("\0"));
    if (units.length === 0) return;
    this.#hurried.add(pid);
    void stopInTurn(units);
  }
}

async function stopInTurn(units: readonly string[]): Promise<void> {
  for (const unit of units)
    await systemctl(["stop", "--job-mode=ignore-dependencies", "--", unit], SHUTDOWN_WAIT_MS);
}
