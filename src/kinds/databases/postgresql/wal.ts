/**
 * Reads this server's write-ahead log, and compares it with another's.
 *
 * Equal timelines prove nothing: two promotions can take the same number at the same position, and a copy can be
 * started as a primary without any. So the bytes before the supposed fork are compared too.
 */
import { createHash } from "node:crypto";
import { stat } from "node:fs/promises";
import { list, readPart } from "../directory.js";
import { DatabaseError } from "../error.js";
import type { Installation } from "./installation.js";
import type { Session } from "./session.js";

/** The part of the log that one timeline wrote. The last one has an infinite end. */
export interface Span {
  readonly timeline: number;
  readonly begin: number;
  readonly end: number;
}

/** A stretch of the log, and its last whole record. */
interface Scan {
  readonly commits: number;
  readonly begin: number;
  /** Without padding and page headers. */
  readonly end: number;
  readonly isSwitch: boolean;
}

export const PAGE_BYTES = 8192;
const PAGE_HEADER_BYTES = 24;
const SEGMENT_HEADER_BYTES = 40;
/** Two different records may have this much in common, before their checksums. */
const COMMON_HEADER_BYTES = 16;
export const CHECKPOINT_BYTES = 114;

function aligned(bytes: number): number {
  return Math.ceil(bytes / 8) * 8;
}

/** A record's header has its length, transaction, predecessor and type. */
function isShutdownRecord(header: Buffer): boolean {
  return Number(header.readBigUInt64LE(0)) === CHECKPOINT_BYTES && header.readUInt32LE(16) === 0;
}

/** Prints the number of commits, and the position and length of the last record. */
const SUMMARY = `/^rmgr: Transaction.*desc: (COMMIT|PREPARE)/ { n++ } /^rmgr: / { last = $0 } END { print n + 0, substr(last, 1, 150) }`;

function hex(value: number): string {
  return value.toString(16).toUpperCase().padStart(8, "0");
}

export function formatLsn(position: number): string {
  return `${Math.floor(position / 2 ** 32)
    .toString(16)
    .toUpperCase()}/${hex(position % 2 ** 32)}`;
}

function parseLsn(text: string): number {
  return text.split("/").reduce((sum, half) => sum * 2 ** 32 + Number.parseInt(half, 16), 0);
}

export function historyFile(timeline: number): string {
  return `pg_wal/${hex(timeline)}.history`;
}

export function parseHistory(text: string | null, timeline: number): Span[] {
  const ended = [...(text ?? "").matchAll(/^\s*(\d+)\s+(\w+\/\w+)/gm)].map(([, number, lsn = ""]) => ({
    timeline: Number(number),
    end: parseLsn(lsn),
  }));
  return [...ended, { timeline, end: Infinity }].map((span, at) => ({
    ...span,
    begin: ended[at - 1]?.end ?? 0,
  }));
}

export class Log {
  readonly history: readonly Span[];
  readonly timeline: number;
  readonly segmentBytes: number;
  readonly #files: Installation;
  readonly #segments: ReadonlySet<string>;
  readonly #signal: AbortSignal;

  private constructor(
    files: Installation,
    segments: readonly string[],
    segmentBytes: number,
    history: readonly Span[],
    signal: AbortSignal,
  ) {
    this.history = history;
    this.timeline = history.at(-1)?.timeline ?? 1;
    this.segmentBytes = segmentBytes;
    this.#files = files;
    this.#segments = new Set(segments);
    this.#signal = signal;
  }

  /** `written`: the timeline of a running primary. */
  static async open(files: Installation, signal: AbortSignal, written?: number): Promise<Log> {
    const names = await list(files.path("pg_wal"));
    const segments = names.filter((name) => /^[0-9A-F]{24}$/.test(name));
    // An interrupted promotion can leave a segment of a timeline that never began.
    const begun = new Set([`${hex(1)}.history`, ...names]);
    const last = segments.findLast((name) => begun.has(`${name.slice(0, 8)}.history`)) ?? segments.at(-1);
    // pg_control learns of a new timeline only at the next checkpoint.
    const timeline = written ?? Number.parseInt(last?.slice(0, 8) ?? "1", 16);
    const size = last === undefined ? 0 : (await stat(files.path("pg_wal", last))).size;
    return new Log(
      files,
      segments,
      size || 2 ** 24,
      parseHistory(await files.text(historyFile(timeline)), timeline),
      signal,
    );
  }

  #start(position: number): number {
    return position - (position % this.segmentBytes);
  }

  #name(timeline: number, position: number): string {
    return `${hex(timeline)}${hex(Math.floor(position / 2 ** 32))}${hex(Math.floor((position % 2 ** 32) / this.segmentBytes))}`;
  }

  /** The file that holds a position. A timeline's first segment begins with a copy of its parent's last. */
  segment(history: readonly Span[], position: number): string {
    return this.#name(
      history.findLast(({ begin }) => this.#start(begin) <= position)?.timeline ?? 1,
      position,
    );
  }

  segmentsBetween(from: number, to: number): string[] {
    const [first, last] = [this.#name(0, from).slice(8), this.#name(0, to).slice(8)];
    return [...this.#segments].filter((name) => name.slice(8) >= first && name.slice(8) <= last);
  }

  /** Reads one timeline until its end or a gap. Null: there is no record. */
  async #scan({ timeline, begin, end }: Span, position: number): Promise<Scan | null> {
    const from = Math.max(begin, position);
    // Without a limit, pg_waldump waits five seconds for a missing segment.
    let limit = this.#start(from);
    while (this.#segments.has(this.#name(timeline, limit))) limit += this.segmentBytes;
    limit = Math.min(limit, end);
    if (limit <= from) return null;
    const args = [
      await this.#files.program("pg_waldump"),
      "-p",
      "pg_wal",
      "-t",
      `${timeline}`,
      "-s",
      formatLsn(from),
      "-e",
      formatLsn(limit),
      // Without these names, pg_waldump takes the segment size from any file, even from a blank one.
      this.#name(timeline, from),
      this.#name(timeline, limit - 1),
    ];
    // pg_waldump exits with 1 at the end of the log, and also if it cannot read a file.
    const text = await this.#files.shell(
      "pg_waldump",
      `exec 3>&1; { LC_ALL=C "$@" 2>&3 || [ $? = 1 ] || kill $$; } | awk '${SUMMARY}'`,
      args,
      { signal: this.#signal },
    );
    const failure = /could not (open|read|locate|find) (from )?file.*/.exec(text)?.[0];
    if (failure !== undefined && !/read \d+ of/.test(failure))
      throw new DatabaseError(`pg_waldump ${failure}`);
    const [, commits, length, lsn] = /^(\d+) .*?\d+\/ *(\d+),.*?lsn: (\w+\/\w+)/m.exec(text) ?? [];
    if (lsn === undefined) return null;
    const last = parseLsn(lsn);
    return {
      commits: Number(commits),
      begin: last,
      end: last + Number(length),
      isSwitch: text.includes("desc: SWITCH"),
    };
  }

  /** The end of the last whole record, without padding and page headers. Null: the log is missing. */
  async end(): Promise<number | null> {
    return (await this.#tail())?.end ?? null;
  }

  /**
   * The same as `end`, without a program: a clean shutdown's checkpoint is the last record. Null: the server has not
   * ended so, or one page does not show that record and that nothing follows it.
   */
  async endOfShutdown(): Promise<number | null> {
    const { checkpoint, isShutDown, isInRecovery } = await this.#files.control();
    const at = checkpoint % PAGE_BYTES;
    if (!isShutDown || isInRecovery || at + CHECKPOINT_BYTES > PAGE_BYTES) return null;
    const file = this.#files.path("pg_wal", this.segment(this.history, checkpoint));
    const page = await readPart(file, (checkpoint - at) % this.segmentBytes, PAGE_BYTES);
    // A page's header has its position. A recycled segment may have an older checkpoint at the same place.
    if (page === null || Number(page.readBigUInt64LE(8)) !== checkpoint - at) return null;
    // The length of the next record shows whether anything follows.
    const next = at + aligned(CHECKPOINT_BYTES);
    const isLast = next < PAGE_BYTES && page.readUInt32LE(next) === 0;
    return isShutdownRecord(page.subarray(at)) && isLast ? checkpoint + CHECKPOINT_BYTES : null;
  }

  async #tail(): Promise<Scan | null> {
    const { checkpoint } = await this.#files.control();
    for (const span of this.history.toReversed()) {
      const found = await this.#scan(span, checkpoint);
      if (found !== null) return found;
    }
    return null;
  }

  /** The position that the server would report once it had replayed all of this log. */
  async endOfRecovery(): Promise<number> {
    const last = await this.#tail();
    // A running server may have recycled what was being read.
    if (last === null || last.begin < (await this.#files.control()).checkpoint)
      throw new DatabaseError(
        `the log since the last checkpoint cannot be read in ${this.#files.path("pg_wal")}`,
      );
    return this.#positionAfter(last);
  }

  /**
   * Whether the last record that a standby has replayed is gone from its log. A standby that reconnects fetches its
   * current segment again, even from a restored server that has other records there.
   * Unknown: the log has no record up to there.
   */
  async isOverwritten(replayed: number): Promise<boolean | "unknown"> {
    const span = this.history.findLast(({ begin }) => begin < replayed);
    if (span === undefined) return "unknown";
    // The last whole record may begin in an earlier segment.
    for (let from = this.#start(replayed - 1); ; from -= this.segmentBytes) {
      if (!this.#segments.has(this.#name(span.timeline, from))) return "unknown";
      const last = await this.#scan({ ...span, end: replayed }, from);
      if (last !== null) return this.#positionAfter(last) !== replayed;
      if (from <= span.begin) return "unknown";
    }
  }

  /**
   * How far the stored pages reach into the record after `replayed`. The result stays short of that record's end, so
   * it claims no commit.
   */
  async endOfPartialRecord(replayed: number): Promise<number> {
    let end = replayed;
    let left: number | undefined;
    for (let start = replayed - (replayed % PAGE_BYTES); ; start += PAGE_BYTES) {
      const file = this.#files.path("pg_wal", this.segment(this.history, start));
      const page = await readPart(file, start % this.segmentBytes, PAGE_BYTES);
      // A page's header has its position, and how much of a record is left.
      if (page === null || Number(page.readBigUInt64LE(8)) !== start) return end;
      if (left !== undefined && page.readUInt32LE(16) !== left) return end;
      const at = Math.max(
        end - start,
        start === this.#start(start) ? SEGMENT_HEADER_BYTES : PAGE_HEADER_BYTES,
      );
      if (left === undefined && at + COMMON_HEADER_BYTES <= PAGE_BYTES) {
        // The rest of a page may be left from a recycled segment, whose records have far older predecessors.
        const distance = start + at - Number(page.readBigUInt64LE(at + 8));
        if (distance <= 0 || distance >= this.segmentBytes) return end;
      }
      left = (left ?? page.readUInt32LE(at)) - (PAGE_BYTES - at);
      if (left <= 0) return end;
      end = start + PAGE_BYTES;
    }
  }

  #positionAfter(last: Scan): number {
    let end = aligned(last.end);
    for (let page = last.begin - (last.begin % PAGE_BYTES) + PAGE_BYTES; page < end; page += PAGE_BYTES)
      end += page === this.#start(page) ? SEGMENT_HEADER_BYTES : PAGE_HEADER_BYTES;
    return last.isSwitch ? this.#start(end - 1) + this.segmentBytes : end;
  }

  /**
   * Steps back from the end of a record over shutdown checkpoints and switches of segments. Otherwise an old copy would
   * catch up by being restarted: Patroni's crash recovery alone adds a segment. Not exact: the log before is missing.
   */
  async beforeShutdowns(position: number): Promise<{ position: number; isExact: boolean }> {
    const span = this.history.findLast(({ begin }) => begin <= position);
    if (span === undefined || span.begin === position) return { position, isExact: true };
    if (position === this.#start(position)) {
      const last = await this.#scan({ ...span, end: position }, position - this.segmentBytes);
      return last === null ? { position, isExact: false } : this.beforeShutdowns(last.begin);
    }
    const offset = position % this.segmentBytes;
    if (offset === SEGMENT_HEADER_BYTES) return this.beforeShutdowns(position - offset);
    const length = aligned(CHECKPOINT_BYTES);
    if (offset < length) return { position, isExact: true };
    const name = [this.#name(span.timeline, position), this.segment(this.history, position)].find((one) =>
      this.#segments.has(one),
    );
    const buffer =
      name === undefined ? null : await readPart(this.#files.path("pg_wal", name), offset - length, 20);
    if (buffer === null) return { position, isExact: false };
    const previous = Number(buffer.readBigUInt64LE(8));
    const isShutdown = isShutdownRecord(buffer) && previous > 0 && previous < position - length;
    if (!isShutdown) return { position, isExact: true };
    return this.beforeShutdowns(offset - length === SEGMENT_HEADER_BYTES ? previous : position - length);
  }

  /** The position `end`, with a hash of the bytes before it. Null: their segment is gone. */
  async fingerprint(end: number): Promise<string | null> {
    const from = Math.max(this.#start(end - 1), end - PAGE_BYTES);
    const file = this.#files.path("pg_wal", this.segment(this.history, from));
    const bytes = await readPart(file, from % this.segmentBytes, end - from);
    return bytes && `${end} ${createHash("sha256").update(bytes).digest("hex").slice(0, 16)}`;
  }

  /** Null: some of that log is missing. */
  async commitsBetween(from: number, to: number): Promise<number | null> {
    let commits = 0;
    for (const span of this.history.filter(({ begin, end }) => end > from && begin < to)) {
      const found = await this.#scan(span, from);
      if (
        found === null ||
        (span.end < to ? this.#start(found.end - 1) < this.#start(span.end - 1) : found.end < to)
      )
        return null;
      commits += found.commits;
    }
    return commits;
  }

  /** Where the first record begins that differs from the other server's, before `end`. Null: that log is gone. */
  async firstDifference(other: Session, history: readonly Span[], end: number): Promise<number | null> {
    const start = this.#start(end - 1);
    let [same, different] = [Math.min(start + PAGE_BYTES, end), end];
    const beginsAlike = await this.matches(other, history, same);
    if (beginsAlike === null) return null;
    if (!beginsAlike) {
      if (!(await this.matches(other, history, start))) return this.firstDifference(other, history, start);
      [same, different] = [start, same];
    }
    while (different - same > 8) {
      const middle = aligned((same + different) / 2 - 4);
      const isSame = await this.matches(other, history, middle);
      if (isSame === null) return null;
      [same, different] = isSame ? [middle, different] : [same, middle];
    }
    return same - COMMON_HEADER_BYTES;
  }

  /** Whether both servers have the same bytes in the segment that leads up to `end`. Null: one of them lacks it. */
  async matches(other: Session, history: readonly Span[], end: number): Promise<boolean | null> {
    const name = this.segment(this.history, end - 1);
    if (!this.#segments.has(name)) return null;
    const length = end - this.#start(end - 1);
    const [ours, theirs] = await Promise.all([
      this.#files.shell(
        "reading the log",
        `{ head -c ${length} pg_wal/${name} || kill $$; } | sha256sum`,
        [],
        {
          signal: this.#signal,
        },
      ),
      other.run(
        `SELECT encode(sha256(pg_read_binary_file('pg_wal/${this.segment(history, end - 1)}', 0, ${length}, true)), 'hex')`,
        this.#signal,
      ),
    ]);
    return theirs === "" ? null : ours.startsWith(theirs);
  }
}
