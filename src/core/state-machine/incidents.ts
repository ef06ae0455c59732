/**
 * The incidents that are open at a pager. A notice opens one, and it ends when the state no longer shows its condition.
 * So no event is needed to end it: it also ends if its group or witness is removed, or the cluster is restored.
 *
 * Invariant: one message never both opens and resolves an incident, so its requests may arrive in any order.
 */

import { lookup } from "../model/group.js";
import {
  ALL_EVENTS,
  type Digest,
  type Incident,
  isSameIncident,
  type NotifyEvent,
  OTHER_SUBJECTS,
  type Outbox,
  OWN_INCIDENTS_MAX,
  type ReceiverConfig,
  wantsGroup,
} from "../model/notify.js";
import type { State } from "../model/state.js";
import type { ConditionCode } from "../model/status/condition.js";
import { diagnoseRecorded } from "../model/status/diagnose.js";
import { formerVoters } from "../model/takeover.js";
import { calmAtMs } from "./flapping.js";

/** The condition of a group that keeps each event's incident open. */
const CONDITIONS: Readonly<Partial<Record<NotifyEvent, ConditionCode>>> = {
  not_served: "noted_not_served",
  switch_failed: "no_switch_succeeded",
  switch_blocked: "noted_blocked",
  proposal: "awaits_approval",
  on_hold: "on_hold",
  not_ready: "noted_not_ready",
};

/** The incidents that these events open, or add to. */
export function incidentsOf({ notices, omitted }: Digest, open: readonly Incident[]): Incident[] {
  return ALL_EVENTS.filter((event) => event === "witness_lost" || event in CONDITIONS).flatMap((event) => {
    const known = subjectsOf(open, event).filter((subject) => subject !== OTHER_SUBJECTS);
    const noticed = subjectsOf(notices, event);
    const own = [...new Set([...known, ...noticed])].slice(0, OWN_INCIDENTS_MAX);
    const subjects = new Set(noticed.map((subject) => (own.includes(subject) ? subject : OTHER_SUBJECTS)));
    if (omitted[event] !== undefined) subjects.add(OTHER_SUBJECTS);
    return [...subjects].map((subject) => ({ event, subject }));
  });
}

/** The open incidents whose condition has ended, each with the cluster time from which it may be resolved. */
export function endedIncidents(
  state: State,
  receiver: ReceiverConfig,
  outbox: Outbox,
): { readonly incident: Incident; readonly atMs: number }[] {
  const { open = [] } = outbox;
  const ended = open.filter((one) => !lasts(state, receiver, open, one));
  const waiting = ended.length === 0 ? [] : incidentsOf(outbox, open);
  return ended
    .filter((incident) => !waiting.some((one) => isSameIncident(one, incident)))
    .map((incident) => ({ incident, atMs: calmAtMs(outbox, receiver, incident) }));
}

function lasts(
  state: State,
  receiver: ReceiverConfig,
  open: readonly Incident[],
  incident: Incident,
): boolean {
  const { event, subject } = incident;
  const isTrueOf = (id: string): boolean =>
    conditionHolds(state, event, id) === true && (event === "witness_lost" || wantsGroup(receiver, id));
  if (subject !== OTHER_SUBJECTS) return isTrueOf(subject);
  const own = subjectsOf(open, event);
  const all = event === "witness_lost" ? state.config?.witnesses : state.config?.groups;
  return all?.some(({ id }) => isTrueOf(id) && !own.includes(id)) === true;
}

/** Whether the state shows what the event reports of that group or witness; null: it reports no lasting condition. */
export function conditionHolds(state: State, event: NotifyEvent, id: string): boolean | null {
  if (event === "witness_lost")
    return lookup(state.witnesses, id)?.stale ?? formerVoters(state).some(({ witness }) => witness === id);
  if (!(event in CONDITIONS)) return null;
  const group = lookup(state.groups, id);
  const conditions = group === undefined ? [] : diagnoseRecorded(group);
  return conditions.some(({ code }) => code === CONDITIONS[event]);
}

function subjectsOf(items: readonly Incident[], event: NotifyEvent): string[] {
  return items.flatMap((one) => (one.event === event ? [one.subject] : []));
}
