/**
 * One witness's part in sending notifications: it claims a message when it is its turn, sends it once the claim is
 * applied, and reports the result until the log has it (model/notify.ts).
 *
 * The leader tries first and then each of the others, as one of them may reach a receiver that the leader cannot. A
 * sender reports to the current leader, so a leader change does not repeat a message.
 */
import type { WitnessId } from "../../base/ids.js";
import type { ClusterConfig } from "../../model/config.js";
import { lookup } from "../../model/group.js";
import {
  CREDENTIAL_WARNINGS_MAX,
  type CredentialWarning,
  claimableAtMs,
  countEvents,
  type DeliveryKey,
  type DeliveryResult,
  isCritical,
  isForPeople,
  isOutage,
  type Notice,
  type NotifyCommand,
  type Outbox,
  type OwedMessage,
  REPORT_WITHIN_MS,
  type ReceiverConfig,
  retryPauseMs,
  START_WITHIN_MS,
  urgentAtMs,
} from "../../model/notify.js";
import { isBeingTakenOver } from "../../model/takeover.js";
import { changeNotifications } from "../../state-machine/apply-notify.js";
import type { WitnessContext } from "../witness-context.js";
import { isLeaving, presentNotices } from "./present.js";

/** Interval at which a witness repeats its requests to the leader. Unit: ms. */
const REPEAT_MS = 500;
/** The leader claims a message itself if the witness whose turn it is has not done so by then. Unit: ms. */
const TURN_MS = 3000;
/** The longest that messages to people wait for a takeover to end. Unit: ms. */
const TAKEOVER_MS = 60_000;
/** The same for a leave. */
const LEAVE_MS = 60_000;

/** Whether this witness's own alarm has told the receiver what the notice says. */
type HasTold = (receiver: string, notice: Notice) => boolean;

/** `result`: null while the attempt runs. */
interface Attempt extends DeliveryKey {
  result: DeliveryResult | null;
}

export class Notifier {
  readonly #context: WitnessContext;
  readonly #hasTold: HasTold;
  /** By receiver: the last attempt of this process at each message that may still be owed. */
  readonly #attempts = new Map<string, readonly Attempt[]>();
  /** By topic: when the leader was last asked, by the monotonic clock. */
  readonly #askedAt = new Map<string, number>();
  /** On the leader, by topic: what witnesses have asked it to write. */
  readonly #asked = new Map<string, NotifyCommand>();
  #warnings: readonly CredentialWarning[] = [];
  #leadingSinceMonoMs = 0;

  constructor(context: WitnessContext, hasTold: HasTold) {
    this.#context = context;
    this.#hasTold = hasTold;
  }

  /** Called on becoming leader, or on being confirmed as leader after a pause. */
  begin(): void {
    this.#leadingSinceMonoMs = this.#context.monoMs;
    this.#asked.clear();
  }

  /** The current credential problems known to this witness. */
  onWarnings(warnings: readonly CredentialWarning[]): void {
    this.#warnings = warnings.slice(0, CREDENTIAL_WARNINGS_MAX);
  }

  /** An attempt of this process has ended. */
  onNotified(result: DeliveryResult): void {
    const attempt = this.#attemptAt(result.receiver, result);
    if (attempt?.attempt !== result.attempt) return;
    attempt.result = result;
    this.#askedAt.delete(result.receiver);
  }

  /** A witness asks this one, as the leader, to write a command. */
  onAsked(from: WitnessId, command: NotifyCommand): void {
    const { isLeader, state } = this.#context;
    if (!isLeader || (command.kind === "notify_claim" && command.by !== from)) return;
    const isKnown = state.config?.notify?.some(
      ({ id }) => command.kind === "notify_warn" || id === command.receiver,
    );
    if (isKnown === true) this.#asked.set(`${command.kind} ${topicOf(command)}`, command);
  }

  onTick(): void {
    const { config, notifications } = this.#context.state;
    if (config?.notify === undefined || this.#context.isStopping) return;
    if (this.#warnings.length > 0) this.#warn(notifications?.warned ?? []);
    for (const outbox of notifications?.outboxes ?? []) {
      if (outbox.message === null && outbox.dueAtMs === null && outbox.criticalAtMs === undefined) continue;
      const receiver = config.notify.find(({ id }) => id === outbox.receiver);
      if (receiver !== undefined) this.#serve(config, receiver, outbox);
    }
  }

  /** On a leader that may propose: writes what it was asked to, if it would change the state. */
  propose(): void {
    if (this.#asked.size === 0) return;
    const { state, moment, wallMs, self } = this.#context;
    const stamp = { index: state.appliedIndex, nowMs: moment.nowMs, wallMs, leader: self };
    for (const [key, command] of this.#asked) {
      if (this.#context.isProposed(key) || this.#awaitsResult(command)) continue;
      if (changeNotifications(state, stamp, command).kind === "changed") this.#context.propose(key, command);
    }
    this.#asked.clear();
  }

  /** A sender that had no leader to report to gets a fresh timeout, before its claim goes to another witness. */
  #awaitsResult(command: NotifyCommand): boolean {
    if (command.kind !== "notify_claim") return false;
    const { state, monoMs, moment } = this.#context;
    const outbox = state.notifications?.outboxes.find(({ receiver }) => receiver === command.receiver);
    const receiver = state.config?.notify?.find(({ id }) => id === command.receiver);
    if (outbox?.message?.claim == null || receiver === undefined) return false;
    return (
      moment.nowMs < urgentAtMs(outbox, receiver) && monoMs - this.#leadingSinceMonoMs < REPORT_WITHIN_MS
    );
  }

  #warn(warned: readonly string[]): void {
    this.#warnings = this.#warnings.filter(({ key }) => !warned.includes(key));
    if (this.#warnings.length > 0) this.#ask({ kind: "notify_warn", warnings: this.#warnings });
  }

  #attemptAt(receiver: string, { index }: Pick<OwedMessage, "index">): Attempt | undefined {
    return this.#attempts.get(receiver)?.find((one) => one.index === index);
  }

  #serve(config: ClusterConfig, receiver: ReceiverConfig, outbox: Outbox): void {
    const { self, options, monoMs, moment, isLeader } = this.#context;
    const [isBusy = false] = messagesOf(outbox).map((message) =>
      this.#attend(config, receiver, outbox, message),
    );
    const isUrgent = moment.nowMs >= urgentAtMs(outbox, receiver);
    if (isUrgent ? !isLeader : isBusy || !this.#isTurn(config, receiver, outbox)) return;
    if (isForPeople(receiver) && (this.#isTakingOver || this.#awaitsLeave(outbox)) && this.#canWait(outbox))
      return;
    // A routine message would take waiting critical notices along, and their subject would hide the leave.
    if (isForPeople(receiver) && !isUrgent && outbox.message === null && this.#awaitsLeave(outbox)) return;
    const claim = { by: self, incarnation: options.incarnation, askedAtMonoMs: monoMs };
    this.#ask({ kind: "notify_claim", receiver: receiver.id, claims: outbox.claims, ...claim });
  }

  /** A person is at work then, so the others can wait for one message with the result. */
  get #isTakingOver(): boolean {
    const { state, monoMs } = this.#context;
    if (monoMs - this.#leadingSinceMonoMs >= TAKEOVER_MS) return false;
    return Object.values(state.groups).some((group) => isBeingTakenOver(state, group));
  }

  #awaitsLeave({ notices }: Outbox): boolean {
    const { state, wallMs } = this.#context;
    return notices.some(
      (one) =>
        one.event === "on_hold" && Math.abs(wallMs - one.wallMs) < LEAVE_MS && isLeaving(state, one.subject),
    );
  }

  /** A takeover that fails has no result to wait for, and other groups' emergencies are no part of it. */
  #canWait(outbox: Outbox): boolean {
    const owed = [outbox, ...messagesOf(outbox)].flatMap(({ notices }) => notices);
    return owed.every((one) => {
      if (isOutage(one)) return this.#hasTold(outbox.receiver, one);
      if (one.event === "served") return this.#isTakingOver;
      return one.event !== "switch_failed" && (!isCritical(one) || one.takeover === true);
    });
  }

  /** Starts, awaits or reports this process's attempt at the message. False: it has none. */
  #attend(config: ClusterConfig, receiver: ReceiverConfig, outbox: Outbox, message: OwedMessage): boolean {
    const { self, options, monoMs } = this.#context;
    const own = this.#attemptAt(receiver.id, message);
    const isOpen = own?.attempt === message.attempts && message.claim !== null;
    if (own !== undefined && (isOpen || own.result === null || own.result.error === null)) {
      if (own.result !== null) this.#ask({ kind: "notify_result", ...own.result });
      return true;
    }
    const { incarnation } = options;
    if (!(message.claim?.by === self && message.claim.incarnation === incarnation)) return false;
    const others = messagesOf(outbox).flatMap((one) =>
      one === message ? [] : (this.#attemptAt(receiver.id, one) ?? []),
    );
    const attempt = this.#send(config, receiver, message, monoMs - message.claim.askedAtMonoMs);
    this.#attempts.set(receiver.id, [...others, attempt]);
    return true;
  }

  /**
   * `ageMs`: since this witness asked for the claim. A claim that it learns of late may have gone to another witness.
   */
  #send(config: ClusterConfig, receiver: ReceiverConfig, message: OwedMessage, ageMs: number): Attempt {
    const key = { receiver: receiver.id, index: message.index, attempt: message.attempts };
    if (ageMs > START_WITHIN_MS)
      return {
        ...key,
        result: { ...key, error: "the witness learned too late that it was its turn to send" },
      };
    const notices = presentNotices(this.#context, receiver, message.notices, (one) =>
      this.#hasTold(receiver.id, one),
    );
    if (isForPeople(receiver) && countEvents({ ...message, notices }) === 0)
      return { ...key, result: { ...key, error: null } };
    const dashboard = dashboardUrl(this.#context);
    this.#context.emit({
      kind: "notify",
      key,
      cluster: config.cluster,
      receiver,
      message,
      notices,
      dashboard,
    });
    return { ...key, result: null };
  }

  #isTurn({ witnesses }: ClusterConfig, receiver: ReceiverConfig, outbox: Outbox): boolean {
    const { state, role, self, isLeader, moment } = this.#context;
    const atMs = claimableAtMs(outbox, receiver, witnesses.length);
    if (atMs === null || moment.nowMs < atMs) return false;
    const { message } = outbox;
    if (message === null) return isLeader;
    const others = witnesses.filter(
      ({ id }) => id !== role.leader && lookup(state.witnesses, id)?.stale === false,
    );
    const order = [role.leader, ...others.map(({ id }) => id)];
    if (order[message.attempts % order.length] === self) return true;
    // After a long pause the clocks of two witnesses differ by more.
    return isLeader && moment.nowMs >= atMs + TURN_MS + retryPauseMs(message, witnesses.length);
  }

  #ask(command: NotifyCommand): void {
    const { monoMs, role, self } = this.#context;
    const topic = topicOf(command);
    const lastMs = this.#askedAt.get(topic) ?? Number.NEGATIVE_INFINITY;
    if (role.leader === null || monoMs - lastMs < REPEAT_MS) return;
    this.#askedAt.set(topic, monoMs);
    if (role.leader === self) this.onAsked(self, command);
    else this.#context.send(role.leader, { kind: "notify", command });
  }
}

/** The current message first. */
function messagesOf({ message, overtaken }: Outbox): OwedMessage[] {
  return [message, overtaken].flatMap((one) => one ?? []);
}

/** A dashboard that should answer: this witness's own, or else that of one that is heard. */
export function dashboardUrl({ state, self }: Pick<WitnessContext, "state" | "self">): string | undefined {
  const known = state.config?.witnesses.filter(
    ({ dashboard }) => dashboard && !/^(0\.0\.0\.0|\[::\]):/.test(dashboard),
  );
  const witness =
    known?.find(({ id }) => id === self) ??
    known?.find(({ id }) => lookup(state.witnesses, id)?.stale === false);
  return witness && `${state.config?.tls === undefined ? "http" : "https"}://${witness.dashboard}/`;
}

/** The receiver; no receiver has an empty name. */
function topicOf(command: NotifyCommand): string {
  return command.kind === "notify_warn" ? "" : command.receiver;
}
