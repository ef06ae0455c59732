/** A group's history as lanes: who was primary, the health of each site, the steps, and who led. Pure. */
import type { AuditRecord } from "../../core/model/state.js";
import { needsTicket } from "../../core/model/step.js";
import { type AnyMove, firstBegun, type GroupPast } from "./move-view.js";
import type { Lane } from "./view.js";

type Change = Lane["changes"][number];

/** `history`: the records of all groups, each of which names the leader at the time. `term`: the current one. */
export function lanesOf(past: GroupPast, history: readonly AuditRecord[], term?: number): Lane[] {
  const sites = [...past.health.verdicts].map(([site, changes]) => ({
    name: site,
    changes: changes.map(
      ({ wallMs, verdict }): Change => ({
        atMs: wallMs,
        tone: verdict === "unknown" ? "none" : verdict,
        text: verdict,
      }),
    ),
  }));
  return [
    { name: "primary", changes: past.moves.flatMap((move) => primaryChanges(past, move)) },
    ...sites,
    { name: "steps", changes: past.moves.flatMap((move) => stepChanges(past, move)) },
    { name: "leader", changes: leaderChanges(history, term) },
  ];
}

/** An election leaves no record: it happened at some time between the records of two terms. */
function leaderChanges(history: readonly AuditRecord[], currentTerm?: number): Change[] {
  return history.flatMap(({ wallMs: atMs, leader, term }, at) => {
    const changes: Change[] = [];
    if (term !== history[at - 1]?.term)
      changes.push({
        atMs,
        tone: "up",
        text: `${leader}, term ${term}`,
      });
    if (term !== (history[at + 1]?.term ?? currentTerm ?? term))
      changes.push({ atMs, tone: "up", text: "a leader was elected during this period" });
    return changes;
  });
}

const wallOf = (move: AnyMove, atMs: number): number => move.startedWallMs + atMs - move.startedAtMs;

/** The ticket is revoked at the decision (if leased, at the fence), and granted before the first step that needs it. */
function primaryChanges({ config }: GroupPast, move: AnyMove): Change[] {
  const fence = move.steps.find(({ step }) => step === "fence");
  const takenMs = config.fence.kind === "agent" ? (fence?.begunAtMs ?? null) : move.startedAtMs;
  const isGiven =
    move.status === "done" || move.steps.some(({ step, attempt }) => needsTicket(step) && attempt > 0);
  const givenMs = move.steps.findLast(({ step }) => !needsTicket(step))?.finishedAtMs ?? move.startedAtMs;
  return [
    ...(takenMs === null ? [] : [{ atMs: wallOf(move, takenMs), tone: "none", text: "none" } as const]),
    ...(isGiven ? [{ atMs: wallOf(move, givenMs), tone: "held", text: move.to } as const] : []),
  ];
}

function stepChanges({ records }: GroupPast, move: AnyMove): Change[] {
  return move.steps.flatMap(({ step, status, attempt, begunAtMs, finishedAtMs }): Change[] => {
    if (begunAtMs === null) return [];
    const hasFailed = status === "failed" || status === "unknown";
    return [
      {
        atMs: wallOf(move, (attempt > 1 ? firstBegun(records, move, step) : undefined) ?? begunAtMs),
        tone: hasFailed ? "down" : "move",
        text: hasFailed ? `${step} failed` : step,
      },
      { atMs: wallOf(move, finishedAtMs ?? move.endedAtMs), tone: "gap", text: "" },
    ];
  });
}
