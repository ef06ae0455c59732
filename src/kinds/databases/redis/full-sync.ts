/**
 * Watches a full sync, and finds beforehand what would make one fail. No such finding refuses a rejoin: a partial sync
 * may suffice, and the server keeps its append-only file until it has loaded the copy and written a new file.
 */
import type { SiteId } from "../../../core/base/ids.js";
import { COPY_STALL_MS_MAX } from "../../../io/limits/databases.js";
import type { Report } from "../driver.js";
import { DatabaseError } from "../error.js";
import { requireRoom, sizeText } from "../kept.js";
import { poll } from "../poll.js";
import { NOWHERE } from "./seal.js";
import type { Server } from "./server.js";
import type { Info, Session } from "./session.js";
import { streamProblem } from "./tls.js";

/** What a rejoin and its replica send to the source. */
const COMMANDS = ["acl setuser a", "psync ? -1", "replconf"];
const CONNECT_MS = 5000;
const RESTARTS_MAX = 2;
export const BUFFER_LIMIT = "client-output-buffer-limit";
/** A rule of thumb: a copy runs at 8 MB/s while clients write 1 MB/s. */
const DATA_PER_BUFFER = 8;

/** The estimated size of a snapshot; compression may make it smaller. Needs the section `memory`. */
export function snapshotBytes({ fields }: Info): number {
  return Math.min(Number(fields["used_memory"]), Number(fields["aof_current_size"]) || Infinity);
}

/** Only a new major or minor version changes the snapshot's format. */
function minorVersionOf({ fields }: Info): string {
  return (fields["valkey_version"] ?? fields["redis_version"] ?? "").split(".", 2).join(".");
}

/** What would make a full sync fail, each with its remedy. `source` is a session at `from`, in whatever role. */
export async function obstacles(
  server: Server,
  ours: Info,
  source: Session,
  from: SiteId,
): Promise<string[]> {
  const { user, data } = server.config;
  const found: string[] = [];
  const sync = `a full sync from site ${from}`;
  for (const command of COMMANDS) {
    const answer = await source.call("ACL", "DRYRUN", user, ...command.split(" "));
    if (answer !== "OK") found.push(`${answer}: give ${user} \`+@all\` at site ${from}`);
  }
  const theirs = await source.info("memory");
  if (theirs.fields["rdb_last_bgsave_status"] !== "ok")
    found.push(
      `${sync} may fail, as that server's last snapshot did: see its log, and then run \`BGSAVE\` there`,
    );
  if (minorVersionOf(theirs).localeCompare(minorVersionOf(ours), "en", { numeric: true }) > 0)
    found.push(
      `version ${minorVersionOf(ours)} may be unable to load ${sync}, which has ${minorVersionOf(theirs)}: upgrade this server`,
    );
  // The copy is stored as it arrives, and again as the base of the new append-only file.
  await requireRoom(data, 2 * snapshotBytes(theirs), sync).catch((error: Error) => found.push(error.message));
  return found;
}

/** A source holds the writes made during a full sync in a buffer, and starts over if they exceed its limit. */
export async function bufferProblem(session: Session): Promise<string | null> {
  const words = (await session.settings(BUFFER_LIMIT))[BUFFER_LIMIT]?.split(" ") ?? [];
  const at = words.findIndex((word) => word === "slave" || word === "replica");
  const limit = Math.min(...words.slice(at + 1, at + 3).map((word) => Number(word) || Infinity));
  if (snapshotBytes(await session.info("memory")) <= DATA_PER_BUFFER * limit) return null;
  return `a full sync from this server may start over once clients have written ${sizeText(limit)} during it, which is little for this much data: raise both sizes of \`${BUFFER_LIMIT} replica\``;
}

function progressText({ isLoading, fields }: Info, theirs: Info): string {
  if (isLoading) return `loading the copy: ${sizeText(Number(fields["loading_loaded_bytes"]))}`;
  const read = Number(fields["master_sync_read_bytes"] ?? 0);
  const total = Number(fields["master_sync_total_bytes"]);
  // A source without a snapshot on disk does not know the size.
  const size = total > 0 ? sizeText(total) : `about ${sizeText(Math.max(read, snapshotBytes(theirs)))}`;
  return `copying: ${sizeText(read)} of ${size}`;
}

/** Waits until the server streams from `source`, for as long as a full sync makes progress. */
export async function awaitStream(
  server: Server,
  source: Session,
  from: SiteId,
  report: Report,
  signal: AbortSignal,
): Promise<void> {
  // A server answers nothing while it frees its old data.
  const session = await server.connect(signal, server.address(), COPY_STALL_MS_MAX);
  const explain = async (what: string, info: Info): Promise<DatabaseError> => {
    const [why = "see both servers' logs"] = await obstacles(server, info, source, from);
    return new DatabaseError(`${what}: ${why}`);
  };
  const copy = `the copy from site ${from}`;
  let theirs = await source.info("memory", "stats");
  const syncsBefore = Number(theirs.fields["sync_full"]);
  let activeMs = performance.now();
  let progress = { counters: "", atMs: activeMs };
  await poll(async () => {
    const info = await session.info();
    const { isLinked, isCopying, isLoading, fields } = info;
    if (isLinked) return true;
    const {
      sync_full: syncs,
      connected_slaves: replicas,
      current_save_keys_processed: saved,
    } = theirs.fields;
    const isLooping = !isLoading && Number(syncs) - syncsBefore > Number(replicas) + RESTARTS_MAX;
    // Each attempt costs the source a snapshot, and hides that the previous copy could not be loaded.
    if (isLooping) await session.call("REPLICAOF", ...NOWHERE);
    if (await server.hasFailedSync(session)) {
      await server.start(signal);
      throw await explain(`${copy} could not be loaded, so the server has its old data again`, info);
    }
    if (isLooping)
      throw new DatabaseError(
        `${copy} keeps starting over: see both servers' logs, which may call for a higher \`${BUFFER_LIMIT} replica\` or \`repl-timeout\``,
      );
    // The copy may fill the link, and the server notices by itself if its source is gone.
    theirs = await source
      .info("memory", "stats")
      .catch((error) => (isCopying ? theirs : Promise.reject(error)));
    const nowMs = performance.now();
    const counters = [saved, fields["master_sync_read_bytes"], fields["loading_loaded_bytes"]].join();
    if (counters !== progress.counters) progress = { counters, atMs: nowMs };
    if (nowMs - progress.atMs > COPY_STALL_MS_MAX) throw await explain(`${copy} makes no progress`, info);
    if (
      isCopying ||
      isLoading ||
      server.listed(theirs, server.place.site).some(({ isOnline }) => !isOnline)
    ) {
      activeMs = nowMs;
      report(progressText(info, theirs));
    }
    if (nowMs - activeMs < CONNECT_MS) return false;
    const what = `replication from site ${from} does not start`;
    const problem = await streamProblem(server, session, from, signal);
    throw problem ? new DatabaseError(`${what}: ${problem}`) : await explain(what, info);
  }, signal);
}
