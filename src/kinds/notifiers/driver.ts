/** How a kind of notifier sends a message. */
import type { StepOutcome } from "../../core/model/state.js";
import type { Message } from "./message.js";

export interface Sender {
  readonly witness: string;
  /** From 1. */
  readonly attempt: number;
  /** The process ends. */
  readonly signal: AbortSignal;
}

export interface Delivery {
  /** `partly`: a mail server refused some addresses. That counts as delivered, or the rest would get it twice. */
  readonly accepted: "yes" | "partly" | "no";
  /** One line for people, without secrets. */
  readonly text: string;
  /** How long the receiver asks us to wait; absent or 0: it does not say. */
  readonly retryAfterMs?: number;
}

export interface SendContext extends Sender {
  /** The text of the channel's secret; empty if it has none. */
  readonly secret: string;
  readonly signingKey?: string;
  readonly timeoutMs: number;
}

export interface NotifierDriver<C> {
  /** One attempt. A rejection counts as a refusal. It sends nothing after an abort. */
  send(channel: C, message: Message, context: SendContext): Promise<Delivery>;
  /** It ends by itself after `timeoutMs`, with a better message than an abort would give. */
  readonly keepsTime: boolean;
}

export function deliveryOf({ kind, message, detail }: StepOutcome): Delivery {
  if (kind === "done") return { accepted: "yes", text: message };
  return { accepted: "no", text: detail === "" ? message : `${message}: ${detail}` };
}
