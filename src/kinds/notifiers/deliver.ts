/** One attempt to hand a message to its receiver: by webhook, by mail or to a command. */

import { RETRY_AFTER_MS_MAX, type ReceiverConfig, secretsOfChannel } from "../../core/model/notify.js";
import { oneLine } from "../../io/log/printable.js";
import { resolveSecret } from "../../io/secrets/secret.js";
import type { Delivery, Sender } from "./driver.js";
import { notifierDriverOf } from "./drivers.js";
import type { Message } from "./message.js";

/** Channels have their own timeouts with better messages; whatever hangs this much longer is abandoned. Unit: ms. */
const GRACE_MS = 1000;

/** Resolves within the receiver's timeout and a second, and sends nothing after that. Never rejects. */
export async function deliver(receiver: ReceiverConfig, message: Message, sender: Sender): Promise<Delivery> {
  const { timeoutMs } = receiver;
  const end = new AbortController();
  const abort = (): void => end.abort();
  sender.signal.addEventListener("abort", abort);
  const timer = setTimeout(abort, timeoutMs + (notifierDriverOf(receiver.channel).keepsTime ? GRACE_MS : 0));
  // Reading a secret from a file system that hangs cannot be aborted.
  const givenUp = new Promise<Delivery>((resolve) => {
    const delivery = { accepted: "no", text: `the attempt did not end within ${timeoutMs} ms` } as const;
    end.signal.addEventListener("abort", () => setImmediate(() => resolve(delivery)));
  });
  const sent = send(receiver, message, { ...sender, signal: end.signal }).catch(
    (error: Error): Delivery => ({ accepted: "no", text: error.message }),
  );
  const { accepted, text, retryAfterMs } = await Promise.race([sent, givenUp]);
  clearTimeout(timer);
  sender.signal.removeEventListener("abort", abort);
  const pause = retryAfterMs ? { retryAfterMs: Math.min(retryAfterMs, RETRY_AFTER_MS_MAX.routine) } : {};
  return { accepted, text: oneLine(text, 280), ...pause };
}

async function send(receiver: ReceiverConfig, message: Message, sender: Sender): Promise<Delivery> {
  const { channel, timeoutMs } = receiver;
  const [secret = "", signingKey = ""] = await Promise.all(
    secretsOfChannel(channel).map(async ({ ref, form }) =>
      String((await resolveSecret(ref, process.env, form, "start")).bytes),
    ),
  );
  return notifierDriverOf(channel).send(channel, message, { ...sender, secret, signingKey, timeoutMs });
}
