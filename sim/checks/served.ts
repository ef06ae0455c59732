/**
 * "Served" means that a client is served (S7). Compares each running witness's word, `clients` in its status, with a
 * client outside the gates' allow lists (world/outside-client.ts).
 *
 * - Once a gate or a database has refused the client for 8 s, no witness says "served".
 * - A witness *knows* of an outage while the site's agents report to it, or while it has a leader and a majority's
 *   probes of the site fail. After 15 s of the first, or 25 s of either, it says "not served". After 35 s in which it
 *   could send, somebody has paged. A planned move or a first start adds 30 s, a restart that an agent reports 90 s,
 *   and a held database restart 5 minutes. A group that has never started has no outage. Without a leader, a witness
 *   does not know of one while another site serves for a plan that it last saw running.
 * - The probes get 10 s of those times to reach a verdict. Where probes have been lost before, a silence rightly takes
 *   longer to count, so the times then wait at 10 s for the witnesses' opinions, whose speed S4 checks.
 * - After 15 s of good news about a served client, a witness neither says nor pages "not served", until the client
 *   fails, its own client check does, a majority loses the site, or the name leads elsewhere and cannot be read.
 * - If all witnesses have had good news and a leader for 15 s, and no needed gate has failed, each says "served".
 *
 * The bounds are measured by the slowest witness's clock. They start again when a witness is paused or restarted, or
 * when a group is removed.
 */
import type { SiteId } from "../../src/core/base/ids.js";
import { agentsAt, needsOneAgent } from "../../src/core/model/agents/lease.js";
import { type GroupConfig, majority, type TargetKey, targetKey } from "../../src/core/model/config.js";
import type { GroupState } from "../../src/core/model/state.js";
import type { ClientStatus } from "../../src/core/model/status/clients.js";
import type { Effect, Input } from "../../src/core/witness/contract.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import { type Visit, visit } from "../world/outside-client.js";
import { leads, type Process, type World } from "../world.js";
import { neededAt, Senses } from "./witness-senses.js";

const SERVED_IS_TRUE = "S7 ServedIsTrue";
const SERVED_IS_TOLD = "S7 ServedIsTold";
const OUTAGE_IS_TRUE = "S7 NotServedIsTrue";
const OUTAGE_IS_TOLD = "S7 NotServedIsTold";

/** The header's bounds. Unit: ms. */
const BOUND_MS = {
  served: 8000,
  word: 15_000,
  page: 35_000,
  detection: 10_000,
  plannedMove: 30_000,
  restart: 90_000,
  heldRestart: 300_000,
} as const;
/** How often the client sends a request, and how often a witness is asked. A status costs far more. Unit: ms. */
const EVERY_MS = { visit: 100, word: 2000 } as const;
/** The other groups of a large configuration are like the first ones. */
const GROUPS_MAX = 3;
/** The receiver that wants every event. */
const RECEIVER = "chat";

/** What one process of a witness has been through with one group. Each duration is without a break. Unit: ms. */
class Experience {
  refusedMs = 0;
  knownMs = 0;
  /** The part of `knownMs` in which the agents told it. */
  reportedMs = 0;
  /** The part of `knownMs` in which a majority's probes failed. */
  seenDownMs = 0;
  /** The part of `knownMs` in which a message could be sent. */
  sendableMs = 0;
  /** The quiet period that applies to the current outage. */
  quietMs = 0;
  goodNewsMs = 0;
  calmMs = 0;
  /** Something has pointed to an outage, and no lasting good news has followed. */
  hasGrounds = true;
  askedAtMs = 0;
}

interface Listener {
  readonly senses: Senses;
  readonly groups: Map<string, Experience>;
}

export class ServedCheck {
  readonly #world: World;
  readonly #hosts: Hosts;
  readonly #listeners = new Map<Process, Listener>();
  /** The groups of which the last message to `RECEIVER`, from the log or from any witness, said "not served". */
  readonly #paged = new Set<string>();
  /** The groups that have served the client, or have finished a plan. */
  readonly #started = new Set<string>();
  /** By id: the groups whose gate or database refused the client at its last visit. */
  readonly #refusing = new Map<string, GroupConfig>();
  /** By group and site: when an agent last reported a restart or a stop. */
  readonly #restartedAtMs = new Map<string, number>();
  #visitedAtMs = 0;

  constructor(world: World, hosts: Hosts) {
    this.#world = world;
    this.#hosts = hosts;
    world.watch({
      onInput: (process, input) => this.#onInput(process, input),
      onEffect: (process, effect) => this.#onEffect(process, effect),
      onResume: (process) => this.#listenerOf(process).groups.clear(),
    });
    const { onStep } = hosts;
    hosts.onStep = (host, input, effects) => {
      onStep(host, input, effects);
      for (const { group, service } of effects.flatMap((one) =>
        one.kind === "report" ? one.report.groups : [],
      ))
        if (service && service.state !== "crashed")
          this.#restartedAtMs.set(`${group} ${host.site}`, world.agenda.nowMs);
      // A gate may open and shut between two visits, and its agent rightly reports that it was open.
      const hasOpened = (group: GroupConfig): boolean => !isWatched(group, visit(world, hosts, group));
      if ([...this.#refusing.values()].some(hasOpened)) this.#visitAll();
    };
  }

  #listenerOf(process: Process): Listener {
    const known = this.#listeners.get(process);
    if (known?.senses.incarnation === process.incarnation) return known;
    const fresh = { senses: new Senses(this.#world, process), groups: new Map() };
    this.#listeners.set(process, fresh);
    return fresh;
  }

  #onInput(process: Process, input: Input): void {
    this.#listenerOf(process).senses.onInput(input);
    const isDue = this.#world.agenda.nowMs - this.#visitedAtMs >= EVERY_MS.visit;
    if (input.kind === "tick" && isDue) this.#visitAll();
  }

  #visitAll(): void {
    const { agenda, processes } = this.#world;
    const gapMs = agenda.nowMs - this.#visitedAtMs;
    this.#visitedAtMs = agenda.nowMs;
    this.#refusing.clear();
    const running = processes.filter((one) => one.witness?.config != null && !one.paused);
    const rate = Math.min(1, ...running.map(({ clock }) => clock.rate));
    const listeners = running.map((one) => this.#listenerOf(one));
    for (const listener of listeners) {
      const groups = listener.senses.process.witness?.config?.groups.slice(0, GROUPS_MAX) ?? [];
      for (const id of listener.groups.keys())
        if (!groups.some((one) => one.id === id)) listener.groups.delete(id);
      for (const group of groups)
        this.#follow(listener, listeners, group, rate * Math.min(gapMs, 2 * EVERY_MS.visit));
    }
  }

  #follow(listener: Listener, all: readonly Listener[], group: GroupConfig, stepMs: number): void {
    const { senses, groups } = listener;
    const { process } = senses;
    const state = process.witness?.state.groups[group.id];
    if (state === undefined) return;
    const past = groups.get(group.id) ?? new Experience();
    groups.set(group.id, past);
    const seen = visit(this.#world, this.#hosts, group);
    const { site, result } = seen;
    const counted = (ms: number, goesOn: boolean): number => (goesOn ? ms + stepMs : 0);

    if (result === "served" || (state.plan !== null && state.plan.status !== "running"))
      this.#started.add(group.id);
    if (isWatched(group, seen)) this.#refusing.set(group.id, group);
    const isRefused = site !== null && isWatched(group, seen) && !this.#isMisled(senses, group, site);
    past.refusedMs = counted(past.refusedMs, isRefused);
    const isOutage = result !== "served" && this.#started.has(group.id);
    const isAtPrimary =
      site !== null &&
      isOutage &&
      (state.routed?.site ?? site) === site &&
      !this.#mayHaveMoved(senses, state, site);
    const isReported = isAtPrimary && isRefused && hearsAgents(senses, group, site);
    const failure = isAtPrimary ? failureSeen(senses, all, group, site) : "none";
    const isSeen = failure !== "none";
    past.reportedMs = counted(past.reportedMs, isReported);
    past.seenDownMs = counted(past.seenDownMs, isSeen);
    past.knownMs = counted(past.knownMs, isReported || isSeen);
    past.sendableMs = counted(past.sendableMs, past.knownMs > 0 && this.#canSend(process));
    if (failure === "may be loss" && !isReported)
      for (const time of ["seenDownMs", "knownMs", "sendableMs"] as const)
        past[time] = Math.min(past[time], BOUND_MS.detection);
    past.quietMs = result !== "served" ? Math.max(past.quietMs, this.#quietMs(state, seen)) : 0;

    const open = this.#openAgents(process, group, site);
    const isServed =
      site !== null && result === "served" && (open.length > 0 || !this.#hosts.guards(group.id));
    const hasGoodNews = ({ senses: one }: Listener): boolean =>
      isServed && one.hearsAll(group, site) && one.passesSiteChecks(group, site);
    const isDoubted =
      senses.failsClientCheck(group) ||
      (site !== null && isNameHidden(senses, group, site)) ||
      all.filter((one) => !hasGoodNews(one)).length >= majority(process.witness?.config ?? process.config);
    past.goodNewsMs = counted(past.goodNewsMs, hasGoodNews(listener) && !isDoubted);
    past.hasGrounds = !isServed || isDoubted || (past.hasGrounds && past.goodNewsMs < BOUND_MS.word);
    const isCalm = (one: Listener): boolean =>
      site !== null &&
      hasGoodNews(one) &&
      one.senses.hearsOfPrimary(group, site) &&
      !one.senses.failsClientCheck(group) &&
      one.senses.hasLeader;
    const isSettled =
      isServed && state.plan?.status !== "running" && areAllOpen(group, site, open) && !this.#isFailing(site);
    // Until a route step has succeeded, a name that leads to the primary does so by luck.
    const isRouted = state.routed !== null || state.plan?.status !== "failed";
    past.calmMs = counted(past.calmMs, isSettled && isRouted && all.every(isCalm));

    const isDue = past.refusedMs > BOUND_MS.served || past.knownMs > BOUND_MS.word || !past.hasGrounds;
    if (!isDue || this.#world.agenda.nowMs - past.askedAtMs < EVERY_MS.word) return;
    past.askedAtMs = this.#world.agenda.nowMs;
    this.#compare(process, group, state, past, seen);
  }

  #compare(process: Process, group: GroupConfig, state: GroupState, past: Experience, seen: Visit): void {
    const word = wordOf(process, group.id);
    const wrong = (promise: string, what: string): Violation =>
      new Violation(promise, `${process.id} ${what}; it says of ${group.id}: ${JSON.stringify(word)}`);
    const refusal = `that the client fails at ${seen.site} (${seen.result})`;
    if (word?.state === "served" && past.refusedMs > BOUND_MS.served)
      throw wrong(SERVED_IS_TRUE, `has missed for ${Math.round(past.refusedMs)} ms ${refusal}`);
    // When the agents fall silent, the probes need their time to take over.
    const hasEvidence = past.reportedMs > 0 || past.seenDownMs > BOUND_MS.detection;
    const certainMs = Math.max(past.reportedMs, hasEvidence ? past.knownMs - BOUND_MS.detection : 0);
    if (word?.state !== "not_served" && certainMs > BOUND_MS.word + past.quietMs)
      throw wrong(OUTAGE_IS_TOLD, `has known for ${Math.round(past.knownMs)} ms ${refusal}`);
    if (past.sendableMs > BOUND_MS.page + past.quietMs && !this.#paged.has(group.id))
      throw wrong(OUTAGE_IS_TOLD, `has known for ${Math.round(past.knownMs)} ms ${refusal}, but no page`);
    // What the log says is judged at the leader, since a follower's copy may be old.
    const isFromLog = state.notServed !== undefined && !(leads(process) && !this.#hasAnyGrounds(group.id));
    if (word?.state === "not_served" && !past.hasGrounds && !isFromLog)
      throw wrong(OUTAGE_IS_TRUE, "has no grounds to doubt that the client is served");
    const hasWord = group.client !== undefined || group.fence.kind === "agent";
    if (word?.state !== "served" && hasWord && past.calmMs > BOUND_MS.word)
      throw wrong(SERVED_IS_TOLD, `has seen a calm cluster for ${Math.round(past.calmMs)} ms`);
  }

  /** No witness knows which of an agent's two machines the clients reach, so an open copy proves nothing. */
  #openAgents({ witness }: Process, group: GroupConfig, site: SiteId | null): readonly string[] {
    return this.#hosts.all
      .filter((host) => host.site === site && host.admits(group.id))
      .filter(({ agent, id }) => witness?.state.agentHosts?.[agent]?.copies.includes(id) !== true)
      .map(({ agent }) => agent);
  }

  /** A gate stays open for the rest of its lease after its host has failed to renew it, and has said so. */
  #isFailing(site: SiteId): boolean {
    const sinceMs = this.#world.agenda.nowMs - BOUND_MS.served;
    return this.#hosts.all.some((host) => host.site === site && host.failedAtMs > sinceMs);
  }

  /** A report that was held up looks new when it arrives. */
  #isMisled(senses: Senses, group: GroupConfig, site: SiteId): boolean {
    return (
      this.#world.network.isClogged(`site ${site}`, senses.process.id) || isNameHidden(senses, group, site)
    );
  }

  /** Without a leader, a plan that is stuck looks like one that a majority elsewhere has finished. */
  #mayHaveMoved(senses: Senses, { id, plan }: GroupState, site: SiteId): boolean {
    if (plan?.status !== "running" || senses.hasLeader) return false;
    return this.#hosts.open(id).some((other) => other !== site);
  }

  #quietMs({ id, plan, mode, leave, ticket }: GroupState, { site }: Visit): number {
    const isHeld = mode === "hold" && leave === undefined && ticket.unconfirmed !== true;
    const database = this.#hosts.databases(id).find((one) => one.site === site);
    if (isHeld && database !== undefined && !(database.state === "primary" && database.isAnswering))
      return BOUND_MS.heldRestart;
    const restartedMs = this.#world.agenda.nowMs - (this.#restartedAtMs.get(`${id} ${site}`) ?? -Infinity);
    if (restartedMs < EVERY_MS.word) return BOUND_MS.restart;
    const isPlanned = plan === null || (plan.kind !== "failover" && plan.status === "running");
    return isPlanned ? BOUND_MS.plannedMove : 0;
  }

  /** A receiver that has failed is tried again only after a pause. */
  #canSend({ witness }: Process): boolean {
    const { agenda, receivers } = this.#world;
    const outbox = witness?.state.notifications?.outboxes.find(({ receiver }) => receiver === RECEIVER);
    return (
      witness?.config?.notify?.some(({ id }) => id === RECEIVER) === true &&
      agenda.nowMs > receivers.unreliableUntilMs &&
      outbox?.message?.error == null
    );
  }

  #hasAnyGrounds(group: string): boolean {
    return [...this.#listeners.values()].some(({ groups }) => groups.get(group)?.hasGrounds !== false);
  }

  #onEffect(process: Process, effect: Effect): void {
    if ((effect.kind !== "alarm" && effect.kind !== "notify") || effect.receiver.id !== RECEIVER) return;
    const told =
      effect.kind === "alarm"
        ? (effect.alarm.groups ?? []).map(({ group }) => ({ event: effect.alarm.event, group }))
        : effect.message.notices;
    for (const { event, group } of told) {
      if (group === null) continue;
      if (event === "served") this.#paged.delete(group);
      if (event !== "not_served") continue;
      this.#paged.add(group);
      const isNewAlarm = effect.kind === "alarm" && effect.attempt === 1;
      if (isNewAlarm && this.#listenerOf(process).groups.get(group)?.hasGrounds === false)
        throw new Violation(OUTAGE_IS_TRUE, `${process.id} pages about ${group}, whose client is served`);
    }
  }
}

/** The configuration puts what refuses the client in Pointsman's hands. */
function isWatched({ fence, data }: GroupConfig, { result }: Visit): boolean {
  return result === "gate" ? fence.kind === "agent" : result === "database" && data !== undefined;
}

/** The client takes any open host, but other clients of a site that needs all its hosts may reach a shut one. */
function areAllOpen(group: GroupConfig, site: SiteId, open: readonly string[]): boolean {
  return needsOneAgent(group, site) || agentsAt(group, site).every((agent) => open.includes(agent));
}

/** Only the name server knows that the name leads to `site`, as after an update whose answer was lost. */
function isNameHidden(senses: Senses, group: GroupConfig, site: SiteId): boolean {
  const state = senses.process.witness?.state.groups[group.id];
  const expected = state?.routed?.site ?? state?.ticket.site ?? site;
  return expected !== site && !senses.readsName(group);
}

function hearsAgents(senses: Senses, group: GroupConfig, site: SiteId): boolean {
  return agentsAt(group, site).length > 0 && senses.hearsAll(group, site);
}

/**
 * A majority that has a leader fails the same check of the site, and no `client` check contradicts it. A check that
 * has not passed since it was configured shows nothing, because it may be mistyped.
 */
function failureSeen(
  own: Senses,
  all: readonly Listener[],
  group: GroupConfig,
  site: SiteId,
): "none" | "may be loss" | "certain" {
  const joined = all.map(({ senses }) => senses).filter(({ hasLeader }) => hasLeader);
  if (!own.hasLeader || (group.client !== undefined && !joined.every((one) => one.failsClientCheck(group))))
    return "none";
  const needed = majority(own.process.witness?.config ?? own.process.config);
  const unproven = own.process.witness?.state.groups[group.id]?.newChecks ?? [];
  const keys = neededAt(group, site)
    .map(({ id }) => targetKey(group.id, site, id))
    .filter((key) => !unproven.includes(key));
  const hasMajority = (holds: (one: Senses, key: TargetKey) => boolean): boolean =>
    keys.some((key) => joined.filter((one) => one.seesDown(key) && holds(one, key)).length >= needed);
  if (hasMajority((one, key) => !one.maySeeLoss(key) || callsDown(one.process, key))) return "certain";
  return hasMajority(() => true) ? "may be loss" : "none";
}

function callsDown({ id, witness }: Process, target: TargetKey): boolean {
  return witness?.state.witnesses[id]?.observations[target]?.opinion === "down";
}

function wordOf({ witness }: Process, group: string): ClientStatus | undefined {
  const answer = witness?.status({ groups: [group] });
  return answer?.kind === "status" ? answer.status.groups[0]?.clients : undefined;
}
