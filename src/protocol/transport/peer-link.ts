/**
 * Everything that is sent to one peer: its queue, and which of its connections (connection-pool.ts) carries what.
 *
 * - Rare messages that matter (votes, views, forwarded writes) go over all connections, and so does every small message
 *   while packets are lost. The receiver knows copies by their number.
 * - Otherwise heartbeats take the connections in turn, so that each one is seen to work. All else goes over one
 *   connection, because appends that overtake each other are rejected and sent again.
 * - Chunks of a snapshot are made when they can be written. They take turns with other large messages, and come after
 *   everything urgent.
 */
import type { LogIndex, WitnessId } from "../../core/base/ids.js";
import type { PeerMessage } from "../../core/witness/contract.js";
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
import type { RateLimitedLog, TransportLog } from "./log.js";
import { type Outgoing, PeerQueue, type QueueLimits, supersedingKey, trafficOf } from "./queue.js";
import { OutgoingSnapshot, type SnapshotProgress } from "./snapshot-out.js";
import type { TransportTiming } from "./timing.js";
import { encodeFrame, type FrameBody } from "./wire/frame.js";
import type { OfferMessage, SnapshotStatus } from "./wire/snapshot.js";

/** A frame of at most so many bytes goes over every connection. */
const SMALL_BYTES = 4096;
/**
 * On a line that loses more than this, every small frame is copied. A copy masks a packet that is lost when nothing
 * follows it, for which TCP waits a fifth of a second; one late acknowledgement is enough to begin.
 */
const LOSS_WORTH_COPIES = 0.005;
/** A frame moves to another connection when its own has brought no acknowledgement for so long. Unit: ms. */
const PATIENCE_MS = 150;
/** Heartbeats that are closer than this do not take turns. Unit: ms. */
const BURST_MS = 20;
/** What a chunk leaves free on its connection, for urgent frames. Unit: bytes. */
const CHUNK_MARGIN = 32 * 1024;
/** What a chunk's frame has besides the data, at most. Unit: bytes. */
const CHUNK_OVERHEAD = 128;

export interface PeerLinkOptions {
  readonly peer: WitnessId;
  readonly addresses: readonly HostPort[];
  /** The number of the first message: numbers of one incarnation are never used twice for one peer. */
  readonly firstSeq: number;
  readonly hello: ConnectionOptions["hello"];
  readonly lookup: ConnectionOptions["lookup"];
  readonly timing: TransportTiming;
  readonly limits: QueueLimits & { readonly frameBytes: number };
  readonly secure: ConnectionOptions["secure"];
  readonly nowMs: () => number;
  readonly log: TransportLog;
  readonly quiet: RateLimitedLog;
  readonly snapshots: SnapshotSending;
}

/** How snapshots are sent. */
export interface SnapshotSending {
  /** Data in one chunk, at most. */
  readonly chunkBytes: number;
  /** An offer without an answer is repeated after so long. */
  readonly retryMs: number;
  /** A snapshot without progress is given up after so long. */
  readonly patienceMs: number;
  /** The number of the next transfer of this incarnation. */
  readonly nextTransfer: () => number;
  readonly onSent: (to: WitnessId, index: LogIndex, ok: boolean) => void;
}

/** What was counted on the way out. Growing only. */
export interface SentCounters {
  /** Messages that at least one connection took. */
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
  readonly sent: SentCounters = { messages: 0, tooLarge: 0, replaced: 0, refused: {} };
  /** Text of the last end of a connection that was lost or refused, for people; null while all went well. */
  lastTrouble: string | null = null;
  lastAckMs: number | null = null;
  private readonly options: PeerLinkOptions;
  private readonly pool: ConnectionPool;
  private bulk: Connection | null = null;
  private seq: number;
  /** Null before either was told. */
  private wasUp: boolean | null = null;
  private readonly openedMs: number;
  private closed = false;
  /** The peer refuses this witness as no peer of its own; said once, until it takes it. */
  private toldUnknown = false;
  private snapshot: OutgoingSnapshot | null = null;
  /** True when a chunk goes before the bulk that waits. */
  private chunkIsNext = false;

  constructor(options: PeerLinkOptions) {
    this.options = options;
    this.openedMs = options.nowMs();
    this.peer = options.peer;
    this.queue = new PeerQueue(options.limits);
    this.seq = options.firstSeq;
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
          this.toldUnknown = false;
        },
        onWritable: () => this.flush(),
        onLost: (connection, path, end) => this.onLost(connection, path, end),
      },
      options.addresses,
    );
  }

  /** Connections to addresses that are gone end, new addresses are dialled, all else goes on. */
  updateAddresses(addresses: readonly HostPort[]): void {
    this.pool.updateAddresses(addresses);
  }

  /** The number that the next message gets. */
  get nextSeq(): number {
    return this.seq;
  }

  /** Sends as soon as a connection can take it, or queues, or drops. */
  send(message: PeerMessage, urgent: boolean): void {
    this.sendBody({ kind: "message", message }, urgent, urgent ? supersedingKey(message) : null);
  }

  /** Answers the sender of a snapshot; a newer answer replaces one that still waits. */
  sendStatus(status: SnapshotStatus): void {
    this.sendBody({ kind: "status", status }, true, "status");
  }

  /**
   * Streams the snapshot of a MsgSnap. One that is under way goes on, unless the new one is of a later index or
   * speaks for a later term: then it takes its place, and only its own end is reported.
   */
  sendSnapshot(message: OfferMessage): void {
    const { onSent, nextTransfer, ...rest } = this.options.snapshots;
    const { index } = message.snapshot;
    if (this.closed) return;
    if (this.snapshot !== null) {
      const before = this.snapshot.message;
      if (index <= before.snapshot.index && message.term <= before.term) return;
      this.snapshot.abandon();
    }
    const transfer = nextTransfer();
    this.options.log.info(
      { peer: this.peer, index },
      `sending ${this.peer} a snapshot of the state at log index ${index}`,
    );
    this.snapshot = new OutgoingSnapshot({
      ...rest,
      message,
      transfer,
      nowMs: this.options.nowMs,
      offer: () => this.sendBody({ kind: "offer", offer: { transfer, message } }, true, "offer"),
      onWritable: () => this.flush(),
      onEnd: (failure, words) => this.onSnapshotEnd(message, failure, words),
    });
  }

  /** What the peer says of a snapshot that it is sent. */
  onStatus(incarnation: number, seq: number, status: SnapshotStatus): void {
    this.snapshot?.onStatus(incarnation, seq, status);
  }

  /** How far the snapshot is that is under way; null: none is. */
  get snapshotProgress(): SnapshotProgress | null {
    return this.snapshot?.progress ?? null;
  }

  /** Stops a snapshot that is under way, without a word to its receiver. */
  abandonSnapshot(why: string): void {
    if (this.snapshot === null) return;
    const { index } = this.snapshot.message.snapshot;
    this.snapshot.abandon();
    this.snapshot = null;
    this.options.log.info(
      { peer: this.peer, index },
      `stopped sending ${this.peer} the snapshot at log index ${index}: ${why}`,
    );
  }

  private onSnapshotEnd(message: OfferMessage, failure: SnapshotFailure | null, words: string): void {
    const { peer } = this;
    const { index } = message.snapshot;
    this.snapshot = null;
    if (failure === null)
      this.options.log.info({ peer, index }, `${peer} has received the snapshot at log index ${index}`);
    else
      this.options.log.warn(
        { peer, index, code: failure },
        `the snapshot at log index ${index} did not reach ${peer}: ${words}`,
      );
    this.options.snapshots.onSent(peer, index, failure === null);
  }

  private sendBody(body: FrameBody, urgent: boolean, key: string | null): void {
    if (this.closed) return;
    const madeMs = this.options.nowMs();
    const seq = this.seq;
    const bytes = encodeFrame({ seq, sentMs: madeMs, body });
    if (bytes.length > this.options.limits.frameBytes) {
      this.sent.tooLarge += 1;
      const fields = { peer: this.peer, bytes: bytes.length, limit: this.options.limits.frameBytes };
      this.options.quiet.warn(
        `large ${this.peer}`,
        fields,
        `a message to ${this.peer} was not sent: it has ${bytes.length} bytes, and ${this.options.limits.frameBytes} are allowed`,
      );
      return;
    }
    this.seq += 1;
    this.queue.push({ seq, bytes, urgent, key, traffic: trafficOf(body), madeMs });
    this.flush();
  }

  /** Replaces what stalls, dials what is missing, pings what is quiet. */
  sweep(nowMs: number): void {
    this.pool.sweep(nowMs);
    this.snapshot?.sweep(nowMs);
    this.flush();
    this.tellChange(nowMs);
  }

  /** How many connections work, and how many there shall be. */
  connectionsUp(nowMs: number): number {
    return this.pool.up(nowMs);
  }

  get connectionsWanted(): number {
    return this.pool.wanted;
  }

  /** Connections dialled so far. */
  get dials(): number {
    return this.pool.dials;
  }

  /** The best path's figures: its smoothed round trip in ms and its loss. */
  roundTrips(): { rttMs: number | null; lossEstimate: number } {
    return this.pool.roundTrips();
  }

  /** The peer is none any more: as `close`, and a snapshot under way has failed. */
  remove(): void {
    this.snapshot?.fail("snapshot_peer_removed", "the peer was removed");
    this.close();
  }

  /** For good: every connection ends, and what waits is dropped. */
  close(): void {
    this.snapshot?.abandon();
    this.closed = true;
    this.pool.close("the link to this peer is closed");
  }

  private flush(): void {
    while (this.flushOne("urgent"));
    for (;;) {
      const isBulkDue = this.queue.peek("bulk", this.options.nowMs()) !== undefined;
      // Whose turn it is waits for it, though the other might be small enough to slip through: a large message
      // needs its connection empty.
      const wrote = isBulkDue && !this.chunkIsNext ? this.flushOne("bulk") : this.writeChunk(isBulkDue);
      if (!wrote) return;
    }
  }

  /** Writes the next message of a lane; false when there is none or no connection takes it. */
  private flushOne(kind: "urgent" | "bulk"): boolean {
    const next = this.queue.peek(kind, this.options.nowMs());
    if (next === undefined || !this.write(next)) return false;
    this.queue.take(kind);
    this.sent.messages += 1;
    if (kind === "bulk") this.chunkIsNext = this.snapshot !== null;
    return true;
  }

  /** Writes a chunk of the snapshot, if one is due; if none is, it is the turn of bulk. */
  private writeChunk(isBulkDue: boolean): boolean {
    const { snapshot } = this;
    const chunk = snapshot?.peek() ?? null;
    this.chunkIsNext = chunk !== null;
    if (snapshot === null || chunk === null) return isBulkDue;
    const room = chunk.data.length + CHUNK_OVERHEAD + CHUNK_MARGIN;
    const [connection] = this.chooseBulk(this.pool.connections().filter((one) => one.canTake(room)));
    if (connection === undefined) return false;
    const body: FrameBody = { kind: "chunk", chunk: { ...chunk, transfer: snapshot.transfer } };
    const frame = encodeFrame({ seq: 0, sentMs: this.options.nowMs(), body });
    connection.write(frame, null);
    snapshot.written(chunk, frame);
    this.chunkIsNext = false;
    return true;
  }

  /** True when at least one connection took it. */
  private write(item: Outgoing): boolean {
    const ready = this.pool.connections().filter((connection) => connection.canTake(item.bytes.length));
    const small = item.bytes.length <= SMALL_BYTES;
    const one = small && this.isWorthCopies(item) ? [] : this.chooseOne(ready, item);
    const chosen = small && one.length === 0 ? ready : one;
    for (const connection of chosen) connection.write(item.bytes, item);
    return chosen.length > 0;
  }

  private isWorthCopies({ traffic }: Outgoing): boolean {
    if (traffic === "single") return true;
    const { rttMs, lossEstimate } = this.roundTrips();
    return rttMs === null || lossEstimate > LOSS_WORTH_COPIES;
  }

  /** The connection for a frame that is not copied; none: all that are ready will do. */
  private chooseOne(ready: readonly Connection[], { traffic }: Outgoing): Connection[] {
    if (traffic !== "heartbeat") return this.chooseBulk(ready);
    const nowMs = this.options.nowMs();
    const fit = ready.filter((one) => one.state === "proven" && one.waitedMs(nowMs) <= PATIENCE_MS);
    fit.sort((a, b) => a.lastWriteMs - b.lastWriteMs);
    // What follows at once stays behind what it follows.
    const newest = fit.at(-1);
    return newest !== undefined && nowMs - newest.lastWriteMs < BURST_MS ? [newest] : fit.slice(0, 1);
  }

  private chooseBulk(ready: readonly Connection[]): Connection[] {
    const nowMs = this.options.nowMs();
    const current = this.bulk;
    if (current !== null && current.state === "proven" && current.waitedMs(nowMs) <= PATIENCE_MS) {
      // It moves; when it is only full, waiting for it keeps the order.
      return ready.includes(current) ? [current] : [];
    }
    const lastAck = (connection: Connection): number => connection.lastAckMs ?? Number.NEGATIVE_INFINITY;
    const best = ready
      .filter((connection) => connection.state === "proven")
      .sort((a, b) => a.waitedMs(nowMs) - b.waitedMs(nowMs) || lastAck(b) - lastAck(a))[0];
    this.bulk = best ?? null;
    return best === undefined ? [] : [best];
  }

  private onLost(connection: Connection, path: Path, end: ConnectionEnd): void {
    if (this.bulk === connection) this.bulk = null;
    if (this.closed) return;
    this.snapshot?.onLost(new Set(connection.unacknowledged().map(({ frame }) => frame)));
    this.sendAgain(connection);
    const address = formatHostPort(path.address);
    if (connection.lastAckMs !== null) this.sent.replaced += 1;
    if (connection.lastAckMs !== null && connection.waitedMs(connection.closedAtMs) > 0)
      path.roundTrips.addLost();
    if (end.kind === "refused") {
      const reason = refusalReason(end.details) ?? "other";
      this.sent.refused[reason] = (this.sent.refused[reason] ?? 0) + 1;
      this.lastTrouble = `${address}: ${end.details}`;
      this.tellRefused(address, reason, end.details);
      return;
    }
    if (end.kind !== "spared") this.lastTrouble = `${address}: ${end.reason}`;
    this.options.log.debug({ peer: this.peer, address }, `connection ended: ${end.reason}`);
  }

  /** A peer that knows this witness no longer, or not yet, may say so for days: that is told once. */
  private tellRefused(address: string, reason: RefusalReason | "other", details: string): void {
    if (reason === "unknown_peer" && this.toldUnknown) return;
    this.toldUnknown = reason === "unknown_peer";
    const fields = { peer: this.peer, address, reason };
    this.options.quiet.warn(
      `refused ${this.peer} ${reason}`,
      fields,
      `witness ${this.peer} refuses this one: ${details}`,
    );
  }

  /**
   * What a lost connection may have swallowed and nothing newer replaces, such as a forwarded write, goes out
   * once more. If it had arrived after all, the receiver knows its number.
   */
  private sendAgain(connection: Connection): void {
    for (const { item } of [...connection.unacknowledged()].reverse()) {
      if (item !== null && item.key === null) this.queue.putBack(item);
    }
  }

  /** One line when the peer is silent for long, also when it was never heard, and one when it is back. */
  private tellChange(nowMs: number): void {
    const silentMs = Math.round(nowMs - (this.lastAckMs ?? this.openedMs));
    const isSilent = silentMs > this.options.timing.silentMs;
    const isUp = this.lastAckMs !== null && !isSilent;
    if (isUp === this.wasUp || (!isUp && !isSilent)) return;
    this.wasUp = isUp;
    const { peer } = this;
    if (isUp) this.options.log.info({ peer }, `witness ${peer} is reachable`);
    else
      this.options.log.warn(
        { peer, silentMs, trouble: this.lastTrouble },
        `witness ${peer} is out of reach: ${this.lastTrouble ?? "no answer"}`,
      );
  }
}
