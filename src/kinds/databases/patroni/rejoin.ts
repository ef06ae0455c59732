/**
 * Makes this site's cluster a standby cluster, and this member a part of it.
 *
 * Patroni would rewind without counting, trusts equal timeline numbers, and cannot reinitialise a standby leader. So a
 * member that cannot simply follow is taken from Patroni, rejoins as a plain server does, and is then handed back.
 */
import type { SiteId } from "../../../core/base/ids.js";
import { formatHostPort } from "../../../io/net/host-port.js";
import type { Rejoin } from "../contract.js";
import { list } from "../directory.js";
import type { Report } from "../driver.js";
import { DatabaseError } from "../error.js";
import { Kept } from "../kept.js";
import { poll } from "../poll.js";
import { compare, type Source, type Verdict } from "../postgresql/compare.js";
import { removeOldData } from "../postgresql/old-data.js";
import { followsSql, RECEIVED } from "../postgresql/reading.js";
import { readSource, rejoin as rejoinServer, staleHistory } from "../postgresql/rejoin.js";
import { slotOf } from "../postgresql/settings.js";
import { createSlots } from "../postgresql/slots.js";
import { sourceTablespaces } from "../postgresql/tablespaces.js";
import { type Dynamic, PAUSED } from "./cluster.js";
import type { Member } from "./member.js";
import { setHold } from "./primary.js";
import { decideRejoin, type RejoinFacts } from "./rejoin-decision.js";
import { suspension } from "./rewinds.js";
import type { Survey } from "./survey.js";

const FOLLOW_MS = 10_000;
const ELECTION_MS = 2000;

export async function rejoin(
  member: Member,
  survey: Survey,
  job: Rejoin,
  signal: AbortSignal,
  report: Report,
): Promise<string> {
  const { cluster, daemon } = member;
  await member.locate(job.from, "primary", signal);
  return member.remote(member.address(job.from), async (session) => {
    const startAndFail = async (error: Error): Promise<never> => {
      await member.startReadOnly(signal).catch(() => {});
      throw error;
    };
    const source = await readSource(member, job.from, session, signal).catch(startAndFail);
    const dynamic =
      (await cluster.dynamic(signal).catch(startAndFail)) ??
      (await bootstrap(member, source, signal, report));
    if (dynamic.pause) throw new DatabaseError(PAUSED);
    const changes = { ...cluster.takeOver(dynamic), ...standbyOf(member, job.from, dynamic) };
    // This change comes first, because Patroni acts on `standby_cluster` one cycle before it loads its other settings.
    const rewinds = suspension(dynamic);
    if (rewinds !== null) await cluster.patch(rewinds, signal).catch(startAndFail);
    // Patroni's own rewind or copy is never interrupted.
    const isIdle = async (): Promise<boolean> =>
      !(await daemon.isRebuilding()) && !(await isCreatingReplica(member));
    await poll(isIdle, signal);

    let how = "";
    const kept = new Kept(member.place);
    const decision = decideRejoin(await gather(member, survey, dynamic, source, signal));
    if (decision.kind === "yield") throw new DatabaseError(decision.reason);
    if (decision.kind === "take-after-consent")
      await kept.requireConsent({ id: decision.id, transactions: null, keptIn: member.config.data }, job);
    if (decision.kind === "follow") {
      if ((await kept.last())?.isWaiting) await kept.record(null);
      await createSlots(session, [member.place.site], signal);
    } else {
      await poll(isIdle, signal);
      if (await daemon.isRunning()) await member.halt(0, signal);
      if (await daemon.isRunning())
        throw new DatabaseError(
          "something restarts Patroni: set `unit` in the agent's file",
          "database_setup",
        );
      how = (await rejoinServer(member, job, signal, report)).how;
    }
    await member.recordLead(false);
    await cluster.patch(changes, signal);
    await daemon.start(signal);
    await awaitStream(member, source, signal);
    await removeOldData(member);
    // Commits are held from now on, so that a promotion need not wait for that.
    await setHold(member, true, signal);
    return `Patroni follows site ${job.from}${how}`;
  });
}

/** A method with `no_params`, as is usual for pgBackRest, cannot be recognised by its arguments. */
async function isCreatingReplica({ cluster, daemon }: Member): Promise<boolean> {
  if (!(await daemon.isRunning())) return false;
  return JSON.parse(await cluster.ask("GET", "/patroni").catch(() => "{}")).state === "creating replica";
}

/** Patroni has one port for all hosts, and no timeout for a dead one, so the primary comes first. */
function standbyOf(member: Member, from: SiteId, { slots, standby_cluster }: Dynamic): object {
  const primary = member.address(from);
  const hosts = [primary, ...member.membersAt(from)]
    .filter(({ port }) => port === primary.port)
    .map(({ host }) => host);
  const { create_replica_method, create_replica_methods = create_replica_method } =
    member.file.postgresql ?? {};
  return {
    standby_cluster: {
      // A standby cluster ignores the members' own methods, without which Debian cannot add a member.
      ...(!standby_cluster && { create_replica_methods }),
      host: [...new Set(hosts)].join(),
      port: primary.port,
      primary_slot_name: slotOf(member.place.site),
    },
    ...(slots && { slots: Object.fromEntries(member.others.map((site) => [slotOf(site), null])) }),
    pointsman_drained: null,
  };
}

/** Only Patroni can create a cluster. */
async function bootstrap(
  member: Member,
  source: Source,
  signal: AbortSignal,
  report: Report,
): Promise<Dynamic> {
  const { cluster, daemon } = member;
  if (
    !member.file.bootstrap?.dcs?.standby_cluster ||
    !((await daemon.isRunning()) || (await member.contents()) === "empty")
  )
    throw new DatabaseError(
      `this site has no Patroni cluster: add \`bootstrap.dcs.standby_cluster\` to Patroni's file, set aside what ${member.config.data} has, and reload the agent`,
      "database_setup",
    );
  report("Patroni is copying");
  let advice = `see ${daemon.log}`;
  for (const { path } of await sourceTablespaces(member, source.session, signal))
    if ((await list(path)).length > 0)
      advice = `its first copy needs the tablespace directory ${path} to be empty, even of lost+found`;
  await daemon.start(signal);
  let json = "";
  await poll(async () => {
    if (!(await daemon.isRunning())) throw new DatabaseError(`Patroni has exited: ${advice}`);
    json = await cluster.ask("GET", "/config").catch(() => "");
    return json !== "";
  }, signal);
  return JSON.parse(json);
}

async function gather(
  member: Member,
  survey: Survey,
  dynamic: Dynamic,
  source: Source,
  signal: AbortSignal,
): Promise<RejoinFacts> {
  if (!dynamic.standby_cluster)
    return { way: "unknown", uncountedId: null, peerAhead: await peerAhead(member, survey, signal) };
  const { way = "unknown", surplus } = (await compareRunning(member, source, signal)) ?? {};
  const isUncounted = surplus?.transactions === null && surplus.fork === 0;
  return { way, uncountedId: isUncounted ? surplus.id : null, peerAhead: null };
}

/** Null: the member can be compared only after it has been taken from Patroni. */
async function compareRunning(member: Member, source: Source, signal: AbortSignal): Promise<Verdict | null> {
  if (!(await member.daemon.isRunning()) || (await member.daemon.asking()) !== null) return null;
  await member.startReadOnly(signal).catch(() => {});
  const isStandby = (await member.role(signal)) === "standby" && !(await member.isPromoting());
  if (!isStandby || (await staleHistory(member, source)).length > 0) return null;
  return compare(member, source, signal);
}

/** A member that cannot tell its own position gives way to every running one. */
async function peerAhead(member: Member, survey: Survey, signal: AbortSignal): Promise<string | null> {
  if (await member.hasLed()) return null;
  await survey.askPeers();
  const peer = survey.peerBeyond(Number(await member.sql.run(`SELECT ${RECEIVED}`, signal).catch(() => 0)));
  return peer === undefined ? null : formatHostPort(peer);
}

async function awaitStream(member: Member, source: Source, signal: AbortSignal): Promise<void> {
  const { cluster, sql } = member;
  const slot = slotOf(member.place.site);
  const streams = `EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming' AND slot_name = '${slot}')`;
  let ledAtMs = performance.now();
  const follows = async (): Promise<boolean> => {
    const view = await cluster.view().catch(() => null);
    if (view?.lock !== "free") ledAtMs = performance.now();
    if (view === null || (await member.role(signal)) === null) return false;
    if (view.lock === "theirs") return true;
    // After a rewind, Patroni finds every member too far behind the former primary's last position.
    if (performance.now() - ledAtMs > ELECTION_MS)
      await cluster.ask("POST", "/failover", { candidate: member.file.name }).catch(() => {});
    await Promise.all([cluster.wake(), member.wake(signal)]);
    const isDone = (): Promise<boolean> => sql.holds(`${streams} AND ${followsSql(member)}`, signal);
    if (await poll(isDone, signal, 300)) return view.lock === "ours";
    // After a cut, the old connection holds the slot until wal_sender_timeout.
    if (view.lock === "ours" && !(await sql.holds(streams, signal)))
      await source.session.run(
        `SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE ${member.streamName} = '${slot}' AND backend_start < now() - interval '2 s'`,
        signal,
      );
    return false;
  };
  if (!(await poll(follows, signal, FOLLOW_MS)))
    throw new DatabaseError(`Patroni has no standby leader that streams: see ${member.daemon.log}`);
}
