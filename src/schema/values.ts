/**
 * The single values of the configuration: durations, addresses, names, commands, each with the sentence that helps when
 * it is wrong.
 *
 * Each is a zod schema over `unknown`, because what is worth saying about `interval: 5` is not "expected string,
 * received number" but "write 5s". It reads the value or refuses it with message and remedy; zod carries the refusal to
 * the right path, and finding.ts turns it into a finding.
 *
 * Unambiguous values are accepted in the spellings that people and their tools write, and are normalized.
 */
import { isIPv4 } from "node:net";
import { z } from "zod";
import { readDuration } from "../core/base/duration.js";
import { ID_PATTERN, type SiteId, siteId, type WitnessId, witnessId } from "../core/base/ids.js";
import { formatHostPort, isHostName, normalHostName, readHostPort } from "../io/net/host-port.js";
import { isSecretName, withoutSecrets } from "../io/secrets/detect.js";
import { type JsonSchema, withForm } from "./json-form.js";
import { type Finding, type ProblemCode, UNFILLED_TEMPLATE } from "./problem.js";

/** Why a value was refused. */
export class Refused {
  readonly code: ProblemCode;
  readonly message: string;
  readonly remedy: string;
  /** The value must not be shown. */
  readonly hide: boolean;
  readonly about: Finding["about"];

  constructor(
    message: string,
    remedy: string,
    options: Partial<Pick<Refused, "code" | "hide" | "about">> = {},
  ) {
    this.code = options.code ?? "invalid";
    this.message = message;
    this.remedy = remedy;
    this.hide = options.hide ?? false;
    this.about = options.about;
  }
}

/** A value of the wrong form. If a cause is found, such as an invisible character, the error names that instead. */
export class Malformed extends Refused {}

/** Refuses a value that does not fit the other keys of its section. */
export function contradiction(message: string, remedy: string): Refused {
  return new Refused(message, remedy, { code: "contradiction" });
}

/** Refuses a value that is too small or too large. */
export function outOfBounds(remedy: string): Refused {
  return new Refused("is out of bounds", remedy, { code: "out_of_range" });
}

/** A likely mistake that earlier releases accepted: a check refuses it, a start warns and uses the value. */
export class Suspicious<T> {
  readonly value: T;
  readonly refused: Refused;

  constructor(value: T, message: string, remedy: string, options: { hide?: boolean } = {}) {
    this.value = value;
    this.refused = new Refused(message, remedy, options);
  }
}

let acceptsSuspicious = false;

/** Runs `parse`, accepting suspicious values. zod gives schemas no custom context, and parsing is synchronous. */
export function acceptingSuspicious<T>(parse: () => T): T {
  acceptsSuspicious = true;
  try {
    return parse();
  } finally {
    acceptsSuspicious = false;
  }
}

/**
 * A schema that reads one value with `read`; `what` is how the value is asked for when it is missing or empty, and
 * is its title in the JSON Schema, unless `form`, its JSON type, has a shorter one. A number or boolean may be quoted,
 * as templates write them.
 */
export function leaf<T>(
  what: string,
  read: (value: NonNullable<unknown>) => T | Refused | Suspicious<T>,
  form: JsonSchema = {},
) {
  const schema = z.unknown().transform((value, context): T => {
    let result = value === undefined || value === null ? absent(value, what) : read(value);
    const unquoted = result instanceof Refused ? withoutQuotes(value) : null;
    if (unquoted !== null) result = read(unquoted);
    if (result instanceof Suspicious && acceptsSuspicious) return result.value;
    if (!(result instanceof Refused || result instanceof Suspicious)) return result;
    const params = result instanceof Suspicious ? { ...result.refused, wasAccepted: true } : result;
    context.issues.push({ code: "custom", input: value, message: params.message, params });
    return z.NEVER;
  });
  return withForm(schema, () => ({ title: what, ...form }));
}

/** The number or boolean that a string represents; null for others, and for "010", which some read as 8. */
function withoutQuotes(value: unknown): number | boolean | null {
  if (typeof value !== "string" || value.length > 40) return null;
  if (/^(true|false)$/i.test(value)) return value.toLowerCase() === "true";
  return /^-?((0|[1-9]\d*)(\.\d+)?|\.\d+)(e[+-]?\d+)?$/i.test(value) ? Number(value) : null;
}

/** The JSON form of most values. */
export const TEXT: JsonSchema = { type: "string" };
const NUMBER_OR_TEXT: JsonSchema = { anyOf: [{ type: "number" }, TEXT] };
const QUOTED_FLAG: JsonSchema = { type: "string", pattern: "^([Tt]rue|TRUE|[Ff]alse|FALSE)$" };

function absent(value: undefined | null, what: string): Refused {
  return value === undefined
    ? new Refused("is missing", `Write ${what}.`, { code: "missing" })
    : new Refused("is empty", `Write ${what}. If the key is optional, you can also leave it out.`, {
        code: "empty",
      });
}

/** A word or number as it was written; a list or mapping has no text, and one with a key `toString` cannot even try. */
export function scalarText(value: NonNullable<unknown>): string {
  return typeof value === "object" ? "" : String(value);
}

const UNITS_MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;
const DAY_MS = UNITS_MS.d;

/** A duration with its unit, whole milliseconds, within bounds. Unit: ms. */
export function duration(bounds: { minMs?: number; maxMs?: number } = {}) {
  const minMs = bounds.minMs ?? 1;
  const maxMs = bounds.maxMs ?? 365 * DAY_MS;
  const [min, max] = [formatDuration(minMs), formatDuration(maxMs)];
  const range = bounds.maxMs !== undefined ? `, ${min} to ${max}` : minMs > 1 ? `, at least ${min}` : "";
  return leaf(
    "a duration such as 2s, 500ms or 1m",
    (value) => {
      const wrong = (remedy: string) => new Malformed("is not a duration", remedy);
      if (typeof value === "number") {
        return wrong(`Units are required: write ${value}s or ${value}ms.`);
      }
      const exactMs = typeof value === "string" ? readDuration(value) : null;
      if (exactMs === null)
        return wrong("Write a number with its unit: ms, s, m, h or d, such as 500ms, 1.5s or 1m30s.");
      const ms = Math.round(exactMs);
      if (Math.abs(ms - exactMs) > 1e-6) return wrong("Write whole milliseconds.");
      if (ms < minMs || ms > maxMs) return outOfBounds(`Accepted: ${min} to ${max}.`);
      return ms;
    },
    { title: `duration${range}`, type: "string", pattern: "^ *([0-9.]+ ?[A-Za-z]+ *)+$" },
  );
}

/** A duration in the largest unit that divides it evenly: 90s, 500ms, 2h. */
export function formatDuration(ms: number): string {
  if (ms === 0) return "0s";
  for (const unit of ["d", "h", "m", "s"] as const) {
    if (ms % UNITS_MS[unit] === 0) return `${ms / UNITS_MS[unit]}${unit}`;
  }
  return `${ms}ms`;
}

/** The time limit of a hook, route or step. Unit: ms. */
export const timeLimit = duration({ minMs: 100, maxMs: 3_600_000 });

/** A time to live: a duration of whole seconds, at most a week. Unit: s. */
export const ttl = duration({ minMs: 0, maxMs: 7 * DAY_MS }).transform((ms, context): number => {
  if (ms % 1000 === 0) return ms / 1000;
  const remedy = "DNS counts a time to live in seconds: write 1s, 30s or 5m.";
  const params = new Refused("is not a whole number of seconds", remedy);
  context.issues.push({ code: "custom", input: `${ms}ms`, message: params.message, params });
  return z.NEVER;
});

/** An integer within bounds. */
export function integer(min: number, max: number) {
  return leaf(
    `a whole number from ${min} to ${max}`,
    (value) => {
      const remedy = `Write a whole number from ${min} to ${max}.`;
      if (typeof value !== "number" || !Number.isInteger(value))
        return new Malformed("is not a whole number", remedy);
      return value >= min && value <= max ? value : outOfBounds(remedy);
    },
    {
      title: max === Number.MAX_SAFE_INTEGER ? `whole number from ${min}` : `${min} to ${max}`,
      anyOf: [
        { type: "integer", minimum: min, maximum: max },
        { type: "string", pattern: "^-?[0-9]+$" },
      ],
    },
  );
}

/** A probability above 0 and at most a half: a number or a percentage. */
export const probability = leaf(
  "a probability such as 1e-6 or 0.01%",
  (value) => {
    const remedy =
      "Write a number such as 0.000001 or 1e-6, or a percentage such as 0.01%, above 0 and at most 0.5.";
    const percent =
      typeof value === "string" ? /^((?:\d+(?:\.\d+)?|\.\d+)(?:e-?\d+)?) ?%$/i.exec(value) : null;
    const number =
      typeof value === "number" ? value : percent === null ? Number.NaN : Number(percent[1]) / 100;
    if (!Number.isFinite(number)) return new Malformed("is not a probability", remedy);
    return number > 0 && number <= 0.5 ? number : outOfBounds(remedy);
  },
  NUMBER_OR_TEXT,
);

/** Maximum clock rate error: 0.1% to 10%, as a number or a percentage. */
export const clockDrift = leaf(
  "a percentage such as 1%",
  (value) => {
    const remedy = "Write 0.1% to 10%; 1% is right unless somebody has measured the clocks.";
    const percent = typeof value === "string" ? /^(\d+(?:\.\d+)?|\.\d+) ?%$/.exec(value) : null;
    const number =
      typeof value === "number" ? value : percent === null ? Number.NaN : Number(percent[1]) / 100;
    if (!Number.isFinite(number)) return new Malformed("is not a percentage", remedy);
    return number >= 0.001 && number <= 0.1 ? number : outOfBounds(remedy);
  },
  NUMBER_OR_TEXT,
);

/** true or false. */
export const flag = leaf(
  "true or false",
  (value) =>
    typeof value === "boolean" ? value : new Malformed("is neither true nor false", "Write true or false."),
  { anyOf: [{ type: "boolean" }, QUOTED_FLAG] },
);

/** What a target is needed for. */
export const needed = leaf(
  "true, false, promotion or primary",
  (value) =>
    typeof value === "boolean" || value === "promotion" || value === "primary"
      ? value
      : new Malformed("is not true, false, promotion or primary", "Write one of these."),
  { anyOf: [{ enum: [true, false, "promotion", "primary"] }, QUOTED_FLAG] },
);

/** Text that is not empty. */
export function text(what: string) {
  return leaf(
    what,
    (value) => {
      if (typeof value === "number" || typeof value === "boolean") {
        return new Malformed("is not text", "Put it in quotes, as YAML reads it as something else.");
      }
      return typeof value === "string" && value !== ""
        ? value
        : new Malformed("is not text", `Write ${what}.`);
    },
    { ...TEXT, title: "text" },
  );
}

/** Text that matches `pattern`. `what` and `form` are as for `leaf`. */
export function matching(what: string, pattern: RegExp, refused: Refused, form?: JsonSchema) {
  return leaf(what, (value) => (typeof value === "string" && pattern.test(value) ? value : refused), form);
}

/** One of a few words, case-insensitive. */
export function word<const Words extends readonly string[]>(words: Words) {
  const list = words.join(", ");
  return leaf(
    `one of: ${list}`,
    (value): Words[number] | Refused =>
      words.find((one) => one.toLowerCase() === scalarText(value).toLowerCase()) ??
      new Malformed("is not one of the accepted values", `Accepted: ${list}.`),
    { enum: [...words] },
  );
}

/**
 * A name of ours: a letter, then letters, digits and hyphens, at most 63. It begins with a letter because JavaScript
 * would reorder mapping keys that look like numbers, and the order of the configuration means something.
 */
export const id = matching(
  "a name such as site-a",
  ID_PATTERN,
  new Malformed(
    "is not a valid name",
    "Use lower-case letters, digits and hyphens, beginning with a letter, not ending with a hyphen, at most 63.",
  ),
  { title: "name", type: "string", pattern: ID_PATTERN.source },
);

export const siteName = id.transform((value): SiteId => siteId(value));
export const witnessName = id.transform((value): WitnessId => witnessId(value));

/** A domain name in its normal spelling: lower case, no final dot, other scripts as `xn--…`. */
export const dnsName = leaf(
  "a domain name such as www.example.com",
  (value) => {
    const name = typeof value === "string" ? normalHostName(value) : "";
    if (isHostName(name)) return name;
    if (name.includes("*"))
      return new Refused("is a wildcard", "Write one name: a wildcard may only be the name of records.");
    const remedy =
      "Write a full domain name such as www.example.com: labels of 1 to 63 letters, digits, - or _, 253 in all.";
    return new Malformed("is not a domain name", remedy);
  },
  { ...TEXT, title: "domain name" },
);

/** The same, for the keys of a mapping. */
export const dnsKey = dnsName;

/** The name of records: a domain name, or a wildcard (RFC 4592) such as `*.apps.example.com`. */
export const recordName = leaf(
  "a domain name such as www.example.com",
  (value) => {
    const name = normalHostName(scalarText(value));
    if (isHostName(name.replace(/^\*\./, "x."))) return name;
    return name.includes("*")
      ? new Malformed("is not a valid wildcard", 'The * is the whole first label: "*.apps.example.com".')
      : new Malformed("is not a domain name", "Write a full domain name such as www.example.com.");
  },
  TEXT,
);

/** A mailbox as a domain name (RFC 1035 section 3.3.13), from that form or from `user@example.com`. */
export const contactName = leaf(
  "a mailbox such as hostmaster@example.com",
  (value) => {
    const remedy = "Write hostmaster@example.com or hostmaster.example.com.";
    if (typeof value !== "string") return new Malformed("is not a mailbox", remedy);
    const [user, host, ...more] = value
      .split("@")
      .map((part, at, { length }) => (at === length - 1 ? normalHostName(part) : part.toLowerCase()));
    if (user === undefined || more.length > 0) return new Malformed("is not a mailbox", remedy);
    if (host === undefined) return isHostName(user) ? user : new Malformed("is not a mailbox", remedy);
    if (!/^[a-z0-9._+-]{1,63}$/.test(user) || !isHostName(host))
      return new Malformed("is not a mailbox", remedy);
    return `${user.replaceAll(".", "\\.")}.${host}`;
  },
  TEXT,
);

/** `host:port` in canonical form: a name, an IPv4 address, or an IPv6 address in brackets. */
export function hostPort(defaultPort?: number) {
  const example = `10.1.0.5:${defaultPort ?? 7400}`;
  return leaf(
    `host:port, such as ${example}`,
    (value) => {
      const found = typeof value === "string" ? readHostPort(value, defaultPort) : "is not host:port";
      if (typeof found !== "string") return formatHostPort(found);
      const [host = "", ...port] = scalarText(value).split(":");
      const address = withoutLeadingZeros(host);
      if (address !== null) return new Refused(LEADING_ZERO, `Write ${[address, ...port].join(":")}.`);
      const remedy = `Write ${example} or "[2001:db8::5]:${defaultPort ?? 7400}" (IPv6 in brackets and quotes), port 1 to 65535.`;
      return new Malformed(found, remedy);
    },
    { ...TEXT, title: defaultPort === undefined ? "host:port" : `host[:${defaultPort}]` },
  );
}

const LEADING_ZERO = "has an address with a leading zero, which programs read as an octal number";

/** 10.1.0.10 for 10.1.0.010; null for all that is not such an address. */
function withoutLeadingZeros(host: string): string | null {
  const address = host.replace(/(?<=^|\.)0{1,2}(?=\d)/g, "");
  return address !== host && isIPv4(address) ? address : null;
}

/** A `host` or `host:port` in the canonical form that it has as part of a URL, to compare it with others. */
export function plainHost(written: string): string {
  return URL.canParse(`http://${written}`) ? new URL(`http://${written}`).host : written;
}

/** An http or https URL without user and password and without a secret in its query. */
export const httpUrl = leaf(
  "a URL such as http://10.1.0.10/health",
  (value) => {
    const remedy = "Write a URL such as http://10.1.0.10/health, in quotes.";
    if (typeof value !== "string" || !URL.canParse(value))
      return new Malformed("is not a URL", remedy, { hide: true });
    const url = new URL(value);
    if (url.protocol !== "http:" && url.protocol !== "https:")
      return new Malformed("is not an http or https URL", remedy, { hide: true });
    const secretName = [...url.searchParams.keys()].find(isSecretName);
    if (url.username !== "" || url.password !== "" || secretName !== undefined) {
      const what =
        secretName === undefined
          ? "contains a user name or password"
          : `contains a secret (parameter ${secretName})`;
      const advice =
        "The configuration is replicated and shown, so it must not hold secrets: use an exec command that reads its own.";
      return new Refused(what, advice, { code: "literal_secret", hide: true });
    }
    return suspiciousUrl(value, url) ?? value;
  },
  { ...TEXT, title: "URL" },
);

/** A valid URL that does not lead where it seems to. */
function suspiciousUrl(written: string, { hostname }: URL): Suspicious<string> | null {
  const host = /^\s*\w+:[/\\]*([^/\\:?#\s]*)/.exec(written)?.[1] ?? "";
  // A path may have a `$` of its own.
  if (/[${}`]/.test(hostname) || /\$\{\w+\}|\{\{[^{}]{1,200}\}\}/.test(written))
    return new Suspicious(written, ...UNFILLED_TEMPLATE);
  if (!isIPv4(hostname) || host.replace(/\.$/, "") === hostname) return null;
  const address = withoutLeadingZeros(host);
  return address === null
    ? new Suspicious(
        written,
        `has an incomplete or unusual address, which is read as ${hostname}`,
        "Write all four numbers of the address, in decimal.",
      )
    : new Suspicious(written, `${LEADING_ZERO}: the request would go to ${hostname}`, `Write ${address}.`);
}

/** Program and arguments. */
export const command = leaf(
  "a list such as [/usr/local/bin/hook, --fast]",
  (value) => {
    const remedy = "Write a list: [/usr/local/bin/hook, --fast]. It is not run through a shell.";
    if (!Array.isArray(value) || value.length === 0)
      return new Malformed("is not a list of a program and its arguments", remedy, {
        hide: true,
        about: "command",
      });
    const nonText = value.findIndex((part) => typeof part !== "string");
    if (nonText >= 0) {
      const message = `item ${nonText + 1} ${readAs(value[nonText])}`;
      return new Refused(message, "Put that item in quotes.", { hide: true });
    }
    const parts = value as string[];
    if (parts[0] === "" || parts.some((part) => part.includes("\0")))
      return new Malformed("is not a valid command", remedy);
    const dashed = parts.findIndex((part) => /^[\u2010-\u2015\u2212]-?[A-Za-z]/.test(part));
    if (dashed < 0) return parts;
    const message = `item ${dashed + 1} begins with a typographic dash`;
    return new Suspicious(parts, message, "Type a hyphen (-), or two (--).", { hide: true });
  },
  { title: "command", type: "array", items: TEXT, minItems: 1 },
);

/** What YAML made of an item that was meant as text. */
function readAs(item: unknown): string {
  if (item === null) return "is empty, or read as null";
  if (Array.isArray(item)) return "has brackets, so it is read as a list";
  if (typeof item === "object") return "has a colon or braces, so it is read as a mapping";
  return `is read as ${typeof item === "number" ? "a number" : "true or false"}, not as text`;
}

/** An absolute path of a file that every witness has. */
export const filePath = leaf(
  "an absolute path",
  (value) =>
    typeof value === "string" && /^\/[^\0]+$/.test(value)
      ? (suspiciousPath(value) ?? value)
      : new Malformed("is not an absolute path", "Write a path that begins with a slash.", { hide: true }),
  { ...TEXT, title: "absolute path" },
);

/** One key in 64 begins with a slash. */
function suspiciousPath(path: string): Suspicious<string> | null {
  if (/^[A-Za-z0-9+/]{22,}={1,2}$/.test(path)) {
    const remedy = "Write the path of a file that holds it, and replace the secret: it may have been seen.";
    return new Suspicious(path, "looks like a secret, not a path", remedy, { hide: true });
  }
  return /\$\{\w+\}|\{\{/.test(path) ? new Suspicious(path, ...UNFILLED_TEMPLATE) : null;
}

/** Name of an environment variable. */
export const envName = leaf(
  "the name of an environment variable",
  (value) => {
    const remedy = "Write a name such as POINTSMAN_TSIG_KEY, without $.";
    if (scalarText(value).startsWith("$"))
      return new Refused("begins with $", remedy, { hide: true, about: "variable" });
    if (typeof value !== "string" || !/^[A-Z_][A-Z0-9_]{0,127}$/i.test(value))
      return new Malformed("is not the name of an environment variable", remedy, { hide: true });
    if (value === value.toUpperCase() || withoutSecrets(value) === value) return value;
    const advice = "Write the variable's name, in capitals, and replace a secret that was written here.";
    return new Suspicious(value, "looks like a secret, not a variable name", advice, { hide: true });
  },
  { ...TEXT, title: "variable name" },
);
