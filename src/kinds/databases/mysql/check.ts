/** Finds what the server lacks for a failover and a rejoin. Each host tries its own login at all the others. */
import type { SiteId } from "../../../core/base/ids.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { abortAfter } from "../../../io/deadline.js";
import { DATABASE_SLOW_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import { DatabaseError } from "../error.js";
import { addressOf } from "../hosts.js";
import { isLogElsewhere } from "./binary-log.js";
import {
  differences,
  expiryCautions,
  filterCautions,
  oldTablesCautions,
  readVariables,
  restartCautions,
  restoreCautions,
  schedulerCautions,
  semiSyncCautions,
} from "./cautions.js";
import { strandedEvents } from "./events.js";
import { runningLoginFaults, stoppedLoginFaults } from "./logins.js";
import { missingGrants, requireCopyable, requireSpace } from "./proof.js";
import { requireOneChannel } from "./replica.js";
import { isOn, type Server } from "./server.js";
import { codeOf, isRefusal, type Row, type Session } from "./session.js";
import { readState, type State } from "./state.js";
import { tlsProblems, tlsRemedy } from "./tls.js";

/** Without the last two, a crash can leave the tables, the log and the replicas with different transactions. */
export const SETTINGS: Row = { log_bin: "ON", sync_binlog: "1", innodb_flush_log_at_trx_commit: "1" };
const HAZARDS = [
  [
    "SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.tables WHERE engine = 'MEMORY' AND table_type = 'BASE TABLE'",
    "a replica that restarts empties its MEMORY tables, and must then be copied: run `ALTER TABLE ... ENGINE = InnoDB` for",
  ],
] as const;
/** MySQL's limit for replication. */
const PASSWORD_BYTES_MAX = 32;
/** Listing the tables of a large schema is slow. */
const CHECK_MS = DATABASE_SLOW_QUERY_MS_MAX;

type Add = (message: string, blocks?: boolean | "caution") => void;

/** Whether the server would block the hosts that run tcp checks, which it counts as failed connections. */
export function blocksHosts({ skip_name_resolve, max_connect_errors = "100" }: Row): boolean {
  return !isOn(skip_name_resolve) && Number(max_connect_errors) < 1e9;
}

export function requireDistinct(ours: State, theirs: State, site: SiteId): void {
  if (ours.id !== theirs.id && ours.origin !== theirs.origin) return;
  const [what, remedy] =
    ours.id === theirs.id
      ? [`server_id ${ours.id}`, "change it"]
      : [`server_uuid ${ours.origin}`, "delete auto.cnf"];
  throw new DatabaseError(
    `the server at \`hosts.${site}\` also has ${what}: correct that address, or ${remedy} on the replica and restart it`,
    "database_setup",
  );
}

export async function check(server: Server, reportsDown: boolean, isFirst: boolean): Promise<HostFault[]> {
  const faults: HostFault[] = [];
  const add: Add = (message, blocks = false) =>
    void faults.push({
      code: blocks === "caution" ? "database_caution" : "database_setup",
      message,
      blocks: blocks === true,
    });
  const { config, dialect } = server;
  const signal = abortAfter(CHECK_MS);
  /** Runs `look` at a site; null if that fails. `isUp`: the server is known to run, even if it does not answer. */
  const attempt = async <T>(
    site: SiteId,
    isUp: boolean,
    look: (session: Session) => Promise<T>,
  ): Promise<T | null> => {
    const isOwn = site === server.place.site;
    const session = server.session(isOwn ? undefined : addressOf(config, site));
    let hasAnswered = false;
    try {
      await session.run("DO 0", signal);
      hasAnswered = true;
      return await look(session);
    } catch (error) {
      const { message } = error as Error;
      const unchecked = `the server at site ${site} could not be checked`;
      const grant = isOwn ? "ALL" : dialect.grants.join(", ");
      const remedy = config.tls && tlsRemedy(error, site);
      if (signal.aborted) add(`${unchecked} within ${CHECK_MS / 1000} s: see SHOW PROCESSLIST there`);
      else if (remedy) add(`${message}: ${remedy}`);
      else if (error instanceof DatabaseError) add(message, isOwn);
      else if (isRefusal(error) && /denied|not allowed|blocked/.test(message))
        add(
          `${message}: it needs the password in ${config.secretFile}, and \`GRANT ${grant} ON *.*\``,
          isOwn,
        );
      else if (reportsDown || isUp || hasAnswered || isRefusal(error)) add(`${unchecked}: ${message}`);
      return null;
    } finally {
      session.end();
    }
  };
  try {
    if (Buffer.byteLength(await server.password()) > PASSWORD_BYTES_MAX)
      add(
        `the password in ${config.secretFile} may be too long for replication: use at most ${PASSWORD_BYTES_MAX} bytes`,
      );
    if (!(await server.lacksSeal()))
      await server.requireReadOnlyStart().catch((error: Error) => add(error.message, true));
    const hasDatabase = (await server.contents()) === "database";
    const ours = hasDatabase
      ? await attempt(server.place.site, false, (session) =>
          checkOwn(server, session, add, reportsDown, signal),
        )
      : null;
    const compare = async (site: SiteId, primary: Session): Promise<void> => {
      const failed = (what: string, { message }: Error): [] => {
        add(`${what} could not be compared with site ${site}: ${message}`, "caution");
        return [];
      };
      const own = server.session();
      const follows = ours?.upstream?.site === site;
      const logins = follows
        ? runningLoginFaults(server, own, site, primary, signal)
        : stoppedLoginFaults(server, site, primary, signal);
      faults.push(...(await logins.catch((error: Error) => failed("the logins", error))));
      const found = follows
        ? await differences(server, own, site, primary, signal).catch((error) => failed("this server", error))
        : [];
      own.end();
      for (const caution of found) add(caution, "caution");
    };
    const checkSite = async (site: SiteId, remote: Session): Promise<void> => {
      const theirs = await readState(server, remote, signal);
      if (ours !== null) requireDistinct(ours, theirs, site);
      if (theirs.isWritable && !ours?.isWritable) await compare(site, remote);
      const bytes = await requireCopyable(server, site, remote, signal);
      if (hasDatabase) await requireSpace(server, bytes, signal);
    };
    // Many installations are set up so, and nothing is wrong until a restore, so `status` does not repeat this.
    if (reportsDown && ours !== null && (await isLogElsewhere(server, ours)))
      add(
        `${ours.logFile} is outside \`data\`, so a restore of \`data\` alone leaves GTIDs for rows that are gone: always restore both, or set \`log_bin = binlog\``,
      );
    const isLinked = (site: SiteId): boolean =>
      ours?.upstream
        ? ours.upstream.site === site && ours.upstream.isReceiving
        : (ours?.replicas.length ?? 0) >= server.others.length;
    const others = isFirst ? [] : server.others;
    await Promise.all(
      others.map((site) => attempt(site, isLinked(site), (remote) => checkSite(site, remote))),
    );
  } catch (error) {
    add((error as Error).message, true);
  }
  return faults.sort((one, other) => Number(other.blocks) - Number(one.blocks));
}

async function checkOwn(
  server: Server,
  session: Session,
  add: Add,
  isByHand: boolean,
  signal: AbortSignal,
): Promise<State> {
  const { dialect } = server;
  const variables = await readVariables(session, signal);
  const { version = "" } = variables;
  if (
    version.includes("MariaDB") !== (dialect.name === "MariaDB") ||
    version.localeCompare(dialect.since, "en", { numeric: true }) < 0
  )
    throw new DatabaseError(
      `the server has version ${version}: this kind needs ${dialect.name} ${dialect.since} or later`,
    );
  const required = { ...SETTINGS, ...dialect.settings };
  const lines = Object.entries(required)
    .filter(([name, value]) => variables[name] !== value)
    .map(([name, value]) => `\`${name} = ${name === "log_bin" ? "binlog" : value}\``);
  server.hasSafeSettings = lines.length === 0;
  // Without a log, every position is 0 and every comparison succeeds.
  if (lines.length > 0)
    add(
      `a switch could lose data: add ${lines.join(", ")} to the server's option file, and restart it`,
      /log_bin|gtid_mode/.test(lines.join()),
    );
  if (blocksHosts(variables))
    add(
      "checks that a bad link cuts short add up, until the server blocks their host: set `skip_name_resolve = ON` or `max_connect_errors = 4294967295`",
    );
  const filter = Object.keys(await server.options()).find((name) =>
    /^(binlog|replicate)_(wild_)?(do|ignore)_/.test(name),
  );
  if (filter !== undefined)
    add(`with ${filter}, a replica lacks data: remove it from the server's option file`);
  const { site } = server.place;
  const reached = await server.remote(site, (own) => own.run("DO 0", signal)).catch(codeOf);
  const isFound = await server.isRunning();
  const state = await server.state(signal, session);
  if (!isFound) add("the agent cannot find the server's process, so it could not stop it: set `unit`", true);
  if (reached === "ECONNREFUSED")
    add(
      `the server does not listen at ${server.config.hosts[site]}: correct \`hosts.${site}\`, or its \`bind_address\` and \`port\``,
    );
  requireOneChannel(state);
  const status = state.upstream?.status;
  for (const problem of await tlsProblems(server, variables, status)) add(problem);
  if (state.isWritable) for (const problem of await strandedEvents(server, session, signal)) add(problem);
  for (const caution of [
    ...(await restartCautions(server, required, variables)),
    ...(filter === undefined ? filterCautions(status) : []),
    ...semiSyncCautions(variables),
    ...oldTablesCautions(server),
    // Nothing is wrong until a restore, so `status` does not repeat these.
    ...(isByHand ? await restoreCautions(state, variables) : []),
    // The disk has a warning of its own in `status`.
    ...(isByHand ? expiryCautions(variables) : []),
    ...(state.isWritable ? await schedulerCautions(server, variables) : []),
  ])
    add(caution, "caution");
  if (!state.isWritable && state.upstream?.isReceiving && state.replicas.length > 0)
    add(
      "other servers replicate from this standby, and stop when a rejoin resets its binary log: point them at the address that moves",
      "caution",
    );
  if (state.isWritable && state.upstream !== null && state.upstream.site === undefined)
    add(
      "this primary replicates from a server that is not in `hosts`: end that with STOP REPLICA; RESET REPLICA ALL",
      true,
    );
  if ((await missingGrants(session, ["SUPER", "RELOAD", "PROCESS", "DROP", "SHUTDOWN"], signal)) !== "")
    add(`the agent lacks privileges: run \`GRANT ALL ON *.* TO ${server.config.user}@localhost\``);
  for (const [query, message] of [...dialect.hazards, ...HAZARDS]) {
    const names = await session.column(`${query} LIMIT 5`, signal, CHECK_MS);
    if (names.length > 0) add(`${message} ${names.join(", ")}`);
  }
  return state;
}
