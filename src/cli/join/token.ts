/**
 * The text of an invitation: `pm1_`, then these bytes in base64url, with `+` for `-`, so that no piece of a wrapped
 * line looks like an option.
 *
 *   16  hash of the CA's public key     2  hash of the cluster's name     16  secret     4  expiry     4  checksum
 *
 * The name, the expiry and the checksum only make refusals clearer; the pin and the secret protect the exchange.
 */
import { createHash, createHmac, type KeyObject, randomBytes } from "node:crypto";
import { joinError } from "./codes.js";

export interface Token {
  /** The beginning of the CA's `keyHash`. */
  readonly pin: string;
  readonly clusterHash: string;
  readonly secret: Buffer;
  /** Shows a witness that the caller is invited. */
  readonly pass: Buffer;
  readonly expiresWallMs: number;
}

export function newToken(authority: KeyObject, cluster: string, expiresWallMs: number): string {
  const expiry = Buffer.alloc(4);
  expiry.writeUInt32BE(Math.ceil(expiresWallMs / 1000));
  const hashes = Buffer.from(keyHash(authority).slice(0, 32) + clusterHash(cluster), "hex");
  return withChecksum(Buffer.concat([hashes, randomBytes(16), expiry]));
}

/** Drops what mail and chat add: line breaks, quote marks, `> ` and punctuation. The checksum makes that safe. */
export function pastedToken(words: readonly string[]): string {
  return words.join("").replace(/[^\w+]/g, "");
}

/** Throws `CliError`, which never shows the text. */
export function readToken(text: string): Token {
  const bytes = Buffer.from(text.slice(4, 60), "base64url").subarray(0, 38);
  if (bytes.length < 38 || withChecksum(bytes) !== text) throw joinError("invitation_damaged");
  const secret = bytes.subarray(18, 34);
  return {
    pin: bytes.toString("hex", 0, 16),
    clusterHash: bytes.toString("hex", 16, 18),
    secret,
    pass: createHmac("sha256", secret).update("pass").update(bytes).digest(),
    expiresWallMs: bytes.readUInt32BE(34) * 1000,
  };
}

export function keyHash(publicKey: KeyObject): string {
  return sha256(publicKey.export({ type: "spki", format: "der" })).toString("hex");
}

export function clusterHash(cluster: string): string {
  return sha256(cluster).toString("hex", 0, 2);
}

function withChecksum(bytes: Buffer): string {
  return `pm1_${Buffer.concat([bytes, sha256(bytes).subarray(0, 4)])
    .toString("base64url")
    .replaceAll("-", "+")}`;
}

function sha256(data: Buffer | string): Buffer {
  return createHash("sha256").update(data).digest();
}
