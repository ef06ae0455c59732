/** Sends the notifications that the core requests, and test messages for operators. */

import { setMaxListeners } from "node:events";
import { type AdminResponse, type Refusal, refuse, type StatusFilter } from "../core/model/admin.js";
import type { ClusterConfig } from "../core/model/config.js";
import {
  type AlarmResult,
  type DeliveryResult,
  type Notice,
  type NotifyTestReport,
  RETRY_AFTER_MS_MAX,
  type ReceiverConfig,
  severityOfNotice,
} from "../core/model/notify.js";
import type { Effect } from "../core/witness/contract.js";
import type { Log } from "../io/log/log.js";
import { deliver } from "../kinds/notifiers/deliver.js";
import { retryingDeferred } from "../kinds/notifiers/mail/deferred.js";
import {
  alarmMessage,
  type Cause,
  type Message,
  messageOf,
  testMessage,
} from "../kinds/notifiers/message.js";
import { problemsOf } from "../text/problems/find.js";
import { isFault, isRoot } from "../text/problems/problem.js";
import { describeProblem } from "../text/problems/wording.js";

export type StatusOf = (filter: StatusFilter) => AdminResponse;

/** A lost site may put a thousand groups into one message, and their causes are alike. */
const EXPLAINED_MAX = 2;

function causesOf(notices: readonly Notice[], statusOf: StatusOf): Cause[] {
  const bad = notices.filter((one) => !one.outdated && severityOfNotice(one) !== "info");
  const groups = [...new Set(bad.flatMap(({ group }) => group ?? []))].slice(0, EXPLAINED_MAX);
  const answer = groups.length === 0 ? null : statusOf({ groups });
  if (answer?.kind !== "status") return [];
  return problemsOf(answer.status)
    .filter((one) => isRoot(one) && isFault(one))
    .map((one) => ({
      code: one.code,
      group: one.report?.group.id ?? "",
      text: describeProblem(one, answer.status.clusterTimeMs),
    }));
}

export class Notifications {
  readonly #witness: string;
  readonly #log: Log;
  readonly #closed = new AbortController();
  /** By receiver: the end of the pause that it asked for. Alarms cannot keep that in the log. */
  readonly #pausedUntil = new Map<string, number>();

  constructor(witness: string, log: Log) {
    this.#witness = witness;
    this.#log = log;
    // One listener for each running attempt.
    setMaxListeners(0, this.#closed.signal);
  }

  /** Never rejects. */
  async send(
    { key, cluster, receiver, message: owed, notices, dashboard }: Extract<Effect, { kind: "notify" }>,
    statusOf: StatusOf,
  ): Promise<DeliveryResult> {
    const causes = causesOf(notices, statusOf);
    const message = { ...messageOf(cluster, receiver.id, { ...owed, notices }), dashboard, causes };
    return { ...key, ...(await this.#attempt(receiver, message, key.attempt)) };
  }

  /** Never rejects. */
  async alarm({
    cluster,
    receiver,
    alarm,
    dashboard,
    attempt,
  }: Extract<Effect, { kind: "alarm" }>): Promise<AlarmResult> {
    const { id } = receiver;
    if (performance.now() < (this.#pausedUntil.get(id) ?? 0)) return { receiver: id, isAccepted: false };
    const message = { ...alarmMessage(cluster, id, this.#witness, alarm), dashboard };
    const { error, retryAfterMs = 0 } = await this.#attempt(receiver, message, attempt);
    if (retryAfterMs > 0)
      this.#pausedUntil.set(id, performance.now() + Math.min(retryAfterMs, RETRY_AFTER_MS_MAX.critical));
    return { receiver: id, isAccepted: error === null };
  }

  async #attempt(
    receiver: ReceiverConfig,
    message: Message,
    attempt: number,
  ): Promise<Pick<DeliveryResult, "error" | "retryAfterMs">> {
    const sender = { witness: this.#witness, attempt, signal: this.#closed.signal };
    const retrying = retryingDeferred(sender, receiver, message, this.#log);
    const { accepted, text, ...pause } = await deliver(receiver, message, retrying);
    const fields = { receiver: receiver.id, id: message.id, attempt };
    if (accepted === "yes")
      this.#log.info({ event: "notified", ...fields }, `${receiver.id} was told: ${message.title}`);
    else this.#log.warn({ code: "notify_failed", ...fields }, `notification to ${receiver.id}: ${text}`);
    return accepted === "no" ? { error: text, ...pause } : { error: null };
  }

  /** Sends a test message to the named receivers, or to all, concurrently. `by`: who requested it. */
  async test(
    config: ClusterConfig | null,
    names: readonly string[],
    by: string,
  ): Promise<NotifyTestReport | Refusal> {
    if (config === null) return refuse("not_ready", "no configuration is replicated yet; try again");
    const { notify: all = [], cluster, version } = config;
    if (all.length === 0)
      return refuse(
        "invalid",
        `version ${version} of the configuration has no \`notify\`: add a receiver first`,
      );
    const unknown = names.find((name) => !all.some(({ id }) => id === name));
    if (unknown !== undefined)
      return refuse(
        "invalid",
        `there is no receiver ${unknown}; there are: ${all.map(({ id }) => id).join(", ")}`,
      );
    const witness = this.#witness;
    const test = async (receiver: ReceiverConfig): Promise<NotifyTestReport["results"][number]> => {
      const message = testMessage(cluster, receiver.id, witness, by);
      const sender = { witness, attempt: 1, signal: this.#closed.signal };
      const { accepted, text } = await deliver(receiver, message, sender);
      this.#log.info({ event: "notify_test", receiver: receiver.id, by }, `test of ${receiver.id}: ${text}`);
      return { receiver: receiver.id, ok: accepted === "yes", message: text };
    };
    const chosen = all.filter(({ id }) => names.length === 0 || names.includes(id));
    return { witness, results: await Promise.all(chosen.map(test)) };
  }

  /** Aborts the running attempts. */
  close(): void {
    this.#closed.abort();
  }
}
