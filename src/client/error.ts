/** The one error that a client throws. */
import type { Refusal } from "../core/model/admin.js";
import { isSafeToRetry, REFUSAL_CODES, type RefusalCode } from "../core/model/code.js";

/**
 * What the caller may do next.
 * `usage`: the options or a file of the login are wrong; nothing was sent.
 * `refused`: trying the same again will not help.
 * `unreachable`: no witness answered, or none is ready; nothing was done, and trying again is safe.
 * `unknown`: it may have been done, or is still running; look at the status first.
 */
export type AdminErrorKind = "usage" | "refused" | "unreachable" | "unknown";

export class AdminError extends Error {
  override readonly name = "AdminError";
  readonly kind: AdminErrorKind;
  /** Stable; docs/errors.md explains each. */
  readonly code: string;
  /** What else is known, such as `leader`. */
  readonly facts: Readonly<Record<string, unknown>>;

  constructor(kind: AdminErrorKind, code: string, message: string, facts: AdminError["facts"] = {}) {
    super(message);
    this.kind = kind;
    this.code = code;
    this.facts = facts;
  }
}

/** Refusals after which the request may have been decided all the same. */
const MAY_BE_DECIDED: ReadonlySet<RefusalCode> = new Set<RefusalCode>([
  "unknown_outcome",
  "session_expired",
  "session_stale",
]);

export function kindOfRefusal(code: RefusalCode): AdminErrorKind {
  // A code of a newer release does not promise that nothing was done.
  if (MAY_BE_DECIDED.has(code) || !Object.hasOwn(REFUSAL_CODES, code)) return "unknown";
  return isSafeToRetry(code) ? "unreachable" : "refused";
}

export function errorOfRefusal({ code, message, leader }: Refusal): AdminError {
  const hint = leader === null ? "" : ` (leader: ${leader})`;
  return new AdminError(kindOfRefusal(code), code, `${message}${hint}`, { leader });
}
