/**
 * `notify_claim`, `notify_result` and `notify_warn`: how a message leaves its outbox (model/notify.ts).
 *
 * Invariants: a receiver has at most one message in flight, besides a lesser one that it has overtaken; each has at
 * most one claim; and a message leaves the state only when a witness reports it delivered, or its receiver is removed.
 */
import { notifierSpecOf } from "../../kinds/notifiers/specs.js";
import {
  type CredentialWarning,
  claimableAtMs,
  type DeliveryResult,
  type Digest,
  NO_NOTIFICATIONS,
  type NotifyCommand,
  type Outbox,
  type OwedMessage,
  type ReceiverConfig,
  urgentAtMs,
} from "../model/notify.js";
import type { State } from "../model/state.js";
import { type AuditEvent, auditEvent, type Change, refused, type Stamp } from "./change.js";
import { withNextMessage } from "./next-message.js";
import { withOccurrences } from "./notices.js";

/** The maximum number of warning keys that are remembered. */
const WARNED_MAX = 2000;
/** Unit: characters. */
const ERROR_MAX = 300;

type ClaimCommand = Extract<NotifyCommand, { kind: "notify_claim" }>;

export function changeNotifications(state: State, stamp: Stamp, command: NotifyCommand): Change {
  if (command.kind === "notify_warn") return warn(state, stamp, command.warnings);
  const receiver = state.config?.notify?.find(({ id }) => id === command.receiver);
  const outbox = state.notifications?.outboxes.find((one) => one.receiver === command.receiver);
  if (receiver === undefined || outbox === undefined)
    return refused(`nothing is owed to ${command.receiver}`);
  return command.kind === "notify_claim"
    ? claim(state, stamp, receiver, outbox, command)
    : result(state, stamp, outbox, command);
}

function claim(
  state: State,
  { nowMs, index, wallMs }: Stamp,
  receiver: ReceiverConfig,
  outbox: Outbox,
  { claims, by, incarnation, askedAtMonoMs }: ClaimCommand,
): Change {
  if (claims !== outbox.claims) return refused(`claim ${claims + 1} does not follow ${outbox.claims}`);
  const atMs = claimableAtMs(outbox, receiver, state.config?.witnesses.length ?? 1);
  if (atMs === null || nowMs < atMs) return refused(`no message to ${receiver.id} is due`);
  const claimed = { claim: { by, incarnation, askedAtMonoMs }, sinceMs: nowMs };
  const { message } = outbox;
  const gapMs = notifierSpecOf(receiver.channel).gapMs?.(receiver.channel);
  const counted = { ...paused(outbox, nowMs, gapMs), claims: claims + 1 };
  const isUrgent = nowMs >= urgentAtMs(outbox, receiver);
  if (message !== null && !isUrgent) {
    const error =
      message.claim === null ? message.error : `${message.claim.by} did not report how its attempt ended`;
    const again = { ...message, ...claimed, attempts: message.attempts + 1, error };
    return withOutbox(state, { ...counted, message: again });
  }
  const made = ({ notices, omitted }: Digest): OwedMessage => ({
    index,
    wallMs,
    notices,
    omitted,
    ...claimed,
    attempts: 1,
    error: null,
  });
  return withOutbox(state, withNextMessage(state, receiver, counted, { nowMs, isUrgent }, made));
}

function paused(outbox: Outbox, sinceMs: number, forMs: number | undefined): Outbox {
  return forMs === undefined ? outbox : { ...outbox, pause: { sinceMs, forMs } };
}

/** A delivery counts however late it is reported; a failure only while its attempt is the current one. */
function result(state: State, stamp: Stamp, outbox: Outbox, reported: DeliveryResult): Change {
  const { receiver } = outbox;
  const { overtaken = null, ...rest } = outbox;
  const slot = overtaken?.index === reported.index ? "overtaken" : "message";
  const message = outbox[slot];
  if (message?.index !== reported.index) return refused(`message ${reported.index} is not owed`);
  if (reported.error === null)
    return withOutbox(state, slot === "message" ? { ...rest, message: overtaken } : rest);
  if (message.claim === null || message.attempts !== reported.attempt)
    return refused(`attempt ${reported.attempt} is over`);
  const error = `${message.claim.by}: ${reported.error}`.slice(0, ERROR_MAX);
  const failed = {
    ...paused(outbox, stamp.nowMs, reported.retryAfterMs),
    [slot]: { ...message, claim: null, sinceMs: stamp.nowMs, error },
  };
  if (message.attempts !== state.config?.witnesses.length) return withOutbox(state, failed);
  const text = `receiver ${receiver} could not be notified in ${message.attempts} attempts, and is tried again: ${error}`;
  return withOutbox(state, failed, auditEvent("notify", null, text));
}

function warn(state: State, stamp: Stamp, warnings: readonly CredentialWarning[]): Change {
  const notifications = state.notifications ?? NO_NOTIFICATIONS;
  const fresh = warnings.filter(({ key }) => !notifications.warned.includes(key));
  if (fresh.length === 0) return refused("each of these warnings is known");
  const warned = [...notifications.warned, ...fresh.map(({ key }) => key)].slice(-WARNED_MAX);
  const queued = withOccurrences(
    { ...state, notifications: { ...notifications, warned } },
    stamp,
    fresh.map(({ subject, text }) => ({ event: "credentials", subject, group: null, text, switch: null })),
  );
  return { kind: "changed", state: queued, events: [] };
}

function withOutbox(state: State, outbox: Outbox, ...events: readonly AuditEvent[]): Change {
  const notifications = state.notifications ?? NO_NOTIFICATIONS;
  const outboxes = notifications.outboxes.map((one) => (one.receiver === outbox.receiver ? outbox : one));
  return { kind: "changed", state: { ...state, notifications: { ...notifications, outboxes } }, events };
}
