/**
 * The incidents that are open at a pager. A notice opens one, and it ends when the state no longer shows its condition.
 * So no event is needed to end it: it also ends if its group or witness is removed, or the cluster is restored.
 *
 * Invariant: one message never both opens and resolves an incident, so its requests may arrive in any order.
 */

import { isCriticalFault } from "../model/agent-faults.js";
import { PRIMARY_SILENT } from "../model/failsafe.js";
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
import { PRIMARY_UNKNOWN } from "../model/readiness.js";
import type { GroupState, State } from "../model/state.js";
import { STEP_RETRIED } from "../model/step.js";
import { formerVoters } from "../model/takeover.js";
import { calmAtMs } from "./flapping.js";

/** The codes of notes on a group that should move but does not. */
export const BLOCKED: ReadonlySet<string | null> = new Set([
  "agents_missing",
  "all_down",
  "hold_down",
  "budget_spent",
  "no_candidate",
  "hold_blocks",
  "would_fail_over",
  "partner_blocks",
  STEP_RETRIED,
  PRIMARY_SILENT,
]);

/** Whether what an event reported of a group is still true. */
const CONDITIONS: Readonly<Partial<Record<NotifyEvent, (group: GroupState) => boolean>>> = {
  not_served: ({ notServed }) => notServed !== undefined,
  switch_failed: ({ plan }) => plan?.status !== "done" || plan.kind === "rollback",
  switch_blocked: ({ notedCode, notReady, agentFaults = [] }) =>
    BLOCKED.has(notedCode) ||
    notedCode === PRIMARY_UNKNOWN ||
    notReady === PRIMARY_UNKNOWN ||
    agentFaults.some(isCriticalFault),
  proposal: ({ proposal }) => proposal !== null && proposal.rejected === null,
  on_hold: ({ mode }) => mode === "hold",
  not_ready: ({ notReady }) => notReady !== undefined,
};

/** The incidents that these events open, or add to. */
export function incidentsOf({ notices, omitted }: Digest, open: readonly Incident[]): Incident[] {
  return ALL_EVENTS.filter((event) => event === "witness_lost" || event in CONDITIONS).flatMap((event) => {
    const known = subjectsOf(open, event).filter((subject) => subject !== OTHER_SUBJECTS);
    const told = subjectsOf(notices, event);
    const own = [...new Set([...known, ...told])].slice(0, OWN_INCIDENTS_MAX);
    const subjects = new Set(told.map((subject) => (own.includes(subject) ? subject : OTHER_SUBJECTS)));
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
  const isTrueOf = (id: string): boolean => {
    if (event === "witness_lost")
      return lookup(state.witnesses, id)?.stale ?? formerVoters(state).some(({ witness }) => witness === id);
    const group = lookup(state.groups, id);
    return group !== undefined && CONDITIONS[event]?.(group) === true && wantsGroup(receiver, id);
  };
  if (subject !== OTHER_SUBJECTS) return isTrueOf(subject);
  const own = subjectsOf(open, event);
  const all = event === "witness_lost" ? state.config?.witnesses : state.config?.groups;
  return all?.some(({ id }) => isTrueOf(id) && !own.includes(id)) === true;
}

function subjectsOf(items: readonly Incident[], event: NotifyEvent): string[] {
  return items.flatMap((one) => (one.event === event ? [one.subject] : []));
}
