/**
 * Notifications: who is notified of what, and what is still owed to whom.
 *
 * An event becomes a *notice* in the outbox of each receiver that wants it. Waiting notices leave together as one
 * *message*. Any witness may send a message, but only after its *claim* of it is in the log; its result goes there too.
 * So what is owed survives every leader, and only one witness sends at a time (docs/reference/events.md).
 *
 * The exception is the *alarm* that there is no leader, and hence no log: each witness sends its own
 * (witness/alerts/leader-alarm.ts).
 */

import { type Notifiers, notifierSpecOf } from "../../kinds/notifiers/specs.js";
import type { NeededSecret } from "../../kinds/spec.js";
import type { Epoch, LogIndex, SiteId, WitnessId } from "../base/ids.js";
import type { AgentFault } from "./agents/agent-faults.js";
import type { REJOIN_WAITS } from "./database/data.js";
import type { PlanKind } from "./state.js";
import { matchesGlob } from "./status/status-filter.js";

export type Severity = "critical" | "warning" | "info";

/** The stored default of a pager's `events`. A pager that has all of them also gets failovers. */
export const PAGER_EVENTS = ["switch_failed", "switch_blocked", "proposal"] as const;

const ROUTINE_EVENTS = [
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

/** The stored default of a receiver's `events`, which implies all others. */
export const NOTIFY_EVENTS = [...PAGER_EVENTS, ...ROUTINE_EVENTS] as const;

/** The events that a receiver can ask for, most severe first. */
export const ALL_EVENTS = [
  "not_served",
  "no_leader",
  ...PAGER_EVENTS,
  "data_set_aside",
  "gate_gap",
  ...ROUTINE_EVENTS,
  "served",
  "leader_back",
] as const;
export type NotifyEvent = (typeof ALL_EVENTS)[number];

/** The events that end a condition, each with the event that reports it. */
export const RECOVERIES: Readonly<Partial<Record<NotifyEvent, NotifyEvent>>> = {
  resumed: "on_hold",
  ready: "not_ready",
  witness_back: "witness_lost",
  served: "not_served",
  leader_back: "no_leader",
};

export type Channel = Notifiers[keyof Notifiers];

/** The channel's own secret, if it has one, and then its signing key. */
export function secretsOfChannel(channel: Channel): NeededSecret[] {
  const spec = notifierSpecOf(channel);
  return [spec.secret?.(channel), spec.signingKey?.(channel)].flatMap((one) => one ?? []);
}

export function isPager({ channel }: ReceiverConfig): boolean {
  return notifierSpecOf(channel).isPager?.(channel) === true;
}

export function isForPeople({ channel }: ReceiverConfig): boolean {
  return notifierSpecOf(channel).isForPeople?.(channel) === true;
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
  /** A group, a group's site, a witness, or the name of a certificate or token. */
  readonly subject: string;
  readonly group: string | null;
  /** Of the latest event, as is `switch`. */
  readonly text: string;
  readonly switch: {
    readonly kind: PlanKind;
    readonly from: SiteId | null;
    readonly to: SiteId;
    /** Null: it is only proposed, or withheld by mode `observe`. */
    readonly epoch: Epoch | null;
    readonly drill?: true;
  } | null;
  /**
   * An agent's fault; `unchecked` if `served` only means that whatever saw the outage has been removed; or, added by
   * the sender, a waiting rejoin if that is all that `not_ready` reports.
   */
  readonly cause?: AgentFault["code"] | "unchecked" | typeof REJOIN_WAITS;
  /** It happened while a takeover was giving the group a primary. */
  readonly takeover?: true;
  /** With `switch_blocked`: the group only observes. */
  readonly observing?: true;
  /** What it reports is no longer so. Added by the sender, and never stored. */
  readonly outdated?: true;
  /** With `on_hold`: the group is leaving Pointsman, or has left. Added by the sender too. */
  readonly leave?: "running" | "done" | "needs_attention";
  readonly count: number;
  /** Of the first and of the latest event. Unit: ms since 1970. */
  readonly firstWallMs: number;
  readonly wallMs: number;
}

/** The longest text of `not_served`, which includes the remedy. Unit: characters. */
export const OUTAGE_TEXT_MAX = 1500;

/** The content of one message. */
export interface Digest {
  /** In the order of their latest events. */
  readonly notices: readonly Notice[];
  /** How many more events there were, for which the outbox had no room. */
  readonly omitted: Readonly<Partial<Record<NotifyEvent, number>>>;
}

/** A condition that was reported to a pager. */
export type Incident = Pick<Notice, "event" | "subject">;

/** So many subjects get their own incident for one event. The rest share one, whose subject is `OTHER_SUBJECTS`. */
export const OWN_INCIDENTS_MAX = 5;
export const OTHER_SUBJECTS = "*";

export function isSameIncident(one: Incident, other: Incident): boolean {
  return one.event === other.event && one.subject === other.subject;
}

/** The right of one process of a witness to make one attempt. */
export interface Claim {
  readonly by: WitnessId;
  readonly incarnation: number;
  /** When it asked, by its own monotonic clock. Unit: ms. */
  readonly askedAtMonoMs: number;
}

/** A message that has not been delivered. Its events never change, so that its id names one text. */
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
  /** Only for a pager. */
  readonly opens?: readonly Incident[];
  readonly resolves?: readonly Incident[];
}

/** What is owed to one receiver. Its own notices wait for the next message. Times are cluster time. */
export interface Outbox extends Digest {
  readonly receiver: string;
  /** When the waiting routine notices, or the ends of incidents, are due; null: none wait. */
  readonly dueAtMs: number | null;
  /** When the waiting critical notices, or the ends of outages, are due; absent: none wait. */
  readonly criticalAtMs?: number;
  /** The same for those among them that report an outage. */
  readonly outageAtMs?: number;
  /** When a whole burst of critical messages is allowed again (`CRITICAL_PACE`). */
  readonly refilledAtMs?: number;
  readonly message: OwedMessage | null;
  /** A message that waits until `message`, a more urgent one, is delivered. */
  readonly overtaken?: OwedMessage;
  /** The last pause between attempts that the receiver asked for, or that its rate limit needs. */
  readonly pause?: { readonly sinceMs: number; readonly forMs: number };
  /** At a pager: the incidents that are open once all messages made so far are delivered. */
  readonly open?: readonly Incident[];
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
  /** How long the receiver asked us to wait. */
  readonly retryAfterMs?: number;
}

/** What one witness says about a time in which it has no leader. */
export interface Alarm extends Pick<OwedMessage, "opens" | "resolves"> {
  readonly event: "no_leader" | "leader_back" | "not_served" | "served";
  /**
   * With `not_served` and `served`: one notice for each group. A group's incident is the same as for these events from
   * the log, whatever `index` is, because either may end what the other began.
   */
  readonly groups?: readonly (Pick<Notice, "text" | "cause"> & { readonly group: string })[];
  /**
   * Names the incident: the last entry that the witness had applied when it raised the alarm. Witnesses that lose their
   * leader together usually agree on it. One that was cut off earlier has a lower index, and a later outage a higher.
   */
  readonly index: LogIndex;
  readonly text: string;
  /** With `leader_back`: this witness has made itself the leader by a takeover. */
  readonly takeover?: true;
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
  readonly results: readonly {
    readonly receiver: string;
    readonly ok: boolean;
    readonly message: string;
    /** The sender, if it is another witness. */
    readonly witness?: string;
  }[];
}

/** A witness starts an attempt within this long of asking for the claim, or not at all. Unit: ms. */
export const START_WITHIN_MS = 5000;
/** How long it has to get the result into the log, before another witness may send the message again. Unit: ms. */
export const REPORT_WITHIN_MS = 10_000;
/** The pause after a failed attempt doubles each time that all witnesses have tried. Unit: ms. */
const RETRY_MS = { first: 1000, most: 60_000 } as const;
/** The longest pause that a receiver can ask for. Unit: ms. */
export const RETRY_AFTER_MS_MAX = { routine: 600_000, critical: 60_000 } as const;
/** Critical notices are gathered for `gatherMs` at most. `burst` messages go at once, and then one per `gapMs`. */
export const CRITICAL_PACE = { gatherMs: 1000, burst: 4, gapMs: 15_000 } as const;
/** Messages about outages may go beyond the burst by this many, so that lesser news cannot use up their turn. */
export const OUTAGE_RESERVE = 2;

export function severityOf(event: NotifyEvent): Severity {
  const rank = ALL_EVENTS.indexOf(event);
  if (rank <= ALL_EVENTS.indexOf("proposal")) return "critical";
  return rank <= ALL_EVENTS.indexOf("switch_done") ? "warning" : "info";
}

type What = Pick<Notice, "event" | "switch">;

export function isFailover(what: What): boolean {
  return what.event === "switch_done" && what.switch?.kind === "failover";
}

export function isOutage({ event }: What): boolean {
  return event === "not_served";
}

/** That of its event, except that a completed failover is critical and a drill's move is only information. */
export function severityOfNotice(what: What): Severity {
  if (isFailover(what)) return "critical";
  return what.event === "switch_done" && what.switch?.drill ? "info" : severityOf(what.event);
}

export function isCritical(what: What): boolean {
  return severityOfNotice(what) === "critical";
}

/** Lower is more severe. A failover comes last of the critical events. */
export function rankOf(what: What): number {
  if (isFailover(what)) return ALL_EVENTS.indexOf("proposal") + 0.5;
  return ALL_EVENTS.indexOf(what.event) + (what.switch?.drill ? 0.5 : 0);
}

export function wantsGroup({ groups }: ReceiverConfig, group: string): boolean {
  return groups.length === 0 || groups.some((pattern) => matchesGlob(pattern, group));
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
  const atMs = Math.min(urgentAtMs(outbox, receiver), regularAtMs(outbox, receiver, witnesses));
  return atMs === Infinity ? null : atMs;
}

/** The cluster time from which a claim makes a new message of the critical notices; else infinity. */
export function urgentAtMs(outbox: Outbox, receiver: ReceiverConfig): number {
  const { criticalAtMs, outageAtMs, refilledAtMs = 0, message, notices } = outbox;
  // The end of an outage overtakes nothing, because that would take the place of a later critical message.
  if (message !== null && !notices.some(isCritical)) return Infinity;
  const turnAtMs = (dueAtMs: number | undefined, burst: number, isAsUrgent: typeof isCritical): number =>
    dueAtMs === undefined || (message !== null && !mayOvertake(outbox, message, isAsUrgent))
      ? Infinity
      : Math.max(dueAtMs, refilledAtMs - (burst - 1) * CRITICAL_PACE.gapMs);
  // A resolve that is on its way could arrive after the incident was opened again.
  const isRace = message?.resolves?.some(({ event, subject }) =>
    notices.some(
      (one) => one.event === event && isCritical(one) && [one.subject, OTHER_SUBJECTS].includes(subject),
    ),
  );
  return Math.max(
    Math.min(
      turnAtMs(criticalAtMs, CRITICAL_PACE.burst, isCritical),
      turnAtMs(outageAtMs, CRITICAL_PACE.burst + OUTAGE_RESERVE, isOutage),
    ),
    pauseEndMs(outbox, "critical"),
    isRace && message?.claim ? claimEndMs(message, receiver) : 0,
  );
}

/** A late `served` must not be the last word on a group that is not served. */
function mayOvertake({ notices, overtaken }: Outbox, message: OwedMessage, isAsUrgent = isCritical): boolean {
  const isUndone = ({ event, subject }: Notice): boolean =>
    event === "served" && notices.some((one) => isSameIncident(one, { event: "not_served", subject }));
  return overtaken === undefined && !message.notices.some((one) => isAsUrgent(one) || isUndone(one));
}

/** The same for the next attempt at the current message, or for a message that waits its turn. */
function regularAtMs(outbox: Outbox, receiver: ReceiverConfig, witnesses: number): number {
  const { message, dueAtMs, criticalAtMs = Infinity, pace } = outbox;
  if (message === null)
    return Math.max(
      dueAtMs ?? Infinity,
      pace === null ? 0 : pace.lastAtMs + pace.gapMs,
      pauseEndMs(outbox, "routine"),
    );
  if (message.claim !== null) return claimEndMs(message, receiver);
  const retryAtMs = message.sinceMs + retryPauseMs(message, witnesses);
  if (mayOvertake(outbox, message)) return Math.max(retryAtMs, pauseEndMs(outbox, "routine"));
  // A critical notice that has to follow this message cuts one pause short.
  const hurriedAtMs = criticalAtMs > message.sinceMs ? criticalAtMs : Infinity;
  return Math.max(Math.min(retryAtMs, hurriedAtMs), pauseEndMs(outbox, "critical"));
}

function claimEndMs({ sinceMs }: OwedMessage, receiver: ReceiverConfig): number {
  return sinceMs + START_WITHIN_MS + receiver.timeoutMs + REPORT_WITHIN_MS;
}

function pauseEndMs({ pause }: Outbox, urgency: keyof typeof RETRY_AFTER_MS_MAX): number {
  return pause === undefined ? 0 : pause.sinceMs + Math.min(pause.forMs, RETRY_AFTER_MS_MAX[urgency]);
}
