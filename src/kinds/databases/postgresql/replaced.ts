/** Keeps the source from resuming with a directory that was restored from a snapshot, or newly initialised. */
import { DatabaseError } from "../error.js";
import { newest } from "./reading.js";
import { type Server, SIGNAL } from "./server.js";
import type { Session } from "./session.js";
import { Log } from "./wal.js";

/** A standby that does not answer is no reason to stay down. */
const ASK_MS = 2000;

interface Standby {
  readonly system: string;
  readonly timeline: number;
  readonly replayed: number;
}

/** Stops the server and rejects if one of its own standbys has log that it lacks. */
export async function refuseIfReplaced(server: Server, signal: AbortSignal): Promise<void> {
  // Only the agent has restarted.
  if ((await server.role(signal)) === "primary" && (await server.text(SIGNAL)) !== null) return;
  const soon = AbortSignal.any([signal, AbortSignal.timeout(ASK_MS)]);
  const answers = await Promise.all(
    server.others.map((site) =>
      server.remote(server.address(site), (session) => isAhead(server, session, soon)).catch(() => false),
    ),
  );
  signal.throwIfAborted();
  const site = server.others[answers.indexOf(true)];
  if (site === undefined) return;
  await server.halt(0, signal);
  await server.seal();
  throw new DatabaseError(
    `site ${site} has writes that this database lacks: fail over to ${site}, or, to keep a restore, hold the group and stop PostgreSQL at ${site}`,
    "database_behind",
    false,
  );
}

async function isAhead(server: Server, session: Session, signal: AbortSignal): Promise<boolean> {
  const [theirs] = await session.rows<Standby>(
    `system_identifier::text AS system, ${newest("[0-9A-F]{16}")} AS timeline, pg_last_wal_replay_lsn() - '0/0' AS replayed
    FROM pg_control_system() WHERE pg_is_in_recovery()`,
    signal,
  );
  // A rejoin points a standby here only when its log is a part of ours.
  if (theirs === undefined || !(await server.isFollowedBy(session, signal))) return false;
  const [{ system, checkpoint }, log] = await Promise.all([server.control(), Log.open(server, signal)]);
  if (theirs.system !== system || theirs.timeline > log.timeline) return true;
  if (theirs.timeline < log.timeline || theirs.replayed <= checkpoint) return false;
  // After a switch of segments the padding may not have arrived, so only the segment's header is compared.
  const end = theirs.replayed - (theirs.replayed % log.segmentBytes === 0 ? log.segmentBytes - 40 : 0);
  return (await log.matches(session, log.history, end)) !== true;
}
