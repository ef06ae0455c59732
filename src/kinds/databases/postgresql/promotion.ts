/** The `promote` job: bring the server to rest, gather the facts for `decidePromotion`, and act on its decision. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Promote } from "../contract.js";
import { poll } from "../poll.js";
import { freeTimelines, lastTimeline, leaveTimelines, reserveTimelines } from "./history.js";
import { NAMES, proveWait } from "./primary.js";
import { PROMOTING, readPidFile } from "./processes.js";
import { type CostlyFacts, decidePromotion, type PromotionFacts } from "./promotion-decision.js";
import { type Server, SIGNAL } from "./server.js";
import { DETACHED, HOLD, isSetToWaitFor, type Settings, storeSettings } from "./settings.js";
import { createSlots, endSlotSync } from "./slots.js";
import { hasSavedUnlogged, putUnloggedBack, resetUnlogged } from "./unlogged.js";
import { historyFile, Log } from "./wal.js";

/** An operator's pg_ctl looks every 100 ms, and fails if the server has been stopped again by then. */
const PG_CTL_MS = 250;
/** Maximum wait for a start that somebody else began; some never finish. */
const STARTING_MS_MAX = 5000;

/** What the job asks for. */
interface Order {
  readonly holdCommits: boolean;
  /** The settings with which the server becomes writable. */
  readonly settings: Settings;
  /** The highest timeline that it abandons; 0: none. */
  readonly abandoned: number;
}

/** Resolves with a line for people. */
export async function promote(server: Server, job: Promote, signal: AbortSignal): Promise<string> {
  await server.requireDatabase();
  const holdCommits = job.holdCommits || !(await isSetToWaitFor(server, job.synced ?? []));
  const order: Order = {
    holdCommits,
    settings: { ...DETACHED, ...(holdCommits ? { synchronous_standby_names: HOLD } : {}) },
    abandoned: await lastTimeline(server, job.abandons),
  };
  const role = await bringToRest(server, order, signal);

  let facts: PromotionFacts = { role, abandonsTimelines: order.abandoned > 0 };
  let decision = decidePromotion(facts);
  while (decision.kind === "ask") {
    facts = { ...facts, [decision.fact]: await GATHER[decision.fact](server, signal) };
    decision = decidePromotion(facts);
  }

  let message = "PostgreSQL is writable already";
  if (decision.kind === "resume") {
    const remark = await resume(server, role, order, signal);
    message = `PostgreSQL is writable${remark} (same timeline: ${decision.reason})`;
  } else if (decision.kind === "promote") {
    await endRecovery(server, role, order, signal);
    message = `PostgreSQL is writable (new timeline: ${decision.reason})`;
  }
  // A restart after a backend's crash uses the loaded settings.
  await server.apply(DETACHED, signal);
  await Promise.all([
    server.seal(true),
    keepLog(server, signal),
    resetUnlogged(server, true).catch(() => {}),
  ]);
  return message;
}

/** Afterwards the server either answers, or has no process left. */
async function bringToRest(
  server: Server,
  { abandoned, settings }: Order,
  signal: AbortSignal,
): Promise<PromotionFacts["role"]> {
  // The steps below end a server that does not answer yet.
  if ((await server.role(signal)) === null) await letStartFinish(server, signal);
  if (abandoned > 0) await prepareFork(server, abandoned, settings, signal);
  else if (await mayNeverAnswer(server, signal)) await server.halt(0, signal);
  return (await server.settle(signal)) ?? "stopped";
}

/** A former primary that was started read-only may never accept connections. */
async function mayNeverAnswer(server: Server, signal: AbortSignal): Promise<boolean> {
  if ((await server.role(signal)) !== null) return false;
  return (await server.isStartingReadOnly()) && (await server.wasPrimary());
}

/**
 * Starts the server read-only, unless it already writes a timeline above `last`. If it then accepts no connection, it
 * is promoted by a signal.
 */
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

const GATHER: {
  readonly [Fact in keyof CostlyFacts]: (server: Server, signal: AbortSignal) => Promise<CostlyFacts[Fact]>;
} = {
  wasPrimary: (server) => server.wasPrimary(),
  hasUpstream: async ({ sql }, signal) => (await sql.run("SHOW primary_conninfo", signal)) !== "",
  hasSavedUnlogged,
  isNextTimelineFree,
};

async function isNextTimelineFree(server: Server, signal: AbortSignal): Promise<boolean | "unknown"> {
  const next = historyFile((await Log.open(server, signal)).timeline + 1);
  const isFree = `pg_is_in_recovery() AND (pg_stat_file('${next}', true)).size IS NULL`;
  const answers = await Promise.all(
    server.others.map((site) =>
      server
        .remote(server.address(site), (session) => session.run(`SELECT ${isFree}`, signal, 1000))
        .catch(() => "unknown"),
    ),
  );
  signal.throwIfAborted();
  if (answers.includes("f")) return false;
  return answers.every((answer) => answer === "t") ? true : "unknown";
}

/** Resolves with a remark about unlogged tables, which may be empty. */
async function resume(
  server: Server,
  role: PromotionFacts["role"],
  { settings }: Order,
  signal: AbortSignal,
): Promise<string> {
  if (role !== "stopped") {
    await letStartFinish(server, signal);
    await server.halt(1000, signal);
  }
  const remark = await putUnloggedBack(server, signal);
  signal.throwIfAborted();
  await storeSettings(server, settings);
  await server.write(SIGNAL, null);
  await server.launch(signal);
  return remark;
}

async function endRecovery(
  server: Server,
  role: PromotionFacts["role"],
  { holdCommits, settings, abandoned }: Order,
  signal: AbortSignal,
): Promise<void> {
  const { sql } = server;
  if (role === "stopped") {
    await storeSettings(server, settings);
    await server.startReadOnly(signal, Infinity);
  }
  const wasHeld = (await sql.run(NAMES, signal)) === HOLD;
  await server.apply(settings, signal);
  if (holdCommits && !wasHeld) await proveWait(server, signal);
  await reserveTimelines(server, abandoned, signal);
  await Promise.all([server.write(SIGNAL, PROMOTING), keepLog(server, signal), endSlotSync(sql, signal)]);
  await sql.run("SELECT pg_promote(false) WHERE pg_is_in_recovery()", signal);
  await poll(() => server.wake(signal).then(() => sql.holds("NOT pg_is_in_recovery()", signal)), signal);
}

/** Without slots a rejoin may need a copy, which is no reason to stay down. */
function keepLog(server: Server, signal: AbortSignal): Promise<void> {
  return createSlots(server.sql, server.others, signal).catch(() => {});
}
