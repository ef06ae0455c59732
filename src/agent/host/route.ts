/**
 * What the announcements of a group's routes have in common, whichever daemon makes them.
 *
 * Each is told again at every renewal: a daemon that was restarted meanwhile has forgotten it. And each goes without
 * us when the lease is over: with BIRD it hangs on the leased address, with ExaBGP on a helper that knows the time.
 */

/** A lease as a route needs it. */
export interface RouteLease {
  readonly epoch: number;
  /** The end of the lease on this host's monotonic clock (`process.hrtime`), which all processes share. Unit: ms. */
  readonly untilMs: number;
}

export interface Route {
  /** Announces, or goes on announcing. Rejects with `hands_route_failed`. */
  announce(lease: RouteLease): Promise<void>;
  /** Withdraws, also what a former process announced. Rejects with `hands_route_failed`. */
  withdraw(): Promise<void>;
  close(): void;
}

/** This host's monotonic clock. Unit: ms. */
export function hostMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000;
}
