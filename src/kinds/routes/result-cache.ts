/** Results of preflight checks that are shared between groups, or kept from one round to the next. */
import { createHash } from "node:crypto";

/** How long a result counts. Unit: ms. */
export interface Lifetime {
  readonly okMs: number;
  readonly failedMs: number;
}

interface Entry {
  readonly version: string;
  readonly result: Promise<unknown>;
  readonly startedAtMs: number;
  /** Infinite while the work runs. */
  expiresAtMs: number;
  hasFailed: boolean;
}

export interface CacheLookup<T> {
  readonly key: readonly unknown[];
  /** A result for another version does not count: a serial number, an epoch. */
  readonly version?: readonly unknown[];
  readonly lifetime: Lifetime;
  /** Nor does one whose work began longer ago than this. Unit: ms. */
  readonly maxAgeMs: number;
  /** Whether a value counts as a failure; a rejection always does. */
  readonly isFailure?: (value: T) => boolean;
  /** Called only when the work is due; if it throws, what is remembered stays. */
  readonly beforeWork?: () => void;
}

/** A lost packet may cause a first failure, so the check that confirms it must not get the same result. Unit: ms. */
const FIRST_FAILURE_MS = 1000;
/** Results of groups and servers that left the configuration are dropped this long after expiry. Unit: ms. */
const SWEEP_MS = 3_600_000;

export class ResultCache {
  readonly #entries = new Map<string, Entry>();
  readonly #nowMs: () => number;
  #sweptAtMs: number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#sweptAtMs = nowMs();
  }

  /** The remembered result, or that of `work`, which gets the last value for the key. Rejections are remembered too. */
  async recall<T>(lookup: CacheLookup<T>, work: (last: T | null, nowMs: number) => Promise<T>): Promise<T> {
    const { lifetime, maxAgeMs, isFailure, beforeWork } = lookup;
    const [key, version] = [JSON.stringify(lookup.key), JSON.stringify(lookup.version ?? [])];
    const nowMs = this.#nowMs();
    this.#sweep(nowMs);
    const known = this.#entries.get(key);
    const last = known?.result as Promise<T> | undefined;
    const isValid = known?.version === version && nowMs < known.expiresAtMs;
    if (last !== undefined && isValid && nowMs - known.startedAtMs < maxAgeMs) return last;
    beforeWork?.();
    // One that still runs is not waited for.
    const ended = known?.expiresAtMs === Number.POSITIVE_INFINITY ? undefined : last;
    const result = Promise.resolve(ended).then(
      (value) => work(value ?? null, nowMs),
      () => work(null, nowMs),
    );
    const entry: Entry = {
      version,
      result,
      startedAtMs: nowMs,
      expiresAtMs: Number.POSITIVE_INFINITY,
      hasFailed: false,
    };
    this.#entries.set(key, entry);
    const end = (hasFailed: boolean, mayBeTransient: boolean): void => {
      const isFirst = mayBeTransient && known?.hasFailed !== true;
      const failedMs = isFirst ? Math.min(FIRST_FAILURE_MS, lifetime.failedMs) : lifetime.failedMs;
      entry.hasFailed = hasFailed;
      entry.expiresAtMs = this.#nowMs() + (hasFailed ? failedMs : lifetime.okMs);
    };
    result.then(
      (value) => end(isFailure?.(value) === true, true),
      (error: { readonly retriable?: boolean } | null) => end(true, error?.retriable === true),
    );
    return result;
  }

  #sweep(nowMs: number): void {
    if (nowMs - this.#sweptAtMs < SWEEP_MS) return;
    this.#sweptAtMs = nowMs;
    for (const [key, { expiresAtMs }] of this.#entries)
      if (nowMs - expiresAtMs > SWEEP_MS) this.#entries.delete(key);
  }
}

/** Stands for a secret in a key: what was found with an old secret does not count for a new one. */
export function fingerprint(secret: Buffer | undefined): string {
  return secret === undefined ? "" : createHash("sha256").update(secret).digest("base64");
}
