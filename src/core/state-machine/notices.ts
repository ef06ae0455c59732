/**
 * Turns what a command did into notices, and puts them into the outboxes of the receivers that want them. It is part
 * of applying that command, so an event cannot be in the log without its notice.
 *
 * Invariant: an outbox is bounded, and counts every event that it was given, in a notice or as omitted.
 */
import type { Command } from "../model/command.js";
import { PRIMARY_SILENT } from "../model/failsafe.js";
import { lookup } from "../model/group.js";
import { logVersionOf } from "../model/log-version.js";
import {
  ALL_EVENTS,
  NO_NOTIFICATIONS,
  type Notice,
  type NotifyEvent,
  type Outbox,
  type ReceiverConfig,
  wantsClientEvents,
} from "../model/notify.js";
import { PRIMARY_UNKNOWN, PRIMARY_UNKNOWN_VERSION } from "../model/readiness.js";
import type { State } from "../model/state.js";
import { matchesGlob } from "../model/status-filter.js";
import { STEP_RETRIED } from "../model/step.js";
import type { AuditEvent, Stamp } from "./change.js";

/** The maximum number of notices waiting for one receiver. */
const NOTICES_MAX = 200;
/** Unit: characters. */
const TEXT_MAX = 500;
/** The maximum number of causes whose changes are counted for one receiver. */
const CAUSES_MAX = 1000;
/** The number of changes of one cause per window that are sent without delay: failure, recovery, and failure again. */
const CHANGES_SENT_AT_ONCE = 3;

/** Events that can flap, and the cause that they share. Policy already bounds switches, and people ask for holds. */
const CAUSES: Readonly<Partial<Record<NotifyEvent, string>>> = {
  not_ready: "readiness",
  ready: "readiness",
  not_served: "clients",
  served: "clients",
  witness_lost: "witness",
  witness_back: "witness",
  proposal: "proposal",
  switch_blocked: "blocked",
};

/** The codes of notes on a group that should move but does not. */
const BLOCKED: ReadonlySet<string | null> = new Set([
  "agents_missing",
  "all_down",
  "hold_down",
  "budget_spent",
  "no_candidate",
  "hold_blocks",
  "partner_blocks",
  STEP_RETRIED,
  PRIMARY_SILENT,
]);

/** The events that follow from the kind of an audit record alone. */
const EVENT_OF_RECORD: Readonly<Record<string, NotifyEvent>> = {
  decision: "switch_begun",
  plan_done: "switch_done",
  plan_failed: "switch_failed",
  plan_rolled_back: "switch_failed",
  hold: "on_hold",
  resume: "resumed",
};

export type Occurrence = Pick<Notice, "event" | "subject" | "group" | "text" | "switch">;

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
  const occurrences = events.flatMap((event) =>
    event.kind === "witness" ? ofWitness(before, command, event) : ofGroup(state, command, event),
  );
  return withOccurrences(state, stamp, occurrences);
}

/** The state with these occurrences queued for each receiver that wants them. */
export function withOccurrences(state: State, stamp: Stamp, occurrences: readonly Occurrence[]): State {
  const notifications = state.notifications ?? NO_NOTIFICATIONS;
  let { outboxes } = notifications;
  for (const receiver of state.config?.notify ?? []) {
    const wanted = occurrences.filter((one) => wants(receiver, one));
    if (wanted.length === 0) continue;
    const old = outboxes.find((one) => one.receiver === receiver.id);
    const outbox = wanted.reduce((box, one) => add(box, receiver, stamp, one), old ?? emptyOutbox(receiver));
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
  if (command.kind !== "stale" && command.kind !== "observe") return [];
  const told = { subject: command.witness, group: null, text, switch: null };
  if (command.kind === "stale") return [{ event: "witness_lost", ...told }];
  const record = lookup(before.witnesses, command.witness);
  // A new witness is also stale, until its first view arrives.
  const wasLost = record?.stale === true && Object.keys(record.observations).length > 0;
  return wasLost ? [{ event: "witness_back", ...told }] : [];
}

function ofGroup(state: State, command: Command, { kind, group: id, message }: AuditEvent): Occurrence[] {
  const group = id === null ? undefined : lookup(state.groups, id);
  if (group === undefined) return [];
  const told = { subject: group.id, group: group.id, text: message, switch: null };
  if (command.kind === "propose") {
    const { plan, from, to } = command;
    return [{ event: "proposal", ...told, switch: { kind: plan, from, to, epoch: null } }];
  }
  if (command.kind === "clients") return [{ event: command.isServed ? "served" : "not_served", ...told }];
  if (command.kind === "readiness") {
    const change: Occurrence = { event: command.code === null ? "ready" : "not_ready", ...told };
    const mayBeDown = command.code === PRIMARY_UNKNOWN && logVersionOf(state) >= PRIMARY_UNKNOWN_VERSION;
    return mayBeDown ? [change, { event: "switch_blocked", ...told }] : [change];
  }
  // Before a group has its first primary, every start would count as a blocked switch.
  if (command.kind === "note")
    return BLOCKED.has(command.code) && group.ticket.site !== null
      ? [{ event: "switch_blocked", ...told }]
      : [];
  const event = lookup(EVENT_OF_RECORD, kind);
  if (event === undefined) return [];
  const { plan } = group;
  if (plan === null || !event.startsWith("switch_")) return [{ event, ...told }];
  // Choosing the first primary moves nothing, so only its failure is reported.
  if (plan.kind === "initial" && event !== "switch_failed") return [];
  return [{ event, ...told, switch: { kind: plan.kind, from: plan.from, to: plan.to, epoch: plan.epoch } }];
}

function wants({ events, groups }: ReceiverConfig, { event, group }: Occurrence): boolean {
  const isOfClients = event === "not_served" || event === "served";
  if (!(isOfClients ? wantsClientEvents({ events }) : events.includes(event))) return false;
  return group === null || groups.length === 0 || groups.some((pattern) => matchesGlob(pattern, group));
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

function add(outbox: Outbox, receiver: ReceiverConfig, stamp: Stamp, occurrence: Occurrence): Outbox {
  const { event, subject, text } = occurrence;
  const same = outbox.notices.find((one) => one.event === event && one.subject === subject);
  const notice: Notice = {
    ...occurrence,
    text: text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX - 1)}…` : text,
    count: (same?.count ?? 0) + 1,
    firstWallMs: same?.firstWallMs ?? stamp.wallMs,
    wallMs: stamp.wallMs,
  };
  const { causes, dueAtMs } = countChange(outbox, receiver, stamp.nowMs, occurrence);
  return bounded({
    ...outbox,
    notices: [...outbox.notices.filter((one) => one !== same), notice],
    dueAtMs: Math.min(outbox.dueAtMs ?? dueAtMs, dueAtMs),
    causes,
  });
}

/** Counts a change of the event's cause, and says when its notice is due: at the end of the window if it flaps. */
function countChange(
  outbox: Outbox,
  { gatherMs, flapWindowMs }: ReceiverConfig,
  nowMs: number,
  { event, subject }: Occurrence,
): { readonly causes: Outbox["causes"]; readonly dueAtMs: number } {
  if (CAUSES[event] === undefined) return { causes: outbox.causes, dueAtMs: nowMs + gatherMs };
  const cause = `${CAUSES[event]} ${subject}`;
  // A cause that has flapped is remembered until a whole window has passed without a change.
  const recent = outbox.causes.filter(
    ({ count, untilMs }) => nowMs < untilMs + (count > CHANGES_SENT_AT_ONCE ? flapWindowMs : 0),
  );
  const known = recent.find((one) => one.cause === cause);
  const count = (known?.count ?? 0) + 1;
  const endMs = known?.untilMs ?? nowMs;
  const untilMs = nowMs < endMs ? endMs : endMs + flapWindowMs;
  return {
    causes: [...recent.filter((one) => one !== known), { cause, count, untilMs }].slice(-CAUSES_MAX),
    dueAtMs: count > CHANGES_SENT_AT_ONCE ? untilMs : nowMs + gatherMs,
  };
}

/** A full outbox drops its oldest notice of the lowest severity, and only counts it. */
function bounded(outbox: Outbox): Outbox {
  const { notices, omitted } = outbox;
  if (notices.length <= NOTICES_MAX) return outbox;
  const least = notices.reduce((found, one) =>
    ALL_EVENTS.indexOf(one.event) > ALL_EVENTS.indexOf(found.event) ? one : found,
  );
  return {
    ...outbox,
    notices: notices.filter((one) => one !== least),
    omitted: { ...omitted, [least.event]: (omitted[least.event] ?? 0) + least.count },
  };
}
