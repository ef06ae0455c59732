/**
 * Finds the logins that the primary's pg_hba.conf and pg_ident.conf admit, and a standby's would refuse.
 *
 * The first rule that matches a login decides. What the files do not tell, such as the members of a group, never counts
 * in the standby's favour.
 */
import { addressesOf } from "../../../io/net/addresses-of.js";
import type { AccessLines } from "./hba-files.js";
import {
  addressRange,
  contains,
  fieldsOf,
  type Login,
  matches,
  mayMeet,
  mayOverlap,
  nameRange,
  parseRules,
  REPLICATION,
  type Rule,
  TLS,
  unquoted,
} from "./hba-rule.js";
import type { Server } from "./server.js";

export interface Access extends AccessLines {
  readonly hasTls: boolean;
}

/** What a comparison needs to know of the group. */
export interface Parties {
  /** The agents' role. */
  readonly user: string;
  /** The names and addresses of the database hosts. */
  readonly hosts: readonly string[];
}

/** A line of the primary's that admits a login which the standby would refuse. */
export interface Refusal {
  readonly text: string;
  readonly why?: string;
}

export async function partiesOf(server: Server): Promise<Parties> {
  const names = [server.place.site, ...server.others]
    .flatMap((site) => server.membersAt(site))
    .map(({ host }) => host);
  return {
    user: server.config.user,
    hosts: [...names, ...(await Promise.all(names.map(addressesOf))).flat()],
  };
}

/** The rules for clients. Those for replication name the other hosts, and the check tries the agents' own logins. */
export function clientRules({ rules }: AccessLines, user: string): Rule[] {
  return parseRules(rules).flatMap((rule) => {
    const scope = rule.scope.map((ranges, at) =>
      ranges.filter((range) => range !== REPLICATION && (at !== 2 || range !== nameRange(user))),
    );
    return scope.some((ranges) => ranges.length === 0) ? [] : { ...rule, scope };
  });
}

/** The lines of pg_ident.conf for clients. `key` is the same for all spellings. */
export function clientMaps(
  { maps }: AccessLines,
  user: string,
): { text: string; name: string; key: string }[] {
  return maps.flatMap((text) => {
    const [name = "", systemUser, role] = fieldsOf(text).flat().map(unquoted);
    return role === user ? [] : { text, name, key: JSON.stringify([name, systemUser, role]) };
  });
}

export function refusedMaps(theirs: AccessLines, ours: AccessLines, { user }: Parties): Refusal[] {
  const used = new Set(clientRules(theirs, user).map(({ map }) => map));
  const known = new Set(clientMaps(ours, user).map(({ key }) => key));
  return clientMaps(theirs, user).filter(({ name, key }) => used.has(name) && !known.has(key));
}

export function refusedRules(theirs: Access, ours: Access, { user, hosts }: Parties): Refusal[] {
  const wanted = clientRules(theirs, user);
  const own = withTwins(clientRules(ours, user), wanted, hosts);
  const earlierKeys = new Set<string>();
  const refusalOf = (rule: Rule, at: number): Refusal | undefined => {
    if (rule.method === "reject" || earlierKeys.has(rule.key)) return undefined;
    if (`${rule.scope[0]}` === TLS && theirs.hasTls && !ours.hasTls)
      return { text: rule.text, why: "ssl is off here" };
    // A rule that comes earlier at the primary matches none of the logins that are left for this one.
    const isRival = ({ key, scope }: Rule): boolean => !earlierKeys.has(key) && mayOverlap(scope, rule.scope);
    if (own.find(isRival)?.key === rule.key) return undefined;
    const [earlier, rivals] = [wanted.slice(0, at), own.filter(isRival)];
    return loginsOf(rule, theirs.hasTls)
      .filter((login) => !earlier.some((one) => matches(one, login)))
      .flatMap((login) => judge(login, rule, earlier, rivals) ?? [])[0];
  };
  const refusals: Refusal[] = [];
  for (const [at, rule] of wanted.entries()) {
    const refusal = refusalOf(rule, at);
    if (refusal !== undefined) refusals.push(refusal);
    earlierKeys.add(rule.key);
  }
  return refusals;
}

/** Where each server has a rule for its own host, or for the other one, the standby's stands for the primary's. */
function withTwins(own: readonly Rule[], wanted: readonly Rule[], hosts: readonly string[]): Rule[] {
  const ranges = hosts.map(addressRange);
  const forHosts = (rules: readonly Rule[], others: readonly Rule[]): Rule[] =>
    rules.filter(
      ({ scope, key }) => ranges.includes(`${scope[3]}`) && !others.some((one) => one.key === key),
    );
  const rest = ({ method, scope }: Rule): string => JSON.stringify([method, scope.slice(0, 3)]);
  const [here, there] = [forHosts(own, wanted), forHosts(wanted, own)];
  return own.flatMap((rule) => {
    const twins = here.includes(rule) ? there.filter((one) => rest(one) === rest(rule)) : [];
    return twins.length > 0 ? twins : rule;
  });
}

function loginsOf(
  { scope: [connections = [], databases = [], users = [], addresses = []] }: Rule,
  hasTls: boolean,
): Login[] {
  // One rule for IPv4 and one for IPv6 together are as good as `all`.
  const networks = addresses.flatMap((range) => (range === "" ? ["4", "6"] : range));
  return connections
    .filter((connection) => hasTls || connection !== TLS)
    .flatMap((connection) =>
      databases.flatMap((database) =>
        users.flatMap((user) => networks.map((network) => [connection, database, user, network])),
      ),
    );
}

/** Null: `own` admits the login as `rule` does, except where one of the primary's `earlier` rules decides. */
function judge(login: Login, rule: Rule, earlier: readonly Rule[], own: readonly Rule[]): Refusal | null {
  const scope = login.map((range) => [range]);
  const harmless: Rule[] = [];
  for (const one of own) {
    if (!mayOverlap(one.scope, scope)) continue;
    const isSettled = (first: Rule): boolean => containsOverlap(first, one, login);
    if (isAsGood(one.method, rule.method)) {
      if (matches(one, login)) return null;
      harmless.push(one);
    } else if (!earlier.some(isSettled) && !harmless.some(isSettled))
      return { text: rule.text, why: `here, \`${one.text}\` matches first` };
  }
  return { text: rule.text };
}

/** Whether `first` matches all that `rule` and `login` have in common. */
function containsOverlap(first: Rule, rule: Rule, login: Login): boolean {
  return login.every(
    (range, at) =>
      contains(first.scope[at], range) ||
      rule.scope[at]?.every((one) => !mayMeet(one, range) || contains(first.scope[at], one)),
  );
}

/** `md5` and `password` accept a password however it is stored, but `scram-sha-256` does not. */
function isAsGood(method: string, wanted: string): boolean {
  const [asMd5, wantedAsMd5] = [
    method.replace(/^password\b/, "md5"),
    wanted.replace(/^(scram-sha-256|password)\b/, "md5"),
  ];
  return method === wanted || method === "trust" || asMd5 === wantedAsMd5;
}
