/** The jobs of a server that is, or becomes, the primary. Each resolves with a line for people. */
import type { SiteId } from "../../../core/base/ids.js";
import type { DataHistory } from "../../../core/model/database/history.js";
import type { Promote } from "../contract.js";
import { DatabaseError } from "../error.js";
import { poll } from "../poll.js";
import { bytesOf, logFiles, tailAfter } from "./aof.js";
import type { Heartbeat } from "./heartbeat.js";
import { branchOff, historyOf, isEmpty, type Marker, markCommand, readMarker } from "./marker.js";
import { hasOwnWrites } from "./own-writes.js";
import { decidePromotion, type PromotionFacts, sharedTransactions } from "./promotion-decision.js";
import { NOWHERE, PROMOTED, STANDBY, writeSeal } from "./seal.js";
import { replicaUser, type Server } from "./server.js";
import {
  covers,
  INFO,
  type Info,
  isFull,
  isRefused,
  parseInfo,
  type Session,
  WritesRefused,
} from "./session.js";

export const MIN_REPLICAS = "min-replicas-to-write";
/** Added to `min-replicas-to-write` to hold commits, so that the user's own value needs no other record. */
export const HOLD = 1_000_000;
const MAX_LAG = "min-replicas-max-lag";
const CATCH_UP_MS = 4000;

export async function inspect(
  server: Server,
  heartbeat: Heartbeat,
  signal: AbortSignal,
): Promise<DataHistory> {
  // A server would create files where somebody may be about to put a backup.
  if (!(await server.hasFiles()) && !(await server.listens(signal))) return historyOf(null);
  const session = await server.start(signal);
  const info = await session.info();
  if (info.isCopying) throw new DatabaseError("it is in the middle of a full sync");
  const last = heartbeat.last(info) ?? (await readMarker(session));
  if (!last?.branch.startsWith(info.run)) await lockOutReplicas(server, session);
  return historyOf(last);
}

/** Deletes the replicas' users, which outlast a restart after CONFIG REWRITE or ACL SAVE. */
async function lockOutReplicas(server: Server, session: Session): Promise<void> {
  for (const site of server.others) await session.call("ACL", "DELUSER", replicaUser(site));
}

export async function promote(
  server: Server,
  heartbeat: Heartbeat,
  job: Promote,
  signal: AbortSignal,
): Promise<string> {
  heartbeat.end();
  const session = await server.start(signal);
  const { info, last, facts } = await gatherPromotion(session, job);
  const decision = decidePromotion(facts);
  if (decision.kind !== "resume") await lockOutReplicas(server, session);
  if (decision.kind === "refuse") {
    await server.stop(1000, signal);
    throw new DatabaseError(decision.why, "database_behind", false);
  }
  await writeSeal(server.config.config, PROMOTED);
  const files = await logFiles(session, server.config.data);
  const tail = last && (await tailAfter(files, [last.branch, last.beat, 0], signal).catch(() => null));
  const length = (last?.length ?? 0) + (tail === null ? 0 : bytesOf(tail));
  if (decision.kind === "branch") {
    const shared =
      decision.mayShareTail && last !== null
        ? sharedTransactions(tail?.transactions ?? "unknown", await hasOwnWrites(server, session, last))
        : 0;
    const marker = branchOff(last, shared, length, server.place.site, info);
    heartbeat.begin(marker, 0, await makeWritable(session, info, marker, job));
  } else if (last !== null) {
    // Where nothing has measured the writes, the offset is an upper bound.
    const since = last.length === undefined ? 0 : last.position;
    const isMeasured = last.length !== undefined && (tail !== null || last.beat === 0);
    heartbeat.begin(last, length + (isMeasured ? 0 : Math.max(0, info.position - since)), info);
  }
  return `${server.product.name} ${decision.why}`;
}

/** Ends the server's replication first, so that the facts stay true. */
async function gatherPromotion(
  session: Session,
  { abandons }: Promote,
): Promise<{ info: Info; last: Marker | null; facts: PromotionFacts }> {
  const found = await readMarker(session);
  // A branch that was cut short cannot go on, so even a running primary needs a new one, and a new replication id.
  const isCutShort = abandons?.some(({ id, length }) => id === found?.branch && length > (found.length ?? 0));
  if (isCutShort || !(await session.info()).isPrimary) await session.call("REPLICAOF", ...NOWHERE);
  const [info, last] = await Promise.all([session.info(), readMarker(session)]);
  const facts: PromotionFacts = {
    isPrimary: info.isPrimary,
    marker: last === null ? "none" : last.branch.startsWith(info.run) ? "own" : "earlier",
    isEmpty: isEmpty(info, last),
    abandonsWrites: abandons !== undefined,
  };
  return { info, last, facts };
}

/** Resolves with the server's state just after `marker`, which is its first write. */
async function makeWritable(
  session: Session,
  info: Info,
  marker: Marker,
  { holdCommits }: Promote,
): Promise<Info> {
  const settings = await session.settings(MIN_REPLICAS, MAX_LAG, "maxmemory");
  // A lag of 0 turns `min-replicas-to-write` off.
  const lag = Number(settings[MAX_LAG]);
  const own = lag === 0 ? 0 : Number(settings[MIN_REPLICAS]);
  const wanted = info.isPrimary ? own : (own % HOLD) + (holdCommits ? HOLD : 0);
  // If the agent may not use CONFIG SET, the job must fail before the server is writable.
  await session.call("CONFIG", "SET", MIN_REPLICAS, wanted, MAX_LAG, lag || 10);
  // Nothing may delay or refuse the marker, and no write may come before it.
  const answers = await session.atOnce(
    ["CLIENT", "UNPAUSE"],
    ["CONFIG", "SET", MIN_REPLICAS, 0, "maxmemory", 0],
    ["REPLICAOF", "NO", "ONE"],
    markCommand(marker),
    ["CONFIG", "SET", MIN_REPLICAS, wanted, "maxmemory", settings["maxmemory"] ?? 0],
    INFO,
  );
  return parseInfo(answers.at(-1));
}

export async function endHold(session: Session): Promise<string> {
  const value = Number((await session.settings(MIN_REPLICAS))[MIN_REPLICAS]);
  if (value >= HOLD) await session.call("CONFIG", "SET", MIN_REPLICAS, value % HOLD);
  return "writes wait for no other site";
}

export async function verify(server: Server, heartbeat: Heartbeat, signal: AbortSignal): Promise<string> {
  const own = server.address();
  const host = server.place.addresses[0]?.split("/")[0] ?? own.host;
  try {
    await heartbeat.write(await server.connect(signal, { ...own, via: host }));
    return `a test write through ${host} was accepted`;
  } catch (error) {
    // The other site is just as full, and clients must get in to delete keys.
    if (!isFull(error)) throw error;
    return `the primary answers at ${host}, but has reached maxmemory`;
  }
}

/** For a primary that gets no markers, as in an observed group. A server that cannot save its data refuses PING too. */
export async function whyNoWritesUntried(session: Session): Promise<string | null> {
  try {
    await session.call("PING");
  } catch (error) {
    if (error instanceof WritesRefused) return error.reply;
    throw error;
  }
  const [{ fields }, settings] = await Promise.all([session.info(), session.settings(MIN_REPLICAS)]);
  const lacksReplicas = Number(fields["min_slaves_good_slaves"]) < Number(settings[MIN_REPLICAS]);
  return lacksReplicas ? `it has fewer replicas than \`${MIN_REPLICAS}\`` : null;
}

export async function drain(server: Server, to: SiteId, signal: AbortSignal): Promise<string> {
  // Clients are waiting, and another attempt could not confirm more.
  const unconfirmed = (why: string): DatabaseError =>
    new DatabaseError(`site ${to} cannot confirm that it has every write: ${why}`, "database_behind", false);
  const session = await server.connect(signal).catch((error: Error) => {
    throw isRefused(error) ? unconfirmed("the primary is not running") : error;
  });
  const { isPrimary, hasPosition } = await session.info();
  if (!isPrimary && !hasPosition) throw unconfirmed("the primary has restarted");
  const standby = await server.connect(signal, server.address(to));
  const catchesUp = async (): Promise<boolean> => {
    const ours = await session.info();
    return poll(async () => covers(await standby.info(), ours), signal, CATCH_UP_MS);
  };
  if (isPrimary) {
    if (!(await standby.info()).isLinked || !(await catchesUp()))
      throw new DatabaseError(
        `site ${to} is not keeping up, so the primary was not stopped`,
        "database_behind",
      );
    await server.demote(session);
  }
  await writeSeal(server.config.config, STANDBY);
  if (!(await catchesUp())) throw unconfirmed("it has not caught up");
  return `${server.product.name} is read-only, and site ${to} has every write`;
}

/** The included file stays, because the server's own file may name an outdated role. */
export async function release(server: Server, heartbeat: Heartbeat, signal: AbortSignal): Promise<string> {
  const { config, user, tls } = server.config;
  const session = await server.connect(signal);
  const { isPrimary, fields } = await session.info();
  heartbeat.end();
  await endHold(session);
  await session.call("CONFIG", "SET", "masteruser", user, "masterauth", await server.password());
  // A marker that stays behind does no harm.
  if (isPrimary) await session.call("FUNCTION", "DELETE", "pointsman").catch(() => {});
  const role = `replicaof ${isPrimary ? "no one" : `${fields["master_host"]} ${fields["master_port"]}`}`;
  await writeSeal(config, tls ? `${role}\ntls-replication yes` : role);
  return `${server.product.name} starts as a ${isPrimary ? "primary" : "replica"}, as ${config}.pointsman says`;
}
