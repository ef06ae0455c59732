/** Small pieces of wording that the dashboard's views share. */

import type { AuditRecord, Plan } from "../../core/model/state.js";
import { STEPS } from "../../text/codes/steps.js";
import { REMEDY } from "../../text/codes/table.js";
import type { RecordView } from "./view.js";

const DETAIL_LINES_MAX = 12;
const LINE_MAX = 400;
/** For these codes the manual advises nothing, or only a look at what the page shows anyway. */
const NO_ADVICE = [
  "target_down",
  "target_unknown",
  "target_unfit",
  "foreign_change",
  "cancelled",
  "hook_failed",
  "webhook_timeout",
];

/** Capitalises the text and adds a full stop. Not for text that begins with a name. */
export function sentence(text: string): string {
  return stopped(capital(text));
}

/** With a capital first letter, unless it begins with the name of a check, such as shop/a/web. */
export function capital(text: string): string {
  if (/^[\w.-]+\//.test(text)) return text;
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** With a full stop. */
export function stopped(text: string): string {
  return /[.?!]$/.test(text) ? text : `${text}.`;
}

/** Why a plan was decided, with a person's words exactly as they were typed. */
export function reasonOf({ reason }: Pick<Plan, "reason">): string {
  return stopped(`Reason: ${reason}`);
}

/** What docs/reference/errors.md advises for the code of a step; null: nothing that helps on this page. */
export function remedyOfStep(code: string): string | null {
  if (NO_ADVICE.includes(code)) return null;
  for (const { columns, rows } of STEPS) {
    const row = rows.find(([codes]) => (typeof codes === "string" ? codes === code : codes.includes(code)));
    const cell = columns.includes(REMEDY) ? row?.[1 + columns.indexOf(REMEDY)] : undefined;
    if (typeof cell === "string") return cell.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1");
  }
  return null;
}

/** The end of a hook's output or of other evidence, short enough for a page. */
export function lastLines(lines: readonly string[]): string[] {
  const left = lines.length - DETAIL_LINES_MAX;
  const kept = lines
    .slice(-DETAIL_LINES_MAX)
    .map((line) => (line.length > LINE_MAX ? `${line.slice(0, LINE_MAX)}…` : line));
  return left > 0 ? [`(${left} earlier lines are left out)`, ...kept] : kept;
}

export function recordView({ index, seq, wallMs, kind, group, message, detail }: AuditRecord): RecordView {
  return { index, seq, wallMs, kind, group, message, detail: lastLines(detail) };
}
