/** A rehearsal as text: a timeline of what happened, how the cluster reacted, and how long each part took. */

import { ASSUMPTIONS, type Rehearsal, type Switch } from "../../sim/rehearsal/rehearsal.js";
import type { Line } from "../../sim/rehearsal/scenario.js";
import { isNote } from "../core/model/record.js";
import type { Plan } from "../core/model/state.js";
import { renderStep } from "../text/plan.js";
import type { Paint } from "../text/terminal.js";
import { plural, span } from "../text/words.js";

/** Time since the scenario began, in seconds with one decimal place. */
function clock(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`.padStart(9);
}

const INDENT = " ".repeat(11);

/** The lines of one run. */
export function renderRehearsal(run: Rehearsal, lines: readonly Line[], paint: Paint): string[] {
  const entries: { readonly atMs: number; readonly text: readonly string[] }[] = [];
  for (const { atMs, text, happening } of lines) {
    if (happening.verb === "expect" || happening.verb === "end") continue;
    entries.push({ atMs, text: [`${paint.dim(clock(atMs))}  ${paint.bold(text)}`] });
  }
  for (const one of run.switches) entries.push({ atMs: one.decidedAtMs, text: renderSwitch(one, paint) });
  // Why nothing moves is what people want to know most.
  for (const { atMs, record } of run.recording.timeline)
    if (isNote(record) && atMs >= run.beganAtMs)
      entries.push({
        atMs: atMs - run.beganAtMs,
        text: [`${paint.dim(clock(atMs - run.beganAtMs))}  ${record.message}`],
      });
  // Simultaneous events are ordered by cause and effect, so the scenario's lines come first.
  const timeline = entries.sort((a, b) => a.atMs - b.atMs).flatMap(({ text }) => text);
  const ends = run.groups.map(({ id, ticket, mode }) => {
    const site = ticket.status === "held" ? `${ticket.site} is primary` : "no site is primary";
    return `${id}: ${site}, epoch ${ticket.epoch}${mode === "hold" ? ", on hold" : ""}`;
  });
  return [
    ...timeline,
    ...(run.switches.length === 0 ? [`${INDENT}no group moved`] : []),
    `${paint.dim(clock(run.lengthMs))}  the end: ${ends.join("; ")}`,
    ...run.remarks.map((remark) => paint.yellow(`! ${remark}`)),
    "",
    ...run.verdicts.map(({ ok, text, tookMs, instead }) => {
      const details = ok ? (tookMs === null ? "" : `: after ${span(tookMs)}`) : `: ${instead}`;
      return ok ? `${paint.green("✓")} ${text}${details}` : `${paint.red("✗")} ${text}${details}`;
    }),
    paint.dim(ASSUMPTIONS),
  ];
}

function renderSwitch({ plan, decidedAtMs, afterMs, cause }: Switch, paint: Paint): string[] {
  const path = `${plan.kind} ${plan.from ?? "(none)"} → ${plan.to}`;
  const after = afterMs === null ? "" : ` ${span(afterMs)} after "${cause}"`;
  return [
    `${paint.dim(clock(decidedAtMs))}  ${plan.group}: ${path}, epoch ${plan.epoch}, decided${after}`,
    `${INDENT}because ${plan.reason}`,
    `${INDENT}${plan.steps.map((step) => renderStep(step, step.finishedAtMs ?? 0, paint)).join(paint.dim(" · "))}`,
    `${INDENT}${outcomeOf(plan, paint)}`,
  ];
}

function outcomeOf(plan: Plan, paint: Paint): string {
  if (plan.endedAtMs === null) return paint.yellow("still running at the end");
  const took = span(plan.endedAtMs - plan.startedAtMs);
  if (plan.status === "done") return `${paint.green("done")} in ${took}`;
  return `${paint.red(plan.status === "failed" ? "failed" : "rolled back")} after ${took}: ${plan.endReason ?? ""}`;
}

/** What many runs of one scenario have in common. */
export function renderSweep(runs: readonly Omit<Rehearsal, "recording">[], paint: Paint): string[] {
  const lines = ["", `${plural(runs.length, "run")}, each with different random losses and delays:`];
  for (const [at, { text }] of (runs[0]?.verdicts ?? []).entries()) {
    const verdicts = runs.flatMap((run) => run.verdicts[at] ?? []);
    const held = verdicts.filter(({ ok }) => ok);
    const took = held.flatMap(({ tookMs }) => tookMs ?? []).sort((a, b) => a - b);
    const times =
      took.length === 0
        ? ""
        : `, median ${span(took[Math.floor(took.length / 2)] ?? 0)}, longest ${span(took.at(-1) ?? 0)}`;
    const count = `${held.length} of ${runs.length}`;
    lines.push(`  ${held.length === runs.length ? paint.green(count) : paint.red(count)}  ${text}${times}`);
  }
  const bad = runs.find(({ ok }) => !ok);
  if (bad !== undefined)
    lines.push(`  above is the first run that did not go as expected; it has --seed ${bad.seed}`);
  return lines;
}

/** One run for programs: everything but the recording that the page is drawn from. */
export function rehearsalJson({ recording, ...rest }: Rehearsal): object {
  const history = recording.timeline.map(({ atMs, record }) => ({ ...record, atMs: atMs - rest.beganAtMs }));
  return { ...rest, history: history.filter(({ atMs }) => atMs >= 0) };
}
