/** The planted bugs and who found each, as a page in Markdown. */
import type { Found } from "./arenas.js";
import { FAMILIES, familyOf, type Mutant } from "./mutant.js";
import { isCaught, isFound, medianMs, medianRuns, type Result, type Search } from "./results.js";

const INTRODUCTION = `# Planted bugs

- **whole system**: real witnesses in the simulator; seeds until a promise breaks and virtual time within that run, medians of up to three findings
- **Raft alone**: random histories under an observer that sees every member
- **written test**: the first of the core's own tests that fails, played only for what random runs did not find`;

/** The page; `results` has one for each mutant. */
export function page(mutants: readonly Mutant[], results: ReadonlyMap<string, Result>): string {
  const caught = mutants.filter(({ id }) => isKnown(results.get(id)));
  const found = caught.flatMap(({ id }) => results.get(id) ?? []).filter(isFound);
  const open = mutants.filter(({ id }) => !isKnown(results.get(id)));
  const parts = [
    `${INTRODUCTION}\n\n**${caught.length} of ${mutants.length} caught**, ${found.length} of them by random runs.${open.length === 0 ? "" : ` Not caught yet: ${open.map(({ id }) => id).join(", ")}.`}`,
  ];
  for (const [letter, name] of Object.entries(FAMILIES)) {
    const rows = mutants
      .filter(({ id }) => familyOf(id) === letter)
      .map((mutant) => row(mutant, results.get(mutant.id)));
    if (rows.length === 0) continue;
    parts.push(
      `## ${letter}. ${name}\n\n| | planted bug | who had it | whole system | Raft alone | written test |\n|---|---|---|---|---|---|\n${rows.join("\n")}`,
    );
  }
  return `${parts.join("\n\n")}\n`;
}

function isKnown(result: Result | undefined): boolean {
  return result !== undefined && isCaught(result);
}

function row({ id, what, from, breaks }: Mutant, result: Result | undefined): string {
  const system = result === undefined ? "" : cell(result.searches.system, "seed");
  const raft = result === undefined ? "" : cell(result.searches.raft, "history");
  const own = from === "own" ? "" : from;
  const failed = result?.written ?? null;
  const written = failed === null ? "" : `${failed.file}: ${failed.name}`;
  return `| ${id} | ${[`${what} (${breaks})`, own, system, raft, written].map(inCell).join(" | ")} |`;
}

function cell(search: Search, unit: "seed" | "history"): string {
  const runs = medianRuns(search);
  if (search.runs === 0) return "–";
  const units = (count: number): string =>
    count === 1 ? `1 ${unit}` : `${count} ${unit === "seed" ? "seeds" : "histories"}`;
  if (runs === null) return `not in ${units(search.runs)}`;
  const ms = medianMs(search) ?? 0;
  const time = ms > 0 ? `, ${(ms / 1000).toFixed(1)} s` : "";
  return `${checkers(search.found)}: ${units(runs)}${time}`;
}

function checkers(found: readonly Found[]): string {
  return [...new Set(found.map(({ checker }) => checker))].join(", ");
}

const inCell = (text: string): string => text.replaceAll("|", "\\|");
