/**
 * Outbound traffic to one peer: its queue, and which of its connections (connection-pool.ts) carries what.
 *
 * - Rare, important messages (votes, views, forwarded writes) go over all connections, as does every small message
 *   while there is packet loss. The receiver deduplicates by sequence number.
 * - Otherwise heartbeats alternate between the connections, so that each is known to work. Everything else uses one
 *   connection, because reordered appends are rejected and resent.
 * - Snapshot chunks are encoded when they can be written. They alternate with other large messages, and come after
 *   everything urgent.
 */
import type { LogIndex, WitnessId } from "../../core/base/ids.js";
import type { PeerMessage } from "../../core/witness/contract.js";
import type { StructuredLog } from "../../io/log/levels.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import { ConnectionPool } from "./connection-pool.js";
import type { Path } from "./connection-slot.js";
import { type RefusalReason, refusalReason, type SnapshotFailure } from "./errors.js";
import {
  type Connection,
  type ConnectionEnd,
  type ConnectionOptions,
  PEER_METHOD,
} from "./grpc/connection.js";
import type { RateLimitedLog } from "./log.js";
import { type Outgoing, PeerQueue, type QueueLimits, supersedingKey, trafficOf } from "./queue.js";
import { OutgoingSnapshot, type SnapshotProgress } from "./snapshot-out.js";
import type { TransportTiming } from "./timing.js";
import { encodeFrame, type FrameBody } from "./wire/frame.js";
import type { OfferMessage, SnapshotStatus } from "./wire/snapshot.js";

/** Maximum size of a frame that may be sent over every connection. */
const SMALL_BYTES = 4096;
/**
 * Above this loss rate, every small frame is duplicated. A duplicate masks the loss of a packet with nothing behind it,
 * which TCP takes a fifth of a second to retransmit. One late acknowledgement is enough to exceed it.
 */
const LOSS_WORTH_COPIES = 0.005;
/** Frames move to another connection after this long without an acknowledgement on theirs. Unit: ms. */
const TIMEOUT_MS = 150;
/** Heartbeats closer together than this stay on one connection. Unit: ms. */
const BURST_MS = 20;
/** What a chunk leaves free on its connection, for urgent frames. Unit: bytes. */
const CHUNK_MARGIN = 32 * 1024;
/** Maximum size of a chunk's frame, excluding its data. Unit: bytes. */
const CHUNK_OVERHEAD = 128;

export interface PeerLinkOptions {
  readonly peer: WitnessId;
  readonly addresses: readonly HostPort[];
  /** The first sequence number. An incarnation never reuses a number for the same peer. */
  readonly firstSeq: number;
  readonly hello: ConnectionOptions["hello"];
  readonly lookup: ConnectionOptions["lookup"];
  readonly timing: TransportTiming;
  readonly limits: QueueLimits & { readonly frameBytes: number };
  readonly secure: ConnectionOptions["secure"];
  readonly nowMs: () => number;
  readonly log: StructuredLog;
  readonly quiet: RateLimitedLog;
  readonly snapshots: SnapshotSending;
}

/** How snapshots are sent. */
export interface SnapshotSending {
  /** Maximum data in one chunk. */
  readonly chunkBytes: number;
  /** Delay before an unanswered offer is repeated. */
  readonly retryMs: number;
  /** Time without progress after which a snapshot is abandoned. */
  readonly timeoutMs: number;
  /** The number of the next transfer of this incarnation. */
  readonly nextTransfer: () => number;
  readonly onSent: (to: WitnessId, index: LogIndex, ok: boolean) => void;
}

/** Monotonic counters of outbound traffic. */
export interface SentCounters {
  /** Messages written to at least one connection. */
  messages: number;
  /** Messages too large for a frame. */
  tooLarge: number;
  /** Connections that were lost or replaced after they had worked. */
  replaced: number;
  /** Streams that the peer refused, by its reason. */
  refused: Partial<Record<RefusalReason | "other", number>>;
}

export class PeerLink {
  readonly peer: WitnessId;
  readonly queue: PeerQueue;
  readonly pool: ConnectionPool;
  readonly sent: SentCounters = { messages: 0, tooLarge: 0, replaced: 0, refused: {} };
  /** Why the last lost or refused connection ended, for display; null if there has been none. */
  lastTrouble: string | null = null;
  lastAckMs: number | null = null;
  readonly #options: PeerLinkOptions;
  #bulk: Connection | null = null;
  #seq: number;
  /** Null until the first state change is logged. */
  #wasUp: boolean | null = null;
  readonly #openedMs: number;
  #closed = false;
  /** An `unknown_peer` refusal has been logged, and is not logged again until the peer accepts this witness. */
  #loggedUnknown = false;
  #snapshot: OutgoingSnapshot | null = null;
  /** True when a chunk goes before the queued bulk messages. */
  #chunkIsNext = false;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
    this.#openedMs = options.nowMs();
    this.peer = options.peer;
    this.queue = new PeerQueue(options.limits);
    this.#seq = options.firstSeq;
    const { hello, lookup, secure, timing, nowMs } = options;
    this.pool = new ConnectionPool(
      {
        method: PEER_METHOD,
        hello,
        lookup,
        secure,
        timing,
        nowMs,
        ping: (atMs) => encodeFrame({ seq: 0, sentMs: atMs, body: { kind: "ping" } }),
        onAck: () => {
          this.lastAckMs = nowMs();
          this.#loggedUnknown = false;
        },
        onWritable: () => this.#flush(),
        onLost: (connection, path, end) => this.#onLost(connection, path, end),
      },
      options.addresses,
    );
  }

  /** The number that the next message gets. */
  get nextSeq(): number {
    return this.#seq;
  }

  /** Sends the message as soon as a connection has room; until then it is queued, and may be dropped. */
  send(message: PeerMessage, urgent: boolean): void {
    this.#sendBody({ kind: "message", message }, urgent, urgent ? supersedingKey(message) : null);
  }

  /** Answers the sender of a snapshot; a newer answer replaces one that still waits. */
  sendStatus(status: SnapshotStatus): void {
    this.#sendBody({ kind: "status", status }, true, "status");
  }

  /**
   * Streams the snapshot of a MsgSnap. A transfer in progress continues unless the new snapshot has a later index or
   * term. In that case the new one replaces it, and only the new one's result is reported.
   */
  sendSnapshot(message: OfferMessage): void {
    const { onSent, nextTransfer, ...rest } = this.#options.snapshots;
    const { index } = message.snapshot;
    if (this.#closed) return;
    if (this.#snapshot !== null) {
      const before = this.#snapshot.message;
      if (index <= before.snapshot.index && message.term <= before.term) return;
      this.#snapshot.abandon();
    }
    const transfer = nextTransfer();
    this.#options.log.info(
      { peer: this.peer, index },
      `sending ${this.peer} a snapshot of the state at log index ${index}`,
    );
    this.#snapshot = new OutgoingSnapshot({
      ...rest,
      message,
      transfer,
      nowMs: this.#options.nowMs,
      offer: () => this.#sendBody({ kind: "offer", offer: { transfer, message } }, true, "offer"),
      onWritable: () => this.#flush(),
      onEnd: (failure, reason) => this.#onSnapshotEnd(message, failure, reason),
    });
  }

  /** Handles the peer's status for the snapshot being sent to it. */
  onStatus(incarnation: number, seq: number, status: SnapshotStatus): void {
    this.#snapshot?.onStatus(incarnation, seq, status);
  }

  /** Progress of the current snapshot transfer; null: there is none. */
  get snapshotProgress(): SnapshotProgress | null {
    return this.#snapshot?.progress ?? null;
  }

  /** Stops the current snapshot transfer without notifying the receiver. */
  abandonSnapshot(why: string): void {
    if (this.#snapshot === null) return;
    const { index } = this.#snapshot.message.snapshot;
    this.#snapshot.abandon();
    this.#snapshot = null;
    this.#options.log.info(
      { peer: this.peer, index },
      `stopped sending ${this.peer} the snapshot at log index ${index}: ${why}`,
    );
  }

  #onSnapshotEnd(message: OfferMessage, failure: SnapshotFailure | null, reason: string): void {
    const { peer } = this;
    const { index } = message.snapshot;
    this.#snapshot = null;
    if (failure === null)
      this.#options.log.info({ peer, index }, `${peer} has received the snapshot at log index ${index}`);
    else
      this.#options.log.warn(
        { peer, index, code: failure },
        `the snapshot at log index ${index} did not reach ${peer}: ${reason}`,
      );
    this.#options.snapshots.onSent(peer, index, failure === null);
  }

  #sendBody(body: FrameBody, urgent: boolean, key: string | null): void {
    if (this.#closed) return;
    const madeMs = this.#options.nowMs();
    const seq = this.#seq;
    const bytes = encodeFrame({ seq, sentMs: madeMs, body });
    if (bytes.length > this.#options.limits.frameBytes) {
      this.sent.tooLarge += 1;
      const fields = { peer: this.peer, bytes: bytes.length, limit: this.#options.limits.frameBytes };
      this.#options.quiet.warn(
        `large ${this.peer}`,
        fields,
        `a message to ${this.peer} was not sent: it has ${bytes.length} bytes, and ${this.#options.limits.frameBytes} are allowed`,
      );
      return;
    }
    this.#seq += 1;
    this.queue.push({ seq, bytes, urgent, key, traffic: trafficOf(body), madeMs });
    this.#flush();
  }

  /** Replaces stalled connections, dials missing ones and pings idle ones. */
  sweep(nowMs: number): void {
    this.pool.sweep(nowMs);
    this.#snapshot?.sweep(nowMs);
    this.#flush();
    this.#logReachability(nowMs);
  }

  /** The peer was removed: like `close`, but also fails a snapshot in progress. */
  remove(): void {
    this.#snapshot?.fail("snapshot_peer_removed", "the peer was removed");
    this.close();
  }

  /** Closes every connection permanently, and drops queued messages. */
  close(): void {
    this.#snapshot?.abandon();
    this.#closed = true;
    this.pool.close("the link to this peer is closed");
  }

  #flush(): void {
    while (this.#flushOne("urgent"));
    for (;;) {
      const isBulkDue = this.queue.peek("bulk", this.#options.nowMs()) !== undefined;
      // Keep strictly to the turns, even if the other side's frame is small enough to slip through: a large message
      // needs an empty connection.
      const wrote = isBulkDue && !this.#chunkIsNext ? this.#flushOne("bulk") : this.#writeChunk(isBulkDue);
      if (!wrote) return;
    }
  }

  /** Writes the next message of a lane; false if there is none, or no connection has room. */
  #flushOne(kind: "urgent" | "bulk"): boolean {
    const next = this.queue.peek(kind, this.#options.nowMs());
    if (next === undefined || !this.#write(next)) return false;
    this.queue.take(kind);
    this.sent.messages += 1;
    if (kind === "bulk") this.#chunkIsNext = this.#snapshot !== null;
    return true;
  }

  /** Writes a snapshot chunk if one is due; otherwise gives the turn to bulk messages. */
  #writeChunk(isBulkDue: boolean): boolean {
    const snapshot = this.#snapshot;
    const chunk = snapshot?.peek() ?? null;
    this.#chunkIsNext = chunk !== null;
    if (snapshot === null || chunk === null) return isBulkDue;
    const room = chunk.data.length + CHUNK_OVERHEAD + CHUNK_MARGIN;
    const [connection] = this.#chooseBulk(this.pool.connections().filter((one) => one.canTake(room)));
    if (connection === undefined) return false;
    const body: FrameBody = { kind: "chunk", chunk: { ...chunk, transfer: snapshot.transfer } };
    const frame = encodeFrame({ seq: 0, sentMs: this.#options.nowMs(), body });
    connection.write(frame, null);
    snapshot.written(chunk, frame);
    this.#chunkIsNext = false;
    return true;
  }

  /** True if it was written to at least one connection. */
  #write(item: Outgoing): boolean {
    const ready = this.pool.connections().filter((connection) => connection.canTake(item.bytes.length));
    const small = item.bytes.length <= SMALL_BYTES;
    const one = small && this.#isWorthCopies(item) ? [] : this.#chooseOne(ready, item);
    const chosen = small && one.length === 0 ? ready : one;
    for (const connection of chosen) connection.write(item.bytes, item);
    return chosen.length > 0;
  }

  #isWorthCopies({ traffic }: Outgoing): boolean {
    if (traffic === "single") return true;
    const { rttMs, lossEstimate } = this.pool.roundTrips();
    return rttMs === null || lossEstimate > LOSS_WORTH_COPIES;
  }

  /** The connection for a frame that is not duplicated; empty: any ready connection will do. */
  #chooseOne(ready: readonly Connection[], { traffic }: Outgoing): Connection[] {
    if (traffic !== "heartbeat") return this.#chooseBulk(ready);
    const nowMs = this.#options.nowMs();
    const fit = ready.filter((one) => one.state === "proven" && one.waitedMs(nowMs) <= TIMEOUT_MS);
    fit.sort((a, b) => a.lastWriteMs - b.lastWriteMs);
    // Keep a burst on one connection, to preserve its order.
    const newest = fit.at(-1);
    return newest !== undefined && nowMs - newest.lastWriteMs < BURST_MS ? [newest] : fit.slice(0, 1);
  }

  #chooseBulk(ready: readonly Connection[]): Connection[] {
    const nowMs = this.#options.nowMs();
    const current = this.#bulk;
    if (current !== null && current.state === "proven" && current.waitedMs(nowMs) <= TIMEOUT_MS) {
      // It is making progress. If it is merely full, waiting for it preserves the order.
      return ready.includes(current) ? [current] : [];
    }
    const lastAck = (connection: Connection): number => connection.lastAckMs ?? Number.NEGATIVE_INFINITY;
    const best = ready
      .filter((connection) => connection.state === "proven")
      .sort((a, b) => a.waitedMs(nowMs) - b.waitedMs(nowMs) || lastAck(b) - lastAck(a))[0];
    this.#bulk = best ?? null;
    return best === undefined ? [] : [best];
  }

  #onLost(connection: Connection, path: Path, end: ConnectionEnd): void {
    if (this.#bulk === connection) this.#bulk = null;
    if (this.#closed) return;
    this.#snapshot?.onLost(new Set(connection.unacknowledged().map(({ frame }) => frame)));
    this.#sendAgain(connection);
    const address = formatHostPort(path.address);
    if (connection.lastAckMs !== null) this.sent.replaced += 1;
    if (connection.lastAckMs !== null && connection.waitedMs(connection.closedAtMs) > 0)
      path.roundTrips.addLost();
    if (end.kind === "refused") {
      const reason = refusalReason(end.details) ?? "other";
      this.sent.refused[reason] = (this.sent.refused[reason] ?? 0) + 1;
      this.lastTrouble = `${address}: ${end.details}`;
      this.#logRefusal(address, reason, end.details);
      return;
    }
    if (end.kind !== "spared") this.lastTrouble = `${address}: ${end.reason}`;
    this.#options.log.debug({ peer: this.peer, address }, `connection ended: ${end.reason}`);
  }

  /** A peer that no longer knows this witness, or does not know it yet, may refuse it for days: log that only once. */
  #logRefusal(address: string, reason: RefusalReason | "other", details: string): void {
    if (reason === "unknown_peer" && this.#loggedUnknown) return;
    this.#loggedUnknown = reason === "unknown_peer";
    const fields = { peer: this.peer, address, reason };
    this.#options.quiet.warn(
      `refused ${this.peer} ${reason}`,
      fields,
      `witness ${this.peer} refuses this witness: ${details}`,
    );
  }

  /**
   * Resends unacknowledged messages from a lost connection that nothing newer supersedes, such as a forwarded write. If
   * one did arrive, the receiver drops the duplicate.
   */
  #sendAgain(connection: Connection): void {
    for (const { item } of [...connection.unacknowledged()].reverse()) {
      if (item !== null && item.key === null) this.queue.putBack(item);
    }
  }

  /** Logs one line when the peer has long been silent, even if it never responded, and one when it returns. */
  #logReachability(nowMs: number): void {
    const silentMs = Math.round(nowMs - (this.lastAckMs ?? this.#openedMs));
    const isSilent = silentMs > this.#options.timing.silentMs;
    const isUp = this.lastAckMs !== null && !isSilent;
    if (isUp === this.#wasUp || (!isUp && !isSilent)) return;
    this.#wasUp = isUp;
    const { peer } = this;
    if (isUp) this.#options.log.info({ peer }, `witness ${peer} is reachable`);
    else
      this.#options.log.warn(
        { peer, silentMs, trouble: this.lastTrouble },
        `witness ${peer} is unreachable: ${this.lastTrouble ?? "no answer"}`,
      );
  }
}
