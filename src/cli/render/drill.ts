/** The output of a drill: both moves side by side, or the group's state if it ended early. Pure. */
import { rollbackOwed, runningPlan } from "../../core/model/group.js";
import type { Move } from "../../core/model/move.js";
import type { GroupState } from "../../core/model/state.js";
import { figuresOf, formatBound } from "../../core/model/status/move-outage.js";
import type { Obstacle, Readiness } from "../../core/model/status/readiness.js";
import { STEP_ORDER, type StepName } from "../../core/model/step.js";
import { renderReadiness } from "../../text/readiness.js";
import { columns, indent } from "../../text/table.js";
import { type Paint, printable } from "../../text/terminal.js";
import { span } from "../../text/words.js";
import type { MeasuredOutage } from "../follow/client-outage.js";

/** One of the two moves. */
export interface DrillMove extends Move {
  /** From the decision to the end of the move. Unit: ms. */
  readonly tookMs: number;
  /** See `outageMsOf`; null if the move failed. Unit: ms. */
  readonly outageMs: number | null;
  /** Set once the TTL has passed. Null: the witness missed part of the time. Absent: there is no client check. */
  clients?: MeasuredOutage | null;
}

/** A completed drill; also its JSON form. */
export interface DrillResult {
  readonly group: string;
  /** Where the group was, and is again. */
  readonly from: string;
  readonly to: string;
  readonly there: DrillMove;
  readonly back: DrillMove;
  /** From the end of the first move to the beginning of the second. Unit: ms. */
  readonly stayedMs: number;
  /** After the drill; null if no witness reported it. */
  readonly readiness: Readiness | null;
  /** What was known to refuse clients at the other site, or would stop a failover now. Empty: the drill succeeded. */
  readonly obstacles: readonly Obstacle[];
}

export function renderDrill(result: DrillResult, paint: Paint): string {
  const { group, from, to, there, back, stayedMs, readiness, obstacles } = printable(result);
  const moves = [there, back];
  const verdict =
    obstacles.length === 0
      ? paint.green("The drill succeeded")
      : paint.yellow("The drill ended, but a failover may fail");
  const unlisted = obstacles.filter(
    (one) => !readiness?.obstacles.some(({ message }) => message === one.message),
  );
  const steps = STEP_ORDER.filter((name) =>
    moves.some((move) => move.steps.some(({ step }) => step === name)),
  );
  const table = columns([
    ["", `${from} → ${to}`, `${to} → ${from}`],
    ...steps.map((step) => [step, ...moves.map((move) => formatStep(move, step))]),
    ["whole move", ...moves.map(({ tookMs }) => span(tookMs))],
    [
      "without service",
      ...moves.map(({ outage }) => ({
        text: outage === undefined ? "unknown" : `up to ${formatBound(figuresOf(outage).upToMs)}`,
        paint: paint.bold,
      })),
    ],
    ...(there.clients === undefined
      ? []
      : [["client check failed", ...moves.map(({ clients = null }) => formatOutage(clients))]]),
  ]);
  return [
    "",
    ...indent(table, 2),
    "",
    ...(there.clients === undefined
      ? [`What clients saw was not measured: ${group} has no \`client\` check.`]
      : []),
    `${verdict}: ${group} is primary at ${from} again, after ${span(stayedMs)} at ${to}.`,
    ...unlisted.map(({ message }) => `${paint.yellow("warning:")} ${message}`),
    ...(readiness === null
      ? []
      : ["If the primary failed now:", ...indent(renderReadiness(readiness, paint), 2)]),
  ].join("\n");
}

export function formatOutage(outage: MeasuredOutage | null): string {
  if (outage === null) return "not measured";
  const { outageMs, resolutionMs, isOver } = outage;
  if (!isOver) return `${span(outageMs)} so far`;
  return outageMs === 0
    ? `no (may miss up to ${span(resolutionMs)})`
    : `${span(outageMs)} ± ${span(resolutionMs)}`;
}

/** From the end of the step before, so that earlier attempts count too. */
function formatStep({ steps, startedAtMs }: Move, name: StepName): string {
  const at = steps.findIndex(({ step }) => step === name);
  const record = steps[at];
  if (record === undefined) return "-";
  const { status, attempt, finishedAtMs, code } = record;
  const sinceMs =
    steps.slice(0, at).findLast((one) => one.finishedAtMs !== null)?.finishedAtMs ?? startedAtMs;
  const remarks = [
    ...(attempt > 1 ? [`${attempt} attempts`] : []),
    ...(status === "done" ? [] : [code === null ? status : `${status}: ${code}`]),
  ];
  const took = finishedAtMs === null ? "-" : span(finishedAtMs - sinceMs);
  return remarks.length === 0 ? took : `${took} (${remarks.join(", ")})`;
}

/** The target site of a running or imminent switch; null if the group is idle. */
export function movingTo(state: GroupState): string | null {
  return runningPlan(state)?.to ?? rollbackOwed(state);
}

/** The group's state and the commands to run, one sentence each. `home`: its site before the drill. Null: unknown. */
export function formatGroupState(group: string, home: string, state: GroupState | null): string[] {
  const back = `pointsman switchover ${group} --to ${home} --wait`;
  if (state === null)
    return [
      `No witness reports which site is primary for ${group}. To see it: pointsman status ${group}`,
      `If it is not at ${home}, to move it back: ${back}`,
    ];
  const moving = movingTo(state);
  if (moving !== null)
    return [
      `A switch of ${group} to ${moving} is under way, and continues in the background. To follow it: pointsman watch ${group}`,
      ...(moving === home ? [] : [`To move it back afterwards: ${back}`]),
    ];
  const { status, site } = state.ticket;
  const hold =
    state.mode === "hold"
      ? [`It is on hold. To allow automatic switches again: pointsman resume ${group}`]
      : [];
  if (status !== "held" || state.plan?.status === "failed")
    return [
      `The last switch of ${group} failed, so clients may be without service; ${status === "held" ? `${site} is primary` : "no site is primary"}. To see why: pointsman explain ${group}`,
      `When that is repaired, to move it back: ${back}`,
      ...hold,
    ];
  return [
    site === home
      ? `${group} is primary at ${home}, as before the drill`
      : `${group} is primary at ${site}. To move it back: ${back}`,
    ...hold,
  ];
}
