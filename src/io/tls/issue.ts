/**
 * Creates keys and certificates. Only commands load this: a witness does not hold the authority's key, so an attacker
 * who compromises one cannot create identities.
 */
import "reflect-metadata";
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  webcrypto,
} from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import type { IdentityKind } from "../../core/model/access.js";
import { DAY_MS, USAGE } from "./verify.js";

/** Both in PEM. */
export interface KeyPair {
  readonly key: string;
  readonly cert: string;
}

export interface Authority extends KeyPair {
  readonly domain: string;
}

export interface Validity {
  /** Unit: ms since 1970. Not earlier than now, because revocations are compared with this time. */
  readonly fromWallMs: number;
  readonly days: number;
}

/** What a certificate says. */
export interface Contents {
  readonly commonName: string;
  readonly uris: readonly string[];
  /** Names and IP addresses. */
  readonly hosts: readonly string[];
  /** Extended key usages; none: it is an authority. */
  readonly usages: readonly string[];
}

const P256 = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

/** A new certificate authority. */
export async function createAuthority(domain: string, validity: Validity): Promise<Authority> {
  const contents = {
    commonName: `Pointsman CA of ${domain}`,
    uris: [`spiffe://${domain}`],
    hosts: [],
    usages: [],
  };
  return { ...(await sign(null, contents, validity)), domain };
}

/** What the certificate of an identity says. `hosts` of a witness are for other programs, which compare them. */
export function contentsOf(
  domain: string,
  kind: IdentityKind,
  name: string,
  hosts: readonly string[],
): Contents {
  const named = { commonName: `${kind} ${name}`, uris: [`spiffe://${domain}/${kind}/${name}`] };
  // Without hosts, so that no program that checks them takes an agent for a witness.
  if (kind === "agent") return { ...named, hosts: [], usages: [USAGE.server, USAGE.client] };
  if (kind !== "witness") return { ...named, hosts: [], usages: [USAGE.client] };
  return {
    ...named,
    hosts: [...new Set([...hosts, "localhost", "127.0.0.1", "::1"])],
    usages: [USAGE.server, USAGE.client],
  };
}

/** A new key with its certificate, signed by `issuer` (which has a P-256 key), or by itself. */
export async function sign(issuer: KeyPair | null, contents: Contents, validity: Validity): Promise<KeyPair> {
  const key = newKey();
  return { key, cert: await certify(issuer ?? { key }, createPublicKey(key), contents, validity) };
}

/** A P-256 key, in PEM. */
export function newKey(): string {
  return generateKeyPairSync("ec", {
    namedCurve: P256.namedCurve,
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
    publicKeyEncoding: { type: "spki", format: "pem" },
  }).privateKey;
}

/** A certificate for somebody's public key, in PEM. An `issuer` without a certificate signs its own. */
export async function certify(
  issuer: { readonly key: string; readonly cert?: string },
  holder: KeyObject,
  contents: Contents,
  { fromWallMs, days }: Validity,
): Promise<string> {
  const { subtle } = webcrypto;
  const publicKey = await subtle.importKey(
    "spki",
    holder.export({ type: "spki", format: "der" }),
    P256,
    true,
    ["verify"],
  );
  // RFC 5280 allows 64 characters.
  const subject = new x509.Name([{ CN: [contents.commonName.slice(0, 64)] }]);
  const above = issuer.cert === undefined ? null : new x509.X509Certificate(issuer.cert);
  const signingKey = await subtle.importKey(
    "pkcs8",
    createPrivateKey(issuer.key).export({ type: "pkcs8", format: "der" }),
    P256,
    false,
    ["sign"],
  );
  const certificate = await x509.X509CertificateGenerator.create({
    subject,
    issuer: above?.subjectName ?? subject,
    notBefore: new Date(fromWallMs),
    notAfter: new Date(fromWallMs + days * DAY_MS),
    signingAlgorithm: P256,
    publicKey,
    signingKey,
    extensions: [
      ...usageExtensions(contents.usages),
      new x509.SubjectAlternativeNameExtension([
        ...contents.uris.map((value) => ({ type: "url" as const, value })),
        ...contents.hosts.map((value) => ({
          type: isIP(value) === 0 ? ("dns" as const) : ("ip" as const),
          value,
        })),
      ]),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(above?.publicKey ?? publicKey),
    ],
  });
  return `${certificate.toString("pem")}\n`;
}

/** The host names and IP addresses in a certificate. */
export function hostsIn(cert: string): string[] {
  const names =
    new x509.X509Certificate(cert).getExtension(x509.SubjectAlternativeNameExtension)?.names.items ?? [];
  return names.filter(({ type }) => type === "dns" || type === "ip").map(({ value }) => value);
}

function usageExtensions(usages: readonly string[]): x509.Extension[] {
  const { keyCertSign, digitalSignature } = x509.KeyUsageFlags;
  if (usages.length === 0)
    return [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(keyCertSign, true),
    ];
  return [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(digitalSignature, true),
    new x509.ExtendedKeyUsageExtension([...usages]),
  ];
}
