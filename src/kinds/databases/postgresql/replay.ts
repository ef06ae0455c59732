/** The readers that hold up a standby's replay. `max_standby_streaming_delay` may let them do so for ever. */
import { poll } from "../poll.js";
import type { Session } from "./session.js";

/** SQL. pg_blocking_pids() finds nobody for the process that replays, because that is no backend. */
const HOLDERS = `SELECT held.pid FROM pg_locks wanted JOIN pg_locks held USING (locktype, database, relation)
  WHERE held.granted AND NOT wanted.granted
  AND wanted.pid IN (SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup')`;

/**
 * SQL, after FROM. PostgreSQL names the holders of a lock. For a conflict with a snapshot or a pinned page it names
 * nobody, so every open transaction counts.
 */
const BLOCKERS = `pg_stat_activity replay, pg_stat_activity reader
  WHERE replay.backend_type = 'startup' AND reader.backend_type = 'client backend' AND reader.application_name <> 'pointsman'
  AND CASE WHEN replay.wait_event_type = 'Lock' THEN reader.pid IN (${HOLDERS})
    ELSE replay.wait_event ~ '^(RecoveryConflict|Buffer(Pin|Cleanup))' AND reader.state <> 'idle' END`;

/** SQL: the oldest blocking reader, in words, or null. Its query is left out, because that may contain secrets. */
export const BLOCKER: string = `(SELECT format('the query of %s (process %s)', reader.usename, reader.pid)
  FROM ${BLOCKERS} ORDER BY reader.xact_start LIMIT 1)`;

/** SQL. A cancelled query would leave its transaction open, with the locks and the snapshot. */
export const END_BLOCKERS: string = `SELECT pg_terminate_backend(reader.pid) FROM ${BLOCKERS}`;

/** Maximum wait for the readers to end. */
const END_MS = 1000;

export async function unblock(sql: Session, signal: AbortSignal): Promise<string> {
  const blocker = await sql.run(`SELECT ${BLOCKER}`, signal);
  if (blocker === "") return "replay waits for no reader";
  await poll(async () => (await sql.run(END_BLOCKERS, signal)) === "", signal, END_MS);
  return `ended the readers that held up replay, beginning with ${blocker}`;
}
