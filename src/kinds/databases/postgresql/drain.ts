/** Stops the primary for a planned move, and confirms that the new site has all of its log. */
import type { SiteId } from "../../../core/base/ids.js";
import { DatabaseError } from "../error.js";
import { poll } from "../poll.js";
import { Consumers } from "./consumers.js";
import { isMemoryInUse } from "./processes.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { RECEIVED, type Streams } from "./streams.js";
import { Log } from "./wal.js";

const CATCH_UP_MS = 4000;

export function drain(
  server: Server,
  streams: Streams,
  to: SiteId,
  signal: AbortSignal,
  stopper: Pick<Server, "seal" | "stop"> = server,
): Promise<string> {
  const { sql } = server;
  const consumers = new Consumers(server, to);
  return server.remote(server.address(to), async (standby) => {
    // Without this program, the end of the log might not be readable once the primary has stopped.
    await server.program("pg_waldump");
    const isWritable = (await server.settle(signal, CATCH_UP_MS)) === "primary";
    if (isWritable) {
      const behind = (why: string): DatabaseError =>
        new DatabaseError(`site ${to} ${why}, so the primary was not stopped`, "database_behind");
      // In a rollback, that site may only just be rejoining.
      if (!(await poll(() => streams.isFollower(to, signal), signal, CATCH_UP_MS)))
        throw behind("is not streaming");
      await consumers.catchUp(signal);
      // This checkpoint shortens the shutdown's own, during which nobody can write.
      await Promise.all([standby.run("SELECT", signal), sql.runSlow("CHECKPOINT", signal)]);
      const position = await sql.run("SELECT pg_current_wal_flush_lsn()", signal);
      const hasApplied = `pg_last_wal_replay_lsn() >= '${position}'`;
      if (!(await poll(() => standby.holds(hasApplied, signal), signal, CATCH_UP_MS)))
        throw behind(`needs more than ${CATCH_UP_MS / 1000} s to apply the log`);
      await stopper.seal(true);
      await consumers.beforeShutdown(position, signal);
    }
    try {
      const isShutDown = async (): Promise<boolean> => (await server.control()).isShutDown;
      // A dead replica or a slow archive can delay the exit long after the last record is written.
      await poll(async () => {
        await consumers.endOverdue();
        return !(await server.shutDown().catch(() => false)) || poll(isShutDown, signal, 200);
      }, signal);
      if (!(await isShutDown())) await server.halt(0, signal);
      const log = await Log.open(server, signal);
      const end = (await log.endOfShutdown()) ?? (await log.end());
      if (end === null) throw new Error("the end of the log cannot be read here");
      const hasAll = await receives(standby, end, signal);
      // Only a standby that was seen streaming is known to have this log, and not another of the same length.
      const isSame = hasAll && (isWritable || (await log.matches(standby, log.history, end)));
      if (isSame === null) throw new Error("its log cannot be compared, because it lacks the last segment");
      if (!isSame) throw new Error("it lacks the end of the log");
    } catch (error) {
      throw new DatabaseError(
        `PostgreSQL was stopped, but site ${to} did not confirm every write: ${(error as Error).message}`,
        "database_behind",
        false,
      );
    } finally {
      await poll(async () => !(await isMemoryInUse(server)), signal, 1000);
      await stopper.stop(0, signal);
    }
    return `PostgreSQL is stopped, and site ${to} has all of its log${consumers.note}`;
  });
}

/** Waits while log arrives. With an archive, a shutdown fills up its segment, which takes a slow link many seconds. */
async function receives(standby: Session, end: number, signal: AbortSignal): Promise<boolean> {
  // The last record may arrive just after the question, and asking again would take another round trip.
  const query = `SELECT ${RECEIVED} FROM (SELECT count(pg_sleep(0.001)) FROM generate_series(1, 20) WHERE ${RECEIVED} < ${end}) waited`;
  let position = 0;
  const hasMoved = async (): Promise<boolean> => {
    const before = position;
    position = Number(await standby.run(query, signal));
    return position > before;
  };
  while (position < end) if (!(await poll(hasMoved, signal, CATCH_UP_MS))) return false;
  return true;
}
