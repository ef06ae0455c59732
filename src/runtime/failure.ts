/**
 * How a witness or an agent says why it ended, and with which exit code.
 */

import { StorageError } from "../format/storage-error.js";
import type { Log } from "../io/log/log.js";

/** Exit codes (sysexits.h), documented in docs/reference/errors.md. */
export const EXIT_SOFTWARE = 70;
export const EXIT_STORAGE = 74;

/** Exit codes (sysexits.h), documented in docs/reference/errors.md. */
export const EXIT_UNAVAILABLE = 69;
export const EXIT_CONFIG = 78;

/**
 * The stable code of an environmental failure; null for anything else (including Node's ERR_ codes), which is a bug.
 */
export function codeOf(thrown: unknown): string | null {
  const code = thrown instanceof Error && "code" in thrown ? thrown.code : null;
  return typeof code === "string" && !code.startsWith("ERR_") ? code : null;
}

export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown);
}

/** The stack of a bug. An error with a code is fully explained by its message, and a stack would only hide it. */
export function stackOf(thrown: unknown): { readonly err?: unknown } {
  return thrown === null || codeOf(thrown) !== null ? {} : { err: thrown };
}

/** Logs a fatal error and returns the exit code for it. */
export function logFailure(log: Log, thrown: unknown): number {
  const code = codeOf(thrown);
  log.fatal({ code: code ?? "internal", ...stackOf(thrown) }, messageOf(thrown));
  if (thrown instanceof StorageError) return EXIT_STORAGE;
  return code === null ? EXIT_SOFTWARE : EXIT_UNAVAILABLE;
}
