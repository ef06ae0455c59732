/** The keys of a plain webhook, and of each chat and pager service. */
import { z } from "zod";
import { PAGER_EVENTS } from "../../../core/model/notify.js";
import { withoutSecrets } from "../../../io/secrets/detect.js";
import { always, exactlyOne, shortOr } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import {
  buildOptionalSecret,
  buildSecret,
  SECRET_PLACES,
  secretPlaces,
} from "../../../schema/secret-place.js";
import { httpUrl, leaf, Malformed } from "../../../schema/values.js";
import { access, type NotifierConfig } from "../config.js";
import { isPagerFormat, type WebhookChannel, type WebhookFormat } from "./spec.js";

const SERVICE_URLS: Readonly<Partial<Record<WebhookFormat, string>>> = {
  telegram: "https://api.telegram.org",
  pagerduty: "https://events.pagerduty.com/v2/enqueue",
  opsgenie: "https://api.opsgenie.com/v2/alerts",
};

/** Jira Service Management, which takes Opsgenie's requests. */
const OPSGENIE_SUCCESSOR = "https://api.atlassian.com/jsm/ops/integration/v2/alerts";

/** A service's URL or key in the place of its mapping is a secret, and must not be shown. */
function withSecret<Shape extends z.ZodRawShape>(shape: Shape) {
  const remedy =
    "The configuration is replicated and shown: put the URL or key into a file, and write { secretFile: /etc/pointsman/NAME }.";
  return shortOr(
    leaf<never>(
      "{ secretFile: /etc/pointsman/NAME }",
      () =>
        new Malformed("is not a mapping that says where the secret is stored", remedy, {
          about: "collection",
          code: "literal_secret",
          hide: true,
        }),
      { not: {} },
    ),
    z.strictObject(shape).superRefine(exactlyOne(SECRET_PLACES), always),
  );
}

/** Its URL is the secret. */
const chat = withSecret(access);

const signingKey = withSecret(secretPlaces);
const signedChat = withSecret({
  ...access,
  sign: optional(signingKey, "The robot's signing key, if it verifies signatures."),
});

const serviceShape = {
  ...access,
  url: optional(httpUrl, "Where messages are sent.", {
    defaultText: "the service's own; for a `webhook`, the secret is the URL",
  }),
};

const service = withSecret(serviceShape);

const chatId = leaf("the id of the chat", (value) =>
  Number.isSafeInteger(value) || (typeof value === "string" && /^(-?\d+|@\w+)$/.test(value))
    ? String(value)
    : new Malformed(
        "is not the id of a chat",
        'Write its number, such as -1001234567890, or "@channelname".',
      ),
);

const plain = describe(
  shortOr(
    httpUrl.transform((url) => ({ url })),
    z.strictObject(serviceShape).superRefine((section, context) => {
      if (section.url === undefined || buildOptionalSecret(section) !== null)
        exactlyOne(SECRET_PLACES)(section, context);
    }),
  ),
  "Posts each message as [JSON](reference/events.md#webhook-and-exec). With `url`, the optional secret is sent as a bearer token.",
);

const services = {
  slack: describe(chat, "Posts to Slack. The secret is the URL of the incoming webhook."),
  mattermost: describe(chat, "Posts to Mattermost. The secret is the URL of the incoming webhook."),
  teams: describe(chat, "Posts to Microsoft Teams. The secret is the URL of a Workflows webhook."),
  discord: describe(chat, "Posts to Discord. The secret is the URL of the incoming webhook."),
  googlechat: describe(chat, "Posts to Google Chat. The secret is the URL of the incoming webhook."),
  dingtalk: describe(signedChat, "Posts to DingTalk. The secret is the URL of the group robot."),
  feishu: describe(signedChat, "Posts to Feishu or Lark. The secret is the URL of the custom bot."),
  wecom: describe(chat, "Posts to WeCom. The secret is the URL of the group robot."),
  telegram: describe(
    withSecret({ ...serviceShape, chat: describe(chatId, "The chat id.") }),
    "Posts to Telegram. The secret is the bot token.",
  ),
  pagerduty: describe(
    service,
    "Opens a PagerDuty incident. The secret is the integration key (Events API v2). For the EU, set `url` to `https://events.eu.pagerduty.com/v2/enqueue`.",
  ),
  opsgenie: describe(
    service,
    `Opens an alert in Opsgenie or its successor. The secret is the API key. For Jira Service Management, set \`url\` to \`${OPSGENIE_SUCCESSOR}\`; for Opsgenie in the EU, to \`https://api.eu.opsgenie.com/v2/alerts\`.`,
  ),
} satisfies Record<Exclude<WebhookFormat, "json">, unknown>;

type Written = z.output<z.ZodObject<typeof serviceShape>> & {
  readonly chat?: string;
  readonly sign?: z.output<typeof signingKey> | undefined;
};

export const webhook: NotifierConfig<WebhookChannel, Written> = {
  schemas: { webhook: plain, ...services },
  build(written, key) {
    const format = key === "webhook" ? "json" : (key as keyof typeof services);
    return {
      kind: "webhook",
      format,
      url: written.url ?? SERVICE_URLS[format] ?? null,
      secret: buildOptionalSecret(written),
      chat: written.chat ?? null,
      caFile: written.caFile ?? null,
      ...(written.sign === undefined ? {} : { sign: buildSecret(written.sign) }),
    };
  },
  fromCommand({ key, words: [word, ...more], secret }) {
    if (more.length > 0) return `${key} takes one destination: add the others with another --name`;
    if (key === "telegram")
      return chatId.safeParse(word).success
        ? { chat: word, ...secret("key") }
        : "give the chat's id, not the token: notify add telegram -- -1001234567890";
    const isPager = isPagerFormat(key);
    if (word === undefined) return secret(isPager ? "key" : "url");
    if ((isPager || key === "webhook") && isPublicUrl(word))
      return { url: word, ...(isPager && secret("key")) };
    return `the destination is not a URL or may be a secret, which the configuration must not hold. Run \`pointsman notify add ${key}\` without it, which says where to put a secret`;
  },
  defaultEvents: (key) => (isPagerFormat(key) ? PAGER_EVENTS : undefined),
  advise({ format, url }, path, warn) {
    if (format !== "opsgenie" || !/^https?:\/\/[^/]*\.opsgenie\.com\b/i.test(url ?? "")) return;
    warn(
      "service_retired",
      [...path, format],
      "Opsgenie's API ends on 5 April 2027, and from then on this receiver pages nobody",
      `Move to Jira Service Management, write \`url: ${OPSGENIE_SUCCESSOR}\`, and allow the key to go there in each local file.`,
    );
  },
};

/** False if it has a login, a query, a UUID, or anything else that looks like a token. */
function isPublicUrl(text: string): boolean {
  return (
    /^https?:\/\/[^?@]+$/i.test(text) && withoutSecrets(text) === text && !/(-[\da-f]{4}){4}/i.test(text)
  );
}
