/**
 * One witness's part in sending notifications: it claims a message when it is its turn, sends it once the claim is
 * applied, and reports the result until the log has it (model/notify.ts).
 *
 * The leader tries first and then each of the others, as one of them may reach a receiver that the leader cannot. A
 * sender reports to the current leader, so a leader change does not repeat a message.
 */
import type { WitnessId } from "../base/ids.js";
import type { ClusterConfig } from "../model/config.js";
import { lookup } from "../model/group.js";
import {
  CREDENTIAL_WARNINGS_MAX,
  type CredentialWarning,
  claimableAtMs,
  countEvents,
  type DeliveryKey,
  type DeliveryResult,
  type NotifyCommand,
  type Outbox,
  type OwedMessage,
  REPORT_WITHIN_MS,
  type ReceiverConfig,
  type ReceiverReport,
  retryPauseMs,
  START_WITHIN_MS,
} from "../model/notify.js";
import type { State } from "../model/state.js";
import { changeNotifications } from "../state-machine/apply-notify.js";
import type { WitnessContext } from "./witness-context.js";

/** Interval at which a witness repeats its requests to the leader. Unit: ms. */
const REPEAT_MS = 500;
/** The leader claims a message itself if the witness whose turn it is has not done so by then. Unit: ms. */
const TURN_MS = 3000;

/** `result`: null while the attempt runs. */
interface Attempt extends DeliveryKey {
  result: DeliveryResult | null;
}

export class Notifier {
  private readonly context: WitnessContext;
  /** By receiver: the last attempt of this process. */
  private readonly attempts = new Map<string, Attempt>();
  /** By topic: when the leader was last asked, by the monotonic clock. */
  private readonly askedAt = new Map<string, number>();
  /** On the leader, by topic: what witnesses have asked it to write. */
  private readonly asked = new Map<string, NotifyCommand>();
  private warnings: readonly CredentialWarning[] = [];
  private leadingSinceMonoMs = 0;

  constructor(context: WitnessContext) {
    this.context = context;
  }

  /** Called on becoming leader, or on being confirmed as leader after a pause. */
  begin(): void {
    this.leadingSinceMonoMs = this.context.monoMs;
    this.asked.clear();
  }

  /** The current credential problems known to this witness. */
  onWarnings(warnings: readonly CredentialWarning[]): void {
    this.warnings = warnings.slice(0, CREDENTIAL_WARNINGS_MAX);
  }

  /** An attempt of this process has ended. */
  onNotified(result: DeliveryResult): void {
    const attempt = this.attempts.get(result.receiver);
    if (attempt?.index !== result.index || attempt.attempt !== result.attempt) return;
    attempt.result = result;
    this.askedAt.delete(result.receiver);
  }

  /** A witness asks this one, as the leader, to write a command. */
  onAsked(from: WitnessId, command: NotifyCommand): void {
    const { isLeader, state } = this.context;
    if (!isLeader || (command.kind === "notify_claim" && command.by !== from)) return;
    const isKnown = state.config?.notify?.some(
      ({ id }) => command.kind === "notify_warn" || id === command.receiver,
    );
    if (isKnown === true) this.asked.set(`${command.kind} ${topicOf(command)}`, command);
  }

  onTick(): void {
    const { config, notifications } = this.context.state;
    if (config?.notify === undefined || this.context.isStopping) return;
    if (this.warnings.length > 0) this.warn(notifications?.warned ?? []);
    for (const outbox of notifications?.outboxes ?? []) {
      if (outbox.message === null && outbox.dueAtMs === null) continue;
      const receiver = config.notify.find(({ id }) => id === outbox.receiver);
      if (receiver !== undefined) this.serve(config, receiver, outbox);
    }
  }

  /** On a leader that may propose: writes what it was asked to, if it would change the state. */
  propose(): void {
    if (this.asked.size === 0) return;
    const { state, moment, wallMs, self } = this.context;
    const stamp = { index: state.appliedIndex, nowMs: moment.nowMs, wallMs, leader: self };
    for (const [key, command] of this.asked) {
      if (this.context.isProposed(key) || this.awaitsResult(command)) continue;
      if (changeNotifications(state, stamp, command).kind === "changed") this.context.propose(key, command);
    }
    this.asked.clear();
  }

  /** A sender that had no leader to report to gets a fresh timeout, before its claim goes to another witness. */
  private awaitsResult(command: NotifyCommand): boolean {
    if (command.kind !== "notify_claim") return false;
    const { state, monoMs } = this.context;
    const outbox = state.notifications?.outboxes.find(({ receiver }) => receiver === command.receiver);
    return outbox?.message?.claim != null && monoMs - this.leadingSinceMonoMs < REPORT_WITHIN_MS;
  }

  private warn(warned: readonly string[]): void {
    this.warnings = this.warnings.filter(({ key }) => !warned.includes(key));
    if (this.warnings.length > 0) this.ask({ kind: "notify_warn", warnings: this.warnings });
  }

  private serve(config: ClusterConfig, receiver: ReceiverConfig, outbox: Outbox): void {
    const { self, options, monoMs } = this.context;
    const { message } = outbox;
    const own = this.attempts.get(receiver.id);
    if (message !== null && own?.index === message.index) {
      if (own.result === null) return;
      const isOpen = own.attempt === message.attempts && message.claim !== null;
      if (isOpen || own.result.error === null) return this.ask({ kind: "notify_result", ...own.result });
    }
    const { incarnation } = options;
    if (message?.claim?.by === self && message.claim.incarnation === incarnation)
      return this.send(config, receiver, message, monoMs - message.claim.askedAtMonoMs);
    if (!this.isTurn(config, receiver, outbox)) return;
    const claim = { by: self, incarnation, askedAtMonoMs: monoMs };
    this.ask({ kind: "notify_claim", receiver: receiver.id, claims: outbox.claims, ...claim });
  }

  /**
   * `ageMs`: since this witness asked for the claim. A claim that it learns of late may have gone to another witness.
   */
  private send(config: ClusterConfig, receiver: ReceiverConfig, message: OwedMessage, ageMs: number): void {
    const key = { receiver: receiver.id, index: message.index, attempt: message.attempts };
    const isLate = ageMs > START_WITHIN_MS;
    const result = isLate
      ? { ...key, error: "the witness learned too late that it was its turn to send" }
      : null;
    this.attempts.set(receiver.id, { ...key, result });
    if (!isLate) this.context.emit({ kind: "notify", key, cluster: config.cluster, receiver, message });
  }

  private isTurn({ witnesses }: ClusterConfig, receiver: ReceiverConfig, outbox: Outbox): boolean {
    const { state, role, self, isLeader, moment } = this.context;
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

  private ask(command: NotifyCommand): void {
    const { monoMs, role, self } = this.context;
    const topic = topicOf(command);
    const lastMs = this.askedAt.get(topic) ?? Number.NEGATIVE_INFINITY;
    if (role.leader === null || monoMs - lastMs < REPEAT_MS) return;
    this.askedAt.set(topic, monoMs);
    if (role.leader === self) this.onAsked(self, command);
    else this.context.send(role.leader, { kind: "notify", command });
  }
}

/** The receiver; no receiver has an empty name. */
function topicOf(command: NotifyCommand): string {
  return command.kind === "notify_warn" ? "" : command.receiver;
}

/** The notifications pending for each receiver in the replicated configuration. */
export function receiverReports({ config, notifications }: State): ReceiverReport[] {
  return (config?.notify ?? []).map(({ id }) => {
    const outbox = notifications?.outboxes.find(({ receiver }) => receiver === id);
    const message = outbox?.message ?? null;
    return {
      receiver: id,
      owed: (outbox === undefined ? 0 : countEvents(outbox)) + (message === null ? 0 : countEvents(message)),
      failing:
        message === null || message.error === null
          ? null
          : { sinceWallMs: message.wallMs, attempts: message.attempts, error: message.error },
    };
  });
}
