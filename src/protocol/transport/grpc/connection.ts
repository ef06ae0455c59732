/**
 * One outgoing connection to a witness or an agent: a TCP connection carrying one HTTP/2 session with one gRPC stream.
 *
 * It speaks gRPC over node:http2 because grpc-js's client cannot abandon a dial: it has no connect timeout, and closing
 * it leaves the socket of an unanswered dial open. Here `close` frees the socket at once (docs/internals/decisions.md,
 * "gRPC over node:http2").
 *
 * Nothing is buffered: when the socket is full or too much is unacknowledged, `canTake` returns false, and the caller's
 * bounded queue decides what to drop. States: connecting -> open (TCP is up, the certificate is verified, frames may be
 * written) -> proven (the first acknowledgement has arrived) -> closed, with exactly one `onClosed`.
 */
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect as connectHttp2,
  constants,
} from "node:http2";
import type { LookupFunction, Socket } from "node:net";
import { oneLine } from "../../../io/log/printable.js";
import { dial } from "../../../io/net/dial.js";
import { frameMessage, MessageReader } from "../../../io/net/grpc-frames.js";
import type { HostPort } from "../../../io/net/host-port.js";
import type { Proof } from "../../../io/tls/certificate-policy.js";
import type { Credentials } from "../../../io/tls/credentials.js";
import type { TlsDialer } from "../../../io/tls/dialer.js";
import { type Handshake, startHandshake } from "../../../io/tls/handshake.js";
import { refusalReason } from "../errors.js";
import type { Outgoing } from "../queue.js";
import type { RoundTrips } from "../statistics.js";
import { type Ack, type Decoded, decodeAck, STREAM_PATH } from "../wire/frame.js";

/**
 * How a connection ended. `refused`: the peer refused it, with a reason. `distrusted`: this side refused the peer.
 * `spared`: a better connection replaced it.
 */
export type ConnectionEnd =
  | { readonly kind: "lost" | "spared" | "distrusted"; readonly reason: string }
  | { readonly kind: "refused"; readonly details: string };

/** The gRPC method called on the stream, and how to decode its responses. */
export interface StreamMethod {
  readonly path: string;
  /** Longer answers end the connection. Unit: bytes. */
  readonly answerBytes: number;
  /** Extracts the acknowledgement from a response, and dispatches any other content itself. Never throws. */
  readonly readAnswer: (bytes: Uint8Array, isTls: boolean, isFirst: boolean) => Decoded<Ack>;
}

/** Between witnesses, a response is only an acknowledgement of about twenty bytes. */
export const PEER_METHOD: StreamMethod = { path: STREAM_PATH, answerBytes: 256, readAnswer: decodeAck };

export interface ConnectionOptions {
  readonly method: StreamMethod;
  readonly address: HostPort;
  readonly lookup: LookupFunction;
  /** The normal dial timeout. Unit: ms. */
  readonly dialMs: number;
  /** Until TCP is up, a further attempt starts at this interval; absent: there is only one. Unit: ms. */
  readonly repeatMs?: number | undefined;
  /** The first frame, made when TCP is up. */
  readonly hello: (credentials: Credentials | null) => Buffer;
  /** Null: this process has no TLS. */
  readonly secure: TlsDialer | null;
  /** Outlives the connection: there is one per peer and address. */
  readonly roundTrips: RoundTrips;
  readonly nowMs: () => number;
  readonly onAck: () => void;
  readonly onWritable: () => void;
  readonly onClosed: (end: ConnectionEnd) => void;
}

/** A written frame that the peer has not acknowledged. */
export interface InFlight {
  readonly frame: Buffer;
  /** The message in it; null for hello and ping. */
  readonly item: Outgoing | null;
  readonly writtenMs: number;
}

/** Maximum unacknowledged frames and bytes per connection. */
const WINDOW_FRAMES = 256;
const WINDOW_BYTES = 256 * 1024;
/** The minimum assumed link bandwidth, which gives a large frame time to get through. Unit: bytes per ms. */
const MIN_BANDWIDTH = 125;
/** Concurrent attempts at TCP's handshake: the first, and the newest ones. */
const ATTEMPTS_MAX = 4;

export class Connection {
  readonly dialledAtMs: number;
  readonly address: HostPort;
  state: "connecting" | "open" | "proven" | "closed" = "connecting";
  /** When the dial's current stage began. TLS takes more round trips, so each stage gets the full timeout. */
  stageMs: number;
  closedAtMs = 0;
  lastAckMs: number | null = null;
  lastWriteMs: number;
  readonly #options: ConnectionOptions;
  /** Each cancels one attempt at TCP's handshake. */
  readonly #attempts: (() => void)[] = [];
  readonly #repeater: NodeJS.Timeout | undefined;
  readonly #credentials: Credentials | null;
  /** The credentials that the other side presented; null while connecting. */
  #proof: Proof | null = null;
  #socket: Socket | null = null;
  #session: ClientHttp2Session | null = null;
  #stream: ClientHttp2Stream | null = null;
  #blocked = false;
  #inFlight: InFlight[] = [];
  #inFlightBytes = 0;
  #ackedFrames = 0;
  readonly #reader: MessageReader;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.address = options.address;
    this.#reader = new MessageReader(options.method.answerBytes);
    this.dialledAtMs = options.nowMs();
    this.lastWriteMs = this.dialledAtMs;
    this.stageMs = this.dialledAtMs;
    this.#credentials = options.secure?.credentials ?? null;
    this.#attempt();
    // The kernel repeats a lost SYN only after a second. The first attempt goes on, since the path may just be slow.
    if (options.repeatMs !== undefined) this.#repeater = setInterval(() => this.#attempt(), options.repeatMs);
  }

  /** True once TCP's handshake has succeeded. */
  get wasAnswered(): boolean {
    return this.#socket !== null;
  }

  /** True when a new connection would have newer credentials, or TLS where this one has none. */
  get isOutdated(): boolean {
    return this.#options.secure?.isOutdated(this.#credentials) ?? false;
  }

  /** Closes the connection if the other side's credentials are no longer accepted; true if it stays open. */
  checkPeer(): boolean {
    const reason = this.#proof === null ? null : (this.#options.secure?.refusalOf(this.#proof) ?? null);
    if (reason !== null) this.#end({ kind: "distrusted", reason });
    return this.state !== "closed";
  }

  /**
   * True if there is room for a frame of that size. A frame larger than the window is accepted when nothing is in
   * flight.
   */
  canTake(bytes: number): boolean {
    if (this.#stream === null || this.state === "closed" || this.#blocked) return false;
    if (this.#inFlight.length === 0) return true;
    return this.#inFlight.length < WINDOW_FRAMES && this.#inFlightBytes + bytes <= WINDOW_BYTES;
  }

  /** Writes one frame; only after `canTake`. */
  write(frame: Buffer, item: Outgoing | null): void {
    if (this.#stream === null || this.state === "closed") return;
    const nowMs = this.#options.nowMs();
    this.#inFlight.push({ frame, item, writtenMs: nowMs });
    this.#inFlightBytes += frame.length;
    this.lastWriteMs = nowMs;
    this.#blocked = !this.#stream.write(frameMessage(frame));
  }

  /**
   * How long the oldest unacknowledged frame has waited beyond the transfer time for its size; 0 if everything is
   * acknowledged. Unit: ms.
   */
  waitedMs(nowMs: number): number {
    const oldest = this.#inFlight[0];
    if (oldest === undefined) return 0;
    return Math.max(0, nowMs - oldest.writtenMs - this.#inFlightBytes / MIN_BANDWIDTH);
  }

  /** What was written and never acknowledged, oldest first. */
  unacknowledged(): readonly InFlight[] {
    return this.#inFlight;
  }

  /**
   * Ends the connection and frees the socket at once; reports `reason` to `onClosed`. Does nothing when
   * closed already.
   */
  close(reason: string, kind: "lost" | "spared" = "lost"): void {
    this.#end({ kind, reason });
  }

  #attempt(): void {
    const { address, lookup, dialMs } = this.#options;
    const stop = dial({ to: address, lookup, timeoutMs: dialMs }, (result) => {
      if (result instanceof Error) this.#lose(result.message);
      else this.#onTcp(result);
    });
    this.#attempts.push(stop);
    if (this.#attempts.length > ATTEMPTS_MAX) this.#attempts.splice(1, 1)[0]?.();
  }

  #stopDialling(): void {
    clearInterval(this.#repeater);
    for (const stop of this.#attempts.splice(0)) stop();
  }

  #onTcp(tcp: Socket): void {
    const { secure, nowMs } = this.#options;
    this.#stopDialling();
    this.#socket = tcp;
    this.stageMs = nowMs();
    if (this.#credentials === null) return this.#open(tcp, { kind: "plain" });
    const onHandshake = (result: Handshake): void => {
      if (this.state === "closed") return;
      this.stageMs = nowMs();
      if (result.kind !== "failed") return this.#open(socket, result);
      secure?.onHandshakeFailed();
      this.#lose(result.what);
    };
    const socket = startHandshake(tcp, this.#credentials, onHandshake, secure?.kind);
    this.#socket = socket;
  }

  #open(socket: Socket, proof: Proof): void {
    this.#proof = proof;
    if (!this.checkPeer()) return;
    socket.on("error", (error) => this.#lose(error.message));
    socket.on("close", () => this.#lose("connection closed"));
    // The address is already dialled, and may not be valid in a URL: host names that end in a number are not.
    const session = connectHttp2("http://pointsman", {
      createConnection: () => socket,
      settings: { enablePush: false },
    });
    session.on("error", (error) => this.#lose(error.message));
    session.on("close", () => this.#lose("session closed"));
    session.on("goaway", (_code: number, _last: number, data?: Buffer) => {
      const details = oneLine(data?.toString() ?? "", 1000);
      if (refusalReason(details) === null) this.#lose("the peer closed the connection");
      else this.#end({ kind: "refused", details });
    });
    const stream = session.request({
      ":method": "POST",
      ":path": this.#options.method.path,
      "content-type": "application/grpc+proto",
      te: "trailers",
      "user-agent": "pointsman",
    });
    stream.on("response", (headers) => {
      if (headers[":status"] !== 200) this.#lose(`HTTP status ${String(headers[":status"])}: not a witness`);
      // A response without a body carries its status in the headers.
      else this.#onStatus(headers["grpc-status"], headers["grpc-message"]);
    });
    stream.on("trailers", (headers) => this.#onStatus(headers["grpc-status"], headers["grpc-message"]));
    stream.on("data", (chunk: Buffer) => {
      try {
        this.#onData(chunk);
      } catch (thrown) {
        this.#lose(`its answer could not be processed: ${String(thrown)}`);
      }
    });
    stream.on("drain", () => this.#onDrain());
    stream.on("error", (error) => this.#lose(error.message));
    stream.on("close", () => this.#lose("stream closed"));
    this.#session = session;
    this.#stream = stream;
    this.state = "open";
    this.write(this.#options.hello(this.#credentials), null);
    if (!this.#blocked) this.#options.onWritable();
  }

  #onDrain(): void {
    this.#blocked = false;
    if (this.state !== "closed") this.#options.onWritable();
  }

  /** The peer's final status. It arrives while our half of the stream is open, so nothing else would end the stream. */
  #onStatus(code: unknown, message: unknown): void {
    if (code === undefined) return;
    const details = percentDecoded(typeof message === "string" ? message : "");
    if (Number(code) === GRPC_OK || Number(code) === GRPC_UNAVAILABLE)
      this.#lose(`the peer ended the stream: ${details}`);
    else this.#end({ kind: "refused", details: details === "" ? `gRPC status ${String(code)}` : details });
  }

  #onData(chunk: Buffer): void {
    this.#reader.read(chunk, (answer) => {
      if (this.state === "closed") return;
      const ack = this.#options.method.readAnswer(
        answer,
        this.#credentials !== null,
        this.#ackedFrames === 0,
      );
      if (ack.kind === "ok") this.#onAck(ack.value.frames, ack.value.heldMs);
      else this.#lose(`not an acknowledgement: ${ack.reason}`);
    });
    if (this.#reader.error !== null) this.#lose("not an acknowledgement");
  }

  #onAck(frames: number, heldMs: number): void {
    const count = frames - this.#ackedFrames;
    // A peer may only acknowledge what was written to it.
    if (count < 0 || count > this.#inFlight.length) {
      this.#lose("acknowledgement of frames never sent");
      return;
    }
    const nowMs = this.#options.nowMs();
    for (const { frame, writtenMs } of this.#inFlight.splice(0, count)) {
      this.#inFlightBytes -= frame.length;
      this.#options.roundTrips.add(Math.max(0, nowMs - writtenMs - heldMs));
    }
    this.#ackedFrames = frames;
    this.lastAckMs = nowMs;
    if (this.state === "open") this.#options.secure?.onAccepted(this.#credentials);
    this.state = "proven";
    this.#options.onAck();
    this.#options.onWritable();
  }

  #lose(reason: string): void {
    this.#end({ kind: "lost", reason });
  }

  #end(end: ConnectionEnd): void {
    if (this.state === "closed") return;
    if (this.state !== "proven" && end.kind !== "spared")
      this.#options.secure?.onFailed(this.#credentials, end.kind === "refused" ? end.details : end.reason);
    this.state = "closed";
    this.closedAtMs = this.#options.nowMs();
    // Keep the error listeners: closing streams and sockets may still emit errors.
    this.#stream?.close(constants.NGHTTP2_CANCEL);
    this.#session?.destroy();
    this.#stopDialling();
    this.#socket?.destroy();
    this.#options.onClosed(end);
  }
}

/** Statuses of a peer that is shutting down, which need no action. */
const GRPC_OK = 0;
const GRPC_UNAVAILABLE = 14;

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
