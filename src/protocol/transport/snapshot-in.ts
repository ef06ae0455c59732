/**
 * Incoming snapshots: assembled from chunks, verified, and delivered once, complete.
 *
 * At most one snapshot per peer is being assembled. It outlives connections, and the transfer that started it: if the
 * same incarnation offers the same snapshot again, the received data is kept and the sender is told where to resume (a
 * chunk alone never starts a snapshot). Chunks may be duplicated or reordered: early ones wait, up to a limit, and old
 * ones are skipped. Each is decoded on arrival, which spreads the work and avoids holding the whole encoding. The
 * result of a transfer is remembered, so that stragglers get the same response and nothing is delivered twice.
 *
 * Limits: `limitBytes` of encoding, `EARLY_CHUNKS` waiting chunks, and `ageMs` without a chunk. A snapshot from a later
 * term cancels those from earlier terms, whose leaders have been deposed.
 */
import { crc32c } from "../../core/base/crc32c.js";
import type { WitnessId } from "../../core/base/ids.js";
import type { State } from "../../core/model/state.js";
import type { Message } from "../../core/raft/types.js";
import type { StructuredLog } from "../../io/log/levels.js";
import { StateReader } from "./state-stream.js";
import type {
  OfferMessage,
  SnapshotChunk,
  SnapshotOffer,
  SnapshotRefusal,
  SnapshotStatus,
} from "./wire/snapshot.js";

/** The sender of a frame. */
export interface Origin {
  readonly from: WitnessId;
  readonly incarnation: number;
  /** The disk ID that it reported. */
  readonly disk: string;
  /** The newest log version that it can read. */
  readonly logVersion: number;
}

export interface IncomingOptions {
  /** Maximum size of an encoded snapshot. */
  readonly limitBytes: number;
  /** Time without a chunk after which a partial snapshot is dropped. */
  readonly ageMs: number;
  readonly nowMs: () => number;
  readonly log: StructuredLog;
  readonly answer: (to: WitnessId, status: SnapshotStatus) => void;
  readonly onSnapshot: (message: Message, origin: Origin) => void;
}

/** A snapshot being assembled. */
interface Assembly {
  readonly incarnation: number;
  transfer: number;
  readonly message: OfferMessage;
  readonly reader: StateReader;
  /** Chunks ahead of the gap, by offset. */
  readonly early: Map<number, SnapshotChunk>;
  touchedMs: number;
}

/** What is known of the snapshots of one peer. */
interface Inbox {
  current: Assembly | null;
  /** The final status of the last finished transfer. */
  last: SnapshotStatus | null;
}

/** More than any sender has in flight. */
const EARLY_CHUNKS = 32;

export class IncomingSnapshots {
  readonly #options: IncomingOptions;
  readonly #inboxes = new Map<WitnessId, Inbox>();

  constructor(options: IncomingOptions) {
    this.#options = options;
  }

  /** Starts or resumes an offered snapshot, and responds with the offset to continue from. */
  onOffer(origin: Origin, { transfer, message }: SnapshotOffer): void {
    const inbox = this.#inbox(origin.from);
    if (this.#answerIfEnded(origin, inbox, transfer)) return;
    const { current } = inbox;
    if (current !== null && isOlder(current, origin.incarnation, transfer, message)) return;
    if (current !== null && isSame(current, origin.incarnation, message)) current.transfer = transfer;
    else inbox.current = this.#begin(origin, transfer, message);
    this.#answerPosition(origin, inbox.current ?? current);
  }

  /** Handles a chunk, which may be a duplicate, early or late. */
  onChunk(origin: Origin, chunk: SnapshotChunk): void {
    const inbox = this.#inbox(origin.from);
    const { transfer } = chunk;
    if (this.#answerIfEnded(origin, inbox, transfer)) return;
    const { current } = inbox;
    if (current === null || current.incarnation !== origin.incarnation || current.transfer < transfer) {
      this.#options.answer(origin.from, { incarnation: origin.incarnation, transfer, state: "unknown" });
      return;
    }
    // It belongs to a transfer that a newer one has replaced.
    if (current.transfer > transfer) return;
    current.touchedMs = this.#options.nowMs();
    this.#take(origin, inbox, current, chunk);
  }

  /** Drops partial snapshots that have timed out. */
  sweep(nowMs: number): void {
    for (const [from, inbox] of this.#inboxes) {
      if (inbox.current !== null && nowMs - inbox.current.touchedMs > this.#options.ageMs)
        this.#forget(from, inbox, "the rest did not arrive");
    }
  }

  /** Drops the state of removed peers. */
  updatePeers(peers: readonly WitnessId[]): void {
    for (const from of this.#inboxes.keys()) if (!peers.includes(from)) this.#inboxes.delete(from);
  }

  #inbox(from: WitnessId): Inbox {
    const inbox = this.#inboxes.get(from) ?? { current: null, last: null };
    this.#inboxes.set(from, inbox);
    return inbox;
  }

  /** True for stragglers from a finished transfer. Those from the latest one get its final status again. */
  #answerIfEnded({ from, incarnation }: Origin, { last }: Inbox, transfer: number): boolean {
    if (last === null || last.incarnation !== incarnation || transfer > last.transfer) return false;
    if (transfer === last.transfer) this.#options.answer(from, last);
    return true;
  }

  #begin({ from, incarnation }: Origin, transfer: number, message: OfferMessage): Assembly {
    for (const [other, inbox] of this.#inboxes) {
      if (inbox.current === null || (other !== from && inbox.current.message.term >= message.term)) continue;
      this.#forget(other, inbox, "a newer one replaces it");
    }
    const { index } = message.snapshot;
    this.#options.log.info(
      { peer: from, index },
      `receiving a snapshot of the state at log index ${index} from ${from}`,
    );
    return {
      incarnation,
      transfer,
      message,
      reader: new StateReader(),
      early: new Map(),
      touchedMs: this.#options.nowMs(),
    };
  }

  #forget(from: WitnessId, inbox: Inbox, why: string): void {
    const fields = { peer: from, index: inbox.current?.message.snapshot.index };
    this.#options.log.info(fields, `dropped the part of a snapshot that had arrived from ${from}: ${why}`);
    inbox.current = null;
  }

  #take(origin: Origin, inbox: Inbox, current: Assembly, chunk: SnapshotChunk): void {
    const { limitBytes } = this.#options;
    const { offset, data, checksum } = chunk;
    if (crc32c(data) !== checksum)
      return this.#refuse(origin, inbox, "snapshot_checksum", `the chunk at ${offset} has a wrong checksum`);
    if (offset + data.length > limitBytes)
      return this.#refuse(
        origin,
        inbox,
        "snapshot_too_large",
        `larger than the limit of ${limitBytes} bytes`,
      );
    if (offset > current.reader.position) {
      current.early.set(offset, chunk);
      // The farthest was meant for an earlier process of this witness. A near one would never be sent again.
      if (current.early.size > EARLY_CHUNKS) current.early.delete(Math.max(...current.early.keys()));
      return;
    }
    for (let next: SnapshotChunk | undefined = chunk; next !== undefined; next = dueOf(current)) {
      const error = current.reader.push(next.data.subarray(current.reader.position - next.offset));
      if (error !== null) return this.#refuse(origin, inbox, "snapshot_undecodable", error);
      if (next.digest !== null) return this.#finish(origin, inbox, current, next);
    }
    this.#answerPosition(origin, current);
  }

  #finish(origin: Origin, inbox: Inbox, current: Assembly, last: SnapshotChunk): void {
    const { reader, message, incarnation, transfer } = current;
    const digest = reader.digest();
    if (
      reader.position !== last.offset + last.data.length ||
      !last.digest?.every((byte, at) => byte === digest[at])
    )
      return this.#refuse(
        origin,
        inbox,
        "snapshot_checksum",
        "the digest of the complete snapshot does not match",
      );
    const state = reader.finish();
    if ("error" in state) return this.#refuse(origin, inbox, "snapshot_undecodable", state.error);
    const mismatch = mismatchOf(state, message);
    if (mismatch !== null) return this.#refuse(origin, inbox, "snapshot_undecodable", mismatch);
    inbox.current = null;
    inbox.last = { incarnation, transfer, state: "done" };
    const { index } = message.snapshot;
    this.#options.log.info(
      { peer: origin.from, index, bytes: reader.position },
      `received the snapshot at log index ${index} from ${origin.from}`,
    );
    this.#options.onSnapshot({ ...message, snapshot: { ...message.snapshot, data: state } }, origin);
    this.#options.answer(origin.from, inbox.last);
  }

  #refuse(origin: Origin, inbox: Inbox, reason: SnapshotRefusal, message: string): void {
    const { current } = inbox;
    if (current === null) return;
    const { incarnation, transfer } = current;
    inbox.current = null;
    inbox.last = { incarnation, transfer, state: "refused", reason, message };
    this.#options.log.warn(
      { peer: origin.from, code: reason, index: current.message.snapshot.index },
      `refused a snapshot from ${origin.from}: ${message}`,
    );
    this.#options.answer(origin.from, inbox.last);
  }

  #answerPosition({ from, incarnation }: Origin, current: Assembly | null): void {
    if (current === null) return;
    const { transfer, reader } = current;
    this.#options.answer(from, { incarnation, transfer, state: "receiving", offset: reader.position });
  }
}

/** True for the same snapshot from the same incarnation, which has an identical encoding. */
function isSame(
  { incarnation, message }: Assembly,
  offeredIncarnation: number,
  offered: OfferMessage,
): boolean {
  const { snapshot, term } = message;
  return (
    incarnation === offeredIncarnation &&
    term === offered.term &&
    snapshot.index === offered.snapshot.index &&
    snapshot.term === offered.snapshot.term
  );
}

/** True for an offer superseded by the snapshot being received. A new incarnation leads in a later term. */
function isOlder(current: Assembly, incarnation: number, transfer: number, offered: OfferMessage): boolean {
  return current.incarnation === incarnation
    ? transfer < current.transfer
    : offered.term < current.message.term;
}

/** The waiting chunk that continues at the reader's position, if any. */
function dueOf({ early, reader }: Assembly): SnapshotChunk | undefined {
  for (const [offset, chunk] of early) {
    if (offset > reader.position) continue;
    early.delete(offset);
    if (offset + chunk.data.length > reader.position) return chunk;
  }
  return undefined;
}

/** Why the state does not match the one announced in the message, or null. */
function mismatchOf({ appliedIndex, appliedTerm }: State, { snapshot }: OfferMessage): string | null {
  if (appliedIndex === snapshot.index && appliedTerm === snapshot.term) return null;
  return `the state has index ${appliedIndex} and term ${appliedTerm}, but ${snapshot.index} and ${snapshot.term} were announced`;
}
