/** Compares what clients depend on, but replication does not carry: users, modules and settings. */
import type { SiteId } from "../../../core/base/ids.js";
import { differingSettings, listed } from "../differences.js";
import { BUFFER_LIMIT } from "./full-sync.js";
import { HOLD, MIN_REPLICAS } from "./primary.js";
import { replicaUser, type Server } from "./server.js";
import type { Fields, Session } from "./session.js";

/** The settings to compare, the gravest first. Settings that only tune speed or memory use are left out. */
const SETTINGS = [
  "databases",
  "maxmemory",
  "maxmemory-policy",
  "notify-keyspace-events",
  MIN_REPLICAS,
  "appendfsync",
  "maxclients",
  "maxmemory-clients",
  "timeout",
  "proto-max-bulk-len",
  "client-query-buffer-limit",
  BUFFER_LIMIT,
  "busy-reply-threshold",
  "stop-writes-on-bgsave-error",
  "protected-mode",
  "acl-pubsub-default",
  "tls-auth-clients",
  "tls-auth-clients-user",
  "tls-protocols",
  "locale-collate",
  "extended-redis-compatibility",
];
/** Defaults that only some versions list. */
const IMPLIED_RULES = ["sanitize-payload", "resetchannels", "alldbs"];

interface User {
  readonly rules: string;
  /** The password hashes, which are compared but never shown. */
  readonly hashes: string;
}

/** Adjacent rules for single commands. A category ends the run, because it overrides the rules before it. */
const COMMAND_RULES = /(?<= )[+-][^@ )]+(?: [+-][^@ )]+)+/g;

/** Redis 7.0 lists commands in an order that changes with every start, and later versions in the order given. */
function sortCommands(line: string): string {
  const byName = (a: string, b: string): number => (a.slice(1) < b.slice(1) ? -1 : 1);
  return line.replace(COMMAND_RULES, (run) => run.split(" ").sort(byName).join(" "));
}

async function usersOf(session: Session): Promise<Map<string, User>> {
  const users = new Map<string, User>();
  for (const line of await session.call<string[]>("ACL", "LIST")) {
    const [, name = "", ...words] = sortCommands(line).split(" ");
    const hashes = words.filter((word) => word.startsWith("#"));
    const rules = words.filter((word) => !hashes.includes(word) && !IMPLIED_RULES.includes(word));
    users.set(name, { rules: rules.join(), hashes: hashes.sort().join() });
  }
  return users;
}

async function settingsOf(session: Session): Promise<Fields> {
  const [settings, info] = await Promise.all([
    session.settings(...SETTINGS),
    session.call("INFO", "modules"),
  ]);
  // Valkey lists its built-in scripting as a module.
  const modules = [...info.matchAll(/^module:name=(?!lua,)(.+?),ver=(\d+)/gm)].map(
    ([, name, version]) => `${name} ${version}`,
  );
  return {
    ...settings,
    loadmodule: modules.sort().join(),
    [MIN_REPLICAS]: `${Number(settings[MIN_REPLICAS]) % HOLD}`,
    [BUFFER_LIMIT]: (settings[BUFFER_LIMIT] ?? "").replace("slave", "replica").replace(/\s(?=[a-z])/g, ","),
  };
}

/** `primary` is logged in at `site`. */
export async function userDifferences(
  server: Server,
  own: Session,
  primary: Session,
  site: SiteId,
): Promise<string | null> {
  const [ours, theirs] = await Promise.all([usersOf(own), usersOf(primary)]);
  const names = new Set([...theirs.keys(), ...ours.keys()]);
  for (const one of [server.place.site, ...server.others]) names.delete(replicaUser(one));
  const found = [...names].flatMap((name) => {
    const [here, there] = [ours.get(name), theirs.get(name)];
    if (!here || !there) return `${name} exists only ${here ? "here" : `at ${site}`}`;
    const rules = differingSettings([name], { [name]: here.rules }, { [name]: there.rules }, site);
    return here.hashes === there.hashes ? rules : [`${name} has other passwords at ${site}`, ...rules];
  });
  if (found.length === 0) return null;
  return `users are not replicated, and differ (${listed(found)}): align them with \`ACL SETUSER\`, and in each server's file`;
}

/** `primary` is logged in at `site`. */
export async function settingDifferences(
  own: Session,
  primary: Session,
  site: SiteId,
): Promise<string | null> {
  const [ours, theirs] = await Promise.all([settingsOf(own), settingsOf(primary)]);
  const found = differingSettings(["loadmodule", ...SETTINGS], ours, theirs, site);
  if (found.length === 0) return null;
  return `a move would change settings (${listed(found)}): align them in each server's file, and use \`CONFIG SET\` or restart`;
}
