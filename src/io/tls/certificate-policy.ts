/**
 * What one witness or agent knows about TLS, and whether a verified certificate is currently acceptable.
 *
 * Expired certificates of machines are accepted unless the configuration says otherwise (docs/internals/decisions.md,
 * "Certificates").
 */
import type { Access, TlsConfig } from "../../core/model/access.js";
import { isOwnAuthority } from "./chain.js";
import type { TlsFiles } from "./files.js";
import { DAY_MS, formatDate, type Identity, isMachine } from "./verify.js";

export interface TlsEndpoint extends Pick<TlsConfig, "mode" | "expired"> {
  readonly files: TlsFiles;
  /** The access state as replicated to this machine. */
  readonly access: () => Access;
}

/** Why the other side of a connection is refused. */
export interface TlsRefusal {
  readonly reason: "tls_required" | "wrong_certificate" | "revoked";
  readonly what: string;
}

/** What the other side of an incoming connection has presented. */
export type Proof =
  | { readonly kind: "plain" }
  /** TLS without a certificate. */
  | { readonly kind: "anonymous" }
  | { readonly kind: "invalid"; readonly what: string }
  | { readonly kind: "verified"; readonly identity: Identity };

/** CAs backdate certificates by up to this much, for the sake of slow clocks. Unit: ms. */
const BACKDATED_MS = 3_600_000;

/** Null: it is accepted. Call again while a connection is open, because the answer changes. */
export function refusalOfIdentity(
  { access, expired, files }: TlsEndpoint,
  identity: Identity,
): TlsRefusal | null {
  const { name, kind, issuedWallMs, expiresWallMs } = identity;
  const revocation = access().revocations.find((one) => one.name === name && issuedWallMs <= one.untilWallMs);
  if (revocation !== undefined) {
    // Its date is all that tells a new certificate from a revoked one, so there can be no tolerance.
    const mayBeNew =
      revocation.untilWallMs - issuedWallMs < BACKDATED_MS && !identity.chain.some(isOwnAuthority);
    const hint = ` (if it was issued after the revocation, its CA backdated it, and one issued ${Math.floor((revocation.untilWallMs - issuedWallMs) / 1000) + 1} s later works)`;
    return { reason: "revoked", what: `the certificate of ${name} was revoked${mayBeNew ? hint : ""}` };
  }
  if (!files.stillTrusts(identity))
    return {
      reason: "wrong_certificate",
      what: `the certificate of ${name} is from a CA that is no longer trusted`,
    };
  if (isMachine(kind) && expired === "accept") return null;
  const nowMs = Date.now();
  // The clock of whoever issued it may be ahead.
  if (nowMs >= issuedWallMs - DAY_MS && nowMs <= expiresWallMs) return null;
  const when =
    nowMs > expiresWallMs
      ? `expired on ${formatDate(expiresWallMs)}`
      : `is not valid before ${formatDate(issuedWallMs)}`;
  return {
    reason: "wrong_certificate",
    what: `the certificate of ${name} ${when} (it is ${formatDate(nowMs)} here)`,
  };
}

/** Whether that connection to the peer port may speak for `name` (`KIND/NAME`). Null: it may. */
export function refusalOfMachine(endpoint: TlsEndpoint, proof: Proof, name: string): TlsRefusal | null {
  switch (proof.kind) {
    case "plain":
      return endpoint.mode === "require"
        ? { reason: "tls_required", what: "the connection has no TLS" }
        : null;
    case "anonymous":
      return { reason: "wrong_certificate", what: "no certificate was presented" };
    case "invalid":
      return { reason: "wrong_certificate", what: proof.what };
    case "verified":
      if (proof.identity.name === name) return refusalOfIdentity(endpoint, proof.identity);
      return {
        reason: "wrong_certificate",
        what: `the certificate is that of ${proof.identity.name}, not of ${name}`,
      };
  }
}
