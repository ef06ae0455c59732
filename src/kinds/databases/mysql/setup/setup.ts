/** MySQL and MariaDB in the guided setup. */
import { readFile, readlink } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { abortAfter } from "../../../../io/deadline.js";
import { shellWord } from "../../../../io/exec/shell-word.js";
import { exists } from "../../../../io/files.js";
import { list } from "../../directory.js";
import { run } from "../../programs.js";
import { requireSameLink } from "../../setup/certificate.js";
import { appendTo, restartHarm, restartLine, setAside, stayDownLines, withInput } from "../../setup/lines.js";
import type { OutsideLogin } from "../../setup/listening.js";
import {
  type Instance,
  type Needs,
  notServing,
  type Product,
  SetupError,
  type Start,
  type Task,
} from "../../setup/product.js";
import {
  EXPIRY,
  keepsEveryLog,
  oncePromoted,
  readVariables,
  settingDifferences,
  unmetOptions,
} from "../cautions.js";
import { blocksHosts, SETTINGS } from "../check.js";
import { MARIADB } from "../mariadb.js";
import { MYSQL } from "../mysql.js";
import { nextVariables, printedVariables } from "../next-start.js";
import { isOn, parseOptions, Server } from "../server.js";
import { codeOf, type Row } from "../session.js";
import { accountLines } from "./accounts.js";
import { AccountsUnknown, outsideAccounts, planBinding, xProtocolSettings } from "./listening.js";
import { type Encryption, explained, planEncryption } from "./tls.js";

const QUERY_MS = 15_000;
/** The folders that the packages' option files include. */
const INCLUDED: Readonly<Record<string, readonly string[]>> = {
  [MARIADB.name]: ["/etc/mysql/mariadb.conf.d", "/etc/my.cnf.d"],
  [MYSQL.name]: ["/etc/mysql/mysql.conf.d"],
};
/** The settings that SET GLOBAL changes without a restart. */
const DYNAMIC = ["sync_binlog", "innodb_flush_log_at_trx_commit", "gtid_strict_mode", "max_connect_errors"];
const OWN_SCHEMAS = /^(mysql|sys|performance_schema|test|lost\+found|[#.].*)$/;

export const MYSQL_FAMILY: Product = {
  names: /^(mysql|maria)/,
  installed: async () => [],
  locate,
  async needs(task) {
    const { instance, place, hosts, serving, password } = task;
    const { kind, name, data, unit, bin, config } = instance;
    const file = await optionFileOf(instance);
    const keys = { ...(config && { config }), secretFile: password.file, readOnlyFile: `${file}.pointsman` };
    const settings = { kind, data, unit, bin, config, hosts, user: "pointsman", ...keys };
    const server = new Server(name === MYSQL.name ? MYSQL : MARIADB, settings, place);
    const prepare = place.site === serving ? atPrimary : atStandby;
    const { tls, ...changes } = await prepare(server, task, file, abortAfter(600_000)).finally(() =>
      server.sql.end(),
    );
    return { keys: { ...keys, ...(tls && { tls }) }, ...changes };
  },
};

/** SUSE's units start a script, which runs the server with the option file of the instance that it is given. */
function unwrap(argv: readonly string[]): readonly string[] {
  const [script = "", , instance = ""] = argv;
  if (basename(script) !== "mysql-systemd-helper") return argv;
  return [join(script, "../../../sbin/mysqld"), `--defaults-file=/etc/my${instance}.cnf`];
}

async function locate({ unit, pid, argv }: Start): Promise<Instance | null> {
  const [program = "", ...words] = unwrap(argv);
  if (!/^(mysqld|mariadbd)$/.test(basename(program))) return null;
  const ask = (...options: string[]): Promise<string> =>
    run(program, [program, ...options], { timeoutMs: QUERY_MS });
  const version = await ask("--version");
  const dialect = version.includes("MariaDB") ? MARIADB : MYSQL;
  const number = /Ver (\S+)/.exec(version)?.[1] ?? "";
  if (number.localeCompare(dialect.since, "en", { numeric: true }) < 0)
    throw new SetupError(
      `the server has version ${number}: the agent needs ${dialect.name} ${dialect.since} or later`,
    );
  if (words.some((word) => /^--defaults-(group-suffix|extra-file)=/.test(word)))
    throw new SetupError(
      `${dialect.name} shares its option files with others: give it its own, with --defaults-file`,
    );
  const config = words.find((word) => word.startsWith("--defaults-file="))?.replace(/.*?=/, "") ?? null;
  const printed = await ask(...(config === null ? [] : [`--defaults-file=${config}`]), "--print-defaults");
  const { port = "3306", datadir } = parseOptions([printed, ...words].join(" "));
  return {
    kind: dialect === MYSQL ? "mysql" : "mariadb",
    name: dialect.name,
    data:
      pid === null ? resolve(datadir ?? (await builtInData(program))) : await readlink(`/proc/${pid}/cwd`),
    port: Number(port),
    unit,
    pid,
    bin: /^\/usr\/s?bin$/.test(dirname(program))
      ? null
      : dirname(program).replace(/\/(sbin|libexec)$/, "/bin"),
    config,
  };
}

/** Each package chooses its own default. */
async function builtInData(program: string): Promise<string> {
  const { datadir } = await printedVariables([program, "--no-defaults"]);
  if (datadir) return datadir;
  throw new SetupError(`${program} does not say where its data is: add \`datadir\` to its option file`);
}

/** The option file that the server reads last, so that its settings win. */
async function optionFileOf({ name, config }: Instance): Promise<string> {
  if (config !== null) return config;
  for (const folder of INCLUDED[name] ?? [])
    if (await exists(folder)) return join(folder, "zz-pointsman.cnf");
  return (await exists("/etc/mysql/my.cnf")) ? "/etc/mysql/my.cnf" : "/etc/my.cnf";
}

type Changes = Omit<Needs, "keys"> & Pick<Encryption, "tls">;

async function atPrimary(server: Server, task: Task, file: string, signal: AbortSignal): Promise<Changes> {
  await task.password.make();
  const running = await variablesOf(server, signal);
  if (running !== null && (await server.state(signal)).upstream !== null) throw notServing(task);
  const { client, administrator } = await clientOf(server, task.instance);
  // The accounts are created after the restart, so that the binary log has them.
  const accounts = await accountLines(server, client, running !== null, signal);
  const outsiders = (): Promise<OutsideLogin[]> => outsideAccounts(server, running !== null, administrator);
  const binding = await planBinding(task, running ?? (await server.options()), { outsiders }).catch(
    (error) => (error instanceof AccountsUnknown ? null : Promise.reject(error)),
  );
  // With its own account, the setup can then list the others.
  if (binding === null) return { lines: accounts };
  const { settings, ...encryption } = await planEncryption(server, task);
  const own = { ...binding.settings, ...settings };
  const changes = await reconfigure(server, task.instance, file, own, { running, client });
  return { ...changes, ...encryption, lines: [...binding.lines, ...changes.lines, ...accounts] };
}

async function atStandby(server: Server, task: Task, file: string, signal: AbortSignal): Promise<Changes> {
  const { instance, serving } = task;
  const tls = task.issuer && { tls: { mode: "require" as const } };
  const encrypted = new Server(server.dialect, { ...server.config, ...tls }, server.place);
  const read = (): Promise<Row> => encrypted.remote(serving, (session) => readVariables(session, signal));
  await task.password.fetch(() =>
    read().then(Boolean, (error) => (isDenied(error) ? false : Promise.reject(explained(error, task)))),
  );
  const theirs = await read();
  if (isOn(theirs["read_only"])) throw notServing(task);
  if (theirs["version"]?.includes("MariaDB") !== (server.dialect === MARIADB))
    throw new SetupError(
      `site ${serving} runs version ${theirs["version"]}, but this host has ${instance.name}: install the same`,
    );
  requireSameLink(task, theirs["ssl_cert"]);
  const options = await server.options();
  const { server_id: id = "1" } = options;
  // The step depends on the site, so that no two standbys choose the same `server_id`.
  const step = 1 + Object.keys(task.hosts).sort().indexOf(server.place.site);
  const distinct = id === theirs["server_id"] ? { server_id: `${(Number(id) + step) % 2 ** 32}` } : {};
  const running = instance.pid === null ? null : await variablesOf(server, signal);
  const upstream = running === null ? null : (await server.state(signal)).upstream;
  const binding = await planBinding(
    task,
    upstream === null ? options : (running ?? {}),
    upstream === null
      ? { primary: theirs["bind_address"] || "*" }
      : { outsiders: () => outsideAccounts(server, true, null) },
  );
  const { settings, notes, ...encryption } = await planEncryption(server, task, theirs, upstream?.status);
  const own = { ...distinct, ...binding.settings, ...settings };
  const complete = async (changes: Changes): Promise<Changes> => {
    const lines = [...binding.lines, ...changes.lines];
    if (lines.length > 0) return { ...changes, lines };
    const ours = running === null ? await nextVariables(server) : await oncePromoted(server, running);
    const differing = settingDifferences(ours, theirs, serving).map((one) => `A setting differs: ${one}.`);
    return { ...changes, ...encryption, notes: [...notes, ...differing] };
  };
  if (upstream !== null) {
    const { client } = await clientOf(server, instance);
    return complete(await reconfigure(server, instance, file, own, { running, client }));
  }
  const lines = [
    ...(
      await reconfigure(
        server,
        instance,
        file,
        { ...own, ...xProtocolSettings(server, options, theirs) },
        null,
      )
    ).lines,
    ...(await stayDownLines(instance, "mysql")),
  ];
  if (instance.pid === null && (await server.dataFiles()).length === 0) return complete({ lines });
  const aside = await setAside(instance, await describeData(server), ["*.pem", "*.flag", basename(file)]);
  return complete({ lines: [...lines, ...aside.lines], harm: aside.harm });
}

function isDenied(error: unknown): boolean {
  return codeOf(error).startsWith("ER_ACCESS_DENIED");
}

/** The running server's variables; null if the agent cannot log in yet. */
async function variablesOf(server: Server, signal: AbortSignal): Promise<Row | null> {
  if ((await server.options())["socket"] === undefined) return null;
  return readVariables(server.sql, signal).catch((error) =>
    isDenied(error) || codeOf(error) === "ER_HOST_NOT_PRIVILEGED" ? null : Promise.reject(error),
  );
}

async function socketOf(server: Server, { pid, data }: Instance): Promise<string> {
  const { socket } = await server.options();
  if (socket?.startsWith("/")) return socket;
  const listed = pid === null ? "" : await run("listing the sockets", ["ss", "-Hxlp"]);
  const paths = listed
    .split("\n")
    .flatMap((line) => (line.includes(`pid=${pid},`) && /\/\S+/.exec(line)?.[0]) || []);
  return paths.find((path) => !path.includes("mysqlx")) ?? join(data, "mysql.sock");
}

/** A command that runs SQL as root. It asks for a password if root needs one, and `administrator` is then null. */
async function clientOf(
  server: Server,
  instance: Instance,
): Promise<{ client: string; administrator: string[] | null }> {
  const words = [await server.program(instance.kind), "-u", "root", "-S", await socketOf(server, instance)];
  const asks = await run("logging in", [...words, "-e", "DO 0"], { timeoutMs: QUERY_MS }).then(
    () => [],
    () => ["-p"],
  );
  return {
    client: [...words, ...asks].map(shellWord).join(" "),
    administrator: asks.length === 0 ? words : null,
  };
}

/**
 * `live`: null if the server is, or will be, stopped. Until the agent can log in, `running` is null, and the server is
 * assumed to run with the values in its option files.
 */
async function reconfigure(
  server: Server,
  instance: Instance,
  file: string,
  own: Row,
  live: { readonly running: Row | null; readonly client: string } | null,
): Promise<Changes> {
  const { dialect, config } = server;
  const options = await server.options();
  const running = live?.running ?? null;
  const required: Row = { ...SETTINGS, ...dialect.settings };
  const further = (values: Row): Row => ({
    ...(blocksHosts(values) && { max_connect_errors: "4294967295" }),
    ...Object.fromEntries(Object.entries(own).filter(([name, value]) => values[name] !== value)),
  });
  const only = (names: readonly string[]): Row =>
    Object.fromEntries(names.map((name) => [name, required[name]]));
  const { plugin } = dialect;
  const lacksPlugin = plugin !== undefined && !options["plugin_load_add"]?.includes(plugin);
  const unmet = await unmetOptions(server, required);
  // Logs that were kept before the setup may be somebody's backup, so only a new log gets an expiry.
  const isNewLog = dialect === MARIADB && unmet.includes("log_bin") && !isOn(running?.["log_bin"]);
  const missing: Row = {
    ...only(unmet),
    ...(isNewLog && keepsEveryLog(options) && EXPIRY),
    // The parsed options hold `skip-name-resolve` as a negated `name_resolve`.
    ...further({
      ...options,
      skip_name_resolve: running?.["skip_name_resolve"] ?? (options["name_resolve"] && "ON"),
    }),
    ...(lacksPlugin && { plugin_load_add: plugin }),
  };
  const pending: Row =
    running === null
      ? missing
      : {
          ...only(Object.keys(required).filter((name) => running[name] !== required[name])),
          ...further(running),
          ...(lacksPlugin && { plugin_load_add: plugin }),
        };
  const logName = running?.["log_bin_basename"] || "binlog";
  const text = Object.entries(missing).map(
    ([name, value]) => `${name} = ${name === "log_bin" ? logName : value}`,
  );
  if (!options["socket"]?.startsWith("/")) text.push(`socket = ${await socketOf(server, instance)}`);
  const include = `!include ${config.readOnlyFile}`;
  if (!(await readFile(file, "utf8").catch(() => "")).split("\n").includes(include)) text.push(include);
  const lines = text.length === 0 ? [] : ["umask 022", ...appendTo(file, ["[mysqld]", ...text])];
  if (live === null) return { lines };
  if (Object.keys(pending).some((name) => !DYNAMIC.includes(name)))
    return { lines: [...lines, restartLine(instance, lines)], harm: restartHarm(instance) };
  const statements = Object.entries(pending).map(([name, value]) => `SET GLOBAL ${name} = ${value};`);
  return { lines: [...lines, ...withInput(live.client, statements)] };
}

async function describeData(server: Server): Promise<string> {
  const names = (await list(server.path())).filter((name) => !OWN_SCHEMAS.test(name));
  const areFolders = await Promise.all(
    names.map((name) => exists(`${server.path(name)}/.`).catch(() => false)),
  );
  const schemas = names.filter((_, at) => areFolders[at]);
  return schemas.length > 0 || (await list(server.path("test"))).length > 1
    ? `another database, WITH DATA (${schemas.slice(0, 3).join(", ") || "test"})`
    : "a database without tables, as the package makes it";
}
