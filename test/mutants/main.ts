/**
 * `npm run prove -- mutants`: plants each bug of the catalogue in a copy of the code and hunts it; prints a line for
 * each, one line of JSON at the end. Ends with 1 when one was not caught.
 *
 *   --only WORD      a mutant's number, a family's letter, or a word of what it is; several with commas
 *   --arena NAME     with commas: `system` (the simulator), `raft` (Raft alone), `written` (the tests of the core, for
 *                    what random runs did not find); else all
 *   --seeds N        at most so many runs for a mutant in an arena (default 300)
 *   --seconds N      at most so much processor time for a mutant in an arena (default 20)
 *   --enough N       findings that suffice for a mutant in an arena (default 3)
 *   --workers N      processes at once (default 2)
 *   --results FILE   what was found, one line for each mutant (default test/mutants/results.jsonl)
 *   --resume         goes on from what FILE has, and keeps it; without it FILE is not touched
 *   --recheck        like --resume, but first repeats what caught each mutant, and hunts anew where that fails
 *   --written WORD   of the written tests, only the files whose path contains WORD
 *   --table          prints what FILE has as a table in Markdown, and hunts nothing
 *   --sample         rechecks one mutant of each family (sample.ts) without touching FILE, for .ci/long
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { readOptions } from "../../sim/command-line.js";
import { ARENAS, type ArenaName } from "./arenas.js";
import { MUTANTS } from "./catalogue.js";
import { copyWith } from "./copy.js";
import { type Budget, Control, hunt, playSeed, playWritten } from "./hunter.js";
import { familyOf, type Mutant } from "./mutant.js";
import { blank, isCaught, isFound, medianRuns, type Result, readResults, writeResults } from "./results.js";
import { SAMPLE } from "./sample.js";
import { page } from "./table.js";
import type { Failed } from "./written.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const options = readOptions(import.meta.url, {
  only: { type: "string", default: "" },
  arena: { type: "string", default: "system,raft,written" },
  seeds: { type: "string", default: "300" },
  seconds: { type: "string", default: "20" },
  enough: { type: "string", default: "3" },
  workers: { type: "string", default: "2" },
  results: { type: "string", default: join(ROOT, "test/mutants/results.jsonl") },
  resume: { type: "boolean", default: false },
  recheck: { type: "boolean", default: false },
  written: { type: "string", default: "" },
  table: { type: "boolean", default: false },
  sample: { type: "boolean", default: false },
});

const budget: Budget = options.sample
  ? { runs: 300, seconds: 120, enough: 1 }
  : { runs: Number(options.seeds), seconds: Number(options.seconds), enough: Number(options.enough) };

const keepsResults = options.resume || options.recheck;
const filesOf = ({ edits }: Mutant): string[] => edits.map(({ file }) => file);

async function playScenario(mutant: Mutant, path: string): Promise<Failed | null> {
  const { scenario } = mutant;
  return scenario === undefined
    ? null
    : playWritten(path, filesOf(mutant), `${scenario.file}.`, scenario.name);
}

/** Repeats the run or the file of tests that caught the mutant, in its copy at `path`. */
async function isStillCaught(
  mutant: Mutant,
  path: string,
  known: Result,
  control: Control,
): Promise<boolean> {
  for (const arena of ["raft", "system"] as const)
    for (const { seed } of known.searches[arena].found) {
      const { found } = await control.withoutUnplanted(arena, await playSeed(path, arena, seed));
      if (found.length > 0) return true;
    }
  if (known.written == null) return false;
  // The name has no suffix, so it selects the file in every tier.
  const failed =
    (await playScenario(mutant, path)) ??
    (await playWritten(path, filesOf(mutant), `${known.written.file}.`));
  return failed !== null && (await control.passes(failed));
}

/** Goes on from `before` in the mutant's copy at `path`. */
async function huntAll(mutant: Mutant, path: string, before: Result, control: Control): Promise<Result> {
  const searches = { ...before.searches };
  const arenas = options.arena.split(",");
  const isRaft = filesOf(mutant).every((file) => file.startsWith("src/core/raft/"));
  for (const arena of arenas.filter(isArena)) {
    if ((arena === "raft" && !isRaft) || searches[arena].found.length >= budget.enough) continue;
    searches[arena] = await control.withoutUnplanted(
      arena,
      await hunt(path, arena, searches[arena], budget, mutant.needs),
    );
  }
  const result = { ...before, searches };
  if (!arenas.includes("written") || isCaught(result)) return result;
  const written =
    (await playScenario(mutant, path)) ?? (await playWritten(path, filesOf(mutant), options.written));
  if (written !== null && !(await control.passes(written))) return result;
  // That some files pass does not say that all do.
  return written === null && options.written !== "" ? result : { ...result, written };
}

async function judge(mutant: Mutant, known: Result, control: Control): Promise<Result> {
  const { path, remove } = copyWith(mutant.edits);
  try {
    if (!options.recheck && !options.sample) return await huntAll(mutant, path, known, control);
    if (await isStillCaught(mutant, path, known, control)) return known;
    return await huntAll(mutant, path, blank(mutant), control);
  } finally {
    remove();
  }
}

const isArena = (name: string): name is ArenaName => name in ARENAS;

function line({ id, what }: Mutant, result: Result): string {
  const told = (["system", "raft"] as const).flatMap((arena) => {
    const search = result.searches[arena];
    if (search.runs === 0) return [];
    const first = search.found[0];
    return first === undefined
      ? [`${arena}: not in ${search.runs}`]
      : [`${arena}: ${first.checker}, median ${medianRuns(search)} of ${search.runs}`];
  });
  if (result.written !== undefined)
    told.push(
      `written: ${result.written === null ? "all pass" : `${result.written.file}, ${result.written.name}`}`,
    );
  return `${isCaught(result) ? "caught  " : "SURVIVES"} ${id.padEnd(4)} ${what}\n              ${told.join("; ")}`;
}

function chosen(): readonly Mutant[] {
  if (options.sample) return MUTANTS.filter(({ id }) => SAMPLE.includes(id));
  if (options.only === "") return MUTANTS;
  const words = options.only.split(",");
  return MUTANTS.filter(({ id, what }) =>
    words.some((word) => id === word || familyOf(id) === word || (word.length > 3 && what.includes(word))),
  );
}

async function main(): Promise<void> {
  const file = options.results;
  const results = readResults(keepsResults || options.table || options.sample ? file : "", MUTANTS);
  if (options.table) {
    process.stdout.write(page(MUTANTS, results));
    return;
  }
  const mutants = chosen();
  const waiting = [...mutants];
  const control = new Control();
  const work = async (): Promise<void> => {
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const before = results.get(mutant.id);
      if (before === undefined) continue;
      const result = await judge(mutant, before, control);
      results.set(mutant.id, result);
      if (keepsResults) writeResults(file, results.values());
      process.stdout.write(`${line(mutant, result)}\n`);
    }
  };
  try {
    await Promise.all(Array.from({ length: Number(options.workers) }, work));
  } finally {
    control.remove();
  }
  const survivors = mutants.filter(({ id }) => {
    const result = results.get(id);
    return result === undefined || !isCaught(result);
  });
  const summary = {
    mutants: mutants.length,
    caught: mutants.length - survivors.length,
    byRandomRuns: mutants.flatMap(({ id }) => results.get(id) ?? []).filter(isFound).length,
    survivors: survivors.map(({ id }) => id),
    unplanted: Object.fromEntries([...control.unplanted].map(([run, { checker }]) => [run, checker])),
  };
  process.stdout.write(`${JSON.stringify(summary)}\n`);
  if (survivors.length + control.unplanted.size > 0) process.exitCode = 1;
}

await main();
