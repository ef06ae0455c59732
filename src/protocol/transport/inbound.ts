/**
 * Inbound peer streams, validated frame by frame before anything reaches the core.
 *
 * A stream opens with a hello. An invalid one ends it with FAILED_PRECONDITION and a message that starts with a stable
 * reason. Each later frame is decoded, range-checked, deduplicated and checked for lateness. A single invalid frame is
 * counted and skipped, because a newer release may send things that this one does not know; bytes that are not a frame
 * at all end the stream. Each stream acknowledges by count, which tells the sender that it is making progress. Raft
 * node IDs are not known here: the core checks that a message matches its sender. Invariant: a message is delivered
 * only while its sender is a peer.
 */
import type { WitnessId } from "../../core/base/ids.js";
import type { TlsRefusal } from "../../io/tls/certificate-policy.js";
import { REFUSAL_REASONS, type RefusalReason } from "./errors.js";
import { LatenessGauge, SeenWindow } from "./freshness.js";
import { type ByteStream, GRPC_STATUS, type StreamStatus } from "./grpc/server.js";
import type { RateLimitedLog } from "./log.js";
import type { Origin } from "./snapshot-in.js";
import {
  decodeFrame,
  encodeAck,
  type Frame,
  type FrameBody,
  type Hello,
  OLDEST_PROTOCOL,
  PROTOCOL_VERSION,
  peekFrame,
} from "./wire/frame.js";

/** Monotonic counters of the traffic from one peer. */
export interface ReceivedCounters {
  /** Messages delivered, excluding snapshot chunks. */
  messages: number;
  duplicates: number;
  stale: number;
  refused: Partial<Record<RefusalReason, number>>;
}

export interface InboundOptions {
  readonly cluster: string;
  readonly self: WitnessId;
  readonly peers: readonly WitnessId[];
  readonly staleMs: number;
  readonly ackMs: number;
  readonly streamsPerPeer: number;
  readonly nowMs: () => number;
  readonly quiet: RateLimitedLog;
  readonly onArrival: (origin: Origin, body: ArrivedBody, seq: number) => void;
  /** Why the connection from that address may not act as `name` (`KIND/NAME`); null: it may. */
  readonly authorize: (remote: string, name: string, hello: Hello) => TlsRefusal | null;
  /** The TCP connection from that address belongs to a peer, and has just delivered a frame. */
  readonly onAlive: (remote: string) => void;
}

/** The frames that are delivered: all except those that manage the stream. */
export type ArrivedBody = Exclude<FrameBody, { kind: "hello" | "ping" }>;

/** Incarnations per peer for which sequence windows are kept: the current one, and stragglers from earlier ones. */
const INCARNATIONS_KEPT = 4;

/** What is known of one peer as a sender. */
class Sender {
  readonly received: ReceivedCounters = { messages: 0, duplicates: 0, stale: 0, refused: {} };
  lastHeardMs: number | null = null;
  readonly id: WitnessId;
  /** Open streams, oldest first. */
  readonly streams: InboundStream[] = [];
  readonly #seen = new Map<number, SeenWindow>();

  constructor(id: WitnessId) {
    this.id = id;
  }

  window(incarnation: number): SeenWindow {
    const window = this.#seen.get(incarnation) ?? new SeenWindow();
    this.#seen.delete(incarnation);
    this.#seen.set(incarnation, window);
    for (const oldest of this.#seen.keys()) {
      if (this.#seen.size <= INCARNATIONS_KEPT) break;
      this.#seen.delete(oldest);
    }
    return window;
  }
}

/** All inbound streams of a transport. */
export class Inbound {
  readonly #known = new Map<string, Sender>();
  /** Streams that were refused before their sender was known, by reason. */
  readonly unidentifiedRefusals: Partial<Record<RefusalReason, number>> = {};
  readonly options: InboundOptions;

  constructor(options: InboundOptions) {
    this.options = options;
    this.updatePeers(options.peers);
  }

  /** By witness id: who may send. */
  get senders(): ReadonlyMap<string, Sender> {
    return this.#known;
  }

  /** Ends the streams of removed peers, and keeps the state of the others. */
  updatePeers(peers: readonly WitnessId[]): void {
    for (const id of peers) if (!this.#known.has(id)) this.#known.set(id, new Sender(id));
    for (const { id, streams } of [...this.#known.values()]) {
      if (peers.includes(id)) continue;
      this.#known.delete(id);
      for (const stream of [...streams]) stream.refuse("unknown_peer", this.#noPeer(id));
    }
  }

  /** Serves a new stream until it ends. */
  accept(stream: ByteStream): void {
    new InboundStream(this, stream).start();
  }

  /** Why a hello is refused, or the sender that it names. */
  validateHello(hello: Hello): { reason: RefusalReason; what: string } | Sender {
    const { cluster, self } = this.options;
    if (hello.protocol > PROTOCOL_VERSION) {
      const what = `the stream needs protocol ${hello.protocol}, this witness supports up to ${PROTOCOL_VERSION}`;
      return { reason: "newer_protocol", what };
    }
    if (hello.protocol < OLDEST_PROTOCOL) {
      const what = `the stream uses protocol ${hello.protocol}, this witness supports ${OLDEST_PROTOCOL} and later`;
      return { reason: "older_protocol", what };
    }
    if (hello.cluster !== cluster) {
      const what = `this is cluster ${quoted(cluster)}, the stream belongs to cluster ${quoted(hello.cluster)}`;
      return { reason: "foreign_cluster", what };
    }
    if (hello.to !== self) {
      const what = `this is witness ${quoted(self)}, the stream is for ${quoted(hello.to)}`;
      return { reason: "wrong_witness", what };
    }
    return this.#known.get(hello.from) ?? { reason: "unknown_peer", what: this.#noPeer(hello.from) };
  }

  #noPeer(id: string): string {
    return `${quoted(id)} is not a peer of ${quoted(this.options.self)}`;
  }
}

class InboundStream {
  readonly #inbound: Inbound;
  readonly #stream: ByteStream;
  readonly #remote: string;
  readonly #gauge = new LatenessGauge();
  #sender: Sender | null = null;
  #origin: Origin | null = null;
  #window: SeenWindow | null = null;
  #frames = 0;
  #lastFrameMs = 0;
  #lastAckMs = Number.NEGATIVE_INFINITY;
  #ackTimer: NodeJS.Timeout | null = null;
  /** Since when every message on this stream was stale; null while some are fresh. */
  #staleSinceMs: number | null = null;
  #ended = false;

  constructor(inbound: Inbound, stream: ByteStream) {
    this.#inbound = inbound;
    this.#stream = stream;
    this.#remote = stream.remote;
  }

  start(): void {
    this.#stream.listen({ onMessage: (bytes) => this.#onFrame(bytes), onEnd: () => this.#end() });
  }

  /** Ends the stream and tells the peer why. */
  refuse(reason: RefusalReason, what: string): void {
    if (this.#ended) return;
    const { quiet } = this.#inbound.options;
    this.#count(reason);
    const remedy = REFUSAL_REASONS[reason];
    const from = this.#sender?.id ?? "unidentified";
    quiet.warn(
      `refuse ${from} ${reason}`,
      { peer: this.#sender?.id, remote: this.#remote, reason },
      `${what}: ${remedy}`,
    );
    this.#end(refusalStatus(reason, what));
  }

  #onFrame(bytes: Buffer): void {
    if (this.#ended) return;
    const { nowMs, onAlive } = this.#inbound.options;
    this.#lastFrameMs = nowMs();
    this.#frames += 1;
    if (this.#sender !== null && this.#isCopy(this.#sender, bytes)) return this.#acknowledge();
    const frame = decodeFrame(bytes);
    if (this.#sender === null) {
      if (frame.kind === "ok" && frame.value.body.kind === "hello")
        this.#onHello(frame.value.body.hello, frame.value);
      else
        this.refuse("bad_hello", frame.kind === "refused" ? frame.reason : "the first frame is not a hello");
      return;
    }
    onAlive(this.#remote);
    this.#sender.lastHeardMs = this.#lastFrameMs;
    if (frame.kind === "ok") this.#onBody(this.#sender, frame.value);
    else if (frame.unreadable) this.refuse("malformed", frame.reason);
    else this.#skip("malformed", frame.reason);
    this.#acknowledge();
  }

  /** True for a duplicate frame. These are half of all frames on an idle link, and not worth decoding. */
  #isCopy(sender: Sender, bytes: Buffer): boolean {
    const head = peekFrame(bytes);
    if (head === null || head.seq === 0 || this.#window?.knows(head.seq) !== true) return false;
    this.#inbound.options.onAlive(this.#remote);
    sender.lastHeardMs = this.#lastFrameMs;
    this.#gauge.latenessMs(head.sentMs, this.#lastFrameMs);
    sender.received.duplicates += 1;
    return true;
  }

  #onHello(hello: Hello, frame: Frame): void {
    const { streamsPerPeer, onAlive, authorize } = this.#inbound.options;
    const verdict =
      authorize(this.#remote, `witness/${hello.from}`, hello) ?? this.#inbound.validateHello(hello);
    if (!(verdict instanceof Sender)) {
      this.refuse(verdict.reason, verdict.what);
      return;
    }
    this.#sender = verdict;
    this.#origin = {
      from: verdict.id,
      incarnation: hello.incarnation,
      disk: hello.disk,
      logVersion: hello.logVersion ?? 0,
    };
    this.#window = verdict.window(hello.incarnation);
    verdict.streams.push(this);
    verdict.lastHeardMs = this.#lastFrameMs;
    this.#gauge.latenessMs(frame.sentMs, this.#lastFrameMs);
    onAlive(this.#remote);
    // Keep the newest, which the peer is using; the oldest belong to connections that it has abandoned.
    while (verdict.streams.length > streamsPerPeer) {
      verdict.streams[0]?.refuse(
        "too_many_streams",
        `more than ${streamsPerPeer} streams from ${quoted(verdict.id)}`,
      );
    }
    this.#acknowledge();
  }

  #onBody(sender: Sender, frame: Frame): void {
    const latenessMs = this.#gauge.latenessMs(frame.sentMs, this.#lastFrameMs);
    const { body, seq } = frame;
    if (body.kind === "hello") this.#skip("malformed", "a second hello");
    if (body.kind === "hello" || body.kind === "ping" || this.#origin === null) return;
    // A late chunk is still useful, and carries its own offset.
    if (body.kind === "chunk") return this.#inbound.options.onArrival(this.#origin, body, seq);
    if (this.#window?.admit(seq) !== true) {
      sender.received.duplicates += 1;
      return;
    }
    if (latenessMs > this.#inbound.options.staleMs) {
      this.#onStale(sender, latenessMs);
      return;
    }
    this.#staleSinceMs = null;
    sender.received.messages += 1;
    this.#inbound.options.onArrival(this.#origin, body, seq);
  }

  #onStale(sender: Sender, latenessMs: number): void {
    sender.received.stale += 1;
    this.#staleSinceMs ??= this.#lastFrameMs;
    const sinceMs = this.#lastFrameMs - this.#staleSinceMs;
    if (sinceMs > this.#inbound.options.staleMs)
      this.refuse("stale", `${Math.round(latenessMs)} ms late for ${Math.round(sinceMs)} ms`);
  }

  #skip(reason: RefusalReason, what: string): void {
    this.#count(reason);
    const fields = { peer: this.#sender?.id, remote: this.#remote, reason };
    this.#inbound.options.quiet.warn(
      `skip ${this.#sender?.id} ${reason}`,
      fields,
      `a message from ${this.#sender?.id} was ignored: ${what}`,
    );
  }

  #count(reason: RefusalReason): void {
    const counters = this.#sender?.received.refused ?? this.#inbound.unidentifiedRefusals;
    counters[reason] = (counters[reason] ?? 0) + 1;
  }

  /** Acknowledges now, or after a short delay if the last acknowledgement was very recent. */
  #acknowledge(): void {
    const { nowMs, ackMs } = this.#inbound.options;
    if (this.#ended || this.#ackTimer !== null) return;
    const waitMs = this.#lastAckMs + ackMs - nowMs();
    if (waitMs <= 0) this.#writeAck();
    else this.#ackTimer = setTimeout(() => this.#writeAck(), waitMs);
  }

  #writeAck(): void {
    this.#ackTimer = null;
    if (this.#ended) return;
    this.#lastAckMs = this.#inbound.options.nowMs();
    // Counts are cumulative, so skip this acknowledgement if the peer is not reading; the next one covers it.
    if (this.#stream.isFull) return;
    const heldMs = Math.max(0, this.#lastAckMs - this.#lastFrameMs);
    this.#stream.write(encodeAck({ frames: this.#frames, heldMs }));
  }

  #end(status?: StreamStatus): void {
    if (this.#ended) return;
    this.#ended = true;
    if (this.#ackTimer !== null) clearTimeout(this.#ackTimer);
    const streams = this.#sender?.streams ?? [];
    const at = streams.indexOf(this);
    if (at >= 0) streams.splice(at, 1);
    this.#stream.end(status);
  }
}

/** The status that ends a refused stream of a peer or an agent. */
export function refusalStatus(reason: RefusalReason, what: string): StreamStatus {
  const isInvalid = reason === "bad_hello" || reason === "malformed";
  const code = isInvalid ? GRPC_STATUS.invalidArgument : GRPC_STATUS.failedPrecondition;
  return { code, details: `${reason}: ${what}; ${REFUSAL_REASONS[reason]}` };
}

export function quoted(text: string): string {
  return JSON.stringify(text);
}
