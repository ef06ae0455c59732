/**
 * Redis and Valkey in the guided setup. The agent logs in as the default user, whose password a standby needs for the
 * clients anyway. It gets a user of its own only where it cannot log in as the default one.
 */
import { readFile, readlink } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { shellWord } from "../../../../io/exec/shell-word.js";
import { matchesWildcard } from "../../../../io/wildcards.js";
import { list } from "../../directory.js";
import { run } from "../../programs.js";
import { appendTo, restartHarm, restartLine, setAside, withInput } from "../../setup/lines.js";
import {
  type Instance,
  type Needs,
  notServing,
  type Product,
  SetupError,
  type Start,
  type Task,
} from "../../setup/product.js";
import { unmetSettings } from "../check.js";
import { readSettings } from "../config-file.js";
import { readSeal, STANDBY } from "../seal.js";
import { NAMES, type RedisConfig, Server } from "../server.js";
import type { Fields, Info } from "../session.js";
import { hashOf } from "../users.js";
import { authLines, clientOf } from "./client.js";
import { compareWith } from "./differences.js";

const KINDS = ["redis", "valkey"] as const;
const OWN_USER = "pointsman";
/** The files in the server's `dir` that are not data. */
const SPARED = ["*.conf", "*.pointsman", "*.acl", "*.before-pointsman*"];

type Login = Pick<RedisConfig, "user" | "secretFile">;

/** A running server. */
interface Seen {
  readonly info: Info;
  readonly settings: Fields;
}

export const REDIS_FAMILY: Product = {
  names: /^(redis|valkey)(?!-sentinel)/,
  installed,
  locate,
  async needs(task) {
    await requireVersion(task);
    return task.place.site === task.serving ? atPrimary(task) : atStandby(task);
  },
};

async function installed(): Promise<Start[]> {
  const starts: Start[] = [];
  for (const kind of KINDS)
    for (const name of await list(`/etc/${kind}`)) {
      // Debian's template unit has one instance for each additional configuration file.
      const instance = new RegExp(`^${kind}-(.+)\\.conf$`).exec(name)?.[1];
      const argv = [`/usr/bin/${kind}-server`, join("/etc", kind, name)];
      if (instance !== undefined)
        starts.push({ unit: `${kind}-server@${instance}`, pid: null, argv, env: {} });
    }
  return starts;
}

async function locate({ unit, pid, argv: [program = "", given] }: Start): Promise<Instance | null> {
  // Debian's server is a link to redis-check-rdb.
  const kind = KINDS.find((one) => new RegExp(`^${one}-(server|check-)`).test(basename(program)));
  if (kind === undefined) return null;
  const config = given?.startsWith("/") ? given : `/etc/${kind}/${kind}.conf`;
  const { dir = "", port } = await readSettings(config).catch((): Fields => ({}));
  const data = pid === null ? resolve("/", dir) : await readlink(`/proc/${pid}/cwd`);
  if (port === undefined || (config !== given && resolve("/", dir) !== data))
    throw new SetupError(
      `the agent must know the file of ${NAMES[kind]}: start it from a unit that names that file`,
    );
  const bin = dirname(program) === "/usr/bin" ? null : dirname(program);
  return { kind, name: NAMES[kind], data, port: Number(port), unit, pid, bin, config };
}

function serverOf({ instance: { kind, data, unit, bin, config }, hosts, place }: Task, login: Login): Server {
  const product = KINDS.find((one) => one === kind) ?? KINDS[0];
  return new Server({ kind: product, data, unit, bin, config: `${config}`, hosts, ...login }, place);
}

/** Asks the program, because a standby may be stopped, and the oldest servers do not even take the agent's login. */
async function requireVersion(task: Task): Promise<void> {
  const server = serverOf(task, { user: "default", secretFile: null });
  const program = await server.program(`${server.config.kind}-server`);
  const version = / v=([1-6]\.\S+)/.exec(await run(program, [program, "--version"]))?.[1];
  if (version !== undefined)
    throw new SetupError(`the server has version ${version}: the agent needs Redis 7 or later`);
}

/** Reads a site's server; null if it refuses the login. `via`: another address of that server. */
async function look(server: Server, site = server.place.site, via?: string): Promise<Seen | null> {
  const session = await server
    .connect(undefined, { ...server.address(site), ...(via && { via }) })
    .catch((error: Error) => (error.message.includes("WRONGPASS") ? null : Promise.reject(error)));
  if (session === null) return null;
  try {
    const names = ["append*", "log*", "replica-read-only", "bind", "protected-mode", "save"];
    return { info: await session.info(), settings: await session.settings(...names) };
  } finally {
    session.end();
  }
}

function keysOf({ config: { kind, config, user, secretFile } }: Server): object {
  return {
    ...(config !== `/etc/${kind}/${kind}.conf` && { config }),
    ...(user !== "default" && { user }),
    ...(secretFile !== null && { secretFile }),
  };
}

function userRules(password: string): string {
  return `${OWN_USER} on #${hashOf(password)} +@all`;
}

async function atPrimary(task: Task): Promise<Needs> {
  const { instance, password } = task;
  const { requirepass, aclfile } = await readSettings(`${instance.config}`);
  let server = serverOf(task, { user: "default", secretFile: null });
  let seen = await look(server);
  if (seen === null) await password.make(requirepass || undefined);
  for (const user of ["default", OWN_USER]) {
    if (seen !== null) break;
    server = serverOf(task, { user, secretFile: password.file });
    seen = await look(server);
  }
  if (seen === null) {
    const rules = userRules(await server.password());
    throw new SetupError(
      `${instance.name} has no user for the agent. As an administrator, run \`ACL SETUSER ${rules}\`, and add \`user ${rules}\` to ${aclfile || instance.config}`,
    );
  }
  if (!seen.info.isPrimary) throw notServing(task);
  return reconfigure(server, instance, seen, await replicaLines(server));
}

async function atStandby(task: Task): Promise<Needs> {
  const { instance, password, serving } = task;
  let server = serverOf(task, { user: "default", secretFile: null });
  if ((await look(server, serving)) === null)
    await password.fetch(async () => {
      for (const user of ["default", OWN_USER]) {
        server = serverOf(task, { user, secretFile: password.file });
        if ((await look(server, serving)) !== null) return true;
      }
      return false;
    });
  if (!(await look(server, serving))?.info.isPrimary) throw notServing(task);
  const { config } = server.config;
  const login = await loginLines(server);
  const seen = instance.pid === null ? null : await look(server).catch(() => null);
  const withDifferences = async (needs: Needs): Promise<Needs> =>
    needs.lines.length > 0 ? needs : { ...needs, ...(await compareWith(server, serving, seen !== null)) };
  if (seen?.info.isPrimary === false)
    return withDifferences(await reconfigure(server, instance, seen, login));
  const next = await readSettings(config);
  if (seen === null && instance.pid !== null && /^(?!127\.0\.0\.1 0$)\S+ \d+$/.test(next["replicaof"] ?? ""))
    throw new SetupError(
      `this replica does not accept the agent's login. Run this as root, and restart it:`,
      ...login,
    );
  const { lines } = await reconfigure(server, instance, null, login);
  // Seal the server as a standby, or it would start as a second primary after a reboot.
  const seal = (await readSeal(config)).isSealed
    ? []
    : [
        "umask 022",
        ...withInput(`cat > ${shellWord(`${config}.pointsman`)}`, STANDBY.split("\n")),
        ...appendTo(config, [`include "${config}.pointsman"`]),
      ];
  const isData = (name: string): boolean =>
    !["lost+found", ...SPARED].some((one) => matchesWildcard(name, one));
  if (instance.pid === null && !(await list(instance.data)).some(isData))
    return withDifferences({ keys: keysOf(server), lines: [...lines, ...seal] });
  const aside = await setAside(instance, await describeData(server, instance, next), SPARED);
  return { keys: keysOf(server), lines: [...lines, ...seal, ...aside.lines], harm: aside.harm };
}

/** Gives a standby the primary's login. If the primary has no password, the standby must be just as open. */
async function loginLines(server: Server): Promise<string[]> {
  const { config, user, secretFile } = server.config;
  const next = await readSettings(config);
  if (secretFile === null)
    return appendTo(config, [
      ...(next["requirepass"] ? ['requirepass ""'] : []),
      ...(next["protected-mode"] === "no" ? [] : ["protected-mode no"]),
    ]);
  const password = await server.password();
  const users = next["aclfile"] || config;
  const lacksUser = user === OWN_USER && !/^user pointsman /m.test(await readFile(users, "utf8"));
  const isSet = user === OWN_USER ? next["requirepass"] || next["aclfile"] : next["requirepass"] === password;
  return [
    ...(isSet ? [] : [appendSecret(config, "requirepass", secretFile)]),
    ...appendTo(users, lacksUser ? [`user ${userRules(password)}`] : []),
    ...(await replicaLines(server)),
  ];
}

/** The agent sets a replica's login only in memory. After a `leave`, the server needs one in its file. */
async function replicaLines({ config: { config, user, secretFile } }: Server): Promise<string[]> {
  const { masterauth, primaryauth } = await readSettings(config);
  if (secretFile === null || masterauth || primaryauth) return [];
  return [...appendTo(config, [`masteruser ${user}`]), appendSecret(config, "masterauth", secretFile)];
}

/** A command that appends the setting. It reads the secret from its file, so the printed script does not show it. */
function appendSecret(config: string, setting: string, secretFile: string): string {
  const quoted = `"$(sed 's/[\\"]/\\\\&/g' ${shellWord(secretFile)})"`;
  return `printf '\\n${setting} "%s"\\n' ${quoted} >> ${shellWord(config)}`;
}

/** `seen`: null if the server is, or will be, stopped. `first`: commands to run before the other edits of its file. */
async function reconfigure(
  server: Server,
  instance: Instance,
  seen: Seen | null,
  first: readonly string[],
): Promise<Needs> {
  const { config, kind } = server.config;
  const unmetIn = (settings: Fields): (readonly [string, string])[] => [
    ...unmetSettings(settings),
    // The server must listen on all addresses, because it cannot bind a virtual one that arrives after its start.
    ...(/^$|(^| )-?(\*|0\.0\.0\.0)( |$)/.test(settings["bind"] ?? "") ? [] : [["bind", "* -::*"] as const]),
  ];
  const next = await readSettings(config);
  const text = unmetIn(next).map((words) => words.join(" "));
  const hasLog = Boolean(next["logfile"] || seen?.settings["logfile"]);
  if (!hasLog) text.push(`logfile ${kind}.log`);
  const stored = [...first, ...appendTo(config, text)];
  if (seen === null) return { keys: keysOf(server), lines: stored };
  const client = await clientOf(server);
  const live = unmetIn(seen.settings).map(
    ([name, value]) => `${client} CONFIG SET ${name} ${shellWord(value)}`,
  );
  // Wait for the append-only file: a server that restarted with `appendonly yes` before it is complete would be empty.
  if (next["appendonly"] !== "yes")
    live.push(
      `while ${client} INFO persistence | grep -qE 'aof_rewrite_(in_progress|scheduled):1'; do sleep 1; done`,
      `${client} INFO persistence | grep aof_last_bgrewrite_status:ok`,
    );
  const lines = [...(live.length === 0 ? [] : authLines(server)), ...live, ...stored];
  if (seen.settings["logfile"]) return { keys: keysOf(server), lines };
  return {
    keys: keysOf(server),
    lines: [...lines, restartLine(instance, lines)],
    harm: restartHarm(instance),
  };
}

async function describeData(server: Server, { pid, name }: Instance, next: Fields): Promise<string> {
  const open = new Server({ ...server.config, user: "default", secretFile: null }, server.place);
  const seen = pid === null ? null : await look(open, server.place.site, "127.0.0.1").catch(() => null);
  if (seen !== null && !Object.keys(seen.info.fields).some((field) => /^db\d/.test(field)))
    return "a database without keys, as the package makes it";
  const { save, appendonly } = seen?.settings ?? next;
  if (pid !== null && save === "" && appendonly !== "yes")
    throw new SetupError(
      `the standby must begin empty, but ${name} here may have data that is only in memory: run SAVE, and stop it`,
    );
  return "another database, which may HAVE DATA";
}
