/**
 * A move: a plan that has ended, as its group remembers it.
 *
 * The state holds each move as one string, a JSON list without names: a thousand groups keep twenty thousand moves, and
 * as objects they would take several times the memory. The text is part of the replicated state, so its form and its
 * limits change only with the log version.
 */
import type { Epoch, SiteId } from "../base/ids.js";
import type { DataLoss } from "./database/data.js";
import { lossEstimate, moveOutage, planKind, wallMs as wallTime } from "./log/command-shape.js";
import { logVersionOf, MOVES_VERSION } from "./log/log-version.js";
import { count, flag, integer, list, oneOf, optional, orNull, shape, text, tuple } from "./log/shape.js";
import type { GroupState, Plan, PlanKind, State, StepRecord } from "./state.js";
import type { MoveOutage } from "./status/move-outage.js";
import { STEP_ORDER } from "./step.js";

/** How many moves a group keeps. */
export const MOVES_MAX = 20;
/** Longer texts are truncated. Unit: UTF-16 units. */
export const MOVE_TEXT_MAX = 160;
/** The same for who asked, and for the code of an outcome. */
const WORD_MAX = 64;

export interface Move {
  readonly epoch: Epoch;
  readonly kind: PlanKind;
  readonly from: SiteId | null;
  readonly to: SiteId;
  /** As in the plan. */
  readonly by: string;
  readonly reason: string;
  readonly status: Exclude<Plan["status"], "running">;
  /** Why it failed or was rolled back; null: it is done. */
  readonly endReason: string | null;
  readonly startedAtMs: number;
  readonly endedAtMs: number;
  readonly startedWallMs: number;
  readonly endedWallMs: number;
  readonly steps: readonly MoveStep[];
  /** `verify` waited for the service to start (primary-checks.ts). */
  readonly coldStart?: boolean;
  /** As in the plan. */
  readonly loss?: DataLoss;
  readonly gapMs?: number;
  readonly outage?: MoveOutage;
}

/** The times are those of the last attempt. */
export interface MoveStep
  extends Pick<StepRecord, "step" | "status" | "attempt" | "begunAtMs" | "finishedAtMs"> {
  /** Of the last outcome; null: it is done, or there is none. */
  readonly code: string | null;
}

/** Whether the log version is high enough for groups to keep their moves. */
export function keepsMoves(state: Pick<State, "logVersion">): boolean {
  return logVersionOf(state) >= MOVES_VERSION;
}

/** The moves of the group, oldest first. */
export function movesOf({ moves = [] }: GroupState): Move[] {
  return moves.flatMap((text) => readMove(text) ?? []);
}

export function moveBefore(state: GroupState, plan: Plan): Move | undefined {
  return movesOf(state).findLast(({ epoch }) => epoch < plan.epoch);
}

/** Whether it is an automatic failover that was called off. */
export function isUndone(move: Move | Plan | undefined): boolean {
  return move?.kind === "failover" && move.status === "rolled_back" && move.by === "policy";
}

/** Whether the plan follows a failover that was called off. Its site has only just failed, so nobody insists on it. */
export function isReturn(state: GroupState, plan: Plan): boolean {
  return plan.kind === "rollback" && isUndone(moveBefore(state, plan));
}

/** From the decision, or the end of the drain, until the traffic was moved and the service ran; null if it failed. */
export function switchMsOf({ status, startedAtMs, steps, coldStart }: Move): number | null {
  if (status !== "done") return null;
  const endOf = (...names: readonly string[]): number | null =>
    steps.findLast(({ step }) => names.includes(step))?.finishedAtMs ?? null;
  const fromMs = endOf("drain") ?? startedAtMs;
  return Math.max(
    0,
    (endOf("precheck", "fence", "promote", "route", ...(coldStart ? ["verify"] : [])) ?? fromMs) - fromMs,
  );
}

/**
 * The JSON field `outageMs`, which programs expect of every successful move. If no bound is stored, as under an older
 * log version, it is the time of the steps. That may be too short, so no text shows it.
 */
export function outageMsOf(move: Move): number | null {
  return move.outage?.upToMs ?? switchMsOf(move);
}

/** Whether a step has begun that may have changed something. */
export function hasActed({ steps }: Pick<Move | Plan, "steps">): boolean {
  return steps.some(({ step, attempt }) => step !== "precheck" && attempt > 0);
}

/** Step statuses, encoded in the text by their index here, as steps are by their index in `STEP_ORDER`. */
const STEP_STATUSES = ["pending", "begun", "done", "failed", "unknown", "skipped"] as const;

/** Times count from the start of the move, in whole ms. */
type StepRow = readonly [
  step: number,
  status: number,
  attempt: number,
  begunMs: number | null,
  finishedMs: number | null,
  code?: string,
];

type MoveRow = readonly [
  epoch: Epoch,
  kind: PlanKind,
  from: SiteId | null,
  to: SiteId,
  by: string,
  reason: string,
  status: Move["status"],
  endReason: string | null,
  startedAtMs: number,
  tookMs: number,
  startedWallMs: number,
  tookWallMs: number,
  steps: readonly StepRow[],
  coldStart?: boolean,
  loss?: DataLoss | null,
  gapMs?: number | null,
  outage?: MoveOutage,
];

const stepRow = tuple<StepRow>([count, count, count, orNull(integer), orNull(integer), optional(text)]);

const dataLoss = shape<DataLoss>({
  ...lossEstimate,
  basis: optional(oneOf(["drained", "synced"])),
  setAside: optional(shape<NonNullable<DataLoss["setAside"]>>({ transactions: orNull(count) })),
});

const moveRow = tuple<MoveRow>([
  count,
  planKind,
  orNull(text),
  text,
  text,
  text,
  oneOf<Move["status"]>(["done", "failed", "rolled_back"]),
  orNull(text),
  count,
  integer,
  wallTime,
  wallTime,
  list(stepRow),
  optional(flag),
  optional(orNull(dataLoss)),
  optional(orNull(count)),
  optional(moveOutage),
]);

function isMoveRow(value: unknown): value is MoveRow {
  return moveRow(value, "move") === null;
}

/** The move as the state holds it, with its texts truncated. */
export function writeMove(move: Move): string {
  const startedAtMs = Math.round(move.startedAtMs);
  const startedWallMs = Math.round(move.startedWallMs);
  const since = (atMs: number | null): number | null =>
    atMs === null ? null : Math.round(atMs) - startedAtMs;
  const steps = move.steps.map(({ step, status, attempt, begunAtMs, finishedAtMs, code }): StepRow => {
    const row = [
      STEP_ORDER.indexOf(step),
      STEP_STATUSES.indexOf(status),
      attempt,
      since(begunAtMs),
      since(finishedAtMs),
    ] as const;
    return code === null ? row : [...row, cut(code, WORD_MAX)];
  });
  const row: MoveRow = [
    move.epoch,
    move.kind,
    move.from,
    move.to,
    cut(move.by, WORD_MAX),
    cut(move.reason, MOVE_TEXT_MAX),
    move.status,
    move.endReason === null ? null : cut(move.endReason, MOVE_TEXT_MAX),
    startedAtMs,
    Math.round(move.endedAtMs) - startedAtMs,
    startedWallMs,
    Math.round(move.endedWallMs) - startedWallMs,
    steps,
    ...optionalFields(move),
  ];
  // Joined, it is one piece of memory; `JSON.stringify` leaves several, which take half as much again.
  return ["[", row.map((field) => JSON.stringify(field)).join(), "]"].join("");
}

/** A row ends with its last field that is in use, so that it is the same as in a release without the later ones. */
function optionalFields({
  coldStart = false,
  loss,
  gapMs,
  outage,
}: Move): readonly [boolean?, (DataLoss | null)?, (number | null)?, MoveOutage?] {
  if (outage !== undefined) return [coldStart, loss ?? null, gapMs ?? null, outage];
  if (gapMs !== undefined) return [coldStart, loss ?? null, gapMs];
  if (loss !== undefined) return [coldStart, loss];
  return coldStart ? [true] : [];
}

/** The move that `writeMove` wrote; null for a text of another form. */
export function readMove(text: string): Move | null {
  const row = parsed(text);
  if (!isMoveRow(row)) return null;
  const [
    epoch,
    kind,
    from,
    to,
    by,
    reason,
    status,
    endReason,
    startedAtMs,
    tookMs,
    wallMs,
    tookWallMs,
    rows,
    coldStart,
    loss,
    gapMs,
    outage,
  ] = row;
  const at = (ms: number | null): number | null => (ms === null ? null : startedAtMs + ms);
  const steps: MoveStep[] = [];
  for (const [stepAt, statusAt, attempt, begunMs, finishedMs, code = null] of rows) {
    const [step, status] = [STEP_ORDER[stepAt], STEP_STATUSES[statusAt]];
    if (step === undefined || status === undefined) return null;
    steps.push({ step, status, attempt, begunAtMs: at(begunMs), finishedAtMs: at(finishedMs), code });
  }
  return {
    epoch,
    kind,
    from,
    to,
    by,
    reason,
    status,
    endReason,
    startedAtMs,
    endedAtMs: startedAtMs + tookMs,
    startedWallMs: wallMs,
    endedWallMs: wallMs + tookWallMs,
    steps,
    ...(coldStart && { coldStart }),
    ...(loss && { loss }),
    ...(gapMs != null && { gapMs }),
    ...(outage && { outage }),
  };
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return null;
  }
}

/** Ends in three dots, since one character beyond Latin-1 would double the memory of the whole text. */
function cut(text: string, max: number): string {
  return text.length <= max ? text : `${text.slice(0, max - 3).replace(/[\ud800-\udbff]$/, "")}...`;
}
