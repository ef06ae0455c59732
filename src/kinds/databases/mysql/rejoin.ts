/** Makes this server a replica of the source: compare, keep what only it has, rebuild if need be, and follow. */

import { createHash } from "node:crypto";
import { stat } from "node:fs/promises";
import { basename } from "node:path";
import { tablesOf } from "../changed-rows.js";
import type { Rejoin } from "../contract.js";
import type { Report } from "../driver.js";
import { DatabaseError } from "../error.js";
import { Kept } from "../kept.js";
import { poll } from "../poll.js";
import { countShared, filesBeyond, hasReusedGtids } from "./binary-log.js";
import { changedRows } from "./changed-rows.js";
import { requireDistinct } from "./check.js";
import { copy, markRebuilt } from "./copy.js";
import type { Surplus } from "./dialect.js";
import { FORGOTTEN, forget, forgetErrant } from "./errant.js";
import { count, isComparable, isWithin, surplus } from "./gtids.js";
import { lacksOwn } from "./history.js";
import { removeOld } from "./old-data.js";
import { type Comparison, decideRejoin, type RejoinFacts } from "./rejoin-decision.js";
import {
  applyAll,
  follow,
  followedSite,
  type LinkOutcome,
  requireOneChannel,
  stopReplica,
} from "./replica.js";
import type { Mark, Server } from "./server.js";
import type { Session } from "./session.js";
import { readState, type State } from "./state.js";

/** A new source opens a moment after the log has named it. */
const OPEN_MS = 1000;

/** A comparison, with the details that the actions need. */
interface Compared extends Comparison, Surplus {
  readonly executed: string;
  /** The source's GTIDs. */
  readonly known: string;
  /** An operator has stopped the applier. */
  readonly isPaused: boolean;
}

type Found = Exclude<RejoinFacts, Comparison> | Compared;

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
    const found = await this.#gather();
    return found === "reset" ? this.#joinAfterReset() : this.#act(found);
  }

  /** Leaves the server read-only. `reset`: it has forgotten errant transactions, so the rejoin starts over. */
  async #gather(): Promise<Found | "reset"> {
    const [server, signal, { from }] = [this.#server, this.#signal, this.#job];
    if ((await server.contents()) !== "database") return { server: "absent" };
    const wasRunning = await server.isRunning();
    const before = await server.start(signal).catch(async (error: DatabaseError) => {
      if (signal.aborted || error.code !== "database_failed" || (await server.isRunning())) throw error;
      return null;
    });
    if (before !== null && (await forgetErrant(server, signal))) return "reset";
    const theirs = await this.#readSource();
    if (before === null) return { server: "unstartable" };
    requireDistinct(before, theirs, from);
    requireOneChannel(before);
    await server.stop(0, signal);
    const readOnly = await server.start(signal);
    if (await server.oldTables.areFound(server.sql, readOnly))
      await server.setMark({ role: "replica", isRewritten: true });
    const mark = await server.mark();
    const hasGap = mark.source?.site === from && lacksOwn(readOnly, mark, theirs);
    // A server that has just started shows its old position, and a running receiver, until the source refuses it.
    if (wasRunning && !hasGap && followedSite(readOnly, mark) === from) return { server: "following" };
    return this.#compare(readOnly, mark, theirs.id, hasGap);
  }

  /** Stops replication first, so that the server's GTIDs stand still. */
  async #compare({ upstream }: State, mark: Mark, sourceId: string, hasGap: boolean): Promise<Compared> {
    const [server, signal, { from }] = [this.#server, this.#signal, this.#job];
    // What the server has received from an earlier source may exist nowhere else.
    if (upstream !== null && !isWithin(upstream.received, (await this.#readSource()).executed))
      await applyAll(server, signal);
    await stopReplica(server, false, signal);
    const state = await server.state(signal);
    const { executed, origin } = state;
    const known = (await this.#readSource()).executed;
    const ranges = surplus(executed, known);
    const { source, openedIn } = mark;
    const hasReused = await hasReusedGtids(server, state, known, signal);
    if (hasReused === false && source === undefined)
      await server.setMark({ ...mark, trusted: countShared(state, known) });
    const status = upstream?.status ?? {};
    return {
      server: "compared",
      isBlank: executed === "",
      pointsAtSource: upstream?.site === from || status["Source_Server_Id"] === sourceId,
      isComparable: isComparable(executed, known, origin),
      hasGap,
      hasReusedGtids: hasReused,
      isAccountedFor: source ? isWithin(executed, source.executed, source.origin) : Boolean(openedIn),
      isWaiting: (await this.#kept.last())?.isWaiting === true,
      surplus: ranges.length === 0 ? "none" : "unexamined",
      isSourceRestored: source?.site === from && ranges.some((one) => one.origin === source.origin),
      hasFlashback: server.dialect.undo !== undefined,
      refusal: "none",
      executed,
      known,
      ranges,
      files: [],
      isPaused:
        !upstream?.isApplying && status["Replica_IO_Running"] !== "No" && status["Last_SQL_Errno"] === "0",
    };
  }

  /** A `follow` or a `forget` that fails has found another fact, with which the decision is made again. */
  async #act(found: Found): Promise<string> {
    const [server, signal] = [this.#server, this.#signal];
    const { action, reason } = decideRejoin(found);
    if (action === "stay") return "";
    if (found.server !== "compared")
      return action === "copy" ? this.#copy() : this.#keepAndCopy(null, reason);
    if (action === "follow") {
      const outcome = await this.#follow(found.isPaused);
      return outcome === "following" ? "" : this.#act({ ...found, refusal: outcome });
    }
    if (action === "forget") {
      if (await forget(server, { executed: found.known }, signal)) return this.#joinAfterReset();
      const files = await filesBeyond(server, found.known, signal);
      return this.#act({ ...found, files, surplus: files.length === 0 ? "purged" : "logged" });
    }
    if (found.refusal === "none") await stopReplica(server, true, signal);
    if (action === "copy") return this.#copy();
    if (action === "keep and copy") return this.#keepAndCopy(found.executed, reason);
    await this.#keepSurplus(found);
    return action === "flashback" ? this.#flashBack(found) : this.#copy();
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

  /** Rejects if discarding the surplus needs consent that the job lacks. */
  async #keepSurplus({ ranges, files }: Surplus): Promise<void> {
    const [signal, { dialect }] = [this.#signal, this.#server];
    // After a rebuild the same GTIDs can be used again, but in a new file.
    const { ino, birthtimeMs } = await stat(files[0] ?? "");
    const [id, transactions] = [idOf(ranges, ino, birthtimeMs), count(ranges)];
    const note = `Transactions that only this site had: ${transactions}. To list them:\n${dialect.lister(ranges)} ${files.map((file) => basename(file)).join(" ")}`;
    const keptIn = await this.#kept.copy(id, files, note, signal);
    const tables = tablesOf(await changedRows(this.#server, { ranges, files }, signal));
    await this.#kept.requireConsent({ id, transactions, keptIn, ...tables }, this.#job);
  }

  async #flashBack(found: Surplus): Promise<string> {
    const [server, signal, { dialect }] = [this.#server, this.#signal, this.#server];
    this.#report("undoing what only this site has");
    const failure = await dialect.undo?.(server, found, signal).catch((error: Error) => error);
    if (failure instanceof Error) return `${await this.#copy()} (no flashback: ${failure.message})`;
    await markRebuilt(server);
    return (await this.#follow()) === "following" ? ", after a flashback" : this.#copy();
  }

  /** Nothing can be counted, so the whole directory is kept. `executed` is null if the server does not start. */
  async #keepAndCopy(executed: string | null, reason: string): Promise<string> {
    const [server, kept] = [this.#server, this.#kept];
    const { ino, birthtimeMs } = await stat(server.path("mysql"));
    const found = { id: idOf(executed ?? this.#job.epoch, ino, birthtimeMs), transactions: null };
    await kept.requireConsent({ ...found, keptIn: server.path() }, this.#job).catch((error: Error) => {
      error.message = `${server.dialect.name} ${reason}; ${error.message}`;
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
