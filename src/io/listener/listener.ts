/**
 * The listener of a TCP port: it accepts connections, limits the unauthenticated ones, and hands each socket on to the
 * server that speaks its protocol (a plain `http` or `http2` server, or grpc-js's connection injector). The rules are
 * in admission.ts. Where the port has TLS, the handshake comes after the admission.
 *
 * The server decides when a connection is authenticated, and then calls `identified`. A socket is not read before it is
 * admitted, so that a waiting one costs no memory here. Invariant: every socket that was accepted is known here until
 * it closes, so that `close` leaves none behind.
 */
import { createServer, type Server, type Socket } from "node:net";
import { type AcceptorOptions, TlsAcceptor } from "../tls/acceptor.js";
import type { Proof } from "../tls/certificate-policy.js";
import { Admission, type AdmissionOptions, type Connection, type Reason } from "./admission.js";
import { type ListenerLog, Refusals } from "./refusals.js";
import { sourceOf } from "./source.js";

export interface TcpListenerOptions extends AdmissionOptions {
  /** Which port this is, for messages: `peer`, `admin`, `metrics`, `dashboard`, or an agent's `listen`. */
  readonly port: string;
  readonly log: ListenerLog;
  /** Monotonic clock. Unit: ms. */
  readonly nowMs: () => number;
  /** Absent: the port has no TLS. */
  readonly tls?: AcceptorOptions | undefined;
  /** Takes over an admitted connection. */
  readonly serve: (socket: Socket, proof: Proof) => void;
}

/** Interval between sweeps of waiting and unauthenticated connections. Unit: ms. */
const SWEEP_MS = 50;
/** A sweep that is this late means that this process was paused. Unit: ms. */
const PAUSED_MS = 150;

export class TcpListener {
  readonly #options: TcpListenerOptions;
  readonly #admission: Admission;
  readonly refusals: Refusals;
  readonly #acceptor: TlsAcceptor | null;
  readonly #servers: Server[] = [];
  readonly #connections = new Map<string, AcceptedConnection>();
  /** Runs while a connection waits or is not identified. */
  #timer: NodeJS.Timeout | null = null;
  #sweptMs = 0;

  constructor(options: TcpListenerOptions) {
    this.#options = options;
    this.#admission = new Admission(options);
    this.refusals = new Refusals(options.port, options.log, options.nowMs);
    this.#acceptor =
      options.tls === undefined
        ? null
        : new TlsAcceptor(options.tls, (socket, proof) => this.#serve(socket, proof));
  }

  /** Listens on one more address; resolves with its port. Rejects with the operating system's error. */
  listen({ host, port }: { readonly host: string; readonly port: number }): Promise<number> {
    return new Promise((resolve, reject) => {
      const server = createServer({ noDelay: true, pauseOnConnect: true }, (socket) => this.#accept(socket));
      server.once("error", reject);
      server.listen({ host, port, exclusive: true }, () => {
        server.off("error", reject);
        // Running out of file descriptors is no reason to die: the next connection may succeed.
        server.on("error", () => {});
        this.#servers.push(server);
        const address = server.address();
        resolve(typeof address === "object" && address !== null ? address.port : port);
      });
    });
  }

  /** The connection from that `address:port` has identified itself. */
  identified(remote: string): void {
    const connection = this.#connections.get(remote);
    if (connection !== undefined) this.#admission.identified(connection, this.#options.nowMs());
  }

  /** What the connection from that `address:port` has presented; null: there is none. */
  proofOf(remote: string): Proof | null {
    return this.#connections.get(remote)?.proof ?? null;
  }

  /** Closes the connection from that `address:port`. */
  drop(remote: string): void {
    this.#connections.get(remote)?.close("unread");
  }

  /** Reserves slots for these addresses. */
  reserve(addresses: readonly string[]): void {
    this.#admission.reserve(new Set(addresses.map(sourceOf)));
  }

  /** Stops listening; existing connections stay open. */
  stop(): Promise<void> {
    const servers = this.#servers.splice(0);
    return Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve)))).then(
      () => {},
    );
  }

  /** Stops listening and ends every connection. */
  async close(): Promise<void> {
    const stopped = this.stop();
    for (const { socket } of this.#connections.values()) socket.destroy();
    if (this.#timer !== null) clearInterval(this.#timer);
    await stopped;
  }

  #accept(socket: Socket): void {
    socket.on("error", () => {});
    const { remoteAddress, remotePort } = socket;
    // It is gone already.
    if (remoteAddress === undefined) return void socket.destroy();
    const remote = `${remoteAddress}:${remotePort}`;
    // One address and port can reach two addresses of ours at once; the second must not pass for the first.
    if (this.#acceptor !== null && this.#connections.has(remote)) return void socket.destroy();
    const connection = new AcceptedConnection(
      socket,
      sourceOf(remoteAddress),
      () =>
        this.#acceptor === null ? this.#serve(socket, { kind: "plain" }) : this.#acceptor.accept(socket),
      (reason) => this.refusals.add(remoteAddress, reason),
    );
    this.#connections.set(remote, connection);
    socket.once("close", () => {
      this.#admission.leave(connection);
      if (this.#connections.get(remote) === connection) this.#connections.delete(remote);
    });
    this.#admission.arrive(connection, this.#options.nowMs());
    if (this.#timer !== null) return;
    this.#sweptMs = this.#options.nowMs();
    this.#timer = setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  #serve(socket: Socket, proof: Proof): void {
    const connection = this.#connections.get(`${socket.remoteAddress}:${socket.remotePort}`);
    if (connection === undefined || socket.destroyed) return void socket.destroy();
    connection.socket = socket;
    connection.proof = proof;
    this.#options.serve(socket, proof);
    // node:http2 picks up buffered data in its next tick; a socket that flows before that loses it.
    process.nextTick(() => socket.resume());
  }

  #sweep(): void {
    const nowMs = this.#options.nowMs();
    const isLate = nowMs - this.#sweptMs > SWEEP_MS + PAUSED_MS;
    this.#sweptMs = nowMs;
    // Data that arrived while this process was paused is read before any connection counts as silent.
    if (isLate) return;
    this.#admission.sweep(nowMs);
    if (this.#admission.isBusy || this.#timer === null) return;
    clearInterval(this.#timer);
    this.#timer = null;
  }
}

class AcceptedConnection implements Connection {
  /** After a handshake it is the TLS socket, which closes the one below it. */
  socket: Socket;
  proof: Proof | null = null;
  readonly source: string;
  readonly #tcp: Socket;
  readonly #onAdmitted: () => void;
  readonly #onRefused: (reason: Reason) => void;

  constructor(socket: Socket, source: string, onAdmitted: () => void, onRefused: (reason: Reason) => void) {
    this.socket = socket;
    this.#tcp = socket;
    this.source = source;
    this.#onAdmitted = onAdmitted;
    this.#onRefused = onRefused;
  }

  get bytes(): number {
    return this.#tcp.bytesRead;
  }

  admit(): void {
    if (!this.socket.destroyed) this.#onAdmitted();
  }

  close(reason: Reason): void {
    if (this.socket.destroyed) return;
    this.#onRefused(reason);
    this.socket.destroy();
  }
}
