/**
 * `apply`: the fold of the replicated log into the replicated state. The one place where the state changes.
 *
 * A command is one leader's intention, and may be committed by its successor. So each is validated again here, by
 * compare-and-set against the current state, and one that no longer fits is a no-op with a reason. Apply is total
 * (malformed input is refused, naming the invalid field) and depends only on its arguments, so every witness reaches a
 * byte-identical state.
 *
 * Invariants: cluster time, indices and epochs only grow; at most one plan of a group runs; at most one site holds a
 * group's ticket, under the epoch of the plan that granted it; a write with a session key is applied at most once.
 */

import type { LogIndex, Term } from "../base/ids.js";
import type { Command, Envelope } from "../model/log/command.js";
import { envelopeError } from "../model/log/command-shape.js";
import { type AuditRecord, HISTORY_MAX, type State, type WriteOutcome } from "../model/state.js";
import { abort } from "./abort.js";
import { changeAccess } from "./apply-access.js";
import { agentFaults, agentHost, retire } from "./apply-agents.js";
import { configure } from "./apply-config.js";
import { endFailsafe, hostsOff, panel } from "./apply-failsafe.js";
import { gap } from "./apply-gap.js";
import { clients, note, readiness, resume, serving } from "./apply-group.js";
import { hold, holdTimer } from "./apply-hold.js";
import { lease } from "./apply-lease.js";
import { leave, leaveRemark, left } from "./apply-leave.js";
import { changeMaintenance } from "./apply-maintenance.js";
import { memberAdd, memberBind, memberPromote, memberRemove } from "./apply-members.js";
import { changeNotifications } from "./apply-notify.js";
import { begin, close, decide, decideTogether, finish, grant } from "./apply-plan.js";
import { propose, reject, withdraw } from "./apply-proposal.js";
import { recordsBegin, recordsFinish } from "./apply-records.js";
import { upgrade } from "./apply-upgrade.js";
import { observe, stale } from "./apply-view.js";
import { type Change, refused, type Stamp, storedEvent } from "./change.js";
import { configAdopt } from "./config-versions.js";
import { changeData } from "./database/apply-data.js";
import { restarted } from "./database/apply-restart.js";
import { compared, resumed } from "./database/loss-claims.js";
import { withNotices } from "./notices.js";
import { freshSessions, outcomeOf, recall, refusedOutcome, remember } from "./sessions.js";

/** What applying one entry did. */
export interface Applied {
  readonly state: State;
  /** The new records of `state.history`, for watchers. */
  readonly records: readonly AuditRecord[];
  /** False: the compare-and-set failed; the command was a no-op. */
  readonly accepted: boolean;
  /** Why it was refused; empty when accepted. */
  readonly reason: string;
  /** The result for the client; for a repeated write, the result of the first one. */
  readonly outcome: WriteOutcome;
}

/** Applies a command at its place in the log. Total on arbitrary envelopes, never throws. */
export function apply(
  state: State,
  at: { readonly index: LogIndex; readonly term: Term },
  envelope: Envelope,
): Applied {
  const error = envelopeError(envelope);
  if (error !== null) {
    const reason = `malformed: ${error}`;
    const outcome = refusedOutcome("invalid", reason);
    return { state: applyEmpty(state, at), records: [], accepted: false, reason, outcome };
  }
  const nowMs = Math.max(state.clusterTimeMs, envelope.atMs);
  const stamped: State = {
    ...state,
    appliedIndex: at.index,
    appliedTerm: at.term,
    clusterTimeMs: nowMs,
  };
  const { session } = envelope;
  if (session === undefined) return decided(stamped, at, envelope);
  const sessions = freshSessions(stamped.sessions, nowMs);
  const known = recall(sessions, session);
  if (known !== null) {
    const reason = `write ${session.sequence} of session ${session.id} is settled or forgotten`;
    return { state: stamped, records: [], accepted: false, reason, outcome: known };
  }
  const applied = decided(stamped, at, envelope);
  const remembered = remember(sessions, session, applied.outcome, nowMs);
  return { ...applied, state: { ...applied.state, sessions: remembered } };
}

/** Applies a command that is neither malformed nor a repetition, to a state that is already stamped. */
function decided(
  state: State,
  at: { readonly index: LogIndex; readonly term: Term },
  envelope: Envelope,
): Applied {
  const { command, leader, wallMs } = envelope;
  const nowMs = state.clusterTimeMs;
  const stamp = { index: at.index, nowMs, wallMs, leader };
  const change = changeOf(state, stamp, command);
  if (change.kind === "refused") {
    const outcome = outcomeOf(at.index, command, [], change.reason);
    return { state, records: [], accepted: false, reason: change.reason, outcome };
  }
  // An entry may hold several commands: their records are numbered consecutively.
  const before = state.history.at(-1);
  const firstSeq = before?.index === at.index ? before.seq + 1 : 0;
  const records = change.events.map(
    (event, i): AuditRecord => ({
      index: at.index,
      seq: firstSeq + i,
      term: at.term,
      atMs: nowMs,
      wallMs,
      leader,
      ...storedEvent(change.state, event),
    }),
  );
  const outcome = outcomeOf(at.index, command, records, null);
  const changed = withNotices(state, change.state, stamp, command, records);
  const next =
    records.length === 0
      ? changed
      : { ...changed, history: [...changed.history, ...records].slice(-HISTORY_MAX) };
  return { state: next, records, accepted: true, reason: "", outcome };
}

/** Applies Raft's own empty entry, with which each leader begins: only the position moves. */
export function applyEmpty(state: State, at: { readonly index: LogIndex; readonly term: Term }): State {
  return { ...state, appliedIndex: at.index, appliedTerm: at.term };
}

function changeOf(state: State, stamp: Stamp, command: Command): Change {
  switch (command.kind) {
    case "configure":
      return configure(state, stamp, command);
    case "config_adopt":
      return configAdopt(state, stamp, command);
    case "records_begin":
      return recordsBegin(state, command);
    case "records_finish":
      return recordsFinish(state, stamp, command);
    case "observe":
      return observe(state, stamp, command);
    case "stale":
      return stale(state, stamp, command);
    case "decide":
      return decide(state, stamp, command);
    case "decide_together":
      return decideTogether(state, stamp, command);
    case "maintenance":
      return changeMaintenance(state, stamp, command);
    case "begin":
      return begin(state, stamp, command);
    case "finish":
      return finish(state, stamp, command);
    case "lease":
      return lease(state, command);
    case "synced":
    case "reached":
    case "accept_restore":
    case "rejoin":
      return changeData(state, stamp, command);
    case "compared":
      return compared(state, command);
    case "resumed":
      return resumed(state, command);
    case "restarted":
      return restarted(state, command);
    case "gap":
      return gap(state, stamp, command);
    case "panel":
      return panel(state, stamp, command);
    case "panel_end":
      return endFailsafe(state, stamp, command);
    case "hosts_off":
      return hostsOff(state, stamp, command);
    case "agent_faults":
      return agentFaults(state, command);
    case "agent_host":
      return agentHost(state, command);
    case "retire":
      return retire(state, command);
    case "leave":
      return leave(state, command);
    case "left":
      return left(state, command);
    case "leave_remark":
      return leaveRemark(state, command);
    case "grant":
      return grant(state, stamp, command);
    case "close":
      return close(state, stamp, command);
    case "abort":
      return abort(state, stamp, command);
    case "propose":
      return propose(state, stamp, command);
    case "withdraw":
      return withdraw(state, command);
    case "reject":
      return reject(state, stamp, command);
    case "hold":
      return hold(state, stamp, command);
    case "hold_timer":
      return holdTimer(state, stamp, command);
    case "resume":
      return resume(state, command);
    case "note":
      return note(state, command);
    case "serving":
      return serving(state, command);
    case "readiness":
      return readiness(state, command);
    case "clients":
      return clients(state, stamp, command);
    case "noop":
      return { kind: "changed", state, events: [] };
    case "member_add":
      return memberAdd(state, stamp, command);
    case "member_promote":
      return memberPromote(state, stamp, command);
    case "member_remove":
      return memberRemove(state, stamp, command);
    case "member_bind":
      return memberBind(state, command);
    case "access_grant":
    case "access_revoke":
    case "access_invite":
      return changeAccess(state, command);
    case "notify_claim":
    case "notify_result":
    case "notify_warn":
      return changeNotifications(state, stamp, command);
    case "upgrade":
      return upgrade(state, command);
    case "refuse":
      return refused(command.message);
    default:
      return refused(`unknown command ${String((command as { kind?: unknown }).kind)}`);
  }
}
