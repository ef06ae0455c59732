/** How a webhook, chat or pager channel is stored. */
import { oneOf, optional, orNull, since, text } from "../../../core/model/log/shape.js";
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
  "dingtalk",
  "feishu",
  "wecom",
] as const;

export type WebhookFormat = (typeof WEBHOOK_FORMATS)[number];

export function isPagerFormat(format: string): boolean {
  return format === "pagerduty" || format === "opsgenie";
}

/** DingTalk and WeCom allow 20 requests a minute, and Feishu 100. Some are left for alarms and tests. Unit: ms. */
const GAPS_MS: Readonly<Partial<Record<WebhookFormat, number>>> = {
  dingtalk: 4000,
  feishu: 1000,
  wecom: 4000,
};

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
  /** The signing key of a DingTalk or Feishu robot. */
  readonly sign?: SecretRef;
}

export const webhook: NotifierSpec<WebhookChannel> = {
  since: 5,
  fields: {
    format: oneOf(WEBHOOK_FORMATS, { dingtalk: 11, feishu: 11, wecom: 11 }),
    url: orNull(text),
    secret: orNull(secretRef),
    chat: orNull(text),
    caFile: orNull(text),
    sign: since(11, optional(secretRef)),
  },
  secret: ({ secret, url, format }) =>
    secret && {
      ref: secret,
      form: url === null ? "url" : "text",
      path: [format === "json" ? "webhook" : format],
    },
  signingKey: ({ sign, format }) => (sign ? { ref: sign, form: "text", path: [format, "sign"] } : null),
  isPager: ({ format }) => isPagerFormat(format),
  isForPeople: ({ format }) => format !== "json" && !isPagerFormat(format),
  gapMs: ({ format }) => GAPS_MS[format],
  // Without a `url`, the secret is itself the URL.
  destinations: () => [],
};
