/**
 * Connections that a probe has left open. When a service dies, its host closes them at once, long before the next
 * probe. That proves nothing, since servers close idle connections too: it is only a reason to probe now.
 */
import type { Socket } from "node:net";
import { KEPT_CONNECTIONS_MAX } from "../limits/probes.js";

/** How long a connection is kept, and the callback for when the target closes it earlier. Unit: ms. */
export interface KeepOpen {
  readonly forMs: number;
  readonly onClosed: () => void;
}

export class KeptConnections {
  /** By target: closes its connection without calling `onClosed`. */
  readonly #closers = new Map<string, () => void>();

  get hasRoom(): boolean {
    return this.#closers.size < KEPT_CONNECTIONS_MAX;
  }

  /** Takes over the socket, replacing any earlier one for that target. */
  keep(target: string, socket: Socket, { forMs, onClosed }: KeepOpen): void {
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
