/** Makes this server a replica of the source: compare, keep what only it has, rebuild if need be, and follow. */
import { createHash } from "node:crypto";
import { stat } from "node:fs/promises";
import { basename } from "node:path";
import type { Rejoin } from "../contract.js";
import type { Report } from "../driver.js";
import { DatabaseError } from "../error.js";
import { Kept } from "../kept.js";
import { poll } from "../poll.js";
import { filesBeyond, hasReusedGtids } from "./binary-log.js";
import { requireDistinct } from "./check.js";
import { copy } from "./copy.js";
import type { Surplus } from "./dialect.js";
import { FORGOTTEN, forget, forgetErrant } from "./errant.js";
import { count, isComparable, isWithin, surplus } from "./gtids.js";
import { lacksOwn } from "./history.js";
import { removeOld } from "./old-data.js";
import {
  applyAll,
  follow,
  followedSite,
  type LinkOutcome,
  requireOneChannel,
  stopReplica,
} from "./replica.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { readState, type State } from "./state.js";

/** A new source opens a moment after the log has named it. */
const OPEN_MS = 1000;

function idOf(...parts: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 12);
}

export class Rejoining {
  readonly #server: Server;
  readonly #source: Session;
  readonly #job: Rejoin;
  readonly #signal: AbortSignal;
  readonly #report: Report;
  readonly #kept: Kept;

  constructor(server: Server, source: Session, job: Rejoin, signal: AbortSignal, report: Report) {
    this.#server = server;
    this.#source = source;
    this.#job = job;
    this.#signal = signal;
    this.#report = report;
    this.#kept = new Kept(server.place);
  }

  async run(): Promise<string> {
    const how = await this.#join();
    await removeOld(this.#server);
    if ((await this.#kept.last())?.isWaiting) await this.#kept.record(null);
    return `${this.#server.dialect.name} follows site ${this.#job.from}${how}`;
  }

  async #join(): Promise<string> {
    const [server, signal, { from }] = [this.#server, this.#signal, this.#job];
    if ((await server.contents()) !== "database") return this.#copy();
    const wasRunning = await server.isRunning();
    const before = await server.start(signal).catch(async (error: DatabaseError) => {
      if (signal.aborted || error.code !== "database_failed" || (await server.isRunning())) throw error;
      return null;
    });
    if (before !== null && (await forgetErrant(server, signal))) return this.#joinAfterReset();
    const theirs = await this.#readSource();
    if (before === null) return this.#replace(null);
    requireDistinct(before, theirs, from);
    requireOneChannel(before);
    await server.stop(0, signal);
    const [readOnly, mark] = [await server.start(signal), await server.mark()];
    const { upstream } = readOnly;
    const hasGap = mark.source?.site === from && lacksOwn(readOnly, mark, theirs);
    // A server that has just started shows its old position, and a running receiver, until the source refuses it.
    if (wasRunning && !hasGap && followedSite(readOnly, mark) === from) return "";
    // What it has received from an earlier source may exist nowhere else.
    if (upstream !== null && !isWithin(upstream.received, (await this.#readSource()).executed))
      await applyAll(server, signal);
    await stopReplica(server, false, signal);

    const state = await server.state(signal);
    const { executed, origin } = state;
    const known = (await this.#readSource()).executed;
    const status = upstream?.status ?? {};
    const isNewReplica =
      executed === "" && (upstream?.site === from || status["Source_Server_Id"] === theirs.id);
    const hasReused = await hasReusedGtids(server, state, known, signal);
    const isRelated =
      !hasGap && hasReused !== true && (isNewReplica || isComparable(executed, known, origin));
    if (isRelated && isWithin(executed, known)) {
      const isPaused =
        !upstream?.isApplying && status["Replica_IO_Running"] !== "No" && status["Last_SQL_Errno"] === "0";
      const outcome = await this.#follow(isPaused);
      if (outcome === "diverged") return this.#replace(executed);
      return outcome === "following" ? "" : this.#copy();
    }
    if (isRelated && (await forget(server, { executed: known }, signal))) return this.#joinAfterReset();
    await stopReplica(server, true, signal);
    // An older copy has nothing of its own, but as a replica it would skip the transactions that it has forgotten.
    const isOlderCopy = hasReused === false && executed !== "" && isWithin(executed, known);
    if (isOlderCopy && !(await this.#kept.last())?.isWaiting) return this.#copy();
    const files = isRelated ? await filesBeyond(server, known, signal) : [];
    return files.length === 0
      ? this.#replace(executed)
      : this.#discard({ ranges: surplus(executed, known), files });
  }

  async #joinAfterReset(): Promise<string> {
    return (await this.#join()) || `, after ${FORGOTTEN}`;
  }

  /** A read-only source may be a restored one that is about to be refused, so nothing is compared with it. */
  async #readSource(): Promise<State> {
    let state: State | undefined;
    const isOpen = async (): Promise<boolean> => {
      state = await readState(this.#server, this.#source, this.#signal);
      return state.isWritable;
    };
    if ((await poll(isOpen, this.#signal, OPEN_MS)) && state !== undefined) return state;
    throw new DatabaseError(`the server at site ${this.#job.from} is read-only`);
  }

  async #discard(found: Surplus): Promise<string> {
    const [server, signal, { dialect }] = [this.#server, this.#signal, this.#server];
    const { ranges, files } = found;
    // After a rebuild the same GTIDs can be used again, but in a new file.
    const { ino, birthtimeMs } = await stat(files[0] ?? "");
    const [id, transactions] = [idOf(ranges, ino, birthtimeMs), count(ranges)];
    const note = `Transactions that only this site had: ${transactions}. To list them:\n${dialect.lister(ranges)} ${files.map((file) => basename(file)).join(" ")}`;
    const keptIn = await this.#kept.copy(id, files, note, signal);
    await this.#kept.requireConsent({ id, transactions, keptIn }, this.#job);
    // A source that has lost what it sent was restored, perhaps from a dump: equal GTIDs no longer mean equal rows.
    const { source } = await server.mark();
    const isRestored =
      source?.site === this.#job.from && ranges.some(({ origin }) => origin === source.origin);
    if (dialect.undo === undefined || isRestored) return this.#copy();
    this.#report("undoing what only this site has");
    const failure = await dialect.undo(server, found, signal).catch((error: Error) => error);
    if (failure instanceof Error) return `${await this.#copy()} (no flashback: ${failure.message})`;
    await server.setMark({ role: "replica" });
    return (await this.#follow()) === "following" ? ", after a flashback" : this.#copy();
  }

  /** Nothing can be counted, so the whole directory is kept. `executed` is null if the server does not start. */
  async #replace(executed: string | null): Promise<string> {
    const [server, kept] = [this.#server, this.#kept];
    const { ino, birthtimeMs } = await stat(server.path("mysql"));
    const found = { id: idOf(executed ?? this.#job.epoch, ino, birthtimeMs), transactions: null };
    await kept.requireConsent({ ...found, keptIn: server.path() }, this.#job).catch((error: Error) => {
      if (executed === null)
        error.message = `${server.dialect.name} does not start (see its error log); ${error.message}`;
      throw error;
    });
    return this.#copy(async () => {
      const keptIn = await kept.keepDirectory(server, found.id, await server.dataFiles(), this.#signal);
      await kept.record({ ...found, keptIn, isWaiting: false });
    });
  }

  async #copy(keep?: () => Promise<void>): Promise<string> {
    const { from } = this.#job;
    await this.#readSource();
    await copy(this.#server, { from, source: this.#source, report: this.#report, keep }, this.#signal);
    if ((await this.#follow()) === "following") return ", after a copy";
    throw new DatabaseError(
      `site ${from} purged its binary log during the copy: raise binlog_expire_logs_seconds there`,
    );
  }

  async #follow(isPaused = false): Promise<LinkOutcome> {
    const theirs = await this.#readSource();
    return follow(
      this.#server,
      { site: this.#job.from, isEncrypted: this.#source.isEncrypted, isPaused },
      theirs,
      this.#signal,
    );
  }
}
