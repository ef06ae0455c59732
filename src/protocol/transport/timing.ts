/**
 * Every duration of the transport, derived from the heartbeat in one place.
 *
 * Measured at 30 % loss both ways (docs/internals/decisions.md, "Messages between witnesses"): a connection that is
 * replaced after 400 ms without an acknowledgement, and a second one beside it, cut the longest silence from 29 s to 1
 * s. A dial gets 500 ms: the kernel sends a second SYN only after 1 s, so waiting longer means trying less often.
 */
import { clamp } from "./statistics.js";

export interface TransportTiming {
  /** How often the connections are checked. */
  readonly sweepMs: number;
  /** Idle time after which a connection sends a ping. */
  readonly pingMs: number;
  /** Minimum time without an acknowledgement before a connection is replaced; a long round trip extends it. */
  readonly stallMs: number;
  /** Time after which a stalled connection is closed, whether or not it has been replaced. */
  readonly abandonMs: number;
  /**
   * Time without any acknowledgement before a peer is reported unreachable. A replaced connection alone is not
   * reported.
   */
  readonly silentMs: number;
  /** From the first SYN to the first acknowledgement; a long round trip adds to it. */
  readonly dialMs: number;
  /** Timeout of every fourth dial, for a path whose round trip is not known yet. */
  readonly patientDialMs: number;
  /** Between two dials of one connection when the peer refuses at once. */
  readonly redialMinMs: number;
  readonly redialMaxMs: number;
  /**
   * For `hurryForMs` after a peer was last heard, a lease or an election may depend on it. While no connection to it
   * works, TCP's handshake is then attempted every `hurryMs`.
   */
  readonly hurryMs: number;
  readonly hurryForMs: number;
  /** Delay after the peer refuses the stream, which only an operator can fix. */
  readonly refusedRedialMs: number;
  /** Minimum interval between acknowledgements. */
  readonly ackMs: number;
  /** Timeouts for an inbound connection that sends no hello, and for one that sends no frames. */
  readonly helloMs: number;
  readonly idleMs: number;
}

/** The durations for a heartbeat interval. Unit: ms. */
export function transportTiming(heartbeatMs: number): TransportTiming {
  const stallMs = Math.max(400, 2 * heartbeatMs);
  const dialMs = Math.max(500, 3 * heartbeatMs);
  const pingMs = Math.max(150, 2 * heartbeatMs);
  return {
    sweepMs: clamp(heartbeatMs / 2, 20, 100),
    pingMs,
    stallMs,
    abandonMs: 4 * stallMs,
    silentMs: Math.max(2000, 10 * heartbeatMs),
    dialMs,
    patientDialMs: 6 * dialMs,
    redialMinMs: 50,
    redialMaxMs: 200,
    hurryMs: 70,
    hurryForMs: 10_000,
    refusedRedialMs: 2000,
    ackMs: clamp(heartbeatMs / 5, 5, 25),
    helloMs: 5000,
    idleMs: Math.max(10_000, 20 * pingMs),
  };
}

/** An agent's durations: a stalled connection is replaced after 400 ms, and a dial gets 500 ms. */
export const AGENT_TIMING = transportTiming(100);
