/** The account of one move: who saw what, what was done, and how long clients were without service. Pure. */

import type { GroupConfig } from "../../core/model/config.js";
import { describeLoss } from "../../core/model/database/text.js";
import { hasActed, type Move, movesOf, readMove } from "../../core/model/move.js";
import type { AuditRecord, GroupState, Plan, StepName } from "../../core/model/state.js";
import { describeAwaited, describeOutage, type Wait } from "../../core/model/status/move-outage.js";
import { previewSteps } from "../../core/plan/preview.js";
import { briefLoss } from "../../text/data.js";
import { listed, span } from "../../text/words.js";
import { firstFailure, type HealthHistory } from "./health-history.js";
import type { Bar, MoveLine, MoveView } from "./view.js";
import { recordView, sentence } from "./words.js";

const RECORDS_MAX = 100;

/** A finished move, or the running one, which is treated as ending now. */
export type AnyMove = Omit<Move, "status"> & Pick<Plan, "status">;

export interface GroupPast {
  readonly config: GroupConfig;
  readonly state: GroupState;
  /** Oldest first. */
  readonly moves: readonly AnyMove[];
  /** Of this group and of the witnesses, oldest first. */
  readonly records: readonly AuditRecord[];
  readonly health: HealthHistory;
}

/** The group's moves, oldest first, with the plan that it has now. */
export function allMoves(state: GroupState, nowMs: number, nowWallMs: number): AnyMove[] {
  const { plan } = state;
  const kept = movesOf(state);
  if (plan === null || kept.at(-1)?.epoch === plan.epoch) return kept;
  const { startedAtMs, startedWallMs = nowWallMs - (nowMs - startedAtMs) } = plan;
  const endedAtMs = plan.endedAtMs ?? Math.max(nowMs, startedAtMs);
  const steps = plan.steps.map((step) => ({
    ...step,
    code: step.outcome?.kind === "done" ? null : (step.outcome?.code ?? null),
  }));
  return [
    ...kept,
    { ...plan, startedWallMs, endedAtMs, endedWallMs: startedWallMs + endedAtMs - startedAtMs, steps },
  ];
}

export function moveLine(move: AnyMove): MoveLine {
  const { epoch, kind, from, to, status } = move;
  const took = span(move.endedAtMs - move.startedAtMs);
  const result = {
    running: `running for ${took}`,
    done: `done in ${took}`,
    failed: `failed after ${took}`,
    rolled_back: `rolled back after ${took}`,
  }[status];
  return {
    epoch,
    tone: status === "running" ? "move" : status === "done" ? "fine" : "down",
    wallMs: move.startedWallMs,
    text: `${kind === "initial" ? "start at" : `${kind} ${from === null ? "to" : `from ${from} to`}`} ${to}: ${result}${briefLoss(move.loss) !== null ? ", with possible data loss" : ""}`,
  };
}

export function moveView(past: GroupPast, move: AnyMove): MoveView {
  const { config, state, health } = past;
  const waits = move.outage?.waits?.filter(({ on }) => on !== "lease") ?? [];
  // A record is only as early as a leader could write it, so the stored waits come first.
  const failedAtMs =
    waits.length === 0
      ? failureBefore(past, move)
      : waits.reduce((atMs, { ms }) => atMs - ms, move.startedAtMs);
  const zeroMs = failedAtMs ?? move.startedAtMs;
  const own = past.records.filter(({ epoch }) => epoch === move.epoch);
  const during = past.records.filter(
    ({ atMs, epoch }) =>
      epoch === move.epoch || (epoch === null && atMs >= zeroMs - 1 && atMs <= move.endedAtMs),
  );
  const decision = own.find(({ kind }) => kind === "decision");
  const plan = state.plan?.epoch === move.epoch ? state.plan : null;
  const seen = health.sightings.filter(({ atMs }) => atMs >= zeroMs - 1 && atMs <= move.endedAtMs);
  const bars = stepBars(past, move, own, zeroMs);
  const witnesses = [
    ...new Set(
      seen
        .filter((one) => one.opinion === "down" && one.atMs <= move.startedAtMs + 1)
        .map(({ witness }) => witness),
    ),
  ];
  const detectedMs = move.startedAtMs - zeroMs;
  const lengthMs = move.endedAtMs - zeroMs;
  const leftMs = Math.max(0, ...bars.map((bar) => bar.fromMs + bar.lengthMs)) - lengthMs;
  const isRunning = move.status === "running";
  // Once a step takes longer than usual, the usual times say nothing about the end.
  const isOnTime = (bars.find(({ state }) => state === "waits")?.fromMs ?? 0) > lengthMs;
  const estimate = isOnTime ? `; usually it ends in about ${span(leftMs)}` : "";
  return {
    ...moveLine(move),
    group: config.id,
    isRunning,
    outage:
      formatOutage(past, move) + (move.loss === undefined ? "" : ` ${sentence(describeLoss(move.loss))}`),
    timing: `${span(lengthMs)} ${isRunning ? "since" : "from"} the ${failedAtMs === null ? "decision" : waits.length === 0 ? "first recorded failure" : "first failure"}${isRunning ? estimate : " to the end"}`,
    by: move.by,
    reason: plan?.reason ?? move.reason,
    endReason: move.status === "done" ? null : (plan?.endReason ?? move.endReason),
    evidence: plan?.evidence ?? decision?.detail ?? [],
    zeroWallMs: move.startedWallMs - detectedMs,
    lengthMs,
    bars: [...(failedAtMs === null ? [] : waitBars(waits, detectedMs, witnesses)), ...bars],
    seen: seen.slice(0, RECORDS_MAX),
    records: during
      .filter(({ kind }) => kind !== "observation")
      .slice(-RECORDS_MAX)
      .map(recordView),
    isComplete: decision !== undefined && (health.since?.atMs ?? 0) < zeroMs && during.length <= RECORDS_MAX,
  };
}

/** The time before the decision. Without stored waits, nothing shows how it was spent. */
function waitBars(waits: readonly Wait[], wholeMs: number, witnesses: readonly string[]): Bar[] {
  const seenBy = witnesses.length === 0 ? "" : `, seen by ${listed(witnesses)}`;
  const bar = (name: string, fromMs: number, lengthMs: number, text: string): Bar => {
    return { name, state: "seen", fromMs, lengthMs, took: span(lengthMs), usual: "", text };
  };
  if (waits.length === 0)
    return [bar("before", 0, wholeMs, `from the first recorded failure${seenBy}, until the decision`)];
  return waits.map((wait, at) => {
    const fromMs = waits.slice(0, at).reduce((sum, { ms }) => sum + ms, 0);
    return wait.on === "detection"
      ? bar("detected", fromMs, wait.ms, `the failure was confirmed${seenBy}`)
      : bar("waited", fromMs, wait.ms, `for ${describeAwaited(wait)}`);
  });
}

/** When the site that the move leaves began to fail; null: it did not, or that is no longer known. */
function failureBefore({ health, config }: GroupPast, move: AnyMove): number | null {
  return move.from === null ? null : firstFailure(health, config, move.from, move.startedAtMs + 1);
}

/** `own`: the records of this move. */
function stepBars(
  { config, state }: GroupPast,
  move: AnyMove,
  own: readonly AuditRecord[],
  zeroMs: number,
): Bar[] {
  const earlier = (state.moves ?? []).filter((text) => (readMove(text)?.epoch ?? move.epoch) < move.epoch);
  const then = { ...state, moves: earlier, ticket: { ...state.ticket, site: move.from } };
  const previews = previewSteps(config, then, move.to, []).steps;
  let nextMs = move.endedAtMs - zeroMs;
  return move.steps.map(({ step, status, attempt, begunAtMs, finishedAtMs, code }): Bar => {
    const { what = "", usualMs = null } = previews.find((one) => one.step === step) ?? {};
    const usual = usualMs === null ? "" : span(usualMs);
    if (begunAtMs === null) {
      const isComing = move.status === "running";
      const [fromMs, lengthMs] = [nextMs, isComing ? (usualMs ?? 0) : 0];
      nextMs += lengthMs;
      return {
        name: step,
        state: isComing ? "waits" : "skipped",
        fromMs,
        lengthMs,
        took: "",
        usual,
        text: isComing ? what : "not begun",
      };
    }
    const firstMs = firstBegun(own, move, step) ?? begunAtMs;
    const lease = step === "fence" ? move.outage?.waits?.find(({ on }) => on === "lease") : undefined;
    const untilMs = finishedAtMs ?? move.endedAtMs;
    const isRunning = status === "begun" && move.status === "running";
    if (isRunning) nextMs = Math.max(nextMs, begunAtMs + (usualMs ?? 0) - zeroMs);
    const result =
      status === "done" || isRunning
        ? ""
        : `; ${status === "begun" ? "no outcome" : status}${code === null ? "" : ` [${code}]`}`;
    return {
      name: step,
      state: isRunning ? "running" : status === "done" ? "done" : status === "skipped" ? "skipped" : "failed",
      fromMs: firstMs - zeroMs,
      lengthMs: untilMs - firstMs,
      took: span(untilMs - begunAtMs),
      usual,
      text: `${what}${attempt > 1 ? `; ${attempt} attempts (the time is that of the last)` : ""}${result}${lease === undefined ? "" : `; waited for ${describeAwaited(lease)}`}`,
    };
  });
}

/** When the first attempt of the step began, if its record is still kept: a move remembers only the last. */
export function firstBegun(
  records: readonly AuditRecord[],
  move: AnyMove,
  step: StepName,
): number | undefined {
  return records.find((one) => one.epoch === move.epoch && one.step === step && one.kind === "step_begun")
    ?.atMs;
}

/** A move that did not succeed has no figure of its own: the next successful one includes its time. */
function formatOutage({ moves }: GroupPast, move: AnyMove): string {
  if (move.kind === "initial") return "This was the group's first start: no clients were moved.";
  if (move.status === "running") return "The time without service is known once the move is done.";
  if (move.status !== "done" && !hasActed(move)) return "No step interrupted the service.";
  const last = moves.find(({ status, epoch }) => epoch >= move.epoch && status === "done");
  if (last === undefined) return "The service may be interrupted, and no move has succeeded since.";
  if (last.outage === undefined) return "It is not known how long clients were without service.";
  const until = last === move ? "" : `, until move ${last.epoch} restored it`;
  return `Clients spent ${describeOutage(last.outage)}${until}.`;
}
