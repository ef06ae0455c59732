/**
 * A route announced by ExaBGP: the agent's end of the connection to the helper that ExaBGP runs (exabgp-helper.ts).
 *
 * The connection stays open as long as the agent lives, because a helper of release 0.2.0 withdraws when it ends.
 */
import { createConnection, type Socket } from "node:net";
import { EXABGP_ROUTE_MS_MAX, ROUTE_ANSWER_MS_MAX } from "../../../io/limits/host.js";
import { HostError } from "../host-error.js";
import { hostMs, type Route, type RouteLease } from "../route.js";
import { CAN_KEEP, type ExabgpOrder } from "./exabgp-order.js";

export class ExabgpRoute implements Route {
  readonly #path: string;
  readonly #prefix: string;
  readonly #nextHop: string;
  #socket: Socket | null = null;

  constructor(path: string, prefix: string, nextHop: string) {
    this.#path = path;
    this.#prefix = prefix;
    this.#nextHop = nextHop;
  }

  announce({ epoch, untilMs }: RouteLease): Promise<void> {
    return this.#sendOrder(epoch, untilMs);
  }

  keep(epoch: number): Promise<void> {
    return this.#sendOrder(epoch, hostMs() + EXABGP_ROUTE_MS_MAX, true);
  }

  withdraw(): Promise<void> {
    return this.#sendOrder(0, null);
  }

  close(): void {
    this.#socket?.destroy();
    this.#socket = null;
  }

  async #sendOrder(epoch: number, untilMs: number | null, isKept = false): Promise<void> {
    const order: ExabgpOrder = {
      prefix: this.#prefix,
      nextHop: this.#nextHop,
      epoch,
      untilMs,
      ...(isKept && { isKept }),
    };
    try {
      await this.#ask(`${JSON.stringify(order)}\n`);
    } catch (error) {
      this.close();
      const reason = error instanceof Error ? error.message : String(error);
      const remedy = "Is ExaBGP running, with pointsman-exabgp as a process on this socket?";
      const message = `${this.#prefix} could not be ${untilMs === null ? "withdrawn from" : "announced by"} ExaBGP at ${this.#path}: ${reason}. ${remedy}`;
      throw new HostError("hands_route_failed", message, error);
    }
  }

  /** A connection that breaks while idle is discarded; the next order reconnects. */
  #connect(): Socket {
    const socket = createConnection(this.#path);
    socket.on("error", () => {});
    socket.once("close", () => {
      if (this.#socket === socket) this.#socket = null;
    });
    this.#socket = socket;
    return socket;
  }

  #ask(line: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const socket = this.#socket ?? this.#connect();
      const timer = setTimeout(
        () => end(new Error(`no answer within ${ROUTE_ANSWER_MS_MAX} ms`)),
        ROUTE_ANSWER_MS_MAX,
      );
      const onClose = (): void => end(new Error("the connection was closed"));
      const onAnswer = (): void => end(null);
      const end = (error: Error | null): void => {
        clearTimeout(timer);
        socket.off("close", onClose).off("data", onAnswer).off("error", end);
        if (error === null) resolve();
        else reject(error);
      };
      socket.on("error", end).on("close", onClose).on("data", onAnswer);
      socket.write(line);
    });
  }
}

/** Whether the helper answers, and knows `isKept`. An older one hangs up. It changes no route. */
export function canKeepRoutes(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createConnection(path).setTimeout(ROUTE_ANSWER_MS_MAX);
    const end = (answer: boolean) => (): void => {
      socket.destroy();
      resolve(answer);
    };
    socket.on("data", end(true)).on("error", end(false)).on("close", end(false)).on("timeout", end(false));
    socket.write(`${CAN_KEEP}\n`);
  });
}

/**
 * Connects, hangs up, and waits until the helper does too: the kernel accepts connections even for one that is frozen.
 * It changes no route. Rejects when the helper does not answer.
 */
export function reachHelper(path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = createConnection(path);
    const timer = setTimeout(() => socket.destroy(new Error("no answer")), ROUTE_ANSWER_MS_MAX);
    socket
      .on("error", reject)
      .on("end", resolve)
      .on("close", () => clearTimeout(timer));
    socket.resume().end();
  });
}
