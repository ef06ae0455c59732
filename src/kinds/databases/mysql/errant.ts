/**
 * Makes a read-only server forget transactions that only it has logged, if none of them has changed data.
 *
 * Only a reset of the binary log removes a GTID. The receiver and the relay log are left alone, so a replica can do
 * this after its source has died. The mark says what is left to do if the agent or the server is killed.
 */
import { DATABASE_SLOW_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import { DatabaseError } from "../error.js";
import { filesBeyond } from "./binary-log.js";
import { isWithin, surplus, withoutSurplus, writtenBy } from "./gtids.js";
import { areHarmless, isHarmless } from "./harmless.js";
import type { Mark, Server } from "./server.js";
import type { State } from "./state.js";

export const FORGOTTEN = "a reset of its binary log, to forget statements that changed no data";

/** Whether it is a replica with transactions that did not come from its source, or with an unfinished reset. */
export function needsExamining({ executed, upstream, isWritable }: State, mark: Mark): boolean {
  const { source, hasOwnChanges } = mark;
  if (mark.reset !== undefined) return true;
  if (isWritable || hasOwnChanges || source === undefined || upstream?.site !== source.site) return false;
  return !isWithin(executed, source.executed, source.origin);
}

/** Resolves with whether a replica had errant transactions, and has forgotten them. */
export async function forgetErrant(server: Server, signal: AbortSignal): Promise<boolean> {
  await finish(server);
  const mark = await server.mark();
  if (mark.source === undefined || !needsExamining(await server.state(signal), mark)) return false;
  await server.stop(0, signal);
  return forget(server, mark.source, signal);
}

/** Forgets all that is not `executed` at the source or from its `origin`. False: that may have changed data. */
export async function forget(
  server: Server,
  source: { readonly executed: string; readonly origin?: string },
  signal: AbortSignal,
): Promise<boolean> {
  const [{ upstream }, mark] = [await server.state(signal), await server.mark()];
  if (mark.hasOwnChanges) return false;
  const resumes = upstream !== null && (upstream.isApplying || upstream.status["Last_SQL_Errno"] !== "0");
  await server.setMark({ ...mark, reset: { resumes, gtids: "" } });
  try {
    await server.sql.run("STOP REPLICA SQL_THREAD", signal, DATABASE_SLOW_QUERY_MS_MAX);
    const state = await server.state(signal);
    const known = `${source.executed},${writtenBy(state.executed, source.origin)}`;
    const found = { ranges: surplus(state.executed, known), files: await filesBeyond(server, known, signal) };
    const serverIds = [state.id, mark.restore?.serverId].map(Number);
    const isProven = await areHarmless(found, serverIds, signal).catch(() => false);
    signal.throwIfAborted();
    if (!isProven || mayRepeatStatement(state) || (await mayRepeatRows(server, state, signal))) {
      await server.setMark({ ...(await server.mark()), hasOwnChanges: true });
      return false;
    }
    const gtids = withoutSurplus(state.executed, known);
    await server.setMark({ ...mark, reset: { resumes, gtids } });
    await reset(server, state, gtids);
    if (isWithin((await server.state()).executed, known)) return true;
    throw new DatabaseError("statements are still being logged on this server, which is not the primary");
  } finally {
    await finish(server);
  }
}

/** MariaDB may find a GTID taken only after it has run the source's statement, and cannot roll that back. */
function mayRepeatStatement({ upstream }: State): boolean {
  // With the closing quote, a COMMIT does not pass: it ends changes to tables that have no rollback.
  const [, statement] = /Query: '(.*)/s.exec(upstream?.status["Last_SQL_Error"] ?? "") ?? [];
  return statement !== undefined && !isHarmless(statement);
}

/** MariaDB cannot roll back rows of tables without transactions either, and a restart erases the error about them. */
async function mayRepeatRows(server: Server, { upstream }: State, signal: AbortSignal): Promise<boolean> {
  if (server.config.kind !== "mariadb" || upstream === null) return false;
  const tables = `SELECT 1 FROM information_schema.tables WHERE engine IN ('MyISAM', 'Aria', 'MEMORY')
    AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') LIMIT 1`;
  return (await server.sql.column(tables, signal, DATABASE_SLOW_QUERY_MS_MAX)).length > 0;
}

async function reset(server: Server, { logFile, logged }: State, gtids: string): Promise<void> {
  // A backup of the logs would overwrite a file whose name is used again. The server counts on from the highest number
  // in the directory. MariaDB's `RESET MASTER TO` does not help, because setting its GTIDs is a second reset.
  const reserved = logFile.replace(/\d+$/, "0$&");
  await server.shell("reserving a number", 'touch "$1" || :', [reserved]);
  await server.sql
    .run(server.dialect.resetLog(logged, gtids), undefined, DATABASE_SLOW_QUERY_MS_MAX)
    .finally(() => server.shell("releasing a number", 'rm -f "$1" || :', [reserved]));
}

/** Completes a reset. No signal can cancel this: the server must not stay without its GTIDs or its applier. */
async function finish(server: Server): Promise<void> {
  const { reset: due, ...mark } = await server.mark();
  if (due === undefined) return;
  const state = await server.state();
  const isStopped = state.upstream?.isApplying !== true;
  if (isStopped && state.logged === "" && due.gtids !== "") await reset(server, state, due.gtids);
  // The server has gone on without its GTIDs, and may have applied transactions twice.
  else if (!isWithin(due.gtids, state.executed))
    return server.setMark({ role: "replica", isRewritten: true });
  if (due.resumes && isStopped && state.upstream !== null && !mayRepeatStatement(state))
    await server.sql.run(server.dialect.resume(state.upstream.status));
  await server.setMark(mark);
}
