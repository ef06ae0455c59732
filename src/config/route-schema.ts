/**
 * The shape of `groups.NAME.route[]`, one way to move traffic after the other. docs/routes.md shows each at work.
 */

import { z } from "zod";
import { formatHostPort, readHostPort } from "../io/net/host-port.js";
import { always, exactlyOne, named, oneOrMore, report, shortOr } from "../schema/combine.js";
import {
  command,
  Doubted,
  dnsName,
  duration,
  envName,
  filePath,
  flag,
  hostPort,
  httpUrl,
  id,
  integer,
  leaf,
  Refused,
  siteName,
  TEXT,
  text,
  ttl,
  word,
} from "../schema/values.js";

const timeout = duration({ minMs: 100, maxMs: 3_600_000 }).optional();
const concurrency = integer(1, 10_000).optional();

/** Where a secret lies, for a mapping whose `superRefine` asks for exactly one of them. */
const SECRET_PLACES = ["secretFile", "secretEnv"] as const;
const secretPlaces = { secretFile: filePath.optional(), secretEnv: envName.optional() };

const keySchema = z
  .strictObject({
    name: dnsName,
    algorithm: word(["hmac-sha256", "hmac-sha512"]).optional(),
    ...secretPlaces,
  })
  .superRefine(exactlyOne(SECRET_PLACES), always);

const rfc2136 = z.strictObject({
  zone: dnsName,
  server: oneOrMore(hostPort(53)),
  key: keySchema.optional(),
  ttl: ttl.optional(),
  timeout,
  concurrency,
});

const embedded = shortOr(
  dnsName.transform((zone) => ({ zone })),
  z.strictObject({ zone: dnsName }),
);

/** Names in haproxy.cfg. */
const haproxyName = leaf(
  "a name as in haproxy.cfg",
  (value) =>
    typeof value === "string" && /^[A-Za-z0-9_.:-]{1,128}$/.test(value)
      ? value
      : new Refused(
          "is not a name that HAProxy accepts",
          "Write it as in haproxy.cfg: letters, digits, - _ . and :.",
        ),
  TEXT,
);

const haproxySocket = leaf(
  "a stats socket such as 10.1.0.7:9999",
  (written) => {
    // haproxy.cfg may name the family of the address before it.
    const value =
      typeof written === "string"
        ? written.replace(/^(ipv4|unix)@/, "").replace(/^ipv6@\[?(.*?)\]?(:\d+)$/, "[$1]$2")
        : written;
    if (typeof value === "string" && /^\/[^\0]+$/.test(value)) return value;
    const parsed = typeof value === "string" ? readHostPort(value) : "is not the address of a stats socket";
    if (typeof parsed !== "string") return formatHostPort(parsed);
    return new Refused(parsed, "Write 10.1.0.7:9999 or /run/haproxy/admin.sock, as in haproxy.cfg.");
  },
  TEXT,
);

const drainTime = duration({ minMs: 100, maxMs: 3_600_000 });

const drain = shortOr(
  drainTime.transform((limit) => ({ timeout: limit })),
  z.strictObject({ timeout: drainTime, sessions: integer(0, 1_000_000).optional() }),
).optional();

const haproxy = z.strictObject({
  socket: oneOrMore(haproxySocket),
  backend: haproxyName,
  servers: named("site", oneOrMore(haproxyName), siteName),
  drain,
  timeout,
  concurrency,
});

const balancer = z.strictObject({ agents: oneOrMore(id), drain, timeout, concurrency });

/** Without the slashes at its end, which a pattern would look for from each slash anew. */
const url = httpUrl.transform((text) => {
  let end = text.length;
  while (text[end - 1] === "/") end--;
  return text.slice(0, end);
});

/** The path of the API is added to it. */
const powerdnsUrl = url.pipe(
  leaf("a URL", (value) => {
    const text = String(value);
    const remedy = "Write the URL without /api/v1 and what follows it.";
    return /\/api\/v1(\/|$)/.test(text)
      ? new Doubted(text, "has the path of the API, so requests would go to /api/v1/api/v1/…", remedy)
      : text;
  }) as unknown as z.ZodType<string, string>,
);

const powerdns = z
  .strictObject({
    zone: dnsName,
    url: powerdnsUrl,
    caFile: filePath.optional(),
    ...secretPlaces,
    ttl: ttl.optional(),
    timeout,
    concurrency,
  })
  .superRefine(exactlyOne(SECRET_PLACES), always);

const zoneId = leaf(
  "the zone's id",
  (value) => {
    // The aws command prints it with its kind before it.
    const found = typeof value === "string" ? /^(?:\/?hostedzone\/)?([A-Za-z0-9]{1,32})$/.exec(value) : null;
    return (
      found?.[1] ??
      new Refused("is not a zone id", "Copy it from the provider's page of the zone: letters and digits.")
    );
  },
  TEXT,
);

const cloudflare = z
  .strictObject({
    zone: dnsName,
    zoneId,
    ...secretPlaces,
    proxied: flag.optional(),
    url: url.optional(),
    ttl: ttl.optional(),
    timeout,
    concurrency,
  })
  .superRefine(exactlyOne(SECRET_PLACES), always);

const route53 = z.strictObject({
  zone: dnsName,
  hostedZoneId: zoneId,
  key: z
    .strictObject({ id: text("the access key's id"), ...secretPlaces })
    .superRefine(exactlyOne(SECRET_PLACES), always)
    .optional(),
  url: url.optional(),
  ttl: ttl.optional(),
  timeout,
  concurrency,
});

const webhook = shortOr(
  httpUrl.transform((address) => ({ url: address })),
  z
    .strictObject({ url: httpUrl, caFile: filePath.optional(), ...secretPlaces, timeout, concurrency })
    .superRefine(({ secretFile, secretEnv }, context) => {
      if (secretFile === undefined || secretEnv === undefined) return;
      const refused = new Refused("has both secretFile and secretEnv", "Write one of them.", {
        code: "contradiction",
      });
      report(context, secretEnv, refused, ["secretEnv"]);
    }),
);

const exec = shortOr(
  command.transform((parts) => ({ command: parts })),
  z.strictObject({ command, rehearse: command.optional(), timeout, concurrency }),
);

const ways = {
  rfc2136: rfc2136.optional(),
  embedded: embedded.optional(),
  haproxy: haproxy.optional(),
  balancer: balancer.optional(),
  powerdns: powerdns.optional(),
  cloudflare: cloudflare.optional(),
  route53: route53.optional(),
  webhook: webhook.optional(),
  exec: exec.optional(),
};

export const routeSchema = z.strictObject(ways).superRefine(exactlyOne(Object.keys(ways)), always);

export type RouteSection = z.output<typeof routeSchema>;
