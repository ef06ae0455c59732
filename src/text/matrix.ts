/**
 * The witness × target matrix of one group, with the evidence below each target that some witness does not see as up.
 *
 * A cell shows the effective opinion, not the last reported one: that of a stale or abstaining witness counts as
 * unknown, so the cell says `silent` or `paused`.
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

export function roleOf({ isNew, required, forPromotion, atPrimary, weight }: TargetVerdict): string {
  if (isNew) return " (new, and has not passed yet)";
  if (required) return "";
  if (forPromotion) return " (for promotion)";
  if (atPrimary) return " (does not count now)";
  return weight === undefined ? " (not required)" : ` (weight ${weight})`;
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
  if (record.stale) return { text: "silent", paint: paint.yellow };
  if (record.abstaining) return { text: "paused", paint: paint.yellow };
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

export function failuresOf(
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
  if (evidence.count > 1) parts.push(`${evidence.count} in a row`);
  if (evidence.falseAlarm !== null) parts.push("too many to be packet loss");
  if (evidence.loss !== null && evidence.loss >= 0.01)
    parts.push(`path loses ${Math.round(evidence.loss * 100)} %`);
  return parts.join(", ");
}

/** "group/site/target" as "target"; anything else as it is. */
export function shortTarget(key: string): string {
  const parts = key.split("/");
  return parts.length === 3 ? (parts[2] ?? key) : key;
}
