/** A key, its certificate and the trusted authorities: read from files, and accepted only if they match. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { createSecureContext, type SecureContext } from "node:tls";
import type { TlsConfig } from "../../core/model/access.js";
import { TLS_FILE_BYTES_MAX } from "../limits/files.js";
import { authorityName, chainOf } from "./chain.js";
import { type Identity, type Trust, UNSIGNED, verifyCertificate } from "./verify.js";

/** The default directory for the files of witnesses and agents. */
export const TLS_DIRECTORY = "/etc/pointsman/tls";

/** A machine's TLS settings when only the mode is known. */
export function usualTls(mode: TlsConfig["mode"]): Omit<TlsConfig, "metrics"> {
  return { mode, directory: TLS_DIRECTORY, expired: "accept" };
}

/** The three parts: their texts in PEM, or their paths. */
export interface Parts {
  readonly key: string;
  readonly cert: string;
  readonly ca: string;
}

/** What a client needs for a handshake. */
export interface ClientTrust extends Trust {
  readonly context: SecureContext;
}

export interface Credentials extends ClientTrust {
  readonly identity: Identity;
  readonly pem: Parts;
  /** The names of `authorities`, the oldest first. */
  readonly trusts: readonly string[];
}

/** A file of keys, certificates or a token cannot be used. The message names the file and the remedy. */
export class TlsFileError extends Error {
  override readonly name = "TlsFileError";
  readonly code = "tls_files";
}

/** The files of a witness or an agent in that directory. */
export function pathsIn(directory: string, kind: "witness" | "agent"): Parts {
  return {
    key: join(directory, `${kind}.key`),
    cert: join(directory, `${kind}.crt`),
    ca: join(directory, "ca.crt"),
  };
}

/** The same, but with the key that systemd's `LoadCredential` gave to this process, if it did. */
export async function ownPaths(directory: string, kind: "witness" | "agent"): Promise<Parts> {
  const paths = pathsIn(directory, kind);
  const given = process.env["CREDENTIALS_DIRECTORY"];
  if (!given) return paths;
  const { key } = pathsIn(given, kind);
  return stat(key).then(
    () => ({ ...paths, key }),
    () => paths,
  );
}

/** The text of a small file, without surrounding whitespace or a byte order mark. Rejects with `TlsFileError`. */
export async function readTlsFile(path: string): Promise<string> {
  try {
    const found = await stat(path);
    if (found.isFile() && found.size <= TLS_FILE_BYTES_MAX) {
      const bytes = await readFile(path);
      // PowerShell's `>` writes UTF-16.
      return bytes.toString(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf16le" : "utf8").trim();
    }
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const why =
      code === "ENOENT"
        ? "does not exist: copy it there, or correct the path"
        : `cannot be read (${code}): make the user that runs this process its owner`;
    throw new TlsFileError(`${path} ${why}`, { cause });
  }
  throw new TlsFileError(
    `${path} is not a regular file of at most ${TLS_FILE_BYTES_MAX} bytes: correct the path`,
  );
}

/** Rejects with `TlsFileError`. */
export async function readParts(paths: Parts): Promise<Parts> {
  return {
    cert: await readTlsFile(paths.cert),
    key: await readTlsFile(paths.key),
    ca: await readTlsFile(paths.ca),
  };
}

/** A warning if every user of the machine can read the key, or null. */
export async function openKeyWarning(path: string): Promise<string | null> {
  const { mode } = await stat(path).catch(() => ({ mode: 0 }));
  return (mode & 0o004) === 0 ? null : `every user of the machine can read ${path}: run chmod 600 on it`;
}

/** The certificates in a text; at least one. `path` is for messages. Throws `TlsFileError`. */
export function certificatesIn(text: string, path: string): [X509Certificate, ...X509Certificate[]] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  const [first = "", ...more] = blocks;
  return orRefuse(`${path} has no certificate in PEM form, or a damaged one: copy it again`, () => [
    new X509Certificate(first),
    ...more.map((block) => new X509Certificate(block)),
  ]);
}

/** For a client without a certificate of its own. Throws `TlsFileError`. */
export function parseTrust(text: string, path: string): ClientTrust {
  const authorities = certificatesIn(text, path).filter(({ ca }) => ca);
  if (authorities.length === 0)
    throw new TlsFileError(
      `${path} lacks the certificate of the authority: that is ca.crt from \`pointsman tls init\``,
    );
  return { authorities, domain: null, context: createSecureContext({ ca: authorities.join("") }) };
}

/** `name`: the `KIND/NAME` that the certificate must have; null: any. Throws `TlsFileError`. */
export function parseCredentials(texts: Parts, paths: Parts, name: string | null): Credentials {
  const [certificate, ...presented] = certificatesIn(texts.cert, paths.cert);
  const key = orRefuse(`${paths.key} has no private key in PEM form without a password: copy it again`, () =>
    createPrivateKey({ key: texts.key, passphrase: "" }),
  );
  if (!certificate.checkPrivateKey(key))
    throw new TlsFileError(
      `the key in ${paths.key} does not belong to the certificate in ${paths.cert}: copy both again`,
    );
  const trust = parseTrust(texts.ca, paths.ca);
  const asClient = verifyCertificate(certificate, trust, "client", presented);
  const identity =
    typeof asClient !== "string" && asClient.kind === "witness"
      ? verifyCertificate(certificate, trust, "server", presented)
      : asClient;
  if (identity === UNSIGNED)
    throw new TlsFileError(
      `the certificate in ${paths.cert} ${identity}: copy all files from the same folder of \`pointsman tls\`, or add its issuer ${JSON.stringify(certificate.issuer?.replaceAll("\n", ", "))} to ${paths.ca}`,
    );
  if (typeof identity === "string")
    throw new TlsFileError(
      `the certificate in ${paths.cert} ${identity}: use one from \`pointsman tls\`, or see "Use your company's CA" in docs/reference/security.md`,
    );
  if (name !== null && identity.name !== name)
    throw new TlsFileError(
      `${paths.cert} is the certificate of ${identity.name}: copy the folder of ${name} instead`,
    );
  const { authorities } = trust;
  const pem = {
    key: String(key.export({ type: "pkcs8", format: "pem" })),
    cert: [certificate, ...chainOf(certificate, authorities, presented)].join(""),
    ca: authorities.join(""),
  };
  const context = orRefuse(`TLS does not accept the key in ${paths.key}: use a P-256 key`, () =>
    createSecureContext(pem),
  );
  const byAge = authorities.toSorted((a, b) => Date.parse(a.validFrom) - Date.parse(b.validFrom));
  const trusts = [...new Set(byAge.map(authorityName))];
  return { authorities, domain: identity.domain, identity, pem, context, trusts };
}

/** A user's single file with key, certificate and authority. Rejects with `TlsFileError`. */
export async function readIdentityFile(path: string): Promise<Credentials> {
  const text = await readTlsFile(path);
  return parseCredentials({ key: text, cert: text, ca: text }, { key: path, cert: path, ca: path }, null);
}

function orRefuse<T>(message: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw new TlsFileError(message, { cause });
  }
}
