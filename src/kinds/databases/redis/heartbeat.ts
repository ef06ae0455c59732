/** Writes the markers of a promoted process, and measures what clients write between them. */
import { abortAfter } from "../../../io/deadline.js";
import { DatabaseError } from "../error.js";
import { type Marker, markCommand } from "./marker.js";
import type { Server } from "./server.js";
import {
  type Command,
  INFO,
  type Info,
  isBusy,
  isFull,
  parseInfo,
  type Session,
  WritesRefused,
} from "./session.js";

const EVERY_MS = 1000;
/** A server that is merely under load answers sooner. */
const ANSWER_MS = 4000;
/** With `appendfsync everysec`, a write's fsync begins within a second, and the server looks ten times in it. */
const FSYNC_BEGINS_MS = 1500;
const NO_ANSWER = "a test write gets no answer";
const PING_BYTES = "*1\r\n$4\r\nping\r\n".length;

interface Progress {
  /** The last marker that the server has accepted. */
  stored: Marker;
  /** The number of the last marker sent. A marker without an answer may have been stored too. */
  beat: number;
  /** The length of the branch at the time of `measured`. */
  length: number;
  measured: Info;
  /** The last marker that a power cut cannot take. */
  onDisk: Marker | null;
  /** The markers since, each with the time when the disk was first seen idle after it. */
  readonly buffered: { readonly marker: Marker; readonly atMs: number }[];
}

/** Whether the server is neither syncing nor rewriting its append-only file, and can write to it. */
function isDiskIdle({ fields }: Info): boolean {
  const {
    aof_pending_bio_fsync: pending,
    aof_rewrite_in_progress: rewrites,
    aof_last_write_status: status,
  } = fields;
  return pending === "0" && rewrites === "0" && status === "ok";
}

/** What was written between two readings of one process, with no marker between them. */
function bytesBetween(before: Info, after: Info): number {
  const growth = (name: string): number => Number(after.fields[name]) - Number(before.fields[name]);
  const appended = growth("aof_current_size") + growth("aof_buffer_length");
  if (growth("aof_base_size") === 0 && appended >= 0) return appended;
  // The file was rewritten, or there is none. The offset also counts pings, and stands still without a replica.
  const [streamed, changes] = [after.position - before.position, growth("rdb_changes_since_last_save")];
  return changes <= 0 && streamed % PING_BYTES === 0 ? 0 : Math.max(streamed, changes);
}

export class Heartbeat {
  readonly #server: Server;
  #progress: Progress | null = null;
  /** Why the last marker was refused; null: it was not. An error: the outcome is unknown. */
  #failure: string | null | Error = null;
  #isBeating = false;
  #timer: NodeJS.Timeout | undefined;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(server: Server) {
    this.#server = server;
  }

  begin(stored: Marker, length: number, measured: Info): void {
    this.end();
    this.#progress = { stored, beat: stored.beat, length, measured, onDisk: null, buffered: [] };
    this.#timer = setInterval(() => this.#beat(), EVERY_MS).unref();
  }

  /** The next marker makes up for a missed one. */
  async #beat(): Promise<void> {
    if (this.#isBeating) return;
    this.#isBeating = true;
    const signal = abortAfter(ANSWER_MS);
    try {
      const session = await this.#server.connect(signal);
      await this.write(session).finally(() => session.end());
      this.#failure = null;
    } catch (error) {
      if (error instanceof WritesRefused) this.#failure = error.reply;
      else if (isFull(error)) this.#failure = null;
      // A server is silent for a script's first seconds. That silence is no failure once it is explained.
      else if (isBusy(error) && (this.#failure === NO_ANSWER || this.#failure === null)) this.#failure = null;
      else this.#failure = signal.aborted ? NO_ANSWER : (error as Error);
    }
    this.#isBeating = false;
  }

  get isRunning(): boolean {
    return this.#progress !== null;
  }

  /** `Database.whyNoWrites`, by the last marker. Needs `isRunning`. */
  whyNoWrites(): string | null {
    if (this.#failure instanceof Error) throw this.#failure;
    return this.#failure;
  }

  end(): void {
    clearInterval(this.#timer);
    this.#progress = null;
    this.#failure = null;
  }

  /** Whether another process has taken the promoted one's place. */
  isReplaced({ run }: Info): boolean {
    return this.#progress?.stored.branch.startsWith(run) === false;
  }

  /** The last marker, if `info` is from the promoted primary. After FUNCTION FLUSH, the server itself has none. */
  last(info: Info): Marker | undefined {
    return info.isPrimary && !this.isReplaced(info) ? this.#progress?.stored : undefined;
  }

  /**
   * The last marker that is on disk; null if none is known to be. The server does not say, but a marker is there once
   * the disk has been seen idle after it, and again after its fsync must have begun.
   */
  onDisk(info: Info): Marker | null {
    const progress = this.#progress;
    if (progress === null || this.last(info) === undefined) return null;
    if (!isDiskIdle(info)) return progress.onDisk;
    const nowMs = performance.now();
    const { buffered, stored } = progress;
    if (buffered.at(-1)?.marker !== stored) buffered.push({ marker: stored, atMs: nowMs });
    const synced = buffered.findLastIndex(({ atMs }) => nowMs - atMs >= FSYNC_BEGINS_MS);
    progress.onDisk = buffered.splice(0, synced + 1).at(-1)?.marker ?? progress.onDisk;
    return progress.onDisk;
  }

  /** Writes markers one at a time, or one would count the other as a client's write. */
  write(session: Session): Promise<void> {
    const written = this.#writing.then(() => this.#write(session));
    this.#writing = written.catch(() => {});
    return written;
  }

  async #write(session: Session): Promise<void> {
    const progress = this.#progress;
    const info = await session.info();
    if (progress === null || progress !== this.#progress || this.last(info) === undefined)
      throw new DatabaseError("the server that answers is not the promoted one");
    progress.length += bytesBetween(progress.measured, info);
    progress.measured = info;
    const marker: Marker = {
      ...progress.stored,
      beat: ++progress.beat,
      length: progress.length,
      timeline: info.timeline,
      position: info.position,
      wallMs: Date.now(),
    };
    const store = async (...commands: Command[]): Promise<void> => {
      const answers = await session.atOnce(INFO, ...commands, INFO);
      progress.length += bytesBetween(info, parseInfo(answers[0]));
      progress.measured = parseInfo(answers.at(-1));
      progress.stored = marker;
    };
    try {
      await store(markCommand(marker));
    } catch (error) {
      // A full server still takes some writes, and the history must count them, or a restore could go unnoticed.
      if (isFull(error) && marker.length !== progress.stored.length) {
        const { maxmemory = 0 } = await session.settings("maxmemory");
        const limit = ["CONFIG", "SET", "maxmemory"] as const;
        await store([...limit, 0], markCommand(marker), [...limit, maxmemory]);
      }
      throw error;
    }
  }
}
