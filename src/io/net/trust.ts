/**
 * The authorities that our TLS connections trust: the system's, to which a company adds its own, plus those bundled
 * with node; or only those in the CA file, if the configuration names one.
 *
 * By default node uses only its bundled authorities, and the system's only if the process was started with an option.
 */
import { X509Certificate } from "node:crypto";
import { constants } from "node:fs";
import { open, readFile } from "node:fs/promises";
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import { CA_FILE_BYTES_MAX } from "../limits/files.js";

/** The systems' CA bundles; the first that exists is used. */
const SYSTEM_FILES = [
  // Debian, Ubuntu, Alpine, Arch
  "/etc/ssl/certs/ca-certificates.crt",
  // Red Hat, Fedora
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  // SUSE
  "/etc/ssl/ca-bundle.pem",
];
/** Interval for rereading the files, so that a new authority takes effect without a restart. Unit: ms. */
const FRESH_MS = 60_000;

interface Trust {
  /** The contents of the files. */
  readonly text: string;
  /** Making one parses every certificate, which takes some tens of milliseconds. */
  readonly context: SecureContext;
}

/** By CA file, "" for the system's. Bounded by the number of files that were ever configured. */
const known = new Map<string, { readonly readAt: number; readonly trust: Promise<Trust> }>();

/** The configured CA file cannot be used; the message says why. */
export class CaFileError extends Error {}

/** For `tls.connect`. Rejects with `CaFileError`. */
export async function trustOf(caFile: string | null): Promise<SecureContext> {
  const key = caFile ?? "";
  const last = known.get(key);
  if (last !== undefined && performance.now() - last.readAt < FRESH_MS) return (await last.trust).context;
  const trust = caFile === null ? readSystem(last?.trust) : readOwn(caFile, last?.trust);
  known.set(key, { readAt: performance.now(), trust });
  // A file that could not be read is tried again at once.
  trust.catch(() => known.delete(key));
  return (await trust).context;
}

async function readOwn(caFile: string, last: Promise<Trust> | undefined): Promise<Trust> {
  try {
    const text = await readCaFile(caFile);
    return await renew(text, last, () => {
      // Node.js silently accepts any text, and then every server looks like an impostor.
      if (!holdsCertificate(text)) throw new Error(`${caFile} holds no certificate in PEM form`);
      return createSecureContext({ ca: text });
    });
  } catch (error) {
    throw new CaFileError(`cannot use the CA file: ${(error as Error).message}`);
  }
}

function holdsCertificate(text: string): boolean {
  try {
    return new X509Certificate(text).raw.length > 0;
  } catch {
    return false;
  }
}

async function readCaFile(path: string): Promise<string> {
  // Non-blocking: opening a FIFO that nobody writes to would wait for ever.
  const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const stat = await file.stat();
    if (!stat.isFile()) throw new Error(`${path} is not a regular file`);
    if (stat.size > CA_FILE_BYTES_MAX)
      throw new Error(`${path} is ${stat.size} bytes long, and the limit is ${CA_FILE_BYTES_MAX}`);
    // Files under /proc claim to be empty, and some of them never end.
    return stat.size === 0 ? "" : await file.readFile("utf8");
  } finally {
    await file.close();
  }
}

async function readSystem(last: Promise<Trust> | undefined): Promise<Trust> {
  // The environment variables that node and OpenSSL programs use.
  const { NODE_EXTRA_CA_CERTS: extra = "", SSL_CERT_FILE: own = "" } = process.env;
  const read = (path: string): Promise<string> => readFile(path, "utf8").catch(() => "");
  const files = await Promise.all(
    [extra, own, ...SYSTEM_FILES].map((path) => (path === "" ? "" : read(path))),
  );
  const [more = "", ...system] = files;
  const text = `${more}\n${system.find((one) => one !== "") ?? ""}`;
  return renew(text, last, () => {
    try {
      return createSecureContext({ ca: [...new Set([...rootCertificates, ...certificatesIn(text)])] });
    } catch {
      // The system's file is damaged.
      return createSecureContext();
    }
  });
}

/** In the format of node's bundled certificates, so that duplicates are parsed once. */
function certificatesIn(text: string): string[] {
  return text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
}

async function renew(
  text: string,
  last: Promise<Trust> | undefined,
  make: () => SecureContext,
): Promise<Trust> {
  const before = await last;
  return before?.text === text ? before : { text, context: make() };
}

/** OpenSSL's codes for invalid certificates (verify errors), and node's for handshakes that fail. */
export function isTlsCode(code: string): boolean {
  return /^ERR_SSL_|^ERR_TLS_CERT_|CERT|SELF_SIGNED|UNABLE_TO_|CRL|INVALID_CA|INVALID_PURPOSE|HOSTNAME_MISMATCH/.test(
    code,
  );
}

/** The same, except for a record that was damaged in transit: a new connection cures that. */
export function isTlsSetupCode(code: string): boolean {
  return isTlsCode(code) && !code.endsWith("BAD_RECORD_MAC");
}
