/** Posts a message to a webhook, or to a chat or pager service. */

import { postWebhook } from "../../../io/http/webhook.js";
import { type Delivery, deliveryOf, type NotifierDriver, type SendContext } from "../driver.js";
import { type Message, pagesOf } from "../message.js";
import { postOf } from "./formats.js";
import { refusalIn } from "./robots.js";
import { isPagerFormat, type WebhookChannel } from "./spec.js";

export const webhook: NotifierDriver<WebhookChannel> = {
  async send(channel, message, context) {
    const parts = isPagerFormat(channel.format) ? pagesOf(message) : [message];
    const results = await Promise.all(parts.map((part) => post(channel, part, context)));
    const [refusal] = results
      .filter(({ accepted }) => accepted === "no")
      .sort((a, b) => (b.retryAfterMs ?? 0) - (a.retryAfterMs ?? 0));
    return refusal ?? results[0] ?? { accepted: "yes", text: "there is no incident to open or resolve" };
  },
  keepsTime: true,
};

async function post(channel: WebhookChannel, message: Message, context: SendContext): Promise<Delivery> {
  let retryAfterMs = 0;
  const outcome = await postWebhook({
    ...postOf(channel, context.secret, message, context),
    caFile: channel.caFile,
    idempotencyKey: message.id,
    timeoutMs: context.timeoutMs,
    signal: context.signal,
    onRetryAfter: (ms) => {
      retryAfterMs = ms;
    },
  });
  if (outcome.kind !== "done") return { ...deliveryOf(outcome), retryAfterMs };
  return refusalIn(channel.format, outcome.message, outcome.detail) ?? deliveryOf(outcome);
}
