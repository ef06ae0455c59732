/**
 * The sender's side of one snapshot transfer to one peer.
 *
 * The MsgSnap is sent first as an offer, and the receiver's response says where to start. From there, chunks are
 * encoded as they can be written, at most one window ahead of what the receiver has confirmed, and are held until
 * confirmed. This bounds memory, and allows chunks lost with a connection to be resent. If the receiver's offset is
 * outside the window (it restarted, or kept data from an earlier transfer), the state is encoded again from the start,
 * skipping what the receiver already has. An offer is repeated until it is answered.
 *
 * States: offered -> (answered) streaming -> over, with exactly one `onEnd` unless it is abandoned. Invariants: the
 * held chunks are contiguous up to the writer's position; nothing is written before the receiver has reported its
 * offset.
 */
import { assert } from "../../core/base/assert.js";
import { isCount, type LogIndex } from "../../core/base/ids.js";
import type { State } from "../../core/model/state.js";
import type { SnapshotFailure } from "./errors.js";
import { type StateChunk, StateWriter } from "./state-stream.js";
import type { OfferMessage, SnapshotStatus } from "./wire/snapshot.js";

/** Progress of a snapshot transfer, for display. */
export interface SnapshotProgress {
  readonly index: LogIndex;
  /** Bytes of the state written, including retransmissions. */
  readonly sentBytes: number;
  /** Length of the prefix that the receiver has confirmed. */
  readonly confirmedBytes: number;
  /** Null until all of it is encoded. */
  readonly totalBytes: number | null;
}

export interface OutgoingOptions {
  readonly message: OfferMessage;
  readonly transfer: number;
  readonly chunkBytes: number;
  /** Delay before an unanswered offer is repeated. */
  readonly retryMs: number;
  /** Time without progress after which the transfer fails. */
  readonly timeoutMs: number;
  readonly nowMs: () => number;
  readonly offer: () => void;
  /** There may be a chunk to write now. */
  readonly onWritable: () => void;
  /** `failure`: null when the receiver has all of it. */
  readonly onEnd: (failure: SnapshotFailure | null, reason: string) => void;
}

/** A chunk that the receiver has not confirmed. */
interface Held {
  readonly chunk: StateChunk;
  /** The frame that carries it; null: to be written, for the first time or again. */
  frame: Buffer | null;
}

/** Maximum number of chunks held. */
const WINDOW_CHUNKS = 8;
/** Number of chunks encoded in one batch while skipping. */
const SKIP_CHUNKS = 4;

export class OutgoingSnapshot {
  readonly message: OfferMessage;
  readonly transfer: number;
  readonly #options: OutgoingOptions;
  readonly #state: State;
  #writer: StateWriter;
  #held: Held[] = [];
  /** Chunks that end at or before this are not sent. */
  #skipTo = 0;
  #skipping = false;
  #sentBytes = 0;
  #confirmedBytes = 0;
  #totalBytes: number | null = null;
  /** The incarnation and sequence number of the last status; null: the offer is unanswered. */
  #receiver: { readonly incarnation: number; readonly seq: number } | null = null;
  #mayWrite = false;
  #heardMs: number;
  #progressMs: number;
  #over = false;

  constructor(options: OutgoingOptions) {
    const state = options.message.snapshot.data as State;
    assert(isCount(state?.appliedIndex), "a MsgSnap without a state");
    this.#options = options;
    this.message = options.message;
    this.transfer = options.transfer;
    this.#state = state;
    this.#writer = new StateWriter(state, options.chunkBytes);
    this.#heardMs = options.nowMs();
    this.#progressMs = this.#heardMs;
    options.offer();
  }

  get progress(): SnapshotProgress {
    const sentBytes = this.#sentBytes;
    const confirmedBytes = this.#confirmedBytes;
    const totalBytes = this.#totalBytes;
    return { index: this.message.snapshot.index, sentBytes, confirmedBytes, totalBytes };
  }

  /** The chunk to be written next; null when none is due. */
  peek(): StateChunk | null {
    if (this.#over || !this.#mayWrite) return null;
    const due = this.#held.find(({ frame }) => frame === null) ?? this.#make();
    return due?.chunk ?? null;
  }

  /** Records that the chunk from `peek` was written as that frame. */
  written(chunk: StateChunk, frame: Buffer): void {
    const held = this.#held.find((one) => one.chunk === chunk);
    if (held !== undefined) held.frame = frame;
    this.#sentBytes += chunk.data.length;
  }

  /** A connection was lost with these frames not acknowledged. */
  onLost(frames: ReadonlySet<Buffer>): void {
    for (const held of this.#held) if (held.frame !== null && frames.has(held.frame)) held.frame = null;
  }

  /** A status of the receiver in its given incarnation; `seq`: its number in that incarnation. */
  onStatus(incarnation: number, seq: number, status: SnapshotStatus): void {
    if (this.#over || status.transfer !== this.transfer) return;
    const isSameIncarnation = this.#receiver?.incarnation === incarnation;
    if (isSameIncarnation && seq < (this.#receiver?.seq ?? 0)) return;
    this.#receiver = { incarnation, seq };
    this.#heardMs = this.#options.nowMs();
    switch (status.state) {
      case "done":
        return this.#end(null, "the peer has it");
      case "refused":
        return this.#end(status.reason, status.message);
      case "unknown":
        this.#writeAllAgain();
        this.#mayWrite = false;
        return this.#options.offer();
      case "receiving":
        // Anything delivered to the receiver's previous incarnation was lost with it.
        if (!isSameIncarnation) this.#writeAllAgain();
        this.#mayWrite = true;
        this.#confirm(status.offset);
        this.#options.onWritable();
    }
  }

  /** Repeats the offer, or gives up, when it is time. */
  sweep(nowMs: number): void {
    if (this.#over) return;
    const stuckMs = Math.round(nowMs - this.#progressMs);
    if (stuckMs > this.#options.timeoutMs) {
      return this.#end("snapshot_stuck", `nothing confirmed for ${stuckMs} ms`);
    }
    if (nowMs - this.#heardMs <= this.#options.retryMs) return;
    this.#heardMs = nowMs;
    this.#options.offer();
  }

  /** Ends it as failed. */
  fail(failure: SnapshotFailure, reason: string): void {
    this.#end(failure, reason);
  }

  /** Ends it without reporting a result, because another transfer replaces it. */
  abandon(): void {
    this.#over = true;
    this.#held = [];
  }

  #end(failure: SnapshotFailure | null, reason: string): void {
    if (this.#over) return;
    this.abandon();
    this.#options.onEnd(failure, reason);
  }

  /** The receiver has the first `offset` bytes. */
  #confirm(offset: number): void {
    if (offset !== this.#confirmedBytes) this.#progressMs = this.#options.nowMs();
    this.#confirmedBytes = offset;
    const base = this.#held[0]?.chunk.offset ?? this.#writer.position;
    if (offset < base) {
      // The receiver lost data that it had confirmed: encode again from the start.
      this.#writer = new StateWriter(this.#state, this.#options.chunkBytes);
      this.#held = [];
    }
    while (this.#held[0] !== undefined && endOf(this.#held[0].chunk) <= offset) this.#held.shift();
    this.#skipTo = offset;
    if (this.#writer.ended && offset > this.#writer.position)
      this.#end("snapshot_stuck", `the peer says that it has ${offset} of ${this.#writer.position} bytes`);
  }

  /** Makes the next chunk that has to be written; null when there is none, or none yet. */
  #make(): Held | null {
    if (this.#held.length >= WINDOW_CHUNKS) return null;
    for (let skipped = 0; skipped <= SKIP_CHUNKS; skipped++) {
      const chunk = this.#writer.next();
      if (this.#writer.ended) this.#totalBytes = this.#writer.position;
      if (chunk === null) return null;
      if (endOf(chunk) > this.#skipTo || chunk.digest !== null) {
        const held: Held = { chunk, frame: null };
        this.#held.push(held);
        return held;
      }
    }
    this.#skipLater();
    return null;
  }

  /** Skipping a large prefix takes time, so yield to the event loop in between. Skipping counts as progress. */
  #skipLater(): void {
    if (this.#skipping) return;
    this.#skipping = true;
    setImmediate(() => {
      this.#skipping = false;
      this.#progressMs = this.#options.nowMs();
      if (!this.#over) this.#options.onWritable();
    });
  }

  #writeAllAgain(): void {
    for (const held of this.#held) held.frame = null;
  }
}

function endOf({ offset, data }: StateChunk): number {
  return offset + data.length;
}
