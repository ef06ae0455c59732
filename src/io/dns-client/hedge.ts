/**
 * A channel for a lossy link: each request goes over several connections, and the first answer wins (a hedged request).
 *
 * A single TCP connection backs off between retransmissions: at 30 % packet loss, one name change in ten took more than
 * 7 s over it, while none took more than 1 s with hedging. So while a request is unanswered, another connection is
 * opened after each pause. Every established connection carries every open request, and the oldest is closed when there
 * are too many. A signed request that is small enough is also sent over UDP. A healthy link sees one connection, and
 * one copy of each update.
 *
 * Why this is safe:
 * - All copies are the same bytes. A query changes nothing; a second copy of an update meets a prerequisite that no
 *   longer holds (zone/switch.ts); a late copy from an older epoch does, too.
 * - Over UDP only an answer that is signed with the key for exactly this request counts: a forged one is ignored, and
 *   so is a truncated one (TCP delivers the full answer).
 * - `Reply.copies` counts what was sent: an answer covers one copy.
 * - If the server refuses the connection while none is up, the exchange has failed, as with a single connection.
 */
import { randomInt } from "node:crypto";
import { DnsError } from "../dns/error.js";
import { OPCODE, peekHeader } from "../dns/message.js";
import type { Deadline } from "../net/deadline.js";
import { awaitReply, type Channel, type IsAuthentic, type Reply } from "./channel.js";
import type { Endpoint } from "./endpoint.js";
import { openTcp } from "./tcp.js";
import { exchangeUdp, isTruncated, nextPause, RESEND_MS, UDP_MAX_BYTES } from "./udp.js";

/** Maximum number of connections, including those still being opened. */
const CONNECTIONS_MAX = 6;

/** A connection that is being opened (channel null) or is up. */
interface Connection {
  channel: Channel | null;
  readonly stop: AbortController;
}

/** A request without an answer yet. */
interface PendingRequest {
  readonly request: Buffer;
  readonly deadline: Deadline;
  readonly isAuthentic: IsAuthentic | null;
  /** Ends its exchanges. */
  readonly stop: AbortController;
  readonly sinceMs: number;
  /** It changes nothing, so copies are free. */
  readonly isQuery: boolean;
  /** How many times it was sent, as far as we know. */
  copies: number;
  /** Where an answer may still come from. */
  readonly sentOver: Set<Connection | "udp">;
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: DnsError) => void;
}

class HedgedChannel implements Channel {
  readonly server: Endpoint;
  /** For opening connections; requests have their own. */
  readonly #deadline: Deadline;
  /** The oldest first. */
  readonly #connections = new Set<Connection>();
  readonly #pending = new Set<PendingRequest>();
  #failure: DnsError | null = null;
  #timer: NodeJS.Timeout | undefined;
  #id = randomInt(0x10000);

  constructor(server: Endpoint, deadline: Deadline) {
    this.server = server;
    this.#deadline = deadline;
    this.#connect();
  }

  /** Never repeats within a channel's lifetime, so that a late duplicate answer cannot match another request. */
  nextId(): number {
    this.#id = (this.#id + 1) & 0xffff;
    return this.#id;
  }

  exchange(
    request: Buffer,
    deadline: Deadline,
    signal: AbortSignal,
    isAuthentic: IsAuthentic | null = null,
  ): Promise<Reply> {
    const stop = new AbortController();
    let copies = (): number => 0;
    return awaitReply<Reply>(
      deadline,
      signal,
      this.server,
      () => copies() > 0,
      (resolve, reject) => {
        const sinceMs = performance.now();
        const isQuery = peekHeader(request)?.opcode === OPCODE.QUERY;
        const parts = { request, deadline, isAuthentic, stop, sinceMs, isQuery, resolve, reject };
        const pending: PendingRequest = { ...parts, copies: 0, sentOver: new Set() };
        if (this.#failure !== null) {
          reject(this.#failure);
          return () => {};
        }
        copies = () => pending.copies;
        this.#pending.add(pending);
        this.#send(pending);
        return () => {
          stop.abort();
          this.#pending.delete(pending);
          if (this.#pending.size === 0) clearTimeout(this.#timer);
        };
      },
    );
  }

  close(): void {
    this.#fail(
      new DnsError("dns_closed", `the channel to name server ${this.server.text} is closed`, {
        maybeDone: false,
        retriable: true,
      }),
    );
  }

  #send(pending: PendingRequest): void {
    if (this.#pending.size === 1) this.#repeatAfter(RESEND_MS);
    this.#sendOverAll(pending);
    if (pending.sentOver.size === 0) this.#sendByUdp(pending);
  }

  /** After each pause without an answer, resends over every available path and opens one more connection. */
  #repeatAfter(pauseMs: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#connect();
      for (const pending of this.#pending) {
        this.#sendOverAll(pending);
        this.#sendByUdp(pending);
      }
      this.#repeatAfter(nextPause(pauseMs));
    }, pauseMs);
  }

  #connect(): void {
    const [oldest] = this.#connections;
    if (this.#connections.size >= CONNECTIONS_MAX && oldest !== undefined) this.#drop(oldest);
    const connection: Connection = { channel: null, stop: new AbortController() };
    this.#connections.add(connection);
    openTcp(this.server, this.#deadline, connection.stop.signal).then(
      (channel) => {
        // It connected just as it was abandoned.
        if (!this.#connections.has(connection)) return channel.close();
        connection.channel = channel;
        // An update that was just sent over UDP gets time to be answered, so a healthy link sees one copy.
        const isDue = ({ isQuery, sentOver, sinceMs }: PendingRequest): boolean =>
          isQuery || sentOver.size === 0 || performance.now() - sinceMs >= RESEND_MS;
        for (const pending of this.#pending) if (isDue(pending)) this.#sendOver(connection, pending);
      },
      (error: DnsError) => {
        if (!this.#connections.delete(connection)) return;
        const isUp = [...this.#connections].some(({ channel }) => channel !== null);
        if (error.code === "dns_unreachable" && !isUp) this.#fail(error);
      },
    );
  }

  #sendOverAll(pending: PendingRequest): void {
    for (const connection of this.#connections) this.#sendOver(connection, pending);
  }

  #sendOver(connection: Connection, pending: PendingRequest): void {
    const { channel } = connection;
    if (channel === null || pending.sentOver.has(connection)) return;
    pending.copies++;
    pending.sentOver.add(connection);
    channel.exchange(pending.request, pending.deadline, pending.stop.signal).then(
      ({ bytes }) => {
        pending.resolve({ bytes, copies: pending.copies });
      },
      (error: DnsError) => {
        pending.sentOver.delete(connection);
        // Nothing was sent, because the connection was already closed.
        if (!error.maybeDone) pending.copies--;
        if (error.code === "dns_closed") this.#connections.delete(connection);
        if (pending.sentOver.size === 0 && this.#connections.size === 0)
          pending.reject(ofRequest(error, pending));
      },
    );
  }

  #sendByUdp(pending: PendingRequest): void {
    const { request, deadline, isAuthentic } = pending;
    if (isAuthentic === null || pending.sentOver.has("udp") || request.length > UDP_MAX_BYTES) return;
    pending.sentOver.add("udp");
    const stop = new AbortController();
    pending.stop.signal.addEventListener("abort", () => stop.abort());
    const options = {
      deadline,
      signal: stop.signal,
      resendAfterMs: RESEND_MS,
      isAnswer: (bytes: Buffer): boolean => {
        if (!isAuthentic(bytes)) return false;
        if (isTruncated(bytes)) stop.abort();
        return !stop.signal.aborted;
      },
      onSend: (): void => void pending.copies++,
    };
    // Truncated, or UDP is unavailable: fall back to TCP at once.
    const end = (): void => {
      pending.sentOver.delete("udp");
      if (this.#pending.has(pending)) this.#sendOverAll(pending);
    };
    exchangeUdp(this.server, request, options).then((reply) => {
      if (reply === null) end();
      else pending.resolve({ bytes: reply.bytes, copies: pending.copies });
    }, end);
  }

  #drop(connection: Connection): void {
    this.#connections.delete(connection);
    connection.stop.abort();
    connection.channel?.close();
  }

  /** Closes the channel and fails all open requests. */
  #fail(error: DnsError): void {
    this.#failure ??= error;
    clearTimeout(this.#timer);
    for (const connection of this.#connections) this.#drop(connection);
    for (const pending of this.#pending) pending.reject(ofRequest(error, pending));
  }
}

/** A channel failure as it applies to one request, of which copies may have been sent. */
function ofRequest(error: DnsError, { copies }: PendingRequest): DnsError {
  return error.about({ maybeDone: copies > 0, copies });
}

/**
 * A hedged channel; it dials at once and takes requests at once. `deadline` ends the opening of connections.
 * Close it: until then it may hold up to six connections.
 */
export function openHedged(server: Endpoint, deadline: Deadline): Channel {
  return new HedgedChannel(server, deadline);
}
