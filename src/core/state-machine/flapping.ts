/** Counts how often each cause of a receiver's events changes, so that one that flaps is reported once per window. */
import type { Incident, NotifyEvent, Outbox, ReceiverConfig } from "../model/notify.js";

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
  gate_gap: "gap",
};

/** Counts a change of the event's cause. `heldUntilMs`: the end of the window if the cause flaps; else null. */
export function countChange(
  outbox: Outbox,
  { flapWindowMs }: ReceiverConfig,
  nowMs: number,
  { event, subject }: Incident,
): { readonly causes: Outbox["causes"]; readonly heldUntilMs: number | null } {
  if (CAUSES[event] === undefined) return { causes: outbox.causes, heldUntilMs: null };
  const cause = `${CAUSES[event]} ${subject}`;
  // A cause that has flapped is remembered until a whole window has passed without a change.
  const recent = outbox.causes.filter(
    ({ count, untilMs }) => nowMs < untilMs + (count > CHANGES_SENT_AT_ONCE ? flapWindowMs : 0),
  );
  const known = recent.find((one) => one.cause === cause);
  // A gap is over when it is reported, so only the first one of a window is sent at once.
  const count = (known?.count ?? 0) + (event === "gate_gap" ? CHANGES_SENT_AT_ONCE : 1);
  const endMs = known?.untilMs ?? nowMs;
  const untilMs = nowMs < endMs ? endMs : endMs + flapWindowMs;
  return {
    causes: [...recent.filter((one) => one !== known), { cause, count, untilMs }].slice(-CAUSES_MAX),
    heldUntilMs: count > CHANGES_SENT_AT_ONCE ? untilMs : null,
  };
}

/** The cluster time from which the event's cause no longer counts as flapping; 0: it does not flap. */
export function calmAtMs(
  { causes }: Outbox,
  { flapWindowMs }: ReceiverConfig,
  { event, subject }: Incident,
): number {
  const cause = `${CAUSES[event]} ${subject}`;
  const known = causes.find((one) => one.cause === cause);
  return known !== undefined && known.count > CHANGES_SENT_AT_ONCE ? known.untilMs + flapWindowMs : 0;
}
