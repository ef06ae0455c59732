/**
 * The single writer: one write is in flight, and whatever is submitted meanwhile becomes the next write (group commit).
 *
 * LevelDB reorders writes that are not awaited (measured: 5 % of pairs of batches on one key), so it is never given a
 * write while another is running. An append is encoded and hashed when it is submitted, in parallel with the previous
 * sync. Each group is one batch and one mark, in the order that verify-storage.ts requires; writes complete in call
 * order. The first failure is final: all waiting and later writes are rejected with it (fail-stop), because the disk's
 * contents are unknown after a failed sync.
 *
 * A new commit index alone does not cause a sync: after a crash, Raft recovers it from the leader or by electing one.
 * It waits for earlier writes, and reaches the disk with the next write, or soon after the last.
 *
 * Truncating the start of the log takes the same path, once the snapshot that covers those entries is durable as a
 * file. An installed snapshot replaces the whole log in one batch. A compaction writes its file in parallel with
 * appends, then truncates in steps of a few thousand entries, each an ordinary write, so that no append waits for all
 * of them. A crash between two steps leaves a base that the snapshot covers.
 */
import { assert } from "../../core/base/assert.js";
import { Histogram } from "../../core/base/histogram.js";
import { type LogIndex, NO_NODE } from "../../core/base/ids.js";
import type { Entry, HardState } from "../../core/raft/types.js";
import type { Adopted, StateSnapshot } from "../../core/witness/contract.js";
import { isSameAdoption } from "../../format/identity.js";
import { type LogChange, LogEnd, type MarkedState } from "../../format/log-end.js";
import { digestOf, encodeMark, type Mark } from "../../format/mark.js";
import { StorageError, storageError } from "../../format/storage-error.js";
import type { VerifiedLog } from "../../format/verify-storage.js";
import type { DiskCheck } from "./disk-check.js";
import type { LogStore } from "./log-store.js";
import type { Mirror } from "./mark-files.js";
import type { SnapshotFiles } from "./snapshot-files.js";

/** Write statistics, for metrics and for detecting a stalled disk. */
export interface WriterStats {
  /** Appends that became durable; adoptions and the steps of compactions count too. */
  readonly writes: number;
  /** Groups that they were written in. */
  readonly batches: number;
  /** Entries that became durable, overwritten ones included. */
  readonly entries: number;
  /** Duration of the slowest group. */
  readonly slowestWriteMs: number;
  /** Durations of all groups. Unit: seconds. */
  readonly writeSeconds: Histogram;
  /** Entries that the log holds. */
  readonly logEntries: number;
  /**
   * The oldest write that is not durable yet, and when it was submitted, by the monotonic clock (`performance.now`);
   * null if there is none. An `install` writes a whole snapshot and may take seconds on a healthy disk.
   */
  readonly outstanding: { readonly kind: PendingKind; readonly sinceMs: number } | null;
  /** When the compaction that is under way began, by the same clock; null if none is. */
  readonly compactingSinceMs: number | null;
}

/** What can be waiting for the disk. `cut` is a step of a compaction. */
export type PendingKind = "append" | "install" | "adopt" | "cut";

/** One write, see `Storage.append`. */
export interface AppendWrite {
  readonly hardState: HardState | null;
  readonly entries: readonly Entry[];
  readonly snapshot?: StateSnapshot | null;
}

/** What the writer works on; all of it is closed with the writer. */
export interface WriterParts {
  readonly directory: string;
  readonly store: LogStore;
  readonly mirror: Mirror;
  readonly snapshots: SnapshotFiles;
  readonly disk: DiskCheck;
  /** Records the adopted identity in the identity file. */
  readonly writeAdopted: (adopted: Adopted) => Promise<void>;
  readonly lock: { close(): Promise<void> };
}

/** A pending write, with the state of the log and hard state after it. */
interface Pending {
  readonly kind: PendingKind;
  /** Must be done before the batch. Starts a new group, so that earlier writes do not wait for it. */
  readonly prepare: (() => Promise<void>) | null;
  readonly changes: readonly LogChange[];
  readonly after: MarkedState;
  /** It needs no write of its own. */
  readonly isEmpty: boolean;
  readonly entryCount: number;
  readonly bytes: number;
  readonly submittedAt: number;
  readonly resolve: () => void;
  readonly reject: (error: StorageError) => void;
}

/** A group takes no further append past this size, so that the first of them does not wait for all. */
const GROUP_BYTES = 4 << 20;
/** Maximum number of entries that a compaction removes in one write. */
const CUT_ENTRIES = 4096;
/** Histogram buckets, from a fast disk to a stalled one. Unit: seconds. */
const WRITE_SECONDS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
/** Idle time after which the newest mark is written to the other slot too. */
const SETTLE_MS = 20;

/** See `Storage` in storage.ts, which is what other folders see of this class. */
export class BatchWriter {
  readonly #parts: WriterParts;
  /** The newest durable mark, and its bytes. */
  #mark: Mark;
  #markBytes: Uint8Array;
  readonly #log: LogEnd;
  #adopted: Adopted | null;
  #queue: Pending[] = [];
  #inFlight: readonly Pending[] = [];
  #work: Promise<void> | null = null;
  /** The requested compactions, which run in sequence. */
  #compactions: Promise<unknown> = Promise.resolve();
  #compactingSinceMs: number | null = null;
  #settleTimer: NodeJS.Timeout | null = null;
  #refusal: StorageError | null = null;
  #closing: Promise<void> | null = null;
  readonly #writeSeconds = new Histogram(WRITE_SECONDS);
  readonly #counts = { writes: 0, batches: 0, entries: 0, slowestWriteMs: 0 };

  /** `mark` and `log` are what is durable now, in the log and in both slots; for `commit` see `LogEnd`. */
  constructor(
    parts: WriterParts,
    mark: Mark,
    log: VerifiedLog,
    { commit, adopted }: { readonly commit: LogIndex; readonly adopted: Adopted | null },
  ) {
    this.#parts = parts;
    this.#mark = mark;
    this.#markBytes = encodeMark(mark);
    this.#log = new LogEnd(mark, log, commit);
    this.#adopted = adopted;
  }

  get stats(): WriterStats {
    const oldest = this.#inFlight[0] ?? this.#queue[0];
    const { base, last } = this.#log.state;
    return {
      ...this.#counts,
      writeSeconds: this.#writeSeconds,
      logEntries: last.index - base.index,
      outstanding: oldest === undefined ? null : { kind: oldest.kind, sinceMs: oldest.submittedAt },
      compactingSinceMs: this.#compactingSinceMs,
    };
  }

  append({ hardState, entries, snapshot = null }: AppendWrite): Promise<void> {
    const { snapshots } = this.#parts;
    return this.#submit({
      kind: snapshot === null ? "append" : "install",
      prepare: snapshot === null ? null : async () => void (await snapshots.write(snapshot, "received")),
      isEmpty: hardState === null && entries.length === 0 && snapshot === null,
      entries,
      take: () => {
        const removed = snapshot === null ? [] : this.#log.takeSnapshot(snapshot);
        const changes = this.#log.takeEntries(entries);
        this.#log.takeHardState(hardState);
        return [...removed, ...changes];
      },
    });
  }

  adopt(adopted: Adopted): Promise<void> {
    const before = this.#adopted;
    const same = before !== null && isSameAdoption(before, adopted);
    return this.#submit({
      kind: "adopt",
      prepare: same ? null : () => this.#parts.writeAdopted(adopted),
      isEmpty: same,
      entries: [],
      take: () => {
        assert(adopted.node !== NO_NODE, "node 0 means no node and cannot be adopted");
        // It may learn later that it founded the cluster.
        const found = adopted.node === before?.node && before.founders === null;
        assert(same || found || before === null || adopted.node > before.node, () => {
          return `this disk is node ${before?.node} of ${before?.bootstrap.join() || "none"} and cannot become node ${adopted.node}`;
        });
        this.#adopted = adopted;
        this.#log.takeNode(adopted.node);
        return [];
      },
    });
  }

  compact(snapshot: StateSnapshot, keepFrom: LogIndex): Promise<LogIndex> {
    const compacted = this.#compactions.then(async () => {
      this.#compactingSinceMs = performance.now();
      try {
        return await this.#compact(snapshot, keepFrom);
      } finally {
        this.#compactingSinceMs = null;
      }
    });
    this.#compactions = compacted.catch(() => undefined);
    return compacted;
  }

  check(): Promise<string | null> {
    if (this.#refusal !== null) return Promise.resolve("is no longer in use: start the witness again");
    return this.#parts.disk.run((prepare) =>
      this.#submit({ kind: "append", prepare, isEmpty: true, entries: [], take: () => [] }),
    );
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const closed = new StorageError("STORAGE_CLOSED", `the storage in ${this.#parts.directory} was closed`);
    const failedBefore = this.#refusal !== null;
    this.#refusal ??= closed;
    if (this.#settleTimer !== null) clearTimeout(this.#settleTimer);
    await this.#compactions;
    await this.#work;
    if (this.#refusal === closed) await this.#settle();
    const { disk, store, mirror, lock } = this.#parts;
    for (const part of [disk, store, mirror, lock]) {
      await part.close().catch((thrown: unknown) => {
        // After a failure the parts close as far as they can; the failure itself was reported already.
        if (!failedBefore) throw storageError(thrown, "close the storage", this.#parts.directory);
      });
    }
  }

  /** Queues a write. `take` applies it to the in-memory view of the log. */
  #submit(write: {
    readonly kind: PendingKind;
    readonly prepare: Pending["prepare"];
    readonly isEmpty: boolean;
    readonly entries: readonly Entry[];
    readonly take: () => LogChange[];
  }): Promise<void> {
    if (this.#refusal !== null) return Promise.reject(this.#refusal);
    return new Promise((resolve, reject) => {
      const { kind, prepare, isEmpty, entries, take } = write;
      const before = this.#log.state;
      const changes = this.#orRefuse(take);
      const onlyCommit = prepare === null && changes.length === 0 && isSameButCommit(before, this.#log.state);
      this.#queue.push({
        kind,
        prepare,
        changes,
        after: this.#log.state,
        isEmpty: isEmpty || onlyCommit,
        entryCount: entries.length,
        bytes: entries.reduce((sum, entry) => sum + entry.data.length, 0),
        submittedAt: performance.now(),
        resolve,
        reject,
      });
      this.#start();
    });
  }

  /** A broken invariant leaves the in-memory view of the log half updated, so no write may follow it. */
  #orRefuse<T>(take: () => T): T {
    try {
      return take();
    } catch (thrown) {
      const where = this.#parts.directory;
      const why = `the storage in ${where} was closed because of a bug: an invariant of the log was broken. Please report this`;
      this.#refusal ??= new StorageError("STORAGE_CLOSED", why, thrown);
      throw thrown;
    }
  }

  /** See `Storage.compact`. An install may be submitted at any `await`. */
  async #compact(snapshot: StateSnapshot, keepFrom: LogIndex): Promise<LogIndex> {
    // The entries that the snapshot covers must be durable first: verify-storage.ts treats a snapshot ahead of the log
    // as a rolled-back disk.
    await this.#durableBase();
    const { base, last } = this.#log.state;
    if (snapshot.index < base.index) return await this.#durableBase();
    this.#orRefuse(() => {
      const { index, term } = snapshot;
      assert(keepFrom >= 1 && keepFrom <= index + 1, () => {
        return `a snapshot at ${index} does not cover all entries before ${keepFrom}`;
      });
      assert(this.#log.termAt(index) === term, () => {
        return `the snapshot at ${index} has term ${term}, but the log up to ${last.index} has term ${this.#log.termAt(index)} there`;
      });
    });
    // An install that arrives meanwhile must not wait for a file that it makes obsolete.
    const isWanted = (): boolean => this.#refusal === null && snapshot.index >= this.#log.state.base.index;
    const isWritten = await this.#orFail("write a snapshot", () => {
      return this.#parts.snapshots.write(snapshot, "taken", isWanted);
    });
    if (!isWritten) return await this.#durableBase();
    while (keepFrom - 1 > this.#log.state.base.index) {
      await this.#submit({
        kind: "cut",
        prepare: null,
        isEmpty: false,
        entries: [],
        take: () => this.#log.cut(keepFrom, CUT_ENTRIES),
      });
    }
    await this.#prune();
    return await this.#durableBase();
  }

  /** The base once all submitted writes are durable: a pending install may have moved it. */
  async #durableBase(): Promise<LogIndex> {
    await this.append({ hardState: null, entries: [] });
    return this.#mark.base.index;
  }

  /** Removes the snapshots that are not needed any more. */
  async #prune(): Promise<void> {
    await this.#orFail("remove an old snapshot", () => this.#parts.snapshots.prune(this.#mark.base.index));
  }

  /** Runs a disk operation outside the write queue; a failure there is final too. */
  async #orFail<T>(doing: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (thrown) {
      if (this.#refusal === null) this.#fail(storageError(thrown, doing, this.#parts.directory));
      throw this.#refusal ?? thrown;
    }
  }

  #start(): void {
    if (this.#work !== null) return;
    if (this.#settleTimer !== null) clearTimeout(this.#settleTimer);
    this.#work = this.#drain();
  }

  async #drain(): Promise<void> {
    // One turn of the event loop's microtasks, so that simultaneous appends share the first write.
    await Promise.resolve();
    while (this.#queue.length > 0) {
      const group = this.#takeGroup();
      this.#inFlight = group;
      try {
        await this.#writeGroup(group);
      } catch (thrown) {
        this.#fail(storageError(thrown, "write the log", this.#parts.directory));
        break;
      }
      this.#inFlight = [];
      for (const pending of group) pending.resolve();
      if (group[0]?.kind === "install") await this.#prune().catch(() => undefined);
    }
    this.#work = null;
    if (this.#refusal === null) {
      this.#settleTimer = setTimeout(() => {
        if (this.#work === null && this.#refusal === null) this.#work = this.#settleThenDrain();
      }, SETTLE_MS);
      this.#settleTimer.unref();
    }
  }

  #takeGroup(): readonly Pending[] {
    let bytes = 0;
    let count = 0;
    for (const pending of this.#queue) {
      bytes += pending.bytes;
      if (count > 0 && (bytes > GROUP_BYTES || pending.prepare !== null)) break;
      count++;
    }
    return this.#queue.splice(0, count);
  }

  async #writeGroup(group: readonly Pending[]): Promise<void> {
    const after = group.at(-1)?.after;
    // Durable before the batch that relies on it.
    await group[0]?.prepare?.();
    if (after === undefined || group.every((pending) => pending.isEmpty)) return;
    const startedAt = performance.now();
    await this.#writeMarked(
      group.flatMap((pending) => pending.changes),
      after,
    );
    const tookMs = performance.now() - startedAt;
    this.#counts.batches++;
    for (const pending of group) {
      if (!pending.isEmpty) this.#counts.writes++;
      this.#counts.entries += pending.entryCount;
    }
    this.#writeSeconds.observe(tookMs / 1000);
    this.#counts.slowestWriteMs = Math.max(this.#counts.slowestWriteMs, tookMs);
  }

  /** Makes `changes` durable, with a mark that says what the log is after them. */
  async #writeMarked(changes: readonly LogChange[], after: MarkedState): Promise<void> {
    const mark: Mark = {
      ...this.#mark,
      ...after,
      sequence: this.#mark.sequence + 1,
      previousDigest: digestOf(this.#markBytes),
    };
    const bytes = encodeMark(mark);
    // The log first and the mirror second: verify-storage.ts proves why, and why nothing may be acknowledged in
    // between.
    await this.#parts.store.write(changes, bytes);
    await this.#parts.mirror.write(bytes);
    this.#mark = mark;
    this.#markBytes = bytes;
  }

  async #settleThenDrain(): Promise<void> {
    await this.#settle();
    // Also while closing, so that earlier writes finish. After a failure, the queue is empty.
    if (this.#queue.length > 0) await this.#drain();
    else this.#work = null;
  }

  /** Writes a commit index that no write has included yet, and the newest mark to the slot that does not have it. */
  async #settle(): Promise<void> {
    try {
      const { state } = this.#log;
      if (this.#mark.hardState.commit < state.hardState.commit) await this.#writeMarked([], state);
      await this.#parts.mirror.write(this.#markBytes);
    } catch (thrown) {
      this.#fail(storageError(thrown, "write the mirror of the hard state", this.#parts.directory));
    }
  }

  /** Refuses everything from now on: see the header. */
  #fail(error: StorageError): void {
    this.#refusal = error;
    const waiting = [...this.#inFlight, ...this.#queue];
    this.#inFlight = [];
    this.#queue = [];
    for (const pending of waiting) pending.reject(error);
  }
}

/** True when a write changed nothing of the marked state, or its commit index alone. */
function isSameButCommit(before: MarkedState, after: MarkedState): boolean {
  const [a, b] = [before.hardState, after.hardState];
  const { base, last, recovering, node } = after;
  const same = base === before.base && last === before.last && node === before.node;
  return same && recovering === before.recovering && a.term === b.term && a.vote === b.vote;
}
