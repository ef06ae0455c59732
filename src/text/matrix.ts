/**
 * The witness × target matrix of one group, with the evidence below each target that some witness does not see as up.
 *
 * A cell shows the effective opinion, not the last reported one: that of a stale or abstaining witness counts as
 * unknown, so the cell says `stale` or `abstains`.
 */
import type { GroupReport } from "../core/model/admin.js";
import {
  type Evidence,
  type SiteVerdict,
  shownSinceMs,
  type TargetVerdict,
} from "../core/model/observation.js";
import { IDLE_TEXT } from "../core/model/primary-checks.js";
import type { WitnessRecord } from "../core/model/state.js";
import { causeOfFailure } from "../core/model/status/legacy-text.js";
import { type Cell, columns, indent } from "./table.js";
import type { Paint } from "./terminal.js";
import { span } from "./words.js";

/** The lines of the matrix. `nowMs` is cluster time. */
export function renderMatrix(
  report: GroupReport,
  witnesses: readonly WitnessRecord[],
  nowMs: number,
  paint: Paint,
): string[] {
  const primary = report.group.ticket.status === "held" ? report.group.ticket.site : null;
  const rows: (Cell | string)[][] = [
    ["target", "verdict", ...witnesses.map((record) => record.witness)].map((text) => ({
      text,
      paint: paint.dim,
    })),
  ];
  // Evidence lines go between the rows of the table, under the row that they explain.
  const below = new Map<number, string[]>();
  for (const site of report.sites) {
    rows.push([{ text: site.site, paint: paint.bold }, siteCell(site, site.site === primary, nowMs, paint)]);
    for (const target of site.targets) {
      if (target.isIdle) {
        rows.push([
          `  ${shortTarget(target.target)} (only at the primary)`,
          { text: IDLE_TEXT, paint: paint.dim },
        ]);
        continue;
      }
      rows.push([
        `  ${shortTarget(target.target)}${roleOf(target)}`,
        opinionCell(target.verdict, true, paint),
        ...witnesses.map((record) => witnessCell(record, target.target, paint)),
      ]);
      const evidence = evidenceBelow(witnesses, target.target, nowMs);
      if (evidence.length > 0) below.set(rows.length - 1, indent(evidence, 4));
    }
  }
  return columns(rows).flatMap((line, at) => [line, ...(below.get(at) ?? [])]);
}

function roleOf({ isNew, required, forPromotion, atPrimary, weight }: TargetVerdict): string {
  if (isNew) return " (new, and has not passed yet)";
  if (required) return "";
  if (forPromotion) return " (for promotion)";
  if (atPrimary) return " (does not count now)";
  return weight === undefined ? " (not required)" : ` (weight ${weight})`;
}

/** The matrix in short: only the checks that fail for some witness. Those of a site that fail alike share a line. */
export function failingChecks(
  { sites }: GroupReport,
  witnesses: readonly WitnessRecord[],
  nowMs: number,
): string[] {
  const lines = new Map<string, { readonly names: readonly string[]; readonly text: string }>();
  for (const { site, targets } of sites)
    for (const target of targets.filter(({ isIdle }) => !isIdle)) {
      const seen = failuresOf(witnesses, target.target);
      if (seen.length === 0 && target.verdict === "up") continue;
      const causes = new Map<string, string[]>();
      for (const { witness, evidence } of seen) {
        // Witnesses count their probes differently.
        const cause = causeOfFailure(evidence.text);
        causes.set(cause, [...(causes.get(cause) ?? []), witness]);
      }
      const why = [...causes].map(([cause, who]) => `${cause} (${who.join(", ")})`).join("; ");
      const state =
        { up: "up for a majority, but failing", down: "DOWN", unknown: "not known to be up or down" }[
          target.verdict
        ] ?? target.verdict;
      const loggedMs = nowMs - Math.max(...seen.map(({ sinceMs }) => sinceMs));
      const since =
        seen.length === 0 ? "" : ` for ${span(Math.max(loggedMs, target.failingForMs ?? 0))}: ${why}`;
      const key = `${site} ${state} ${why}`;
      const { names = [], text = `at ${site}: ${state}${since}` } = lines.get(key) ?? {};
      lines.set(key, { names: [...names, shortTarget(target.target) + roleOf(target)], text });
    }
  return [...lines.values()].map(({ names, text }) => `${names.join(", ")} ${text}`);
}

function siteCell(site: SiteVerdict, isPrimary: boolean, nowMs: number, paint: Paint): Cell {
  const since = site.sinceMs === null ? "" : ` for ${span(nowMs - shownSinceMs(site, nowMs))}`;
  const failed = site.targets.filter((target) => target.forPromotion === true && target.verdict !== "up");
  const unfit = failed.map(({ target }) => shortTarget(target)).join(", ");
  const role = isPrimary ? ", primary" : unfit === "" ? "" : `, not fit to take over (${unfit})`;
  const cell = opinionCell(site.verdict, true, paint);
  return { ...cell, text: `${cell.text}${since}${role}` };
}

function opinionCell(opinion: string, loud: boolean, paint: Paint): Cell {
  switch (opinion) {
    case "up":
      return { text: "up", paint: paint.green };
    case "down":
      return { text: loud ? "DOWN" : "down", paint: paint.red };
    default:
      return { text: opinion, paint: paint.yellow };
  }
}

function witnessCell(record: WitnessRecord, target: string, paint: Paint): Cell {
  if (record.stale) return { text: "stale", paint: paint.yellow };
  if (record.abstaining) return { text: "abstains", paint: paint.yellow };
  const observation = record.observations[target];
  return observation === undefined
    ? { text: "-", paint: paint.dim }
    : opinionCell(observation.opinion, false, paint);
}

/**
 * One line for each witness that reports the target down, or probes it inconclusively: what it saw, the kind of
 * failure, how often, and since when.
 */
function evidenceBelow(witnesses: readonly WitnessRecord[], target: string, nowMs: number): string[] {
  return columns(
    failuresOf(witnesses, target).map(({ witness, evidence, sinceMs }) => [
      witness,
      `${evidenceText(evidence)}, for ${span(nowMs - sinceMs)}`,
    ]),
  );
}

function failuresOf(
  witnesses: readonly WitnessRecord[],
  target: string,
): (WitnessRecord["observations"][string] & { readonly witness: string })[] {
  return witnesses.flatMap(({ witness, stale, abstaining, observations: { [target]: seen } }) =>
    stale || abstaining || seen === undefined || seen.opinion === "up" || seen.evidence.kind === "start"
      ? []
      : { ...seen, witness },
  );
}

/** An observation's evidence in one line. */
export function evidenceText(evidence: Evidence): string {
  const parts = [evidence.text];
  if (evidence.loss !== null && evidence.loss >= 0.01)
    parts.push(`path loses ${Math.round(evidence.loss * 100)} %`);
  return parts.join(", ");
}

/** "group/site/target" as "target"; anything else as it is. */
export function shortTarget(key: string): string {
  const parts = key.split("/");
  return parts.length === 3 ? (parts[2] ?? key) : key;
}
