/**
 * Connects to witnesses in address order, without waiting long for a silent one. A dead site does not refuse
 * connections, so its failure shows only as a timeout. The next address is therefore dialled too after a short delay,
 * and the first connection to become ready is used first.
 *
 * Only connecting happens in parallel. The caller decides what to request, and from how many witnesses.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Deadline } from "../io/net/deadline.js";
import type { AdminClientError, AdminConnection } from "./connection.js";
import { isGuess, type LoginSettings } from "./settings.js";

/** Delay before the next address is dialled too. Unit: ms. */
const HEAD_START_MS = 500;

/** One address and the result of connecting to it. */
export interface Reached {
  readonly address: string;
  readonly connection: AdminConnection | AdminClientError;
}

export class Reach {
  readonly #addresses: readonly string[];
  readonly #untried: string[];
  readonly #deadline: Deadline;
  readonly #login: LoginSettings;
  readonly #pending = new Map<object, Promise<Reached & { readonly attempt: object }>>();
  readonly #unclaimed = new Set<AdminConnection>();
  readonly #closed = new AbortController();
  #hasConnected = false;

  /** Every connection has to be ready before `deadline`. */
  constructor(addresses: readonly string[], deadline: Deadline, login: LoginSettings = {}) {
    this.#login = login;
    this.#addresses = addresses;
    this.#untried = [...addresses];
    this.#deadline = deadline;
  }

  /**
   * The next address that is ready or has failed; null if none is left, or none settles before the given deadline. The
   * caller must close the connection.
   */
  async next(deadline = this.#deadline): Promise<Reached | null> {
    // Every attempt ends by itself at the deadline and reports why, so wait for that.
    const isLimited = deadline !== this.#deadline;
    while (this.#pending.size > 0 || this.#tryNext()) {
      const others = this.#untried.length > 0;
      const waitMs = others ? Math.min(HEAD_START_MS, deadline.leftMs) : deadline.leftMs;
      const timer = new AbortController();
      const { signal } = timer;
      const late = others || isLimited ? [sleep(waitMs, null, { signal }).catch(() => null)] : [];
      const first = await Promise.race([...this.#pending.values(), ...late]);
      timer.abort();
      if (first !== null) {
        this.#pending.delete(first.attempt);
        const { address, connection } = first;
        // A wrong guess is no news. A right one leads to the same witness as the socket, but needs a login.
        if (isGuess(address, this.#addresses) && (connection instanceof Error || this.#hasConnected))
          continue;
        if (connection instanceof Error) return first;
        this.#hasConnected = true;
        this.#unclaimed.delete(connection);
        return first;
      }
      if (isLimited && deadline.leftMs === 0) return null;
      this.#tryNext();
    }
    return null;
  }

  /** Whether another address may still answer. */
  get hasMore(): boolean {
    return this.#untried.length + this.#pending.size > 0;
  }

  /** Aborts pending connection attempts, and closes the connections that `next` has not returned. */
  close(): void {
    this.#closed.abort();
    for (const connection of this.#unclaimed) connection.close();
  }

  /** False when all addresses have been tried. */
  #tryNext(): boolean {
    const address = this.#untried.shift();
    if (address === undefined) return false;
    const attempt = {};
    this.#pending.set(attempt, this.#connect(address, attempt));
    return true;
  }

  async #connect(address: string, attempt: object): Promise<Reached & { readonly attempt: object }> {
    const { AdminClientError } = await import("./connection.js");
    const { connectWith } = await import("./login.js");
    const { signal } = this.#closed;
    try {
      const connection = await connectWith(this.#login, address, this.#deadline, signal);
      // It became ready just after the attempt was aborted.
      if (signal.aborted) connection.close();
      else this.#unclaimed.add(connection);
      return { address, attempt, connection };
    } catch (error) {
      if (!(error instanceof AdminClientError)) throw error;
      return { address, attempt, connection: error };
    }
  }
}

/**
 * A connection to whichever witness is ready first; throws an `AdminClientError` when none is in time, or when
 * `stop` ends the wait.
 */
export async function connectAny(
  addresses: readonly string[],
  timeoutMs: number,
  stop: AbortSignal,
  login: LoginSettings = {},
): Promise<AdminConnection> {
  const reach = new Reach(addresses, Deadline.in(timeoutMs), login);
  const close = (): void => reach.close();
  stop.addEventListener("abort", close);
  try {
    for (let failure: AdminClientError | null = null; ;) {
      const next = await reach.next();
      if (next === null) throw failure;
      if (!(next.connection instanceof Error)) return next.connection;
      if (failure === null || !failure.isUnanswered) failure = next.connection;
    }
  } finally {
    stop.removeEventListener("abort", close);
    reach.close();
  }
}
