/**
 * Connections that a probe has left open. When a service dies, its host closes them at once, long before the next
 * probe. That proves nothing, since servers close idle connections too: it is only a reason to probe now.
 *
 * A server may take only so many connections at a time, and ours must not use up the last. So a connection stays only
 * if the server has answered another beside it.
 */
import type { Socket } from "node:net";
import { KEPT_CONNECTIONS_MAX } from "../limits/probes.js";

/** How long a connection is kept, and the callback for when the target closes it earlier. Unit: ms. */
export interface KeepOpen {
  readonly forMs: number;
  readonly onClosed: () => void;
}

/** For how long the outcome of a trial holds. A trial that fails has kept a server busy for a moment. Unit: ms. */
const TRIAL_HOLDS_MS = 600_000;

export class KeptConnections {
  /** By target: whether its server answers beside a kept connection. */
  readonly #trials = new Map<string, { readonly hasPassed: boolean; readonly untilMs: number }>();
  /** By target: closes its connection without calling `onClosed`. */
  readonly #closers = new Map<string, () => void>();

  mayKeep(target: string): boolean {
    return this.#closers.size < KEPT_CONNECTIONS_MAX && this.#hasPassed(target) !== false;
  }

  /**
   * Takes over the socket, replacing any earlier one for that target. `answersBeside` is the trial: whether the server
   * answers a second connection soon. It must not reject.
   */
  keep(target: string, socket: Socket, keepOpen: KeepOpen, answersBeside: () => Promise<boolean>): void {
    this.#hold(target, socket, keepOpen);
    if (this.#hasPassed(target) !== undefined) return;
    void answersBeside().then((hasAnswered) => {
      // The answer may have come only because the first connection had ended.
      const hasPassed = hasAnswered && !socket.destroyed;
      this.#trials.set(target, { hasPassed, untilMs: performance.now() + TRIAL_HOLDS_MS });
      if (!hasPassed) this.close(target);
    });
  }

  /** After a failed probe, the server may come back with other settings. */
  doubt(target: string): void {
    if (this.#hasPassed(target) === true) this.#trials.delete(target);
  }

  #hasPassed(target: string): boolean | undefined {
    const trial = this.#trials.get(target);
    return trial !== undefined && performance.now() < trial.untilMs ? trial.hasPassed : undefined;
  }

  #hold(target: string, socket: Socket, { forMs, onClosed }: KeepOpen): void {
    this.close(target);
    const close = (): void => {
      clearTimeout(timer);
      this.#closers.delete(target);
      socket.destroy();
    };
    const onEvent = (): void => {
      if (this.#closers.get(target) !== close) return;
      close();
      onClosed();
    };
    const timer = setTimeout(close, forMs).unref();
    this.#closers.set(target, close);
    // No request is open, so any data can only announce the close, such as HTTP 408.
    for (const event of ["data", "end", "error", "close"]) socket.on(event, onEvent);
    socket.resume().unref();
  }

  close(target: string): void {
    this.#closers.get(target)?.();
  }

  closeAll(): void {
    for (const close of this.#closers.values()) close();
  }
}
