/**
 * Sends hunts (hunt.ts) after mutants, and tells whether what they find is the mutant's doing: the same run must be
 * clean with the code as it is. Where it is not, the simulator has found a bug that nobody planted.
 */
import { spawn } from "node:child_process";
import { getPriority, setPriority } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { cpuMsOfProcess } from "../support/cpu-time.js";
import type { ArenaName, Found } from "./arenas.js";
import { copyWith } from "./copy.js";
import type { Told } from "./hunt.js";
import type { Search } from "./results.js";
import type { Failed } from "./written.js";

export interface Budget {
  /** At most so many runs. */
  readonly runs: number;
  /** Of processor time. */
  readonly seconds: number;
  /** So many findings suffice. */
  readonly enough: number;
}

/** A run that takes more CPU time is an endless loop: no run of sound code takes a tenth of that. */
const ENDLESS_MS = 180_000;
/** Hunts longer than this are for idle machines. Unit: s. */
const SHORT_SECONDS = 20;

/** Never raises the priority: the hunt may already run at a lower one. */
function lowerPriority(pid: number | undefined, priority: number): void {
  if (pid !== undefined && priority > getPriority()) setPriority(pid, priority);
}

/** Plays on in the copy at `path` from where `before` stopped. */
export function hunt(
  path: string,
  arena: ArenaName,
  before: Search,
  budget: Budget,
  needs = "",
): Promise<Search> {
  const { runs: most, seconds, enough } = budget;
  const args = [arena, before.runs + 1, most, seconds, enough - before.found.length, needs].map(String);
  const child = spawn(process.execPath, [join(path, "test/mutants/hunt.js"), ...args], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  lowerPriority(child.pid, seconds > SHORT_SECONDS ? 15 : 5);
  const found: Found[] = [...before.found];
  let { runs } = before;
  let isEndless = false;
  let runBeganMs = 0;
  const timer = setInterval(() => {
    const runMs = cpuMsOfProcess(child.pid) - runBeganMs;
    // The time of a process that has just ended is unknown.
    if (Number.isFinite(runMs) && runMs > ENDLESS_MS) isEndless = child.kill("SIGKILL");
  }, 1000);
  createInterface({ input: child.stdout }).on("line", (line) => {
    const told = JSON.parse(line) as Told;
    runs = told.seed;
    if (told.found !== null) found.push(told.found);
    runBeganMs = cpuMsOfProcess(child.pid);
  });
  return new Promise((resolve, reject) => {
    child.on("close", (code) => {
      clearInterval(timer);
      if (isEndless) {
        runs++;
        found.push({ seed: runs, checker: "I20 NoThrow", what: "the run does not end", atMs: 0 });
      } else if (code !== 0) return reject(new Error(`${path}: the hunt ended with exit code ${code}`));
      resolve({ runs, found });
    });
  });
}

/** Plays one run in the copy at `path`. */
export function playSeed(path: string, arena: ArenaName, seed: number): Promise<Search> {
  return hunt(path, arena, { runs: seed - 1, found: [] }, { runs: 1, seconds: 1, enough: 1 });
}

/** Plays the written tests whose path has `word` and whose name has `name`, in a copy with those files changed. */
export async function playWritten(
  path: string,
  files: readonly string[],
  word: string,
  name = "",
): Promise<Failed | null> {
  const child = spawn(process.execPath, [join(path, "test/mutants/written.js"), word, name, ...files], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  lowerPriority(child.pid, 5);
  return JSON.parse(await text(child.stdout)) as Failed | null;
}

/** The code as it is, to compare with. */
export class Control {
  readonly #copy = copyWith([]);
  readonly #known = new Map<string, Promise<Search>>();
  /** What it trips on without a mutant. */
  readonly unplanted = new Map<string, Pick<Found, "checker">>();

  /** The findings of a search that are the mutant's doing. */
  async withoutUnplanted(arena: ArenaName, search: Search): Promise<Search> {
    const found: Found[] = [];
    for (const one of search.found) if (await this.#isClean(arena, one.seed)) found.push(one);
    return { runs: search.runs, found };
  }

  /** Whether the written test passes without a mutant. One that fails anyway proves nothing. */
  async passes({ file, name }: Failed): Promise<boolean> {
    const pattern = name.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
    const failed = await playWritten(this.#copy.path, [], `${file}.`, `^${pattern}$`);
    if (failed !== null) this.unplanted.set(`written ${file}`, { checker: failed.name });
    return failed === null;
  }

  async #isClean(arena: ArenaName, seed: number): Promise<boolean> {
    const key = `${arena} ${seed}`;
    const played = this.#known.get(key) ?? playSeed(this.#copy.path, arena, seed);
    this.#known.set(key, played);
    const [found] = (await played).found;
    if (found !== undefined) this.unplanted.set(key, found);
    return found === undefined;
  }

  remove(): void {
    this.#copy.remove();
  }
}
