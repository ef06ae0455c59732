/** The codes with which a database's jobs and checks fail. */
import { DriverError } from "../../io/driver-error.js";

export const DATABASE_CODES = {
  database_failed: "the database or one of its programs failed; the message has its error",
  database_behind:
    "the new site's database is not keeping up or lacks confirmed writes, or the primary's has gone back in time",
  database_caution:
    "a caution: something in the database would not survive a move or a restart; it may be intended, so it changes no exit code",
  database_config:
    "a configuration file of PostgreSQL has an error, so it would not start again, or has a line that the agent has disabled for its error",
  database_disk:
    "a disk with the database's data or log is filling up, full or read-only, or cannot be examined: make room, or repair it",
  database_diverged: "a rejoin would discard data, and waits for your decision (see `rejoin_waits`)",
  database_setup: "a setting, grant, login or program is missing; the message says what to add",
} as const;

export class DatabaseError extends DriverError<keyof typeof DATABASE_CODES> {
  constructor(message: string, code: keyof typeof DATABASE_CODES = "database_failed", retriable = true) {
    super(code, message, { retriable });
  }
}
