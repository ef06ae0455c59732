/**
 * Settings for tests that say "nothing moved", "no lease lapsed" or "nobody was elected" on a real clock. A busy
 * machine holds a process up for a second or two, which these outlast, so that only a bug breaks such a promise.
 */

/** Outlasts the start of an agent that gets a fraction of a core. Unit: ms. */
export const LONG_LEASE_MS = 8000;

/** Elections stay quick, for tests that lose leaders on purpose. */
export const LONG_LEASE = { profile: "wan", viewTimeout: "16s", lease: `${LONG_LEASE_MS}ms` } as const;

export const STEADY_LEADER = { ...LONG_LEASE, electionMin: "4s", electionMax: "6s" } as const;

/** The guided setup's `confirm`, with a stated `timeout`, which keeps each play short. */
export const PATIENT_PROBES = { confirm: "3s", timeout: "1s" } as const;
