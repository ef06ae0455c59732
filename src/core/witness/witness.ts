/**
 * One witness: wires the core's components together behind the two unions in contract.ts. `step` is synchronous and
 * deterministic: the same inputs produce the same effects, byte for byte.
 *
 * Each input is dispatched to its component. Then Raft is drained, its entries are applied, and a leader proposes what
 * is due; this repeats until nothing is left.
 */

import { assert, assertNever } from "../base/assert.js";
import { type LogIndex, logIndex, NO_NODE, type WitnessId } from "../base/ids.js";
import { decodeUtf8 } from "../base/utf8.js";
import { atOnce, type Work } from "../base/work.js";
import { type AdminResponse, refuse, type StatusFilter } from "../model/admin.js";
import type { AgentReport } from "../model/agents/agent.js";
import type { LiveStatus } from "../model/agents/failsafe-status.js";
import type { ClusterConfig } from "../model/config.js";
import { configSourceOf } from "../model/config-change.js";
import { lookup } from "../model/group.js";
import type { State } from "../model/state.js";
import { NO_GROUPS } from "../model/status/status-filter.js";
import type { PolicyInput } from "../policy/policy.js";
import type { ReadState } from "../raft/types.js";
import { Alerts } from "./alerts/alerts.js";
import type { Effect, Input, PeerMessage } from "./contract.js";
import { Leader } from "./leader.js";
import { Agents } from "./leases/agents.js";
import { isVote, LeaderQuiet } from "./leases/leader-quiet.js";
import { BootstrapDriver } from "./members/bootstrap-driver.js";
import { LeadershipTransfer } from "./members/leadership-transfer.js";
import { isFromLeader, Membership, type Sender } from "./members/membership.js";
import { StorageWatch } from "./members/storage-watch.js";
import type { Present } from "./policy-input.js";
import { type AppliedEntry, type Installed, Replica } from "./replica/replica.js";
import { PendingRequests } from "./requests/pending-requests.js";
import { RequestHandler } from "./requests/request-handler.js";
import { Freshness } from "./status/freshness.js";
import { ROLES, statusReport } from "./status/report.js";
import { OutageMeter } from "./switching/outage-meter.js";
import { Generations } from "./takeover/generations.js";
import { ReachabilityCheck } from "./takeover/reachability-check.js";
import { TakeoverHandler } from "./takeover/takeover.js";
import { Observer } from "./views/observer.js";
import { WitnessContext, type WitnessOptions } from "./witness-context.js";

/** Maximum rounds of draining and reconciling in one step. More would mean that a task does not terminate. */
const ROUNDS_MAX = 100;
/** Bytes of applied log that trigger a snapshot, and entries kept for followers that are slightly behind. */
const LIMITS = { snapshotBytes: 16 * 1024 * 1024, keepEntries: 2000 };
const STARTING = refuse("not_ready", "this witness is still reading its disk; nothing was done, try again");

export class Witness {
  readonly #context: WitnessContext;
  readonly #observer: Observer;
  readonly #agents: Agents;
  readonly #alerts: Alerts;
  readonly #leader: Leader;
  readonly #leaderQuiet: LeaderQuiet;
  readonly #bootstrap: BootstrapDriver;
  readonly #membership: Membership;
  readonly #leadershipTransfer: LeadershipTransfer;
  readonly #storageWatch: StorageWatch;
  readonly #reachability: ReachabilityCheck;
  readonly #generations: Generations;
  readonly #freshness: Freshness;
  readonly #outages: OutageMeter;
  readonly #requests: PendingRequests;
  readonly #requestHandler: RequestHandler;
  #tickedAtMonoMs: number | null = null;
  #tickDebtMs = 0;
  #leaderHeardAtMonoMs: number | null = null;
  /** Entries up to here were committed before this incarnation began: they are applied and not published again. */
  #publishedIndex: LogIndex = logIndex(0);
  /** After a leader is asked to stop: the deadline for a successor to take over. */
  #stopByMonoMs = Number.POSITIVE_INFINITY;
  #halted = false;

  constructor(options: WitnessOptions) {
    const context = new WitnessContext(options);
    const { timings } = context;
    this.#context = context;
    this.#requests = new PendingRequests(context, {
      resendMs: timings.electionMinMs,
      timeoutMs: Math.max(5000, 3 * timings.electionMaxMs),
    });
    this.#bootstrap = new BootstrapDriver(context);
    this.#leadershipTransfer = new LeadershipTransfer(context);
    this.#membership = new Membership(context, this.#leadershipTransfer);
    this.#observer = new Observer(context, {
      onGroupChanged: (group) => this.#leader.reconciler.touch(group),
      onOutdatedView: (...view) => this.#leadershipTransfer.onOutdatedView(...view),
    });
    const { detector, data, preflights } = this.#observer;
    this.#alerts = new Alerts(context, this.#observer);
    this.#agents = new Agents(context, data, (report, isHeardDirectly) => {
      data.onReport(report);
      this.#observer.waits.changes.onReport(report);
      if (isHeardDirectly) detector.onAgentReport(report, context.monoMs);
      this.#alerts.leaderAlarm.onAgentReport(report);
      this.#alerts.clientStatuses.parts.onReport(report);
      this.#reachability.onAgentReport(report);
    });
    this.#freshness = new Freshness(context);
    this.#outages = new OutageMeter(context, {
      detector,
      failureAges: this.#observer.failureAges,
      freshness: this.#freshness,
      gaps: this.#agents.gaps,
      clientProbes: this.#observer.clientProbes,
    });
    this.#leader = new Leader(context, {
      outages: this.#outages,
      observer: this.#observer,
      agents: this.#agents,
      alerts: this.#alerts,
      bootstrap: this.#bootstrap,
      membership: this.#membership,
      leadershipTransfer: this.#leadershipTransfer,
    });
    this.#leaderQuiet = new LeaderQuiet(context);
    this.#storageWatch = new StorageWatch(context, (fault) => preflights.onDiskFault(fault));
    this.#reachability = new ReachabilityCheck(context);
    this.#generations = new Generations(context, this.#bootstrap, () => this.#settle(context.raft));
    const takeover = new TakeoverHandler(context, {
      reachability: this.#reachability,
      generations: this.#generations,
      detector,
      preflights,
      grantor: this.#agents.grantor,
      failsafeMembers: this.#agents.failsafeMembers,
    });
    this.#requestHandler = new RequestHandler(context, {
      requests: this.#requests,
      leadershipTransfer: this.#leadershipTransfer,
      membership: this.#membership,
      knowledge: {
        currentRecords: () => this.#leader.reconciler.currentRecords().witnesses,
        heard: () => this.#observer.viewExchange.heard(),
        liveStatus: () => this.#liveStatus(),
        takeover: (request) => takeover.answer(request),
        configRefusal: () => this.#leader.reconciler.configRefusal(),
        status: (filter) => this.status(filter),
        failsafeMembers: this.#agents.failsafeMembers,
        newcomers: this.#agents.processes,
      },
    });
  }

  /** The replicated state as this witness has applied it. Each change replaces it; it is never mutated. */
  get state(): State {
    return this.#context.state;
  }

  /** The replicated configuration; null before there is one, and before the disk is read. */
  get config(): ClusterConfig | null {
    return this.#context.replica?.state.config ?? null;
  }

  /** This and the next four members are for the simulator's checkers. */
  get context(): Readonly<
    Pick<WitnessContext, "state" | "role" | "isReady" | "moment" | "replica" | "raft" | "isProposed">
  > {
    return this.#context;
  }

  get probedConfig(): ClusterConfig {
    return this.#observer.detector.config;
  }

  get waitingRequests(): number {
    return this.#requestHandler.waitingCount;
  }

  get groupsWithRouteSlots(): readonly string[] {
    return this.#leader.reconciler.groupsWithRouteSlots;
  }

  watchEvaluations(listener: (input: PolicyInput) => void): void {
    this.#leader.reconciler.onEvaluation = listener;
  }

  /** Time since this witness last led or heard from a leader: 0 on a leader, null if it never has. Unit: ms. */
  leaderContactAgeMs(monoMs: number): number | null {
    if (this.#context.isLeader) return 0;
    return this.#leaderHeardAtMonoMs === null ? null : Math.max(0, monoMs - this.#leaderHeardAtMonoMs);
  }

  hearsServing(agent: string, group: string, monoMs: number): boolean {
    return this.#observer.detector.hearsServing(agent, group, monoMs);
  }

  /** The live facts that a report needs besides the state. May be called between steps, once the disk is read. */
  present(): Present {
    const { moment, openWindows } = this.#context;
    return {
      nowMs: moment.nowMs,
      heard: this.#observer.viewExchange.heard(),
      openWindows,
      liveStatus: this.#liveStatus(),
    };
  }

  #liveStatus(): LiveStatus {
    const { detector, data, failureAges, waits } = this.#observer;
    return {
      agents: detector.failsafesHeard(this.#context.monoMs),
      failingForMs: failureAges.all(),
      waits: waits.of(this.state.config?.groups ?? []),
      live: this.#alerts.clientStatuses.live(),
      data: Object.fromEntries(data.groups.map((group) => [group.id, data.statusOf(group)])),
    };
  }

  /**
   * Takes inputs and returns effects, both in order. Raft is drained after all of the inputs, so that several proposals
   * are one write and one message to each peer.
   */
  step(...inputs: readonly Input[]): Effect[] {
    for (const input of inputs) {
      if (this.#halted) break;
      if (this.#context.replica === null && input.kind !== "restored") this.#onEarly(input);
      else this.#onInput(input);
    }
    // Most inputs are probes that change no opinion: they leave nothing to do.
    const { replica } = this.#context;
    const areProbes = inputs.every(({ kind }) => kind === "probed");
    if (replica !== null && (!areProbes || this.#observer.viewExchange.hasChangeToSend))
      this.#settle(replica);
    const effects = this.#context.takeEffects();
    // Replies to agents are read from the effects, to include the replies that this witness only relays.
    for (const effect of effects)
      if (effect.kind === "agent_reply") this.#observer.onAgentReply(effect.reply);
    return effects;
  }

  #onInput(input: Input): void {
    const context = this.#context;
    switch (input.kind) {
      case "restored":
        return this.#onRestored(input);
      case "tick":
        return this.#onTick(input);
      case "message":
        return this.#onMessage(input);
      case "persisted": {
        const installed = context.raft.onPersisted(input.write);
        if (installed !== null) this.#onInstalled(installed);
        return;
      }
      case "compacted":
        return context.raft.onCompacted(input.base);
      case "disk_checked":
        return this.#storageWatch.onChecked(input.fault);
      case "snapshot_sent": {
        const node = context.raft.nodeOf(input.to);
        if (node !== null) context.raft.node.reportSnapshot(node, input.ok);
        return;
      }
      case "probed":
        return this.#observer.onProbed(input);
      case "probe_closed":
        return this.#observer.detector.askAgain(input.target, context.monoMs);
      case "beat":
        return this.#observer.detector.onBeat(input.name, context.monoMs);
      case "looked":
        return this.#observer.discovery.onDiscovered(input.look);
      case "preflighted":
        return this.#observer.preflights.onResult(input.result);
      case "actuated":
        return this.#leader.onActuated(input.key, input.outcome);
      case "powered_off":
        return this.#agents.powerOff.onOutcome(input.group, input.outcome);
      case "notified":
        return this.#alerts.notifier.onNotified(input.result);
      case "alarmed":
        return this.#alerts.onAlarmed(input.alarm, input.result);
      case "credentials":
        return this.#alerts.notifier.onWarnings(input.warnings);
      case "request":
        return this.#requestHandler.onRequest(input.id, input.request);
      case "agent_report":
        return this.#onAgentReport(null, input.report, input.monoMs);
      case "agent_refused":
        return this.#observer.detector.onAgentRefused(input.agent, input.why);
      case "abandoned":
        return this.#requestHandler.abandon(input.id);
      case "stop":
        return this.#onStop();
      default:
        assertNever(input, "input");
    }
  }

  /** Handles an input that arrives before the disk is read. Clients are told to retry; everything else is resent. */
  #onEarly(input: Input): void {
    if (input.kind === "stop") this.#halt("stopped");
    if (input.kind === "request") this.#context.reply(input.id, STARTING);
  }

  #onRestored(input: Extract<Input, { kind: "restored" }>): void {
    const context = this.#context;
    assert(context.replica === null, "restored twice");
    const { self, config, seed, limits } = context.options;
    const { tickMs, heartbeatMs, electionMinMs } = context.timings;
    const ticks = (ms: number): number => Math.max(1, Math.round(ms / tickMs));
    this.#publishedIndex = input.hardState.commit;
    context.monoMs = input.monoMs;
    this.#tickedAtMonoMs = input.monoMs;
    context.replica = new Replica(
      {
        self,
        document: config.witnesses.map((witness) => witness.id),
        electionTick: Math.max(ticks(heartbeatMs) + 1, ticks(electionMinMs)),
        heartbeatTick: ticks(heartbeatMs),
        seed,
        release: context.release,
        ...(limits ?? LIMITS),
      },
      input,
    );
    this.#bootstrap.begin(input.adopted !== null);
    if (input.snapshot !== null) {
      const { data } = input.snapshot;
      context.clock.onEntry(data.clusterTimeMs, context.monoMs, false);
      if (data.config !== null) this.#observer.detector.reconfigure(data.config, context.monoMs);
    }
  }

  /**
   * A leader's snapshot has replaced the state. What was decided in between is published as if it had been applied
   * here, as far as the history reaches.
   */
  #onInstalled({ before, after }: Installed): void {
    const { clock, proposals, monoMs } = this.#context;
    clock.onEntry(after.clusterTimeMs, monoMs, false);
    proposals.onApplied(after.appliedIndex);
    // After a takeover, no voter is shared with the former leaders.
    this.#leaderQuiet.onLeader();
    this.#generations.onInstalled(before, after);
    this.#leader.onChange();
    if (after.config !== null) {
      if (after.configHash !== before.configHash) this.#onConfigured(after.config, after.configHash);
      else this.#observer.detector.reconfigure(after.config, monoMs);
    }
    for (const record of after.history) {
      if (record.index > before.appliedIndex && record.index > this.#publishedIndex)
        this.#context.publish({ kind: "audit", record });
    }
    for (const { id: group, routed } of Object.values(after.groups)) {
      if (routed !== null && routed.epoch !== lookup(before.groups, group)?.routed?.epoch)
        this.#context.publish({ kind: "routed", group, site: routed.site });
    }
  }

  #onTick({
    monoMs,
    awakeMs,
    wallMs,
    busy,
    isShortOfCpu = false,
    openWindows,
  }: Extract<Input, { kind: "tick" }>): void {
    const context = this.#context;
    const gapMs = this.#tickedAtMonoMs === null ? 0 : monoMs - this.#tickedAtMonoMs;
    this.#tickedAtMonoMs = monoMs;
    context.monoMs = monoMs;
    context.awakeMs = awakeMs;
    context.wallMs = wallMs;
    context.isShortOfCpu = isShortOfCpu;
    context.openWindows = openWindows;
    this.#leader.onChange();
    this.#leaderQuiet.onTick();
    const { stalled } = this.#observer.onTick(busy);
    this.#tickRaft(gapMs, stalled);
    this.#storageWatch.onTick();
    this.#membership.onTick(stalled);
    this.#reachability.onTick(stalled);
    this.#generations.onTick();
    if (stalled) this.#onStalled(gapMs);
    if (this.#leader.isConfirmed) this.#leaderHeardAtMonoMs = monoMs;
    if (context.isLeader) this.#freshness.onLeader(context.state.appliedIndex);
    this.#outages.onTick();
    this.#bootstrap.onTick();
    this.#requests.onTick();
    this.#leadershipTransfer.onTick();
    this.#alerts.onTick(gapMs, this.leaderContactAgeMs(monoMs));
    if (context.isStopping && (!context.isLeader || monoMs >= this.#stopByMonoMs)) this.#halt("stopped");
  }

  /** After a stall Raft gets one tick, not a burst of them: the stall is this witness's own, not its peers' silence. */
  #tickRaft(gapMs: number, stalled: boolean): void {
    const { tickMs } = this.#context.timings;
    this.#tickDebtMs = stalled ? tickMs : this.#tickDebtMs + gapMs;
    while (this.#tickDebtMs >= tickMs) {
      this.#tickDebtMs -= tickMs;
      this.#context.raft.tick();
    }
  }

  #onStalled(gapMs: number): void {
    this.#outages.onStalled();
    const context = this.#context;
    const message = `this witness was paused for ${Math.round(gapMs)} ms: what it sees does not count until it has fresh results`;
    context.warn("stalled", message);
    context.raft.node.voidLease();
    this.#agents.processes.onStalled();
    this.#leadershipTransfer.onStalled();
    this.#leader.onStalled();
  }

  #onMessage({ from, disk, logVersion, message }: Extract<Input, { kind: "message" }>): void {
    const context = this.#context;
    this.#membership.upgrade.onHeard(from, disk, logVersion);
    this.#reachability.onAnyMessage(from, disk);
    if (message.kind === "roll_call") return this.#reachability.onCalled(from);
    if (message.kind === "roll_call_answer") return this.#reachability.onAnswer(from, message);
    if (message.kind === "superseded") return this.#generations.onSuperseded(from, message.node);
    if (!this.#admitsRelease(from, logVersion, message)) return;
    if (message.kind === "raft") return this.#onRaft({ from, disk }, message);
    if (message.kind === "refused" && message.code === "no_member") {
      this.#alerts.leaderAlarm.onRemoved();
      this.#freshness.onRemoved(from, message.message);
    }
    if (message.kind === "refused") return this.#membership.onRefused(from, message.code, message.message);
    if (message.kind === "muster") return this.#bootstrap.onMessage(from, disk, message);
    if (!context.raft.roster.isKnown(context.state, from, disk)) return;
    switch (message.kind) {
      case "view":
      case "view_part":
        if (this.#observer.viewExchange.onView(from, message)) this.#leader.onChange();
        return;
      case "view_request":
        return this.#observer.viewExchange.onRequest(from, message.request);
      case "probe_again":
        for (const target of message.targets) this.#observer.detector.askAgain(target, context.monoMs);
        return;
      case "outage_starts":
        return this.#outages.onStarts(message.starts);
      case "beats":
        return this.#observer.detector.onBeatAges(message.ages, context.monoMs);
      case "forward":
        return this.#requestHandler.onForward(from, message);
      case "forwarded":
        return this.#requests.onForwarded(message.request, from, message.response);
      case "agent_report":
        return this.#onAgentReport(from, message.report);
      case "notify":
        return this.#alerts.notifier.onAsked(from, message.command);
      case "agent_reply":
        return context.emit({ kind: "agent_reply", reply: message.reply });
      case "config_version":
      case "trial":
      case "trial_answer":
      case "members_request":
      case "members_answer":
        return;
      default:
        assertNever(message, "peer message");
    }
  }

  /** A witness that is too old still counts as alive for a takeover, so this comes after the roll call. */
  #admitsRelease(from: WitnessId, logVersion: number, message: PeerMessage): boolean {
    const why = this.#membership.upgrade.refuse(from, logVersion);
    if (why !== null && message.kind === "raft" && isFromLeader(message.message))
      this.#freshness.onRefusedLeader(why);
    return why === null;
  }

  #onRaft(sender: Sender, sent: Extract<PeerMessage, { kind: "raft" }>): void {
    const { message, quietMs = 0, appliedIndex = message.snapshot?.index ?? message.commit } = sent;
    const { raft, monoMs } = this.#context;
    if (!this.#membership.admits(sender, message)) return;
    if (raft.renames(message)) this.#settle(raft);
    const adopted = raft.onMessage(message);
    if (adopted !== null) this.#bootstrap.adopt(adopted);
    if (isVote(message)) this.#leaderQuiet.onLeader(quietMs);
    if (!isFromLeader(message)) return;
    this.#leaderQuiet.onLeader();
    this.#membership.onLeaderHeard();
    if (raft.witnessOf(raft.node.basicStatus.lead) !== sender.from) return;
    this.#leaderHeardAtMonoMs = monoMs;
    this.#freshness.onLeader(appliedIndex);
  }

  /** Has no side effects, so it may be called between steps. */
  status(filter?: StatusFilter): AdminResponse {
    return atOnce(this.statusInPieces(filter));
  }

  /** Builds the status in pieces. It shows the moment of the first piece, even if steps are taken in between. */
  *statusInPieces(filter?: StatusFilter): Work<AdminResponse> {
    const context = this.#context;
    if (context.replica === null) return STARTING;
    const { self, config, configHash: hash } = context.options;
    const status = yield* statusReport({
      self,
      own: { config, hash, refusal: this.#leader.reconciler.configRefusal() },
      replica: context.raft,
      whyNotVoting: this.#bootstrap.whyNotVoting ?? this.#generations.whyNotVoting,
      whyOutdated: this.#generations.whyNotVoting ?? this.#freshness.whyOutdated,
      leaderContactAgeMs: this.leaderContactAgeMs(context.monoMs),
      paceOf: (node) => this.#membership.paceOf(node),
      view: context.isLeader ? this.#membership.view() : null,
      agents: this.#observer.detector.agentsHeard(context.monoMs),
      nowMs: context.moment.nowMs,
      // Collecting the views walks through every group.
      heard: filter === NO_GROUPS ? [] : this.#observer.viewExchange.heard(),
      liveStatus: filter === NO_GROUPS ? undefined : this.#liveStatus(),
      openWindows: context.openWindows,
      filter,
    });
    return { kind: "status", status };
  }

  #onStop(): void {
    const context = this.#context;
    if (context.isStopping || context.replica === null || !context.isLeader) return this.#halt("stopped");
    context.isStopping = true;
    this.#stopByMonoMs = context.monoMs + context.timings.electionMaxMs;
    if (!this.#leadershipTransfer.handOver()) this.#halt("stopped; no other witness could take over");
  }

  #halt(reason: string): void {
    this.#leader.cancelSteps();
    this.#leadershipTransfer.halt();
    this.#requestHandler.halt();
    this.#halted = true;
    this.#context.emit({ kind: "halt", code: 0, reason });
  }

  /** Drains Raft, applies and proposes, until nothing is left to do. */
  #settle(replica: Replica): void {
    const context = this.#context;
    for (let round = 0; ; round++) {
      assert(round < ROUNDS_MAX, "a step does not terminate");
      if (context.isLeader) this.#leaderQuiet.onLeader();
      const { effects, applied, reads } = replica.drain();
      this.#bootstrap.beforeWrites(effects);
      context.emit(...effects.map((effect) => this.#freshness.stamp(this.#leaderQuiet.stamp(effect))));
      // Before the role changes: a leader that an entry removed still knows the outcome of that entry.
      for (const entry of applied) this.#requests.onApplied(entry);
      this.#onRole(replica);
      for (const entry of applied) this.#onApplied(entry);
      this.#requestHandler.onApplied();
      this.#bootstrap.onApplied();
      for (const read of reads) this.#onRead(read);
      if (applied.length > 0) this.#requests.answerReads();
      this.#outages.flush();
      this.#agents.grantor.update();
      if (this.#observer.viewExchange.update() || applied.length > 0) this.#leader.onChange();
      this.#leader.reconcile();
      this.#membership.publishPeers();
      if (!replica.node.hasReady()) return;
    }
  }

  /** A quorum has confirmed this leader. Each component knows the names of its own reads. */
  #onRead(read: ReadState): void {
    const name = decodeUtf8(read.context) ?? "";
    this.#agents.grantor.onReadIndex(name, read.index);
    this.#requests.onReadIndex(name, read.index);
    this.#leader.onReadIndex(name);
  }

  #onRole(replica: Replica): void {
    const context = this.#context;
    const { term, state, lead, lastAnomaly, anomalyCount } = replica.node.basicStatus;
    const leader = lead === NO_NODE ? null : replica.witnessOf(lead);
    const was = context.role;
    if (lastAnomaly !== null) this.#storageWatch.onAnomaly(lastAnomaly, anomalyCount);
    if (term === was.term && state === was.state && leader === was.leader) return;
    context.role = { term, state, leader };
    this.#observer.detector.onNewLeader();
    const led = was.state === "StateLeader" && (state !== "StateLeader" || term !== was.term);
    if (led) {
      this.#leader.end();
      this.#requests.onLeadershipLost();
    }
    if (state === "StateLeader" && (led || was.state !== "StateLeader")) {
      this.#requestHandler.begin();
      this.#leader.begin(this.#leaderQuiet.sinceMonoMs);
    }
    this.#leadershipTransfer.onRole();
    if (leader !== null && leader !== was.leader) this.#observer.viewExchange.onNewLeader();
    if (state !== was.state || leader !== was.leader)
      context.publish({ kind: "role", term, role: ROLES[state], leader });
  }

  #onApplied(entry: AppliedEntry): void {
    const context = this.#context;
    context.proposals.onApplied(entry.index);
    if (entry.envelope === null || entry.applied === null) return;
    const { envelope, applied } = entry;
    const { term } = context.role;
    context.clock.onEntry(envelope.atMs, context.monoMs, context.isLeader && entry.term === term);
    const { command } = envelope;
    this.#leader.reconciler.onApplied(command, applied.accepted);
    if (!applied.accepted) return;
    if (command.kind === "begin")
      this.#leader.reconciler.onBegun(command.key, command.leader, entry.term, term);
    // An earlier leader may have begun its step any time before this witness learnt of it.
    if (command.kind === "begin" && applied.group !== null && entry.term === term)
      this.#outages.onBegun(applied.group);
    if (command.kind === "configure") {
      // The state's copy shares its unchanged groups with the version before, unless a later one has replaced it.
      const { config } = this.state;
      this.#onConfigured(config?.version === command.config.version ? config : command.config, command.hash);
    }
    if (entry.index <= this.#publishedIndex) return;
    const hasFailed = command.kind === "finish" && command.outcome.kind !== "done";
    for (const record of applied.records)
      context.publish({ kind: "audit", record, ...(hasFailed ? { failed: true } : {}) });
    if (command.kind === "finish" && command.key.step === "route") {
      const { group, epoch } = command.key;
      const routed = applied.group?.routed;
      if (routed?.epoch === epoch) context.publish({ kind: "routed", group, site: routed.site });
    }
  }

  #onConfigured(config: ClusterConfig, hash: string): void {
    this.#observer.detector.reconfigure(config, this.#context.monoMs);
    const { config: own, configHash } = this.#context.options;
    if (hash === configHash || configSourceOf(this.state) === "cluster") return;
    const remedy = "if the file is right, put it in force with `pointsman config apply`";
    const message = `the replicated configuration is version ${config.version}, this witness's file is version ${own.version} with different content: ${remedy}`;
    this.#context.warn("config_differs", message);
  }

  /** An agent's report, received directly (`from` is null) or relayed by another witness. */
  #onAgentReport(from: WitnessId | null, report: AgentReport, arrivedAtMonoMs?: number): void {
    const { shutdownOf } = this.#agents.grantor;
    const { reconciler } = this.#leader;
    const stage = shutdownOf(report.agent);
    if (!this.#agents.onReport(from, report, arrivedAtMonoMs)) return;
    this.#leader.onChange();
    reconciler.onAgentReport();
    if (shutdownOf(report.agent) !== stage) for (const { group } of report.groups) reconciler.touch(group);
  }
}
