/** TLS warnings, shared by the checks, the log and `status`. */
import { X509Certificate } from "node:crypto";
import { shortened } from "../../core/base/shortened.js";
import type { CertificateReport, Expiry } from "../../core/model/access.js";
import type { ClusterConfig, WitnessConfig } from "../../core/model/config.js";
import { LOOPBACK, sourceOf } from "../listener/source.js";
import { splitHostPort } from "../net/host-port.js";
import { isOwnAuthority } from "./chain.js";
import type { Credentials } from "./credentials.js";
import { DAY_MS, EXPIRY_DAYS, formatDate, type Identity, USAGE } from "./verify.js";

export interface TlsWarning {
  readonly code: "no_tls" | "tls_prefer" | "certificate_expires";
  readonly message: string;
  /** A whole sentence. */
  readonly remedy: string;
}

/** How many days before a token expires there is a warning. */
export const TOKEN_EXPIRY_DAYS = 14;

/** The hosts of a witness's TCP ports. */
export function hostsOf({ peers, admin, metrics, dashboard }: WitnessConfig): string[] {
  const found = [...peers, admin, ...[metrics, dashboard].filter((one) => one !== undefined)].map((address) =>
    splitHostPort(address),
  );
  // The zone of an IPv6 address has no place in a certificate.
  return [...new Set(found.flatMap((one) => (typeof one === "string" ? [] : [one.host.replace(/%.*/, "")])))];
}

/** Whether only this machine can reach the host. */
export function isLoopback(host: string): boolean {
  return host === "localhost" || sourceOf(host) === LOOPBACK;
}

/** A warning that the cluster is not protected; null: it is, or it cannot be reached from other machines. */
export function modeWarning({ tls, witnesses }: ClusterConfig): TlsWarning | null {
  if (tls?.mode === "prefer")
    return {
      code: "tls_prefer",
      message: "TLS is only preferred: connections without it are accepted, so roles protect nothing yet",
      remedy: "When `pointsman tls check` reports no problems, change to `mode: require`.",
    };
  if (tls !== undefined || witnesses.flatMap(hostsOf).every(isLoopback)) return null;
  return {
    code: "no_tls",
    message: "there is no TLS: whoever reaches a port of a witness can vote and move production",
    remedy: "Run `pointsman tls init`, and follow docs/operate/tls.md.",
  };
}

/** For an agent with `listen`: a warning, with its remedy, if other agents will refuse its certificate; else null. */
export function clientOnlyWarning({ pem, identity: { name } }: Credentials): string | null {
  if (new X509Certificate(pem.cert).keyUsage?.includes(USAGE.server)) return null;
  return `the certificate of ${name} lacks the usage serverAuth, so other agents reach this one only through witnesses: run \`pointsman tls renew ${name}\`, and copy the new files`;
}

/** The certificates that expire within `days` days, or have expired. */
export function expiringWithin<T extends Pick<Identity, "expiresWallMs">>(
  days: number,
  certificates: readonly T[],
): T[] {
  return certificates.filter(({ expiresWallMs }) => expiresWallMs - Date.now() < days * DAY_MS);
}

/** When the warnings about a certificate or a CA begin. Unit: ms since 1970. */
export function warningTimeOf({ expiresWallMs, warnWallMs }: Expiry): number {
  return warnWallMs ?? expiresWallMs - EXPIRY_DAYS.warning * DAY_MS;
}

/** The CAs that limit these certificates, each once. */
export function authoritiesOf(certificates: readonly CertificateReport[]): Expiry[] {
  const all = certificates.flatMap(({ authority }) => authority ?? []);
  return [...new Map(all.map((one) => [one.name, one])).values()];
}

/** The more urgent of the warnings about a certificate and its CA; null: neither is due. */
export function expiryWarning(certificates: readonly CertificateReport[]): TlsWarning | null {
  return renewalWarning(certificates) ?? authorityWarning(authoritiesOf(certificates));
}

/** Leaves out the certificates that end with their CA, since renewing them does not help. */
export function renewalWarning(certificates: readonly CertificateReport[]): TlsWarning | null {
  const renewable = certificates.filter((one) => one.expiresWallMs !== one.authority?.expiresWallMs);
  return dueWarning("the certificate of", renewable, ({ name, authority }) => {
    const isOwn = authority === undefined || isOwnAuthority(authority.name);
    if (/^(witness|agent)\//.test(name))
      return isOwn
        ? "Run `pointsman tls renew`, and copy the new files."
        : "Renew it at your CA, or find out why its automatic renewal has stopped.";
    return `${isOwn ? `Run \`pointsman tls renew ${name}\`` : "Renew it at your CA"}, then \`pointsman tls check\` with the new identity file; or revoke it if it is no longer needed.`;
  });
}

export function authorityWarning(authorities: readonly Expiry[]): TlsWarning | null {
  return dueWarning(
    "the certificate authority",
    authorities,
    ({ name }) =>
      `No certificate outlasts its CA: replace the CA${isOwnAuthority(name) ? ", beginning with `pointsman tls replace-ca trust`" : ""} (docs/operate/certificates.md).`,
  );
}

/** One warning for all, since certificates that were made on one day expire together; null: none is due. */
function dueWarning<T extends Expiry>(
  what: string,
  all: readonly T[],
  remedyOf: (first: T) => string,
): TlsWarning | null {
  const [first, ...others] = all
    .filter((one) => warningTimeOf(one) < Date.now())
    .sort((a, b) => a.expiresWallMs - b.expiresWallMs);
  if (first === undefined) return null;
  const verb = first.expiresWallMs < Date.now() ? "expired" : "expires";
  const more = others.length === 0 ? "" : ` (also due: ${others.map(({ name }) => name).join(", ")})`;
  return {
    code: "certificate_expires",
    message: `${what} ${first.name} ${verb} on ${formatDate(first.expiresWallMs)}${more}`,
    remedy: remedyOf(first),
  };
}

/**
 * One warning for all tokens that expire soon; null: none does. Expired tokens are left out, since their expiry may be
 * intended.
 */
export function tokenWarning(
  tokens: readonly Pick<Identity, "name" | "expiresWallMs">[],
): (Omit<TlsWarning, "code"> & { readonly code: "token_expires" }) | null {
  const [first, ...others] = expiringWithin(TOKEN_EXPIRY_DAYS, tokens)
    .filter(({ expiresWallMs }) => expiresWallMs > Date.now())
    .sort((a, b) => a.expiresWallMs - b.expiresWallMs);
  if (first === undefined) return null;
  const more =
    others.length === 0
      ? ""
      : ` (also due: ${shortened(
          others.map(({ name }) => name),
          10,
        )})`;
  return {
    code: "token_expires",
    message: `token ${first.name} expires on ${formatDate(first.expiresWallMs)}${more}`,
    remedy: "If it is still needed, make a new one with `pointsman access grant`; then revoke the old one.",
  };
}
