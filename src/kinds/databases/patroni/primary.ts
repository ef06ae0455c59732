/** The jobs of a member whose site is, or becomes, primary. Patroni elects and promotes; the agent only allows it. */
import type { DataJob } from "../../../core/agent/database/job.js";
import type { SiteId } from "../../../core/base/ids.js";
import { abortAfter, withDeadline } from "../../../io/deadline.js";
import { DatabaseError } from "../error.js";
import { poll } from "../poll.js";
import { drain as drainServer } from "../postgresql/drain.js";
import { freeTimelines, lastTimeline, leaveTimelines, reserveTimelines } from "../postgresql/history.js";
import { NAMES, proveWait } from "../postgresql/primary.js";
import { PROMOTING } from "../postgresql/processes.js";
import { SIGNAL } from "../postgresql/server.js";
import { HOLD, slotOf, storeSettings } from "../postgresql/settings.js";
import { createSlots } from "../postgresql/slots.js";
import { RECEIVED, type Streams } from "../postgresql/streams.js";
import { asksAgent, type Dynamic, PAUSED, promotesAlone } from "./cluster.js";
import { ASK_SECONDS } from "./daemon.js";
import type { Member } from "./member.js";
import { decidePromotion, decideWait, type PromotionFacts } from "./promotion-decision.js";
import { restoration } from "./rewinds.js";
import type { Survey } from "./survey.js";

type Promote = Extract<DataJob, { kind: "promote" }>;

const REJOIN_MS = 10_000;
const UNKNOWN_VIEW = { lock: "unknown", isPaused: "unknown" } as const;

/** postgresql.auto.conf overrides Patroni's own setting, which applies again afterwards. */
export async function setHold(member: Member, isHeld: boolean, signal: AbortSignal): Promise<void> {
  if (((await member.sql.run(NAMES, signal)) === HOLD) === isHeld) return;
  if (isHeld)
    return member.apply({ synchronous_standby_names: HOLD }, signal).then(() => proveWait(member, signal));
  await storeSettings(member, { synchronous_standby_names: null });
  const name = "synchronous_standby_names";
  await member.reload([name], `current_setting('${name}') <> '${HOLD}'`, signal);
}

export async function promote(
  member: Member,
  survey: Survey,
  job: Promote,
  signal: AbortSignal,
): Promise<string> {
  if (!survey.hasWritablePeer) await leaveTimelines(member, await lastTimeline(member, job.abandons), signal);
  const wasWritable = (await member.role(signal)) === "primary";
  if (wasWritable) {
    // A primary may outlive its DCS.
    await makePrimaryCluster(member, job, signal).catch(async (error: Error) => {
      if (!asksAgent(await member.cluster.loaded())) throw error;
    });
  } else {
    const isResuming = !job.holdCommits && (member.peers.length === 0 || (await member.hasLed()));
    if (isResuming) await survey.askPeers();
    if (!survey.hasWritablePeer) {
      await member.requireDatabase();
      await freeTimelines(member, signal);
      await awaitElection(member, survey, job, signal);
    }
  }
  const leads = (await member.role(signal)) === "primary";
  await member.recordLead(leads);
  if (!leads) {
    await member.daemon.start(signal);
    return "another member is writable";
  }
  // Without slots a rejoin may need a copy, which is no reason to stay down.
  await createSlots(member.sql, member.others, signal).catch(() => {});
  return wasWritable ? "PostgreSQL is writable already" : "Patroni has made PostgreSQL writable";
}

async function makePrimaryCluster(member: Member, job: Promote, signal: AbortSignal): Promise<Dynamic> {
  const { cluster } = member;
  const dynamic = await cluster.dynamic(signal);
  // Patroni restores a lost configuration from its own copy, once it has a leader.
  if (dynamic === null && asksAgent(await cluster.loaded())) return {};
  const drained = dynamic?.pointsman_drained;
  if (drained !== undefined && drained !== member.file.name && !job.isOrdered)
    throw new DatabaseError(`member ${drained} has been stopped for a planned move`);
  const ours = cluster.takeOver(dynamic);
  if (!asksAgent(dynamic)) {
    await cluster.patch(ours, signal);
    // Patroni acts on `standby_cluster` one cycle before it loads its other settings.
    const isLoaded = async (): Promise<boolean> =>
      !(await member.daemon.isRunning()) || asksAgent(await cluster.loaded());
    if (dynamic?.standby_cluster) await poll(isLoaded, signal);
  }
  const missing = member.others.map(slotOf).filter((slot) => !(slot in (dynamic?.slots ?? {})));
  const rewinds = restoration(dynamic);
  if (dynamic?.standby_cluster || drained !== undefined || missing.length > 0 || rewinds !== null) {
    const slots = Object.fromEntries(missing.map((slot) => [slot, { type: "physical" }]));
    await cluster.patch(
      { standby_cluster: null, slots, ...rewinds, ...(drained && { pointsman_drained: null }) },
      signal,
    );
  }
  return dynamic ?? {};
}

/** Ends when a member is writable. */
async function awaitElection(
  member: Member,
  survey: Survey,
  job: Promote,
  signal: AbortSignal,
): Promise<void> {
  const { daemon, cluster } = member;
  // Commits are held beforehand, because that may take longer than `pre_promote` waits.
  if (job.holdCommits && (await member.role(signal)) !== null) await setHold(member, true, signal);
  const dynamic = await makePrimaryCluster(member, job, signal);
  const {
    ttl = 30,
    loop_wait = 10,
    master_start_timeout = 300,
    primary_start_timeout = master_start_timeout,
  } = dynamic;
  const startMs = performance.now();
  let [starts, busyAtMs] = [0, startMs];
  const failure = (reason: string): Error => new DatabaseError(`${reason}: see ${daemon.log}`);

  const wait = async (role: PromotionFacts["role"]): Promise<void> => {
    await cluster.wake();
    const view = await survey.view.refresh(500);
    const { lock, isPaused } = view instanceof Error || view === null ? UNKNOWN_VIEW : view;
    if (lock !== "ours" || role === "unknown" || isPaused || (await member.isPromoting()))
      busyAtMs = performance.now();
    const decision = decideWait({
      role,
      lock,
      isPaused,
      waitedMs: performance.now() - startMs,
      electionSeconds: Number(ttl) + 2 * loop_wait + ASK_SECONDS,
      startSeconds: Number(primary_start_timeout),
      idleMs: performance.now() - busyAtMs,
      hasLed: await member.hasLed(),
      isRestoreAccepted: job.abandons !== undefined,
    });
    if (decision.kind === "fail") throw failure(decision.reason);
    if (decision.kind === "paused") throw new DatabaseError(PAUSED);
    if (decision.kind === "nominate") await nominate(member, survey, signal);
    if (decision.kind === "restart") await member.halt(1000, signal);
  };

  const isElected = async (): Promise<boolean> => {
    const { asking, ...facts } = await gatherElection(member, survey, signal);
    const decision = decidePromotion({ ...facts, starts });
    if (decision.kind === "done") return true;
    if (decision.kind === "fail") throw failure(decision.reason);
    if (decision.kind === "allow" && asking !== null) {
      await allow(member, job, asking, signal);
      return true;
    }
    if (decision.kind === "start") {
      starts++;
      await daemon.start(signal);
      busyAtMs = performance.now();
    }
    await wait(facts.role);
    return false;
  };
  await poll(isElected, signal);
}

/** `asking`: the pid of a waiting `pre_promote`. */
async function gatherElection(
  member: Member,
  survey: Survey,
  signal: AbortSignal,
): Promise<Omit<PromotionFacts, "starts"> & { readonly asking: string | null }> {
  void survey.askPeers(200);
  const role = (await member.role(signal)) ?? "unknown";
  const facts = { role, hasWritablePeer: survey.hasWritablePeer, asking: null } as const;
  if (role === "primary" || facts.hasWritablePeer) return { ...facts, patroni: "unknown" };
  if (!(await member.daemon.isRunning())) return { ...facts, patroni: "stopped" };
  const asking = await member.daemon.asking();
  return { ...facts, asking, patroni: asking === null ? "running" : "asking" };
}

/** Asks Patroni to elect this member, unless another one has led the site or has more log. */
async function nominate(member: Member, survey: Survey, signal: AbortSignal): Promise<void> {
  if (member.peers.length > 0 && !(await member.hasLed())) return;
  if (survey.peerBeyond(Number(await member.sql.run(`SELECT ${RECEIVED}`, signal))) !== undefined) return;
  // The answer comes only after the promotion, which waits for this job.
  await member.cluster.ask("POST", "/failover", { candidate: member.file.name }).catch(() => {});
}

/** Answers the `pre_promote` with that pid. */
async function allow(member: Member, job: Promote, pid: string, signal: AbortSignal): Promise<void> {
  const { daemon, place } = member;
  // A drain may have begun since the job did.
  await makePrimaryCluster(member, job, signal);
  await setHold(member, job.holdCommits, signal);
  await member.recordLead(true);
  await reserveTimelines(member, await lastTimeline(member, job.abandons), signal);
  // In this order: when the lease ends after the test, `stopCommand` sees the mark.
  await member.write(SIGNAL, PROMOTING);
  const script = `if ${place.hasLease}; then kill -USR1 ${pid}; else echo "the lease has ended"; exit 1; fi`;
  await member.shell("allowing the promotion", script, [], { signal });
  const isPromoted = async (): Promise<boolean> => {
    await member.wake(signal);
    if (await member.sql.holds("NOT pg_is_in_recovery()", signal)) return true;
    if ((await daemon.isRunning()) && [null, pid].includes(await daemon.asking())) return false;
    throw new DatabaseError(`Patroni could not promote PostgreSQL: see ${daemon.log}`);
  };
  await poll(isPromoted, signal);
}

export async function drain(
  member: Member,
  streams: Streams,
  to: SiteId,
  signal: AbortSignal,
): Promise<string> {
  const mark = async (name: string | null, until: AbortSignal): Promise<void> => {
    if (member.peers.length > 0) await member.cluster.patch({ pointsman_drained: name }, until);
  };
  // A rollback can come while that site is still starting Patroni. Writes go on meanwhile.
  if ((await member.role(signal)) === "primary")
    await poll(() => streams.isFollower(to, signal), signal, REJOIN_MS);
  await member.locate(to, "standby", signal);
  try {
    await mark(member.file.name ?? null, signal);
    return await drainServer(member, streams, to, signal);
  } catch (error) {
    const soon = abortAfter(3000);
    if ((await member.role(soon)) === "primary") await mark(null, soon);
    throw error;
  }
}

export async function stop(member: Member, graceMs: number, signal: AbortSignal): Promise<string> {
  const { cluster, daemon } = member;
  if (await daemon.isRebuilding().catch(() => false)) return "Patroni is rebuilding PostgreSQL as a standby";
  // A cluster that has had no job yet lacks our `pre_promote`, and would promote another member.
  const takenOver = cluster.loaded().then(async (loaded) => {
    if (loaded !== null && promotesAlone(loaded)) await cluster.patch(cluster.takeOver(loaded), signal);
  });
  await withDeadline(Promise.allSettled([takenOver]), 100, null);
  const message = await member.stop(graceMs, signal);
  await takenOver;
  return message;
}

export async function release(member: Member, signal: AbortSignal): Promise<string> {
  const { cluster } = member;
  const dynamic = await cluster.dynamic(signal);
  if (asksAgent(dynamic))
    await cluster.patch({ postgresql: { pre_promote: null }, pointsman_drained: null }, signal);
  // In this order, or another member's agent would suspend the rewinds again.
  const rewinds = restoration(dynamic);
  if (rewinds !== null) await cluster.patch(rewinds, signal);
  await setHold(member, false, signal);
  await member.recordLead(false);
  return "Patroni promotes without asking";
}
