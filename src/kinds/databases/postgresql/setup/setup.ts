/** PostgreSQL in the guided setup. */
import { readFile, readlink } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { abortAfter } from "../../../../io/deadline.js";
import { shellWord } from "../../../../io/exec/shell-word.js";
import { exists } from "../../../../io/files.js";
import { list } from "../../directory.js";
import { isWildcard, POSTGRESQL_LIST, readList, virtualAddresses } from "../../listening.js";
import { run } from "../../programs.js";
import { sitesAddresses } from "../../setup/addresses.js";
import { requireSameLink } from "../../setup/certificate.js";
import { appendTo, restartHarm, restartLine, setAside, stayDownLines, withInput } from "../../setup/lines.js";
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
import { readRules } from "../hba-files.js";
import { Installation, type PostgresqlConfig } from "../installation.js";
import { partiesOf } from "../logins.js";
import { writeProfile } from "../profile.js";
import { LIMITS, SETTINGS, unmetGrants, unmetSettings } from "../requirements.js";
import { Server, SIGNAL } from "../server.js";
import { quoted, SETTINGS_FILE, type Settings } from "../settings.js";
import { clientNeeds } from "./clients.js";
import { hbaLines, type Login, outsideRules } from "./hba.js";
import { storePassword, verifierOf } from "./login.js";
import { behindScript, SUSE_BIN } from "./suse.js";
import { explained, provideForCopy, TLS_SETTINGS, tlsKeyOf, tlsSettings } from "./tls.js";

const DEBIAN = "/etc/postgresql";
const USER = "pointsman";
const QUERY_MS = 15_000;
const RELOAD = "SELECT FROM pg_reload_conf(), pg_sleep(1);";

export const POSTGRESQL: Product = {
  names: /^post(gres|master)/,
  installed,
  locate,
  async needs(task) {
    const { instance, place, hosts, serving } = task;
    const config = configOf(instance, hosts);
    const tls = task.issuer && (await tlsKeyOf(new Installation(config), task));
    const server = new Server(
      { ...config, security: tls ? { sslmode: tls.mode, ...tls.options } : {} },
      place,
    );
    if (await exists(server.path("patroni.dynamic.json")))
      throw new SetupError(
        "Patroni manages this server, and the agent must work with it: see docs/guides/patroni.md",
      );
    // An older server would refuse the login's options, or the script.
    const version = await versionOf(server);
    if (Number(version) < 15)
      throw new SetupError(`the server has version ${version}: the agent needs PostgreSQL 15 or later`);
    const prepare = place.site === serving ? atPrimary : atStandby;
    const changes = await prepare(server, task).finally(() => server.sql.end());
    return { keys: { ...((await findsPrograms(server)) && { bin: null }), tls }, ...changes };
  },
};

function configOf({ data, unit, bin }: Instance, hosts: Task["hosts"]): PostgresqlConfig {
  return { kind: "postgresql", data, unit, bin, hosts, user: USER, passFile: null, security: {} };
}

async function installed(): Promise<Start[]> {
  const starts: Start[] = [];
  for (const version of await list(DEBIAN))
    for (const name of await list(join(DEBIAN, version)).catch(() => []))
      starts.push({
        unit: (await exists("/run/systemd/system")) ? `postgresql@${version}-${name}` : null,
        pid: null,
        argv: [`/usr/lib/postgresql/${version}/bin/postgres`, "-D", join(DEBIAN, version, name)],
        env: {},
      });
  return starts;
}

async function locate({ unit, pid, argv, env }: Start): Promise<Instance | null> {
  const [program = "", ...words] = await behindScript(argv);
  if (!/^(postgres|postmaster|pg_ctl)$/.test(basename(program))) return null;
  const running = pid === null ? undefined : await readlink(`/proc/${pid}/cwd`);
  const given = words.includes("-D") ? words[words.indexOf("-D") + 1] : env["PGDATA"];
  const directory = given?.startsWith("/") ? given : running;
  if (directory === undefined) return null;
  const named = words.map((word) => /config.file=(.*)/.exec(word)?.[1]).findLast(Boolean);
  const config = named ?? join(directory, "postgresql.conf");
  const text = await readFile(config, "utf8").catch(() => null);
  const data = running ?? resolve(/^\s*data_directory\s*=?\s*'(.*?)'/m.exec(text ?? "")?.[1] ?? directory);
  const bin = dirname(program);
  const instance: Instance = {
    kind: "postgresql",
    name: "PostgreSQL",
    data,
    port: null,
    unit,
    pid,
    bin,
    config,
  };
  if (text === null) return instance;
  const files = new Installation(configOf(instance, {}));
  return { ...instance, port: Number(await files.configured("port", optionsFor(config))) };
}

/**
 * Whether the agent finds the programs itself, which it may not with an empty directory, since that shows no version.
 * Then it needs no `bin`, which would be wrong after a major upgrade.
 */
async function findsPrograms({ config }: Server): Promise<boolean> {
  const found = await new Installation({ ...config, bin: null }).program("postgres").catch(() => "");
  return /^\/usr\/(lib\/postgresql\/|pgsql-)\d+\/bin\//.test(found) && dirname(found) === config.bin;
}

/** The server's options for this configuration file. */
function optionsFor(config: string): string[] {
  return ["-D", dirname(config), `--config-file=${config}`];
}

async function versionOf(server: Server): Promise<string> {
  return /\d+/.exec(await run("postgres", [await server.program("postgres"), "-V"]))?.[0] ?? "";
}

type Changes = Omit<Needs, "keys">;

async function atPrimary(server: Server, task: Task): Promise<Changes> {
  const { sql } = server;
  const settings = await settingsOf(server);
  if (settings["in_hot_standby"] === "on") throw notServing(task);
  const password = await task.password.make();
  await storePassword(server, password);
  const stored = await sql.run(
    `SELECT coalesce(rolpassword, 'none') FROM pg_authid WHERE rolname = '${USER}'`,
  );
  const verifier = verifierOf(password, stored);
  const statements = (await unmetGrants(USER, sql, verifier)).map((one) => `${one.sql};`);
  if (stored !== "" && stored !== verifier) statements.push(`ALTER ROLE ${USER} PASSWORD '${verifier}';`);
  const notes = await writeProfile(server);
  const needs = await reconfigure(server, task, settings, {}, true);
  return {
    ...needs,
    lines: [...withInput(await psqlOf(server, settings), statements), ...needs.lines],
    notes,
  };
}

async function atStandby(server: Server, task: Task): Promise<Changes> {
  const { instance, serving } = task;
  const source = server.address(serving);
  const ask = (query: string): Promise<string> =>
    server.remote(source, (session) => session.run(query, abortAfter(QUERY_MS)));
  await task.password.fetch(async (password) => {
    await storePassword(server, password);
    return ask("SELECT").then(
      () => true,
      (error: Error) =>
        /password authentication/.test(error.message) ? false : Promise.reject(explained(error, task)),
    );
  });
  const theirs: Settings = JSON.parse(await ask(SETTINGS));
  if (theirs["in_hot_standby"] === "on") throw notServing(task);
  requireSameLink(task, theirs["ssl_cert_file"]);
  const version = `${theirs["server_version_num"]}`.slice(0, 2);
  const own = await versionOf(server);
  if (own !== version)
    throw new SetupError(
      `site ${serving} runs PostgreSQL ${version}, but the one here is ${own}: install that version`,
    );
  const hasDatabase = (await server.contents()) === "database";
  const isStandby =
    hasDatabase &&
    (await server.text(SIGNAL)) !== null &&
    (await server.control()).system === (await ask("SELECT system_identifier FROM pg_control_system()"));
  await provideForCopy(server, task, theirs);
  if (isStandby)
    return reconfigureStandby(
      server,
      task,
      instance.pid === null ? null : await settingsOf(server),
      theirs,
      true,
    );
  // A configuration inside the data directory comes with the copy.
  const isCopied = instance.config?.startsWith(`${instance.data}/`);
  const stayDown = SUSE_BIN.test(`${instance.bin}`) ? await stayDownLines(instance, "PG_VERSION") : [];
  const prepare = hasDatabase ? reconfigure : reconfigureStandby;
  const needs = isCopied
    ? await forCopiedList(task, theirs)
    : await prepare(server, task, null, theirs, false);
  if (!hasDatabase) return { ...needs, lines: [...needs.lines, ...stayDown] };
  const { lines, harm } = await setAside(instance, await describeData(server));
  return { lines: [...needs.lines, ...stayDown, ...lines], harm };
}

/** The copy listens as the primary does, but at this host's address in place of the primary's. */
async function forCopiedList(task: Task, theirs: Settings): Promise<Changes> {
  const primary = `${theirs["listen_addresses"]}`;
  const list = await readList(POSTGRESQL_LIST, primary);
  if (list.some(({ addresses }) => addresses.some(isWildcard))) return { lines: [] };
  return { lines: (await planListening(task, POSTGRESQL_LIST, "localhost", { primary })).lines };
}

/** What the agent needs and, once it has that, what the primary's clients need. */
async function reconfigureStandby(
  server: Server,
  task: Task,
  running: Settings | null,
  theirs: Settings,
  hasData: boolean,
): Promise<Changes> {
  const changes = await reconfigure(server, task, running, theirs, hasData);
  if (changes.lines.length > 0) return changes;
  const options = optionsFor(running?.["config_file"] ?? `${task.instance.config}`);
  const { logins, notes } = await clientNeeds(server, task.serving, options, !hasData).catch(
    (error: Error) => {
      if (error instanceof SetupError) throw error;
      return {
        logins: [],
        notes: [`warning: the access rules and settings were not compared: ${error.message}`],
      };
    },
  );
  const reload =
    running === null || logins.length === 0 ? [] : withInput(await psqlOf(server, running), [RELOAD]);
  return { lines: [], logins: [...logins, ...reload], notes };
}

async function settingsOf(server: Server): Promise<Settings> {
  const { name } = await server.owner();
  return server.sql.run(SETTINGS).then(JSON.parse, ({ message }: Error) => {
    throw new SetupError(`${message}: begin pg_hba.conf with \`local postgres ${name} peer\`, and reload`);
  });
}

async function psqlOf(server: Server, settings: Settings): Promise<string> {
  const [socket = ""] = `${settings["unix_socket_directories"]}`.split(",");
  const words = [
    await server.program("psql"),
    "-Xq",
    "-v",
    "ON_ERROR_STOP=1",
    "-h",
    socket.trim() || "localhost",
  ];
  const command = [...words, "-p", `${settings["port"]}`, "postgres"].map(shellWord).join(" ");
  return `cd /; runuser -u ${shellWord((await server.owner()).name)} -- ${command}`;
}

/**
 * `running`: null if the server is, or will be, stopped. `theirs`: the primary's settings, at a standby. `hasData`: it
 * is the primary, or a standby that stays.
 */
async function reconfigure(
  server: Server,
  task: Task,
  running: Settings | null,
  theirs: Settings,
  hasData: boolean,
): Promise<Changes> {
  const { instance, isSynchronous } = task;
  const config = running?.["config_file"] ?? `${instance.config}`;
  const options = optionsFor(config);
  const present: Record<string, string> = { ...running };
  for (const name of ["hba_file", "listen_addresses", ...TLS_SETTINGS])
    present[name] ??= await server.configured(name, options);
  const { hba_file: hba = "", listen_addresses: list = "" } = present;
  const rules = await readRules(server, hba);
  const outside = outsideRules(rules, [
    ...(await partiesOf(server)).hosts,
    ...virtualAddresses(server.place),
  ]);
  const outsiders = async (): Promise<OutsideLogin[]> =>
    outside.map(({ text, method }) => ({ name: `\`${text}\` in ${hba}`, needsPassword: method !== "trust" }));
  const standing = hasData ? { outsiders } : { primary: `${theirs["listen_addresses"]}` };
  const listening = await planListening(task, POSTGRESQL_LIST, list, standing);
  const further = [
    ...(listening.value === list
      ? []
      : [{ name: "listen_addresses", wanted: quoted(listening.value), takes: "restart" }]),
    ...Object.entries(await tlsSettings(server, task, present, hasData, outside)).map(([name, wanted]) => ({
      name,
      wanted,
      takes: "reload",
    })),
  ];
  const unmetIn = (settings: Settings): { name: string; wanted: unknown; takes: string }[] => [
    ...unmetSettings(server, settings, isSynchronous),
    ...LIMITS.filter((name) => Number(settings[name]) < Number(theirs[name])).map((name) => ({
      name,
      wanted: theirs[name],
      takes: "restart",
    })),
  ];
  const next: Record<string, string> = { data_checksums: `${(running ?? theirs)["data_checksums"]}` };
  // `unmetIn({})` names every required setting but the two that an empty value satisfies.
  for (const name of new Set([
    ...unmetIn({}).map((one) => one.name),
    "wal_level",
    "max_slot_wal_keep_size",
    ...LIMITS,
  ]))
    next[name] = await server.configured(name, options);
  const pending = running === null ? [] : [...further, ...unmetIn(running)];
  // The running server may have a setting from its command line.
  const missing = [
    ...further,
    ...unmetIn(next).filter(({ name }) => running === null || pending.some((one) => one.name === name)),
  ];
  const overrides = running === null ? "" : ((await server.text(SETTINGS_FILE)) ?? "");
  const textFor = (isOverridden: boolean): string[] =>
    missing
      .filter(({ name }) => new RegExp(`^${name}\\b`, "m").test(overrides) === isOverridden)
      .map(({ name, wanted }) => `${name} = ${wanted}`);
  const access = hbaLines(hba, rules, await agentLogins(server), task.issuer !== null);
  const lines = [
    ...listening.lines,
    ...appendTo(config, textFor(false)),
    ...appendTo(server.path(SETTINGS_FILE), textFor(true)),
    ...access,
  ];
  if (running === null) return { lines };
  if (pending.some(({ takes }) => takes === "restart"))
    return { lines: [...lines, restartLine(instance, lines)], harm: restartHarm(instance) };
  const reload = pending.length + access.length === 0 ? [] : [RELOAD];
  return { lines: [...lines, ...withInput(await psqlOf(server, running), reload)] };
}

/**
 * The logins that pg_hba.conf must admit. This host's own address is included for a site that copies this
 * configuration, and the virtual address for the test write.
 */
async function agentLogins(server: Server): Promise<Login[]> {
  return [
    ...(await sitesAddresses(server.config.hosts)).map((address) => ({
      user: USER,
      address,
      databases: ["postgres", "replication"],
    })),
    ...virtualAddresses(server.place).map((address) => ({ user: USER, address, databases: ["postgres"] })),
  ];
}

/** Says whether the database has data. Objects that users create have OIDs from 16384 up. */
async function describeData(server: Server): Promise<string> {
  const script =
    "find base pg_tblspc -maxdepth 2 -regex '.*/[0-9]+' -printf '%f\\n' | awk '$1 >= 16384' | wc -l";
  const isUsed = Number(await server.shell("listing its files", script)) > 0;
  return isUsed ? "another database, WITH DATA" : "a database without tables, as the package makes it";
}
