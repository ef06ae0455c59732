/**
 * A minimal gRPC server for byte streams over node:http2: all that a witness needs on its peer port.
 *
 * grpc-js runs interceptors, compression and metadata handling for every method. For raw bytes that is wasted work,
 * repeated for each of the hundreds of messages that witnesses exchange every minute. The protocol is still gRPC over
 * HTTP/2, so any gRPC client can open a stream and read its final status. The caller owns the sockets. Invariants: a
 * stream ends once, with one status, and its owner gets no callbacks afterwards. An exception while reading the other
 * side's bytes ends only that stream.
 */
import { createServer, type Http2Server, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import {
  FIRST_FRAME_BYTES,
  HEADERS_MAX,
  SESSION_MB,
  UNAUTHENTICATED_STREAMS_MAX,
} from "../../../io/limits/tcp-ports.js";
import { type FrameError, frameMessage, MessageReader } from "../../../io/net/grpc-frames.js";

/** The status codes that we send (grpc.io, "Status codes"). */
export const GRPC_STATUS = {
  ok: 0,
  invalidArgument: 3,
  resourceExhausted: 8,
  failedPrecondition: 9,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
} as const;

/** How a stream ends; `details` is human-readable. */
export interface StreamStatus {
  readonly code: number;
  readonly details: string;
}

/** Callbacks for the owner of a stream. */
export interface StreamListener {
  readonly onMessage: (message: Buffer) => void;
  /** The other side has ended, or the connection is gone; not called when the owner ended it. Called once. */
  readonly onEnd: () => void;
  /** `write` has room again. */
  readonly onDrain?: () => void;
}

/** One stream of messages in both directions, opened by the other side. */
export interface ByteStream {
  /** `address:port` of the other side. */
  readonly remote: string;
  /** True while written data is waiting for the other side. A message that will be superseded can then be skipped. */
  readonly isFull: boolean;
  /** Starts reading. Call it once, in the same event loop turn. */
  listen(listener: StreamListener): void;
  write(message: Uint8Array): void;
  /** Ends the stream; the default status is OK. */
  end(status?: StreamStatus): void;
}

export interface GrpcServerOptions {
  /** The stream handler of each method, by path (`/package.Service/Method`). */
  readonly methods: Readonly<Record<string, (stream: ByteStream) => void>>;
  /**
   * Maximum message size once the stream's owner has accepted the first message, which is limited to
   * `FIRST_FRAME_BYTES`. Unit: bytes.
   */
  readonly messageBytes: number;
  /** Streams of one connection that may be open at once. */
  readonly streamsPerConnection: number;
  /** Reading data from that address threw, and its stream has ended. */
  readonly onFault: (remote: string, thrown: unknown) => void;
}

/** Time allowed for the other side to read the final status and close its half. */
const CLOSE_GRACE_MS = 2000;
const CONTENT_TYPE = "application/grpc+proto";

/** Serves the sockets that are handed to it. */
export class GrpcServer {
  readonly #options: GrpcServerOptions;
  readonly #http: Http2Server;
  /** Sessions on which a first message was accepted. */
  readonly #known = new WeakSet<object>();

  constructor(options: GrpcServerOptions) {
    this.#options = options;
    const http = {
      maxSessionMemory: SESSION_MB,
      maxHeaderListPairs: HEADERS_MAX,
      settings: {
        maxConcurrentStreams: options.streamsPerConnection,
        enablePush: false,
      },
    };
    this.#http = createServer(http);
    this.#http.on("stream", (stream, headers) => {
      stream.on("error", () => {});
      try {
        this.#onStream(stream, headers);
      } catch (thrown) {
        // Responding on a stream that the other side has already reset throws.
        if (!stream.destroyed && !stream.closed) options.onFault(remoteOf(stream), thrown);
        stream.destroy();
      }
    });
    // Bad input from an unauthenticated client ends only its own connection.
    this.#http.on("sessionError", () => {});
    this.#http.on("session", (session) => session.on("error", () => {}));
  }

  /** Serves gRPC on an accepted connection. The caller closes it. */
  serve(socket: Socket): void {
    this.#http.emit("connection", socket);
  }

  #onStream(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    const { session } = stream;
    if (session === undefined) return;
    // A client's streams have odd numbers, each higher than the last.
    if ((stream.id ?? 0) >= 2 * UNAUTHENTICATED_STREAMS_MAX && !this.#known.has(session))
      return session.destroy();
    const path = headers[":path"] ?? "";
    const method = Object.hasOwn(this.#options.methods, path) ? this.#options.methods[path] : undefined;
    if (!headers["content-type"]?.startsWith("application/grpc")) {
      stream.respond({ ":status": 415 }, { endStream: true });
    } else if (method === undefined) {
      const status = { code: GRPC_STATUS.unimplemented, details: `there is no method ${path.slice(0, 200)}` };
      stream.respond(
        { ":status": 200, "content-type": CONTENT_TYPE, ...trailersOf(status) },
        { endStream: true },
      );
    } else method(new ServedStream(stream, this.#options, () => this.#known.add(session)));
  }
}

/**
 * Ends a connection and tells its HTTP/2 client why, without parsing any of its input: sends an empty SETTINGS frame,
 * then GOAWAY with the reason as debug data (RFC 9113, sections 6.5 and 6.8).
 */
export function turnAway(socket: Socket, why: string): void {
  const frame = (type: number, payload: Buffer): Buffer => {
    const header = Buffer.alloc(9);
    header.writeUIntBE(payload.length, 0, 3);
    header[3] = type;
    return Buffer.concat([header, payload]);
  };
  socket.end(
    Buffer.concat([frame(4, Buffer.alloc(0)), frame(7, Buffer.concat([Buffer.alloc(8), Buffer.from(why)]))]),
  );
}

class ServedStream implements ByteStream {
  readonly remote: string;
  readonly #stream: ServerHttp2Stream;
  readonly #options: GrpcServerOptions;
  readonly #onFirst: () => void;
  readonly #reader = new MessageReader(FIRST_FRAME_BYTES);
  #listener: StreamListener | null = null;
  #status: StreamStatus = { code: GRPC_STATUS.ok, details: "" };

  constructor(stream: ServerHttp2Stream, options: GrpcServerOptions, onFirst: () => void) {
    this.#stream = stream;
    this.#options = options;
    this.#onFirst = onFirst;
    this.remote = remoteOf(stream);
    stream.respond({ ":status": 200, "content-type": CONTENT_TYPE }, { waitForTrailers: true });
    stream.on("wantTrailers", () => this.#guard(() => stream.sendTrailers(trailersOf(this.#status))));
  }

  get isFull(): boolean {
    return this.#stream.writableNeedDrain;
  }

  listen(listener: StreamListener): void {
    this.#listener = listener;
    const onEnd = (): void => this.#guard(() => this.#leave());
    this.#stream.on("data", (piece: Buffer) => this.#guard(() => this.#onData(piece)));
    this.#stream.on("drain", () => this.#guard(() => this.#listener?.onDrain?.()));
    this.#stream.on("end", onEnd);
    this.#stream.on("close", onEnd);
  }

  write(message: Uint8Array): void {
    if (!this.#stream.writableEnded && !this.#stream.destroyed) this.#stream.write(frameMessage(message));
  }

  end(status?: StreamStatus): void {
    this.#listener = null;
    if (status !== undefined) this.#status = status;
    if (this.#stream.writableEnded || this.#stream.destroyed) return;
    this.#stream.end();
    // Stop reading, so that the other side can send no more than its flow-control window allows.
    this.#stream.pause();
    // Its half may still be open. An immediate reset would overtake the status.
    const timer = setTimeout(() => this.#stream.destroy(), CLOSE_GRACE_MS).unref();
    this.#stream.once("close", () => clearTimeout(timer));
  }

  #onData(piece: Buffer): void {
    this.#reader.read(piece, (message) => {
      this.#listener?.onMessage(message);
      // If the first message was invalid, the owner has ended the stream.
      if (this.#listener === null || this.#reader.limit !== FIRST_FRAME_BYTES) return;
      this.#reader.limit = this.#options.messageBytes;
      this.#onFirst();
    });
    const { error } = this.#reader;
    if (error !== null && this.#listener !== null) this.#leave(statusOf(error));
  }

  /** Tells the owner that the stream is over. With a status, we end it. */
  #leave(status?: StreamStatus): void {
    const listener = this.#listener;
    this.#listener = null;
    if (status !== undefined) this.end(status);
    listener?.onEnd();
  }

  /** Runs an action triggered by the other side's data. An exception there would otherwise crash the process. */
  #guard(action: () => void): void {
    try {
      action();
    } catch (thrown) {
      this.#options.onFault(this.remote, thrown);
      this.#leave({ code: GRPC_STATUS.internal, details: "internal error; see the witness's log" });
    }
  }
}

function remoteOf({ session }: ServerHttp2Stream): string {
  return `${session?.socket?.remoteAddress}:${session?.socket?.remotePort}`;
}

function statusOf(error: FrameError): StreamStatus {
  return error === "too_large"
    ? { code: GRPC_STATUS.resourceExhausted, details: "the message is larger than max" }
    : {
        code: GRPC_STATUS.unimplemented,
        details: "compressed messages are not supported; send them uncompressed",
      };
}

/** The status as HTTP/2 fields. gRPC requires percent-encoding for `%` and anything that is not printable ASCII. */
function trailersOf({ code, details }: StreamStatus): Record<string, string> {
  const text = details.replace(/\p{Surrogate}/gu, "\ufffd");
  return { "grpc-status": String(code), "grpc-message": encodeURI(text).replaceAll("%20", " ") };
}
