/**
 * Which waiting notices make a receiver's next message, and how soon another may follow.
 *
 * Normally it takes all of them, due or not, so that they stay in order. Critical ones go alone if they overtake
 * another message or would hide a leave, and always to a pager, where each incident is a request that can fail. The
 * end of an outage goes with the critical ones, unless its group flaps.
 */
import { anyGroup } from "../model/agents/leave.js";
import { logVersionOf, PAGING_VERSION, PROMPT_SERVED_VERSION } from "../model/log/log-version.js";
import {
  ALL_EVENTS,
  CRITICAL_PACE,
  type Digest,
  type Incident,
  isCritical,
  isFailover,
  isPager,
  isSameIncident,
  type Notice,
  OTHER_SUBJECTS,
  type Outbox,
  type OwedMessage,
  type ReceiverConfig,
  severityOf,
} from "../model/notify.js";
import type { State } from "../model/state.js";
import { calmAtMs } from "./flapping.js";
import { endedIncidents, incidentsOf } from "./incidents.js";

/** In a burst, the gap between messages doubles, from twice the gathering time up to this multiple of it. */
const GAP_FACTOR_MAX = 30;
const NOTHING: Digest = { notices: [], omitted: {} };

/** `made`: turns content into a claimed message. `isUrgent`: critical notices are due. */
export function withNextMessage(
  state: State,
  receiver: ReceiverConfig,
  outbox: Outbox,
  { nowMs, isUrgent }: { readonly nowMs: number; readonly isUrgent: boolean },
  made: (content: Digest) => OwedMessage,
): Outbox {
  const { criticalAtMs, outageAtMs: _, ...others } = outbox;
  const pages = logVersionOf(state) >= PAGING_VERSION && isPager(receiver);
  const isPrompt = logVersionOf(state) >= PROMPT_SERVED_VERSION;
  // A `served` that left early would make the next failure news, so flapping groups would set each other off.
  const isAwaited = (one: Incident): boolean =>
    isPrompt && one.event === "served" && calmAtMs(outbox, receiver, one) === 0;
  const hasServed = isUrgent && outbox.notices.some(({ event }) => event === "served");
  const hasLeave = isUrgent && isPrompt && outbox.notices.some((one) => isLeave(state, one));
  const isSplit = criticalAtMs !== undefined && (pages || hasServed || hasLeave || outbox.message !== null);
  const taken = isSplit ? partOf(outbox, isUrgent, isAwaited) : outbox;
  const left = isSplit ? partOf(outbox, !isUrgent, isAwaited) : NOTHING;
  const message = made(taken);
  const next: Outbox = {
    ...(isSplit && !isUrgent ? outbox : others),
    ...left,
    message,
    ...(outbox.message === null ? {} : { overtaken: outbox.message }),
    ...(isUrgent ? { refilledAtMs: Math.max(nowMs, outbox.refilledAtMs ?? 0) + CRITICAL_PACE.gapMs } : {}),
    ...(isSplit && isUrgent
      ? { dueAtMs: isEmpty(left) ? null : (outbox.dueAtMs ?? nowMs) }
      : { dueAtMs: null, pace: { lastAtMs: nowMs, gapMs: nextGapMs(outbox, receiver, nowMs) } }),
  };
  const ended = pages && !isUrgent ? endedIncidents(state, receiver, outbox) : [];
  const resolves = ended.flatMap(({ incident, atMs }) => (atMs <= nowMs ? [incident] : []));
  // An incident was due to be resolved, but its condition has returned.
  if (isEmpty(taken) && resolves.length === 0) return { ...outbox, dueAtMs: null };
  return pages ? withIncidents(next, message, resolves) : next;
}

function isLeave(state: State, { event, subject }: Notice): boolean {
  return event === "on_hold" && anyGroup(state, subject)?.leave !== undefined;
}

function withIncidents(outbox: Outbox, message: OwedMessage, resolves: readonly Incident[]): Outbox {
  const { open = [], overtaken } = outbox;
  const opens = incidentsOf(message, open);
  return {
    ...outbox,
    message: { ...message, opens, resolves },
    open: [...without(open, [...resolves, ...opens]), ...opens],
    // It arrives later, and must not resolve what is open again.
    ...(overtaken?.resolves
      ? { overtaken: { ...overtaken, resolves: without(overtaken.resolves, opens) } }
      : {}),
  };
}

function without(incidents: readonly Incident[], others: readonly Incident[]): Incident[] {
  return incidents.filter((incident) => !others.some((one) => isSameIncident(one, incident)));
}

function isEmpty({ notices, omitted }: Digest): boolean {
  return notices.length === 0 && Object.keys(omitted).length === 0;
}

/** The critical and awaited events, with earlier ones that would mislead if they came after them; or all the others. */
function partOf(
  { notices, omitted }: Digest,
  isUrgent: boolean,
  isAwaited: (one: Incident) => boolean,
): Digest {
  const lastCritical = new Map(notices.flatMap((one, at) => (isCritical(one) ? [[one.subject, at]] : [])));
  const goesFirst = (one: Notice, at: number): boolean =>
    isCritical(one) ||
    isAwaited(one) ||
    ((one.event === "served" || one.event === "switch_begun") && at < (lastCritical.get(one.subject) ?? 0));
  const counts = ALL_EVENTS.flatMap((event) => {
    const isFirst =
      severityOf(event) === "critical" ||
      isAwaited({ event, subject: OTHER_SUBJECTS }) ||
      (event === "switch_done" && notices.some(isFailover));
    return omitted[event] !== undefined && isFirst === isUrgent ? [[event, omitted[event]] as const] : [];
  });
  return {
    notices: notices.filter((one, at) => goesFirst(one, at) === isUrgent),
    omitted: Object.fromEntries(counts),
  };
}

function nextGapMs({ pace }: Outbox, { gatherMs }: ReceiverConfig, nowMs: number): number {
  const mostMs = GAP_FACTOR_MAX * gatherMs;
  const isBurst = pace !== null && nowMs < pace.lastAtMs + pace.gapMs + mostMs;
  return Math.min(mostMs, 2 * (isBurst ? pace.gapMs : gatherMs));
}
