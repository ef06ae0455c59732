/**
 * Hunts one mutant: runs from the copy of the code that contains it (copy.ts), in a process of its own, since a bug
 * may well be an endless loop. Plays run after run and says on each line of its output what it found.
 *
 * Arguments: arena, first seed, how many seeds at most, how many seconds of processor time, how many findings suffice,
 * and what a simulated cluster needs to have (mutant.ts).
 */
import type { Plan } from "../../sim/fault-plan.js";
import { drawPlan } from "../../sim/random-plan.js";
import { ARENAS, type ArenaName, type Found } from "./arenas.js";

/** One line of output, after each run. */
export interface Told {
  readonly seed: number;
  readonly found: Found | null;
}

const [arena = "", first = "1", seeds = "1", seconds = "1", enough = "1", needs = ""] = process.argv.slice(2);
const play = ARENAS[arena as ArenaName];
const hasNeeded = ({ cluster, faults, ending }: Plan): boolean =>
  needs in cluster || [...faults, ending].some(({ kind }) => kind === needs);
let left = Number(enough);
for (let seed = Number(first); seed < Number(first) + Number(seeds) && left > 0; seed++) {
  const found = needs === "" || hasNeeded(drawPlan(seed)) ? play(seed) : null;
  if (found !== null) left--;
  const told: Told = { seed, found: found === null ? null : { ...found, what: found.what.slice(0, 300) } };
  process.stdout.write(`${JSON.stringify(told)}\n`);
  const { user, system } = process.cpuUsage();
  if (user + system > Number(seconds) * 1e6) break;
}
