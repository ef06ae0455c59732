/**
 * Redis and Valkey in the guided setup. The agent logs in as the default user, whose password a standby needs for the
 * clients anyway. It gets a user of its own only where it cannot log in as the default one.
 */
import { readFile, readlink } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { shellWord } from "../../../../io/exec/shell-word.js";
import { matchesWildcard } from "../../../../io/wildcards.js";
import { list } from "../../directory.js";
import { isWildcard, REDIS_LIST, readList } from "../../listening.js";
import { run } from "../../programs.js";
import { requireSameLink } from "../../setup/certificate.js";
import { appendTo, restartHarm, restartLine, setAside, withInput } from "../../setup/lines.js";
import { type OutsideLogin, planListening } from "../../setup/listening.js";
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
import { type Fields, type Info, isRefused } from "../session.js";
import { hashOf } from "../users.js";
import { authLines, clientOf } from "./client.js";
import { compareWith } from "./differences.js";
import { type Encryption, explained, planEncryption } from "./tls.js";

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
    const names = ["append*", "log*", "replica-read-only", "bind", "protected-mode", "save", "tls-*"];
    return { info: await session.info(), settings: await session.settings(...names) };
  } finally {
    session.end();
  }
}

/** The same server, as the agent will reach it. */
function encrypted({ config, place }: Server, { keys }: Encryption): Server {
  return new Server({ ...config, ...keys }, place);
}

function keysOf({ config: { kind, config, user, secretFile, hosts, tls } }: Server): object {
  return {
    hosts,
    ...(tls && { tls }),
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
  const next = await readSettings(`${instance.config}`);
  const { requirepass, aclfile } = next;
  let server = serverOf(task, { user: "default", secretFile: null });
  let seen = await look(server).catch((error: Error) => {
    if (!isRefused(error)) throw error;
    throw new SetupError(
      `${instance.name} does not listen at ${server.address().host}, as the other sites need. It cannot admit only some hosts, so add that address to \`bind\` yourself, with a password or a firewall for the others`,
    );
  });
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
  const encryption = await planEncryption(server, task, next);
  const needs = await reconfigure(server, task, { seen, encryption, first: await replicaLines(server) });
  const { hosts, tls } = encryption.keys;
  const note = `The other sites will replicate from ${hosts[task.serving]}, with TLS: open that port between the database's hosts.`;
  return { ...needs, notes: tls ? [note] : [] };
}

async function atStandby(task: Task): Promise<Needs> {
  const { instance, password, serving } = task;
  let server = serverOf(task, { user: "default", secretFile: null });
  const { config } = server.config;
  const next = await readSettings(config);
  const encryption = await planEncryption(server, task, next);
  // Not even the first login crosses the link in the clear.
  const lookAtPrimary = (): Promise<Seen | null> => {
    const remote = encrypted(server, encryption);
    return look(remote, serving).catch((error) =>
      Promise.reject(remote.config.tls ? explained(error, remote, task) : error),
    );
  };
  if ((await lookAtPrimary()) === null)
    await password.fetch(async () => {
      for (const user of ["default", OWN_USER]) {
        server = serverOf(task, { user, secretFile: password.file });
        if ((await lookAtPrimary()) !== null) return true;
      }
      return false;
    });
  const theirs = await lookAtPrimary();
  if (!theirs?.info.isPrimary) throw notServing(task);
  requireSameLink(task, theirs.settings["tls-cert-file"]);
  const first = await loginLines(server);
  const seen = instance.pid === null ? null : await look(server).catch(() => null);
  const withDifferences = async (needs: Needs): Promise<Needs> =>
    needs.lines.length > 0
      ? needs
      : { ...needs, ...(await compareWith(encrypted(server, encryption), serving, seen !== null)) };
  if (seen?.info.isPrimary === false)
    return withDifferences(await reconfigure(server, task, { seen, encryption, first }));
  if (seen === null && instance.pid !== null && /^(?!127\.0\.0\.1 0$)\S+ \d+$/.test(next["replicaof"] ?? ""))
    throw new SetupError(
      `this replica does not accept the agent's login. Run this as root, and restart it:`,
      ...first,
    );
  const { keys, lines } = await reconfigure(server, task, {
    seen: null,
    encryption,
    first,
    primary: theirs.settings,
  });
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
    return withDifferences({ keys, lines: [...lines, ...seal] });
  const aside = await setAside(instance, await describeData(server, instance, next), SPARED);
  return { keys, lines: [...lines, ...seal, ...aside.lines], harm: aside.harm };
}

/** Gives a standby the primary's login. If the primary has no password, the standby must admit the same clients. */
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

interface Situation {
  /** Null if the server is, or will be, stopped. */
  readonly seen: Seen | null;
  readonly encryption: Encryption;
  /** Commands to run before the other edits of its file. */
  readonly first: readonly string[];
  /** The primary's settings, if this server has yet to get the data. */
  readonly primary?: Fields;
}

async function reconfigure(
  server: Server,
  task: Task,
  { seen, encryption, first, primary }: Situation,
): Promise<Needs> {
  const { instance } = task;
  const { config, kind } = server.config;
  const keys = keysOf(encrypted(server, encryption));
  const next = await readSettings(config);
  const [inFile, inMemory] = [
    await planBind(server, task, next, primary),
    seen && (await planBind(server, task, seen.settings)),
  ];
  const differing = (settings: Fields, wanted: Fields): (readonly [string, string])[] =>
    Object.entries(wanted).filter(([name, value]) => settings[name] !== value);
  const text = [
    ...[...unmetSettings(next), ...inFile.unmet].map((words) => words.join(" ")),
    ...differing(next, encryption.settings).map((words) => words.join(" ")),
  ];
  const hasLog = Boolean(next["logfile"] || seen?.settings["logfile"]);
  if (!hasLog) text.push(`logfile ${kind}.log`);
  const stored = [...first, ...appendTo(config, text)];
  if (seen === null) return { keys, lines: [...inFile.lines, ...stored] };
  const client = await clientOf(server);
  const set = (pairs: readonly (readonly string[])[]): string[] =>
    pairs.length === 0 ? [] : [`${client} CONFIG SET ${pairs.flat().map(shellWord).join(" ")}`];
  const live = [
    ...[...unmetSettings(seen.settings), ...(inMemory?.unmet ?? [])].flatMap((pair) => set([pair])),
    // The server checks the files and the port together.
    ...set(differing(seen.settings, encryption.settings)),
  ];
  // Wait for the append-only file: a server that restarted with `appendonly yes` before it is complete would be empty.
  if (next["appendonly"] !== "yes")
    live.push(
      `while ${client} INFO persistence | grep -qE 'aof_rewrite_(in_progress|scheduled):1'; do sleep 1; done`,
      `${client} INFO persistence | grep aof_last_bgrewrite_status:ok`,
    );
  // An existing replica moves to the primary's TLS port, and continues where it was.
  const source = encrypted(server, encryption).address(task.serving);
  const { master_host: host, master_port: port } = seen.info.fields;
  if (encryption.keys.tls && host === source.host && port !== `${source.port}`) {
    live.push(...set([["tls-replication", "yes"]]), `${client} REPLICAOF ${shellWord(host)} ${source.port}`);
    stored.push(...appendTo(config, ["tls-replication yes", `replicaof ${host} ${source.port}`]));
  }
  const forHost = inFile.lines.length > 0 ? inFile.lines : (inMemory?.lines ?? []);
  const lines = [...forHost, ...(live.length === 0 ? [] : authLines(server)), ...live, ...stored];
  if (seen.settings["logfile"]) return { keys, lines };
  return { keys, lines: [...lines, restartLine(instance, lines)], harm: restartHarm(instance) };
}

/** `settings`: those of the file, or of the running server. `primary`: as in `Situation`. Throws `SetupError`. */
async function planBind(
  { config: { config, secretFile } }: Server,
  task: Task,
  settings: Fields,
  primary?: Fields,
): Promise<{ readonly unmet: (readonly [string, string])[]; readonly lines: readonly string[] }> {
  const { bind = "* -::*" } = settings;
  const needsPassword = secretFile !== null;
  const outsiders = async (): Promise<OutsideLogin[]> => [
    { name: needsPassword ? "its users" : "the default user, who has no password", needsPassword },
  ];
  const standing = primary ? { primary: `${primary["bind"]}` } : { outsiders };
  const { value, lines } = await planListening(task, REDIS_LIST, bind, standing);
  const list = await readList(REDIS_LIST, value);
  if (!needsPassword && list.some(({ addresses }) => addresses.some(isWildcard)))
    throw new SetupError(
      `${task.instance.name} listens at every address, without a password: set \`requirepass\`, or name its addresses under \`bind\`, in ${config} and in the running server`,
    );
  return { unmet: value === bind ? [] : [["bind", value]], lines };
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
