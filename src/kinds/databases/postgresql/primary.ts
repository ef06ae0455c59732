/** The jobs of a server that is, or becomes, the primary. Each resolves with a line for people. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Promote, Sync } from "../contract.js";
import { DatabaseError } from "../error.js";
import { poll } from "../poll.js";
import { freeTimelines, lastTimeline, leaveTimelines, reserveTimelines } from "./history.js";
import { PROMOTING, readPidFile } from "./processes.js";
import { guardArchive } from "./recovery.js";
import { type Server, SIGNAL } from "./server.js";
import {
  DETACHED,
  HOLD,
  IS_DURABLE,
  isSetToWaitFor,
  NO_STANDBY,
  type Settings,
  slotOf,
  standbyNames,
  storeSettings,
} from "./settings.js";
import { createSlots, endSlotSync } from "./slots.js";
import type { Streams } from "./streams.js";
import { hasSavedUnlogged, putUnloggedBack, resetUnlogged } from "./unlogged.js";
import { historyFile, Log } from "./wal.js";

/** A transaction that writes no log would not wait for standbys. */
export const WRITE = "SELECT pg_logical_emit_message(true, 'pointsman', '')";
/** A job that waited for a dead standby would hold up the `sync` that ends the wait. */
const LOCAL_WRITE = `BEGIN; SET LOCAL synchronous_commit = local; ${WRITE}; COMMIT`;
export const NAMES = "SHOW synchronous_standby_names";
/** An operator's pg_ctl looks every 100 ms, and fails if the server has been stopped again by then. */
const PG_CTL_MS = 250;
/** Maximum wait for a start that somebody else began; some never finish. */
const STARTING_MS_MAX = 5000;

/**
 * Commits wait only once the checkpointer has loaded the setting, which it does between checkpoints. The first of the
 * two may have overtaken the reload's signal.
 */
export async function proveWait(server: Server, signal: AbortSignal): Promise<void> {
  await server.sql.runSlow("CHECKPOINT; CHECKPOINT", signal);
}

/** If so, a running server is promoted in place. A restart closes its port, which could start a failover. */
async function isNextTimelineFree(server: Server, signal: AbortSignal): Promise<boolean> {
  const next = historyFile((await Log.open(server, signal)).timeline + 1);
  const isFree = `pg_is_in_recovery() AND (pg_stat_file('${next}', true)).size IS NULL`;
  const answers = server.others.map((site) =>
    server
      .remote(server.address(site), (session) => session.run(`SELECT ${isFree}`, signal, 1000))
      .catch(() => ""),
  );
  const isFreeEverywhere = (await Promise.all(answers)).every((answer) => answer === "t");
  signal.throwIfAborted();
  return isFreeEverywhere;
}

/** Starts it read-only, unless it writes a timeline above `last`. One that accepts no connection is promoted. */
async function prepareFork(
  server: Server,
  last: number,
  settings: Settings,
  signal: AbortSignal,
): Promise<void> {
  if (!(await server.isStartingReadOnly())) await server.settle(signal);
  await leaveTimelines(server, last, signal);
  if ((await server.role(signal)) !== null) return;
  await server.halt(0, signal);
  await freeTimelines(server, signal);
  await storeSettings(server, settings);
  await server.startReadOnly(signal).catch(async (error: Error) => {
    const pid = await server.postmaster();
    if (pid === null) throw error;
    await poll(async () => (await server.staysReadOnly()) || (await server.postmaster()) === null, signal);
    await reserveTimelines(server, last, signal);
    await server.write(SIGNAL, PROMOTING);
    await server.write("promote", "");
    process.kill(pid, "SIGUSR1");
    await poll(
      async () => (await server.role(signal)) === "primary" || (await server.postmaster()) === null,
      signal,
    );
  });
}

/** Lets an operator's start command report its success, before the server is stopped again. */
async function letStartFinish(server: Server, signal: AbortSignal): Promise<void> {
  if (server.config.unit !== null) return server.unitStarted(signal);
  if ((await server.postmaster()) === null) return;
  const hasStarted = async (): Promise<boolean> =>
    (await readPidFile(server)).status !== "starting" || (await server.postmaster()) === null;
  await poll(hasStarted, signal, STARTING_MS_MAX);
  await sleep(PG_CTL_MS, null, { signal });
}

export async function promote(server: Server, job: Promote, signal: AbortSignal): Promise<string> {
  await server.requireDatabase();
  const { sql } = server;
  const holdCommits = job.holdCommits || !(await isSetToWaitFor(server, job.synced ?? []));
  const settings = { ...DETACHED, ...(holdCommits ? { synchronous_standby_names: HOLD } : {}) };
  const abandoned = await lastTimeline(server, job.abandons);
  // The steps below end a server that does not answer yet.
  if ((await server.role(signal)) === null) await letStartFinish(server, signal);
  if (abandoned > 0) await prepareFork(server, abandoned, settings, signal);
  // A former primary that was started read-only may never accept connections.
  else if (
    (await server.role(signal)) === null &&
    (await server.isStartingReadOnly()) &&
    (await server.wasPrimary())
  )
    await server.halt(0, signal);
  const role = await server.settle(signal);
  // Without slots a rejoin may need a copy, which is no reason to stay down.
  const keepLog = (): Promise<void> => createSlots(sql, server.others, signal).catch(() => {});
  let remark = "";
  if (
    role !== "primary" &&
    abandoned === 0 &&
    (await server.wasPrimary()) &&
    (role === null ||
      ((await sql.run("SHOW primary_conninfo", signal)) === "" &&
        ((await hasSavedUnlogged(server, signal)) || !(await isNextTimelineFree(server, signal)))))
  ) {
    // It resumes its own timeline: the next number may have been taken by a promotion that nobody saw.
    if (role !== null) {
      await letStartFinish(server, signal);
      await server.halt(1000, signal);
    }
    remark = await putUnloggedBack(server, signal);
    signal.throwIfAborted();
    await storeSettings(server, settings);
    await server.write(SIGNAL, null);
    await server.launch(signal);
  } else if (role !== "primary") {
    if (role === null) {
      await storeSettings(server, settings);
      await server.startReadOnly(signal, Infinity);
    }
    const wasHeld = (await sql.run(NAMES, signal)) === HOLD;
    await server.apply(settings, signal);
    if (holdCommits && !wasHeld) await proveWait(server, signal);
    await reserveTimelines(server, abandoned, signal);
    await Promise.all([server.write(SIGNAL, PROMOTING), keepLog(), endSlotSync(sql, signal)]);
    await sql.run("SELECT pg_promote(false) WHERE pg_is_in_recovery()", signal);
    await poll(() => server.wake(signal).then(() => sql.holds("NOT pg_is_in_recovery()", signal)), signal);
  }
  // A restart after a backend's crash uses the loaded settings.
  await server.apply(DETACHED, signal);
  await Promise.all([server.seal(true), keepLog(), resetUnlogged(server, true).catch(() => {})]);
  return role === "primary" ? "PostgreSQL is writable already" : `PostgreSQL is writable${remark}`;
}

export async function sync(
  server: Server,
  streams: Streams,
  { sites, awaitsStandby }: Sync,
  signal: AbortSignal,
): Promise<string> {
  const { sql } = server;
  if ((await server.role(signal)) !== "primary")
    throw new DatabaseError("PostgreSQL does not answer as a primary");
  for (const site of sites) server.address(site);
  const { impostors } = sites.length === 0 ? {} : await streams.read(signal);
  const impostor = impostors?.find(({ site }) => sites.includes(site));
  if (impostor !== undefined)
    throw new DatabaseError(
      `another server would confirm commits for site ${impostor.site}: give the one at ${impostor.address} its own application_name and primary_slot_name`,
    );
  const names = awaitsStandby ? NO_STANDBY : standbyNames(sites);
  if (names !== "" && !(await sql.holds(IS_DURABLE, signal)))
    throw new DatabaseError(
      "`loss: none` needs `synchronous_commit = on` and `fsync = on` in postgresql.conf",
      "database_setup",
    );
  const before = await sql.run(NAMES, signal);
  server.isWaitProven = names !== "" && (before === HOLD || (before !== "" && server.isWaitProven));
  // No commit can be released during the checkpoints below, so the long one comes before they begin to wait.
  if (names !== "" && before === "") await sql.runSlow("CHECKPOINT", signal);
  await server.apply({ synchronous_standby_names: names }, signal);
  if (names === "") {
    // It returns once the checkpointer has released the commits.
    await sql.runSlow(WRITE, signal);
    return "commits wait for no other site";
  }
  if (!server.isWaitProven) await proveWait(server, signal);
  server.isWaitProven = true;
  // A sender that has not loaded the setting could still release commits for a site that is no longer listed.
  const isListed = `lower(application_name) = ANY ('{${sites.map(slotOf).join()}}')`;
  const isLoaded = `NOT EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming' AND replay_lsn <= sent_lsn AND (sync_priority > 0) <> (${isListed}))`;
  if (!(await poll(() => sql.holds(isLoaded, signal), signal, 3000)))
    throw new DatabaseError("a WAL sender has not loaded synchronous_standby_names yet");
  // Waiting commits are only looked at when a standby replies, so give it something to reply to.
  await sql.run(LOCAL_WRITE, signal);
  return `commits wait for ${sites.join(" and ") || "a standby"}`;
}

export async function verify(server: Server, signal: AbortSignal): Promise<string> {
  if ((await server.role(signal)) !== "primary")
    throw new DatabaseError("PostgreSQL does not answer as a primary");
  if ((await server.sql.run(NAMES, signal)) === HOLD)
    throw new DatabaseError("PostgreSQL still holds its commits");
  const locally = (why: string): Promise<string> =>
    server.sql.run(LOCAL_WRITE, signal).then(() => `a test write was committed locally${why}`);
  const host = server.place.addresses[0]?.split("/")[0];
  if (host === undefined) return locally("");
  const started = "SELECT extract(epoch FROM pg_postmaster_start_time())";
  const address = { host, port: Number(await server.sql.run("SHOW port", signal)) };
  return server.remote(address, async (session) => {
    const answer = await session.run(started, signal).catch((error: Error) => error);
    if (answer instanceof Error) {
      if (!(await server.isListening(address, signal))) throw answer;
      return locally(
        `, because the server answers at ${host} but refuses the login of ${server.config.user} there`,
      );
    }
    if (answer !== (await server.sql.run(started, signal)))
      throw new DatabaseError(`another PostgreSQL server answers at ${host}`);
    await session.run(LOCAL_WRITE, signal);
    return `a test write through ${host} was committed`;
  });
}

/** Only a running primary loses standby.signal: any other server would become a second primary. */
export async function release(server: Server, signal: AbortSignal): Promise<string> {
  if ((await server.contents()) !== "database") return "there is no database";
  const role = await server.role(signal);
  if ((await server.text(SIGNAL)) === "") await guardArchive(server, false);
  const settings = { synchronous_standby_names: "" };
  await (role === null ? storeSettings(server, settings) : server.apply(settings, signal));
  if (role !== "primary") return "PostgreSQL stays read-only";
  if (await guardArchive(server, false)) await server.sql.run("SELECT pg_reload_conf()", signal);
  await server.write(SIGNAL, null);
  return "commits wait for no other site, and PostgreSQL starts writable";
}
