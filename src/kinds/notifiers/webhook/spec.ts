/** How a webhook, chat or pager channel is stored. */
import { oneOf, orNull, text } from "../../../core/model/shape.js";
import { type SecretRef, secretRef } from "../../spec.js";
import type { NotifierSpec } from "../spec.js";

/** The shapes of JSON that a webhook can be sent. */
export const WEBHOOK_FORMATS = [
  "json",
  "slack",
  "mattermost",
  "teams",
  "discord",
  "googlechat",
  "telegram",
  "pagerduty",
  "opsgenie",
] as const;

export type WebhookFormat = (typeof WEBHOOK_FORMATS)[number];

export interface WebhookChannel {
  readonly kind: "webhook";
  readonly format: WebhookFormat;
  /** Null: the URL is the secret, as with most chat services. */
  readonly url: string | null;
  /** The URL where that is null; else the key or token of the service. */
  readonly secret: SecretRef | null;
  /** Telegram's chat id. */
  readonly chat: string | null;
  /** Whose certificates are trusted; null: those of the system's authorities. */
  readonly caFile: string | null;
}

export const webhook: NotifierSpec<WebhookChannel> = {
  since: 5,
  fields: {
    format: oneOf(WEBHOOK_FORMATS),
    url: orNull(text),
    secret: orNull(secretRef),
    chat: orNull(text),
    caFile: orNull(text),
  },
  secret: ({ secret, url, format }) =>
    secret && {
      ref: secret,
      form: url === null ? "url" : "text",
      path: [format === "json" ? "webhook" : format],
    },
  // Without a `url`, the secret is itself the URL.
  destinations: () => [],
};
