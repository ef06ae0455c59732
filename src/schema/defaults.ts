/**
 * Every default of the configuration: the timings of the profiles `wan` and `fast`, and all other values.
 *
 * `wan` suits sites that are tens of milliseconds apart and a link that loses packets now and then; `fast`
 * suits a metro pair or a lab. The numbers of a profile belong together (check.ts holds their
 * relations); each can be set alone. The default time to live stays below the time that a failover takes, or
 * clients would wait for their caches longer than for us.
 */
import type { Timings } from "../core/model/config.js";

/** What a profile decides. */
export interface Profile {
  readonly timings: Timings;
  readonly probe: {
    readonly intervalMs: number;
    readonly timeoutMs: number;
    /** As in `TargetConfig`. */
    readonly lateMs?: number;
    readonly fall: number;
    readonly rise: number;
    readonly falseAlarm: number;
  };
  readonly stabilityMs: number;
  readonly holdDownMs: number;
  readonly ttlSeconds: number;
}

const PROBE = { fall: 3, rise: 2, falseAlarm: 1e-6 };

export const PROFILES: { readonly [Name in Timings["profile"]]: Profile } = {
  wan: {
    timings: {
      profile: "wan",
      tickMs: 100,
      heartbeatMs: 200,
      electionMinMs: 1000,
      electionMaxMs: 2000,
      viewIntervalMs: 1000,
      viewTimeoutMs: 5000,
    },
    probe: { intervalMs: 1000, timeoutMs: 500, lateMs: 5000, ...PROBE },
    stabilityMs: 10_000,
    holdDownMs: 60_000,
    ttlSeconds: 10,
  },
  fast: {
    timings: {
      profile: "fast",
      tickMs: 25,
      heartbeatMs: 50,
      electionMinMs: 300,
      electionMaxMs: 600,
      viewIntervalMs: 200,
      viewTimeoutMs: 1500,
    },
    probe: { intervalMs: 100, timeoutMs: 250, ...PROBE },
    stabilityMs: 1000,
    holdDownMs: 5000,
    ttlSeconds: 5,
  },
};

/** Defaults that no profile changes. */
export const DEFAULTS = {
  profile: "wan",
  approveWithinMs: 900_000,
  hookTimeoutMs: 10_000,
  webhookTimeoutMs: 5000,
  routeTimeoutMs: 5000,
  // Its plans below Enterprise accept no shorter time to live.
  cloudflare: { url: "https://api.cloudflare.com/client/v4", ttlSeconds: 60, timeoutMs: 15_000 },
  /** Route 53 takes up to a minute to bring a change to all its servers. */
  route53TimeoutMs: 120_000,
  notify: { timeoutMs: 10_000, gatherMs: 2000, flapWindowMs: 600_000 },
  client: { intervalMs: 1000, timeoutMs: 3000, lateMs: 5000 },
  verifyTimeoutMs: 30_000,
  retry: { limit: 5, backoffMs: 500, backoffMaxMs: 10_000 },
  dns: { maxStalenessMs: 30_000, ttlSeconds: 5, negativeTtlSeconds: 5 },
  http: { method: "GET", expectStatus: [[200, 299]] },
  /** `stepMs`: the time limit of `drain` and `promote`, on top of `apply`. */
  data: { applyMs: 10_000, stepMs: 50_000 },
  agent: {
    dataDir: "/var/lib/pointsman-agent",
    refuse: "drop",
    birdSocket: "/run/bird/bird.ctl",
    nextHop: "self",
    watchConfirmMs: 0,
    serviceStopMs: 10_000,
    /** The time limit of `promote` in a group with `stop`. */
    servicesStartMs: 60_000,
  },
} as const;
