/** The lines that pg_hba.conf and pg_ident.conf lack: for the agents' role, and for the primary's clients. */
import { isIPv6 } from "node:net";
import { shellWord } from "../../../../io/exec/shell-word.js";
import { exists } from "../../../../io/files.js";
import { printableLine } from "../../../../io/log/printable.js";
import { appendTo, keepCopy, nameForOld, withInput } from "../../setup/lines.js";
import type { AccessFiles } from "../hba-files.js";
import {
  addressRange,
  contains,
  matches,
  mayOverlap,
  nameRange,
  parseRules,
  REPLICATION,
  type Rule,
  TLS,
} from "../hba-rule.js";
import { type Access, type Parties, type Refusal, refusedMaps, refusedRules } from "../logins.js";

/** The methods with which the server proves that it knows the password too, as channel binding requires. */
const MUTUAL = ["scram-sha-256", "md5"];
const WITH_PASSWORD = [...MUTUAL, "password", "trust"];

export interface Login {
  readonly user: string;
  readonly address: string;
  readonly databases: readonly string[];
}

/** Commands that make pg_hba.conf accept these logins. `present`: its rules. */
export function hbaLines(
  file: string,
  present: readonly string[],
  logins: readonly Login[],
  bindsChannel = false,
): string[] {
  const methods = bindsChannel ? MUTUAL : WITH_PASSWORD;
  const rules = parseRules(present);
  const added: string[] = [];
  let isShadowed = false;
  for (const { user, address, databases } of logins) {
    const missing = databases.filter((name) => {
      const database = name === "replication" ? REPLICATION : nameRange(name);
      const login = [TLS, database, nameRange(user), addressRange(address)];
      const scope = login.map((range) => [range]);
      // A rule for a group or a host name may match too.
      const first = rules.find((rule) =>
        methods.includes(rule.method) ? matches(rule, login) : mayOverlap(rule.scope, scope),
      );
      if (first === undefined) return true;
      const isRefused = !methods.includes(first.method);
      isShadowed ||= isRefused;
      return isRefused;
    });
    if (missing.length === 0) continue;
    added.push(`host ${missing.join()} ${user} ${address}/${isIPv6(address) ? 128 : 32} scram-sha-256`);
  }
  // The first matching rule decides, so the new rules go to the top if an existing one would shadow them.
  return isShadowed
    ? added.map((line) => `sed -i --follow-symlinks ${shellWord(`1i ${line}`)} ${shellWord(file)}`)
    : appendTo(file, added);
}

/** The rules that admit other hosts than `own`: the addresses of the database's hosts, and the one that moves. */
export function outsideRules(present: readonly string[], own: readonly string[]): Rule[] {
  const inside = ["127.0.0.0/8", "::1", "localhost", "samehost", ...own].map(addressRange);
  return parseRules(present).filter(
    ({ method, scope: [connections, , , addresses = []] }) =>
      method !== "reject" && `${connections}` !== "local" && !addresses.every((one) => contains(inside, one)),
  );
}

export interface Admission {
  /** Commands that add the primary's lines to the standby's files. */
  readonly lines: readonly string[];
  /** What the standby would still refuse after them. */
  readonly left: readonly Refusal[];
}

export async function admitClients(
  { hba, ident }: AccessFiles,
  theirs: Access,
  ours: Access,
  parties: Parties,
): Promise<Admission> {
  const [atEnd, atTop] = [planRules(theirs, ours, parties, false), planRules(theirs, ours, parties, true)];
  const { added, left } = atTop.left.length < atEnd.left.length ? atTop : atEnd;
  const lines: string[] = [];
  if (added.length > 0) {
    const prepend = `cat - ${shellWord(await nameForOld(hba))} > ${shellWord(hba)}`;
    lines.push(
      await keepCopy(hba),
      ...(added === atTop.added ? withInput(prepend, added) : appendTo(hba, added)),
    );
  }
  const maps = refusedMaps(theirs, ours, parties);
  const mapLines = maps.map(({ text }) => text).filter(isPlain);
  if (mapLines.length > 0 && (await exists(ident))) lines.push(await keepCopy(ident));
  return {
    lines: [...lines, ...appendTo(ident, mapLines)],
    left: [...left, ...maps.filter(({ text }) => !isPlain(text))],
  };
}

/** The primary's rules to add at one end of the standby's file, and what is refused even then. */
function planRules(
  theirs: Access,
  ours: Access,
  parties: Parties,
  isAtTop: boolean,
): { added: string[]; left: Refusal[] } {
  const all = parseRules(theirs.rules);
  const present = new Set(isAtTop ? [] : parseRules(ours.rules).map(({ key }) => key));
  const needed = new Set<Rule>();
  for (const { text } of refusedRules(theirs, ours, parties)) {
    const upTo = all.slice(0, all.findIndex((rule) => rule.text === text) + 1);
    const rules = withExceptions(upTo).filter(({ key }) => !present.has(key));
    if (rules.every((rule) => !rule.isPartial && isPlain(rule.text)))
      for (const rule of rules) needed.add(rule);
  }
  const added = all.filter((rule) => needed.has(rule)).map(({ text }) => text);
  const rules = isAtTop ? [...added, ...ours.rules] : [...ours.rules, ...added];
  return { added, left: refusedRules(theirs, { ...ours, rules }, parties) };
}

/** The last rule, and the earlier ones that make exceptions to it. Alone, it would admit whom the primary rejects. */
function withExceptions(rules: readonly Rule[]): Rule[] {
  const kept = rules.slice(-1);
  for (const rule of rules.slice(0, -1).reverse())
    if (kept.some(({ method, scope }) => method !== rule.method && mayOverlap(scope, rule.scope)))
      kept.push(rule);
  return kept;
}

/** Whether a terminal shows the line as it is, and the server reads it as one line. */
function isPlain(line: string): boolean {
  return printableLine(line) === line && !/\ufffd|\\$/.test(line);
}
