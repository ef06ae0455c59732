/** The results of the contestants, as a table and as JSON. */
import { CASES, type Case, type Round } from "./turns.js";

export interface Result {
  readonly setting: string;
  readonly name: Case;
  readonly contestant: string;
  readonly rounds: readonly Round[];
}

const PHASES = ["detect", "agree", "fence", "open"] as const;

export function median(numbers: readonly number[]): number | null {
  const sorted = [...numbers].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle];
  if (upper === undefined) return null;
  return sorted.length % 2 === 1 ? upper : Math.round(((sorted[middle - 1] ?? upper) + upper) / 2);
}

/** One result for each setting, case and contestant, in that order. */
export function merged(results: readonly Result[]): Result[] {
  const byKey = new Map<string, Result>();
  for (const one of results) {
    const key = `${one.setting} ${one.name} ${one.contestant}`;
    byKey.set(key, { ...one, rounds: [...(byKey.get(key)?.rounds ?? []), ...one.rounds] });
  }
  const rank = ({ setting, name }: Result): number =>
    results.findIndex((one) => one.setting === setting) * CASES.length + CASES.indexOf(name);
  return [...byKey.values()].sort((a, b) => rank(a) - rank(b));
}

function figuresOf(result: Result | undefined): number[] {
  return result?.rounds.map(({ figureMs }) => figureMs) ?? [];
}

interface Summary {
  readonly rounds: number;
  readonly figureMs: { readonly median: number | null; readonly all: readonly number[] };
  /** The median figure divided by the baseline's. */
  readonly ratio: number | null;
  readonly totalMs: number | null;
  readonly phasesMs: Readonly<Record<string, number | null>>;
  readonly outageMs: { readonly median: number | null; readonly longest: number };
  /** The longest of any round. */
  readonly overlapMs: number;
  readonly roundsWithOverlap: number;
}

function summaryOf(result: Result, all: readonly Result[], baseline: string): Summary {
  const { setting, name, rounds } = result;
  const base = all.find((one) => one.setting === setting && one.name === name && one.contestant === baseline);
  const [ownMs, baseMs] = [median(figuresOf(result)), median(figuresOf(base))];
  const outages = rounds.map(({ outageMs }) => outageMs);
  return {
    rounds: rounds.length,
    figureMs: { median: ownMs, all: figuresOf(result) },
    ratio: ownMs === null || baseMs === null ? null : Number((ownMs / baseMs).toFixed(3)),
    totalMs: median(rounds.map(({ tookMs }) => tookMs)),
    phasesMs: Object.fromEntries(
      PHASES.map((phase) => [phase, median(rounds.flatMap(({ phases }) => phases?.[phase] ?? []))]),
    ),
    outageMs: { median: median(outages), longest: Math.max(...outages) },
    overlapMs: Math.max(...rounds.map(({ overlapMs }) => overlapMs)),
    roundsWithOverlap: rounds.filter(({ overlapMs }) => overlapMs > 0).length,
  };
}

/** `agents` has this build's results by setting and case; `peers` has the same for each other contestant. */
export function jsonOf(results: readonly Result[], baseline: string): object {
  const tree: Record<string, Record<string, Record<string, Summary>>> = {};
  for (const result of results) {
    const { contestant, setting, name } = result;
    const cases = { ...tree[contestant]?.[setting], [name]: summaryOf(result, results, baseline) };
    tree[contestant] = { ...tree[contestant], [setting]: cases };
  }
  const { this: agents = {}, ...peers } = tree;
  return { agents, peers };
}

export function tableOf(results: readonly Result[], baseline: string): string {
  const rows: string[][] = [];
  for (const [i, result] of results.entries()) {
    const { setting, name, contestant } = result;
    const { rounds, figureMs, ratio, phasesMs, overlapMs, roundsWithOverlap } = summaryOf(
      result,
      results,
      baseline,
    );
    const isNewSetting = results[i - 1]?.setting !== setting;
    if (isNewSetting)
      rows.push([], [`${setting} (ms)`, "", "median", "range", ...PHASES, `/ ${baseline}`, "overlap"]);
    const title = name === "switchover" ? "switchover, gap" : name;
    rows.push([
      isNewSetting || results[i - 1]?.name !== name ? title : "",
      contestant,
      String(figureMs.median),
      `${Math.min(...figureMs.all)}-${Math.max(...figureMs.all)}`,
      ...PHASES.map((phase) => String(phasesMs[phase] ?? "")),
      contestant === baseline ? "" : (ratio?.toFixed(2) ?? ""),
      overlapMs === 0 ? "none" : `in ${roundsWithOverlap} of ${rounds}`,
    ]);
  }
  const pad = (cell: string, column: number): string => {
    const width = Math.max(...rows.map((row) => row[column]?.length ?? 0));
    return column < 2 ? cell.padEnd(width) : cell.padStart(width);
  };
  return rows.map((row) => row.map(pad).join("  ")).join("\n");
}
