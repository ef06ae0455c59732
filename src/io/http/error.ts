/** What can go wrong with a product that moves traffic (a balancer, a provider of DNS), in one form. */
import { DriverError } from "../driver-error.js";

export interface ProviderErrorFacts {
  /** It may have been carried out. Always false for a read. */
  readonly maybeDone: boolean;
  /** A later retry may succeed. */
  readonly retriable: boolean;
  /** There was no response at all: it may be down along with its site. */
  readonly isSilent?: boolean;
  /** It reports a fault of its own (5xx), as opposed to too many requests. */
  readonly isInternal?: boolean;
  /** How long it asks us to wait before retrying. Unit: ms. */
  readonly retryAfterMs?: number;
  /** Why it refused, in its own words. */
  readonly words?: string;
}

export class ProviderError extends DriverError {
  override readonly name = "ProviderError";
  readonly isSilent: boolean;
  readonly isInternal: boolean;
  /** 0: it did not say. */
  readonly retryAfterMs: number;
  readonly words: string;

  constructor(code: string, message: string, facts: ProviderErrorFacts) {
    super(code, message, facts);
    this.isSilent = facts.isSilent ?? false;
    this.isInternal = facts.isInternal ?? false;
    this.retryAfterMs = facts.retryAfterMs ?? 0;
    this.words = facts.words ?? "";
  }
}

/** How long one exchange may take, and what ends it early. */
export interface Budget {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** Where requests queue for a rate limit, those of switches go first. */
  readonly isBackground?: boolean;
}
