/** The one error that a client throws. */
import type { Refusal } from "../core/model/admin.js";
import { isSafeToRetry, REFUSAL_CODES, type RefusalCode } from "../core/model/code.js";

/**
 * What the caller may do next.
 * `usage`: the options or a credentials file are invalid; nothing was sent.
 * `refused`: retrying will not help.
 * `unreachable`: no witness responded, or none is ready; nothing was done, and retrying is safe.
 * `unknown`: it may have been done, or may still be running; check the status first.
 */
export type AdminErrorKind = "usage" | "refused" | "unreachable" | "unknown";

export class AdminError extends Error {
  override readonly name = "AdminError";
  readonly kind: AdminErrorKind;
  /** Stable; docs/reference/errors.md explains each. */
  readonly code: string;
  /** Further details, such as `leader`. */
  readonly facts: Readonly<Record<string, unknown>>;

  constructor(kind: AdminErrorKind, code: string, message: string, facts: AdminError["facts"] = {}) {
    super(message);
    this.kind = kind;
    this.code = code;
    this.facts = facts;
  }
}

/** Refusals after which the request may still have been committed. */
const MAY_BE_DECIDED: ReadonlySet<RefusalCode> = new Set<RefusalCode>([
  "unknown_outcome",
  "session_expired",
  "session_stale",
]);

export function kindOfRefusal(code: RefusalCode): AdminErrorKind {
  // A code from a newer release does not guarantee that nothing was done.
  if (MAY_BE_DECIDED.has(code) || !Object.hasOwn(REFUSAL_CODES, code)) return "unknown";
  return isSafeToRetry(code) ? "unreachable" : "refused";
}

export function errorOfRefusal({ code, message, leader }: Refusal): AdminError {
  const hint = leader === null ? "" : ` (leader: ${leader})`;
  return new AdminError(kindOfRefusal(code), code, `${message}${hint}`, { leader });
}

/** An invalid option or request; nothing was sent. */
export function usage(message: string): AdminError {
  return new AdminError("usage", "usage", message);
}
