/**
 * While a shutdown waits for the agent, every stop job waits too, so a `systemctl stop` of the agent or of a hook would
 * never return. This finds such commands, and repeats them in a way that ignores the order of units.
 */
import { readdir, readFile, stat } from "node:fs/promises";
import { basename } from "node:path";
import { SHUTDOWN_WAIT_MS } from "../../../core/agent/shutdown.js";
import { namesIn, showUnits, systemctl } from "./systemctl.js";

const ELSEWHERE = /^(-H|-M|--host|--machine|--user)/;

/** The units that a command line stops on this host, in its order. */
export function unitsStoppedBy([program = "", ...args]: readonly string[]): readonly string[] {
  if (basename(program) !== "systemctl" || args.some((arg) => ELSEWHERE.test(arg))) return [];
  if (args.some((arg) => arg.includes("ignore-dependencies"))) return [];
  const [verb, ...units] = args.filter((arg) => arg !== "" && !arg.startsWith("-"));
  return verb === "stop" ? units : [];
}

export class WaitingStops {
  /** The commands that were repeated, and all that is older than the shutdown: a host may have thousands. */
  readonly #done = new Set<string>();
  #isLooking = false;

  /** Never rejects. */
  async hurry(): Promise<void> {
    if (this.#isLooking) return;
    this.#isLooking = true;
    const names = await readdir("/proc").catch(() => []);
    const pids = names.filter((name) => /^\d+$/.test(name) && !this.#done.has(name));
    if (this.#done.size === 0) for (const pid of pids) this.#done.add(pid);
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
    this.#done.add(pid);
    void stopInTurn(units);
  }
}

/** Like an ordinary stop, it first stops what depends on each unit. A lease stops its own units, in their order. */
async function stopInTurn(units: readonly string[], seen = new Set<string>()): Promise<void> {
  for (const name of units) {
    if (seen.has(name)) continue;
    seen.add(name);
    const [unit] = name.startsWith("pointsman-lease@") ? [] : await showUnits([name]).catch(() => []);
    const dependents = unit ? namesIn(`${unit.RequiredBy} ${unit.BoundBy} ${unit.ConsistsOf}`) : [];
    await stopInTurn(dependents, seen);
    await systemctl(["stop", "--job-mode=ignore-dependencies", "--", name], SHUTDOWN_WAIT_MS);
  }
}
