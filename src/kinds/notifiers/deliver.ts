/** One attempt to hand a message to its receiver: by webhook, by mail or to a command. */
import type { ReceiverConfig } from "../../core/model/notify.js";
import type { StepOutcome } from "../../core/model/state.js";
import { postWebhook } from "../../io/http/webhook.js";
import { oneLine } from "../../io/log/printable.js";
import { protectedSecrets, scrubLine } from "../../io/log/redact.js";
import { resolveSecret } from "../../io/secrets/secret.js";
import { runHookProgram } from "../hook.js";
import { jsonOf, linesOf, type Message } from "./message.js";
import { secretOfReceiver } from "./secret.js";
import { postOf } from "./webhook/formats.js";

export interface Sender {
  readonly witness: string;
  /** From 1. */
  readonly attempt: number;
  /** The process ends. */
  readonly signal: AbortSignal;
}

export interface Delivery {
  /** `partly`: a mail server refused some of the addresses. That counts as delivered, or the others got it twice. */
  readonly accepted: "yes" | "partly" | "no";
  /** One line for people, without secrets. */
  readonly text: string;
}

/** The channels keep their own time and say more; this much later whatever still hangs is given up. Unit: ms. */
const GRACE_MS = 1000;
/** An environment variable has limited room. Unit: characters. */
const VARIABLE_MAX = 8000;

/** Resolves within the receiver's timeout and a second, and sends nothing after that. Never rejects. */
export async function deliver(receiver: ReceiverConfig, message: Message, sender: Sender): Promise<Delivery> {
  const { timeoutMs } = receiver;
  const end = new AbortController();
  const abort = (): void => end.abort();
  sender.signal.addEventListener("abort", abort);
  const timer = setTimeout(abort, timeoutMs + (receiver.channel.kind === "mail" ? 0 : GRACE_MS));
  // Reading a secret from a file system that hangs cannot be aborted.
  const givenUp = new Promise<Delivery>((resolve) => {
    const delivery = { accepted: "no", text: `the attempt did not end within ${timeoutMs} ms` } as const;
    end.signal.addEventListener("abort", () => setImmediate(() => resolve(delivery)));
  });
  const sent = send(receiver, message, { ...sender, signal: end.signal }).catch(
    (error: Error): Delivery => ({ accepted: "no", text: error.message }),
  );
  const { accepted, text } = await Promise.race([sent, givenUp]);
  clearTimeout(timer);
  sender.signal.removeEventListener("abort", abort);
  return { accepted, text: oneLine(scrubLine(text, protectedSecrets()), 280) };
}

async function send(receiver: ReceiverConfig, message: Message, sender: Sender): Promise<Delivery> {
  const { channel, timeoutMs } = receiver;
  const { witness, attempt, signal } = sender;
  const place = secretOfReceiver(receiver);
  const secret =
    place === null ? "" : String((await resolveSecret(place.secret, process.env, place.form, "start")).bytes);
  switch (channel.kind) {
    case "webhook": {
      const post = postOf(channel, secret, message, sender);
      const { caFile } = channel;
      return deliveryOf(
        await postWebhook({ ...post, caFile, idempotencyKey: message.id, timeoutMs, signal }),
      );
    }
    case "mail": {
      // Loaded on first use: a witness that sends no mail does not pay for it.
      const { sendMail } = await import("./mail/smtp.js");
      const { text, refused } = await sendMail(channel, secret, message, { timeoutMs, signal });
      return refused.length === 0
        ? { accepted: "yes", text }
        : { accepted: "partly", text: `${text}, but not for ${refused.join(", ")}` };
    }
    case "exec": {
      const environment = {
        POINTSMAN_CLUSTER: message.cluster,
        POINTSMAN_WITNESS: witness,
        POINTSMAN_IDEMPOTENCY_KEY: message.id,
        POINTSMAN_SEVERITY: message.severity,
        POINTSMAN_TITLE: message.title,
        POINTSMAN_TEXT: linesOf(message, VARIABLE_MAX).join("\n"),
      };
      const facts = jsonOf(message, witness, attempt);
      const call = { facts, environment, whose: "every witness", deadlineMs: timeoutMs, signal };
      return deliveryOf(await runHookProgram({ command: channel.command, timeoutMs }, call));
    }
  }
}

function deliveryOf({ kind, message, detail }: StepOutcome): Delivery {
  if (kind === "done") return { accepted: "yes", text: message };
  return { accepted: "no", text: detail === "" ? message : `${message}: ${detail}` };
}
