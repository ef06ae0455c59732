/**
 * A slot that keeps one connection to one peer alive indefinitely.
 *
 * A stalled connection is not closed at once: TCP may recover, and listening costs nothing until a successor works. So
 * a slot has an active connection and, while that is stalled or missing, a candidate being dialled. The first to
 * receive an acknowledgement stays. A dial that misses its deadline is dropped and restarted, because the kernel
 * retransmits a lost SYN after one, two, four and eight seconds, which can keep a recovered link silent for half a
 * minute.
 */
import type { HostPort } from "../../io/net/host-port.js";
import type { Connection, ConnectionEnd } from "./grpc/connection.js";
import { clamp, type RoundTrips } from "./statistics.js";
import type { TransportTiming } from "./timing.js";

/** One address of a peer, with its round-trip statistics. */
export interface Path {
  readonly address: HostPort;
  readonly roundTrips: RoundTrips;
}

/** What a slot needs from its peer link. */
export interface SlotHost {
  readonly timing: TransportTiming;
  /** The path to try after `failures` consecutive failed dials; null: the peer has no address. */
  pickPath(failures: number): Path | null;
  /** False while another slot of the same peer has only just dialled. */
  mayDial(nowMs: number): boolean;
  /** True while no connection works to a peer that was heard a moment ago (`hurryMs` in timing.ts). */
  isHurried(nowMs: number): boolean;
  /** `isRetry`: the dial is out of turn, and does not count for `mayDial`. */
  open(path: Path, isRetry: boolean, onAck: () => void, onClosed: (end: ConnectionEnd) => void): Connection;
  /** A connection ended, for any reason. */
  onLost(connection: Connection, path: Path, end: ConnectionEnd): void;
}

/** The reason for closing a connection whose address the peer no longer has. */
export const GONE = "the peer no longer has this address";

interface SlotEntry {
  readonly connection: Connection;
  readonly path: Path;
}

export class Slot {
  readonly #host: SlotHost;
  readonly #patient: boolean;
  #active: SlotEntry | null = null;
  #candidate: SlotEntry | null = null;
  /** How long a stage of the candidate's dial may take. Unit: ms. */
  #candidateMs = 0;
  /** Consecutive dials that got no acknowledgement. */
  #failures = 0;
  #notBeforeMs = 0;
  /** When the last dial began, if it ended before TCP was up: repeating such a dial costs the peer nothing. */
  #unansweredAtMs = Number.POSITIVE_INFINITY;

  /** `patient`: every fourth failing dial of this slot gets a long timeout, in case the path is unexpectedly slow. */
  constructor(host: SlotHost, patient: boolean) {
    this.#host = host;
    this.#patient = patient;
  }

  /** The connections that may be written to: the active one, and a candidate whose TCP is up. */
  connections(): Connection[] {
    return [this.#active, this.#candidate].flatMap((entry) => (entry === null ? [] : [entry.connection]));
  }

  /** True when the active connection works. */
  isHealthy(nowMs: number): boolean {
    return this.#active !== null && this.#waitedMs(this.#active, nowMs) <= this.#stallMs(this.#active.path);
  }

  /** Checks the connections, and replaces them as needed. */
  sweep(nowMs: number): void {
    this.#active?.connection.checkPeer();
    if (this.isHealthy(nowMs) && this.#active?.connection.isOutdated !== true) {
      // The stalled connection recovered first, so the dial is no longer needed.
      this.#candidate?.connection.close("no longer needed", "spared");
      this.#failures = 0;
      return;
    }
    const active = this.#active;
    if (
      active !== null &&
      this.#waitedMs(active, nowMs) > this.#host.timing.abandonMs + this.#stallMs(active.path)
    ) {
      active.connection.close("no acknowledgement for too long");
    }
    if (this.#candidate !== null && nowMs > this.#candidate.connection.stageMs + this.#candidateMs) {
      this.#candidate.connection.close("no acknowledgement in time");
    }
    if (this.#candidate !== null) return;
    if (nowMs >= this.#unansweredAtMs + this.#host.timing.hurryMs && this.#host.isHurried(nowMs))
      this.#dial(true);
    else if (nowMs >= this.#notBeforeMs && this.#host.mayDial(nowMs)) this.#dial(false);
  }

  /** The peer no longer has that address: closes connections to it, and allows the next dial at once. */
  leave(path: Path): void {
    for (const entry of [this.#candidate, this.#active])
      if (entry?.path === path) entry.connection.close(GONE, "spared");
    this.#failures = 0;
    this.#notBeforeMs = 0;
  }

  /** Closes the slot permanently. */
  close(reason: string): void {
    this.#candidate?.connection.close(reason, "spared");
    this.#active?.connection.close(reason, "spared");
    this.#notBeforeMs = Number.POSITIVE_INFINITY;
    this.#unansweredAtMs = Number.POSITIVE_INFINITY;
  }

  #dial(isRetry: boolean): void {
    const { timing } = this.#host;
    const path = this.#host.pickPath(this.#failures);
    if (path === null) return;
    this.#unansweredAtMs = Number.POSITIVE_INFINITY;
    const isPatient = this.#patient && this.#failures % 4 === 3;
    // TCP's handshake and the hello with its acknowledgement are two round trips.
    const expectedMs = 3 * (path.roundTrips.floorMs ?? 0);
    this.#candidateMs = expectedMs + (isPatient ? timing.patientDialMs : timing.dialMs);
    const entry: SlotEntry = {
      path,
      connection: this.#host.open(
        path,
        isRetry,
        () => this.#onAck(entry),
        (end) => this.#onClosed(entry, end),
      ),
    };
    this.#candidate = entry;
  }

  #onAck(entry: SlotEntry): void {
    if (entry !== this.#candidate) return;
    const stalled = this.#active;
    this.#candidate = null;
    this.#active = entry;
    this.#failures = 0;
    stalled?.connection.close("replaced", "spared");
  }

  #onClosed(entry: SlotEntry, end: ConnectionEnd): void {
    const nowMs = entry.connection.closedAtMs;
    if (entry === this.#candidate) {
      this.#candidate = null;
      this.#failures += 1;
      const { redialMinMs, redialMaxMs, refusedRedialMs } = this.#host.timing;
      const pauseMs = clamp(redialMinMs * 2 ** Math.min(this.#failures - 1, 10), redialMinMs, redialMaxMs);
      // Measured from the start of the dial, so one that used its whole deadline is retried at once.
      this.#notBeforeMs = entry.connection.dialledAtMs + pauseMs;
      if (!entry.connection.wasAnswered) this.#unansweredAtMs = entry.connection.dialledAtMs;
      const isRefused = end.kind === "refused" || end.kind === "distrusted";
      // With other credentials the next dial may succeed at once.
      if (isRefused && !entry.connection.isOutdated) this.#notBeforeMs = nowMs + refusedRedialMs;
    } else if (entry === this.#active) {
      this.#active = null;
      if (end.kind === "refused") this.#notBeforeMs = nowMs + this.#host.timing.redialMaxMs;
    }
    this.#host.onLost(entry.connection, entry.path, end);
  }

  #waitedMs(entry: SlotEntry, nowMs: number): number {
    return entry.connection.waitedMs(nowMs);
  }

  /** Without an acknowledgement for longer than this, a connection on that path is stalled. */
  #stallMs(path: Path): number {
    return this.#host.timing.stallMs + 3 * (path.roundTrips.floorMs ?? 0);
  }
}
