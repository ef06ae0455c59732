/**
 * The embedded name server: UDP and TCP sockets around `answerDns`.
 *
 * Each witness can serve the groups' names from its replicated state, so no other DNS product is needed. The runtime
 * provides `lookup`, which returns the current snapshot; nothing else is cached. A packet can contain anything: it is
 * answered or dropped, and never ends the process or another client's connection.
 *
 * However many queries arrive, they share the event loop with elections and heartbeats (work-queue.ts). Excess UDP
 * queries are dropped and counted.
 *
 * Bind to addresses, not to 0.0.0.0, on a host with several: Node cannot choose the source address of a UDP answer.
 */
import { createSocket, type RemoteInfo, type Socket as UdpSocket } from "node:dgram";
import { createServer, isIPv6, type Server } from "node:net";
import { rcodeName } from "../../io/dns/rcode.js";
import {
  QUESTION_BYTES_MAX,
  QUESTIONS_TURN_MS,
  TCP_CONNECTIONS_MAX,
  TCP_IDLE_MS,
  UDP_UNSENT_BYTES_MAX,
  UDP_WAITING_MAX,
} from "../../io/limits/dns.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { answerDns, type DnsReply, servfailDns } from "./answer.js";
import { Connections } from "./connections.js";
import { ResponseRateLimit } from "./rate-limit.js";
import { WorkQueue } from "./work-queue.js";
import type { DnsZoneData } from "./zone.js";

/** Where to listen and what to answer from. */
export interface DnsServerOptions {
  /** An address of this host; "::" is IPv6 alone. */
  readonly host: string;
  /** 0 takes a free port, the same for UDP and TCP. */
  readonly port: number;
  /** The current snapshot. It is called for every packet: return the same object until something changes. */
  readonly lookup: () => DnsZoneData;
  /** Called with problems for the operator: content that cannot be served, or a socket error. At most once a second. */
  readonly onProblem?: (message: string, cause?: unknown) => void;
  /** A TCP connection is closed after this long without a complete query. Default 10000. */
  readonly tcpIdleMs?: number;
  /** More TCP connections than this are closed at once. Default 128. */
  readonly tcpConnectionsMax?: number;
}

/** Counts since the start. */
export interface DnsServerStats {
  readonly udpQueries: number;
  readonly tcpQueries: number;
  /** Packets that were not answered. */
  readonly dropped: number;
  /** The subset that was dropped because of overload. */
  readonly overload: number;
  /** Responses that were dropped or truncated by the response rate limit (rate-limit.ts). */
  readonly limited: number;
  readonly tcpOpen: number;
  /** Connections that were closed immediately because there were too many, in total or from one address. */
  readonly tcpRefused: number;
  /** Responses by response code. */
  readonly byRcode: Readonly<Record<string, number>>;
}

/** A running server. */
export interface DnsServer {
  readonly host: string;
  readonly port: number;
  stats(): DnsServerStats;
  /** Closes sockets and connections; resolves when they are gone. */
  close(): Promise<void>;
}

/** The server could not listen. Stable codes; the message names address, reason and remedy. */
export class DnsServerError extends Error {
  override readonly name = "DnsServerError";
  readonly retriable = false;
  readonly code: "dns_listen_in_use" | "dns_listen_denied" | "dns_listen_address" | "dns_listen";

  constructor(code: DnsServerError["code"], message: string, cause: unknown) {
    super(message, { cause });
    this.code = code;
  }
}

const PROBLEM_INTERVAL_MS = 1_000;
/** A flood can last a long time, so it is logged once a minute. */
const OVERLOAD_INTERVAL_MS = 60_000;
/** Resolvers prefer the quickest server. This is slower than any distant one, and too short for a client to give up. */
const DOUBTFUL_DELAY_MS = 700;
const FREE_PORT_TRIALS = 10;

function listenError(cause: unknown, protocol: "UDP" | "TCP", host: string, port: number): DnsServerError {
  const where = `dns: cannot listen on ${formatHostPort({ host, port })} (${protocol})`;
  switch ((cause as NodeJS.ErrnoException).code) {
    case "EADDRINUSE":
      return new DnsServerError(
        "dns_listen_in_use",
        `${where}: another program uses it (see: ss -lnptu 'sport = :${port}'); on port 53 that is often systemd-resolved, ` +
          "which listens on 127.0.0.53 only: configure this host's own address, or another port",
        cause,
      );
    case "EACCES":
      return new DnsServerError(
        "dns_listen_denied",
        `${where}: ports below 1024 need a permission: set AmbientCapabilities=CAP_NET_BIND_SERVICE in the systemd unit, or use another port`,
        cause,
      );
    case "EADDRNOTAVAIL":
      return new DnsServerError(
        "dns_listen_address",
        `${where}: this host does not have the address (see: ip addr); correct \`dns\` of this witness`,
        cause,
      );
    default:
      return new DnsServerError("dns_listen", `${where}: ${String(cause)}`, cause);
  }
}

function listenTcp(server: Server, host: string, port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once("error", (error) => reject(listenError(error, "TCP", host, port)));
    server.listen({ host, port, ipv6Only: isIPv6(host) }, () => {
      server.removeAllListeners("error");
      const address = server.address();
      resolve(typeof address === "object" && address !== null ? address.port : port);
    });
  });
}

function bindUdp(socket: UdpSocket, host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once("error", (error) => reject(listenError(error, "UDP", host, port)));
    socket.bind({ address: host, port, exclusive: true }, () => {
      socket.removeAllListeners("error");
      resolve();
    });
  });
}

/** Sockets and counters of one server. */
class Listener implements DnsServer {
  readonly host: string;
  port = 0;
  readonly #options: DnsServerOptions;
  readonly #tcp = createServer();
  #udp: UdpSocket | null = null;
  readonly #work = new WorkQueue(QUESTIONS_TURN_MS);
  readonly #rateLimit = new ResponseRateLimit();
  readonly #connections: Connections;
  readonly #byRcode: Record<string, number> = {};
  readonly #counts = { udpQueries: 0, tcpQueries: 0, dropped: 0, overload: 0, limited: 0 };
  #delayed = 0;
  #problemAt = Number.NEGATIVE_INFINITY;
  #overloadAt = Number.NEGATIVE_INFINITY;

  constructor(options: DnsServerOptions) {
    this.#options = options;
    this.host = options.host;
    this.#connections = new Connections({
      answer: (question) => {
        this.#counts.tcpQueries++;
        return this.#answer(question, "tcp")?.bytes ?? null;
      },
      work: this.#work,
      idleMs: options.tcpIdleMs ?? TCP_IDLE_MS,
      connectionsMax: options.tcpConnectionsMax ?? TCP_CONNECTIONS_MAX,
    });
  }

  async open(): Promise<void> {
    const { host } = this.#options;
    for (let trial = 1; ; trial++) {
      this.port = await listenTcp(this.#tcp, host, this.#options.port);
      const udp = createSocket({
        type: isIPv6(host) ? "udp6" : "udp4",
        ipv6Only: isIPv6(host),
        // Destinations are always IP addresses. Skipping the lookup sends a response immediately, so its cost counts
        // towards the current turn.
        lookup: (address, _options, done) => done(null, address, isIPv6(address) ? 6 : 4),
      });
      try {
        await bindUdp(udp, host, this.port);
        this.#udp = udp;
        break;
      } catch (error) {
        udp.close();
        await new Promise((resolve) => this.#tcp.close(resolve));
        // With port 0 the number that TCP got may be taken in UDP: try another.
        if (this.#options.port !== 0 || trial === FREE_PORT_TRIALS) throw error;
      }
    }
    this.#udp.on("message", (packet, peer) => this.#onPacket(packet, peer));
    this.#udp.on("error", (error) => this.#problem(`dns: UDP socket: ${error.message}`, error));
    this.#tcp.on("error", (error) => this.#problem(`dns: TCP socket: ${error.message}`, error));
    this.#tcp.on("connection", (socket) => this.#connections.accept(socket));
  }

  stats(): DnsServerStats {
    return {
      ...this.#counts,
      tcpOpen: this.#connections.open,
      tcpRefused: this.#connections.refused,
      byRcode: { ...this.#byRcode },
    };
  }

  async close(): Promise<void> {
    const udp = this.#udp;
    this.#udp = null;
    const closed: Promise<void>[] = [];
    if (udp !== null) closed.push(new Promise((resolve) => udp.close(() => resolve())));
    if (this.#tcp.listening) closed.push(new Promise((resolve) => this.#tcp.close(() => resolve())));
    this.#connections.close();
    await Promise.all(closed);
  }

  #onPacket(packet: Buffer, peer: RemoteInfo): void {
    this.#counts.udpQueries++;
    // Port 0 is legal in UDP, says "no answer, please", and comes in forged packets; Node's send throws for it.
    if (peer.port === 0 || packet.length > QUESTION_BYTES_MAX) {
      this.#counts.dropped++;
      return;
    }
    if (
      this.#work.waiting >= UDP_WAITING_MAX ||
      (this.#udp?.getSendQueueSize() ?? 0) > UDP_UNSENT_BYTES_MAX
    ) {
      this.#counts.dropped++;
      this.#counts.overload++;
      this.#reportOverload();
      return;
    }
    this.#work.add(() => {
      const reply = this.#answer(packet, "udp", peer.address);
      if (reply === null) return false;
      const send = (): void => this.#udp?.send(reply.bytes, peer.port, peer.address, () => {});
      if (reply.isDoubtful === true) this.#later(send);
      else send();
      return false;
    });
  }

  /** Under a flood the answer goes at once instead: it may be the only one that a resolver gets. */
  #later(send: () => void): void {
    if (this.#delayed >= UDP_WAITING_MAX) return send();
    this.#delayed++;
    setTimeout(() => {
      this.#delayed--;
      send();
    }, DOUBTFUL_DELAY_MS).unref();
  }

  #reportOverload(): void {
    const now = performance.now();
    if (now - this.#overloadAt < OVERLOAD_INTERVAL_MS) return;
    this.#overloadAt = now;
    this.#options.onProblem?.(
      `dns: more queries are arriving than this witness can answer (${this.#counts.udpQueries} so far over UDP, ${this.#counts.overload} dropped), ` +
        "because elections and leases come first: find out who sends them, and let only your resolvers reach this port",
    );
  }

  /** An exception here is our bug: the client gets SERVFAIL and tries another server, and the process continues. */
  #answer(packet: Buffer, transport: "udp" | "tcp", address = ""): DnsReply | null {
    try {
      const data = this.#options.lookup();
      let reply = answerDns(packet, data, transport);
      if (reply !== null && transport === "udp") {
        const verdict = this.#rateLimit.classify(address, packet, reply.rcode);
        if (verdict !== "send") this.#counts.limited++;
        if (verdict !== "send") reply = verdict === "cut" ? answerDns(packet, data, "cut") : null;
      }
      if (reply !== null && reply.problem !== null)
        this.#problem(`dns: a zone cannot be served: ${reply.problem}`);
      return this.#count(reply);
    } catch (error) {
      this.#problem(`dns: a packet of ${packet.length} bytes could not be answered: ${String(error)}`, error);
      return this.#count(servfailDns(packet));
    }
  }

  #count(reply: DnsReply | null): DnsReply | null {
    if (reply === null) {
      this.#counts.dropped++;
      return null;
    }
    const name = rcodeName(reply.rcode);
    this.#byRcode[name] = (this.#byRcode[name] ?? 0) + 1;
    return reply;
  }

  #problem(message: string, cause?: unknown): void {
    const now = performance.now();
    if (now - this.#problemAt < PROBLEM_INTERVAL_MS) return;
    this.#problemAt = now;
    this.#options.onProblem?.(message, cause);
  }
}

/** Starts the server on UDP and TCP. Throws `DnsServerError`. */
export async function startDnsServer(options: DnsServerOptions): Promise<DnsServer> {
  const listener = new Listener(options);
  await listener.open();
  return listener;
}
