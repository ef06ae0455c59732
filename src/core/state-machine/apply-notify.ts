/**
 * `notify_claim`, `notify_result` and `notify_warn`: how a message leaves its outbox (model/notify.ts).
 *
 * Invariants: a receiver has at most one message in flight, with at most one claim; and a message leaves the state only
 * when a witness reports it delivered, or its receiver is removed.
 */
import {
  type CredentialWarning,
  claimableAtMs,
  type DeliveryResult,
  NO_NOTIFICATIONS,
  type NotifyCommand,
  type Outbox,
  type ReceiverConfig,
} from "../model/notify.js";
import type { State } from "../model/state.js";
import { type AuditEvent, type Change, refused, type Stamp } from "./change.js";
import { withOccurrences } from "./notices.js";

/** In a burst, the gap between messages doubles, from twice the gathering time up to this multiple of it. */
const GAP_FACTOR_MAX = 30;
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

/** The first claim combines all waiting notices, due or not, into one message, so that they stay in order. */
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
  const { message, notices, omitted } = outbox;
  if (message !== null) {
    const error =
      message.claim === null ? message.error : `${message.claim.by} did not report how its attempt ended`;
    const again = { ...message, ...claimed, attempts: message.attempts + 1, error };
    return withOutbox(state, { ...outbox, claims: claims + 1, message: again });
  }
  return withOutbox(state, {
    ...outbox,
    notices: [],
    omitted: {},
    dueAtMs: null,
    claims: claims + 1,
    message: { index, wallMs, notices, omitted, ...claimed, attempts: 1, error: null },
    pace: { lastAtMs: nowMs, gapMs: nextGapMs(outbox, receiver, nowMs) },
  });
}

function nextGapMs({ pace }: Outbox, { gatherMs }: ReceiverConfig, nowMs: number): number {
  const mostMs = GAP_FACTOR_MAX * gatherMs;
  const isBurst = pace !== null && nowMs < pace.lastAtMs + pace.gapMs + mostMs;
  return Math.min(mostMs, 2 * (isBurst ? pace.gapMs : gatherMs));
}

/** A delivery counts however late it is reported; a failure only while its attempt is the current one. */
function result(state: State, stamp: Stamp, outbox: Outbox, reported: DeliveryResult): Change {
  const { message, receiver } = outbox;
  if (message?.index !== reported.index) return refused(`message ${reported.index} is not owed`);
  if (reported.error === null) return withOutbox(state, { ...outbox, message: null });
  if (message.claim === null || message.attempts !== reported.attempt)
    return refused(`attempt ${reported.attempt} is over`);
  const error = `${message.claim.by}: ${reported.error}`.slice(0, ERROR_MAX);
  const failed = { ...outbox, message: { ...message, claim: null, sinceMs: stamp.nowMs, error } };
  if (message.attempts !== state.config?.witnesses.length) return withOutbox(state, failed);
  const text = `receiver ${receiver} could not be notified in ${message.attempts} attempts, and is tried again: ${error}`;
  return withOutbox(state, failed, {
    kind: "note",
    group: null,
    epoch: null,
    step: null,
    message: text,
    detail: [],
  });
}

function warn(state: State, stamp: Stamp, warnings: readonly CredentialWarning[]): Change {
  const notifications = state.notifications ?? NO_NOTIFICATIONS;
  const fresh = warnings.filter(({ key }) => !notifications.warned.includes(key));
  if (fresh.length === 0) return refused("each of these warnings is known");
  const warned = [...notifications.warned, ...fresh.map(({ key }) => key)].slice(-WARNED_MAX);
  const told = withOccurrences(
    { ...state, notifications: { ...notifications, warned } },
    stamp,
    fresh.map(({ subject, text }) => ({ event: "credentials", subject, group: null, text, switch: null })),
  );
  return { kind: "changed", state: told, events: [] };
}

function withOutbox(state: State, outbox: Outbox, ...events: readonly AuditEvent[]): Change {
  const notifications = state.notifications ?? NO_NOTIFICATIONS;
  const outboxes = notifications.outboxes.map((one) => (one.receiver === outbox.receiver ? outbox : one));
  return { kind: "changed", state: { ...state, notifications: { ...notifications, outboxes } }, events };
}
