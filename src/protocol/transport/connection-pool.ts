/**
 * The connections to one peer, maintained as its addresses change.
 *
 * One connection is not enough on a lossy link, because TCP's backoff can silence it for seconds. Each address gets one
 * connection, and an extra one goes to whichever address works best, so two are up as long as any address works. The
 * owner decides what is sent over them.
 */
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import { GONE, type Path, Slot, type SlotHost } from "./connection-slot.js";
import { Connection, type ConnectionEnd, type ConnectionOptions } from "./grpc/connection.js";
import { RoundTrips } from "./statistics.js";
import type { TransportTiming } from "./timing.js";

export interface ConnectionPoolOptions {
  readonly method: ConnectionOptions["method"];
  readonly hello: ConnectionOptions["hello"];
  readonly lookup: ConnectionOptions["lookup"];
  readonly secure: ConnectionOptions["secure"];
  readonly timing: TransportTiming;
  readonly nowMs: () => number;
  /** The frame that an idle connection sends, so that its failure is detected. */
  readonly ping: (nowMs: number) => Buffer;
  readonly onAck: () => void;
  /** A connection works, and none did before. Called while the socket is read. */
  readonly onReconnected?: () => void;
  readonly onWritable: () => void;
  /** A connection ended, for any reason. */
  readonly onLost: (connection: Connection, path: Path, end: ConnectionEnd) => void;
}

export class ConnectionPool {
  /** Connections dialled so far. */
  dials = 0;
  readonly #options: ConnectionPoolOptions;
  /** One for each path. */
  readonly #slots: { readonly path: Path; readonly slot: Slot }[] = [];
  /** The extra connection, which goes to whichever address works best. */
  readonly #extra: Slot;
  #lastDialMs = Number.NEGATIVE_INFINITY;
  /** When the peer was last heard, or else when the pool was made. */
  #heardMs: number;
  /** No connection works. */
  #isDown = true;

  constructor(options: ConnectionPoolOptions, addresses: readonly HostPort[]) {
    this.#options = options;
    this.#heardMs = options.nowMs();
    this.#extra = new Slot(
      this.#slotHost((failures) => this.#pickPath(failures)),
      true,
    );
    this.updateAddresses(addresses);
  }

  /** Closes connections to removed addresses, dials new addresses, and keeps the rest. */
  updateAddresses(addresses: readonly HostPort[]): void {
    const wanted = new Map(addresses.map((address) => [formatHostPort(address), address]));
    for (const gone of this.#slots.filter(({ path }) => !wanted.has(formatHostPort(path.address)))) {
      this.#slots.splice(this.#slots.indexOf(gone), 1);
      gone.slot.close(GONE);
      this.#extra.leave(gone.path);
    }
    for (const { path } of this.#slots) wanted.delete(formatHostPort(path.address));
    for (const address of wanted.values()) {
      const path = { address, roundTrips: new RoundTrips() };
      this.#slots.push({
        path,
        slot: new Slot(
          this.#slotHost(() => path),
          false,
        ),
      });
    }
  }

  /** Replaces stalled connections, dials missing ones and pings idle ones. */
  sweep(nowMs: number): void {
    this.#isDown ||= this.up(nowMs) === 0;
    for (const slot of this.#allSlots()) slot.sweep(nowMs);
    for (const connection of this.connections()) {
      const isQuiet = nowMs - connection.lastWriteMs >= this.#options.timing.pingMs;
      if (isQuiet && connection.canTake(16)) connection.write(this.#options.ping(nowMs), null);
    }
  }

  /** The connections that may be written to, if they have room. */
  connections(): Connection[] {
    return this.#allSlots().flatMap((slot) => slot.connections());
  }

  /** The number of healthy connections. */
  up(nowMs: number): number {
    return this.#allSlots().filter((slot) => slot.isHealthy(nowMs)).length;
  }

  /** The best path's figures: its smoothed round trip in ms and its loss. */
  roundTrips(): { rttMs: number | null; lossEstimate: number } {
    const known = this.#slots.map(({ path }) => path.roundTrips).filter((trips) => trips.rttMs !== null);
    const best = known.sort((a, b) => (a.rttMs ?? 0) - (b.rttMs ?? 0))[0];
    return { rttMs: best?.rttMs ?? null, lossEstimate: best?.lossEstimate ?? 0 };
  }

  /** Closes every connection permanently. */
  close(reason: string): void {
    for (const slot of this.#allSlots()) slot.close(reason);
  }

  #allSlots(): Slot[] {
    return [...this.#slots.map(({ slot }) => slot), this.#extra];
  }

  #slotHost(pickPath: SlotHost["pickPath"]): SlotHost {
    const { timing, nowMs, method, hello, lookup, secure, onWritable } = this.#options;
    const isHurried = (now: number): boolean => this.#isDown && now - this.#heardMs < timing.hurryForMs;
    return {
      timing,
      isHurried,
      pickPath,
      mayDial: (now) => now - this.#lastDialMs >= timing.dialMs / (this.#slots.length + 1),
      open: (path, isRetry, onAck, onClosed) => {
        if (!isRetry) this.#lastDialMs = nowMs();
        this.dials += 1;
        // On a slow path, an attempt must still last a round trip before newer ones replace it.
        const repeatMs = Math.max(timing.hurryMs, (path.roundTrips.floorMs ?? 0) / 2);
        return new Connection({
          method,
          address: path.address,
          hello,
          lookup,
          dialMs: timing.dialMs,
          repeatMs: isHurried(nowMs()) ? repeatMs : undefined,
          secure,
          roundTrips: path.roundTrips,
          nowMs,
          onAck: () => {
            this.#options.onAck();
            onAck();
            this.#onHeard(nowMs());
          },
          onWritable,
          onClosed,
        });
      },
      onLost: (connection, path, end) => this.#options.onLost(connection, path, end),
    };
  }

  #onHeard(nowMs: number): void {
    this.#heardMs = nowMs;
    if (!this.#isDown || this.up(nowMs) === 0) return;
    this.#isDown = false;
    this.#options.onReconnected?.();
  }

  /** The path for the extra connection: the best working one, or else round-robin. */
  #pickPath(failures: number): Path | null {
    const nowMs = this.#options.nowMs();
    const working = this.#slots
      .flatMap(({ path, slot }) => (slot.isHealthy(nowMs) ? [path] : []))
      .sort((a, b) => (a.roundTrips.rttMs ?? 0) - (b.roundTrips.rttMs ?? 0))[0];
    return working ?? this.#slots[failures % this.#slots.length]?.path ?? null;
  }
}
