/**
 * One witness: wires the core's components together behind the two unions in contract.ts. `step` is synchronous and
 * deterministic: the same inputs produce the same effects, byte for byte.
 *
 * Each input is dispatched to its component. Then Raft is drained, its entries are applied, and a leader proposes what
 * is due; this repeats until nothing is left. Invariants: a leader proposes only after applying an entry of its own
 * term, because it then knows everything its predecessors decided. After noticing that it was paused, it proposes only
 * once a quorum has confirmed it again.
 */

import { assert, assertNever } from "../base/assert.js";
import { type LogIndex, logIndex, NO_NODE, type WitnessId } from "../base/ids.js";
import { decodeUtf8 } from "../base/utf8.js";
import { atOnce, type Work } from "../base/work.js";
import { DataWatch, Detector, wasLastDown } from "../health/health.js";
import { type AdminResponse, refuse, type StatusFilter } from "../model/admin.js";
import type { AgentReply, AgentReport } from "../model/agent.js";
import { isClientKey } from "../model/clients.js";
import type { ClusterConfig } from "../model/config.js";
import { configSourceOf } from "../model/config-change.js";
import { FAILSAFE_VERSION } from "../model/failsafe.js";
import type { Hearing } from "../model/failsafe-status.js";
import { lookup, runningPlan } from "../model/group.js";
import type { State } from "../model/state.js";
import { NO_GROUPS } from "../model/status-filter.js";
import type { Message, ReadState } from "../raft/types.js";
import { ClientAlarm } from "./alerts/client-alarm.js";
import { LeaderAlarm } from "./alerts/leader-alarm.js";
import { Notifier } from "./alerts/notifier.js";
import type { Effect, Input } from "./contract.js";
import { AgentFaults } from "./leases/agent-faults.js";
import { AgentProcesses } from "./leases/agent-processes.js";
import { Panels } from "./leases/failsafe-members.js";
import { isVote, LeaderQuiet } from "./leases/leader-quiet.js";
import { Tickets } from "./leases/lease-grantor.js";
import { PowerOff } from "./leases/power-off.js";
import { proposeCompared } from "./leases/rejoin-findings.js";
import { Retirement } from "./leases/retirement.js";
import { SourceRecords } from "./leases/source-records.js";
import { proposeSynced } from "./leases/sync-requests.js";
import { BootstrapDriver } from "./members/bootstrap-driver.js";
import { LeadershipTransfer } from "./members/leadership-transfer.js";
import { isFromLeader, Membership, type Sender } from "./members/membership.js";
import { StorageWatch } from "./members/storage-watch.js";
import type { Present } from "./policy-input.js";
import { type AppliedEntry, type Installed, Replica } from "./replica/replica.js";
import { AgentReports } from "./requests/agent-reports.js";
import { PendingRequests } from "./requests/pending-requests.js";
import { RequestHandler } from "./requests/request-handler.js";
import { ClientStatuses } from "./status/client-status.js";
import { ReadinessNotes } from "./status/readiness-monitor.js";
import { ROLES, statusReport } from "./status/report.js";
import { HoldTimers } from "./switching/hold-timers.js";
import { NewSiteWatch } from "./switching/new-site-watch.js";
import { Conductor } from "./switching/reconciler.js";
import { RecordUpdates } from "./switching/record-updates.js";
import { Generations } from "./takeover/generations.js";
import { RollCall } from "./takeover/reachability-check.js";
import { TakeoverHandler } from "./takeover/takeover.js";
import { BeatRelay } from "./views/beat-relay.js";
import { ClientProbes } from "./views/client-probes.js";
import { PrimaryDiscovery } from "./views/discovery.js";
import { ExtraTicks } from "./views/extra-ticks.js";
import { FirstRefusals } from "./views/first-refusals.js";
import { PreflightSchedule } from "./views/preflights.js";
import { ViewExchange } from "./views/view-exchange.js";
import { Views } from "./views/views.js";
import { WitnessContext, type WitnessOptions } from "./witness-context.js";

/** Maximum rounds of draining and conducting in one step. More would mean that a task does not terminate. */
const ROUNDS_MAX = 100;
/** Bytes of applied log that trigger a snapshot, and entries kept for followers that are slightly behind. */
const LIMITS = { snapshotBytes: 16 * 1024 * 1024, keepEntries: 2000 };
const STARTING = refuse("not_ready", "this witness is still reading its disk; nothing was done, try again");

export class Witness {
  private readonly context: WitnessContext;
  private readonly viewExchange: ViewExchange;
  private readonly requests: PendingRequests;
  private readonly conductor: Conductor;
  private readonly recordUpdates: RecordUpdates;
  private readonly detector: Detector;
  private readonly data: DataWatch;
  private readonly sourceRecords: SourceRecords;
  private readonly discovery: PrimaryDiscovery;
  private readonly firstRefusals: FirstRefusals;
  private readonly beatRelay: BeatRelay;
  private readonly preflights: PreflightSchedule;
  private readonly readinessNotes: ReadinessNotes;
  private readonly tickets: Tickets;
  private readonly agentProcesses: AgentProcesses;
  private readonly agentFaults: AgentFaults;
  private readonly agentReports: AgentReports;
  private readonly retirement: Retirement;
  private readonly leaderQuiet: LeaderQuiet;
  private readonly holdTimers: HoldTimers;
  private readonly panels: Panels;
  private readonly powerOff: PowerOff;
  private readonly bootstrap: BootstrapDriver;
  private readonly leadershipTransfer: LeadershipTransfer;
  private readonly membership: Membership;
  private readonly notifier: Notifier;
  private readonly leaderAlarm: LeaderAlarm;
  private readonly clientProbes: ClientProbes;
  private readonly clientStatuses: ClientStatuses;
  private readonly clientAlarm: ClientAlarm;
  private readonly storageWatch: StorageWatch;
  private readonly rollCall: RollCall;
  private readonly generations: Generations;
  private readonly requestHandler: RequestHandler;
  private tickedAtMonoMs: number | null = null;
  private tickDebtMs = 0;
  private leaderHeardAtMonoMs: number | null = null;
  /** Entries up to here were committed before this incarnation began: they are applied and not published again. */
  private publishedIndex: LogIndex = logIndex(0);
  /**
   * The read with which a quorum must confirm this leader after a stall. Each stall starts a new one, because the
   * answer to an older read may have been sitting in the socket the whole time.
   */
  private confirming: string | null = null;
  private stallCount = 0;
  /**
   * Something changed that a leader may have to act on: time, state, a view, an outcome. Otherwise nothing is
   * evaluated.
   */
  private conductDue = true;
  /** After a leader is asked to stop: the deadline for a successor to take over. */
  private stopByMonoMs = Number.POSITIVE_INFINITY;
  private halted = false;

  constructor(options: WitnessOptions) {
    const context = new WitnessContext(options);
    const { timings } = context;
    this.context = context;
    const views = new Views(2 * timings.viewIntervalMs, (group) => this.conductor.touch(group));
    this.requests = new PendingRequests(context, {
      resendMs: timings.electionMinMs,
      patienceMs: Math.max(5000, 3 * timings.electionMaxMs),
    });
    this.bootstrap = new BootstrapDriver(context);
    this.leadershipTransfer = new LeadershipTransfer(context, this.requests);
    this.membership = new Membership(context, this.leadershipTransfer);
    this.data = new DataWatch(context, (target) => this.detector.failingSinceMs(target));
    this.tickets = new Tickets(context, (group) => this.data.forAgents(group));
    this.sourceRecords = new SourceRecords(context, this.data);
    this.leaderQuiet = new LeaderQuiet(context);
    this.agentProcesses = new AgentProcesses(context, this.tickets);
    this.agentFaults = new AgentFaults(context, this.agentProcesses, this.tickets);
    this.panels = new Panels(context, this.tickets, {
      hasStray: (group) => this.agentFaults.hasStray(group),
      isCopyReporting: (name) => this.agentProcesses.isCopyReporting(name),
    });
    this.retirement = new Retirement(context, this.tickets, this.panels);
    this.holdTimers = new HoldTimers(context);
    this.powerOff = new PowerOff(context, this.panels);
    const extraTicks = new ExtraTicks(context);
    this.detector = new Detector({
      config: options.config,
      witness: options.self,
      seed: options.seed,
      incarnation: options.incarnation,
      // A gap between ticks that is longer than this is this witness's own stall.
      stallMs: Math.max(4 * timings.tickMs, timings.electionMinMs),
      data: this.data,
      onUrgent: (dueMs) => extraTicks.request(dueMs),
    });
    this.conductor = new Conductor(context, {
      views,
      tickets: this.tickets,
      panels: this.panels,
      data: this.data,
      newSite: new NewSiteWatch(context, this.detector, this.tickets),
      bootstrap: this.bootstrap,
      upgrade: this.membership.upgrade,
      leadershipTransfer: this.leadershipTransfer,
    });
    this.recordUpdates = new RecordUpdates(context, this.leadershipTransfer);
    this.firstRefusals = new FirstRefusals(context, this.detector);
    this.beatRelay = new BeatRelay(context, this.detector);
    this.discovery = new PrimaryDiscovery(context, this.detector);
    this.preflights = new PreflightSchedule(context, this.detector);
    this.readinessNotes = new ReadinessNotes(context);
    this.clientProbes = new ClientProbes(context, this.detector);
    this.clientStatuses = new ClientStatuses(context, this.clientProbes, views, this.detector);
    this.clientAlarm = new ClientAlarm(context, this.clientStatuses);
    this.viewExchange = new ViewExchange(
      context,
      this.detector,
      views,
      this.discovery,
      this.preflights,
      this.leadershipTransfer,
      this.clientProbes,
    );
    this.notifier = new Notifier(context);
    this.leaderAlarm = new LeaderAlarm(context);
    this.storageWatch = new StorageWatch(context, (fault) => this.preflights.onDiskFault(fault));
    this.rollCall = new RollCall(context);
    this.generations = new Generations(context, this.bootstrap, () => this.settle(context.raft));
    const { rollCall, generations, detector, preflights, tickets, panels } = this;
    this.agentReports = new AgentReports(context, {
      processes: this.agentProcesses,
      faults: this.agentFaults,
      tickets,
      detector,
      data: this.data,
      leaderAlarm: this.leaderAlarm,
      rollCall,
    });
    const takeover = new TakeoverHandler(context, {
      rollCall,
      generations,
      detector,
      preflights,
      tickets,
      panels,
    });
    this.requestHandler = new RequestHandler(context, {
      requests: this.requests,
      leadershipTransfer: this.leadershipTransfer,
      membership: this.membership,
      knowledge: {
        currentRecords: () => this.conductor.currentRecords().witnesses,
        heard: () => this.viewExchange.heard(),
        hearing: () => this.hearing(),
        takeover: (request) => takeover.answer(request),
        configRefusal: () => this.conductor.configRefusal(),
        status: (filter) => this.status(filter),
        panels: this.panels,
      },
    });
  }

  /** The replicated state as this witness has applied it. Plain data; never mutated, replaced. */
  get state(): State {
    return this.context.state;
  }

  /** The replicated configuration; null before there is one, and before the disk is read. */
  get config(): ClusterConfig | null {
    return this.context.replica?.state.config ?? null;
  }

  /**
   * Time since this witness last led, or heard from a leader; 0 on a leader; null before the first. Unit: ms.
   */
  leaderContactAgeMs(monoMs: number): number | null {
    if (this.context.isLeader) return 0;
    return this.leaderHeardAtMonoMs === null ? null : Math.max(0, monoMs - this.leaderHeardAtMonoMs);
  }

  /** What a report needs besides the state, read without a step. Not before the disk is read. */
  present(): Present {
    const { moment, openWindows } = this.context;
    return { nowMs: moment.nowMs, heard: this.viewExchange.heard(), openWindows, hearing: this.hearing() };
  }

  private hearing(): Hearing {
    const agents = this.detector.failsafesHeard(this.context.monoMs);
    return {
      agents,
      olderWitnesses: this.membership.upgrade.olderThan(FAILSAFE_VERSION),
      live: this.clientStatuses.live(),
      data: Object.fromEntries(this.data.groups.map((group) => [group.id, this.data.statusOf(group)])),
    };
  }

  /**
   * Takes inputs and returns effects, both in order. Raft is drained after all of the inputs, so that several proposals
   * are one write and one message to each peer.
   */
  step(...inputs: readonly Input[]): Effect[] {
    for (const input of inputs) {
      if (this.halted) break;
      if (this.context.replica === null && input.kind !== "restored") this.onEarly(input);
      else this.onInput(input);
    }
    // Most inputs are probes that change no opinion: they leave nothing to do.
    const { replica } = this.context;
    const areProbes = inputs.every(({ kind }) => kind === "probed");
    if (replica !== null && (!areProbes || this.viewExchange.hasChangeToSend)) this.settle(replica);
    const effects = this.context.takeEffects();
    // The leader's own replies, and those that it sends through this witness.
    for (const effect of effects) if (effect.kind === "agent_reply") this.onAgentReply(effect.reply);
    return effects;
  }

  private onAgentReply(reply: AgentReply): void {
    const { groups } = this.state;
    const isMoving = (id: string): boolean => {
      const group = lookup(groups, id);
      return group !== undefined && runningPlan(group) !== null;
    };
    this.detector.onAgentReply(reply, isMoving, this.context.monoMs);
  }

  private onInput(input: Input): void {
    const { context } = this;
    switch (input.kind) {
      case "restored":
        return this.onRestored(input);
      case "tick":
        return this.onTick(input);
      case "message":
        return this.onMessage(input);
      case "persisted": {
        const installed = context.raft.onPersisted(input.write);
        if (installed !== null) this.onInstalled(installed);
        return;
      }
      case "compacted":
        return context.raft.onCompacted(input.base);
      case "disk_checked":
        return this.storageWatch.onChecked(input.fault);
      case "snapshot_sent": {
        const node = context.raft.nodeOf(input.to);
        if (node !== null) context.raft.node.reportSnapshot(node, input.ok);
        return;
      }
      case "probed":
        this.preflights.onProbed(input.target, input.result);
        if (isClientKey(input.target))
          return this.clientProbes.onProbed(input.target, input.probe, input.result);
        this.detector.onProbed(input.target, input.probe, input.result, context.monoMs);
        if (input.result.kind === "definite") this.firstRefusals.send();
        return;
      case "probe_closed":
        return this.detector.askAgain(input.target, context.monoMs);
      case "beat":
        return this.detector.onBeat(input.name, context.monoMs);
      case "looked":
        return this.discovery.onLooked(input.look);
      case "preflighted":
        return this.preflights.onResult(input.result);
      case "actuated":
        this.conductDue = true;
        this.recordUpdates.onActuated(input.key, input.outcome);
        return this.conductor.onActuated(input.key, input.outcome);
      case "powered_off":
        return this.powerOff.onOutcome(input.group, input.outcome);
      case "notified":
        return this.notifier.onNotified(input.result);
      case "alarmed":
        return (input.alarm.groups === undefined ? this.leaderAlarm : this.clientAlarm).onResult(
          input.result,
        );
      case "credentials":
        return this.notifier.onWarnings(input.warnings);
      case "request":
        return this.requestHandler.onRequest(input.id, input.request);
      case "agent_report":
        return this.onAgentReport(null, input.report);
      case "agent_refused":
        return this.detector.onAgentRefused(input.agent, input.why);
      case "abandoned":
        return this.requestHandler.abandon(input.id);
      case "stop":
        return this.onStop();
      default:
        assertNever(input, "input");
    }
  }

  /** Handles an input that arrives before the disk is read. Clients are told to retry; everything else is resent. */
  private onEarly(input: Input): void {
    if (input.kind === "stop") this.halt("stopped");
    if (input.kind === "request") this.context.reply(input.id, STARTING);
  }

  private onRestored(input: Extract<Input, { kind: "restored" }>): void {
    const { context } = this;
    assert(context.replica === null, "restored twice");
    const { self, config, seed, limits } = context.options;
    const { tickMs, heartbeatMs, electionMinMs } = context.timings;
    const ticks = (ms: number): number => Math.max(1, Math.round(ms / tickMs));
    this.publishedIndex = input.hardState.commit;
    context.monoMs = input.monoMs;
    this.tickedAtMonoMs = input.monoMs;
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
    this.bootstrap.begin(input.adopted !== null);
    if (input.snapshot !== null) {
      const { data } = input.snapshot;
      context.clock.onEntry(data.clusterTimeMs, context.monoMs, false);
      if (data.config !== null) this.detector.reconfigure(data.config, context.monoMs);
    }
  }

  /**
   * A leader's snapshot has replaced the state. What was decided in between is published as if it had been applied
   * here, as far as the history reaches.
   */
  private onInstalled({ before, after }: Installed): void {
    const { clock, proposals, monoMs } = this.context;
    clock.onEntry(after.clusterTimeMs, monoMs, false);
    proposals.onApplied(after.appliedIndex);
    // After a takeover, no voter is shared with the former leaders.
    this.leaderQuiet.onLeader();
    this.generations.onInstalled(before, after);
    this.conductDue = true;
    if (after.config !== null) {
      if (after.configHash !== before.configHash) this.onConfigured(after.config, after.configHash);
      else this.detector.reconfigure(after.config, monoMs);
    }
    for (const record of after.history) {
      if (record.index > before.appliedIndex && record.index > this.publishedIndex)
        this.context.publish({ kind: "audit", record });
    }
    for (const { id: group, routed } of Object.values(after.groups)) {
      if (routed !== null && routed.epoch !== lookup(before.groups, group)?.routed?.epoch)
        this.context.publish({ kind: "routed", group, site: routed.site });
    }
  }

  private onTick({ monoMs, awakeMs, wallMs, busy, openWindows }: Extract<Input, { kind: "tick" }>): void {
    const { context } = this;
    const gapMs = this.tickedAtMonoMs === null ? 0 : monoMs - this.tickedAtMonoMs;
    this.tickedAtMonoMs = monoMs;
    context.monoMs = monoMs;
    context.awakeMs = awakeMs;
    context.wallMs = wallMs;
    context.openWindows = openWindows;
    this.conductDue = true;
    this.leaderQuiet.onTick();
    this.detector.followTickets(this.state);
    const { probes, stalled } = this.detector.tick(monoMs, busy);
    for (const probe of probes)
      context.emit({
        kind: "probe",
        ...probe,
        ...(wasLastDown(this.state, probe.target) && { wasDown: true }),
      });
    this.firstRefusals.onTick();
    this.clientProbes.onTick(stalled, busy);
    this.beatRelay.onTick();
    this.discovery.onTick();
    this.preflights.onTick();
    this.viewExchange.onTick();
    this.tickRaft(gapMs, stalled);
    this.storageWatch.onTick();
    this.membership.onTick(stalled);
    this.rollCall.onTick(stalled);
    this.generations.onTick();
    if (stalled) this.onStalled(gapMs);
    // A leader hears itself, unless it was paused and may have been replaced.
    if (context.isLeader && this.confirming === null) this.leaderHeardAtMonoMs = monoMs;
    this.bootstrap.onTick();
    this.requests.onTick();
    this.leadershipTransfer.onTick();
    this.notifier.onTick();
    this.leaderAlarm.onTick(gapMs, this.leaderContactAgeMs(monoMs));
    this.clientStatuses.onTick(this.leaderAlarm.silentMs);
    this.clientAlarm.onTick(this.leaderAlarm);
    if (context.isStopping && (!context.isLeader || monoMs >= this.stopByMonoMs)) this.halt("stopped");
  }

  /** After a stall Raft gets one tick, not a burst of them: the stall is this witness's own, not its peers' silence. */
  private tickRaft(gapMs: number, stalled: boolean): void {
    const { tickMs } = this.context.timings;
    this.tickDebtMs = stalled ? tickMs : this.tickDebtMs + gapMs;
    while (this.tickDebtMs >= tickMs) {
      this.tickDebtMs -= tickMs;
      this.context.raft.tick();
    }
  }

  private onStalled(gapMs: number): void {
    const { context } = this;
    const message = `this witness was paused for ${Math.round(gapMs)} ms: it abstains until it has fresh results`;
    context.warn("stalled", message);
    context.raft.node.voidLease();
    this.agentProcesses.onStalled();
    this.leadershipTransfer.onStalled();
    if (!context.isLeader) return;
    this.confirming = `#confirm ${++this.stallCount}`;
    context.readIndex(this.confirming);
  }

  private onMessage({ from, disk, logVersion = 0, message }: Extract<Input, { kind: "message" }>): void {
    const { context } = this;
    this.membership.upgrade.onHeard(from, disk, logVersion);
    this.rollCall.onAnyMessage(from, disk);
    if (message.kind === "roll_call") return this.rollCall.onCalled(from);
    if (message.kind === "roll_call_answer") return this.rollCall.onAnswer(from, message);
    if (message.kind === "superseded") return this.generations.onSuperseded(from, message.node);
    if (message.kind === "raft")
      return this.onRaft({ from, disk, logVersion }, message.message, message.quietMs);
    if (message.kind === "refused" && message.code === "no_member") this.leaderAlarm.onRemoved();
    if (message.kind === "refused") return this.membership.onRefused(from, message.code, message.message);
    if (message.kind === "muster") return this.bootstrap.onMessage(from, disk, message);
    if (!context.raft.roster.isKnown(context.state, from, disk)) return;
    switch (message.kind) {
      case "view":
      case "view_part":
        if (this.viewExchange.onView(from, message)) this.conductDue = true;
        return;
      case "view_request":
        return this.viewExchange.onRequest(from, message.request);
      case "probe_again":
        for (const target of message.targets) this.detector.askAgain(target, context.monoMs);
        return;
      case "beats":
        return this.detector.onBeatAges(message.ages, context.monoMs);
      case "forward":
        return this.requestHandler.onForward(from, message);
      case "forwarded":
        return this.requests.onForwarded(message.request, from, message.response);
      case "agent_report":
        return this.onAgentReport(from, message.report);
      case "notify":
        return this.notifier.onAsked(from, message.command);
      case "agent_reply":
        return context.emit({ kind: "agent_reply", reply: message.reply });
      case "config_version":
      case "trial":
      case "trial_answer":
        return;
      default:
        assertNever(message, "peer message");
    }
  }

  private onRaft(sender: Sender, message: Message, quietMs = 0): void {
    const { raft, monoMs } = this.context;
    if (!this.membership.admits(sender, message)) return;
    if (raft.renames(message)) this.settle(raft);
    const adopted = raft.onMessage(message);
    if (adopted !== null) this.bootstrap.adopt(adopted);
    if (isVote(message)) this.leaderQuiet.onLeader(quietMs);
    if (!isFromLeader(message)) return;
    this.leaderQuiet.onLeader();
    this.membership.onLeaderHeard();
    if (raft.witnessOf(raft.node.basicStatus.lead) === sender.from) this.leaderHeardAtMonoMs = monoMs;
  }

  /** Has no side effects, so it may be called between steps. */
  status(filter?: StatusFilter): AdminResponse {
    return atOnce(this.statusInPieces(filter));
  }

  /** The status as of the first piece, whatever steps are taken between the others. */
  *statusInPieces(filter?: StatusFilter): Work<AdminResponse> {
    const { context, membership } = this;
    if (context.replica === null) return STARTING;
    const { self, config, configHash: hash } = context.options;
    const status = yield* statusReport({
      self,
      own: { config, hash, refusal: this.conductor.configRefusal() },
      replica: context.raft,
      whyNotVoting: this.bootstrap.whyNotVoting ?? this.generations.whyNotVoting,
      leaderContactAgeMs: this.leaderContactAgeMs(context.monoMs),
      paceOf: (node) => membership.paceOf(node),
      view: context.isLeader ? membership.view() : null,
      agents: this.detector.agentsHeard(context.monoMs),
      nowMs: context.moment.nowMs,
      // Collecting the views walks through every group.
      heard: filter === NO_GROUPS ? [] : this.viewExchange.heard(),
      hearing: filter === NO_GROUPS ? undefined : this.hearing(),
      openWindows: context.openWindows,
      filter,
    });
    return { kind: "status", status };
  }

  private onStop(): void {
    const { context } = this;
    if (context.isStopping || context.replica === null || !context.isLeader) return this.halt("stopped");
    context.isStopping = true;
    this.stopByMonoMs = context.monoMs + context.timings.electionMaxMs;
    if (!this.leadershipTransfer.handOver()) this.halt("stopped; no other witness could take over");
  }

  private halt(reason: string): void {
    this.conductor.end();
    this.recordUpdates.end();
    this.leadershipTransfer.halt();
    this.requestHandler.halt();
    this.halted = true;
    this.context.emit({ kind: "halt", code: 0, reason });
  }

  /** Drains Raft, applies and proposes, until nothing is left to do. */
  private settle(replica: Replica): void {
    const { context } = this;
    for (let round = 0; ; round++) {
      assert(round < ROUNDS_MAX, "a step does not terminate");
      if (context.isLeader) this.leaderQuiet.onLeader();
      const { effects, applied, reads } = replica.drain();
      this.bootstrap.beforeWrites(effects);
      context.emit(...effects.map((effect) => this.leaderQuiet.stamp(effect)));
      // Before the role changes: a leader that an entry removed still knows the outcome of that entry.
      for (const entry of applied) this.requests.onApplied(entry);
      this.onRole(replica);
      for (const entry of applied) this.onApplied(entry);
      this.requestHandler.onApplied();
      this.bootstrap.onApplied();
      for (const read of reads) this.onRead(read);
      if (applied.length > 0) this.requests.answerReads();
      this.tickets.update();
      if (this.viewExchange.update() || applied.length > 0) this.conductDue = true;
      if (this.conductDue && context.isReady && this.confirming === null && !context.isStopping) {
        this.conductDue = false;
        const judged = this.conductor.conduct();
        this.agentProcesses.update();
        this.agentFaults.update();
        this.panels.update();
        proposeCompared(context, this.data);
        this.retirement.update();
        proposeSynced(context, this.data);
        this.sourceRecords.update();
        this.powerOff.update(judged);
        this.holdTimers.update();
        this.recordUpdates.update();
        this.readinessNotes.update(judged);
        this.clientStatuses.propose();
        this.notifier.propose();
        this.membership.upgrade.update();
        this.membership.update();
        this.leadershipTransfer.update(judged);
      }
      this.membership.publishPeers();
      if (!replica.node.hasReady()) return;
    }
  }

  /** A quorum has confirmed this leader. Each component knows the names of its own reads. */
  private onRead(read: ReadState): void {
    const name = decodeUtf8(read.context) ?? "";
    this.tickets.onReadIndex(name, read.index);
    this.requests.onReadIndex(name, read.index);
    if (name !== this.confirming) return;
    // The views from before the stall are still outdated.
    this.confirming = null;
    this.conductDue = true;
    this.conductor.begin();
    this.notifier.begin();
  }

  private onRole(replica: Replica): void {
    const { context } = this;
    const { term, state, lead, lastAnomaly, anomalyCount } = replica.node.basicStatus;
    const leader = lead === NO_NODE ? null : replica.witnessOf(lead);
    const was = context.role;
    if (lastAnomaly !== null) this.storageWatch.onAnomaly(lastAnomaly, anomalyCount);
    if (term === was.term && state === was.state && leader === was.leader) return;
    context.role = { term, state, leader };
    this.detector.onNewLeader();
    const led = was.state === "StateLeader" && (state !== "StateLeader" || term !== was.term);
    if (led) {
      context.clock.onLeadLost();
      this.conductor.end();
      this.tickets.end();
      this.retirement.end();
      this.recordUpdates.end();
      context.proposals.clear();
      this.confirming = null;
      this.leadershipTransfer.end();
      this.requests.onLeadershipLost();
      this.readinessNotes.end();
    }
    if (state === "StateLeader" && (led || was.state !== "StateLeader")) {
      this.requestHandler.begin();
      this.leadershipTransfer.begin();
      this.tickets.begin(this.leaderQuiet.sinceMonoMs);
      this.notifier.begin();
      this.conductor.begin();
    }
    this.leadershipTransfer.onRole();
    if (leader !== null && leader !== was.leader) this.viewExchange.onNewLeader();
    if (state !== was.state || leader !== was.leader)
      context.publish({ kind: "role", term, role: ROLES[state], leader });
  }

  private onApplied(entry: AppliedEntry): void {
    const { context } = this;
    context.proposals.onApplied(entry.index);
    if (entry.envelope === null || entry.applied === null) return;
    const { envelope, applied } = entry;
    const { term } = context.role;
    context.clock.onEntry(envelope.atMs, context.monoMs, context.isLeader && entry.term === term);
    const { command } = envelope;
    this.conductor.onApplied(command, applied.accepted);
    if (!applied.accepted) return;
    if (command.kind === "begin") this.conductor.onBegun(command.key, command.leader, entry.term, term);
    if (command.kind === "configure") {
      // The state's copy shares its unchanged groups with the version before, unless a later one has replaced it.
      const { config } = this.state;
      this.onConfigured(config?.version === command.config.version ? config : command.config, command.hash);
    }
    if (entry.index <= this.publishedIndex) return;
    const hasFailed = command.kind === "finish" && command.outcome.kind !== "done";
    for (const record of applied.records)
      context.publish({ kind: "audit", record, ...(hasFailed ? { failed: true } : {}) });
    if (command.kind === "finish" && command.key.step === "route") {
      const { group, epoch } = command.key;
      const routed = applied.group?.routed;
      if (routed?.epoch === epoch) context.publish({ kind: "routed", group, site: routed.site });
    }
  }

  private onConfigured(config: ClusterConfig, hash: string): void {
    this.detector.reconfigure(config, this.context.monoMs);
    const { config: own, configHash } = this.context.options;
    if (hash === configHash || configSourceOf(this.state) === "cluster") return;
    const remedy =
      own.version === config.version
        ? "two files share one version: raise `version` in the correct one"
        : "put the same file at every witness";
    const message = `the replicated configuration is version ${config.version}, this witness's file is version ${own.version} with different content: ${remedy}`;
    this.context.warn("config_differs", message);
  }

  /** An agent's report, received directly (`from` is null) or relayed by another witness. */
  private onAgentReport(from: WitnessId | null, report: AgentReport): void {
    if (!this.agentReports.onReport(from, report)) return;
    this.conductDue = true;
    this.conductor.onAgentReport();
  }
}
