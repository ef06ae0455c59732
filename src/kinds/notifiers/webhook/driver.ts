/** Posts a message to a webhook, or to a chat or pager service. */

import { postWebhook } from "../../../io/http/webhook.js";
import { deliveryOf, type NotifierDriver } from "../driver.js";
import { postOf } from "./formats.js";
import type { WebhookChannel } from "./spec.js";

export const webhook: NotifierDriver<WebhookChannel> = {
  async send(channel, message, { secret, timeoutMs, signal, ...sender }) {
    const post = postOf(channel, secret, message, sender);
    const { caFile } = channel;
    return deliveryOf(await postWebhook({ ...post, caFile, idempotencyKey: message.id, timeoutMs, signal }));
  },
  keepsTime: true,
};
