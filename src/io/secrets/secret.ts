/**
 * Secrets, fetched from where the configuration says they are: a file or the environment of the witness.
 *
 * A secret passes through here as bytes on the way to the one use that needs it. No error, log line or state ever holds
 * one: messages name the location, never the content, and the cause of a failed read is reduced to its code.
 *
 * What was fetched is handed to the log's redaction first, so that even a careless line could not show it.
 */

import { constants } from "node:fs";
import { open } from "node:fs/promises";
import type { SecretForm, SecretRef } from "../../kinds/spec.js";
import { secretRefusal } from "../allow/guard.js";
import { DriverError } from "../driver-error.js";
import { SECRET_FILE_BYTES_MAX } from "../limits/files.js";
import { protectSecret } from "../log/redact.js";
import { withoutSecrets } from "./detect.js";
import { type PrintedKey, passwordMistake, printedKey, secretMistake, tokenMistake } from "./secret-text.js";

export type SecretErrorCode = "secret_unreadable" | "secret_missing" | "secret_malformed";

/** A secret is unavailable. `retriable` is false: somebody has to change something. */
export class SecretError extends DriverError<SecretErrorCode> {
  override readonly name = "SecretError";
}

/** A secret and what was noticed while fetching it. */
export interface ResolvedSecret {
  readonly bytes: Buffer;
  /** A warning about a file that others can read, or null. */
  readonly warning: string | null;
  /** A warning about a token or password that looks like a mistake and is used as it is, or null. */
  readonly doubt: string | null;
  /** It is a file that only root can read. */
  readonly isForRootOnly: boolean;
  /** What a file says of its TSIG key, where a tool wrote it. */
  readonly key?: Omit<PrintedKey, "secret">;
}

/** RFC 8945 section 6: keys must have at least 128 bits. Unit: bytes. */
const SECRET_BYTES_MIN = 16;

/** A shorter part of a secret URL is more likely a word than a token. Unit: characters. */
const URL_TOKEN_MIN = 16;

/** Fetches a secret, by default a base64 one; rejects with `SecretError`. */
export type Secrets = (ref: SecretRef, form?: SecretForm) => Promise<Buffer>;

/** Throws `SecretError` unless this witness lets the secret go where the configuration sends it (io/allow/guard.ts). */
export function requireAllowed(ref: object): void {
  const refusal = secretRefusal(ref);
  if (refusal !== null) throw new SecretError("secret_unreadable", refusal);
}

/**
 * The bytes of a secret. Rejects with `SecretError`.
 *
 * A token may be any word, even one that looks like a mistake, such as `NAME=token`. A "check" refuses such a token. A
 * caller that needs it at run time passes "start", and gets it unchanged, with a warning in `doubt`: the server may
 * well accept it. People choose passwords freely, so those only ever get the warning.
 */
export async function resolveSecret(
  ref: SecretRef,
  env: NodeJS.ProcessEnv = process.env,
  form: SecretForm = "base64",
  use: "check" | "start" = "check",
): Promise<ResolvedSecret> {
  requireAllowed(ref);
  const decode = { base64: decodeBase64, text: decodeText, url: decodeUrl, password: decodePassword }[form];
  const read = (text: string, where: string): Pick<ResolvedSecret, "bytes" | "doubt"> => {
    protectText(text, ref);
    const bytes = decode(text, where);
    const mistake = form === "text" ? tokenMistake(text) : null;
    if (mistake !== null && use === "check") throw new SecretError("secret_malformed", `${where} ${mistake}`);
    const doubt = form === "password" ? passwordMistake(bytes.toString()) : mistake;
    return { bytes, doubt: doubt && `${where} is used as it is, although it ${doubt}` };
  };
  if (ref.kind === "env") {
    const value = env[ref.name];
    if (value === undefined || value.trim() === "") {
      throw new SecretError(
        "secret_missing",
        `environment variable ${withoutSecrets(ref.name)} is not set; set it to the ${form === "base64" ? "base64 secret" : "secret"}`,
      );
    }
    return { ...read(value, `environment variable ${ref.name}`), warning: null, isForRootOnly: false };
  }
  const { text, mode, uid, gid } = await readSecretFile(ref.path);
  const warning =
    (mode & 0o007) === 0
      ? null
      : `secret file ${ref.path} is open to every user (mode ${(mode & 0o777).toString(8)}); run chmod 600`;
  const isForRootOnly = uid === 0 && (mode & (gid === 0 ? 0o004 : 0o044)) === 0;
  const { name, algorithm } = (form === "base64" ? printedKey(text) : null) ?? {};
  const key = name === undefined ? {} : { key: { name, algorithm } };
  return { ...read(text, `secret file ${ref.path}`), warning, isForRootOnly, ...key };
}

/** Reads a secret only to have it redacted. Never rejects: whoever needs the secret reports what is wrong. */
export async function protectStored(ref: SecretRef): Promise<void> {
  if (secretRefusal(ref) !== null) return;
  if (ref.kind === "env") protectText(process.env[ref.name] ?? "", ref);
  else protectText((await readSecretFile(ref.path).catch(() => null))?.text ?? "", ref);
}

/** Protects what is secret in the text of a file or variable, whichever form it has. */
function protectText(text: string, ref: SecretRef): void {
  const source = JSON.stringify(ref);
  const secret = text.trim();
  if (/^https?:/i.test(secret) && URL.canParse(secret)) {
    const { pathname, search, searchParams, password } = new URL(secret);
    const tokens = [...pathname.split("/"), ...searchParams.values()].filter(
      ({ length }) => length >= URL_TOKEN_MIN,
    );
    for (const part of [pathname + search, password, ...tokens]) protectSecret(part, source);
    return;
  }
  const key = printedKey(text)?.secret ?? "";
  for (const part of [secret, key, Buffer.from(key, "base64")]) protectSecret(part, source);
}

async function readSecretFile(
  path: string,
): Promise<{ readonly text: string; readonly mode: number; readonly uid: number; readonly gid: number }> {
  let file: Awaited<ReturnType<typeof open>> | null = null;
  try {
    // Non-blocking: opening a FIFO that nobody writes to would wait for ever.
    file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const stat = await file.stat();
    if (!stat.isFile())
      throw new SecretError("secret_unreadable", `secret file ${path} is not a regular file`);
    if (stat.size > SECRET_FILE_BYTES_MAX) {
      throw new SecretError(
        "secret_malformed",
        `secret file ${path} is ${stat.size} bytes long; it must hold one line`,
      );
    }
    const { mode, uid, gid } = stat;
    return { text: await file.readFile("utf8"), mode, uid, gid };
  } catch (error) {
    if (error instanceof SecretError) throw error;
    const code = (error as NodeJS.ErrnoException).code ?? "unknown error";
    throw new SecretError(
      "secret_unreadable",
      `secret file ${path} cannot be read (${code}); check path, owner and mode`,
    );
  } finally {
    await file?.close();
  }
}

/** One line of printable text; anything invalid in a header would cause an error that repeats it. */
function decodeText(text: string, where: string): Buffer {
  const secret = text.trim();
  if (!/^[\x21-\x7e]{8,}$/.test(secret)) {
    refuseMistake(text, where);
    throw new SecretError(
      "secret_malformed",
      `${where} does not hold one word of at least 8 printable characters; write the secret and nothing else`,
    );
  }
  return Buffer.from(secret);
}

function refuseMistake(text: string, where: string): void {
  const mistake = secretMistake(text);
  if (mistake !== null) throw new SecretError("secret_malformed", `${where} ${mistake}`);
}

/** The address of a chat webhook, whose path or query is all that is needed to post to it. */
function decodeUrl(text: string, where: string): Buffer {
  const secret = text.trim();
  if (!/^https?:\/\/\S+$/i.test(secret) || !URL.canParse(secret))
    throw new SecretError(
      "secret_malformed",
      `${where} does not hold a URL; write the webhook's URL and nothing else`,
    );
  return Buffer.from(secret);
}

/** One line, apart from blank ones; unlike a token it may be short, and contain spaces. */
function decodePassword(text: string, where: string): Buffer {
  const secret = text.replace(/[\r\n]\s*$/, "").replace(/^\s*\n|^\uFEFF/, "");
  if (!/^\P{Cc}+$/u.test(secret)) {
    refuseMistake(text, where);
    throw new SecretError(
      "secret_malformed",
      `${where} does not hold one line; write the password and nothing else`,
    );
  }
  return Buffer.from(secret);
}

/**
 * Strict base64, alone or as a tool prints the key: Buffer.from skips invalid characters, and a mangled key would only
 * show as BADSIG at the server.
 */
function decodeBase64(text: string, where: string): Buffer {
  const compact = printedKey(text)?.secret ?? "";
  const bytes = Buffer.from(compact, "base64");
  if (
    !/^[A-Za-z0-9+/]+={0,2}$/.test(compact) ||
    bytes.toString("base64").replace(/=+$/, "") !== compact.replace(/=+$/, "")
  ) {
    refuseMistake(text, where);
    throw new SecretError(
      "secret_malformed",
      `${where} does not hold a key; write its base64 text and nothing else, or all that tsig-keygen prints`,
    );
  }
  if (bytes.length < SECRET_BYTES_MIN) {
    throw new SecretError(
      "secret_malformed",
      `${where} holds ${bytes.length} bytes; a TSIG key has at least ${SECRET_BYTES_MIN}`,
    );
  }
  return bytes;
}
