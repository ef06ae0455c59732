/**
 * Liveness: what must happen within a time limit once the faults of a plan have ended.
 *
 * With a majority healed and everything else still broken, the cluster must settle: a majority follows one leader
 * (I17), every plan has ended, every group has a primary to which its name points (S6), and a lasting fault leads to a
 * failover (S4). Without a majority nothing may be decided at all.
 */
import { siteId } from "../src/core/base/ids.js";
import { PRIMARY_SILENT } from "../src/core/model/agents/failsafe.js";
import { agentTarget, SERVICES_RETRY_MS } from "../src/core/model/agents/lease.js";
import { logVersionOf } from "../src/core/model/log/log-version.js";
import type { GroupState, State } from "../src/core/model/state.js";
import { setOf } from "../src/core/model/together.js";
import type { Effect } from "../src/core/witness/contract.js";
import { watchStability } from "./checks/stability.js";
import type { Clients } from "./clients.js";
import { demand, type Scene } from "./demand.js";
import { playDetection } from "./detection-rounds.js";
import { FIRST_GROUPS } from "./document.js";
import type { Ending } from "./fault-plan.js";
import { playTogether } from "./together-rounds.js";
import { Violation } from "./violation.js";
import { contentOf, NAMES } from "./world/outside.js";
import { leads, type Process, type World } from "./world.js";

/** Longer than a witness takes to stop. */
const STOPPED_MS = 1000;
/** Elections, and what a new leader has to catch up with. */
const LEADER_WITHIN_MS = 20_000;
/** Hold-down, stability, retries and deadlines of every step that may be under way. */
const SETTLED_WITHIN_MS = 60_000;
const FAILOVER_WITHIN_MS = 40_000;
/** Until a majority has recorded a failed service as down: silence is weighed against the link's earlier loss. */
const SEEN_WITHIN_MS = { refused: 5000, silent: 35_000, shut: 10_000 };
/** Every member has to be heard from once. */
const UPGRADED_WITHIN_MS = 20_000;
const TOLD_WITHIN_MS = 30_000;
const LOST_LEADER_MS = 50;
/** Several times the longest lease. */
const STEADY_MS = 8000;
/** Longer than it takes to see a refusal and to decide. */
const SHARED_CAUSE_MS = 3000;
/** Time to reacquire a lost lease. */
const OPENS_WITHIN_MS = 5000;
/** Longer than any client waits and pauses. */
const ALL_ANSWERED_MS = 8000;
/** Work in progress when the majority was lost may still finish. */
const GRACE_MS = 3000;
const OPERATOR_MS = 2000;
const STARVED_MS = 15_000;

/** Plays the ending; returns whether every patient client must have a definite answer. */
export function checkLiveness(scene: Scene, ending: Ending): boolean {
  if (ending.kind === "heal") return heal(scene, ending);
  if (ending.kind === "starve") starve(scene, ending);
  return false;
}

function heal(
  { world, clients, play, hosts }: Scene,
  {
    core: order,
    fails,
    frozenAgents,
    slowGates,
    sharedCause,
    lostLeader,
    lacks,
    unjudged,
  }: Extract<Ending, { kind: "heal" }>,
): boolean {
  // A forcibly replaced witness is silenced at once, whatever is on its disk, until it votes as a new member.
  const replaced = clients.asked.flatMap(({ wish }) => (wish.wish === "replace" ? [wish.to] : []));
  const sound = order
    .map((id) => world.process(id))
    .filter(({ id, disk, disksLost }) => disk.isSound && disksLost === 0 && !replaced.includes(id));
  const majority = Math.floor(order.length / 2) + 1;
  const begun = world.processes.filter(({ disk }) => disk.adopted?.founders != null);
  const hasBegun = begun.length >= majority;
  // A cluster begins with all of its witnesses or not at all.
  if (!hasBegun && sound.length < order.length) return false;
  const core = hasBegun ? sound.slice(0, majority) : sound;
  const names = core.map(({ id }) => id);
  // Nothing is required of the others, so one of them may also lack an opinion.
  const spared = order.find((id) => !names.some((name) => name === id)) ?? names.at(-1) ?? "";
  const answer = answerer(world, core, clients);
  // A witness that joined during the storm may be a voter by now, and is healthy.
  const joined = world.processes.filter(({ id }) => !order.includes(id));
  const version = configVersionOf(core);
  play.heal(new Set(names));
  // These inject faults without the player.
  if (slowGates === true || lostLeader === true || lacks !== undefined) play.disturb();
  world.network.loss = Math.min(world.network.loss, 0.02);
  for (const process of [...core, ...joined]) world.start(process);
  // A witness that was asked to stop while paused does so now.
  world.run(STOPPED_MS);
  for (const process of [...core, ...joined]) world.start(process);
  if (sound.length < order.length && missesRemoval(core, joined)) return false;
  for (const host of hosts.all) host.start();
  let isOver = false;
  world.watch({ onStep: (process) => (isOver ? undefined : answer(process)) });
  confirmLostHosts(world, core, clients, () => isOver);
  demand(world, "I17 Convergence", LEADER_WITHIN_MS, "a majority follows a leader", () => isLed(world));
  watchStability(world);
  // Wait for the storm's requests first: an abort that arrives after the resume would put the group on hold again.
  const isAllAnswered = (): boolean => clients.asked.every(({ answeredAtMs }) => answeredAtMs !== null);
  demand(
    world,
    "S2 AllAreTold",
    TOLD_WITHIN_MS,
    "every patient client has an answer",
    () =>
      clients.regretsAhead === 0 &&
      clients.asked.every(({ wish, answeredAtMs }) => !wish.patient || answeredAtMs !== null),
  );
  world.runUntil(isAllAnswered, GRACE_MS);
  // Until an agent has repeated a failed stop, it may still put its group on hold.
  if (hosts.all.some(({ services }) => [...services.values()].some(({ state }) => state === "stuck")))
    world.run(2 * SERVICES_RETRY_MS);
  if (replaced.length === 0 && isWhole(world))
    demand(world, "S9 UpgradeEnds", UPGRADED_WITHIN_MS, "the log has the version that all can read", () =>
      world.processes.every(
        ({ witness }) => witness !== null && logVersionOf(witness.state) >= readByAll(world),
      ),
    );
  const isTogether = setOf(world.options.config, FIRST_GROUPS[0] ?? "").length > 0;
  if (isTogether) {
    play.disturb();
    playTogether({ world, clients, play, hosts }, core, fails);
  }
  const groups = isTogether ? [] : world.options.config.groups.map(({ id }) => id);
  for (const group of groups.slice(0, FIRST_GROUPS.length)) {
    // It may be at its last attempt, and put the group on hold when that fails.
    demand(
      world,
      "S6 EveryPlanEnds",
      SETTLED_WITHIN_MS,
      `what the storm left running in ${group} ends`,
      () => {
        return groupOf(core, group)?.plan?.status !== "running";
      },
    );
    // Sites that a failed switch left behind, and groups on hold, wait for a person.
    clients.ask({ wish: "resume", group, at: names[0] ?? "", patient: true });
    demand(world, "S6 EveryPlanEnds", SETTLED_WITHIN_MS, `${group} has a settled primary`, () =>
      isSettled(world, core, group),
    );
    demand(world, "S2 RecordsFollow", SETTLED_WITHIN_MS, `the names of ${group} say what is configured`, () =>
      areRecordsCurrent(world, core, group),
    );
    if (sharedCause === true) {
      checkSharedCause(world, core, group);
      // A failback may have begun meanwhile, and what follows is about a primary that serves.
      demand(world, "S6 EveryPlanEnds", SETTLED_WITHIN_MS, `${group} is not moving`, () => {
        return groupOf(core, group)?.plan?.status !== "running";
      });
    }
    // A check that was changed in the storm counts only when it has passed.
    demand(world, "S4 NewChecksPass", SEEN_WITHIN_MS.silent, `the checks of ${group} count`, () => {
      const key = `${group}/${siteOf(core, group)}/web`;
      return configVersionOf(core) > version || groupOf(core, group)?.newChecks?.includes(key) !== true;
    });
    const failed = siteOf(core, group);
    const epoch = groupOf(core, group)?.lastEpoch;
    const restoreTargets = unjudged === true ? [...makeUnevaluable(world, group, failed, spared)] : [];
    const own = hosts.all.filter(({ site }) => site === failed);
    const slow = slowGates === true ? own : [];
    // A slow gate causes a move only after the site has served for a while.
    if (slow.length > 0) world.run(STEADY_MS);
    // After a shared cause the standby may have come back first, and has not served for long by now.
    if (slow.length > 0 && groupOf(core, group)?.lastEpoch !== epoch) {
      for (const end of restoreTargets) end();
      continue;
    }
    for (const host of slow) host.tools = "too slow";
    if (slow.length === 0) world.outside.set(`${group}/${failed}/web`, fails);
    const frozen = frozenAgents === true ? own : [];
    for (const host of frozen) host.freeze();
    const present = world.processes.find(leads);
    const giveBack =
      lacks === undefined || present === undefined ? () => {} : world.outside.take(present.id, lacks);
    const leader = lostLeader === true ? world.processes.find(leads) : undefined;
    if (leader !== undefined) {
      world.crash(leader);
      world.agenda.in(LOST_LEADER_MS, () => world.start(leader));
    }
    const seen = slow.length === 0 ? "web" : agentTarget(slow[0]?.agent ?? "");
    demand(
      world,
      "S4 FaultIsSeen",
      // A witness with a slow clock probes less often.
      SEEN_WITHIN_MS[slow.length === 0 ? fails : "shut"] /
        Math.min(1, ...core.map(({ clock }) => clock.rate)),
      `a majority has ${seen} of ${group}/${failed} on record as down`,
      // An agent that has lost its ticket need not serve, and is healthy again.
      () => isSeenDown(core, `${group}/${failed}/${seen}`) || siteOf(core, group) !== failed,
    );
    // A new leader may bring a configuration in which the failed check has a different probe and has never passed. The
    // group must still leave a site whose agents are frozen.
    const isNew = (): boolean =>
      frozen.length === 0 &&
      configVersionOf(core) > version &&
      groupOf(core, group)?.newChecks?.includes(`${group}/${failed}/web`) === true;
    demand(world, "S4 FaultIsActedUpon", FAILOVER_WITHIN_MS, `${group} leaves ${failed}`, () => {
      return (siteOf(core, group) !== failed || isNew()) && isSettled(world, core, group);
    });
    demand(world, "S4 PrimaryServes", OPENS_WITHIN_MS, `${group} lets traffic in at its primary`, () => {
      return !hosts.guards(group) || hosts.open(group)[0] === siteOf(core, group);
    });
    world.outside.set(`${group}/${failed}/web`, "up");
    giveBack();
    for (const end of restoreTargets) end();
    for (const host of frozen) host.thaw();
    for (const host of slow) host.tools = "work";
  }
  if (groups.length > FIRST_GROUPS.length)
    failTogether({ world, clients }, core, groups.slice(FIRST_GROUPS.length), fails);
  for (const group of isTogether ? [] : world.options.config.groups.slice(0, 1)) {
    const { id } = group;
    const current = (): GroupState | undefined => groupOf(core, id);
    const settle = (): void => {
      demand(
        world,
        "S6 EveryPlanEnds",
        SETTLED_WITHIN_MS,
        `${id} is not moving`,
        () => current()?.plan?.status !== "running",
      );
      clients.ask({ wish: "resume", group: id, at: names[0] ?? "", patient: true });
      demand(world, "S6 EveryPlanEnds", SETTLED_WITHIN_MS, `${id} has a settled primary`, () =>
        isSettled(world, core, id),
      );
    };
    playDetection({ world, core, group, current, settle });
  }
  // A new request could no longer be answered in time.
  isOver = true;
  world.runUntil(isAllAnswered, ALL_ANSWERED_MS);
  return true;
}

/**
 * A witness knows that it was removed, but the core still counts it as a voter. If a disk is also lost, no majority is
 * left that could tell the core (docs/operate/members.md).
 */
function missesRemoval(core: readonly Process[], joined: readonly Process[]): boolean {
  return joined.some(({ id, witness: removed }) => {
    const isVoterAt = (state?: State): boolean =>
      state?.members.some(({ witness, role }) => witness === id && role === "voter") === true;
    const isBehind = (state?: State): boolean =>
      (state?.appliedIndex ?? 0) < (removed?.state.appliedIndex ?? 0);
    return (
      !isVoterAt(removed?.state) &&
      core.every(({ witness }) => isVoterAt(witness?.state) && isBehind(witness?.state))
    );
  });
}

/** The primaries of all these groups fail at the same moment, and every group must move. */
function failTogether(
  { world, clients }: Pick<Scene, "world" | "clients">,
  core: readonly Process[],
  groups: readonly string[],
  fails: "refused" | "silent",
): void {
  const all = (promise: string, withinMs: number, what: string, holds: (group: string) => boolean): void =>
    demand(world, promise, withinMs, `each of ${groups.length} groups ${what}`, () => groups.every(holds));
  all(
    "S6 EveryPlanEnds",
    SETTLED_WITHIN_MS,
    "ends its plan",
    (id) => groupOf(core, id)?.plan?.status !== "running",
  );
  for (const group of groups) {
    const state = groupOf(core, group);
    const isLeftAlone =
      state?.mode !== "hold" && state?.failedSites.length === 0 && state.automaticAtMs === undefined;
    if (!isLeftAlone) clients.ask({ wish: "resume", group, at: core[0]?.id ?? "", patient: true });
  }
  all("S6 EveryPlanEnds", SETTLED_WITHIN_MS, "has a settled primary", (id) => isSettled(world, core, id));
  const failed = new Map(groups.map((id) => [id, siteOf(core, id)]));
  for (const [id, site] of failed) world.outside.set(`${id}/${site}/web`, fails);
  // These groups are probed five times less often.
  const seenWithinMs = (5 * SEEN_WITHIN_MS[fails]) / Math.min(1, ...core.map(({ clock }) => clock.rate));
  all("S4 FaultIsActedUpon", seenWithinMs + FAILOVER_WITHIN_MS, "leaves its primary", (id) => {
    return siteOf(core, id) !== failed.get(id) && isSettled(world, core, id);
  });
  for (const [id, site] of failed) world.outside.set(`${id}/${site}/web`, "up");
}

/**
 * The same service dies at all sites of a settled group at once, and the group must stay where it is (S5). Each site is
 * seen to fail at a different moment, and one that looks healthy a little longer must not get the ticket. The primary
 * refuses and the others fall silent, which takes longer to detect; otherwise there would be almost no window for the
 * mistake.
 */
function checkSharedCause(world: World, core: readonly Process[], group: string): void {
  const { loss } = world.network;
  const at = world.options.config.groups.find(({ id }) => id === group);
  // A probe that was lost just before would look like an earlier failure of one site.
  world.network.loss = 0;
  world.run((at?.holdDownMs ?? 0) + 2 * (at?.stabilityMs ?? 0));
  const before = groupOf(core, group);
  for (const { site } of at?.sites ?? [])
    world.outside.set(`${group}/${site}/web`, site === before?.ticket.site ? "refused" : "silent");
  world.run(SHARED_CAUSE_MS);
  const after = groupOf(core, group);
  for (const { site } of at?.sites ?? []) world.outside.set(`${group}/${site}/web`, "up");
  world.network.loss = loss;
  if (
    before?.plan?.status === "done" &&
    after?.lastEpoch !== before.lastEpoch &&
    after?.plan?.kind === "failover"
  )
    throw new Violation(
      "S5 OneCauseMovesNothing",
      `${group} leaves ${before.ticket.site} for ${after.plan.to}, which died with it: ${after.plan.reason}`,
    );
}

/** Yields the functions that undo it. */
function* makeUnevaluable(
  world: World,
  group: string,
  primary: string | null,
  witness: string,
): Generator<() => void> {
  for (const { id, sites } of world.options.config.groups)
    for (const { site, targets } of id === group ? sites : [])
      for (const target of targets)
        if (site !== primary || target.id !== "web")
          yield world.outside.setHostile(
            `${group}/${site}/${target.id}`,
            ["unjudged"],
            site === primary ? null : witness,
          );
}

/**
 * Every witness runs this release on its original disk, and every link between them is healthy.
 */
function isWhole({ network, options, processes }: World): boolean {
  const isWell = ({ witness, paused, stuck, disk, disksLost }: Process): boolean =>
    witness !== null && !paused && stuck === null && disk.isSound && disksLost === 0;
  return (
    processes.length === options.config.witnesses.length &&
    processes.every(
      (one) => isWell(one) && processes.every((other) => one === other || network.isSound(one.id, other.id)),
    )
  );
}

function isSeenDown(core: readonly Process[], target: string): boolean {
  return core.some(({ witness }) => {
    const records = Object.values(witness?.state.witnesses ?? {});
    return (
      records.filter(({ observations }) => observations[target]?.opinion === "down").length * 2 >
      records.length
    );
  });
}

/** An operator who approves every proposal as soon as it appears. */
function answerer(world: World, core: readonly Process[], clients: Clients): (process: Process) => void {
  const answered = new Set<string>();
  return (process) => {
    if (!core.includes(process)) return;
    for (const { id: group, proposal } of Object.values(process.witness?.state.groups ?? {})) {
      const name = `${group} ${proposal?.index}`;
      if (proposal === null || answered.has(name)) continue;
      answered.add(name);
      world.agenda.in(1, () => clients.ask({ wish: "approve", group, at: process.id, patient: true }));
    }
  };
}

/** With `failsafe: always` and no hook, an operator who is paged powers the silent hosts off, and says so. */
function confirmLostHosts(
  world: World,
  core: readonly Process[],
  clients: Clients,
  isOver: () => boolean,
): void {
  const groups = world.options.config.groups.filter(
    ({ failsafe, powerOff }) => failsafe === "always" && !powerOff,
  );
  if (groups.length === 0 || isOver()) return;
  for (const { id, sites } of groups) {
    const { notedCode, plan, ticket } = groupOf(core, id) ?? {};
    const to = plan?.status === "running" ? plan.to : sites.find(({ site }) => site !== ticket?.site)?.site;
    if (notedCode === PRIMARY_SILENT && to !== undefined)
      clients.ask({ wish: "primary off", group: id, to, at: core[0]?.id ?? "", patient: false });
  }
  world.agenda.in(OPERATOR_MS, () => confirmLostHosts(world, core, clients, isOver));
}

/** There is a leader and a majority hears from it. It may be outside the core and unreachable for a core member. */
function isLed({ agenda, options, processes }: World): boolean {
  const { electionMinMs } = options.config.timings;
  const states = processes.flatMap(({ witness }) => (witness === null ? [] : [witness.state]));
  const { members = [] } = states.sort((a, b) => b.appliedIndex - a.appliedIndex)[0] ?? {};
  const votes = members.flatMap(({ witness, role }) => (role === "voter" ? [witness] : []));
  const voters = processes.filter(({ id }) => votes.length === 0 || votes.includes(id));
  const led = voters.filter(({ witness, clock, paused }) => {
    const ageMs = witness?.leaderContactAgeMs(clock.uptimeMs(agenda.nowMs)) ?? null;
    return !paused && ageMs !== null && ageMs < electionMinMs;
  });
  return processes.some(leads) && led.length * 2 > voters.length;
}

/**
 * The group according to the most up-to-date core member. The others may never catch up: a leader outside the core may
 * hear only some of them, and then does not know what the rest are missing.
 */
function groupOf(core: readonly Process[], id: string): GroupState | undefined {
  const states = core.flatMap(({ witness }) => (witness === null ? [] : [witness.state]));
  return states.sort((a, b) => b.appliedIndex - a.appliedIndex)[0]?.groups[id];
}

function configVersionOf(core: readonly Process[]): number {
  return Math.max(...core.map(({ witness }) => witness?.state.config?.version ?? 0));
}

function siteOf(core: readonly Process[], group: string): string | null {
  return groupOf(core, group)?.ticket.site ?? null;
}

function isSettled(world: World, core: readonly Process[], id: string): boolean {
  const name = world.outside.name(id);
  const group = groupOf(core, id);
  if (group?.ticket.status !== "held" || group.plan?.status !== "done") return false;
  return (
    group.ticket.site === name?.site && (group.routed?.recordsEpoch ?? group.ticket.epoch) === name.epoch
  );
}

/** Nothing is guaranteed for a leader outside the core without the key or a healthy link: its report may be lost. */
function areRecordsCurrent(world: World, core: readonly Process[], id: string): boolean {
  const leader = world.processes.find((process) => leads(process) && !process.paused);
  const state = leader?.witness?.state;
  const group = state?.config?.groups.find((one) => one.id === id);
  const site = world.outside.name(id)?.site;
  if (leader === undefined || group === undefined || site === undefined) return false;
  const hasMeans = !world.outside.lacks.has(leader.id) && world.network.isSound(leader.id, NAMES);
  if (!core.includes(leader) && !hasMeans) return true;
  return JSON.stringify(world.outside.content(id)) === JSON.stringify(contentOf(group, site));
}

function starve({ world, clients, play }: Scene, { alive }: Extract<Ending, { kind: "starve" }>): void {
  play.heal(new Set(alive));
  // What was decided while there was a majority may still be in flight on a slow link.
  const decided = Math.max(...world.processes.map(({ witness }) => witness?.state.appliedIndex ?? 0));
  for (const process of world.processes) {
    if (!alive.includes(process.id)) world.crash(process);
    else world.start(process);
  }
  world.run(GRACE_MS);
  const appliedNow = (): string =>
    alive
      .map((id) => `${id} ${Math.max(decided, world.process(id).witness?.state.appliedIndex ?? 0)}`)
      .join(", ");
  const applied = appliedNow();
  const ordered: Effect[] = [];
  world.watch({ onEffect: (_, effect) => void (effect.kind === "actuate" && ordered.push(effect)) });
  for (const { id: group, sites } of world.options.config.groups) {
    for (const at of alive) {
      clients.ask({ wish: "hold", group, at, patient: false });
      clients.ask({ wish: "switchover", group, to: sites[1]?.site ?? siteId("b"), at, patient: false });
    }
    world.outside.set(`${group}/${sites[0]?.site}/web`, "refused");
  }
  world.run(STARVED_MS);
  if (appliedNow() !== applied || ordered.length > 0)
    throw new Violation(
      "S4 NothingWithoutMajority",
      `${alive} alone went from ${applied} to ${appliedNow()}`,
    );
}

function readByAll({ processes }: World): number {
  return Math.min(...processes.map(({ release }) => release.logVersion));
}
