/** The jobs of a server that is, or becomes, the primary. Each resolves with a line for people. */
import type { SiteId } from "../../../core/base/ids.js";
import { DatabaseError } from "../error.js";
import { addressOf } from "../hosts.js";
import { poll } from "../poll.js";
import { run } from "../programs.js";
import { isWithin } from "./gtids.js";
import { applyAll, requireOneChannel, stopReplica } from "./replica.js";
import { isOn, type Server } from "./server.js";
import { isRefusal } from "./session.js";
import { readState } from "./state.js";

const CATCH_UP_MS = 4000;
/** A replica that does not answer is no reason to stay down. */
const ASK_MS = 2000;
/** It gets a GTID and is replicated, although there is no such view. */
const WRITE = "DROP VIEW IF EXISTS mysql.pointsman_test_write";

export async function promote(server: Server, holdCommits: boolean, signal: AbortSignal): Promise<string> {
  const mark = await server.mark();
  const state = await server.start(signal).catch(async (error: Error) => {
    // The source's directory has been replaced, by one that may not even have the agent's account.
    if (!holdCommits && mark.role === undefined) await server.stop(0, signal);
    throw error;
  });
  const { isWritable, upstream } = state;
  if (!isWritable) await server.requireReadOnlyStart();
  if (!holdCommits && !(isWritable && mark.role === "primary")) await refuseIfReplaced(server, signal);
  if (isWritable) await server.setMark({ role: "primary" });
  if (upstream !== null) {
    requireOneChannel(state);
    const position = (await applyAll(server, signal)).upstream?.position ?? 0;
    if (!isWritable) await server.setMark({ ...mark, role: "replica", position });
    await stopReplica(server, true, signal);
  }
  if (isWritable) return `${server.dialect.name} is writable already`;
  await server.closeClients(signal);
  await server.setMark({ ...(await server.mark()), role: "held" });
  return holdCommits ? `${server.dialect.name} has applied all that it received` : open(server, signal);
}

/** Rejects if one of its own replicas has transactions that it lacks, as after a restore. */
async function refuseIfReplaced(server: Server, signal: AbortSignal): Promise<void> {
  const soon = AbortSignal.any([signal, AbortSignal.timeout(ASK_MS)]);
  const answers = await Promise.all(
    server.others.map((site) =>
      server.remote(site, (session) => readState(server, session, soon)).catch(() => null),
    ),
  );
  const { executed } = await server.state(signal);
  const site = server.others.find((_, at) => {
    const theirs = answers[at];
    if (theirs?.upstream?.site !== server.place.site) return false;
    return (
      !isWithin(theirs.executed, executed, theirs.origin) || !isWithin(theirs.upstream.received, executed)
    );
  });
  if (site === undefined) return;
  await server.stop(0, signal);
  throw new DatabaseError(
    `site ${site} has writes that this database lacks: fail over to ${site}, or, to keep a restore, hold the group, stop the server at ${site} and empty its directory`,
    "database_behind",
    false,
  );
}

/** Lets a promoted server accept writes. */
export async function open(server: Server, signal: AbortSignal): Promise<string> {
  const { name } = server.dialect;
  const { isWritable, upstream } = await server.state(signal);
  if (!isWritable) {
    if ((await server.mark()).role !== "held" || upstream !== null)
      throw new DatabaseError(`${name} has not been promoted`);
    const events = isOn((await server.options())["event_scheduler"])
      ? "; SET GLOBAL event_scheduler = ON"
      : "";
    // The stop command may have come and gone while this was still a replica.
    await run(
      "allowing writes",
      ["sh", "-c", `if ${server.place.hasLease}; then exit; fi; echo "the lease has ended"; exit 1`],
      { signal },
    );
    // Without the signal, so that it cannot overtake the stop that cancels this job.
    await server.sql.run(`SET GLOBAL read_only = OFF${events}`);
  }
  await server.setMark({ role: "primary" });
  return `${name} is writable`;
}

export async function verify(server: Server, signal: AbortSignal): Promise<string> {
  const { config, place, dialect } = server;
  const { isWritable, origin } = await server.state(signal);
  if (!isWritable) throw new DatabaseError(`${dialect.name} is read-only`);
  await server.sql.run(WRITE, signal);
  const host = place.addresses[0]?.split("/")[0];
  if (host === undefined) return "a test write was committed locally";
  const found = await server
    .remote({ ...addressOf(config, place.site), host }, (session) => readState(server, session, signal))
    // The account need not be valid at that address.
    .catch((error: Error) => (isRefusal(error) ? null : Promise.reject(error)));
  if (found !== null && found.origin !== origin) throw new DatabaseError(`another server answers at ${host}`);
  return `a test write was committed locally, and ${found === null ? "a" : "this"} server answers at ${host}`;
}

export function drain(server: Server, to: SiteId, signal: AbortSignal): Promise<string> {
  return server.remote(to, async (replica) => {
    const applies = (executed: string): Promise<boolean> =>
      poll(
        async () => isWithin(executed, (await readState(server, replica, signal)).executed),
        signal,
        CATCH_UP_MS,
      );
    const { isWritable, replicas, executed } = await server.start(signal);
    if (isWritable) {
      const behind = (why: string): DatabaseError =>
        new DatabaseError(`site ${to} ${why}, so the primary still accepts writes`, "database_behind");
      if (!replicas.includes((await readState(server, replica, signal)).id))
        throw behind("is not replicating");
      if (!(await applies(executed)))
        throw behind(`needs more than ${CATCH_UP_MS / 1000} s to apply the log`);
    }
    await server.stop(CATCH_UP_MS, signal);
    // If it had to be killed, it must run again to send the rest.
    const end = await server.start(signal);
    const stopped = `${server.dialect.name} is read-only`;
    if (await applies(end.executed).catch(() => false))
      return `${stopped}, and site ${to} has applied all of its log`;
    throw new DatabaseError(
      `${stopped}, but site ${to} did not confirm every write`,
      "database_behind",
      false,
    );
  });
}

/** The option file is the operator's, so the agent cannot make the server start writable. */
export async function release(server: Server, signal: AbortSignal): Promise<string> {
  const { name, readOnly } = server.dialect;
  if ((await server.mark()).role === "held") await open(server, signal);
  return `${name} keeps its role, and starts read-only until you remove \`${readOnly}\` from its option file`;
}
