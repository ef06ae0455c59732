/**
 * What can go wrong with a product that moves traffic (a balancer, a provider of DNS), in one form.
 *
 * The question that counts is `maybeDone`: a change that was sent and not answered may have happened, or may still.
 */
export interface ProviderErrorFacts {
  /** It may have been carried out. Always false for a question. */
  readonly maybeDone: boolean;
  /** Time may cure it. */
  readonly retriable: boolean;
  /** No word at all came from there: it may be as dead as its site. */
  readonly isSilent?: boolean;
  /** So long it wants to be left alone. Unit: ms. */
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
