/**
 * Determines whose certificate this is, with one rule for all ports, and for both sides of a connection.
 *
 * A certificate names exactly one identity, as the URI `spiffe://DOMAIN/KIND/NAME`, and is signed directly by a trusted
 * authority. Host names play no part. Dates are only read here: they are enforced in certificate-policy.ts.
 */
import { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { IDENTITY_KINDS, type IdentityKind } from "../../core/model/access.js";

/** What a certificate proves. Times in ms since 1970. */
export interface Identity {
  /** The name that the cluster had when its authority was made. */
  readonly domain: string;
  readonly kind: IdentityKind;
  /** `KIND/NAME`. */
  readonly name: string;
  readonly issuedWallMs: number;
  /** When the certificate expires, or its authority if that is earlier. */
  readonly expiresWallMs: number;
}

export interface Trust {
  readonly authorities: readonly X509Certificate[];
  /** Null: any. */
  readonly domain: string | null;
}

/** Extended key usages (RFC 5280, section 4.2.1.12). */
export const USAGE = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" } as const;
export type Usage = keyof typeof USAGE;

const URI = /^URI:spiffe:\/\/([a-z0-9._-]{1,255})\/([a-z]+)\/([A-Za-z0-9][A-Za-z0-9._-]{0,62})$/;

/** The identity in Node's text of the alternative names; null unless there is exactly one. */
export function readIdentity(names: string): Pick<Identity, "domain" | "kind" | "name"> | null {
  // Node puts a name in quotes when it has a comma or the like in it, which could make it pass for two names.
  if (names.includes('"')) return null;
  const [uri = "", ...more] = names.split(", ").filter((name) => name.startsWith("URI:"));
  const [, domain, word, name] = URI.exec(uri) ?? [];
  const kind = IDENTITY_KINDS.find((one) => one === word);
  if (domain === undefined || kind === undefined || more.length > 0) return null;
  return { domain, kind, name: `${kind}/${name}` };
}

/** The identity, or what is wrong, as a phrase that follows "the certificate". */
export function verifyCertificate(
  certificate: X509Certificate,
  trust: Trust,
  usage: Usage,
): Identity | string {
  const issuers = trust.authorities.filter(
    (authority) =>
      authority.ca && certificate.checkIssued(authority) && certificate.verify(authority.publicKey),
  );
  if (issuers.length === 0) return "is not signed by the cluster's certificate authority";
  const named = readIdentity(certificate.subjectAltName ?? "");
  if (named === null) return "does not name exactly one identity of the form spiffe://DOMAIN/KIND/NAME";
  if (trust.domain !== null && named.domain !== trust.domain)
    return `is for the domain ${named.domain}, not for ${trust.domain}`;
  if (!certificate.keyUsage?.includes(USAGE[usage]))
    return `of ${named.name} is not issued for a TLS ${usage}`;
  const issuedWallMs = Date.parse(certificate.validFrom);
  const authorityEndMs = Math.max(...issuers.map(({ validTo }) => Date.parse(validTo)));
  const expiresWallMs = Math.min(Date.parse(certificate.validTo), authorityEndMs);
  if (!(issuedWallMs >= 0 && expiresWallMs >= 0)) return `of ${named.name} has dates that cannot be read`;
  return { ...named, issuedWallMs, expiresWallMs };
}

/** The same for the other side of a finished handshake; null: it presented no certificate. */
export function verifySocket(socket: TLSSocket, trust: Trust, usage: Usage): Identity | string | null {
  // Not `getPeerX509Certificate`: Node never frees the chain that comes with it, and an unauthenticated client chooses
  // its size.
  const raw = socket.getPeerCertificate()?.raw;
  if (raw === undefined) return null;
  const certificate = new X509Certificate(raw);
  // OpenSSL reports only the last fault, so a foreign certificate may be reported as expired: this check comes first.
  const identity = verifyCertificate(certificate, trust, usage);
  if (typeof identity === "string" || socket.authorized) return identity;
  const fault = String(socket.authorizationError);
  return fault === "CERT_HAS_EXPIRED" || fault === "CERT_NOT_YET_VALID"
    ? identity
    : `of ${identity.name} is not valid (${fault})`;
}

/** Whether it is a witness or an agent. */
export function isMachine(kind: IdentityKind): kind is "witness" | "agent" {
  return kind === "witness" || kind === "agent";
}

/** Unit: ms. */
export const DAY_MS = 86_400_000;

/** Such as "2027-03-01 14:05 UTC". */
export function formatDate(wallMs: number): string {
  return `${new Date(wallMs).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}
