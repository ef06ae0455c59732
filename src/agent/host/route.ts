/**
 * What the announcements of a group's routes have in common, whichever daemon makes them.
 *
 * Each is repeated at every renewal, because a restarted daemon has forgotten it. And each is withdrawn without the
 * agent when the lease ends: with BIRD it depends on the leased address, with ExaBGP on a helper that knows the end
 * time.
 */

/** A lease as a route needs it. */
export interface RouteLease {
  readonly epoch: number;
  /** The end of the lease on this host's monotonic clock (`process.hrtime`), which all processes share. Unit: ms. */
  readonly untilMs: number;
}

export interface Route {
  /** Announces, or keeps announcing. Rejects with `hands_route_failed`. */
  announce(lease: RouteLease): Promise<void>;
  /** Announces without a time limit, for a group that leaves. Rejects with `hands_route_failed`. */
  keep(epoch: number): Promise<void>;
  /** Withdraws, including what a previous process announced. Rejects with `hands_route_failed`. */
  withdraw(): Promise<void>;
  close(): void;
}

/** This host's monotonic clock. Unit: ms. */
export function hostMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000;
}
