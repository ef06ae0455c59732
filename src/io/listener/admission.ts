/**
 * Which connections are admitted, and which wait: the rules of the listener, without sockets.
 *
 * A connection is unauthenticated until it has identified itself. Unauthenticated connections share a few slots and are
 * admitted at a limited rate; the rest wait. Slots are reserved for this machine and for addresses from which a peer or
 * an agent was accepted before, so that a flood from elsewhere cannot delay them. Connections beyond the reserved slots
 * wait with the others.
 *
 * Invariants: the numbers of unauthenticated, waiting and total connections never exceed their limits; an admitted
 * connection has at least `UNAUTHENTICATED_GRACE_MS` to identify itself.
 */
import {
  CONNECTION_WAIT_MS,
  CONNECTIONS_WAITING_MAX,
  KNOWN_SOURCES_MAX,
  RESERVED_RATE,
  RESERVED_SLOTS,
  UNAUTHENTICATED_BYTES_MAX,
  UNAUTHENTICATED_GRACE_MS,
  UNAUTHENTICATED_MAX,
  UNAUTHENTICATED_PER_SOURCE_MAX,
  UNAUTHENTICATED_RATE,
} from "../limits/tcp-ports.js";
import { TokenBucket } from "../token-bucket.js";
import { LOOPBACK } from "./source.js";

/**
 * Why a connection is closed: it did not identify itself in time; it sent too much before it did; a newer
 * unauthenticated connection took its slot; there were too many connections, of which its source had most; or it does
 * not read its answers.
 */
export type Reason = "silent" | "flood" | "crowded" | "full" | "unread";

/** One connection. */
export interface Connection {
  readonly source: string;
  /** Bytes received so far. */
  readonly bytes: number;
  admit(): void;
  close(reason: Reason): void;
}

export interface AdmissionOptions {
  /** Maximum number of connections, authenticated or not. */
  readonly connectionsMax: number;
  /** Time after which an unauthenticated connection is closed. Unit: ms. */
  readonly authTimeoutMs: number;
  /** Whether slots are reserved for a source once a connection from there was identified. */
  readonly remembers: boolean;
}

export class Admission {
  readonly #options: AdmissionOptions;
  /** When each connection began to wait; oldest first, as in every collection here. Unit: ms. */
  readonly #waiting = new Map<Connection, number>();
  readonly #unauthenticated = new Map<Connection, number>();
  /** Unauthenticated connections in reserved slots. */
  readonly #reserved = new Map<Connection, number>();
  readonly #accepted = new Set<Connection>();
  readonly #bucket = new TokenBucket(UNAUTHENTICATED_RATE);
  /** Sources for which slots are reserved. */
  readonly #known = new Map<string, TokenBucket>();
  #listed: ReadonlySet<string> = new Set();
  /** When a connection from each source was last admitted; the least recently served source is next. Unit: ms. */
  readonly #served = new Map<string, number>();

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  /** True while a connection waits or is not identified: then `sweep` has to be called every 50 ms or so. */
  get isBusy(): boolean {
    return this.#waiting.size + this.#unauthenticated.size + this.#reserved.size > 0;
  }

  /** Reserves slots for these sources, even if they have never connected. */
  reserve(sources: ReadonlySet<string>): void {
    this.#listed = sources;
  }

  /** Takes a new connection: it is admitted now or later, or closed. */
  arrive(connection: Connection, nowMs: number): void {
    if (this.#takeReservedSlot(connection, nowMs)) return;
    this.#waiting.set(connection, nowMs);
    if (this.#waiting.size > CONNECTIONS_WAITING_MAX) this.#drop(oldestOfMost(this.#waiting.keys()), "full");
    this.sweep(nowMs);
  }

  /** The connection has identified itself. */
  identified(connection: Connection, nowMs: number): void {
    if (!this.#unauthenticated.delete(connection) && !this.#reserved.delete(connection)) return;
    this.#accepted.add(connection);
    if (this.#options.remembers) this.#remember(connection.source);
    // Others behind the same address may have come at the same moment.
    this.#fillReservedSlots(nowMs, connection.source);
  }

  /** The connection is closed. */
  leave(connection: Connection): void {
    for (const place of [this.#waiting, this.#unauthenticated, this.#reserved, this.#accepted])
      place.delete(connection);
  }

  /** Closes connections that exceeded a limit, and admits waiting ones. */
  sweep(nowMs: number): void {
    for (const place of [this.#unauthenticated, this.#reserved])
      for (const [connection, sinceMs] of place)
        if (connection.bytes > UNAUTHENTICATED_BYTES_MAX) this.#drop(connection, "flood");
        else if (nowMs - sinceMs > this.#options.authTimeoutMs) this.#drop(connection, "silent");
    for (const [connection, sinceMs] of this.#waiting)
      if (nowMs - sinceMs > CONNECTION_WAIT_MS) this.#drop(connection, "full");
    for (const [source, atMs] of this.#served)
      if (nowMs - atMs > CONNECTION_WAIT_MS) this.#served.delete(source);
    this.#fillReservedSlots(nowMs);
    while (this.#waiting.size > 0 && this.#bucket.waitMs(nowMs) === 0) {
      const next = this.#next(nowMs);
      if (next === null) return;
      this.#bucket.take(nowMs);
      this.#waiting.delete(next.connection);
      this.#drop(next.evicts, "crowded");
      this.#served.set(next.connection.source, nowMs);
      this.#admit(next.connection, this.#unauthenticated, nowMs);
    }
  }

  /**
   * The connection to admit next, and the one it evicts if all slots are taken. It is the newest from the least
   * recently served source: its client is still waiting, while that of an old one has often given up.
   */
  #next(nowMs: number): { readonly connection: Connection; readonly evicts: Connection | null } | null {
    const places = new Map<string, Connection[]>();
    for (const one of this.#unauthenticated.keys())
      places.set(one.source, [...(places.get(one.source) ?? []), one]);
    const [oldest] = this.#unauthenticated.keys();
    const isFull = this.#unauthenticated.size >= UNAUTHENTICATED_MAX;
    let best: { connection: Connection; evicts: Connection | null; servedMs: number } | null = null;
    for (const connection of this.#waiting.keys()) {
      const servedMs = this.#served.get(connection.source) ?? Number.NEGATIVE_INFINITY;
      if (best !== null && servedMs > best.servedMs) continue;
      const same = places.get(connection.source) ?? [];
      const evicts = same.length >= UNAUTHENTICATED_PER_SOURCE_MAX ? same[0] : isFull ? oldest : null;
      if (evicts === null || isEvictable(this.#unauthenticated, evicts, nowMs))
        best = { connection, evicts, servedMs };
    }
    return best;
  }

  #remember(source: string): void {
    if (source === LOOPBACK) return;
    const bucket = this.#known.get(source) ?? new TokenBucket(RESERVED_RATE);
    this.#known.delete(source);
    this.#known.set(source, bucket);
    const [oldest] = this.#known.keys();
    if (this.#known.size > KNOWN_SOURCES_MAX && oldest !== undefined) this.#known.delete(oldest);
  }

  /** Admits waiting connections for which a reserved slot is now available. */
  #fillReservedSlots(nowMs: number, only?: string): void {
    for (const connection of this.#waiting.keys())
      if ((only ?? connection.source) === connection.source && this.#takeReservedSlot(connection, nowMs))
        this.#waiting.delete(connection);
  }

  /** Admits a connection at once if it comes from this machine or from a known source. */
  #takeReservedSlot(connection: Connection, nowMs: number): boolean {
    const { source } = connection;
    if (this.#listed.has(source) && !this.#known.has(source)) this.#remember(source);
    const bucket = this.#known.get(source);
    if (source !== LOOPBACK && bucket === undefined) return false;
    const others = [...this.#reserved.keys()].filter((one) => one.source === source);
    const evicts = others.length < RESERVED_SLOTS ? null : others[0];
    if (evicts !== null && !isEvictable(this.#reserved, evicts, nowMs)) return false;
    if (bucket?.take(nowMs) === false) return false;
    this.#drop(evicts, "crowded");
    this.#admit(connection, this.#reserved, nowMs);
    return true;
  }

  #admit(connection: Connection, place: Map<Connection, number>, nowMs: number): void {
    const inside = [...this.#unauthenticated.keys(), ...this.#reserved.keys(), ...this.#accepted];
    if (inside.length >= this.#options.connectionsMax) this.#drop(oldestOfMost(inside), "full");
    place.set(connection, nowMs);
    connection.admit();
  }

  #drop(connection: Connection | null, reason: Reason): void {
    if (connection === null) return;
    this.leave(connection);
    connection.close(reason);
  }
}

/** True when the connection has held its slot long enough to be evicted. */
function isEvictable(
  place: ReadonlyMap<Connection, number>,
  connection: Connection | undefined,
  nowMs: number,
): connection is Connection {
  return connection !== undefined && nowMs - (place.get(connection) ?? nowMs) >= UNAUTHENTICATED_GRACE_MS;
}

/**
 * The oldest connection of the source that has the most, so that a flood from elsewhere does not evict a lone
 * connection.
 */
function oldestOfMost(connections: Iterable<Connection>): Connection | null {
  const bySource = new Map<string, { readonly oldest: Connection; count: number }>();
  let most: { readonly oldest: Connection; count: number } | null = null;
  for (const connection of connections) {
    const own = bySource.get(connection.source) ?? { oldest: connection, count: 0 };
    own.count += 1;
    bySource.set(connection.source, own);
    if (most === null || own.count > most.count) most = own;
  }
  return most?.oldest ?? null;
}
