/** Finds out why a server is not running: from its log, and from the files that it has left. */
import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import type { DataFacts } from "../../../core/model/database/data.js";
import { oneLine } from "../../../io/log/printable.js";
import { journalOf } from "../programs.js";
import type { Installation } from "./installation.js";
import { lowLimits } from "./limits.js";
import type { Server } from "./server.js";

/** The log of a server that the agent has started without a unit. */
export const LOG = "server.log";
const LOOK_EVERY_MS = 1000;
/** What the log has before such a line is about an earlier run, or about single connections. */
const TURN = /ready to accept|shutdown request|starting PostgreSQL/;
/** Signal 6 only follows a PANIC, which says more. */
const FAILURE = /FATAL:(?! +(?:terminating |the database system is ))|PANIC:|was terminated by signal (?!6:)/;
const WITHOUT_PREFIX = /\b(?:LOG|FATAL|PANIC|DETAIL|CONTEXT):.*/;

type Stop = Pick<DataFacts, "whyStopped" | "isStartRefused">;

/** The server's last error in that part of its log. Null: it has reported none. */
export function lastError(log: string): string | null {
  const all = log.split("\n");
  const lines = all.slice(all.findLastIndex((line) => TURN.test(line)) + 1);
  const at = lines.findLastIndex((line) => FAILURE.test(line));
  const failure = lines[at];
  if (failure === undefined) return null;
  const isSummary = /contains errors|could not (load|create any)/.test(failure);
  const cause = lines.slice(0, at).findLast((line) => isSummary && /LOG:|CONTEXT:/.test(line));
  // The detail of a crash is the query that was running, which may contain secrets.
  const detail = failure.includes("FATAL:") && lines[at + 1]?.includes("DETAIL:") ? lines[at + 1] : undefined;
  const parts = [cause, failure, detail].flatMap((line) => WITHOUT_PREFIX.exec(line ?? "")?.[0] ?? []);
  return oneLine(parts.join(" "), 300);
}

/** The last error that the server has logged since that wall-clock time. Never rejects. */
export async function loggedError(files: Installation, sinceMs: number): Promise<string | null> {
  return lastError(await endOfLog(files, sinceMs).catch(() => ""));
}

async function endOfLog(files: Installation, sinceMs: number): Promise<string> {
  const collected = /^stderr (.*)/m.exec((await files.text("current_logfiles")) ?? "")?.[1];
  const [, version, cluster] =
    /\/etc\/postgresql\/(\d+)\/([^/\s]+)/.exec((await files.serverArguments()).join(" ")) ?? [];
  const debian = cluster && `/var/log/postgresql/postgresql-${version}-${cluster}.log`;
  const logs = await Promise.all(
    [LOG, collected, debian]
      .flatMap((name) => (name ? resolve(files.path(), name) : []))
      .map(async (path) => ({ path, atMs: await changedAtMs(path) })),
  );
  const [newest] = logs.filter(({ atMs }) => atMs >= sinceMs).sort((one, other) => other.atMs - one.atMs);
  if (newest === undefined) return journalOf(files.config.unit, sinceMs);
  return files.shell("reading its log", 'tail -c 30000 "$1"', [newest.path], { timeoutMs: 5000 });
}

async function changedAtMs(path: string): Promise<number> {
  return (await stat(path).catch(() => null))?.mtimeMs ?? 0;
}

/** Looks in the background, because the reading that finds a primary stopped may start a failover. */
export class StopWatch {
  readonly #server: Server;
  /** Wall-clock time, to be compared with that of files. */
  #answeredAtMs = Date.now();
  #lookAtMs = 0;
  #found: Stop = {};

  constructor(server: Server) {
    this.#server = server;
  }

  onAnswered(): void {
    this.#answeredAtMs = Date.now();
    this.#lookAtMs = 0;
    this.#found = {};
  }

  /** Reading the log starts a program, which would slow down the rest of a planned move. */
  postpone(): void {
    this.#lookAtMs = performance.now() + LOOK_EVERY_MS;
  }

  /** What is known so far of a server that has no process left. */
  onStopped(isJobRunning: boolean): Stop {
    if (!isJobRunning && performance.now() >= this.#lookAtMs) void this.#update();
    return this.#found;
  }

  async #update(): Promise<void> {
    const sinceMs = this.#answeredAtMs;
    this.#lookAtMs = Number.POSITIVE_INFINITY;
    const found = await this.#look(sinceMs).catch((): Stop => ({}));
    if (sinceMs !== this.#answeredAtMs) return;
    this.#found = found;
    this.#lookAtMs = performance.now() + LOOK_EVERY_MS;
  }

  async #look(sinceMs: number): Promise<Stop> {
    const server = this.#server;
    // The last answer may have been on its way when the server failed.
    const error = await loggedError(server, sinceMs - LOOK_EVERY_MS);
    // A server that exits by itself removes this file. One that is killed logs nothing.
    if ((await server.text("postmaster.pid")) !== null)
      return { whyStopped: error?.startsWith("PANIC") ? error : "PostgreSQL has ended without a shutdown" };
    const isStartRefused = await this.#isStartRefused(sinceMs).catch(() => false);
    return { ...(error !== null && { whyStopped: error }), ...(isStartRefused && { isStartRefused }) };
  }

  /** Every start writes postmaster.opts, and a backup that is put in place has none, or an old one. */
  async #isStartRefused(sinceMs: number): Promise<boolean> {
    const server = this.#server;
    if (server.isUnderPatroni || (await changedAtMs(server.path("postmaster.opts"))) <= sinceMs) return false;
    if (!(await server.startsAsStandby()) || !(await server.control()).wasReplaying) return false;
    return Object.keys(await lowLimits(server)).length > 0;
  }
}
