/**
 * TCP connections of the embedded name server (RFC 7766): pipelined queries are answered in order.
 *
 * A peer's resource use is bounded: connection slots (in total and per address), time without a complete query, unread
 * responses, and query size. Sending one byte a second does not keep a connection open.
 */
import { isIPv6, type Socket } from "node:net";
import { Frames, frameOf } from "../../io/dns/frames.js";
import { QUESTION_BYTES_MAX, TCP_CONNECTIONS_OF_ONE_MAX, TCP_UNSENT_BYTES_MAX } from "../../io/limits/dns.js";
import { ipv6Prefix } from "./rate-limit.js";
import type { WorkQueue } from "./work-queue.js";

/** What the connections of a server share. */
export interface ConnectionOptions {
  /** The response to one query; null closes the connection. It must not throw. */
  readonly answer: (question: Buffer) => Buffer | null;
  readonly work: WorkQueue;
  /** A connection is closed after this long without a complete query. */
  readonly idleMs: number;
  /** More connections than this are closed at once. */
  readonly connectionsMax: number;
}

/** The key under which an address's connections are counted: an IPv6 host has a whole /64. */
function holderOf(address: string): string {
  return isIPv6(address) ? ipv6Prefix(address, 8) : address;
}

export class Connections {
  readonly #options: ConnectionOptions;
  readonly #open = new Set<Socket>();
  /** Connections by their holder. */
  readonly #held = new Map<string, number>();
  #refused = 0;

  constructor(options: ConnectionOptions) {
    this.#options = options;
  }

  get open(): number {
    return this.#open.size;
  }

  /** Connections closed immediately because no slot was free. */
  get refused(): number {
    return this.#refused;
  }

  /** Answers queries on the connection until either side closes it. */
  accept(socket: Socket): void {
    const { idleMs, connectionsMax } = this.#options;
    const holder = holderOf(socket.remoteAddress ?? "");
    const held = this.#held.get(holder) ?? 0;
    if (this.#open.size >= connectionsMax || held >= TCP_CONNECTIONS_OF_ONE_MAX) {
      this.#refused++;
      socket.destroy();
      return;
    }
    this.#open.add(socket);
    this.#held.set(holder, held + 1);
    const idle = setTimeout(() => socket.destroy(), idleMs);
    socket.setNoDelay(true);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      clearTimeout(idle);
      this.#open.delete(socket);
      const left = (this.#held.get(holder) ?? 1) - 1;
      if (left === 0) this.#held.delete(holder);
      else this.#held.set(holder, left);
    });
    this.#serve(socket, idle);
  }

  close(): void {
    for (const socket of this.#open) socket.destroy();
  }

  #serve(socket: Socket, idle: NodeJS.Timeout): void {
    const { answer, work } = this.#options;
    const frames = new Frames(QUESTION_BYTES_MAX + 1);
    let isWaiting = false;
    /** Answers one query; returns false if none can be handled now. */
    const takeOne = (): boolean => {
      // A peer that sends queries without reading responses must not fill our memory; "drain" resumes it.
      if (socket.destroyed || socket.writableLength > TCP_UNSENT_BYTES_MAX) return false;
      const question = frames.next();
      if (question === null) {
        socket.resume();
        return false;
      }
      idle.refresh();
      const reply = answer(question);
      if (reply === null) {
        // After an unanswerable message, the connection will not recover.
        socket.destroy();
        return false;
      }
      socket.write(frameOf(reply));
      // The start of the next query is no longer known.
      if (question.length > QUESTION_BYTES_MAX) socket.destroySoon();
      return question.length <= QUESTION_BYTES_MAX;
    };
    const take = (): void => {
      if (isWaiting) return;
      isWaiting = true;
      // Stop reading while this connection has queued work.
      socket.pause();
      work.add(() => {
        isWaiting = takeOne();
        return isWaiting;
      });
    };
    socket.on("drain", take);
    socket.on("data", (chunk: Buffer) => {
      frames.add(chunk);
      take();
    });
  }
}
