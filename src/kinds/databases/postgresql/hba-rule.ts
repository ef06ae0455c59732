/** One rule of pg_hba.conf, and the logins that it matches. */
import { isIP } from "node:net";
import { ipv6Hex } from "../../../core/base/ipv6.js";

/** The columns of a line. Each is a list of tokens as they were written, with their quotes. */
export type Fields = readonly (readonly string[])[];

/**
 * A set of connections, databases, users or addresses. It contains every set that begins with it, so "" is all of them,
 * and a network is its family and its bits. One that begins with `?` has unknown members, as a group or host name does.
 */
type Range = string;

/** A connection, a database, a user and an address. */
export type Login = readonly Range[];

export interface Rule {
  /** The line, with `...` for the options that may be a secret, or name a server. */
  readonly text: string;
  /** `text` lacks options. */
  readonly isPartial: boolean;
  /** For each part of a login, the ranges that it matches. */
  readonly scope: readonly (readonly Range[])[];
  /** The method, and the options that `text` has. */
  readonly method: string;
  /** The name of its map in pg_ident.conf. */
  readonly map: string | undefined;
  /** The same for all spellings of the rule. */
  readonly key: string;
}

/** The keyword `replication`, which `all` does not contain. */
export const REPLICATION: Range = "!";
export const TLS: Range = "tls";

const CONNECTIONS: ReadonlyMap<string, readonly Range[]> = new Map([
  ["local", ["local"]],
  ["host", ["plain", TLS, "gss"]],
  ["hostssl", [TLS]],
  ["hostnossl", ["plain", "gss"]],
  ["hostgssenc", ["gss"]],
  ["hostnogssenc", ["plain", TLS]],
]);
const METHOD =
  /^(trust|reject|scram-sha-256|md5|password|gss|sspi|ident|peer|ldap|radius|cert|pam|bsd|oauth)$/;
/** The options that decide who is admitted. */
const SHOWN =
  /^(map|clientcert|clientname|include_realm|krb_realm|pamservice|ldap(basedn|prefix|suffix|search[a-z]+))=/;
/** If a quotation mark is missing, an option includes the following ones. */
export const SECRET_OPTIONS = "ldapbindpasswd|radiussecrets";

export function fieldsOf(line: string): Fields {
  const fields: string[][] = [];
  let isInList = false;
  for (const [, token, comma] of line.matchAll(/((?:"[^"]*"?|[^ \t\r,"#])+)(,?)|#/g)) {
    if (token === undefined) break;
    if (!isInList) fields.push([]);
    fields.at(-1)?.push(token);
    isInList = comma !== "";
  }
  return fields;
}

export function unquoted(token: string): string {
  return token.replace(/"((?:[^"]|"")*)"?/g, (_, inner: string) => inner.replaceAll('""', '"'));
}

/** Null: the line is empty, or is no rule. */
export function parseRule(fields: Fields): Rule | null {
  const [, databases = [], users = []] = fields;
  const [type = "", , , address = "", mask = ""] = fields.map((field) => unquoted(field.join()));
  const methodAt = type === "local" ? 3 : isIP(address) === 0 ? 4 : 5;
  const [connections, method] = [CONNECTIONS.get(type), unquoted(`${fields[methodAt]}`)];
  if (connections === undefined || !METHOD.test(method) || fields.some((field) => field.length === 0))
    return null;
  const options = fields.slice(methodAt + 1).flat();
  const shown = options.filter((option) => SHOWN.test(unquoted(option)) && !option.match(SECRET_OPTIONS));
  const isPartial = shown.length < options.length;
  const scope = [
    connections,
    databases.map(databaseRange),
    users.map(userRange),
    [type === "local" ? "" : addressRange(methodAt === 5 ? `${address}/${mask}` : address)],
  ];
  const deciding = shown.map(unquoted).sort();
  const decision = [method, ...deciding].join(" ");
  return {
    text: [...fields.slice(0, methodAt + 1), ...shown, ...(isPartial ? ["..."] : [])].join(" "),
    isPartial,
    scope,
    method: decision,
    map: deciding.find((option) => option.startsWith("map="))?.slice(4),
    key: JSON.stringify([decision, scope]),
  };
}

export function parseRules(lines: readonly string[]): Rule[] {
  return lines.flatMap((line) => parseRule(fieldsOf(line)) ?? []);
}

export function nameRange(name: string): Range {
  return `=${name}\n`;
}

function unknownRange(text: string): Range {
  return `?${text}\n`;
}

function databaseRange(token: string): Range {
  if (token === "replication") return REPLICATION;
  return /^same(user|role|group)$/.test(token) ? unknownRange(token) : rangeOf(token);
}

function userRange(token: string): Range {
  return token.startsWith("+") ? unknownRange(unquoted(token)) : rangeOf(token);
}

/** Quotes make a name of a keyword, but not of a regular expression. */
function rangeOf(token: string): Range {
  const name = unquoted(token);
  if (token === "all") return "";
  return name.startsWith("/") ? unknownRange(name) : nameRange(name);
}

/** `text`: `all`, a name, or an address with an optional prefix length or mask after a slash. */
export function addressRange(text: string): Range {
  if (text === "all") return "";
  const [address = "", mask] = text.split("/");
  if (isIP(address) === 0) return unknownRange(text.toLowerCase());
  const bits = bitsOf(address);
  const length =
    isIP(mask ?? "") === 0 ? Number(mask ?? bits.length) : /^(1*)0*$/.exec(bitsOf(`${mask}`))?.[1]?.length;
  return length === undefined || Number.isNaN(length)
    ? unknownRange(text)
    : `${isIP(address)}${bits.slice(0, length)}`;
}

function bitsOf(address: string): string {
  const bytes =
    isIP(address) === 4
      ? address.split(".").map(Number)
      : Buffer.from(ipv6Hex(address.replace(/%.*/, "")), "hex");
  return [...bytes].map((byte) => byte.toString(2).padStart(8, "0")).join("");
}

/** Whether one of `ranges` certainly contains `range`. */
export function contains(ranges: readonly Range[] = [], range: Range): boolean {
  return ranges.some((one) => (range === REPLICATION ? one === range : range.startsWith(one)));
}

/** Whether the two may have a member in common. */
export function mayMeet(one: Range, other: Range): boolean {
  if (one === REPLICATION || other === REPLICATION) return one === other;
  return one.startsWith(other) || other.startsWith(one) || one.startsWith("?") || other.startsWith("?");
}

export function matches({ scope }: Rule, login: Login): boolean {
  return login.every((range, at) => contains(scope[at], range));
}

/** Whether some login may match both. */
export function mayOverlap(one: Rule["scope"], other: Rule["scope"]): boolean {
  return one.every((ranges, at) =>
    ranges.some((range) => other[at]?.some((theirs) => mayMeet(range, theirs))),
  );
}
