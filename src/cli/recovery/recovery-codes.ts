/**
 * The closed list of codes of `backup`, `restore` and `unsafe-recover`. Stable; docs/reference/errors.md holds the
 * same, and a test compares the two.
 */
import { CliError, EXIT, type ExitName } from "../exit-codes.js";

/** Each code with its exit code, meaning and remedy. */
export const RECOVERY_CODES = {
  backup_exists: ["refused", "the file exists already", "choose another `--out`, or give `--force`"],
  backup_unwritable: ["refused", "the file cannot be written", "the message includes the system error"],
  backup_broken: ["unreachable", "the backup arrived incomplete; no file was written", "try again"],
  backup_unreadable: ["refused", "the backup cannot be read", "correct `--from`"],
  backup_damaged: ["refused", "the backup is incomplete or damaged", "use another backup"],
  backup_newer: ["refused", "a newer release wrote the backup", "use that release"],
  restore_cluster: [
    "config",
    "the configuration has the same cluster name as the backup",
    "give `cluster` a new name, so that witnesses of the old one are refused if they come back",
  ],
  restore_version: [
    "config",
    "the configuration is not newer than the saved one",
    "start from the saved one (`config show`), and raise `version`",
  ],
  restore_directory: [
    "storage",
    "the new directory cannot be created",
    "the message includes the system error",
  ],
  restore_not_empty: [
    "storage",
    "the new directory is not empty",
    "move it aside, or choose another directory",
  ],
  recover_not_accepted: [
    "usage",
    "`--i-accept-data-loss` is missing; nothing was changed",
    "read what was printed, then [Restore the cluster](incidents/restore.md#from-one-surviving-witness)",
  ],
  recover_cluster: [
    "config",
    "`--cluster` is not the name in the configuration",
    "is it the right configuration, and the right machine?",
  ],
  recover_witnesses: [
    "config",
    "the configuration lists other witnesses besides the surviving one",
    "remove the others; they are added again later",
  ],
  recover_no_data: [
    "storage",
    "`--data` is not the data directory of a witness",
    "correct `--data`; if an earlier recovery was interrupted, the message says which directory to rename",
  ],
  recover_empty: [
    "storage",
    "the directory holds nothing that could be recovered",
    "[start the cluster over](incidents/restore.md)",
  ],
  recover_unreadable: [
    "storage",
    "an entry of the log cannot be read by this release",
    "use the release that wrote it",
  ],
  recover_kept: [
    "storage",
    "the directory that an earlier recovery kept is still there",
    "move it elsewhere",
  ],
  recover_directory: [
    "storage",
    "the data directory cannot be copied or renamed",
    "the message includes the system error; nothing was changed",
  ],
} as const satisfies Record<string, readonly [exit: ExitName, meaning: string, remedy: string]>;

export type RecoveryCode = keyof typeof RECOVERY_CODES;

/** The `CliError` for that code. */
export function recoveryError(code: RecoveryCode, message: string): CliError {
  return new CliError(EXIT[RECOVERY_CODES[code][0]], code, message);
}
