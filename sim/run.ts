/**
 * One run of the simulator: a pure function from a seed or a plan to its result.
 */

import { siteId } from "../src/core/base/ids.js";
import { watchAccess } from "./checks/access.js";
import { watchAlarms } from "./checks/alarms.js";
import { checkAnswers } from "./checks/answers.js";
import { Audit } from "./checks/audit.js";
import { watchBounds } from "./checks/bounds.js";
import { checkBudget } from "./checks/budget.js";
import { watchBypass } from "./checks/bypass.js";
import { ClientChecks } from "./checks/client-check.js";
import { watchClusterTime } from "./checks/cluster-time.js";
import { watchColdServices } from "./checks/cold-services.js";
import { Conditions } from "./checks/conditions.js";
import { watchConfig } from "./checks/config.js";
import { watchConfirmation } from "./checks/confirmation.js";
import { watchCost } from "./checks/cost.js";
import { watchData } from "./checks/data.js";
import { watchRestarts } from "./checks/data-restarts.js";
import { watchResumes } from "./checks/data-resumes.js";
import { watchDecisions } from "./checks/decisions.js";
import { watchDrains } from "./checks/drains.js";
import { watchDurability } from "./checks/durability.js";
import { watchElections } from "./checks/elections.js";
import { watchEpochs } from "./checks/epochs.js";
import { FailsafeCheck } from "./checks/failsafe.js";
import { watchFirstPrimary } from "./checks/first-primary.js";
import { GapCheck } from "./checks/gaps.js";
import { watchHeartbeats } from "./checks/heartbeats.js";
import { checkHistory } from "./checks/history.js";
import { watchHolds } from "./checks/holds.js";
import { watchHooks } from "./checks/hooks.js";
import { hasOnlyOutsiderFaults, watchHostileOutsiders } from "./checks/hostile-outsiders.js";
import { LeaderAlarms } from "./checks/leader-alarm.js";
import { watchLeave } from "./checks/leave.js";
import { watchLiveService } from "./checks/live-service.js";
import { watchLogs } from "./checks/logs.js";
import { MoveOutages } from "./checks/move-outage.js";
import { watchMoves } from "./checks/moves.js";
import { watchNameServer } from "./checks/name-server.js";
import { watchNewSite } from "./checks/new-site.js";
import { Notifications } from "./checks/notifications.js";
import { watchOnePrimary } from "./checks/one-primary.js";
import { Orders } from "./checks/orders.js";
import { watchPlans } from "./checks/plans.js";
import { watchProcesses } from "./checks/processes.js";
import { watchQuietVotes } from "./checks/quiet-votes.js";
import { watchReadiness } from "./checks/readiness.js";
import { watchReads } from "./checks/reads.js";
import { watchReasons } from "./checks/reasons.js";
import { watchReleases } from "./checks/releases.js";
import { watchRouteSlots } from "./checks/route-slots.js";
import { ServedCheck } from "./checks/served.js";
import { watchServices } from "./checks/services.js";
import { watchSetAside } from "./checks/set-aside.js";
import { watchShutdowns } from "./checks/shutdowns.js";
import { watchStaleViews } from "./checks/stale-views.js";
import { watchStates } from "./checks/states.js";
import { TakeoverCheck } from "./checks/takeover.js";
import { watchTogether } from "./checks/together.js";
import { watchUnheardLeaders } from "./checks/unheard-leaders.js";
import { Clients } from "./clients.js";
import { OUTLIVED, type Seen, watchCoverage } from "./coverage.js";
import { operate, playData } from "./data-rounds.js";
import { documentOf } from "./document.js";
import { beforeEnabling, playEnable } from "./enable-rounds.js";
import type { Plan } from "./fault-plan.js";
import { FaultPlayer } from "./fault-player.js";
import { RELEASE_BEFORE } from "./faults/releases.js";
import { Hosts } from "./hosts/hosts.js";
import { keepOperatorsHonest } from "./hosts/power.js";
import { checkLiveness } from "./liveness.js";
import { playLongOutage } from "./outage-rounds.js";
import { PatienceRounds } from "./patience-rounds.js";
import { drawPlan } from "./random-plan.js";
import { playReadiness } from "./readiness-rounds.js";
import { playRestore } from "./restore-rounds.js";
import { inSandbox } from "./sandbox.js";
import { TakeoverRounds } from "./takeover-rounds.js";
import { Violation } from "./violation.js";
import { probeDatabases } from "./world/database-checks.js";
import { World } from "./world.js";
import { DID, playYear, type YearEnding } from "./year/year.js";

/** Longer than any simulated lease. Unit: ms. */
const ALONE_MS = 3000;

export interface Found {
  /** The violated invariant: "I1 ElectionSafety"; "I20 NoThrow" if the code under test threw. */
  readonly checker: string;
  /** When, in virtual time. */
  readonly atMs: number;
  readonly what: string;
}

export interface SimResult {
  readonly plan: Plan;
  /** Equal for equal runs. */
  readonly hash: string;
  /** Null: every invariant held. */
  readonly violation: Found | null;
  /** The coverage marks that this run reached (coverage.ts). */
  readonly marks: readonly string[];
  /** Summaries of its states, each once. */
  readonly shapes: readonly string[];
  /** How many events were played. */
  readonly events: number;
  readonly simulatedMs: number;
}

export interface RunOptions {
  /** Called with the world before anything happens in it, to attach watchers (`world.watch`). */
  readonly attach?: (world: World, hosts: Hosts) => void;
}

/** Plays the plan, or the one that is drawn from the seed. Never throws for what the code under test does. */
export function runSimulation(
  what: { readonly seed: number } | { readonly plan: Plan },
  options: RunOptions = {},
): SimResult {
  const plan = "plan" in what ? what.plan : drawPlan(what.seed);
  return inSandbox(() => run(plan, options));
}

function run(plan: Plan, options: RunOptions): SimResult {
  let world: World | null = null;
  let seen: Seen | null = null;
  let violation: Found | null = null;
  try {
    world = worldOf(plan);
    seen = watchCoverage(world);
    const { served } = plan;
    if (plan.cluster.cold !== undefined) {
      world.coldServices.stopped = plan.cluster.cold;
      world.coldServices.startMs = [0, 2500];
      watchColdServices(world);
    }
    if (served !== undefined) {
      for (const { id } of world.options.config.groups) world.outside.serve(id, siteId(served));
      for (const { id } of world.options.config.groups) world.coldServices.serve(id, served);
      if (plan.ending.kind !== "year") watchFirstPrimary(world, served);
    }
    const hosts = new Hosts(world, documentOf(plan.cluster));
    hosts.hasDirectPath = plan.cluster.relayedOnly !== true;
    hosts.allowsWitnesses = plan.cluster.allowsWitnesses === true;
    hosts.forEach(({ databases }) => {
      for (const { database } of databases.values()) database.bufferMs = plan.cluster.dataBufferMs ?? 0;
    });
    probeDatabases(world, hosts);
    new ServedCheck(world, hosts);
    options.attach?.(world, hosts);
    if (plan.ending.kind === "takeover") playTakeover(plan, world, hosts);
    else if (plan.ending.kind === "year") playWholeYear(plan, plan.ending, world, hosts, seen.marks);
    else if (plan.ending.kind === "restore") playRestored(plan, world, hosts);
    else if (plan.ending.kind === "enable") playEnabled(plan, world, hosts);
    else if (play(plan, world, hosts).longestAloneMs > ALONE_MS) seen.marks.add(OUTLIVED);
  } catch (thrown) {
    const { checker, what } =
      thrown instanceof Violation
        ? thrown
        : { checker: "I20 NoThrow", what: thrown instanceof Error ? thrown.message : String(thrown) };
    violation = { checker, atMs: world?.agenda.nowMs ?? 0, what };
  }
  return {
    plan,
    hash: world?.digest.hex ?? "",
    violation,
    marks: [...(seen?.marks ?? [])],
    shapes: [...(seen?.shapes ?? [])],
    events: world?.agenda.count ?? 0,
    simulatedMs: world?.agenda.nowMs ?? 0,
  };
}

function worldOf({ cluster, seed, loss, delayMs, diskMs, turnMs = 0, ending, faults }: Plan): World {
  const limits = cluster.smallLogs ? { limits: { snapshotBytes: 6000, keepEntries: 3 } } : {};
  const parts = cluster.smallParts === true ? { smallView: 1 } : {};
  const whole = documentOf(cluster);
  const from =
    ending.kind === "enable" ? ending.from : ending.kind === "year" && ending.isObserved && "observe";
  const config = from ? beforeEnabling(whole, from) : whole;
  const release = faults.some(({ kind }) => kind === "release") ? { release: RELEASE_BEFORE } : {};
  const { clockError } = cluster;
  return new World({
    seed,
    config,
    loss,
    delayMs,
    diskMs,
    turnMs,
    clockError,
    ...limits,
    ...parts,
    ...release,
  });
}

/** A takeover breaks the one log that most checkers follow, so it has only those that hold across generations. */
function playTakeover(plan: Plan, world: World, hosts: Hosts): void {
  if (hosts.all.length > 0) keepOperatorsHonest(world, hosts.all);
  watchStates(world);
  watchEpochs(world);
  watchNameServer(world);
  const checkServices = watchServices(world, hosts);
  if (hosts.all.length > 0) watchOnePrimary(world, hosts, new Conditions(world, hosts));
  const check = new TakeoverCheck(world, hosts);
  const clients = new Clients(world);
  const storm = new FaultPlayer(plan, { world, clients, hosts });
  storm.storm();
  new TakeoverRounds({ world, clients, hosts, play: storm }, check).play(plan.longOutage === true);
  checkServices();
}

/** So does a restore. */
function playRestored(plan: Plan, world: World, hosts: Hosts): void {
  keepOperatorsHonest(world, hosts.all);
  watchOnePrimary(world, hosts);
  watchData(world, hosts);
  const checkServices = watchServices(world, hosts);
  const clients = new Clients(world);
  const storm = new FaultPlayer(plan, { world, clients, hosts });
  storm.storm();
  const scene = { world, clients, hosts, play: storm };
  const hasData = plan.cluster.dataLoss !== undefined;
  if (hasData) operate(scene);
  playRestore(scene, plan.longOutage === true);
  if (hasData) playData(scene);
  checkServices();
}

/** A year may have both. */
function playWholeYear(plan: Plan, ending: YearEnding, world: World, hosts: Hosts, marks: Set<string>): void {
  const onRestore = watchStates(world);
  watchEpochs(world);
  watchNameServer(world);
  const checkServices = watchServices(world, hosts);
  const conditions = new Conditions(world, hosts);
  watchOnePrimary(world, hosts, conditions);
  watchData(world, hosts, conditions);
  watchBypass(world, hosts);
  watchLeave(world, hosts);
  const clients = new Clients(world);
  const storm = new FaultPlayer(plan, { world, clients, hosts });
  const onDone = (kind: string): void => void marks.add(DID + kind);
  playYear({ world, clients, hosts, play: storm }, plan, ending, { conditions, onRestore, onDone });
  checkServices();
}

/** Many checkers rely on the first configuration's mode and fence. */
function playEnabled(plan: Plan, world: World, hosts: Hosts): void {
  keepOperatorsHonest(world, hosts.all);
  watchStates(world);
  watchEpochs(world);
  watchNameServer(world);
  watchOnePrimary(world, hosts);
  watchLiveService(world, hosts);
  const clients = new Clients(world);
  const storm = new FaultPlayer(plan, { world, clients, hosts });
  const scene = { world, clients, hosts, play: storm };
  playEnable(scene, documentOf(plan.cluster), plan.stormMs);
  if (plan.longOutage === true) playLongOutage(scene);
}

/** Every checker watches from the first event to the last. */
function play(plan: Plan, world: World, hosts: Hosts): FailsafeCheck {
  if (hosts.all.length > 0) keepOperatorsHonest(world, hosts.all);
  watchElections(world);
  watchQuietVotes(world);
  watchUnheardLeaders(world);
  watchDurability(world);
  watchLogs(world);
  watchClusterTime(world);
  watchStates(world);
  watchReleases(world);
  watchEpochs(world);
  watchNameServer(world);
  watchReasons(world);
  watchDecisions(world);
  watchHooks(world);
  watchPlans(world);
  watchNewSite(world);
  watchMoves(world);
  new MoveOutages(world, hosts);
  watchTogether(world, plan.cluster);
  watchStaleViews(world);
  watchAlarms(world, hosts);
  watchConfirmation(world);
  watchHeartbeats(world);
  watchProcesses(hosts);
  watchBounds(world);
  watchCost(world);
  watchRouteSlots(world);
  watchOnePrimary(world, hosts);
  const failsafe = new FailsafeCheck(world, hosts);
  const checkServices = watchServices(world, hosts);
  watchData(world, hosts);
  watchResumes(world, hosts);
  watchRestarts(world, hosts);
  watchDrains(world, hosts);
  watchShutdowns(world, hosts);
  const checkSetAside = watchSetAside(world, hosts);
  const gaps = new GapCheck(world, hosts);
  new Orders(world);
  const audit = new Audit(world);
  const notifications = plan.cluster.notify === true ? new Notifications(world, plan.stormMs) : null;
  const leaderAlarms = plan.cluster.notify === true ? new LeaderAlarms(world) : null;
  const clientChecks = plan.cluster.client === true ? new ClientChecks(world) : null;
  const clients = new Clients(world);
  const checkReads = watchReads(world, clients);
  const checkAccess = watchAccess(world, clients);
  watchConfig(world, clients);
  watchHolds(world, clients);
  const storm = new FaultPlayer(plan, { world, clients, hosts });
  const endOutsiders = hasOnlyOutsiderFaults(plan) ? watchHostileOutsiders(world, hosts) : null;
  watchReadiness(world, storm);
  storm.storm();
  endOutsiders?.();
  if (plan.ending.kind === "readiness")
    playReadiness({ world, clients, hosts, play: storm }, plan.ending.rounds);
  if (plan.ending.kind === "patience")
    new PatienceRounds({ world, clients, hosts, play: storm }, plan.cluster).play(plan.ending.rounds);
  if (plan.ending.kind === "data") {
    playData({ world, clients, hosts, play: storm });
    checkSetAside();
  }
  const isOver = checkLiveness({ world, clients, hosts, play: storm }, plan.ending);
  checkServices();
  if (isOver) gaps.finish(() => audit.all());
  if (isOver) notifications?.finish(() => audit.all());
  audit.finish();
  checkReads();
  checkAccess();
  checkHistory(
    clients,
    world.options.config.groups.map(({ id }) => id),
  );
  if (isOver) checkAnswers(clients, audit.all());
  checkBudget(world.options.config, audit.all());
  if (isOver) clientChecks?.finish();
  if (isOver) leaderAlarms?.finish();
  if (plan.longOutage === true) playLongOutage({ world, clients, hosts, play: storm });
  return failsafe;
}
