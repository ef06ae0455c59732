/**
 * How a witness or an agent connects to one peer: with which credentials, or without TLS in mode `prefer`.
 *
 * Invariant: where TLS is required, no connection without it is made or kept.
 */

import { type Proof, refusalOfMachine, type TlsEndpoint } from "./certificate-policy.js";
import type { Credentials } from "./credentials.js";
import { RETRY_MS } from "./files.js";

export class TlsDialer {
  /** What the peer is. Only a witness's verdict on new credentials counts (files.ts): it knows the revocations. */
  readonly kind: "witness" | "agent";
  readonly #endpoint: TlsEndpoint;
  readonly #name: string;
  readonly #isPinned: () => boolean;
  #plainUntilMs = 0;
  #accepted: Credentials | null = null;

  /** `isPinned`: this witness has said that it is never to be reached without TLS. */
  constructor(
    endpoint: TlsEndpoint,
    peer: string,
    isPinned: () => boolean = () => false,
    kind: TlsDialer["kind"] = "witness",
  ) {
    this.kind = kind;
    this.#endpoint = endpoint;
    this.#name = `${kind}/${peer}`;
    this.#isPinned = isPinned;
  }

  /** What the next connection uses; null: no TLS. */
  get credentials(): Credentials | null {
    return !this.#isRequired() && performance.now() < this.#plainUntilMs
      ? null
      : this.#endpoint.files.current;
  }

  /**
   * Whether a working connection should be replaced. New credentials are tried at once, so that bad ones show now and
   * not when a link breaks months later.
   */
  isOutdated(used: Credentials | null): boolean {
    const { credentials } = this;
    return credentials !== null && credentials !== used;
  }

  /** Why a side that presented this proof must be refused, as `reason: detail`; null: it is accepted. */
  refusalOf(proof: Proof): string | null {
    if (proof.kind === "plain")
      return this.#isRequired()
        ? `tls_required: ${this.#endpoint.files.problem ?? `this ${this.kind} is only reached with TLS, for which a certificate is needed here`}`
        : null;
    const refusal = refusalOfMachine(this.#endpoint, proof, this.#name);
    return refusal === null ? null : `${refusal.reason}: ${refusal.what}`;
  }

  /** The peer has accepted a hello. */
  onAccepted(used: Credentials | null): void {
    this.#accepted = used;
    if (used !== null && this.kind === "witness") this.#endpoint.files.onAccepted(used);
  }

  onHandshakeFailed(): void {
    this.#plainUntilMs = performance.now() + RETRY_MS;
  }

  /** A connection ended before the witness had accepted it. `why` begins with the reason, if one side refused. */
  onFailed(used: Credentials | null, why: string): void {
    // The witness may have been restarted with TLS, and a minute is longer than a lease.
    if (used === null) this.#plainUntilMs = 0;
    else if (this.kind === "witness" && /^(wrong_certificate|revoked):/.test(why))
      this.#endpoint.files.onRefused(used, this.#accepted, `${this.#name} (${why})`);
  }

  #isRequired(): boolean {
    return this.#endpoint.mode === "require" || this.#isPinned();
  }
}
