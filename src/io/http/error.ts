/**
 * What can go wrong with a product that moves traffic (a balancer, a provider of DNS), in one form.
 *
 * The key field is `maybeDone`: a change that was sent but not answered may have been applied, or may still be.
 */
export interface ProviderErrorFacts {
  /** It may have been carried out. Always false for a read. */
  readonly maybeDone: boolean;
  /** A later retry may succeed. */
  readonly retriable: boolean;
  /** There was no response at all: it may be down along with its site. */
  readonly isSilent?: boolean;
  /** How long it asks us to wait before retrying. Unit: ms. */
  readonly retryAfterMs?: number;
  /** Why it refused, in its own words. */
  readonly words?: string;
}

export class ProviderError extends Error {
  override readonly name = "ProviderError";
  /** Stable; docs/errors.md lists them. */
  readonly code: string;
  readonly maybeDone: boolean;
  readonly retriable: boolean;
  readonly isSilent: boolean;
  /** 0: it did not say. */
  readonly retryAfterMs: number;
  readonly words: string;

  constructor(code: string, message: string, facts: ProviderErrorFacts) {
    super(message);
    this.code = code;
    this.maybeDone = facts.maybeDone;
    this.retriable = facts.retriable;
    this.isSilent = facts.isSilent ?? false;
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
