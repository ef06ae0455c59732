/**
 * Logs the connections that the listener closed: each source at most once a minute, and few sources, because whoever
 * floods a port would otherwise fill the disk with our own log.
 */

import type { StructuredLog } from "../log/levels.js";
import type { Reason } from "./admission.js";
import { sourceOf } from "./source.js";

/** The logger that the listener needs. */
export type ListenerLog = Pick<StructuredLog, "info" | "warn">;

const QUIET_MS = 60_000;
/** Maximum number of sources logged per minute; the others are only counted. */
const NAMED_MAX = 16;

const EXPLANATIONS: Readonly<Record<Reason, string>> = {
  silent: "it sent no valid request in time",
  flood: "it sent too much before its first valid request",
  crowded: "a newer connection needed its slot",
  unread: "it does not read the responses to its requests",
  full: "there are too many connections, most of them from that address",
};
/** The expected clients of each port. */
const CLIENTS: Readonly<Record<string, string>> = {
  peer: "only witnesses and agents of this cluster need this port",
  listen: "only the agents of this cluster need this port",
  admin: "only operators and their programs need this port",
  metrics: "only your monitoring needs this port",
};

/** By port: connections that were closed since this process began. */
export const refusedConnections = new Map<string, number>();

/** Adds to `refusedConnections`. */
export function countRefused(port: string, connections: number): void {
  refusedConnections.set(port, (refusedConnections.get(port) ?? 0) + connections);
}

/** Logs one line a minute for each source, and for few sources. */
export class SourceLog {
  readonly #log: ListenerLog;
  readonly #nowMs: () => number;
  readonly #onSuppressed: (count: number) => void;
  readonly #named = new Set<string>();
  #suppressed = 0;
  #sinceMs = Number.NEGATIVE_INFINITY;

  /** `onSuppressed` receives the number of lines suppressed in the last minute. */
  constructor(log: ListenerLog, nowMs: () => number, onSuppressed: (count: number) => void) {
    this.#log = log;
    this.#nowMs = nowMs;
    this.#onSuppressed = onSuppressed;
  }

  /** `address`: the IP address that the line is about. */
  write(address: string, level: keyof ListenerLog, fields: object, message: string): void {
    const nowMs = this.#nowMs();
    if (nowMs - this.#sinceMs >= QUIET_MS) {
      if (this.#suppressed > 0) this.#onSuppressed(this.#suppressed);
      this.#named.clear();
      this.#suppressed = 0;
      this.#sinceMs = nowMs;
    }
    const source = sourceOf(address);
    if (this.#named.has(source) || this.#named.size >= NAMED_MAX) this.#suppressed += 1;
    else {
      this.#named.add(source);
      this.#log[level](fields, message);
    }
  }
}

export class Refusals {
  readonly #port: string;
  readonly #log: SourceLog;

  constructor(port: string, log: ListenerLog, nowMs: () => number) {
    this.#port = port;
    this.#log = new SourceLog(log, nowMs, (connections) =>
      log.warn(
        { code: "stranger", port, connections },
        `${connections} more connections to the ${port} port were closed since the last such message`,
      ),
    );
  }

  /** The listener's own rules closed a connection from that IP address. */
  add(remote: string, reason: Reason): void {
    const who = CLIENTS[this.#port] ?? "few clients need this port";
    this.tell(
      remote,
      "stranger",
      reason,
      `${EXPLANATIONS[reason]}; ${who}: block all others in your firewall`,
    );
  }

  /** Counts and logs a connection that was closed for any reason. */
  tell(remote: string, code: string, reason: string, why: string): void {
    const port = this.#port;
    countRefused(port, 1);
    // An idle connection of a legitimate client ends like this too.
    const level = reason === "silent" ? "info" : "warn";
    this.#log.write(
      remote,
      level,
      { code, port, remote, reason },
      `a connection from ${remote} to the ${port} port was closed: ${why}`,
    );
  }
}
