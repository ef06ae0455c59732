/**
 * What can go wrong when this program speaks DNS, as two classes.
 *
 * `DnsFormatError`: bytes or text that are not valid DNS. `DnsError`: an exchange with a server that failed. The second
 * carries the one fact that decides between "failed" and "unknown" for an update: whether the request may have reached
 * the server. A failure before the first byte was sent is definite; a timeout after it is not.
 */

import { DriverError } from "../driver-error.js";
import type { RcodeCode } from "./rcode.js";

/** Bytes or text that are not valid DNS. Stable code `dns_malformed`; trying again does not help. */
export class DnsFormatError extends DriverError<"dns_malformed"> {
  override readonly name = "DnsFormatError";

  constructor(message: string) {
    super("dns_malformed", message);
  }
}

/** The stable codes of a failed exchange; those of an answered refusal are in `rcode.ts`. */
export type DnsErrorCode =
  | RcodeCode
  | "dns_unreachable"
  | "dns_timeout"
  | "dns_closed"
  | "dns_aborted"
  | "dns_malformed"
  | "dns_unsigned_answer"
  | "dns_answer_not_authentic"
  | "dns_not_authoritative";

/** Facts of a `DnsError` besides its message. */
export interface DnsErrorFacts {
  /** True when the request may have reached the server and been carried out. */
  readonly maybeDone: boolean;
  /** True when the same request may succeed later although nobody changed anything. */
  readonly retriable: boolean;
  /** How many copies of the request were sent, where the channel sends several. Default 1. */
  readonly copies?: number;
  readonly cause?: unknown;
}

/** An exchange with a server failed; the message says with whom, how, and what to do. */
export class DnsError extends DriverError<DnsErrorCode> {
  override readonly name = "DnsError";
  /** Copies of the request that were sent: the server's answer covers only one of them. */
  readonly copies: number;

  constructor(code: DnsErrorCode, message: string, facts: DnsErrorFacts) {
    super(code, message, facts);
    this.copies = facts.copies ?? 1;
  }

  /** The same failure for a request that was sent `copies` times. */
  about(facts: { readonly maybeDone: boolean; readonly copies: number }): DnsError {
    const { retriable, cause } = this;
    return new DnsError(this.code, this.message, { retriable, cause, ...facts });
  }
}
