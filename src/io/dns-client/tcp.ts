/**
 * DNS over one TCP connection, with several requests in flight that are told apart by their ids (RFC 7766
 * section 6.2.1).
 *
 * One request has one answer, size does not matter, no off-path attacker can spoof the server, and a connect that is
 * refused or times out proves that nothing was sent.
 */
import { randomInt } from "node:crypto";
import type { Socket } from "node:net";
import { assert } from "../../core/base/assert.js";
import { DnsError } from "../dns/error.js";
import { Frames, frameOf } from "../dns/frames.js";
import type { Deadline } from "../net/deadline.js";
import { dial } from "../net/dial.js";
import { awaitReply, type Channel, type Reply, socketError } from "./channel.js";
import type { Endpoint } from "./endpoint.js";

interface Waiter {
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: DnsError) => void;
}

/** A TCP connection with several requests in flight; their ids differ. */
class TcpChannel implements Channel {
  readonly server: Endpoint;
  readonly #socket: Socket;
  readonly #waiting = new Map<number, Waiter>();
  readonly #frames = new Frames();
  /** Number of requests sent but not yet answered; each has exactly one answer. */
  #unanswered = 0;
  #failure: DnsError | null = null;
  #id = randomInt(0x10000);

  constructor(server: Endpoint, socket: Socket) {
    this.server = server;
    this.#socket = socket;
    socket.on("data", (chunk: Buffer) => this.#onData(chunk));
    socket.on("error", (error) => this.#fail(socketError(error, server, true)));
    socket.on("close", () => this.#fail(socketError(null, server, true)));
  }

  nextId(): number {
    do this.#id = (this.#id + 1) & 0xffff;
    while (this.#waiting.has(this.#id));
    return this.#id;
  }

  exchange(request: Buffer, deadline: Deadline, signal: AbortSignal): Promise<Reply> {
    const id = request.readUInt16BE(0);
    let sent = false;
    return awaitReply<Reply>(
      deadline,
      signal,
      this.server,
      () => sent,
      (resolve, reject) => {
        assert(!this.#waiting.has(id), () => `two open DNS requests with id ${id}`);
        if (this.#failure !== null) {
          // This request was not sent, whatever happened to the others.
          reject(
            new DnsError("dns_closed", `the connection to name server ${this.server.text} is closed`, {
              maybeDone: false,
              retriable: true,
              cause: this.#failure,
            }),
          );
          return () => {};
        }
        this.#waiting.set(id, { resolve, reject });
        this.#unanswered++;
        // Requests made in the same tick leave in one segment: on a lossy link, that is less likely to be lost than any
        // one of five segments.
        this.#socket.cork();
        process.nextTick(() => this.#socket.uncork());
        this.#socket.write(frameOf(request));
        sent = true;
        return () => this.#waiting.delete(id);
      },
    );
  }

  close(): void {
    this.#socket.destroy();
  }

  #onData(chunk: Buffer): void {
    this.#frames.add(chunk);
    for (let answer = this.#frames.next(); answer !== null; answer = this.#frames.next()) {
      // A server that keeps sending would keep us busy for as long as a request is open.
      if (this.#unanswered === 0) {
        this.#socket.destroy();
        this.#fail(
          new DnsError(
            "dns_closed",
            `name server ${this.server.text} sent more answers than it was asked for: the connection was closed`,
            { maybeDone: true, retriable: true },
          ),
        );
        return;
      }
      this.#unanswered--;
      if (answer.length >= 12)
        this.#waiting.get(answer.readUInt16BE(0))?.resolve({ bytes: answer, copies: 1 });
    }
  }

  #fail(error: DnsError): void {
    if (this.#failure !== null) return;
    this.#failure = error;
    for (const waiter of [...this.#waiting.values()]) waiter.reject(error);
  }
}

/** Opens a TCP channel. Throws `DnsError` with `maybeDone` false. */
export async function openTcp(server: Endpoint, deadline: Deadline, signal: AbortSignal): Promise<Channel> {
  const socket = await awaitReply<Socket>(
    deadline,
    signal,
    server,
    () => false,
    (resolve, reject) => {
      return dial({ to: server, timeoutMs: deadline.leftMs }, (result) => {
        if (result instanceof Error) reject(socketError(result, server, false));
        else resolve(result);
      });
    },
  );
  return new TcpChannel(server, socket);
}
