/** Finds what the server lacks for a failover and a rejoin. Each host tries its own logins at all the others. */

import { stat } from "node:fs/promises";
import { join } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { abortAfter } from "../../../io/deadline.js";
import { exists } from "../../../io/files.js";
import { nullIfMissing } from "../directory.js";
import { Kept, usedBytes } from "../kept.js";
import { checkDirections, checkTls, tlsRemedy } from "./check-tls.js";
import { differences, differencesWhileStopped } from "./drift.js";
import { OLD } from "./old-data.js";
import { OwnFiles } from "./own-files.js";
import { readPidFile } from "./processes.js";
import { proveCopy } from "./proof.js";
import { HAS_TARGET, recoveryProblems } from "./recovery.js";
import { LIMITS, SETTINGS, unmetAddresses, unmetGrants, unmetSettings } from "./requirements.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { type Settings, slotOf } from "./settings.js";
import { checkSlots } from "./slot-check.js";
import { unloggedFaults } from "./unlogged.js";

const PROOF_MS = 60_000;
const SLOW_PROOF_MS = 3000;
/** A copy has had time to start and follow by then. */
const OLD_DATA_MS = 3_600_000;

interface Proof {
  readonly problem: string | null;
  readonly untilMs: number;
}

/** What `checkCopy` has found about each site, where that took too long to repeat in every check. */
const slowProofs = new WeakMap<Server, Map<SiteId, Proof>>();

/** `caution`: the finding may be intended, so monitoring ignores it. */
export type Add = (message: string, blocks?: boolean | "caution") => void;

/** `sql`: a connection that no job can hold up. */
export async function check(
  server: Server,
  sql: Session,
  isSynchronous: boolean | null,
  isFirst = false,
): Promise<HostFault[]> {
  const faults: HostFault[] = [];
  const add: Add = (message, blocks = false) => {
    if (!faults.some((one) => one.message === message))
      faults.push({
        code: blocks === "caution" ? "database_caution" : "database_setup",
        message,
        blocks: blocks === true,
      });
  };
  const unchecked =
    (what: string) =>
    (error: Error): void =>
      add(`${what} could not be checked: ${error.message}`);
  // The witnesses know from the readings which servers are down, but `agent check` has no readings.
  const reportsDown = isSynchronous === null;
  const signal = abortAfter(15_000);
  try {
    await checkFiles(server, add);
    await checkEntries(server, add, signal).catch(unchecked("the database's files"));
    const ask = (): Promise<Settings> => sql.run(SETTINGS).then(JSON.parse);
    const settings = await ask()
      .catch(ask)
      .catch(async (error: Error) => {
        const { name } = await server.owner();
        if (
          (await server.isListening(await readPidFile(server), signal)) &&
          (await server.postmaster()) !== null
        )
          await ask().catch(() =>
            add(
              `the agent cannot log in as superuser ${name} (${error.message}): begin pg_hba.conf with \`local postgres ${name} peer\`, and reload`,
              true,
            ),
          );
        else if ((await readPidFile(server)).status === "standby")
          add(`hot_standby is off: ${server.howToSet("hot_standby", "on")}, and restart`, true);
        else if (reportsDown && (await server.contents()) !== "empty") unchecked("the settings")(error);
        return null;
      });
    if (settings !== null) {
      checkSettings(server, settings, isSynchronous === true, add);
      await checkCatalog(server, sql, isSynchronous === true, add).catch(unchecked("the roles and settings"));
      await checkSlots(server, sql, settings, add).catch(unchecked("the replication slots"));
      await unloggedFaults(server, server.isUnderPatroni, server.place.intended ?? [], sql).then(
        (found) => faults.push(...found),
        unchecked("unlogged tables"),
      );
    }
    await checkTls(server, settings, add).catch(unchecked("TLS"));
    const checkSite = async (site: SiteId): Promise<void> => {
      const login = await checkLogin(server, site, settings, add, signal);
      if (login === "works") return checkCopy(server, site, add);
      const streams = `EXISTS (SELECT FROM pg_stat_replication WHERE ${server.streamName} = '${slotOf(site)}')`;
      if (
        login === "unanswered" &&
        (reportsDown || signal.aborted || (settings !== null && (await sql.holds(streams))))
      )
        add(
          `the login at site ${site} could not be checked, because ${server.config.hosts[site]} does not answer: if that server is running, correct \`hosts.${site}\` or the firewall`,
        );
    };
    const compared = async (): Promise<HostFault[]> => {
      if (settings !== null)
        return differences(server, !isFirst && settings["in_hot_standby"] === "on", signal);
      return isFirst ? [] : differencesWhileStopped(server, signal);
    };
    const [found] = await Promise.all([
      compared(),
      ...(isFirst ? [] : server.others).map((site) => checkSite(site).catch(unchecked(`site ${site}`))),
    ]);
    faults.push(...found);
  } catch (error) {
    add((error as Error).message, true);
  }
  return faults.sort((one, other) => Number(other.blocks) - Number(one.blocks));
}

async function passFileOf(server: Server): Promise<string> {
  return server.config.passFile ?? join((await server.owner()).home, ".pgpass");
}

async function checkFiles(server: Server, add: Add): Promise<void> {
  const { name, uid } = await server.owner();
  await server.contents();
  const version = await server.version();
  if (version !== "" && Number(version) < 15)
    throw new Error(`the database has version ${version}: upgrade it to PostgreSQL 15 or later`);
  for (const program of ["psql", "pg_ctl", "pg_isready"]) await server.program(program);
  for (const program of ["pg_controldata", "pg_waldump", "pg_rewind", "pg_basebackup"])
    await server.program(program).catch((error: Error) => add(error.message));
  const passFile = await passFileOf(server);
  const found = await stat(passFile).catch(() => null);
  if (found !== null && (found.uid !== uid || (found.mode & 0o077) !== 0))
    add(`PostgreSQL cannot use ${passFile}: run \`chown ${name} ${passFile}; chmod 600 ${passFile}\``);
}

async function checkEntries(server: Server, add: Add, signal: AbortSignal): Promise<void> {
  if ((await server.contents()) === "database") {
    const { name } = await server.owner();
    const script =
      'find "$0/" -ignore_readdir_race -maxdepth 2 -path "$0/pg_wal" -prune -o -name "pgsql_tmp*" -prune -o ! -readable -type d,f -print -quit';
    const entry = await server.shell("listing the files", script, [], { signal });
    if (entry !== "" && (await exists(entry)))
      add(
        `${name} cannot read ${entry}, so this database cannot be copied or rewound: move it away, or run \`chown -R ${name} ${entry}\``,
      );
    const obstacle = entry === "" ? await new OwnFiles(server).rewindObstacle() : null;
    if (obstacle !== null) add(obstacle, "caution");
    // Patroni rewrites the recovery settings at every start.
    if (!server.isUnderPatroni && !(await server.isRestoring()))
      for (const problem of await recoveryProblems(server, await server.isSealed())) add(problem);
  }
  const old = await stat(server.path(OLD)).catch(nullIfMissing);
  if (old !== null && Date.now() - old.mtimeMs > OLD_DATA_MS)
    add(`${server.path(OLD)} has the database that a copy replaced: delete it once this server works`);
  const { directory } = new Kept(server.place);
  if ((await exists(directory)) && (await usedBytes([directory], signal)) > 2 ** 31)
    add(`rejoins have kept more than 2 GB in ${directory}: delete what you no longer need`);
}

function checkSettings(server: Server, settings: Settings, isSynchronous: boolean, add: Add): void {
  const unmet = [...unmetAddresses(server, settings), ...unmetSettings(server, settings, isSynchronous)];
  for (const { name, wanted, harm, takes } of unmet)
    add(
      `${name} is ${settings[name] || "empty"}, so ${harm}: ${server.howToSet(name, wanted)}, and ${takes}`,
    );
}

async function checkCatalog(server: Server, sql: Session, isSynchronous: boolean, add: Add): Promise<void> {
  await checkRole(server.config.user, sql, add);
  const texts = async (select: string): Promise<string[]> =>
    (await sql.rows<{ text: string }>(select)).map(({ text }) => text);
  const place = "sourcefile || ' line ' || sourceline AS text FROM pg_file_settings";
  for (const line of await texts(
    `${place} WHERE name = 'synchronous_standby_names' AND setting !~ '^$|pointsman_' AND ${!server.isUnderPatroni}`,
  ))
    add(
      `${line} sets synchronous_standby_names, which the agent overrides according to \`data.loss\`: remove that line`,
    );
  for (const name of await texts(
    "name AS text FROM pg_settings WHERE source = 'command line' AND name ~ '^primary_|^synchronous_standby_names'",
  ))
    add(
      `${name} is set on PostgreSQL's command line, where the agent cannot change it: remove it there, and restart`,
      true,
    );
  if ((await sql.holds(`pg_is_in_recovery() AND ${HAS_TARGET}`)) && !(await server.isRestoring()))
    add(
      "this standby was started with a recovery target, where it will stop or promote itself: remove the recovery_target settings, and restart",
    );
  if (!isSynchronous) return;
  const owners = `CASE WHEN setrole = 0 THEN 'ALL' ELSE setrole::regrole::text END || coalesce(' IN DATABASE ' || quote_ident(datname), '') AS text
    FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase WHERE setconfig::text ~* 'synchronous_commit=(of|local|remote_write|f|n|0)'`;
  for (const owner of await texts(owners))
    add(
      `some commits do not wait for the standby, despite \`loss: none\`: run \`ALTER ROLE ${owner} RESET synchronous_commit\``,
    );
}

async function checkRole(user: string, session: Session, add: Add): Promise<void> {
  for (const { what, sql } of await unmetGrants(user, session, "..."))
    add(`role ${user} ${what}: on the primary, in database postgres, run \`${sql}\``);
}

async function checkLogin(
  server: Server,
  site: SiteId,
  ours: Settings | null,
  add: Add,
  signal: AbortSignal,
): Promise<"works" | "refused" | "unanswered"> {
  const [address, { user }] = [server.address(site), server.config];
  const logIn = async (): Promise<void> => {
    await server.remote(address, async (session) => {
      const theirs: Settings = JSON.parse(await session.run(SETTINGS, signal));
      await checkDirections(server, site, session, add);
      if (ours === null) return checkRole(user, session, add);
      // A primary is the first to lower a limit, and its rejoin would raise it again.
      if (ours["in_hot_standby"] !== "on" && !server.isUnderPatroni) return;
      for (const name of LIMITS.filter((one) => Number(ours[one]) < Number(theirs[one])))
        add(
          `${name} is ${ours[name]}, too low for a standby of site ${site}: ${server.howToSet(name, theirs[name])}, and restart`,
        );
    });
    await server.proveReplicationLogin(site, signal);
  };
  // The other server may just have been starting.
  const error = await logIn().catch(async () =>
    (await server.isListening(address, signal)) ? logIn().catch((again: Error) => again) : null,
  );
  if (error === undefined) return "works";
  if (error === null || signal.aborted) return "unanswered";
  const client = /pg_hba\.conf.*?([\da-f]*[.:][\da-f.:]*[.:][\da-f]+)/.exec(error.message)?.[1];
  const remedy = tlsRemedy(server, site, error);
  const [type, method] = "sslcert" in server.security ? ["hostssl", "cert"] : ["host", "scram-sha-256"];
  if (remedy !== null) add(`${user} cannot log in at site ${site} (${error.message}): ${remedy}`);
  else if (client !== undefined)
    add(
      `site ${site} refuses this host: add \`${type} postgres,replication ${user} ${client}/${client.includes(":") ? 128 : 32} ${method}\` to pg_hba.conf there, and reload`,
    );
  else
    add(
      `${user} cannot log in at site ${site} (${error.message})${/passw/i.test(error.message) ? `: add \`*:*:*:${user}:PASSWORD\` to ${await passFileOf(server)}` : ""}`,
    );
  return "refused";
}

async function checkCopy(server: Server, site: SiteId, add: Add): Promise<void> {
  const startMs = performance.now();
  const proofs = slowProofs.get(server) ?? new Map<SiteId, Proof>();
  slowProofs.set(server, proofs);
  let proof = proofs.get(site);
  if (proof === undefined || startMs > proof.untilMs) {
    const signal = abortAfter(PROOF_MS);
    const problem = await server
      .remote(server.address(site), (session) => proveCopy(server, site, session, signal))
      .then(
        () => null,
        (error: Error) =>
          signal.aborted ? `its files could not be checked within ${PROOF_MS / 1000} s` : error.message,
      );
    const tookMs = performance.now() - startMs;
    proof = { problem, untilMs: startMs + 30 * tookMs };
    // A database with very many files must not be kept busy with this.
    if (tookMs > SLOW_PROOF_MS) proofs.set(site, proof);
  }
  if (proof.problem !== null) add(`a rejoin from site ${site} may fail: ${proof.problem}`);
}
