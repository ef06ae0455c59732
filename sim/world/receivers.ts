/**
 * The receivers of notifications. In a simulated configuration each has a fault of its own: `chat` is unreliable for a
 * while, no leader can reach `pager`, and `gone` never answers. Those of any other configuration accept everything.
 */
import {
  type AlarmResult,
  type DeliveryResult,
  NOTIFY_EVENTS,
  type NotifyEvent,
  type ReceiverConfig,
} from "../../src/core/model/notify.js";
import type { Effect } from "../../src/core/witness/contract.js";
import { Dice } from "../dice.js";
import type { Agenda } from "./agenda.js";

export type NotifyEffect = Extract<Effect, { kind: "notify" }>;
export type AlarmEffect = Extract<Effect, { kind: "alarm" }>;

function receiver(
  id: string,
  events: readonly NotifyEvent[],
  groups: readonly string[] = [],
): ReceiverConfig {
  const channel = { kind: "exec", command: ["/bin/true"] } as const;
  return { id, channel, events, groups, timeoutMs: 1000, gatherMs: 200, flapWindowMs: 20_000 };
}

const GONE = receiver("gone", ["switch_done", "witness_lost"]);
const PAGER_URL = "https://pager.invalid/simulated";
const PAGER: ReceiverConfig = {
  ...receiver("pager", ["switch_failed", "switch_done", "on_hold", "witness_lost", "witness_back"], ["sh*"]),
  channel: { kind: "webhook", format: "pagerduty", url: PAGER_URL, secret: null, chat: null, caFile: null },
};
const CHAT = receiver("chat", NOTIFY_EVENTS);

export const RECEIVERS = [GONE, PAGER, CHAT];

/** `unanswered`: the receiver has the message, and its sender does not learn that. */
export type Fate = "accepted" | "unanswered" | "refused" | "throttled" | "silent";

/** The pause that a receiver asks for with `throttled`. */
export const RETRY_AFTER_MS = 4000;

export class Receivers {
  /** Until this time `chat` is unreliable. Unit: ms. */
  unreliableUntilMs = 0;
  /** Called when an attempt starts. */
  onAttempt: (effect: NotifyEffect, witness: string, fate: Fate) => void = () => undefined;
  readonly #agenda: Agenda;
  readonly #dice: Dice;

  constructor(agenda: Agenda, seed: number) {
    this.#agenda = agenda;
    this.#dice = new Dice(seed, "receivers");
  }

  /** One attempt; `onEnd` is called once, within the receiver's timeout. */
  send(
    effect: NotifyEffect,
    sender: { readonly witness: string; readonly leads: boolean },
    onEnd: (result: DeliveryResult) => void,
  ): void {
    const fate = this.#fateOf(effect.receiver, sender.leads);
    this.onAttempt(effect, sender.witness, fate);
    this.#end(effect.receiver, fate, () =>
      onEnd({
        ...effect.key,
        error: fate === "accepted" ? null : fate,
        ...(fate === "throttled" ? { retryAfterMs: RETRY_AFTER_MS } : {}),
      }),
    );
  }

  /** One attempt to send a witness's own alarm, as in `send`. */
  alarm({ receiver }: AlarmEffect, leads: boolean, onEnd: (result: AlarmResult) => void): void {
    const fate = this.#fateOf(receiver, leads);
    this.#end(receiver, fate, () => onEnd({ receiver: receiver.id, isAccepted: fate === "accepted" }));
  }

  #end({ timeoutMs }: ReceiverConfig, fate: Fate, onEnd: () => void): void {
    const isAnswered = fate !== "unanswered" && fate !== "silent";
    this.#agenda.in(isAnswered ? this.#dice.between(1, timeoutMs) : timeoutMs, onEnd);
  }

  #fateOf({ id, channel }: ReceiverConfig, leads: boolean): Fate {
    if ("url" in channel && channel.url === PAGER_URL) return leads ? "silent" : "accepted";
    if (!("command" in channel) || channel.command[0] !== "/bin/true") return "accepted";
    if (id === GONE.id) return "silent";
    return id === CHAT.id && this.#agenda.nowMs < this.unreliableUntilMs
      ? this.#dice.pick(["accepted", "accepted", "accepted", "unanswered", "refused", "throttled", "silent"])
      : "accepted";
  }
}
