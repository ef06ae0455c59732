/**
 * TCP connections of the embedded name server (RFC 7766): several questions in flight on one, answered in order.
 *
 * What a peer can take is bounded: places (in all, and for one address), time without a whole question, answers that it
 * does not read, bytes of a question. A byte a second keeps no connection.
 */
import { isIPv6, type Socket } from "node:net";
import { Frames, frameOf } from "../../io/dns/frames.js";
import { QUESTION_BYTES_MAX, TCP_CONNECTIONS_OF_ONE_MAX, TCP_UNSENT_BYTES_MAX } from "../../io/limits/dns.js";
import { ipv6Prefix } from "./rate-limit.js";
import type { WorkQueue } from "./work-queue.js";

/** What the connections of a server share. */
export interface ConnectionOptions {
  /** The answer to one question; null ends the connection. It must not throw. */
  readonly answer: (question: Buffer) => Buffer | null;
  readonly work: WorkQueue;
  /** A connection without a whole question for so long is closed. */
  readonly idleMs: number;
  /** More connections than this are closed at once. */
  readonly connectionsMax: number;
}

/** Whom the places of an address are counted for: an IPv6 host has a /64 to itself. */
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

  /** Closed at once, for want of a place. */
  get refused(): number {
    return this.#refused;
  }

  /** Answers what comes on that connection until one side ends it. */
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
    /** One question; false when there is none that may be taken now. */
    const takeOne = (): boolean => {
      // A peer that asks and does not read must not fill our memory; it goes on with "drain".
      if (socket.destroyed || socket.writableLength > TCP_UNSENT_BYTES_MAX) return false;
      const question = frames.next();
      if (question === null) {
        socket.resume();
        return false;
      }
      idle.refresh();
      const reply = answer(question);
      if (reply === null) {
        // What cannot be answered on a connection will not get better on it.
        socket.destroy();
        return false;
      }
      socket.write(frameOf(reply));
      // Where the next question begins is not known any more.
      if (question.length > QUESTION_BYTES_MAX) socket.destroySoon();
      return question.length <= QUESTION_BYTES_MAX;
    };
    const take = (): void => {
      if (isWaiting) return;
      isWaiting = true;
      // Nothing is read while something of it waits.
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
