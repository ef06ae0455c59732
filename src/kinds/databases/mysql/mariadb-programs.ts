/** Runs MariaDB's client programs in pipelines, so that no data passes through the agent. */
import { basename } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import { baseEnvironment } from "../../../io/exec/run-command.js";
import { DATABASE_SLOW_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import { addressOf } from "../hosts.js";
import type { RunOptions } from "../programs.js";
import type { Watch } from "./dialect.js";
import { COUNTER, READ_ROWS, WRITE_ROWS } from "./mariadb-rows.js";
import type { Server } from "./server.js";
import { programOptions } from "./tls.js";

type Command = readonly string[];

export const DISCARD = ["wc", "-c"];
/** Since 11.4, a client would otherwise refuse a server without TLS, even on its socket. */
const CLIENT = ["--no-defaults", "--skip-ssl-verify-server-cert"];
const ANY_DATA = ["--default-character-set=utf8mb4", "--max-allowed-packet=1G"];
/** Reading the definitions of many tables can take long. No other connection of an agent enters a user's database. */
const DUMPS_QUERY =
  "SELECT MAX(query_id) FROM information_schema.processlist WHERE user = SUBSTRING_INDEX(USER(), '@', 1) AND db <> 'mysql'";

/**
 * Definitions are read once the snapshot exists, so that none is missed, and triggers are created after the rows.
 * The reader is outside the pipeline, because it ignores a closed pipe.
 */
const TRANSFER = String.raw`trap 'rm -f ${COUNTER}' EXIT
definitions() { dump --all-databases --ignore-database={mysql,'#mysql50#lost+found'} --no-data "$@"; }
exec 3< <(reader --batch --quick --unbuffered --skip-column-names --skip-print-query-on-error mysql)
start=$(while IFS= read -r line; do printf '%s\n' "$line"; [[ $line != snapshot$'\t'* ]] || exit 0; done <&3; exit 1)
triggers=$(definitions --no-create-db --no-create-info)
{
  dump --flush-privileges --events --hex-blob --ignore-table=mysql.gtid_slave_pos --databases mysql
  definitions --skip-triggers --routines --events
  writer < <(printf '%s\n' "$start"; cat <&3)
  printf '%s\n' "$triggers"
} | to`;

/** A client program, with the options that log it in at another site. */
async function remote(server: Server, site: SiteId, program: string): Promise<Command> {
  const { host, port } = addressOf(server.config, site);
  const login = [`--host=${host}`, `--port=${port}`, "--protocol=tcp", `--user=${server.config.user}`];
  return [await server.program(program), ...CLIENT, ...login, ...programOptions(server.config), ...ANY_DATA];
}

export async function dump(server: Server, from: SiteId): Promise<Command> {
  return [...(await remote(server, from, "mariadb-dump")), "--single-transaction"];
}

async function client(server: Server): Promise<string[]> {
  return [
    ...[
      await server.program("mariadb"),
      ...CLIENT,
      `--socket=${await server.socket()}`,
      `--user=${server.config.user}`,
    ],
    ...["--binary-mode", "--comments", "--max-allowed-packet=1G", "--skip-print-query-on-error"],
    "--init-command=SET sql_log_bin = 0, max_statement_time = 0, autocommit = 1",
  ];
}

/** Runs a script in which each of the commands is a function. */
async function bash(
  server: Server,
  what: string,
  script: string,
  commands: Record<string, Command>,
  options: RunOptions,
): Promise<string> {
  const functions = Object.entries(commands).map(
    ([name, words]) =>
      `${name}() { ${words.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ")} "$@"; }\n`,
  );
  const env = baseEnvironment({ LC_ALL: "C", TMPDIR: server.path(), MYSQL_PWD: await server.password() });
  return server.shell(what, 'exec bash -eo pipefail -c "$1"', [functions.join("") + script], {
    ...options,
    env,
    leftovers: "kill",
  });
}

/** Pipes one command into another, and fails if either does. */
export function pipe(server: Server, from: Command, to: Command, signal: AbortSignal): Promise<string> {
  return bash(server, basename(from[0] ?? ""), "from | to", { from, to }, { signal });
}

/** Rejects unless this brief command succeeds. */
export async function prove(server: Server, trial: Command, signal: AbortSignal): Promise<void> {
  const options = { signal, timeoutMs: DATABASE_SLOW_QUERY_MS_MAX };
  await bash(server, basename(trial[0] ?? ""), "trial >/dev/null", { trial }, options);
}

export async function proveLogin(server: Server, signal: AbortSignal): Promise<void> {
  await prove(server, [...(await client(server)), "--execute=DO 0"], signal);
}

/** Pipes all that the site has, as SQL, into the command. */
export async function transfer(server: Server, from: SiteId, to: Command, watch: Watch): Promise<void> {
  const reader = await remote(server, from, "mariadb");
  const commands = { dump: await dump(server, from), reader, writer: ["awk", WRITE_ROWS], to };
  await server.shell(`removing ${COUNTER}`, `rm -f ${COUNTER}`);
  await watch(
    (signal) => bash(server, "the copy", TRANSFER, commands, { signal, stdinText: READ_ROWS }),
    async () => Number(await server.text(COUNTER)),
    DUMPS_QUERY,
  );
}

/** Gives `feed` a command that runs SQL on this server, without logging it. */
export async function load(
  server: Server,
  feed: (client: Command) => Promise<unknown>,
  signal?: AbortSignal,
): Promise<void> {
  // A row is longer as SQL than the server may accept.
  const [limit] = await server.sql.column("SELECT @@global.max_allowed_packet", signal);
  await server.sql.run(`SET GLOBAL max_allowed_packet = ${2 ** 30}`, signal);
  await feed(await client(server));
  await server.sql.run(`SET GLOBAL max_allowed_packet = ${limit}`, signal);
}
