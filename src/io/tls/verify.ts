/**
 * Determines whose certificate this is, with one rule for all ports, and for both sides of a connection.
 *
 * A certificate names exactly one identity, as the URI `spiffe://DOMAIN/KIND/NAME`, and has a chain to a trusted
 * authority. Host names play no part. Dates are only read here: they are enforced in certificate-policy.ts.
 */
import { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { type Expiry, IDENTITY_KINDS, type IdentityKind } from "../../core/model/access.js";
import { authorityName, CHAIN_MAX, chainOf, isOwnAuthority } from "./chain.js";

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
  /** When the warnings about the certificate's own end begin. */
  readonly warnWallMs: number;
  /** The names of the CAs above it, its issuer first. */
  readonly chain: readonly string[];
  /** The one of them that expires first. */
  readonly authority: Expiry;
}

/** How many days before its end there is a warning about a CA, and a warning and an error about a certificate. */
export const EXPIRY_DAYS = { authority: 180, warning: 30, error: 7 } as const;

/** OpenSSL's objections that `verifyCertificate` and its callers check instead. The last: a trusted CA is no root. */
const TOLERATED = ["CERT_HAS_EXPIRED", "CERT_NOT_YET_VALID", "UNABLE_TO_GET_ISSUER_CERT"];
export const UNSIGNED = "is not signed by the cluster's certificate authority";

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
  presented: readonly X509Certificate[] = [],
): Identity | string {
  // OpenSSL checks this too, but an expired certificate would hide its objection.
  const usable = presented.filter(({ keyUsage }) => keyUsage?.includes(USAGE[usage]) ?? true);
  const above = chainOf(certificate, trust.authorities, usable);
  const [first] = above.toSorted((a, b) => Date.parse(a.validTo) - Date.parse(b.validTo));
  if (first === undefined) return UNSIGNED;
  const named = readIdentity(certificate.subjectAltName ?? "");
  if (named === null) return "does not name exactly one identity of the form spiffe://DOMAIN/KIND/NAME";
  if (trust.domain !== null && named.domain !== trust.domain)
    return `is for the domain ${named.domain}, not for ${trust.domain}`;
  if (!certificate.keyUsage?.includes(USAGE[usage]))
    return `of ${named.name} is not issued for a TLS ${usage}`;
  const issuedWallMs = Date.parse(certificate.validFrom);
  const authorityEndMs = Date.parse(first.validTo);
  const expiresWallMs = Math.min(Date.parse(certificate.validTo), authorityEndMs);
  if (!(issuedWallMs >= 0 && expiresWallMs >= 0)) return `of ${named.name} has dates that cannot be read`;
  const name = authorityName(first);
  const isOwn = isOwnAuthority(name);
  const warnWallMs = warningTime(certificate, EXPIRY_DAYS.warning, isOwn);
  // A CA that cuts the certificate short gets at least the notice that the certificate would.
  const noticeMs = Date.parse(certificate.validTo) - warnWallMs;
  const authority = {
    name,
    expiresWallMs: authorityEndMs,
    warnWallMs: Math.max(
      0,
      Math.min(warningTime(first, EXPIRY_DAYS.authority, isOwn), authorityEndMs - noticeMs),
    ),
  };
  return { ...named, issuedWallMs, expiresWallMs, warnWallMs, chain: above.map(authorityName), authority };
}

/**
 * `days` before the end. Programs such as cert-manager and step renew with a third of the lifetime left, so what they
 * may look after is overdue only in its last quarter.
 */
export function warningTime({ validFrom, validTo }: X509Certificate, days: number, isOwn: boolean): number {
  const endMs = Date.parse(validTo);
  const lifetimeMs = endMs - Date.parse(validFrom);
  const isRenewedByHand = isOwn && lifetimeMs > 2 * DAY_MS;
  return Math.max(
    0,
    endMs - (isRenewedByHand ? days * DAY_MS : Math.min(days * DAY_MS, lifetimeMs / 4)) || 0,
  );
}

/** The same for the other side of a finished handshake; null: it presented no certificate. */
export function verifySocket(socket: TLSSocket, trust: Trust, usage: Usage): Identity | string | null {
  // Not `getPeerX509Certificate`: Node never frees the chain that comes with it, and an unauthenticated client chooses
  // its size.
  const raw = socket.getPeerCertificate()?.raw;
  if (raw === undefined) return null;
  const certificate = new X509Certificate(raw);
  // OpenSSL reports only the last fault, so a foreign certificate may be reported as expired: this check comes first.
  const direct = verifyCertificate(certificate, trust, usage);
  // Our own CAs have no intermediates, so under them a stranger's chain is not even read.
  const needsChain = direct === UNSIGNED && !trust.authorities.map(authorityName).every(isOwnAuthority);
  const identity = needsChain ? verifyCertificate(certificate, trust, usage, presentedOn(socket)) : direct;
  if (typeof identity === "string" || socket.authorized) return identity;
  const fault = String(socket.authorizationError);
  return TOLERATED.includes(fault) ? identity : `of ${identity.name} is not valid (${fault})`;
}

function presentedOn(socket: TLSSocket): X509Certificate[] {
  const found: X509Certificate[] = [];
  let next = socket.getPeerCertificate(true)?.issuerCertificate;
  // A root is its own issuer.
  while (next?.raw !== undefined && next !== next.issuerCertificate && found.length < CHAIN_MAX) {
    found.push(new X509Certificate(next.raw));
    next = next.issuerCertificate;
  }
  return found;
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
