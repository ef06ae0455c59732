/**
 * The peer port, or an agent's `listen` port: io/listener/listener.ts admits connections, and a gRPC server
 * (grpc/server.ts) serves them.
 *
 * A connection is identified once a hello on it is accepted. Invariants: a connection that sends no hello is closed
 * after `helloMs`; a peer's connection is closed when it has been idle for `idleMs`, or its certificate is no longer
 * accepted.
 */
import { isIP, type LookupFunction, type Socket } from "node:net";
import { TcpListener } from "../../io/listener/listener.js";
import type { StructuredLog } from "../../io/log/levels.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import {
  type Proof,
  refusalOfMachine,
  type TlsEndpoint,
  type TlsRefusal,
} from "../../io/tls/certificate-policy.js";
import { listenError, REFUSAL_REASONS } from "./errors.js";
import { GrpcServer, type GrpcServerOptions, turnAway } from "./grpc/server.js";
import type { TransportTiming } from "./timing.js";

/** The other side opens one stream; a few more are tolerated. */
const STREAMS_PER_CONNECTION = 4;
/** Interval for resolving the witnesses' host names again. Unit: ms. */
const LOOKUP_MS = 10_000;

/** What a hello says about its sender, for `status`. */
export interface SelfReport {
  readonly trusts?: string | undefined;
  readonly node?: string | undefined;
  readonly nghttp2?: string | undefined;
}

/** A witness or an agent that is connected. */
export interface ConnectedMachine extends SelfReport {
  /** `KIND/NAME`. */
  readonly name: string;
  readonly proof: Proof;
}

interface Incoming {
  readonly socket: Socket;
  readonly proof: Proof;
  /** The `KIND/NAME` that it may act as; null before its hello. */
  name: string | null;
  said?: SelfReport;
  /** Null until a hello on it is accepted. */
  lastFrameMs: number | null;
}

export interface ListenerOptions {
  readonly port: "peer" | "listen";
  readonly connectionsMax: number;
  /** Absent: plain TCP. */
  readonly tls?: TlsEndpoint | undefined;
  readonly frameBytes: number;
  readonly timing: TransportTiming;
  readonly nowMs: () => number;
  /** The stream handler of each gRPC method, by path. */
  readonly methods: GrpcServerOptions["methods"];
  readonly log: StructuredLog;
  /** A connection with a valid certificate for `name` (`KIND/NAME`) was refused before its hello. */
  readonly onTurnedAway?: (name: string, address: string, reason: TlsRefusal["reason"]) => void;
  /** Resolves the witnesses' host names. */
  readonly lookup: LookupFunction;
}

export class Listener {
  readonly #options: ListenerOptions;
  readonly #listener: TcpListener;
  readonly #incoming = new Map<string, Incoming>();
  readonly #listening: number[] = [];
  /** The last resolved addresses of each witness host. */
  #hosts: Map<string, readonly string[]> = new Map();
  #lookedUpMs = Number.NEGATIVE_INFINITY;

  constructor(options: ListenerOptions) {
    this.#options = options;
    const { tls, frameBytes, methods, log, nowMs, timing } = options;
    const grpc = new GrpcServer({
      methods,
      messageBytes: frameBytes,
      streamsPerConnection: STREAMS_PER_CONNECTION,
      onFault: (remote, thrown) =>
        log.error(
          { code: "peer_fault", remote, err: thrown },
          `data from ${remote} could not be processed, and its stream was ended: ${String(thrown)}`,
        ),
    });
    this.#listener = new TcpListener({
      port: options.port,
      connectionsMax: options.connectionsMax,
      authTimeoutMs: timing.helloMs,
      remembers: true,
      log,
      nowMs,
      tls: tls && { files: tls.files, protocol: "h2", minVersion: "TLSv1.3" },
      serve: (socket, proof) => {
        const refusal = this.#refusalOf(proof, proof.kind === "verified" ? proof.identity.name : "");
        if (refusal !== null && proof.kind === "verified")
          options.onTurnedAway?.(proof.identity.name, socket.remoteAddress ?? "", refusal.reason);
        if (refusal !== null) return turnAway(socket, this.#logRefusal(socket, refusal));
        const remote = `${socket.remoteAddress}:${socket.remotePort}`;
        this.#incoming.set(remote, { socket, proof, name: null, lastFrameMs: null });
        socket.once("close", () => {
          if (this.#incoming.get(remote)?.socket === socket) this.#incoming.delete(remote);
        });
        grpc.serve(socket);
      },
    });
  }

  /** Listens on every address or on none. Throws `TransportError`. */
  async open(addresses: readonly HostPort[]): Promise<void> {
    for (const address of addresses) {
      try {
        this.#listening.push(await this.#listener.listen(address));
      } catch (error) {
        await this.close();
        throw listenError(formatHostPort(address), error);
      }
    }
  }

  /** The ports that are listened on, in the order of the addresses. */
  get ports(): readonly number[] {
    return this.#listening;
  }

  /** A peer's or an agent's frame came over the connection from that remote address. */
  onAlive(remote: string): void {
    const incoming = this.#incoming.get(remote);
    if (incoming === undefined) return;
    if (incoming.lastFrameMs === null) this.#listener.identified(remote);
    incoming.lastFrameMs = this.#options.nowMs();
  }

  /** Why the connection from that address may not act as `name` (`KIND/NAME`); null: it may. */
  authorize(remote: string, name: string, { trusts, node, nghttp2 }: SelfReport = {}): TlsRefusal | null {
    const incoming = this.#incoming.get(remote);
    const refusal = this.#refusalOf(incoming?.proof ?? { kind: "anonymous" }, name);
    if (refusal === null && incoming !== undefined)
      Object.assign(incoming, { name, said: { trusts, node, nghttp2 } });
    return refusal;
  }

  /** One for each connection whose hello was accepted. */
  get machines(): ConnectedMachine[] {
    return [...this.#incoming.values()].flatMap(({ name, proof, said, lastFrameMs }) =>
      name === null || lastFrameMs === null ? [] : [{ name, proof, ...said }],
    );
  }

  /** Closes idle and revoked connections, and refreshes the witnesses' addresses. */
  sweep(nowMs: number): void {
    const { idleMs } = this.#options.timing;
    for (const { socket, proof, name, lastFrameMs } of this.#incoming.values()) {
      const refusal = name === null ? null : this.#refusalOf(proof, name);
      if (refusal !== null) this.#logRefusal(socket, refusal);
      if (refusal !== null || (lastFrameMs !== null && nowMs - lastFrameMs > idleMs)) socket.destroy();
    }
    if (nowMs - this.#lookedUpMs > LOOKUP_MS) this.#lookUp(nowMs);
  }

  /** Sets the other witnesses' addresses, so that a flood from elsewhere cannot delay their connections. */
  updateWitnesses(addresses: readonly HostPort[]): void {
    this.#hosts = new Map(addresses.map(({ host }) => [host, this.#hosts.get(host) ?? []]));
    this.#lookUp(this.#options.nowMs());
  }

  close(): Promise<void> {
    return this.#listener.close();
  }

  #refusalOf(proof: Proof, name: string): TlsRefusal | null {
    const { tls } = this.#options;
    return tls === undefined ? null : refusalOfMachine(tls, proof, name);
  }

  /** Returns the message for the other side. */
  #logRefusal(socket: Socket, { reason, what }: TlsRefusal): string {
    const why = `${what}; ${REFUSAL_REASONS[reason]}`;
    this.#listener.refusals.tell(socket.remoteAddress ?? "", reason, reason, why);
    return `${reason}: ${why}`;
  }

  #lookUp(nowMs: number): void {
    this.#lookedUpMs = nowMs;
    const hosts = this.#hosts;
    const tell = (): void => this.#listener.reserve([...hosts.values()].flat());
    for (const host of hosts.keys()) {
      if (isIP(host) !== 0) hosts.set(host, [host]);
      else
        this.#options.lookup(host, { all: true }, (error, found) => {
          if (error !== null || !Array.isArray(found) || hosts !== this.#hosts) return;
          hosts.set(
            host,
            found.map(({ address }) => address),
          );
          tell();
        });
    }
    tell();
  }
}
