/** The jobs of a server that is, or becomes, the primary. Each resolves with a line for people. */
import type { SiteId } from "../../../core/base/ids.js";
import { DatabaseError } from "../error.js";
import { poll } from "../poll.js";
import { logFiles, tailAfter } from "./aof.js";
import type { Heartbeat } from "./heartbeat.js";
import { branchOff, commonPoint, isEmpty, isOlder, type Marker, markCommand, readMarker } from "./marker.js";
import { NOWHERE, PROMOTED, readSeal, STANDBY, writeSeal } from "./seal.js";
import { replicaUser, type Server } from "./server.js";
import { covers, isRefused, type Session } from "./session.js";

export const MIN_REPLICAS = "min-replicas-to-write";
/** Added to that setting to hold commits, so that the user's own value needs no other record. */
export const HOLD = 1_000_000;
const MAX_LAG = "min-replicas-max-lag";
const CATCH_UP_MS = 4000;
/** A power cut may take this many markers from an intact file. */
const UNFLUSHED = 5;

export async function promote(
  server: Server,
  heartbeat: Heartbeat,
  holdCommits: boolean,
  signal: AbortSignal,
): Promise<string> {
  const { config, place, product } = server;
  heartbeat.end();
  const session = await server.start(signal);
  if (!(await session.info()).isPrimary) await session.call("REPLICAOF", ...NOWHERE);
  const [info, last] = await Promise.all([session.info(), readMarker(session)]);
  const isOurs = info.isPrimary && last?.branch.startsWith(info.run) === true;
  // CONFIG REWRITE and ACL SAVE let these users outlast a restart.
  if (!isOurs) for (const site of server.others) await session.call("ACL", "DELUSER", replicaUser(site));
  // A sealed server that is writable was promoted by hand, which is how an operator keeps a restore.
  const isChosen = isOurs || (info.isPrimary && (await readSeal(config.config)).isSealed);
  let why = isEmpty(info, last) ? "this database is empty" : null;
  if (!holdCommits && !isChosen) why ??= await whyOutdated(server, heartbeat, last, signal);
  if (why !== null) {
    await server.stop(1000, signal);
    const remedy = "fail over, or run `REPLICAOF NO ONE` here to serve it as it is";
    throw new DatabaseError(holdCommits ? why : `${why}: ${remedy}`, "database_behind", false);
  }
  await writeSeal(config.config, PROMOTED);
  if (isOurs) {
    await heartbeat.begin(last);
    return `${product.name} is writable already`;
  }
  // Too low a count is safe: the old primary then takes more for its own.
  const tail =
    last === null || info.isPrimary || (await hasOwnWrites(server, session, last))
      ? null
      : await tailAfter(await logFiles(session, config.data), [last.branch, last.beat, 0], signal).catch(
          () => null,
        );
  const marker = branchOff(last, tail?.transactions ?? 0, place.site, info);
  const settings = await session.settings(MIN_REPLICAS, MAX_LAG, "maxmemory");
  // A lag of 0 turns the other setting off.
  const lag = Number(settings[MAX_LAG]);
  const own = lag === 0 ? 0 : Number(settings[MIN_REPLICAS]);
  const wanted = info.isPrimary ? own : (own % HOLD) + (holdCommits ? HOLD : 0);
  // If this is not permitted, it must fail before the server is writable.
  await session.call("CONFIG", "SET", MIN_REPLICAS, wanted, MAX_LAG, lag || 10);
  // Nothing may delay or refuse the marker, and no write may come before it.
  await session.atOnce(
    ["CLIENT", "UNPAUSE"],
    ["CONFIG", "SET", MIN_REPLICAS, 0, "maxmemory", 0],
    ["REPLICAOF", "NO", "ONE"],
    markCommand(marker),
    ["CONFIG", "SET", MIN_REPLICAS, wanted, "maxmemory", settings["maxmemory"] ?? 0],
  );
  await heartbeat.begin(marker);
  return `${product.name} is writable`;
}

/** Why the source must not resume with this data. A replica that does not answer is no reason to stay down. */
async function whyOutdated(
  server: Server,
  heartbeat: Heartbeat,
  ours: Marker | null,
  signal: AbortSignal,
): Promise<string | null> {
  const written = await heartbeat.last();
  if (written !== null && isOlder(ours, written, UNFLUSHED))
    return "this database lacks writes that it once had";
  const isAhead = async (site: SiteId): Promise<boolean> => {
    const session = await server.connect(signal, server.address(site), 1000);
    const [{ hasPosition }, theirs] = await Promise.all([session.info(), readMarker(session)]);
    // One that has been away for long is on a branch that ours no longer lists.
    if (theirs?.site !== server.place.site || (ours !== null && commonPoint(ours, theirs) === null))
      return false;
    return isOlder(ours, theirs, hasPosition ? 0 : UNFLUSHED);
  };
  const answers = await Promise.all(server.others.map((site) => isAhead(site).catch(() => false)));
  const site = server.others[answers.indexOf(true)];
  return site === undefined ? null : `site ${site} has writes that this database lacks`;
}

/** Whether it may have been promoted by hand since another site's marker. Only its log shows that after a restart. */
export async function hasOwnWrites(server: Server, session: Session, last: Marker): Promise<boolean> {
  const [{ timeline }, { logfile, loglevel = "" }] = await Promise.all([
    session.info(),
    session.settings("log*"),
  ]);
  if (last.site === server.place.site || last.timeline === timeline) return false;
  if (!logfile || !/debug|verbose|notice/.test(loglevel)) return true;
  const [promoted, synced] = [
    "MODE enabled|:M .*Ready to accept",
    "sync: Finished with success|Successful partial resync",
  ];
  const script = 'test -f "$1"; test -r "$1"; tac "$1" "$1.1" 2>/dev/null | grep -aEm 1 "$2" || :';
  return server.shell("reading the log", script, [logfile, `${promoted}|${synced}`]).then(
    (line) => new RegExp(promoted).test(line),
    () => true,
  );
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
    await heartbeat.write(await server.connect(signal, { ...own, host }));
    return `a test write through ${host} was accepted`;
  } catch (error) {
    // The other site is just as full, and clients must get in to delete keys.
    if (!(error as Error).message.includes(": OOM ")) throw error;
    return `the primary answers at ${host}, but has reached maxmemory`;
  }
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

/** The included file stays, because the server's own may name a role that it no longer has. */
export async function release(server: Server, heartbeat: Heartbeat, signal: AbortSignal): Promise<string> {
  const { config, user } = server.config;
  const session = await server.connect(signal);
  const { isPrimary, fields } = await session.info();
  await heartbeat.forget();
  await endHold(session);
  await session.call("CONFIG", "SET", "masteruser", user, "masterauth", await server.password());
  // A marker that stays behind does no harm.
  if (isPrimary) await session.call("FUNCTION", "DELETE", "pointsman").catch(() => {});
  await writeSeal(
    config,
    `replicaof ${isPrimary ? "no one" : `${fields["master_host"]} ${fields["master_port"]}`}`,
  );
  return `${server.product.name} starts as a ${isPrimary ? "primary" : "replica"}, as ${config}.pointsman says`;
}
