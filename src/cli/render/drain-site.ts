/** The report of `pointsman drain-site`. */

import { figuresOf, formatBound, type MoveOutage } from "../../core/model/status/move-outage.js";
import type { Cost } from "../../text/absence.js";
import { columns, indent } from "../../text/table.js";
import { type Paint, printable } from "../../text/terminal.js";
import { plural, span } from "../../text/words.js";

/** The outcome for one group. `planned`: it could move, but its turn did not come. */
export interface DrainedGroup {
  readonly group: string;
  readonly from: string | null;
  readonly to: string | null;
  readonly outcome: "cannot_move" | "failed" | "unknown" | "planned" | "moved";
  /** Why it was not moved; null if it was, or if nothing is wrong. */
  readonly problem: string | null;
  /** Null if it was not moved, or the witnesses do not record times. */
  readonly tookMs: number | null;
  /** See `outageMsOf` in core/model/move.ts; null like `tookMs`. */
  readonly outageMs: number | null;
  /** As in the move. */
  readonly outage?: MoveOutage;
}

/** The result; also its JSON form. */
export interface DrainResult {
  readonly site: string;
  readonly isBack: boolean;
  /** As `--to` gave it. */
  readonly to: string | null;
  /** False: nothing was changed. */
  readonly hasBegun: boolean;
  /** Every group is moved; in a dry run: could be. */
  readonly isComplete: boolean;
  readonly isUnderMaintenance: boolean;
  /** Those that cannot move come first, then the others in their order. */
  readonly groups: readonly DrainedGroup[];
  /** What the groups give up while the site is off, as foreseen before the first move. None with `--back`. */
  readonly costs: readonly Cost[];
}

export function cannotMoveLine({ group, problem }: DrainedGroup): string {
  return `${group} cannot move: ${problem}`;
}

export function renderDrain(result: DrainResult, paint: Paint): string {
  const shown = printable(result);
  const time = (ms: number | null): string => (ms === null ? "-" : span(ms));
  const rows = shown.groups.map(({ group, from, to, outcome, problem, tookMs, outage }) => {
    const words = {
      cannot_move: "cannot move",
      failed: "failed",
      unknown: "unknown",
      planned: "can move",
      moved: "moved",
    };
    const text = `${words[outcome]}${problem === null ? "" : `: ${problem}`}`;
    const noFigure = outcome === "moved" ? "unknown" : "-";
    return [
      group,
      from ?? "-",
      to ?? "-",
      time(tookMs),
      outage === undefined ? noFigure : `up to ${formatBound(figuresOf(outage).upToMs)}`,
      { text, paint: problem === null ? paint.green : paint.red },
    ];
  });
  const head = ["group", "from", "to", "took", "without service", "result"];
  return [...(rows.length === 0 ? [] : indent(columns([head, ...rows]), 2)), ...conclusion(shown)].join("\n");
}

function conclusion({
  site,
  isBack,
  to,
  hasBegun,
  isComplete,
  isUnderMaintenance,
  groups,
}: DrainResult): string[] {
  const command = `pointsman drain-site ${site}${isBack ? " --back" : to === null ? "" : ` --to ${to}`}`;
  if (!hasBegun)
    return [
      `Nothing was changed. ${isComplete ? `To do it: ${command}` : `To move the others anyway: ${command} --partial`}`,
    ];
  const moved = groups.filter(({ outcome }) => outcome === "moved").length;
  const count = `${moved} of ${plural(groups.length, "group")} moved ${isBack ? "back to" : "away from"} ${site}.`;
  if (!isUnderMaintenance) return [`${count} Its maintenance has ended.`];
  if (isComplete)
    return [`${count} No group fails over to it until you run: pointsman drain-site ${site} --back`];
  return [
    `${count} ${isBack ? "It is still under maintenance." : "It is under maintenance, but NOT empty."}`,
    `To continue: ${command}. To end the maintenance as things are: pointsman drain-site ${site} --end`,
  ];
}
