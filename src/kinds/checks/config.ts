/** How a kind of check is read from the configuration, and the parts that several kinds share. */

import { z } from "zod";
import { type HostPort, readHostPort } from "../../io/net/host-port.js";
import { isSecretName } from "../../io/secrets/detect.js";
import type { Warn } from "../../schema/advice-codes.js";
import { exactlyOne, report, shortOr } from "../../schema/combine.js";
import { describe, optional } from "../../schema/describe.js";
import type { Path } from "../../schema/problem.js";
import { buildOptionalSecret, SECRET_PLACES, secretPlaces } from "../../schema/secret-place.js";
import { dnsName, flag, httpUrl, Malformed, Refused, text } from "../../schema/values.js";
import { caFileKey } from "../config.js";
import type { Monitor, ProbeTls } from "./spec.js";

export interface CheckConfig<C, Schema extends z.ZodType = z.ZodType> {
  readonly schema: Schema;
  /** Fills in the defaults. The order of keys is stored data: a check whose JSON changes counts as new. */
  build(written: z.output<Schema>): C;
  /** Warns of what is legal but unwise. `path` leads to the kind's key. */
  advise?(check: C, path: Path, warn: Warn): void;
  /** The regular expression that it matches responses with, and the keys that lead there; it is tried for speed. */
  pattern?(check: C): { readonly pattern: string; readonly path: Path } | null;
  /** Whether the same check may mean different targets at different sites. */
  isRelative?(check: C): boolean;
}

const headersSchema = z.record(z.string(), text("the header's value")).superRefine((headers, context) => {
  for (const [name, value] of Object.entries(headers)) {
    if (isSecretName(name)) {
      const remedy =
        "The configuration is replicated and shown, so it must not hold secrets: allow the witnesses' addresses to access the health path, or use an exec probe that reads its own secret. Prometheus and Alertmanager checks log in with secretFile.";
      report(
        context,
        new Refused("is a secret in the configuration", remedy, { code: "literal_secret", hide: true }),
        [name],
      );
    } else if (!/^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/.test(name) || !/^[\t\x20-\x7e]*$/.test(value)) {
      report(
        context,
        new Malformed("is not a valid HTTP header", "Use printable ASCII, no spaces in the name."),
        [name],
      );
    }
  }
});

export const headersKey = optional(
  headersSchema,
  "Header names and values. Headers that carry credentials are refused.",
);

export const trustSchema = z.strictObject({
  verify: optional(flag, "Whether the certificate is checked.", { default: true }),
  caFile: caFileKey,
  serverName: optional(dnsName, "The name to send (SNI) and to expect in the certificate.", {
    defaultText: "the host that is checked",
  }),
});

/** Where no URL says whether TLS is used. */
const tlsSchema = shortOr(flag, trustSchema, "{ caFile: /etc/ssl/ca.pem }");

export const tlsKey = optional(
  tlsSchema,
  "TLS from the first byte. STARTTLS and client certificates are not supported.",
  { default: false },
);

export const monitorShape = {
  url: describe(
    httpUrl.superRefine((url, context) => {
      if (!/[?#]|\/api\/v[12](\/|$)/.test(url)) return;
      const remedy = "Write it without /api/… and without parameters, such as http://10.1.0.9:9090.";
      report(context, new Malformed("is not the root of the server", remedy));
    }),
    "The server's base URL.",
  ),
  headers: headersKey,
  tls: optional(trustSchema, "How to check the server's certificate."),
  user: optional(
    text("the name to log in with"),
    "The user name for basic authentication; the secret is its password.",
    { defaultText: "a secret is sent as a bearer token" },
  ),
  ...secretPlaces,
};

type WrittenMonitor = z.output<z.ZodObject<typeof monitorShape>>;

export function checkLogin(section: WrittenMonitor, context: z.RefinementCtx): void {
  const { user } = section;
  if (user !== undefined || buildOptionalSecret(section) !== null)
    exactlyOne(SECRET_PLACES)(section, context);
  if (!user?.includes(":")) return;
  const remedy = "Write the name alone, and keep the password in a secretFile.";
  report(context, new Refused("contains a colon", remedy, { hide: true }), ["user"]);
}

export function adviseMonitor({ url, login }: Monitor, path: Path, warn: Warn): void {
  if (login === undefined || !url.startsWith("http:")) return;
  const remedy = "Use https, or make sure that the network is private.";
  warn("key_clear_text", [...path, "url"], "the secret is sent over http", remedy);
}

export function addressOf(written: string): HostPort {
  const address = readHostPort(written);
  return typeof address === "string" ? { host: "", port: 0 } : { host: address.host, port: address.port };
}

export function buildTls(tls: z.output<typeof tlsSchema> | undefined): ProbeTls {
  const { verify = true, caFile = null, serverName = null } = typeof tls === "object" ? tls : {};
  return { verify, caFile, serverName };
}

export function buildMonitor(section: WrittenMonitor): Monitor {
  const { url, headers = {}, tls, user = null } = section;
  const secret = buildOptionalSecret(section);
  const login = secret === null ? {} : { login: { user, secret } };
  return { url, headers: Object.entries(headers), tls: buildTls(tls), ...login };
}
