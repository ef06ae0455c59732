/**
 * The closed list of codes of `backup`, `restore` and `unsafe-recover`. Stable; docs/errors.md holds the same, and a
 * test compares the two.
 */
import { CliError, EXIT, type ExitName } from "../exit-codes.js";

/** Each code with its exit code and meaning. */
export const RECOVERY_CODES = {
  backup_exists: ["refused", "the file exists already"],
  backup_unwritable: ["refused", "the file cannot be written"],
  backup_broken: ["unreachable", "the backup arrived incomplete; no file was written"],
  backup_unreadable: ["refused", "the backup cannot be read"],
  backup_damaged: ["refused", "the backup is incomplete or damaged"],
  backup_newer: ["refused", "a newer release wrote the backup"],
  restore_cluster: ["config", "the configuration has the same cluster name as the backup"],
  restore_version: ["config", "the configuration's version is not higher than the saved one"],
  restore_directory: ["storage", "the new directory cannot be created"],
  restore_not_empty: ["storage", "the new directory is not empty"],
  recover_not_accepted: ["usage", "`--i-accept-data-loss` is missing; nothing was changed"],
  recover_cluster: ["config", "`--cluster` is not the name in the configuration"],
  recover_witnesses: ["config", "the configuration lists other witnesses besides the surviving one"],
  recover_no_data: ["storage", "`--data` is not the data directory of a witness"],
  recover_empty: ["storage", "the directory holds nothing that could be recovered"],
  recover_unreadable: ["storage", "an entry of the log cannot be read by this release"],
  recover_kept: ["storage", "the directory that an earlier recovery kept is still there"],
  recover_directory: ["storage", "the data directory cannot be copied or renamed"],
} as const satisfies Readonly<Record<string, readonly [ExitName, string]>>;

export type RecoveryCode = keyof typeof RECOVERY_CODES;

/** The `CliError` for that code. */
export function recoveryError(
  code: RecoveryCode,
  message: string,
  facts: Readonly<Record<string, unknown>> = {},
): CliError {
  return new CliError(EXIT[RECOVERY_CODES[code][0]], code, message, facts);
}
