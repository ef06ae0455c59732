/**
 * Client sessions: a write that is retried after an unknown outcome is applied once (Raft dissertation, 6.3).
 *
 * A client picks a random id and numbers its writes from 1; both are stored in the log entry. For each session, `apply`
 * keeps the last number and its outcome. A repeated number changes nothing and gets the original answer; an older one
 * is refused; a later one proceeds. An unknown session is new if the number is 1, and otherwise has been evicted. Then
 * nobody can tell whether an earlier copy was applied, so the write is explicitly refused instead of being applied
 * again.
 *
 * The table is bounded by count and by cluster time, and both kinds of eviction follow from the log alone. So the
 * guarantee has a precise limit: a retry is recognised for `SESSION_KEEP_MS`, provided that fewer than `SESSIONS_MAX`
 * other sessions have written. Refusals are outcomes too, and the leader's own refusal of a write with a session key
 * goes through the log (`refuse` in command.ts). Otherwise a delayed copy could be applied after its client was told
 * that nothing was done.
 */
import type { LogIndex } from "../base/ids.js";
import type { RefusalCode } from "../model/code.js";
import { type Command, isMemberCommand } from "../model/log/command.js";
import type { AuditRecord, SessionKey, SessionRecord, WriteOutcome } from "../model/state.js";

/** The maximum number of sessions; beyond it, the one that wrote least recently is evicted. */
export const SESSIONS_MAX = 512;
/** A session that has not written for this long is evicted. Unit: ms of cluster time. */
export const SESSION_KEEP_MS = 3_600_000;

/** A refusal as it is recorded. */
export function refusedOutcome(code: RefusalCode, message: string): WriteOutcome {
  return { kind: "refused", code, message };
}

/**
 * The outcome of the write with that key, or why it is no longer known; null if the write is new and must be decided.
 * The leader checks this before it validates the write, and `apply` checks again.
 */
export function recall(sessions: readonly SessionRecord[], key: SessionKey): WriteOutcome | null {
  const known = sessions.find(({ id }) => id === key.id);
  if (known === undefined) {
    if (key.sequence === 1) return null;
    return refusedOutcome(
      "session_expired",
      `session ${key.id} is not known any more, so nobody can tell here whether its write ${key.sequence} was applied: ` +
        "look at status and history, then ask with a new session",
    );
  }
  if (key.sequence > known.sequence) return null;
  if (key.sequence === known.sequence) return known.outcome;
  return refusedOutcome(
    "session_stale",
    `session ${key.id} has come to its write ${known.sequence}, and what became of write ${key.sequence} is not kept any more: ` +
      "look at history",
  );
}

/** The table without the sessions that are too old at cluster time `nowMs`. */
export function freshSessions(sessions: readonly SessionRecord[], nowMs: number): readonly SessionRecord[] {
  // The oldest session comes first and times only grow, so the expired sessions are a prefix.
  const from = sessions.findIndex(({ usedAtMs }) => nowMs - usedAtMs <= SESSION_KEEP_MS);
  return from < 0 ? [] : sessions.slice(from);
}

/** The table with the outcome of a write that `recall` did not know. */
export function remember(
  sessions: readonly SessionRecord[],
  key: SessionKey,
  outcome: WriteOutcome,
  nowMs: number,
): readonly SessionRecord[] {
  const record: SessionRecord = { id: key.id, sequence: key.sequence, usedAtMs: nowMs, outcome };
  return [...sessions.filter(({ id }) => id !== key.id), record].slice(-SESSIONS_MAX);
}

/** The refusal code for a command that the leader accepted, but that no longer fits the state when it is applied. */
function raceCode(command: Command): RefusalCode {
  switch (command.kind) {
    case "abort":
      return "too_late";
    case "access_grant":
      return "token_exists";
    case "access_revoke":
      return "unknown_token";
    case "configure":
    case "config_adopt":
      return "config_conflict";
    case "access_invite":
    case "reject":
      return "outdated";
    case "decide":
      return command.approves === undefined ? "plan_running" : "outdated";
    case "decide_together":
      return command.decisions.some(({ approves }) => approves !== undefined) ? "outdated" : "plan_running";
    case "maintenance":
      return "unknown_site";
    default:
      return "plan_running";
  }
}

/** The client's result for a command that was applied at `index`; `reason` is null if it was accepted. */
export function outcomeOf(
  index: LogIndex,
  command: Command,
  records: readonly AuditRecord[],
  reason: string | null,
): WriteOutcome {
  if (command.kind === "refuse") return refusedOutcome(command.code, command.message);
  if (reason !== null) {
    const code = isMemberCommand(command) ? "change_running" : raceCode(command);
    return refusedOutcome(code, `the state changed before the request was decided: ${reason}`);
  }
  if (command.kind === "decide_together") {
    // The group that the operator named comes first.
    const [first, ...others] = command.decisions;
    const message = `${records[0]?.message ?? "done"}; together with ${others.map(({ group }) => group).join(", ")}`;
    return { kind: "accepted", index, epoch: first?.epoch ?? null, message };
  }
  return {
    kind: "accepted",
    index,
    epoch: command.kind === "decide" ? command.epoch : null,
    message: records.at(command.kind === "decide" ? 0 : -1)?.message ?? "done",
  };
}
