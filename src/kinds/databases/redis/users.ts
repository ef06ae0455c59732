/** The users of a running or a stopped server, and which of the primary's it would refuse. */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { MissingLogin } from "../differences.js";
import { type Line, pathIn, readLines, settingsIn } from "./config-file.js";
import { replicaUser, type Server } from "./server.js";
import type { Fields, Session } from "./session.js";

export interface User {
  /** Its rules as they are written or listed, with `#` and a hash for each password. A hash is never shown. */
  readonly written: string;
  /** The rules that no later one cancels, without those in selectors. */
  readonly rules: readonly string[];
  /** The line that declares it. Absent: it was not read from a line of a file. */
  readonly line?: Line;
}

export type Users = ReadonlyMap<string, User>;

const SELECTOR = /(?:^| )\(.*?\)(?= |$)/g;
const ALIASES = new Map([
  ["allkeys", "~*"],
  ["allchannels", "&*"],
  ["allcommands", "+@all"],
  ["nocommands", "-@all"],
]);
/** Rules, each with the earlier rules that it cancels. */
const CANCELS = [
  [/^(on|off)$/, /^(on|off)$/],
  [/^(nopass|resetpass)$/, /^(#|nopass$)/],
  [/^#/, /^nopass$/],
  [/^resetkeys$/, /^[~%]/],
  [/^resetchannels$/, /^&/],
] as const;
/** The server allows these to every user. */
const FREE_COMMANDS = ["auth", "hello", "quit", "reset"];

export function hashOf(password: string): string {
  return createHash("sha256").update(password).digest("hex");
}

/** The rule in the form in which ACL LIST would show it. `!` and a hash removes a password. */
function spell(word: string): string {
  if (/^[<>]/.test(word)) return `${word.startsWith(">") ? "#" : "!"}${hashOf(word.slice(1))}`;
  return /^[~%&(]/.test(word) ? word : (ALIASES.get(word.toLowerCase()) ?? word.toLowerCase());
}

/** `initial`: the rules with which the server begins each user. */
function parseUser(words: readonly string[], initial: readonly string[] = []): User {
  const written = words.map(spell).join(" ");
  const own = written.replace(SELECTOR, "").split(" ");
  let rules = initial;
  for (const rule of own.slice(own.lastIndexOf("reset") + 1)) {
    const cancelled = CANCELS.find(([pattern]) => pattern.test(rule))?.[1];
    rules = [...rules.filter((one) => !cancelled?.test(one) && one !== rule.replace(/^!/, "#")), rule];
  }
  return { written, rules };
}

/** A running server's users, without those that the agents create for replication. */
export async function runningUsers(server: Server, session: Session): Promise<Users> {
  const users = new Map<string, User>();
  for (const line of await session.call<string[]>("ACL", "LIST")) {
    const [, name = "", ...words] = line.split(" ");
    users.set(name, parseUser(words));
  }
  for (const site of [server.place.site, ...server.others]) users.delete(replicaUser(site));
  return users;
}

/** The users that the server's next start would have, and the file to which another can be added. */
export async function storedUsers(config: string): Promise<{ users: Users; file: string }> {
  const own = await readLines(config);
  const settings = settingsIn(own);
  const { aclfile, requirepass, "acl-pubsub-default": channels } = settings;
  const file = aclfile ? pathIn(settings, aclfile) : config;
  // With an `aclfile`, the server ignores `requirepass`.
  const password = requirepass && !aclfile ? `>${requirepass}` : "nopass";
  const users = new Map([["default", parseUser(["on", password, "~*", "&*", "+@all"])]]);
  for (const line of aclfile ? await aclLines(file) : own) {
    const [name = "", ...words] = line.words;
    if (line.name.toLowerCase() === "user")
      users.set(name, { ...parseUser(words, channels === "allchannels" ? ["&*"] : []), line });
  }
  return { users, file };
}

/** Whether other hosts can log in as that user without a password. Protected mode keeps them out of an open server. */
export function needsNoPassword(users: Users, name: string, settings: Fields): boolean {
  const isOpen = (one: string): boolean =>
    ["on", "nopass"].every((rule) => users.get(one)?.rules.includes(rule));
  return isOpen(name) && !(isOpen("default") && settings["protected-mode"] === "yes");
}

/** An `aclfile` has no quoting. */
async function aclLines(file: string): Promise<Line[]> {
  return (await readFile(file, "utf8")).split("\n").map((text) => {
    const [name = "", ...words] = text.trim().split(/ +/);
    return { file, name, words };
  });
}

/** The users whose clients would be refused after a move. `theirs`: the users of the server that `primary` is at. */
export async function missingUsers(ours: Users, theirs: Users, primary: Session): Promise<MissingLogin[]> {
  const missing: MissingLogin[] = [];
  for (const [name, there] of theirs) {
    if (!there.rules.includes("on") || passwordsOf(there).length === 0) continue;
    const here = ours.get(name);
    const why = here && (whyRefused(name, here, there) ?? (await whyRestricted(here, there, primary)));
    if (why !== null) missing.push({ name, ...(why && { why }) });
  }
  return missing;
}

function passwordsOf({ rules }: User): string[] {
  return rules.filter((rule) => rule.startsWith("#") || rule === "nopass");
}

function whyRefused(name: string, here: User, there: User): string | null {
  if (!here.rules.includes("on")) return "it is off here";
  if (passwordsOf(there).every((password) => here.rules.includes(password))) return null;
  if (there.rules.includes("nopass")) return "it needs a password here";
  // `nopass` accepts any password, but AUTH without a user's name then fails.
  return here.rules.includes("nopass") && name !== "default" ? null : "it lacks a password here";
}

/** Names only rights that are certainly missing, so it says nothing of a user whose selectors may grant them. */
async function whyRestricted(here: User, there: User, primary: Session): Promise<string | null> {
  if (here.written.search(SELECTOR) >= 0) return null;
  const ours = here.rules.flatMap(accessOf);
  const isCovered = (access: string): boolean => ours.some((own) => mayCover(own, access));
  const lacking = [
    ...there.rules.filter((rule) => !accessOf(rule).every(isCovered)),
    ...(await lackingCommands(here, there, primary)),
  ];
  if (lacking.length === 0) return null;
  return `it lacks ${lacking.slice(0, 3).join(" ")}${lacking.length > 3 ? " and more" : ""} here`;
}

/** The patterns that a rule opens, each after `R` for reading keys, `W` for writing them, or `&` for channels. */
function accessOf(rule: string): string[] {
  if (rule.startsWith("&")) return [rule];
  const [, modes = "RW", pattern] = /^(?:%([RW]+))?~(.*)/i.exec(rule) ?? [];
  return pattern === undefined ? [] : [...modes.toUpperCase()].map((mode) => mode + pattern);
}

/** False only if `other` matches a name that `pattern` does not. */
function mayCover(pattern: string, other: string): boolean {
  const [fixed = ""] = pattern.split(/[*?[\\]/);
  return fixed === pattern ? other === pattern : other.startsWith(fixed);
}

/** The primary says what each category holds, so that a newer version's commands are no difference. */
async function lackingCommands(here: User, there: User, primary: Session): Promise<string[]> {
  const [ours = [], theirs = []] = [here, there].map(({ rules }) => rules.filter((one) => /^[+-]/.test(one)));
  if (ours.join() === theirs.join()) return [];
  const all = await primary.call<string[]>("COMMAND", "LIST");
  const commandsOf = async (name: string): Promise<string[]> => {
    if (name.startsWith("@")) return name === "@all" ? all : primary.call("ACL", "CAT", name.slice(1));
    return all.filter((command) => command === name || command.startsWith(`${name}|`));
  };
  const allowedBy = async (rules: readonly string[]): Promise<Set<string>> => {
    const allowed = new Set<string>();
    for (const rule of rules)
      for (const command of await commandsOf(rule.slice(1)))
        if (rule.startsWith("+")) allowed.add(command);
        else allowed.delete(command);
    return allowed;
  };
  // A command with subcommands does nothing by itself.
  const parents = all.filter((command) => command.includes("|")).map((command) => command.split("|")[0]);
  const usable = new Set([...(await allowedBy(ours)), ...FREE_COMMANDS, ...parents]);
  const lacking = [...(await allowedBy(theirs))].filter((command) => !usable.has(command));
  return lacking.sort().map((command) => `+${command}`);
}
