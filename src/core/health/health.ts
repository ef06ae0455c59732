/**
 * One witness's opinion of every target (`Detector`), and the quorum's verdict on them (verdict.ts).
 *
 * The detector schedules probes, takes their results, and produces the view to send: whole, or group by group. A change
 * should be sent promptly (`takeChanged`), and the view repeated periodically, so that a lost message can delay a
 * change but never hide it. Processing a probe result touches only its own group.
 *
 * Time is an input, in monotonic milliseconds. A gap of more than `stallMs` between two inputs means that this process
 * was paused (swap, SIGSTOP, a frozen virtual machine). It then distrusts itself, not the others: it discards probes in
 * flight, resets runs of silence, and abstains until every target has a fresh result. (Compare Redis Sentinel's TILT,
 * and the self-awareness of Lifeguard, Dadgar et al. 2018.)
 */

import { checkSpecOf } from "../../kinds/checks/specs.js";
import { assert } from "../base/assert.js";
import type { SiteId, WitnessId } from "../base/ids.js";
import { nextFraction, randomState } from "../base/random.js";
import type { AgentHeard } from "../model/admin.js";
import type { AgentGroupReport, AgentReply, AgentReport } from "../model/agents/agent.js";
import type { LiveStatus } from "../model/agents/failsafe-status.js";
import { agentTarget, watchedOf } from "../model/agents/lease.js";
import {
  allTargets,
  answerLimitMs,
  type ClusterConfig,
  findGroup,
  type GroupConfig,
  groupOfTarget,
  isRequiredOfPrimary,
  isSingleProbe,
  type ProbeSpec,
  type TargetConfig,
  type TargetKey,
  targetKey,
} from "../model/config.js";
import { lookup } from "../model/group.js";
import { type BeatAge, beatLimitMs } from "../model/heartbeat.js";
import type {
  Discovery,
  GroupView,
  Observation,
  OwnProbe,
  ProbeResult,
  UnheardSite,
  View,
  ViewHeader,
} from "../model/observation.js";
import { probedUnder } from "../model/primary-checks.js";
import type { State } from "../model/state.js";
import type { HostFault } from "../model/status/readiness.js";
import { AgentWatch } from "./agent-watch.js";
import { ClientWatch } from "./client-watch.js";
import { DataWatch } from "./database/watch.js";
import { HeartbeatWatch } from "./heartbeat-watch.js";
import { HostSilence } from "./host-silence.js";
import { lateDelayMs, overtakesLateProbes } from "./late-answers.js";
import { ProbePace } from "./probe-pace.js";
import { quickSilenceOf } from "./quick-silence.js";
import { SameHostTargets } from "./same-host-targets.js";
import { PathLoss } from "./silence.js";
import { type Path, TargetWatch } from "./target-watch.js";
import { type HeardTimes, unheardSites } from "./unheard.js";
import {
  evaluateAlone,
  evaluateGroup,
  evaluateSite,
  evaluateTarget,
  isUnheard,
  wasLastDown,
} from "./verdict.js";

export type { Lapse } from "./unheard.js";

export {
  ClientWatch,
  DataWatch,
  evaluateGroup,
  evaluateSite,
  evaluateTarget,
  isUnheard,
  lateDelayMs,
  ProbePace,
  wasLastDown,
};

/**
 * How many consecutive silences mark a target down on a path without history, ignoring `fall`. A recently clean path
 * needs as many or one fewer; a lossy one needs more. Used for the published bound on detection time.
 */
export function silencesNeeded(falseAlarm: number): number {
  return UNUSED_PATH.requiredRun(falseAlarm);
}

const UNUSED_PATH: Pick<PathLoss, "requiredRun"> = new PathLoss();

/** The average time that one witness takes to mark a target down that falls silent at a random moment. Unit: ms. */
export function expectedSilenceMs(target: TargetConfig): number {
  const { intervalMs, timeoutMs, fall, falseAlarm } = target;
  if (target.probe.kind === "heartbeat") return beatLimitMs(target) - intervalMs / 2;
  const count = Math.max(fall, silencesNeeded(falseAlarm));
  const quick = quickSilenceOf(target);
  const runMs =
    quick === null
      ? (count - 1) * Math.max(intervalMs, timeoutMs)
      : Math.max(quick.leastMs, timeoutMs + (count - 2) * quick.stepMs);
  return intervalMs / 2 + runMs + timeoutMs + lateDelayMs(target, count);
}

export interface DetectorOptions {
  readonly config: ClusterConfig;
  readonly witness: WitnessId;
  /** Spreads the probes of the targets over their intervals. */
  readonly seed: number;
  /** Distinguishes incarnations of the process; included in each view. */
  readonly incarnation: number;
  /** A longer gap between two inputs is a stall of this witness. */
  readonly stallMs: number;
  /** Its opinions are part of the view. Absent: there are none. */
  readonly data?: Pick<DataWatch, "evaluate" | "observationOf">;
  /** A probe that confirms a failure is due at that time, which may be between two ticks. */
  readonly onUrgent?: (dueMs: number) => void;
}

/** A probe to start now. Its result comes back with the same `probe` number. */
export interface ProbeOrder {
  readonly target: TargetKey;
  readonly probe: number;
  readonly spec: ProbeSpec;
  readonly timeoutMs: number;
  /** How long to keep the connection open, if the target allows it; its end is reported. Absent: close it at once. */
  readonly keepOpenMs?: number;
}

/** A watched target and when to probe it. */
interface Schedule {
  watch: TargetWatch;
  readonly site: SiteId;
  group: GroupConfig;
  /** When many targets are added at once, the time until which this one waits. */
  readonly startsAtMs?: number;
  /** The next regular probe: on a grid of `intervalMs` with a random phase. */
  gridMs: number;
  /** When the next probe is due, whether regular or brought forward. Null before the first tick. */
  dueMs: number | null;
  /** When a sign of a failure last brought a probe forward. */
  askedAgainMs?: number;
  /** When its latest probe was sent. */
  sentMs?: number;
  /** The probes under way, oldest first; several only while a silence is confirmed. */
  running: readonly Running[];
}

interface Running {
  readonly probe: number;
  readonly sentMs: number;
  readonly giveUpMs: number;
  /** It has counted as a silence, and only an answer would be news (late-answers.ts). */
  isCounted?: true;
}

export class Detector {
  readonly #options: DetectorOptions;
  readonly #schedules = new Map<TargetKey, Schedule>();
  readonly #paths = new Map<string, Path>();
  readonly #agents = new AgentWatch({
    onUrgent: (dueMs) => this.#options.onUrgent?.(dueMs),
    isRefusing: (check) => this.#schedules.get(check)?.watch.hasBegunToRefuse === true,
  });
  readonly #heartbeats = new HeartbeatWatch();
  readonly #pace = new ProbePace();
  #config: ClusterConfig;
  /** The schedules, and the position at which the next tick starts: the first one that the last tick left out. */
  #turns: readonly Schedule[] = [];
  #turn = 0;
  #atPrimary: readonly Schedule[] = [];
  #groupsWithAgents: readonly GroupConfig[] = [];
  #nowMs: number | null = null;
  #probe = 0;
  #seq = 0;
  /** The targets without a result since a stall; this witness abstains while there are any. */
  readonly #unprobed = new Set<TargetKey>();
  /** By group: the number of sites that were unheard in its last view, and that a failover may be waiting for. */
  readonly #awaited = new Map<string, number>();
  #changed = false;
  /** The groups whose view may have changed since `takeTouched`. */
  #touched = new Set<string>();
  readonly #refused: TargetKey[] = [];
  #stallSeen = false;
  /** How many targets gave no answer to their last probe. */
  #silentCount = 0;
  /** How many are not probed at all. */
  #idleCount = 0;

  constructor(options: DetectorOptions) {
    this.#options = options;
    this.#config = options.config;
    this.#watchAll(options.config);
  }

  /** The configuration in use. */
  get config(): ClusterConfig {
    return this.#config;
  }

  /** True when an opinion has changed since the last call of `takeChanged`. */
  get changed(): boolean {
    return this.#changed;
  }

  /** Whether an opinion has changed since the last call; the witness then sends its view. */
  takeChanged(): boolean {
    const changed = this.#changed;
    this.#changed = false;
    return changed;
  }

  /** The view of that group may have changed. */
  touch(group: string): void {
    if (findGroup(this.#config, group) !== undefined) this.#touched.add(group);
  }

  /** Every group whose view may have changed since the last call. Agents report all the time, so theirs always may. */
  takeTouched(): ReadonlySet<string> {
    const touched = this.#touched;
    this.#touched = new Set();
    for (const { id } of this.#groupsWithAgents) touched.add(id);
    return touched;
  }

  /**
   * Advances time to `nowMs`. Returns the probes to start, and whether a stall was noticed since the last tick. A probe
   * that falls due while its target has one in flight starts on the tick after that one ends, unless it confirms a
   * silence (quick-silence.ts). `busy`: see `ProbePace.onTick`.
   */
  tick(nowMs: number, busy = 0): { readonly probes: readonly ProbeOrder[]; readonly stalled: boolean } {
    this.#passTo(nowMs);
    const stalled = this.#stallSeen;
    this.#stallSeen = false;
    const probes: ProbeOrder[] = [];
    const allowed = this.#pace.onTick(busy);
    const { length } = this.#turns;
    for (let left = length; left > 0 && probes.length < allowed; left--) {
      const schedule = this.#turns[this.#turn];
      this.#turn = (this.#turn + 1) % length;
      const order = schedule === undefined ? null : this.#startIfDue(schedule, nowMs);
      if (order !== null) probes.push(order);
    }
    this.#evaluateAgents(nowMs);
    this.#evaluateHeartbeats(nowMs);
    return { probes, stalled };
  }

  /** Starts and stops the checks with `required: primary`, each time without a past. Call it before each tick. */
  followTickets({ groups }: Pick<State, "groups">): void {
    this.#idleCount = 0;
    for (const schedule of this.#atPrimary) {
      const { watch, group, site, dueMs, sentMs } = schedule;
      const current = lookup(groups, group.id);
      const epoch = probedUnder(current, site);
      if (epoch === null) this.#idleCount++;
      if (epoch !== watch.epoch) {
        schedule.watch = new TargetWatch(watch.key, watch.config, watch.path, epoch);
        [schedule.running, schedule.dueMs] = [[], null];
        this.#silentCount -= Number(watch.silent);
        this.#onFresh(watch.key);
        this.#touched.add(group.id);
        this.#changed = true;
      } else if (current?.plan?.status === "running" && watch.opinion !== "up" && dueMs !== null) {
        // `verify` may be waiting for it, however long its interval is.
        schedule.dueMs = Math.min(dueMs, (sentMs ?? dueMs) + REVIVAL_MS);
      }
    }
  }

  #evaluateHeartbeats(nowMs: number): void {
    for (const group of this.#heartbeats.evaluate(nowMs)) {
      this.#touched.add(group);
      this.#changed = true;
    }
  }

  /** A target has sent a beat directly to this witness. It counts from the next tick on. */
  onBeat(name: string, nowMs: number): void {
    this.#passTo(nowMs);
    this.#heartbeats.onBeat(name, nowMs);
  }

  /** Another witness reports when it received beats. */
  onBeatAges(ages: readonly BeatAge[], nowMs: number): void {
    this.#passTo(nowMs);
    this.#heartbeats.onAges(ages, nowMs);
  }

  /** See `HeartbeatWatch.takeAges`. */
  takeBeatAges(which: "new" | "all", nowMs: number): readonly BeatAge[] {
    return this.#heartbeats.takeAges(which, nowMs);
  }

  #evaluateAgents(nowMs: number): void {
    if (this.#agents.evaluate(this.#config, nowMs)) this.#changed = true;
    if (this.#options.data?.evaluate()) this.#changed = true;
    if (this.#awaited.size > 0) for (const group of this.#groupsWithAgents) this.#noteHeard(group);
  }

  /** The agents that have reported a failure. The standbys are probed, because a failover waits for their answers. */
  takeFailedAgents(nowMs: number): readonly TargetKey[] {
    const failed = this.#agents.takeFailed(nowMs);
    for (const group of failed.flatMap((target) => findGroup(this.#config, groupOfTarget(target)) ?? []))
      for (const schedule of this.#unheardSchedules(group)) this.#hurry(schedule, nowMs);
    return failed;
  }

  /** The agents that report directly to this witness. */
  agentsHeard(nowMs: number): readonly AgentHeard[] {
    return this.#agents.contacts(nowMs);
  }

  hearsServing(agent: string, group: string, nowMs: number): boolean {
    return this.#agents.hearsServing(agent, group, nowMs);
  }

  /** What they say about the failsafe, by group. */
  failsafesHeard(nowMs: number): LiveStatus["agents"] {
    return this.#agents.failsafes(nowMs);
  }

  /** What the agent found serving the group on its host before its first run there; undefined if nothing. */
  foundByAgent(agent: string, group: string): Pick<AgentGroupReport, "found" | "running"> {
    return this.#agents.claimOf(agent, group) ?? {};
  }

  /** The faults from the agent's preflight check; none while it is silent, since its last report may be outdated. */
  faultsOfAgent(agent: string, group: string, site: SiteId): readonly HostFault[] {
    const faults = this.#agents.claimOf(agent, group)?.faults;
    const refusal = this.#agents.refusals.get(agent);
    if (faults === undefined && refusal === undefined) return [];
    const seen = this.#agents.observationOf(targetKey(group, site, agentTarget(agent)));
    // An agent that reports itself down is not silent, and its faults give the reason.
    if (seen?.opinion === "up" || seen?.evidence.kind === "definite") return faults ?? [];
    // Anybody can be refused under an agent's name, so that matters only while the agent is silent.
    return refusal === undefined || seen?.opinion !== "down"
      ? []
      : [{ code: "agent_refused", message: refusal, blocks: false }];
  }

  /** This witness has refused a connection in the name of a configured agent. `why` includes the remedy. */
  onAgentRefused(agent: string, why: string): void {
    this.#agents.refusals.set(agent, why);
  }

  /** Whether the agent's file lists services for the group; null: it has not reported that group. */
  hasServices(agent: string, group: string): boolean | null {
    const claim = this.#agents.claimOf(agent, group);
    return claim === undefined ? null : claim.running !== undefined;
  }

  /** An agent has reported directly to this witness, not through another one. */
  onAgentReport(report: AgentReport, nowMs: number): void {
    this.#passTo(nowMs);
    this.#agents.onReport(report, nowMs);
    for (const check of this.#agents.crashChecksOf(report.agent)) this.askAgain(check, nowMs);
    this.#evaluateAgents(nowMs);
  }

  /** The leader's reply to an agent passed through this witness. `isMoving`: that group has a running plan. */
  onAgentReply(reply: AgentReply, isMoving: (group: string) => boolean, nowMs: number): void {
    this.#agents.onReply(reply, isMoving, nowMs);
  }

  /** The leader has changed, or there is none. */
  onNewLeader(): void {
    this.#agents.onNewLeader();
  }

  /**
   * A probe ended at `nowMs`. Returns true if an opinion changed. Results of unknown, repeated or abandoned probes, and
   * of those started before a stall, are ignored.
   */
  onProbed(target: TargetKey, probe: number, result: ProbeResult, nowMs: number): boolean {
    const stalled = this.#passTo(nowMs);
    const schedule = this.#schedules.get(target);
    const running = schedule?.running.find((one) => one.probe === probe);
    if (schedule === undefined || running === undefined) return stalled;
    const changed = this.#takeResult(schedule, result, running, nowMs);
    if (result.kind === "definite") this.#confirm(schedule, nowMs);
    // The refusal may confirm a crash that an agent has reported.
    if (result.kind === "definite" && schedule.group.fence.kind === "agent") this.#evaluateAgents(nowMs);
    if (changed && schedule.watch.opinion === "down") this.#probeUnheard(schedule.group, nowMs);
    else if (result.kind === "ok") this.#noteHeard(schedule.group);
    return this.#onFresh(target) || changed;
  }

  /**
   * There is a sign that the target has failed. If it has `confirm`, it is probed at `dueMs`, but only once per
   * interval, so that neither a server that closes every connection nor another witness can cause a flood.
   */
  askAgain(target: TargetKey, nowMs: number, dueMs: number = nowMs): void {
    const schedule = this.#schedules.get(target);
    if (schedule?.dueMs == null) return;
    const { config, opinion, refusals } = schedule.watch;
    if (config.confirmMs === undefined || opinion !== "up" || refusals > 0) return;
    if (nowMs - (schedule.askedAgainMs ?? Number.NEGATIVE_INFINITY) < config.intervalMs) return;
    schedule.askedAgainMs = nowMs;
    this.#hurry(schedule, dueMs);
  }

  /** Probes a target that passes again within `everyMs` of its last probe. One that fails keeps its pace. */
  watchClosely(target: TargetKey, everyMs: number): void {
    const schedule = this.#schedules.get(target);
    const { wellMs, passingSinceMs } = schedule?.watch.times ?? {};
    if (schedule?.dueMs == null || wellMs === undefined || passingSinceMs === undefined) return;
    if (schedule.watch.opinion === "up") schedule.dueMs = Math.min(schedule.dueMs, wellMs + everyMs);
  }

  #hurry(schedule: Schedule, dueMs: number): void {
    schedule.dueMs = Math.min(schedule.dueMs ?? dueMs, dueMs);
    this.#options.onUrgent?.(dueMs);
  }

  /**
   * Whether the target has passed a probe sent at `sinceMs` or later; if not, one is sent soon. Also true if this
   * witness cannot tell: for a heartbeat, a check without a verdict, and a failure that a majority would see by now.
   */
  confirmUp(target: TargetKey, sinceMs: number, nowMs: number): boolean {
    const schedule = this.#schedules.get(target);
    if (schedule?.dueMs == null) return true;
    const { watch, sentMs = Number.NEGATIVE_INFINITY } = schedule;
    const { answeredMs, failingSinceMs } = watch.times;
    if (answeredMs !== null && answeredMs >= sinceMs) return true;
    if (watch.opinion === "unknown" && watch.whyNoVerdict !== null) return true;
    const noticedMs = expectedSilenceMs(watch.config) + (watch.config.confirmMs ?? 0);
    if (nowMs - (failingSinceMs ?? nowMs) > 2 * noticedMs) return true;
    schedule.dueMs = Math.min(schedule.dueMs, sentMs < sinceMs ? nowMs : sentMs + REVIVAL_MS);
    return false;
  }

  /** When the target's probes began to fail; null: they pass. */
  failingSinceMs(target: TargetKey): number | null {
    return this.#schedules.get(target)?.watch.times.failingSinceMs ?? null;
  }

  /** For a probed target, a heartbeat or an agent. */
  timesOf(key: TargetKey): HeardTimes | undefined {
    return (
      this.#schedules.get(key)?.watch.times ?? this.#heartbeats.timesOf(key) ?? this.#agents.timesOf(key)
    );
  }

  /** See `TargetWatch.whyNoVerdict`. */
  whyNoVerdict(target: TargetKey): string | null {
    return this.#schedules.get(target)?.watch.whyNoVerdict ?? null;
  }

  /** See `TargetWatch.isSlow`. */
  isSlow(target: TargetKey): boolean {
    return this.#schedules.get(target)?.watch.isSlow === true;
  }

  /** The required targets with `confirm` that have begun to refuse since the last call. */
  takeRefused(): readonly TargetKey[] {
    return this.#refused.splice(0);
  }

  /** The target has refused. The standbys are probed too, because a failover waits for their answers (unheard.ts). */
  #confirm(schedule: Schedule, nowMs: number): void {
    const { watch, group } = schedule;
    if (watch.config.confirmMs === undefined) return;
    const { confirmAtMs } = watch;
    if (confirmAtMs !== null) this.#hurry(schedule, confirmAtMs);
    if (watch.refusals > 1 || !isRequiredOfPrimary(watch.config)) return;
    this.#refused.push(watch.key);
    const watched = watchedOf(group);
    const failing = watched.find(({ key }) => key === watch.key)?.site;
    // Not at once: a cause that hits both sites needs a moment to show at the second.
    const dueMs = nowMs + this.#options.config.timings.tickMs;
    for (const { key, site } of watched) if (site !== failing) this.askAgain(key, nowMs, dueMs);
  }

  /** True when the opinion changed. */
  #takeResult(schedule: Schedule, result: ProbeResult, running: Running, nowMs: number): boolean {
    const { probe, sentMs, isCounted } = running;
    // An answer makes the results of all earlier probes outdated.
    const isAnswer = result.kind === "ok" || result.kind === "definite";
    schedule.running = schedule.running.filter((one) => (isAnswer ? one.probe > probe : one.probe !== probe));
    return isCounted && !isAnswer ? false : this.#count(schedule, result, sentMs, nowMs);
  }

  /** While the target is silent, its overdue probes count as silences too. */
  #countOverdue(schedule: Schedule, nowMs: number): void {
    const { watch, group } = schedule;
    for (const one of watch.silent && overtakesLateProbes(watch.config) ? schedule.running : []) {
      if (one.isCounted || nowMs - one.sentMs < watch.config.timeoutMs) continue;
      one.isCounted = true;
      const changed = this.#count(schedule, { kind: "ambiguous", text: watch.lastText }, one.sentMs, nowMs);
      if (changed && watch.opinion === "down") this.#probeUnheard(group, nowMs);
    }
  }

  #count(schedule: Schedule, result: ProbeResult, sentMs: number, nowMs: number): boolean {
    this.#touched.add(schedule.group.id);
    const { watch } = schedule;
    const wasSilent = watch.silent;
    const changed = watch.onResult(result, sentMs, nowMs);
    this.#silentCount += Number(watch.silent) - Number(wasSilent);
    if (changed) this.#changed = true;
    return changed;
  }

  /** The header for the next view to send; its sequence number grows with each call. */
  nextHeader(): ViewHeader {
    const { witness, incarnation } = this.#options;
    const abstaining = this.#unprobed.size > 0;
    return { witness, incarnation, seq: ++this.#seq, abstaining, configVersion: this.#config.version };
  }

  /** The whole view, to be sent. `looks`: what else the witness has found out. */
  view(looks: readonly Discovery[] = []): View {
    const groups = this.#config.groups.map(({ id }) => this.viewOf(id, []));
    const observations = groups.flatMap((group) => group.observations);
    return { ...this.nextHeader(), observations, unheard: groups.flatMap(({ unheard }) => unheard), looks };
  }

  /** The view of one configured group, to be sent. */
  viewOf(id: string, looks: readonly Discovery[]): GroupView {
    const group = findGroup(this.#config, id);
    assert(group !== undefined, () => `no group ${id} is watched`);
    const unheard = this.#unheardSince(group, "any failure");
    const awaited = unheard.length === 0 ? 0 : this.#unheardSince(group, "down").length;
    if (awaited > 0) this.#awaited.set(id, awaited);
    else this.#awaited.delete(id);
    const observations = this.#observationsOf(group);
    return { group: id, observations, unheard, looks };
  }

  /** What this witness alone sees of the group's sites. */
  ownProbes({ groups }: Pick<State, "groups">, group: GroupConfig): readonly OwnProbe[] {
    return evaluateAlone(this.#config, group, this.#observationsOf(group), groups[group.id]);
  }

  /** Whether any target of the group is up for this witness. A heartbeat may be hours old, so it does not count. */
  reaches(group: GroupConfig): boolean {
    return watchedOf(group).some(({ key }) => {
      const watch = this.#schedules.get(key)?.watch;
      return (watch ?? this.#agents.observationOf(key))?.opinion === "up" && watch?.silent !== true;
    });
  }

  #observationsOf(group: GroupConfig): readonly Observation[] {
    return watchedOf(group).flatMap(({ key }) => {
      const watch = this.#schedules.get(key)?.watch;
      if (watch === undefined)
        return (
          this.#heartbeats.observationOf(key) ??
          this.#agents.observationOf(key) ??
          this.#options.data?.observationOf(key) ??
          []
        );
      if (this.#unprobed.size > 0) return watch.abstention();
      return watch.observation(this.#ownNetworkHint());
    });
  }

  #unheardSince(group: GroupConfig, since: "any failure" | "down"): readonly UnheardSite[] {
    const timesOf = (key: TargetKey) => this.timesOf(key);
    const isFailing = watchedOf(group).some(({ key }) => timesOf(key)?.failingSinceMs != null);
    return isFailing ? unheardSites({ groups: [group] }, timesOf, since) : [];
  }

  /** Flags a change if a site that was unheard in the last view has answered: a failover may be waiting for that. */
  #noteHeard(group: GroupConfig): void {
    const awaited = this.#awaited.get(group.id);
    if (awaited !== undefined && this.#unheardSince(group, "down").length < awaited) this.#changed = true;
  }

  /** A target of the group is down: probe the other sites soon, however long their intervals are. */
  #probeUnheard(group: GroupConfig, nowMs: number): void {
    for (const schedule of this.#unheardSchedules(group))
      schedule.dueMs = Math.min(schedule.dueMs ?? nowMs, nowMs + this.#phaseOf(schedule, REVIVAL_MS));
  }

  #unheardSchedules(group: GroupConfig): readonly Schedule[] {
    const sites = this.#unheardSince(group, "down").map(({ site }) => site);
    return watchedOf(group).flatMap(({ key, site }) => {
      const schedule = this.#schedules.get(key);
      return schedule?.dueMs == null || !sites.includes(site) ? [] : schedule;
    });
  }

  /** Applies a new configuration: targets with an unchanged probe keep their opinion, and the others start afresh. */
  reconfigure(config: ClusterConfig, nowMs: number): void {
    this.#passTo(nowMs);
    this.#config = config;
    this.#watchAll(config);
    this.#agents.evaluate(config, nowMs);
    this.#heartbeats.configure(config, nowMs);
    this.#evaluateHeartbeats(nowMs);
    this.#changed = true;
  }

  #watchAll(config: ClusterConfig): void {
    const old = new Map(this.#schedules);
    this.#schedules.clear();
    const hosts = new Set<string>();
    let newCount = 0;
    for (const { key, group, site, target } of allTargets(config)) {
      if (target.probe.kind === "heartbeat") continue;
      // Runs of silence that are counted in other steps of time cannot be compared.
      const host = `${hostOf(target.probe, key)} ${quickSilenceOf(target)?.stepMs ?? ""}`;
      hosts.add(host);
      const path = this.#paths.get(host) ?? {
        loss: new PathLoss(),
        neighbours: new SameHostTargets(),
        host: new HostSilence(),
      };
      this.#paths.set(host, path);
      const kept = old.get(key)?.watch.config.atPrimary === target.atPrimary ? old.get(key) : undefined;
      if (kept !== undefined && sameProbe(kept.watch.config.probe, target.probe)) {
        if (kept.watch.config.intervalMs !== target.intervalMs) kept.dueMs = null;
        kept.watch.config = target;
        kept.watch.path = path;
        kept.group = group;
        this.#schedules.set(key, kept);
      } else {
        const watch = new TargetWatch(key, target, path);
        const waitMs = (1000 * Math.floor(newCount++ / NEW_PER_SECOND)) % target.intervalMs;
        const turn = this.#nowMs === null || waitMs === 0 ? {} : { startsAtMs: this.#nowMs + waitMs };
        this.#schedules.set(key, { watch, group, site, ...turn, gridMs: 0, dueMs: null, running: [] });
      }
    }
    for (const host of [...this.#paths.keys()]) if (!hosts.has(host)) this.#paths.delete(host);
    this.#turns = [...this.#schedules.values()];
    this.#turn = 0;
    this.#atPrimary = this.#turns.filter(({ watch }) => watch.config.atPrimary);
    this.#silentCount = this.#turns.filter(({ watch }) => watch.silent).length;
    this.#pace.configure(
      this.#options.config.timings.tickMs,
      this.#turns.map(({ watch }) => watch.config.intervalMs),
    );
    this.#groupsWithAgents = config.groups.filter(({ fence }) => fence.kind === "agent");
    this.#awaited.clear();
    if (this.#unprobed.size > 0) this.#awaitFreshResults();
    this.#touchAll();
  }

  #awaitFreshResults(): void {
    this.#unprobed.clear();
    for (const schedule of this.#turns)
      if (!schedule.watch.fresh && !this.#waitsForTurn(schedule)) this.#unprobed.add(schedule.watch.key);
  }

  #waitsForTurn({ startsAtMs, watch }: Schedule): boolean {
    if (watch.epoch === null) return true;
    return startsAtMs !== undefined && (this.#nowMs ?? 0) < startsAtMs;
  }

  #touchAll(): void {
    this.#touched = new Set(this.#config.groups.map(({ id }) => id));
  }

  /** Moves the clock. True when the gap was a stall and opinions changed with it. */
  #passTo(nowMs: number): boolean {
    if (this.#nowMs === null) this.#heartbeats.configure(this.#config, nowMs);
    const gapMs = this.#nowMs === null ? 0 : nowMs - this.#nowMs;
    this.#nowMs = nowMs;
    if (gapMs <= this.#options.stallMs) return false;
    this.#stallSeen = true;
    this.#agents.restart(nowMs);
    this.#heartbeats.onStall(gapMs, nowMs);
    this.#heartbeats.evaluate(nowMs);
    for (const schedule of this.#schedules.values()) {
      if (this.#waitsForTurn(schedule)) continue;
      schedule.running = [];
      schedule.watch.onStall(gapMs);
      // Probe now even if the interval is an hour, or this witness would have no opinion until then.
      if (schedule.dueMs !== null)
        schedule.dueMs = Math.min(schedule.dueMs, nowMs + this.#phaseOf(schedule, REVIVAL_MS));
    }
    for (const path of this.#paths.values()) path.host.forget();
    this.#silentCount = 0;
    this.#awaitFreshResults();
    this.#touchAll();
    this.#changed = true;
    return true;
  }

  /** A fixed offset within `withinMs` for each target, so that they are not all probed at once. */
  #phaseOf({ watch }: Schedule, withinMs: number): number {
    return nextFraction(randomState(this.#options.seed, `probe phase of ${watch.key}`)) * withinMs;
  }

  #startIfDue(schedule: Schedule, nowMs: number): ProbeOrder | null {
    const { watch } = schedule;
    const { intervalMs, confirmMs, probe: spec } = watch.config;
    const timeoutMs = answerLimitMs(watch.config);
    if (schedule.dueMs === null) {
      if (this.#waitsForTurn(schedule)) return null;
      // Probe now even if the interval is an hour, or a restarted witness would have no opinion until then.
      schedule.dueMs = nowMs + this.#phaseOf(schedule, Math.min(intervalMs, REVIVAL_MS));
      schedule.gridMs = nowMs + this.#phaseOf(schedule, intervalMs);
    }
    const oldest = schedule.running[0];
    if (oldest !== undefined && nowMs >= oldest.giveUpMs) {
      // The driver must return a result within the timeout; a missing result says nothing about the target.
      const { sentMs } = oldest;
      const text = `the probe gave no result within ${Math.round(nowMs - sentMs)} ms, though its timeout is ${timeoutMs} ms`;
      this.#takeResult(schedule, { kind: "failed", text }, oldest, nowMs);
      this.#onFresh(watch.key);
    }
    this.#countOverdue(schedule, nowMs);
    if ((nowMs < schedule.dueMs || isHeldUp(schedule, nowMs)) && !watch.isDueInRun(nowMs)) return null;
    if (watch.silent) watch.onSentInRun(nowMs);
    // Return to the grid: late ticks cause neither drift nor a burst of catch-up probes.
    schedule.gridMs += intervalMs * (Math.floor((nowMs - schedule.gridMs) / intervalMs) + 1);
    schedule.dueMs = schedule.gridMs;
    if (watch.isNew)
      schedule.dueMs = Math.min(schedule.dueMs, nowMs + Math.max(REVIVAL_MS, watch.config.timeoutMs));
    this.#probe++;
    schedule.sentMs = nowMs;
    const giveUpMs = nowMs + 2 * timeoutMs + GIVE_UP_MS;
    schedule.running = [...schedule.running, { probe: this.#probe, sentMs: nowMs, giveUpMs }];
    const order = { target: watch.key, probe: this.#probe, spec, timeoutMs };
    return confirmMs === undefined ? order : { ...order, keepOpenMs: intervalMs + watch.config.timeoutMs };
  }

  /** The target has a fresh result. Returns true if that ends the abstention. */
  #onFresh(target: TargetKey): boolean {
    if (!this.#unprobed.delete(target) || this.#unprobed.size > 0) return false;
    this.#changed = true;
    this.#touchAll();
    return true;
  }

  /**
   * If all hosts are silent, this witness's network is the likely cause. The quorum decides, but operators should know.
   */
  #ownNetworkHint(): string {
    if (this.#paths.size < 2 || this.#silentCount < this.#turns.length - this.#idleCount) return "";
    return "; no target answers this witness, so its own network may be the cause";
  }
}

/** The longest wait for a target's probe after a start, a stall, or a failure elsewhere. Unit: ms. */
const REVIVAL_MS = 1000;
/**
 * The number of newly configured targets that start per second, in configuration order and within their interval. Each
 * first result is sent and written to the log: thousands at once would cost the cluster its leader.
 */
const NEW_PER_SECOND = 100;
/** How long to wait for a probe's result, on top of twice its timeout, before giving up on the driver. */
const GIVE_UP_MS = 5000;

/** Whether the next probe waits for those under way. One may overtake a late one, which may just have been lost. */
function isHeldUp({ watch: { config }, running }: Schedule, nowMs: number): boolean {
  const [first, second] = running.filter(({ isCounted }) => !isCounted);
  if (first === undefined) return false;
  return second !== undefined || !overtakesLateProbes(config) || nowMs - first.sentMs < config.timeoutMs;
}

/** What a path leads to: the host of the probe. Commands, monitors and combined checks have no single one. */
function hostOf(spec: ProbeSpec, key: TargetKey): string {
  return (isSingleProbe(spec) ? checkSpecOf(spec).host?.(spec) : undefined) ?? `own path of ${key}`;
}

function sameProbe(a: ProbeSpec, b: ProbeSpec): boolean {
  return a === b || JSON.stringify(a) === JSON.stringify(b);
}
