/**
 * The authorities that our TLS connections trust: only those in the CA file if the configuration names one, and
 * otherwise Node.js's own.
 *
 * Node.js adds the system's authorities if it is started with a setting for that. The packages, the unit and the image
 * have one (docs/reference/witness.md, "Trusted authorities").
 */
import { X509Certificate } from "node:crypto";
import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { createSecureContext, type SecureContext } from "node:tls";
import { CA_FILE_BYTES_MAX } from "../limits/files.js";

/** Interval for rereading a CA file, so that a new authority takes effect without a restart. Unit: ms. */
const FRESH_MS = 60_000;

interface Trust {
  /** The contents of the file. */
  readonly text: string;
  /** Making one parses every certificate, which takes some tens of milliseconds. */
  readonly context: SecureContext;
}

/** By CA file. Bounded by the number of files that were ever configured. */
const known = new Map<string, { readonly readAt: number; readonly trust: Promise<Trust> }>();
let defaultContext: SecureContext | undefined;

/** The configured CA file cannot be used; the message says why. */
export class CaFileError extends Error {}

/** For `tls.connect`. Rejects with `CaFileError`. */
export async function trustOf(caFile: string | null): Promise<SecureContext> {
  if (caFile === null) {
    defaultContext ??= createSecureContext();
    return defaultContext;
  }
  const last = known.get(caFile);
  if (last !== undefined && performance.now() - last.readAt < FRESH_MS) return (await last.trust).context;
  const trust = readTrust(caFile, last?.trust);
  known.set(caFile, { readAt: performance.now(), trust });
  // A file that could not be read is tried again at once.
  trust.catch(() => known.delete(caFile));
  return (await trust).context;
}

async function readTrust(caFile: string, last: Promise<Trust> | undefined): Promise<Trust> {
  try {
    const text = await readCaFile(caFile);
    const before = await last;
    if (before?.text === text) return before;
    // Node.js silently accepts any text, and then every server looks like an impostor.
    if (!holdsCertificate(text)) throw new Error(`${caFile} holds no certificate in PEM form`);
    return { text, context: createSecureContext({ ca: text }) };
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
