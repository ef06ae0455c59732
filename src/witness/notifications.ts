/** Sends the notifications that the core requests, and test messages for operators. */
import { setMaxListeners } from "node:events";
import { type Refusal, refuse } from "../core/model/admin.js";
import type { ClusterConfig } from "../core/model/config.js";
import type { AlarmResult, DeliveryResult, NotifyTestReport, ReceiverConfig } from "../core/model/notify.js";
import type { Effect } from "../core/witness/contract.js";
import type { Log } from "../io/log/log.js";
import { deliver } from "../kinds/notifiers/deliver.js";
import { alarmMessage, type Message, messageOf, testMessage } from "../kinds/notifiers/message.js";

export class Notifications {
  readonly #witness: string;
  readonly #log: Log;
  readonly #closed = new AbortController();

  constructor(witness: string, log: Log) {
    this.#witness = witness;
    this.#log = log;
    // One listener for each running attempt.
    setMaxListeners(0, this.#closed.signal);
  }

  /** Never rejects. */
  async send({
    key,
    cluster,
    receiver,
    message: owed,
  }: Extract<Effect, { kind: "notify" }>): Promise<DeliveryResult> {
    return {
      ...key,
      error: await this.#attempt(receiver, messageOf(cluster, receiver.id, owed), key.attempt),
    };
  }

  /** Never rejects. */
  async alarm({
    cluster,
    receiver,
    alarm,
    attempt,
  }: Extract<Effect, { kind: "alarm" }>): Promise<AlarmResult> {
    const message = alarmMessage(cluster, receiver.id, this.#witness, alarm);
    return { receiver: receiver.id, isAccepted: (await this.#attempt(receiver, message, attempt)) === null };
  }

  /** Returns why the message was not delivered, or null. */
  async #attempt(receiver: ReceiverConfig, message: Message, attempt: number): Promise<string | null> {
    const sender = { witness: this.#witness, attempt, signal: this.#closed.signal };
    const { accepted, text } = await deliver(receiver, message, sender);
    const fields = { receiver: receiver.id, id: message.id, attempt };
    if (accepted === "yes")
      this.#log.info({ event: "notified", ...fields }, `${receiver.id} was told: ${message.title}`);
    else this.#log.warn({ code: "notify_failed", ...fields }, `notification to ${receiver.id}: ${text}`);
    return accepted === "no" ? text : null;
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
