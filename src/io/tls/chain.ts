/** Certificate authorities: their names, and the chain from a certificate to a trusted one. */
import { createHash, type X509Certificate } from "node:crypto";

/** How many CAs above a certificate are followed. Companies use two or three. */
export const CHAIN_MAX = 5;

/** One word, such as `Pointsman-CA-of-shop:1f0c2a9be37d4410`. A CA that is reissued with its key keeps it. */
export function authorityName(authority: X509Certificate): string {
  const common = /^CN=(.{1,32})/m.exec(authority.subject)?.[1] ?? "CA";
  const hash = createHash("sha256").update(authority.publicKey.export({ type: "spki", format: "der" }));
  return `${common.replace(/[^\w.]+/g, "-")}:${hash.digest("hex").slice(0, 16)}`;
}

/** Whether `pointsman tls` created the CA of that name. */
export function isOwnAuthority(name: string): boolean {
  return name.startsWith("Pointsman-CA-of-");
}

export function isSignedBy(certificate: X509Certificate, authority: X509Certificate): boolean {
  try {
    return authority.ca && certificate.checkIssued(authority) && certificate.verify(authority.publicKey);
  } catch {
    // A stranger's CA may have a key that cannot be read.
    return false;
  }
}

/**
 * The CAs above a certificate, its issuer first; empty if none of them is trusted. `presented`: the intermediate CAs
 * that came with it. They count only under a CA of which `trusted` lists no intermediate, so that a company can keep
 * its other intermediates out by listing the right one.
 */
export function chainOf(
  certificate: X509Certificate,
  trusted: readonly X509Certificate[],
  presented: readonly X509Certificate[],
): X509Certificate[] {
  const chain: X509Certificate[] = [];
  let isTrusted = false;
  for (let last = certificate; chain.length < CHAIN_MAX;) {
    const listed = issuerOf(last, trusted);
    if (listed !== undefined && !isTrusted) {
      if (chain.length > 0 && trusted.some((one) => issuerOf(one, [listed]) !== undefined)) return [];
      isTrusted = true;
    }
    const next: X509Certificate | undefined = isTrusted ? listed : issuerOf(last, presented);
    if (next === undefined) break;
    chain.push(next);
    last = next;
  }
  return isTrusted ? chain : [];
}

/** Of a CA that was reissued, the copy that lasts longest. A root has no issuer. */
function issuerOf(
  certificate: X509Certificate,
  among: readonly X509Certificate[],
): X509Certificate | undefined {
  if (certificate.ca && certificate.checkIssued(certificate)) return undefined;
  return among
    .filter((one) => isSignedBy(certificate, one))
    .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))[0];
}
