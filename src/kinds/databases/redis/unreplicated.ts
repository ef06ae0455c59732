/** Compares what clients depend on, but replication does not carry: users, modules and settings. */
import type { SiteId } from "../../../core/base/ids.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { differingSettings, listed, loginFaults } from "../differences.js";
import { readSettings } from "./config-file.js";
import { BUFFER_LIMIT } from "./full-sync.js";
import { HOLD, MIN_REPLICAS } from "./primary.js";
import type { Server } from "./server.js";
import type { Fields, Session } from "./session.js";
import { missingUsers, runningUsers, storedUsers, type User, type Users } from "./users.js";

const EVENTS = "notify-keyspace-events";
/**
 * The settings to compare, the gravest first, each with its default. Null: only a running server shows its value.
 * Settings that only tune speed or memory use are left out.
 */
const SETTINGS: Readonly<Record<string, string | null>> = {
  databases: "16",
  maxmemory: "0",
  "maxmemory-policy": "noeviction",
  [EVENTS]: "",
  [MIN_REPLICAS]: "0",
  appendfsync: "everysec",
  maxclients: null,
  "maxmemory-clients": "0",
  timeout: "0",
  "proto-max-bulk-len": "512mb",
  "client-query-buffer-limit": "1gb",
  [BUFFER_LIMIT]: null,
  "busy-reply-threshold": "5000",
  "stop-writes-on-bgsave-error": "yes",
  "protected-mode": "yes",
  "acl-pubsub-default": "resetchannels",
  "tls-auth-clients": "yes",
  "tls-auth-clients-user": "off",
  "tls-protocols": "",
  "locale-collate": "",
  "extended-redis-compatibility": "no",
};
/** The former names of settings, which files still use. */
const FORMER_NAMES: Fields = {
  [MIN_REPLICAS]: "min-slaves-to-write",
  "busy-reply-threshold": "lua-time-limit",
};
/** Defaults that only some versions list. */
const IMPLIED_RULES = ["sanitize-payload", "resetchannels", "alldbs"];

/** Adjacent rules for single commands. A category ends the run, because it overrides the rules before it. */
const COMMAND_RULES = /(?<= )[+-][^@ )]+(?: [+-][^@ )]+)+/g;

/** Redis 7.0 lists commands in an order that changes with every start, and later versions in the order given. */
function sortCommands(line: string): string {
  const byName = (a: string, b: string): number => (a.slice(1) < b.slice(1) ? -1 : 1);
  return line.replace(COMMAND_RULES, (run) => run.split(" ").sort(byName).join(" "));
}

/** A running server's user, in a form that does not depend on the version. */
function comparable({ written }: User): Readonly<Record<"rules" | "hashes", string>> {
  const words = sortCommands(written).split(" ");
  const hashes = words.filter((word) => word.startsWith("#"));
  const rules = words.filter((word) => !hashes.includes(word) && !IMPLIED_RULES.includes(word));
  return { rules: rules.join(), hashes: hashes.sort().join() };
}

function sortLetters(letters = ""): string {
  return [...letters].sort().join("");
}

async function runningSettings(session: Session): Promise<Fields> {
  const [settings, info] = await Promise.all([
    session.settings(...Object.keys(SETTINGS)),
    session.call("INFO", "modules"),
  ]);
  // Valkey lists its built-in scripting as a module.
  const modules = [...info.matchAll(/^module:name=(?!lua,)(.+?),ver=(\d+)/gm)].map(
    ([, name, version]) => `${name} ${version}`,
  );
  return {
    ...settings,
    loadmodule: modules.sort().join(),
    [EVENTS]: sortLetters(settings[EVENTS]),
    [MIN_REPLICAS]: `${Number(settings[MIN_REPLICAS]) % HOLD}`,
    [BUFFER_LIMIT]: (settings[BUFFER_LIMIT] ?? "").replace("slave", "replica").replace(/\s(?=[a-z])/g, ","),
  };
}

function inBytes(value: string): string {
  const [, number, unit = "", binary] = /^(\d+)([kmg])(b)?$/.exec(value.toLowerCase()) ?? [];
  if (number === undefined) return value;
  return `${Number(number) * (binary ? 1024 : 1000) ** (1 + "kmg".indexOf(unit))}`;
}

/** What `runningSettings` would find after a start, as far as the files show it. */
async function storedSettings(config: string): Promise<Fields> {
  const next = await readSettings(config);
  // Only a module that has been loaded says what it is called.
  const settings: Record<string, string> = next["loadmodule"] ? {} : { loadmodule: "" };
  for (const [name, usual] of Object.entries(SETTINGS))
    if (usual !== null) settings[name] = inBytes(next[name] ?? next[FORMER_NAMES[name] ?? name] ?? usual);
  return { ...settings, [EVENTS]: sortLetters(settings[EVENTS]) };
}

/** `own`: null if this server is stopped, so that its files count. `primary` is logged in at `site`. */
export async function userFaults(
  server: Server,
  own: Session | null,
  primary: Session,
  site: SiteId,
): Promise<HostFault[]> {
  const ours = own ? await runningUsers(server, own) : (await storedUsers(server.config.config)).users;
  const theirs = await runningUsers(server, primary);
  const missing = await missingUsers(ours, theirs, primary);
  const remedy = `copy its rules from \`ACL LIST\` there into this server's file${own ? " and `ACL SETUSER`" : ""}`;
  const faults = loginFaults(missing, server.place.intended ?? [], site, remedy);
  // Files can spell the same rules in many ways.
  const names = own === null ? [] : [...new Set([...theirs.keys(), ...ours.keys()])];
  const found = names
    .filter((name) => !missing.some((one) => one.name === name))
    .flatMap((name) => userDifferences(name, ours, theirs, site));
  if (found.length === 0) return faults;
  const message = `users are not replicated, and differ (${listed(found)}): align them with \`ACL SETUSER\`, and in each server's file`;
  return [...faults, { code: "database_caution", message, blocks: false }];
}

function userDifferences(name: string, ours: Users, theirs: Users, site: SiteId): string[] {
  const [here, there] = [ours.get(name), theirs.get(name)].map((user) => user && comparable(user));
  if (!here || !there) return [`${name} exists only ${here ? "here" : `at ${site}`}`];
  const rules = differingSettings([name], { [name]: here.rules }, { [name]: there.rules }, site);
  return here.hashes === there.hashes ? rules : [`${name} has other passwords at ${site}`, ...rules];
}

/** Each setting that differs, for people. The parameters are those of `userFaults`. */
export async function settingDifferences(
  server: Server,
  own: Session | null,
  primary: Session,
  site: SiteId,
): Promise<string[]> {
  const ours = await (own ? runningSettings(own) : storedSettings(server.config.config));
  return differingSettings(
    ["loadmodule", ...Object.keys(SETTINGS)],
    ours,
    await runningSettings(primary),
    site,
  );
}
