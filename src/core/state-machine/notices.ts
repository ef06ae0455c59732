/**
 * Turns what a command did into notices, and puts them into the outboxes of the receivers that want them. It is part
 * of applying that command, so an event cannot be in the log without its notice.
 *
 * Invariant: an outbox is bounded, and counts every event that it was given, in a notice or as omitted.
 */

import { abridged } from "../base/abridged.js";
import { type AgentFault, isCriticalFault } from "../model/agents/agent-faults.js";
import { anyGroup } from "../model/agents/leave.js";
import { findGroup } from "../model/config.js";
import { lookup } from "../model/group.js";
import type { Command } from "../model/log/command.js";
import {
  CIRCUMSTANCES_VERSION,
  FIELDS_VERSION,
  logVersionOf,
  OUTAGE_FIRST_VERSION,
  PAGING_VERSION,
  PRIMARY_UNKNOWN_VERSION,
  PROMPT_SERVED_VERSION,
} from "../model/log/log-version.js";
import { isUndone } from "../model/move.js";
import {
  ALL_EVENTS,
  CRITICAL_PACE,
  isCritical,
  isFailover,
  isOutage,
  isPager,
  isSameIncident,
  NO_NOTIFICATIONS,
  type Notice,
  type NotifyEvent,
  OTHER_SUBJECTS,
  OUTAGE_TEXT_MAX,
  type Outbox,
  PAGER_EVENTS,
  RECOVERIES,
  type ReceiverConfig,
  rankOf,
  wantsClientEvents,
  wantsGroup,
} from "../model/notify.js";
import { isDrill } from "../model/old-records.js";
import type { State } from "../model/state.js";
import { BLOCKED } from "../model/status/diagnose.js";
import { PRIMARY_UNKNOWN } from "../model/status/readiness.js";
import { formerVoters, isBeingTakenOver } from "../model/takeover.js";
import { faultText, newFaults } from "./apply-agents.js";
import type { AuditEvent, Stamp } from "./change.js";
import { countChange } from "./flapping.js";
import { endedIncidents } from "./incidents.js";

/** The maximum number of notices waiting for one receiver. */
const NOTICES_MAX = 200;
/** Unit: characters. */
const TEXT_MAX = 500;

/** The events that follow from the kind of an audit record alone. */
const EVENT_OF_RECORD: Readonly<Record<string, NotifyEvent>> = {
  decision: "switch_begun",
  plan_done: "switch_done",
  plan_failed: "switch_failed",
  plan_rolled_back: "switch_failed",
  hold: "on_hold",
  resume: "resumed",
};

export type Occurrence = Omit<Notice, "count" | "firstWallMs" | "wallMs" | "outdated" | "leave">;

/** `after`, plus the notices for the command that produced it from `before` and wrote these audit `events`. */
export function withNotices(
  before: State,
  after: State,
  stamp: Stamp,
  command: Command,
  events: readonly AuditEvent[],
): State {
  const state = before.config === after.config ? after : withoutRemovedReceivers(after);
  if (state.config?.notify === undefined) return state;
  const occurrences =
    command.kind === "agent_faults"
      ? ofAgents(before, command.group, command.faults).map((one) => withCircumstances(before, command, one))
      : events.flatMap((event) =>
          event.kind === "witness" || event.kind === "member"
            ? ofWitness(before, command, event)
            : command.kind === "gap"
              ? ofGap(before, state, command.group, event)
              : ofGroup(state, command, event).map((one) => withCircumstances(before, command, one)),
        );
  return withResolvesDue(withOccurrences(state, stamp, occurrences), stamp);
}

function withCircumstances(before: State, command: Command, occurrence: Occurrence): Occurrence {
  const group = lookup(before.groups, occurrence.subject);
  if (group === undefined || logVersionOf(before) < CIRCUMSTANCES_VERSION) return occurrence;
  if (isBeingTakenOver(before, group) && command.kind !== "resume") return { ...occurrence, takeover: true };
  const mode = before.config && findGroup(before.config, group.id)?.mode;
  const isObserving = mode === "observe" && occurrence.event === "switch_blocked";
  return isObserving ? { ...occurrence, observing: true } : occurrence;
}

/** Makes a message due for each pager that has an incident to resolve. */
function withResolvesDue(state: State, { nowMs }: Stamp): State {
  const { notifications, config } = state;
  if (!notifications?.outboxes.some(({ open }) => open?.length)) return state;
  const outboxes = notifications.outboxes.map((outbox) => {
    const receiver = config?.notify?.find(({ id }) => id === outbox.receiver);
    if (receiver === undefined || !isPager(receiver)) return outbox;
    const times = endedIncidents(state, receiver, outbox).map(({ atMs }) => atMs);
    const dueAtMs = Math.max(nowMs + receiver.gatherMs, Math.min(...times));
    return dueAtMs < (outbox.dueAtMs ?? Infinity) ? { ...outbox, dueAtMs } : outbox;
  });
  return { ...state, notifications: { ...notifications, outboxes } };
}

/** The state with these occurrences queued for each receiver that wants them. */
export function withOccurrences(state: State, stamp: Stamp, occurrences: readonly Occurrence[]): State {
  const notifications = state.notifications ?? NO_NOTIFICATIONS;
  let { outboxes } = notifications;
  const isPaging = logVersionOf(state) >= PAGING_VERSION;
  for (const receiver of state.config?.notify ?? []) {
    const wanted = occurrences.filter((one) => wants(receiver, one, isPaging));
    if (wanted.length === 0) continue;
    const old = outboxes.find((one) => one.receiver === receiver.id);
    const outbox = wanted.reduce(
      (box, one) => add(box, receiver, stamp, one, logVersionOf(state)),
      old ?? emptyOutbox(receiver),
    );
    outboxes = old === undefined ? [...outboxes, outbox] : outboxes.with(outboxes.indexOf(old), outbox);
  }
  return outboxes === notifications.outboxes
    ? state
    : { ...state, notifications: { ...notifications, outboxes } };
}

function withoutRemovedReceivers(state: State): State {
  const { notifications, config } = state;
  if (notifications === undefined) return state;
  const outboxes = notifications.outboxes.filter(({ receiver }) =>
    config?.notify?.some(({ id }) => id === receiver),
  );
  return { ...state, notifications: { ...notifications, outboxes } };
}

function ofWitness(before: State, command: Command, { message: text }: AuditEvent): Occurrence[] {
  if (command.kind === "member_promote")
    return formerVoters(before)
      .filter(({ node }) => node === command.node)
      .map(({ witness }) => ({ event: "witness_back", subject: witness, group: null, text, switch: null }));
  if (command.kind !== "stale" && command.kind !== "observe") return [];
  const common = { subject: command.witness, group: null, text, switch: null };
  if (command.kind === "stale") return [{ event: "witness_lost", ...common }];
  const record = lookup(before.witnesses, command.witness);
  // A new witness is also stale, until its first view arrives.
  const wasLost = record?.stale === true && Object.keys(record.observations).length > 0;
  return wasLost ? [{ event: "witness_back", ...common }] : [];
}

/** The lesser faults are reported as a change of readiness. */
export function ofAgents(before: State, group: string, faults: readonly AgentFault[]): Occurrence[] {
  return newFaults(lookup(before.groups, group)?.agentFaults ?? [], faults)
    .filter(isCriticalFault)
    .map((fault) => ({
      event: "switch_blocked",
      subject: group,
      group,
      text: faultText(group, fault),
      switch: null,
      cause: fault.code,
    }));
}

/** A gap that ended in a switch is not counted, and the switch has its own notices. */
function ofGap(before: State, after: State, group: string, { message: text }: AuditEvent): Occurrence[] {
  const isCounted = lookup(after.groups, group)?.gaps !== lookup(before.groups, group)?.gaps;
  return isCounted ? [{ event: "gate_gap", subject: group, group, text, switch: null }] : [];
}

function ofGroup(
  state: State,
  command: Command,
  { kind, group: id, message, fields }: AuditEvent,
): Occurrence[] {
  // No command is waiting for a standby that was off, and its group may be gone from the status.
  if (command.kind === "leave_remark")
    return anyGroup(state, command.group)?.leave?.off.includes(command.agent)
      ? [{ event: "on_hold", subject: command.group, group: command.group, text: message, switch: null }]
      : [];
  const group = id === null ? undefined : lookup(state.groups, id);
  if (group === undefined) return [];
  const common = { subject: group.id, group: group.id, text: message, switch: null };
  if (command.kind === "propose") {
    const { plan, from, to } = command;
    return [{ event: "proposal", ...common, switch: { kind: plan, from, to, epoch: null } }];
  }
  // Notices of one subject are merged, and each site's finding has its own text.
  if (command.kind === "compared")
    return command.diverged
      ? [{ event: "data_set_aside", ...common, subject: `${group.id}/${command.site}` }]
      : [];
  if (command.kind === "clients") {
    const isUnchecked = fields?.result === "unchecked" && logVersionOf(state) >= FIELDS_VERSION;
    const event = command.isServed ? "served" : "not_served";
    return [{ event, ...common, ...(isUnchecked && { cause: "unchecked" }) }];
  }
  if (command.kind === "readiness") {
    const change: Occurrence = { event: command.code === null ? "ready" : "not_ready", ...common };
    const mayBeDown = command.code === PRIMARY_UNKNOWN && logVersionOf(state) >= PRIMARY_UNKNOWN_VERSION;
    return mayBeDown ? [change, { event: "switch_blocked", ...common }] : [change];
  }
  if (command.kind === "note" && command.withheld !== undefined) {
    const { from, to } = command.withheld;
    return [{ event: "switch_blocked", ...common, switch: { kind: "failover", from, to, epoch: null } }];
  }
  // Before a group has its first primary, every start would count as a blocked switch.
  if (command.kind === "note")
    return BLOCKED.has(command.code) && (group.ticket.site ?? group.observed?.site) != null
      ? [{ event: "switch_blocked", ...common }]
      : [];
  const event = lookup(EVENT_OF_RECORD, kind);
  if (event === undefined) return [];
  const { plan } = group;
  if (plan === null || !event.startsWith("switch_")) return [{ event, ...common }];
  // The rollback that follows reports how a failover that was called off ends.
  if (isUndone(plan) && plan.aborted === null && logVersionOf(state) >= FIELDS_VERSION) return [];
  // Choosing the first primary moves nothing, so only its failure is reported.
  if (plan.kind === "initial" && event !== "switch_failed") return [];
  const move = { kind: plan.kind, from: plan.from, to: plan.to, epoch: plan.epoch };
  const isMarked = isDrill(state, plan) && logVersionOf(state) >= PAGING_VERSION;
  return [{ event, ...common, switch: isMarked ? { ...move, drill: true } : move }];
}

/** `isPaging`, here and below: the log has `PAGING_VERSION`. */
function wants(receiver: ReceiverConfig, occurrence: Occurrence, isPaging: boolean): boolean {
  const { events } = receiver;
  const { event, group } = occurrence;
  if (group !== null && !wantsGroup(receiver, group)) return false;
  // It corrects what those two have said about a loss.
  if (event === "data_set_aside" && (events.includes("switch_done") || events.includes("switch_failed")))
    return true;
  if (event === "gate_gap" && events.includes("not_ready") && !isPager(receiver)) return true;
  if (isPaging && isPager(receiver)) {
    // Whatever its severity, an incident may wake somebody.
    if (event in RECOVERIES || (occurrence.switch?.drill && !isCritical(occurrence))) return false;
    if (isFailover(occurrence) && PAGER_EVENTS.every((one) => events.includes(one))) return true;
  }
  return event === "not_served" || event === "served" ? wantsClientEvents(receiver) : events.includes(event);
}

function emptyOutbox({ id }: ReceiverConfig): Outbox {
  return {
    receiver: id,
    notices: [],
    omitted: {},
    dueAtMs: null,
    message: null,
    claims: 0,
    pace: null,
    causes: [],
  };
}

function add(
  outbox: Outbox,
  receiver: ReceiverConfig,
  stamp: Stamp,
  occurrence: Occurrence,
  logVersion: number,
): Outbox {
  const { text, switch: move } = occurrence;
  const isPaging = logVersion >= PAGING_VERSION;
  const goesFirst = isOutage(occurrence) && logVersion >= OUTAGE_FIRST_VERSION;
  const cut = text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX - 1)}…` : text;
  const isSameMove = (other: Notice["switch"]): boolean =>
    other?.kind === move?.kind && other?.drill === move?.drill;
  const same = outbox.notices.find(
    (one) => isSameIncident(one, occurrence) && (!isPaging || isSameMove(one.switch)),
  );
  const notice: Notice = {
    ...occurrence,
    text: goesFirst ? abridged(text, OUTAGE_TEXT_MAX) : cut,
    count: (same?.count ?? 0) + 1,
    firstWallMs: same?.firstWallMs ?? stamp.wallMs,
    wallMs: stamp.wallMs,
  };
  const { causes, heldUntilMs } = countChange(outbox, receiver, stamp.nowMs, occurrence);
  // Whoever has heard of an outage is waiting for its end.
  const isAwaited =
    occurrence.event === "served" && heldUntilMs === null && logVersion >= PROMPT_SERVED_VERSION;
  const isUrgent = (isPaging && isCritical(occurrence)) || isAwaited;
  const gatherMs = Math.min(receiver.gatherMs, isUrgent ? CRITICAL_PACE.gatherMs : Infinity);
  const isHeld = heldUntilMs !== null && !(isPaging && isNews(outbox, receiver, occurrence));
  const atMs = isHeld ? heldUntilMs : stamp.nowMs + gatherMs;
  const due = isUrgent ? "criticalAtMs" : "dueAtMs";
  const notices = [...outbox.notices.filter((one) => one !== same), notice];
  const times = {
    [due]: Math.min(outbox[due] ?? atMs, atMs),
    ...(goesFirst && { outageAtMs: Math.min(outbox.outageAtMs ?? atMs, atMs) }),
  };
  return bounded({ ...outbox, notices, ...times, causes }, isPaging);
}

/** Whether the receiver's last word is that all is well, so that the event must not wait even if its cause flaps. */
function isNews(
  { open = [], notices }: Outbox,
  receiver: ReceiverConfig,
  { event, subject }: Occurrence,
): boolean {
  if (event === "gate_gap") return false;
  if (isPager(receiver))
    return !open.some((one) => one.event === event && [subject, OTHER_SUBJECTS].includes(one.subject));
  return event === "not_served" && !notices.some((one) => isSameIncident(one, { event: "served", subject }));
}

/** A full outbox drops its oldest notice of the lowest severity, and only counts it. */
function bounded(outbox: Outbox, isPaging: boolean): Outbox {
  const { notices, omitted } = outbox;
  if (notices.length <= NOTICES_MAX) return outbox;
  const rank = (one: Notice): number => (isPaging ? rankOf(one) : ALL_EVENTS.indexOf(one.event));
  const least = notices.reduce((found, one) => (rank(one) > rank(found) ? one : found));
  return {
    ...outbox,
    notices: notices.filter((one) => one !== least),
    omitted: { ...omitted, [least.event]: (omitted[least.event] ?? 0) + least.count },
  };
}
