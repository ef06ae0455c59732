/** The section `notify`: its shape, and the receivers that it means. docs/notify.md describes each key. */
import { z } from "zod";
import type { GroupConfig } from "../core/model/config.js";
import {
  type Channel,
  MAIL_SECURITIES,
  NOTIFY_EVENTS,
  type NotifyEvent,
  RECEIVERS_MAX,
  type ReceiverConfig,
  type WebhookFormat,
} from "../core/model/notify.js";
import type { SecretRef } from "../core/model/route.js";
import { matchesGlob } from "../core/model/status-filter.js";
import { isHostName, readHostPort } from "../io/net/host-port.js";
import { always, exactlyOne, named, oneOrMore, report, shortOr } from "../schema/combine.js";
import { DEFAULTS } from "../schema/defaults.js";
import { parseSection } from "../schema/finding.js";
import type { Finding } from "../schema/problem.js";
import {
  command,
  duration,
  envName,
  filePath,
  httpUrl,
  leaf,
  Refused,
  text,
  word,
} from "../schema/values.js";
import { checkCommand, commandsOfReceivers } from "./commands.js";

const PORTS = { starttls: 587, tls: 465, none: 25 } as const;
const SERVICE_URLS: Readonly<Partial<Record<WebhookFormat, string>>> = {
  telegram: "https://api.telegram.org",
  pagerduty: "https://events.pagerduty.com/v2/enqueue",
  opsgenie: "https://api.opsgenie.com/v2/alerts",
};
/** A pager wakes somebody, so by default it hears only of what needs a person now. */
const PAGER_EVENTS: readonly NotifyEvent[] = ["switch_failed", "switch_blocked", "proposal"];

const SECRET_PLACES = ["secretFile", "secretEnv"] as const;
const access = {
  secretFile: filePath.optional(),
  secretEnv: envName.optional(),
  caFile: filePath.optional(),
};

interface Access {
  readonly secretFile?: string | undefined;
  readonly secretEnv?: string | undefined;
  readonly caFile?: string | undefined;
}

/** A service's URL or key in the place of its mapping is a secret, and must not be shown. */
function withSecret<Shape extends z.ZodRawShape>(shape: Shape) {
  const remedy =
    "The configuration is replicated and shown: put the URL or key into a file, and write { secretFile: /etc/pointsman/NAME }.";
  return shortOr(
    leaf<never>(
      "{ secretFile: /etc/pointsman/NAME }",
      () =>
        new Refused("is not a mapping that says where the secret is stored", remedy, {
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
const serviceShape = { ...access, url: httpUrl.optional() };
const service = withSecret(serviceShape);

const chatId = leaf("the id of the chat", (value) =>
  Number.isSafeInteger(value) || (typeof value === "string" && /^(-?\d+|@\w+)$/.test(value))
    ? String(value)
    : new Refused("is not the id of a chat", 'Write its number, such as -1001234567890, or "@channelname".'),
);

const webhook = shortOr(
  httpUrl.transform((url) => ({ url })),
  z.strictObject(serviceShape).superRefine((section, context) => {
    if (section.url === undefined || secretOf(section) !== null) exactlyOne(SECRET_PLACES)(section, context);
  }),
);

const address = leaf("a mail address such as ops@example.com", (value) => {
  const [, host = ""] = typeof value === "string" ? (/^[\w.+=%'-]{1,64}@(.+)$/.exec(value) ?? []) : [];
  return isHostName(host.toLowerCase())
    ? (value as string)
    : new Refused(
        "is not a mail address",
        "Write the address alone, such as ops@example.com; several as a list.",
      );
});

const mailServer = leaf("a mail server such as smtp.example.com", (value) =>
  typeof value === "string" && typeof readHostPort(value, PORTS.none) !== "string"
    ? value
    : new Refused("is not a host or host:port", "Write smtp.example.com or smtp.example.com:587."),
);

const mail = z
  .strictObject({
    server: mailServer,
    security: word(MAIL_SECURITIES).optional(),
    from: address,
    to: oneOrMore(address),
    user: text("the name to log in with").optional(),
    ...access,
  })
  .superRefine((section, context) => {
    const { user, security } = section;
    if (user !== undefined) exactlyOne(SECRET_PLACES)(section, context);
    else if (secretOf(section) !== null) {
      const remedy = "Write the name that the password belongs to.";
      report(context, user, new Refused("is missing", remedy, { code: "missing" }), ["user"]);
    }
    if (user === undefined || security !== "none") return;
    const remedy = "Write starttls or tls, or use a relay that needs no login.";
    const refused = new Refused("would send the password unencrypted", remedy, { code: "contradiction" });
    report(context, security, refused, ["security"]);
  });

const services = {
  slack: chat.optional(),
  mattermost: chat.optional(),
  teams: chat.optional(),
  discord: chat.optional(),
  googlechat: chat.optional(),
  telegram: withSecret({ ...serviceShape, chat: chatId }).optional(),
  pagerduty: service.optional(),
  opsgenie: service.optional(),
} satisfies Record<Exclude<WebhookFormat, "json">, unknown>;

const channels = {
  mail: mail.optional(),
  webhook: webhook.optional(),
  exec: command.optional(),
  ...services,
};

const receiverSchema = z
  .strictObject({
    ...channels,
    events: oneOrMore(word(NOTIFY_EVENTS)).optional(),
    groups: oneOrMore(text("the name of a group, or a pattern such as shop-*")).optional(),
    timeout: duration({ minMs: 100, maxMs: 60_000 }).optional(),
    gather: duration({ minMs: 100, maxMs: 600_000 }).optional(),
    flapWindow: duration({ minMs: 1000, maxMs: 86_400_000 }).optional(),
  })
  .superRefine(exactlyOne(Object.keys(channels)), always);

type ReceiverSection = z.output<typeof receiverSchema>;

export const notifySchema = named("receiver", receiverSchema);

/** The receivers in the order of the document; what is wrong goes to `findings`. `groups`: all that it names. */
export function readNotify(
  value: unknown,
  groups: readonly GroupConfig["id"][],
  findings: Finding[],
): ReceiverConfig[] {
  const sections = Object.entries(parseSection(notifySchema, value, ["notify"], findings) ?? {});
  const receivers = sections.map(([id, section]) => buildReceiver(id, section));
  if (receivers.length > RECEIVERS_MAX) {
    const message = `has ${receivers.length} receivers, and at most ${RECEIVERS_MAX} are allowed`;
    const remedy = "Let one receiver pass messages on, such as a mailing list.";
    findings.push({ code: "out_of_range", path: ["notify"], message, remedy, value: null });
  }
  for (const { id, groups: patterns } of receivers)
    for (const [at, pattern] of patterns.entries())
      if (!groups.some((group) => matchesGlob(pattern, group)))
        findings.push({
          code: "invalid",
          path: ["notify", id, "groups", at],
          message: "matches no group",
          remedy: "Write the name of a group, or a pattern such as shop-*.",
          value: JSON.stringify(pattern.slice(0, 60)),
        });
  for (const one of commandsOfReceivers(receivers))
    findings.push(...checkCommand(one.command, one.path).map(({ wasAccepted: _, ...finding }) => finding));
  return receivers;
}

function buildReceiver(id: string, section: ReceiverSection): ReceiverConfig {
  const isPager = section.pagerduty !== undefined || section.opsgenie !== undefined;
  return {
    id,
    channel: buildChannel(section),
    events: section.events ?? (isPager ? PAGER_EVENTS : NOTIFY_EVENTS),
    groups: section.groups ?? [],
    timeoutMs: section.timeout ?? DEFAULTS.notify.timeoutMs,
    gatherMs: section.gather ?? DEFAULTS.notify.gatherMs,
    flapWindowMs: section.flapWindow ?? DEFAULTS.notify.flapWindowMs,
  };
}

/** The schema has seen to it that exactly one channel is there. */
function buildChannel(section: ReceiverSection): Channel {
  if (section.exec !== undefined) return { kind: "exec", command: section.exec };
  if (section.mail !== undefined) return buildMail(section.mail);
  const name = (Object.keys(services) as (keyof typeof services)[]).find((key) => section[key] !== undefined);
  const format = name ?? "json";
  const written: Access & { url?: string | undefined; chat?: string } = section[name ?? "webhook"] ?? {};
  return {
    kind: "webhook",
    format,
    url: written.url ?? SERVICE_URLS[format] ?? null,
    secret: secretOf(written),
    chat: written.chat ?? null,
    caFile: written.caFile ?? null,
  };
}

function buildMail(section: z.output<typeof mail>): Channel {
  const { from, to, user, caFile = null } = section;
  const server = readHostPort(section.server, PORTS[section.security ?? "starttls"]);
  const { host, port } = typeof server === "string" ? { host: "", port: 0 } : server;
  const security = section.security ?? (port === PORTS.tls ? "tls" : "starttls");
  const secret = secretOf(section);
  const login = user === undefined || secret === null ? null : { user, secret };
  return { kind: "mail", host, port, security, from, to, login, caFile };
}

function secretOf({ secretFile, secretEnv }: Access): SecretRef | null {
  if (secretFile !== undefined) return { kind: "file", path: secretFile };
  return secretEnv === undefined ? null : { kind: "env", name: secretEnv };
}
