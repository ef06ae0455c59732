/**
 * Which connections are admitted, and which wait: the rules of the front, without sockets.
 *
 * A stranger is a connection that has not yet identified itself. Strangers share a few places and are admitted at a
 * limited rate; the others wait. Places are reserved for this machine itself and for addresses from which a peer or an
 * agent was accepted before, so that no flood from elsewhere delays them; what exceeds these waits with the strangers.
 *
 * Invariants: there are never more strangers, waiting connections or connections in all than the limits say; an
 * admitted connection has at least `STRANGER_LEAST_MS` to identify itself.
 */
import {
  CONNECTION_WAIT_MS,
  CONNECTIONS_WAITING_MAX,
  KNOWN_SOURCES_MAX,
  RESERVED_PLACES,
  RESERVED_RATE,
  STRANGER_BYTES_MAX,
  STRANGER_LEAST_MS,
  STRANGER_RATE,
  STRANGERS_A_SOURCE_MAX,
  STRANGERS_MAX,
} from "../limits/tcp-ports.js";
import { LOOPBACK } from "./source.js";

/**
 * Why a connection is closed: it did not identify itself in time; it sent too much before it did; a newer stranger took
 * its place; there were too many connections, of which its source had most; or it does not read its answers.
 */
export type Reason = "silent" | "flood" | "crowded" | "full" | "unread";

/** One connection. */
export interface Connection {
  readonly source: string;
  /** What came over it so far. */
  readonly bytes: number;
  admit(): void;
  close(reason: Reason): void;
}

export interface AdmissionOptions {
  /** Connections at once, strangers and others. */
  readonly connectionsMax: number;
  /** A stranger is closed after so long. Unit: ms. */
  readonly strangerMs: number;
  /** Whether places are reserved for a source once a connection from there was identified. */
  readonly remembers: boolean;
}

/** Lets so many pass in a second, and as many at once as `burst` says after a quiet time. */
class TokenBucket {
  private readonly perSecond: number;
  private readonly burst: number;
  private left: number;
  private atMs = 0;

  constructor({ perSecond, burst }: { readonly perSecond: number; readonly burst: number }) {
    this.perSecond = perSecond;
    this.burst = burst;
    this.left = burst;
  }

  allows(nowMs: number): boolean {
    this.left = Math.min(this.burst, this.left + (this.perSecond * (nowMs - this.atMs)) / 1000);
    this.atMs = nowMs;
    return this.left >= 1;
  }

  take(nowMs: number): boolean {
    if (!this.allows(nowMs)) return false;
    this.left -= 1;
    return true;
  }
}

export class Admission {
  private readonly options: AdmissionOptions;
  /** By connection, since when; the oldest first, as in every collection here. Unit: ms. */
  private readonly waiting = new Map<Connection, number>();
  private readonly strangers = new Map<Connection, number>();
  /** Not identified yet either, in reserved places. */
  private readonly reserved = new Map<Connection, number>();
  private readonly accepted = new Set<Connection>();
  private readonly bucket = new TokenBucket(STRANGER_RATE);
  /** Sources for which places are reserved. */
  private readonly known = new Map<string, TokenBucket>();
  private listed: ReadonlySet<string> = new Set();
  /** When strangers of a source were last admitted: whoever was served least recently is next. Unit: ms. */
  private readonly served = new Map<string, number>();

  constructor(options: AdmissionOptions) {
    this.options = options;
  }

  /** True while a connection waits or is not identified: then `sweep` has to be called every 50 ms or so. */
  get isBusy(): boolean {
    return this.waiting.size + this.strangers.size + this.reserved.size > 0;
  }

  /** Reserves places for these sources, whether or not anybody came from there. */
  reserve(sources: ReadonlySet<string>): void {
    this.listed = sources;
  }

  /** Takes a new connection: it is admitted now or later, or closed. */
  arrive(connection: Connection, nowMs: number): void {
    if (this.takeReservedPlace(connection, nowMs)) return;
    this.waiting.set(connection, nowMs);
    if (this.waiting.size > CONNECTIONS_WAITING_MAX) this.drop(oldestOfMost(this.waiting.keys()), "full");
    this.sweep(nowMs);
  }

  /** The connection has identified itself. */
  identified(connection: Connection, nowMs: number): void {
    if (!this.strangers.delete(connection) && !this.reserved.delete(connection)) return;
    this.accepted.add(connection);
    if (this.options.remembers) this.remember(connection.source);
    // Others behind the same address may have come at the same moment.
    this.fillReservedPlaces(nowMs, connection.source);
  }

  /** The connection is closed. */
  leave(connection: Connection): void {
    for (const place of [this.waiting, this.strangers, this.reserved, this.accepted])
      place.delete(connection);
  }

  /** Closes what had its time, and admits what waits. */
  sweep(nowMs: number): void {
    for (const place of [this.strangers, this.reserved])
      for (const [connection, sinceMs] of place)
        if (connection.bytes > STRANGER_BYTES_MAX) this.drop(connection, "flood");
        else if (nowMs - sinceMs > this.options.strangerMs) this.drop(connection, "silent");
    for (const [connection, sinceMs] of this.waiting)
      if (nowMs - sinceMs > CONNECTION_WAIT_MS) this.drop(connection, "full");
    for (const [source, atMs] of this.served)
      if (nowMs - atMs > CONNECTION_WAIT_MS) this.served.delete(source);
    this.fillReservedPlaces(nowMs);
    while (this.waiting.size > 0 && this.bucket.allows(nowMs)) {
      const next = this.next(nowMs);
      if (next === null) return;
      this.bucket.take(nowMs);
      this.waiting.delete(next.connection);
      this.drop(next.inPlaceOf, "crowded");
      this.served.set(next.connection.source, nowMs);
      this.admit(next.connection, this.strangers, nowMs);
    }
  }

  /**
   * What is admitted next, and whose place it takes if all are taken. Of a source that was served least recently it is
   * the newest: its client still waits, while that of an old one has often given up.
   */
  private next(
    nowMs: number,
  ): { readonly connection: Connection; readonly inPlaceOf: Connection | null } | null {
    const places = new Map<string, Connection[]>();
    for (const one of this.strangers.keys()) places.set(one.source, [...(places.get(one.source) ?? []), one]);
    const [oldest] = this.strangers.keys();
    const isFull = this.strangers.size >= STRANGERS_MAX;
    let best: { connection: Connection; inPlaceOf: Connection | null; servedMs: number } | null = null;
    for (const connection of this.waiting.keys()) {
      const servedMs = this.served.get(connection.source) ?? Number.NEGATIVE_INFINITY;
      if (best !== null && servedMs > best.servedMs) continue;
      const same = places.get(connection.source) ?? [];
      const inPlaceOf = same.length >= STRANGERS_A_SOURCE_MAX ? same[0] : isFull ? oldest : null;
      if (inPlaceOf === null || hadItsTime(this.strangers, inPlaceOf, nowMs))
        best = { connection, inPlaceOf, servedMs };
    }
    return best;
  }

  private remember(source: string): void {
    if (source === LOOPBACK) return;
    const bucket = this.known.get(source) ?? new TokenBucket(RESERVED_RATE);
    this.known.delete(source);
    this.known.set(source, bucket);
    const [oldest] = this.known.keys();
    if (this.known.size > KNOWN_SOURCES_MAX && oldest !== undefined) this.known.delete(oldest);
  }

  /** Admits what waits and has a reserved place by now. */
  private fillReservedPlaces(nowMs: number, only?: string): void {
    for (const connection of this.waiting.keys())
      if ((only ?? connection.source) === connection.source && this.takeReservedPlace(connection, nowMs))
        this.waiting.delete(connection);
  }

  /** Admits a connection at once if it comes from this machine or from a known source. */
  private takeReservedPlace(connection: Connection, nowMs: number): boolean {
    const { source } = connection;
    if (this.listed.has(source) && !this.known.has(source)) this.remember(source);
    const bucket = this.known.get(source);
    if (source !== LOOPBACK && bucket === undefined) return false;
    const others = [...this.reserved.keys()].filter((one) => one.source === source);
    const inPlaceOf = others.length < RESERVED_PLACES ? null : others[0];
    if (inPlaceOf !== null && !hadItsTime(this.reserved, inPlaceOf, nowMs)) return false;
    if (bucket?.take(nowMs) === false) return false;
    this.drop(inPlaceOf, "crowded");
    this.admit(connection, this.reserved, nowMs);
    return true;
  }

  private admit(connection: Connection, place: Map<Connection, number>, nowMs: number): void {
    const inside = [...this.strangers.keys(), ...this.reserved.keys(), ...this.accepted];
    if (inside.length >= this.options.connectionsMax) this.drop(oldestOfMost(inside), "full");
    place.set(connection, nowMs);
    connection.admit();
  }

  private drop(connection: Connection | null, reason: Reason): void {
    if (connection === null) return;
    this.leave(connection);
    connection.close(reason);
  }
}

/** True when the connection, which is in that place, may lose it to another one. */
function hadItsTime(
  place: ReadonlyMap<Connection, number>,
  connection: Connection | undefined,
  nowMs: number,
): connection is Connection {
  return connection !== undefined && nowMs - (place.get(connection) ?? nowMs) >= STRANGER_LEAST_MS;
}

/**
 * The oldest connection of the source that has most of them: one that comes alone is not harmed by many from elsewhere.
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
