/**
 * How many requests preflight checks may send to a provider. Cloudflare and AWS count requests by account, and after
 * the loss of a site the switches need nearly all of them.
 */

import type { ProviderError } from "../../io/http/error.js";
import { TokenBucket } from "../../io/token-bucket.js";
import type { Throttle } from "./zone/provider-route.js";

/** Routine checks send a burst of this many requests, then one per interval. Unit: ms. */
const BURST = 30;
export const REQUEST_INTERVAL_MS = 5000;
/** The longest `Retry-After` that is obeyed. Unit: ms. */
const WAIT_MAX_MS = 300_000;

/** The request has to wait for a later round. */
export class Postponed extends Error {
  override readonly name = "Postponed";
}

/** Providers are named as in `RouteTools.throttles`. */
export class RequestBudget {
  readonly #buckets = new Map<string, TokenBucket>();
  /** Kept apart from those of the steps, so that an answer to a check never makes a switch wait. */
  readonly #waits = new Map<string, { readonly untilMs: number; readonly error: ProviderError }>();
  readonly #throttles: ReadonlyMap<string, Throttle>;
  readonly #nowMs: () => number;

  constructor(throttles: ReadonlyMap<string, Throttle>, nowMs: () => number) {
    this.#throttles = throttles;
    this.#nowMs = nowMs;
  }

  /** Counts a request. Throws `Postponed` if it is over the budget and `mayWait`. */
  spend(provider: string, mayWait: boolean): void {
    const bucket =
      this.#buckets.get(provider) ?? new TokenBucket({ perSecond: 1000 / REQUEST_INTERVAL_MS, burst: BURST });
    this.#buckets.set(provider, bucket);
    if (!bucket.take(this.#nowMs()) && mayWait) throw new Postponed();
  }

  /** The answer in which the provider asked to be left alone, as long as that holds. */
  refusalOf(provider: string): ProviderError | null {
    const { asked } = this.#throttles.get(provider) ?? {};
    if (asked !== undefined && asked.until.leftMs > 0) return asked.error;
    const wait = this.#waits.get(provider);
    return wait !== undefined && this.#nowMs() < wait.untilMs ? wait.error : null;
  }

  onError(provider: string, error: ProviderError): void {
    if (error.retryAfterMs === 0) return;
    this.#waits.set(provider, { untilMs: this.#nowMs() + Math.min(error.retryAfterMs, WAIT_MAX_MS), error });
  }
}
