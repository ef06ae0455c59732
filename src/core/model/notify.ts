/**
 * Notifications: who is notified of what, and what is still owed to whom.
 *
 * An event becomes a *notice* in the outbox of each receiver that wants it. Waiting notices leave together as one
 * *message*. Any witness may send a message, but only after its *claim* of it is in the log; its result goes there too.
 * So what is owed survives every leader, and only one witness sends at a time (docs/notify.md).
 *
 * The exception is the *alarm* that there is no leader, and hence no log: each witness sends its own
 * (witness/leader-alarm.ts).
 */

import { type Notifiers, notifierSpecOf } from "../../kinds/notifiers/specs.js";
import type { NeededSecret } from "../../kinds/spec.js";
import type { Epoch, LogIndex, SiteId, WitnessId } from "../base/ids.js";
import type { PlanKind } from "./state.js";

export type Severity = "critical" | "warning" | "info";

/** The events that go through the log, most severe first. This is also the stored default of a receiver's `events`. */
export const NOTIFY_EVENTS = [
  "switch_failed",
  "switch_blocked",
  "proposal",
  "on_hold",
  "not_ready",
  "witness_lost",
  "credentials",
  "switch_done",
  "switch_begun",
  "resumed",
  "ready",
  "witness_back",
] as const;

/** The events that a receiver can ask for, most severe first. */
export const ALL_EVENTS = ["not_served", "no_leader", ...NOTIFY_EVENTS, "served", "leader_back"] as const;
export type NotifyEvent = (typeof ALL_EVENTS)[number];

export type Channel = Notifiers[keyof Notifiers];

/** The secret that the channel needs, or null. */
export function secretOfChannel(channel: Channel): NeededSecret | null {
  return notifierSpecOf(channel).secret?.(channel) ?? null;
}

/** Each has an outbox in the replicated state. */
export const RECEIVERS_MAX = 32;

export interface ReceiverConfig {
  readonly id: string;
  readonly channel: Channel;
  readonly events: readonly NotifyEvent[];
  /** Names, or patterns with `*` and `?`; empty: all groups. Events without a group always match. */
  readonly groups: readonly string[];
  /** For one attempt. */
  readonly timeoutMs: number;
  /** How long a notice waits for others to share its message. */
  readonly gatherMs: number;
  /** A cause that keeps changing is reported once per this interval. */
  readonly flapWindowMs: number;
}

/** One event, or several of the same kind and subject. */
export interface Notice {
  readonly event: NotifyEvent;
  /** A group, a witness, or the name of a certificate or token. */
  readonly subject: string;
  readonly group: string | null;
  /** Of the latest event, as is `switch`. */
  readonly text: string;
  readonly switch: {
    readonly kind: PlanKind;
    readonly from: SiteId | null;
    readonly to: SiteId;
    /** Null: it is only proposed. */
    readonly epoch: Epoch | null;
  } | null;
  readonly count: number;
  /** Of the first and of the latest event. Unit: ms since 1970. */
  readonly firstWallMs: number;
  readonly wallMs: number;
}

/** The content of one message. */
export interface Digest {
  /** In the order of their latest events. */
  readonly notices: readonly Notice[];
  /** How many more events there were, for which the outbox had no room. */
  readonly omitted: Readonly<Partial<Record<NotifyEvent, number>>>;
}

/** The right of one process of a witness to make one attempt. */
export interface Claim {
  readonly by: WitnessId;
  readonly incarnation: number;
  /** When it asked, by its own monotonic clock. Unit: ms. */
  readonly askedAtMonoMs: number;
}

/** A message that has not been delivered. Its content never changes, so that its id names one text. */
export interface OwedMessage extends Digest {
  /** Log index and wall time of its first claim; together they are its id. */
  readonly index: LogIndex;
  readonly wallMs: number;
  /** How many attempts have been claimed. */
  readonly attempts: number;
  /** Null: the last attempt has failed. */
  readonly claim: Claim | null;
  /** Cluster time of the claim, or of that failure. */
  readonly sinceMs: number;
  /** Why the last attempt that failed did so; null: none has. */
  readonly error: string | null;
}

/** What is owed to one receiver. Its own notices wait for the next message. Times are cluster time. */
export interface Outbox extends Digest {
  readonly receiver: string;
  /** When the waiting notices are due; null: none wait. */
  readonly dueAtMs: number | null;
  readonly message: OwedMessage | null;
  /** Counts all claims, so that one that arrives late or twice is refused. */
  readonly claims: number;
  /** When the last message was made, and the minimum time from then to the next one. */
  readonly pace: { readonly lastAtMs: number; readonly gapMs: number } | null;
  /** How often each cause has changed in its current window. */
  readonly causes: readonly { readonly cause: string; readonly count: number; readonly untilMs: number }[];
}

export interface Notifications {
  readonly outboxes: readonly Outbox[];
  /** The keys of the latest warnings about credentials, so that each is sent once. */
  readonly warned: readonly string[];
}

export const NO_NOTIFICATIONS: Notifications = { outboxes: [], warned: [] };

/** Trouble with a certificate, a key or a token, as one witness finds it. */
export interface CredentialWarning {
  /** Equal for warnings that need to be sent only once, whichever witness raises them. */
  readonly key: string;
  readonly subject: string;
  readonly text: string;
}

/** Maximum number of warnings in one command. */
export const CREDENTIAL_WARNINGS_MAX = 100;

/** Any witness may ask the leader to write these. */
export type NotifyCommand =
  /** `claims`: the outbox's count that this claim follows. */
  | ({ readonly kind: "notify_claim"; readonly receiver: string; readonly claims: number } & Claim)
  | ({ readonly kind: "notify_result" } & DeliveryResult)
  | { readonly kind: "notify_warn"; readonly warnings: readonly CredentialWarning[] };

/** Names one attempt to send one message. */
export interface DeliveryKey {
  readonly receiver: string;
  /** The message's log index. */
  readonly index: LogIndex;
  readonly attempt: number;
}

export interface DeliveryResult extends DeliveryKey {
  /** Null: the receiver has accepted the message. */
  readonly error: string | null;
}

/** What one witness says about a time in which it has no leader. */
export interface Alarm {
  readonly event: "no_leader" | "leader_back" | "not_served" | "served";
  /**
   * With `not_served` and `served`: one notice for each group. A group's incident is the same as for these events from
   * the log, whatever `index` is, because either may end what the other began.
   */
  readonly groups?: readonly { readonly group: string; readonly text: string }[];
  /**
   * Names the incident: the last entry that the witness had applied when it raised the alarm. Witnesses that lose their
   * leader together usually agree on it. One that was cut off earlier has a lower index, and a later outage a higher.
   */
  readonly index: LogIndex;
  readonly text: string;
  /** When the event happened. Unit: ms since 1970. */
  readonly wallMs: number;
}

export interface AlarmResult {
  readonly receiver: string;
  readonly isAccepted: boolean;
}

/** What `status` reports about one receiver. */
export interface ReceiverReport {
  readonly receiver: string;
  /** Events that it has not been notified of yet. */
  readonly owed: number;
  /** Null: no attempt to send the current message has failed. */
  readonly failing: {
    readonly sinceWallMs: number;
    readonly attempts: number;
    readonly error: string;
  } | null;
}

/** The results of one witness's test messages. */
export interface NotifyTestReport {
  readonly witness: string;
  readonly results: readonly { readonly receiver: string; readonly ok: boolean; readonly message: string }[];
}

/** A witness starts an attempt within this long of asking for the claim, or not at all. Unit: ms. */
export const START_WITHIN_MS = 5000;
/** How long it has to get the result into the log, before another witness may send the message again. Unit: ms. */
export const REPORT_WITHIN_MS = 10_000;
/** The pause after a failed attempt doubles each time that all witnesses have tried. Unit: ms. */
const RETRY_MS = { first: 1000, most: 60_000 } as const;

export function severityOf(event: NotifyEvent): Severity {
  const rank = ALL_EVENTS.indexOf(event);
  if (rank <= ALL_EVENTS.indexOf("proposal")) return "critical";
  return rank <= ALL_EVENTS.indexOf("switch_done") ? "warning" : "info";
}

/**
 * Whether the receiver gets `no_leader` and `leader_back`. It need not list them: without a leader, none of the
 * critical events and lost witnesses that it asks for could be reported. So the lists that earlier releases stored
 * select the alarm too, and a file builds the same configuration as before.
 */
export function wantsAlarm({ events }: ReceiverConfig): boolean {
  return events.some(
    (event) => severityOf(event) === "critical" || event === "witness_lost" || event === "leader_back",
  );
}

/** Whether the receiver gets `not_served` and `served`. Any critical event implies both, as in `wantsAlarm`. */
export function wantsClientEvents({ events }: Pick<ReceiverConfig, "events">): boolean {
  return events.some((event) => severityOf(event) === "critical" || event === "served");
}

/** How many events it reports. */
export function countEvents({ notices, omitted }: Digest): number {
  return [...notices.map(({ count }) => count), ...Object.values(omitted)].reduce((a, b) => a + b, 0);
}

/** The pause after the message's last failed attempt, in a cluster of this many witnesses. Unit: ms. */
export function retryPauseMs({ attempts }: Pick<OwedMessage, "attempts">, witnesses: number): number {
  return Math.min(RETRY_MS.most, RETRY_MS.first * 2 ** Math.floor(attempts / witnesses));
}

/** The cluster time from which the outbox can be claimed; null: nothing is owed. */
export function claimableAtMs(outbox: Outbox, receiver: ReceiverConfig, witnesses: number): number | null {
  const { message, dueAtMs, pace } = outbox;
  if (message === null)
    return dueAtMs === null ? null : Math.max(dueAtMs, pace === null ? 0 : pace.lastAtMs + pace.gapMs);
  return message.claim === null
    ? message.sinceMs + retryPauseMs(message, witnesses)
    : message.sinceMs + START_WITHIN_MS + receiver.timeoutMs + REPORT_WITHIN_MS;
}
