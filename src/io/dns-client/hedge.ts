/**
 * A channel for a line that loses packets: each request goes over several connections, and the first answer wins (a
 * hedged request).
 *
 * One TCP connection waits longer and longer before it repeats what was lost: with 30 % of the packets lost, one change
 * of a name in ten took more than 7 s over it, and none more than 1 s this way. So while something is unanswered,
 * another connection is opened after each pause. Every connection that is up carries every open request, and the oldest
 * is closed when there are too many. A request that is signed and small enough also goes as a UDP packet. A clean line
 * sees one connection, and one copy of each update.
 *
 * Why this is safe:
 * - All copies are the same bytes. A question changes nothing; a second copy of an update meets a
 *   prerequisite that no longer holds (zone/switch.ts); a late copy from an older epoch does, too.
 * - Over UDP only an answer that is signed with the key for exactly this request counts: a forged one is ignored, and
 *   so is a truncated one (TCP brings the whole).
 * - `Reply.copies` counts what was sent: an answer speaks for one copy.
 * - If the server refuses the connection while none is up, the exchange has failed, as with a single connection.
 */
import { randomInt } from "node:crypto";
import { DnsError } from "../dns/error.js";
import { OPCODE, peekHeader } from "../dns/message.js";
import type { Deadline } from "../net/deadline.js";
import { type Channel, type IsAuthentic, type Reply, withDeadline } from "./channel.js";
import type { Endpoint } from "./endpoint.js";
import { openTcp } from "./tcp.js";
import { exchangeUdp, isTruncated, nextPause, RESEND_MS, UDP_MAX_BYTES } from "./udp.js";

/** Connections at a time, those that are still being opened included. */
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
  readonly isQuestion: boolean;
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

  /** Never the same twice in the life of a channel, so that a late copy of an answer meets no other request. */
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
    return withDeadline<Reply>(
      deadline,
      signal,
      this.server,
      () => copies() > 0,
      (resolve, reject) => {
        const sinceMs = performance.now();
        const isQuestion = peekHeader(request)?.opcode === OPCODE.QUERY;
        const parts = { request, deadline, isAuthentic, stop, sinceMs, isQuestion, resolve, reject };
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
        server: this.server.text,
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

  /** After each pause in which something stayed unanswered: once more, every way that there is, and one more. */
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
        // It came up at the very moment in which it was given up.
        if (!this.#connections.has(connection)) return channel.close();
        connection.channel = channel;
        // An update that went by UDP a moment ago is given its time: a clean line sees one copy.
        const isDue = ({ isQuestion, sentOver, sinceMs }: PendingRequest): boolean =>
          isQuestion || sentOver.size === 0 || performance.now() - sinceMs >= RESEND_MS;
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
        // Nothing left on a connection that was closed already.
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
    // Truncated, or no UDP there: the rest is for TCP, at once.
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

  /** The end of the channel: nothing goes over it any more, and what is open has failed. */
  #fail(error: DnsError): void {
    this.#failure ??= error;
    clearTimeout(this.#timer);
    for (const connection of this.#connections) this.#drop(connection);
    for (const pending of this.#pending) pending.reject(ofRequest(error, pending));
  }
}

/** A failure of the line, as it is for one request: copies of it may have left. */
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
