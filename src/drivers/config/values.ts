/**
 * The single values of the configuration: durations, addresses, names, commands, each with the sentence that helps when
 * it is wrong.
 *
 * Each is a zod schema over `unknown`, because what is worth saying about `interval: 5` is not "expected string,
 * received number" but "write 5s". It reads the value or refuses it with message and remedy; zod carries the refusal to
 * the right path, and finding.ts turns it into a finding.
 */
import { domainToASCII } from "node:url";
import { z } from "zod";
import { ID_PATTERN, type SiteId, siteId, type WitnessId, witnessId } from "../../core/base/ids.js";
import { formatHostPort, isHostName, readHostPort } from "../net/host-port.js";
import { isSecretName, type ProblemCode } from "./problem.js";

/** Why a value was refused. */
export class Refused {
  readonly code: ProblemCode;
  readonly message: string;
  readonly remedy: string;
  /** The value must not be shown. */
  readonly hide: boolean;

  constructor(message: string, remedy: string, options: { code?: ProblemCode; hide?: boolean } = {}) {
    this.code = options.code ?? "invalid";
    this.message = message;
    this.remedy = remedy;
    this.hide = options.hide ?? false;
  }
}

/** A schema that reads one value with `read`; `what` is how the value is asked for when it is missing or empty. */
export function leaf<T>(what: string, read: (value: NonNullable<unknown>) => T | Refused) {
  return z.unknown().transform((value, context): T => {
    const result = value === undefined || value === null ? absent(value, what) : read(value);
    if (!(result instanceof Refused)) return result;
    const { code, message, remedy, hide } = result;
    context.issues.push({ code: "custom", input: value, message, params: { code, remedy, hide } });
    return z.NEVER;
  });
}

function absent(value: undefined | null, what: string): Refused {
  return value === undefined
    ? new Refused("is missing", `Write ${what}.`, { code: "missing" })
    : new Refused("is empty", `Write ${what}, or leave the key out.`, { code: "empty" });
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
  return leaf("a duration such as 2s, 500ms or 1m", (value) => {
    const wrong = (remedy: string) => new Refused("is not a duration", remedy);
    if (typeof value === "number") {
      return wrong(`Units are required: write ${value}s or ${value}ms.`);
    }
    const match =
      typeof value === "string" ? /^(\d{1,12}(?:\.\d{1,6})?) ?(ms|s|m|h|d)$/.exec(value.trim()) : null;
    if (match === null)
      return wrong("Write a number with one unit: ms, s, m, h or d, such as 2s, 500ms or 1m.");
    const exactMs = Number(match[1]) * UNITS_MS[match[2] as keyof typeof UNITS_MS];
    const ms = Math.round(exactMs);
    if (Math.abs(ms - exactMs) > 1e-6) return wrong("Write whole milliseconds.");
    if (ms < minMs || ms > maxMs) {
      const remedy = `Accepted: ${formatDuration(minMs)} to ${formatDuration(maxMs)}.`;
      return new Refused("is out of bounds", remedy, { code: "out_of_range" });
    }
    return ms;
  });
}

/** A duration in the greatest unit that holds it whole: 90s, 500ms, 2h. */
export function formatDuration(ms: number): string {
  if (ms === 0) return "0s";
  for (const unit of ["d", "h", "m", "s"] as const) {
    if (ms % UNITS_MS[unit] === 0) return `${ms / UNITS_MS[unit]}${unit}`;
  }
  return `${ms}ms`;
}

/** A time to live: a duration of whole seconds, at most a week. Unit: s. */
export const ttl = duration({ minMs: 0, maxMs: 7 * DAY_MS }).transform((ms, context): number => {
  if (ms % 1000 === 0) return ms / 1000;
  context.issues.push({
    code: "custom",
    input: `${ms}ms`,
    message: "is not a whole number of seconds",
    params: {
      code: "invalid",
      remedy: "DNS counts a time to live in seconds: write 1s, 30s or 5m.",
      hide: false,
    },
  });
  return z.NEVER;
});

/** An integer within bounds. */
export function integer(min: number, max: number) {
  return leaf(`a whole number from ${min} to ${max}`, (value) => {
    const remedy = `Write a whole number from ${min} to ${max}.`;
    if (typeof value !== "number" || !Number.isInteger(value))
      return new Refused("is not a whole number", remedy);
    return value >= min && value <= max
      ? value
      : new Refused("is out of bounds", remedy, { code: "out_of_range" });
  });
}

/** A probability above 0 and at most a half: a number or a percentage. */
export const probability = leaf("a probability such as 1e-6 or 0.01%", (value) => {
  const remedy =
    "Write a number such as 0.000001 or 1e-6, or a percentage such as 0.01%, above 0 and at most 0.5.";
  const percent = typeof value === "string" ? /^((?:\d+(?:\.\d+)?|\.\d+)(?:e-?\d+)?) ?%$/i.exec(value) : null;
  const number = typeof value === "number" ? value : percent === null ? Number.NaN : Number(percent[1]) / 100;
  if (!Number.isFinite(number)) return new Refused("is not a probability", remedy);
  return number > 0 && number <= 0.5
    ? number
    : new Refused("is out of bounds", remedy, { code: "out_of_range" });
});

/** By how much a clock's rate may be wrong: 0.1% to 10%, as a number or a percentage. */
export const clockDrift = leaf("a share such as 1%", (value) => {
  const remedy = "Write 0.1% to 10%; 1% is right unless somebody has measured the clocks.";
  const percent = typeof value === "string" ? /^(\d+(?:\.\d+)?|\.\d+) ?%$/.exec(value) : null;
  const number = typeof value === "number" ? value : percent === null ? Number.NaN : Number(percent[1]) / 100;
  if (!Number.isFinite(number)) return new Refused("is not a percentage", remedy);
  return number >= 0.001 && number <= 0.1
    ? number
    : new Refused("is out of bounds", remedy, { code: "out_of_range" });
});

/** true or false. */
export const flag = leaf("true or false", (value) =>
  typeof value === "boolean" ? value : new Refused("is neither true nor false", "Write true or false."),
);

/** What a target is needed for. */
export const needed = leaf("true, false or promotion", (value) =>
  typeof value === "boolean" || value === "promotion"
    ? value
    : new Refused("is neither true, false nor promotion", "Write true, false or promotion."),
);

/** Text that is not empty. */
export function text(what: string) {
  return leaf(what, (value) => {
    if (typeof value === "number" || typeof value === "boolean") {
      return new Refused("is not text", "Put it in quotes, as YAML reads it as something else.");
    }
    return typeof value === "string" && value !== "" ? value : new Refused("is not text", `Write ${what}.`);
  });
}

/** One of a few words. */
export function word<const Words extends readonly string[]>(words: Words) {
  const list = words.join(", ");
  return leaf(`one of: ${list}`, (value): Words[number] | Refused =>
    typeof value === "string" && words.includes(value)
      ? value
      : new Refused("is not one of the accepted words", `Accepted: ${list}.`),
  );
}

/**
 * A name of ours: a letter, then letters, digits and hyphens, at most 63. It begins with a letter because JavaScript
 * would reorder mapping keys that look like numbers, and the order of the configuration means something.
 */
export const id = leaf("a name such as site-a", (value) =>
  typeof value === "string" && ID_PATTERN.test(value)
    ? value
    : new Refused(
        "is not a valid name",
        "Use lower-case letters, digits and hyphens, beginning with a letter, not ending with a hyphen, at most 63.",
      ),
);

export const siteName = id.transform((value): SiteId => siteId(value));
export const witnessName = id.transform((value): WitnessId => witnessId(value));

/** What helps with a name that DNS holds in another form, or that Pointsman does not move. */
function nameRemedy(name: string, otherwise: string): string {
  if (name.includes("*")) return "Write each name by itself: wildcards are not moved.";
  const ascii = domainToASCII(name);
  return ascii !== name && isHostName(ascii) ? `Write ${ascii}, which is its form in DNS.` : otherwise;
}

/** A domain name, in lower case and without trailing dot. */
export const dnsName = leaf("a domain name such as www.example.com", (value) => {
  const remedy =
    "Write a full domain name such as www.example.com: labels of 1 to 63 letters, digits, - or _, 253 in all.";
  if (typeof value !== "string") return new Refused("is not a domain name", remedy);
  const name = value.toLowerCase().replace(/\.$/, "");
  return isHostName(name) ? name : new Refused("is not a domain name", nameRemedy(name, remedy));
});

/** A domain name as a mapping key: only in its one normal spelling, so that no name can stand twice. */
export const dnsKey = leaf("a domain name such as www.example.com", (value) => {
  const name = scalarText(value).toLowerCase().replace(/\.$/, "");
  if (!isHostName(name))
    return new Refused(
      "is not a domain name",
      nameRemedy(name, "Write a full domain name such as www.example.com."),
    );
  return name === value ? name : new Refused("is not in its normal spelling", `Write ${name}.`);
});

/** A mailbox as a domain name (RFC 1035 section 3.3.13), from that form or from `user@example.com`. */
export const contactName = leaf("a mailbox such as hostmaster@example.com", (value) => {
  const remedy = "Write hostmaster@example.com or hostmaster.example.com.";
  if (typeof value !== "string") return new Refused("is not a mailbox", remedy);
  const [user, host, ...more] = value.toLowerCase().replace(/\.$/, "").split("@");
  if (user === undefined || more.length > 0) return new Refused("is not a mailbox", remedy);
  if (host === undefined) return isHostName(user) ? user : new Refused("is not a mailbox", remedy);
  if (!/^[a-z0-9._+-]{1,63}$/.test(user) || !isHostName(host)) return new Refused("is not a mailbox", remedy);
  return `${user.replaceAll(".", "\\.")}.${host}`;
});

/** `host:port` in one spelling: a name, an IPv4 address, or an IPv6 address in brackets. */
export function hostPort(defaultPort?: number) {
  const example = `10.1.0.5:${defaultPort ?? 7400}`;
  return leaf(`host:port, such as ${example}`, (value) => {
    const found = typeof value === "string" ? readHostPort(value, defaultPort) : "is not host:port";
    if (typeof found !== "string") return formatHostPort(found);
    const remedy = `Write ${example} or "[2001:db8::5]:${defaultPort ?? 7400}" (IPv6 in brackets and quotes), port 1 to 65535.`;
    return new Refused(found, remedy);
  });
}

/** A `host` or `host:port` in the one spelling that it has as part of a URL, to compare it with others. */
export function plainHost(written: string): string {
  return URL.canParse(`http://${written}`) ? new URL(`http://${written}`).host : written;
}

/** An http or https URL without user and password and without a secret in its query. */
export const httpUrl = leaf("a URL such as http://10.1.0.10/health", (value) => {
  const remedy = "Write a URL such as http://10.1.0.10/health, in quotes.";
  if (typeof value !== "string" || !URL.canParse(value))
    return new Refused("is not a URL", remedy, { hide: true });
  const url = new URL(value);
  if (url.protocol !== "http:" && url.protocol !== "https:")
    return new Refused("is not an http or https URL", remedy, { hide: true });
  const secretName = [...url.searchParams.keys()].find(isSecretName);
  if (url.username !== "" || url.password !== "" || secretName !== undefined) {
    const what =
      secretName === undefined ? "carries a user or password" : `carries a secret (parameter ${secretName})`;
    const advice =
      "The configuration is replicated and shown, so it must not hold secrets: use an exec command that reads its own.";
    return new Refused(what, advice, { code: "literal_secret", hide: true });
  }
  return value;
});

/** Program and arguments. */
export const command = leaf("a list such as [/usr/local/bin/hook, --fast]", (value) => {
  const remedy = "Write a list: [/usr/local/bin/hook, --fast]. No shell reads it; quote numbers.";
  if (!Array.isArray(value) || value.length === 0 || !value.every((part) => typeof part === "string")) {
    return new Refused("is not a list of a program and its arguments", remedy);
  }
  const parts = value as string[];
  if (parts[0] === "" || parts.some((part) => part.includes("\0")))
    return new Refused("is not a valid command", remedy);
  return parts;
});

/** An absolute path of a file that every witness has. */
export const filePath = leaf("an absolute path such as /etc/pointsman/tsig.key", (value) =>
  typeof value === "string" && /^\/[^\0]+$/.test(value)
    ? value
    : new Refused(
        "is not an absolute path",
        "Write a path that begins with a slash, such as /etc/pointsman/tsig.key.",
        { hide: true },
      ),
);

/** Name of an environment variable. */
export const envName = leaf("the name of an environment variable", (value) =>
  typeof value === "string" && /^[A-Z_][A-Z0-9_]{0,127}$/i.test(value)
    ? value
    : new Refused("is not the name of an environment variable", "Write a name such as POINTSMAN_TSIG_KEY.", {
        hide: true,
      }),
);
