/**
 * The agent's core, which holds one host's leases. Like the witness's, its `step` is synchronous and deterministic.
 *
 * It reports to every witness what it holds and wants, and follows the leader's replies: it requests leases (gate.ts),
 * also from the agents of other sites (promise-exchange.ts), runs the hooks that plans wait for (orders.ts), and
 * releases. Safety does not depend on its speed: its leases expire in the kernel, whatever happens to this process.
 * docs/internals/protocol.md has the proof.
 *
 * Invariants: an epoch is on disk before anything is requested or done under it; nothing from a lower epoch is obeyed,
 * even after a restart; after a start, every gate is adopted, bypassed or closed before any lease is requested.
 */

import { assert, assertNever } from "../base/assert.js";
import { type Epoch, epoch, type LogIndex, logIndex, type SiteId } from "../base/ids.js";
import type {
  AgentGroupReply,
  AgentGroupReport,
  AgentReply,
  AgentReport,
  Order,
} from "../model/agents/agent.js";
import { AgentPace } from "../model/agents/agent-pace.js";
import { LEASE_DEFAULTS, type LeaseTerms } from "../model/agents/lease.js";
import type { LeaveOrder } from "../model/agents/leave.js";
import type { ServiceChange } from "../model/agents/service-change.js";
import { lookup } from "../model/group.js";
import { cutFaultText, FAULTS_MAX, type HostFault, worstHostFaults } from "../model/status/readiness.js";
import { AgentContext } from "./agent-context.js";
import { FIRST_WORD_MS, isBeforeTicket, isBypassedAfter, isUndecided, withBypass } from "./bypass.js";
import type { AgentEffect, AgentInput, GroupMemory, Memory } from "./contract.js";
import { Database } from "./database/database.js";
import { Drain } from "./drain.js";
import { Gaps } from "./gaps.js";
import { Gate } from "./gate.js";
import {
  forHandover,
  fromHandover,
  type HandoverState,
  type PromisesHandover,
  type SavedReply,
} from "./handover-state.js";
import { Leaving } from "./leaving.js";
import { Orders } from "./orders.js";
import { type FailsafeGroup, PromiseExchange } from "./promise-exchange.js";
import { Promises } from "./promises.js";
import { serviceClaim } from "./service-claim.js";
import { Services } from "./services.js";
import { Shutdown } from "./shutdown.js";
import { Watches, type WatchRule } from "./watches.js";

export interface AgentCoreOptions {
  /** Its name in the configuration. */
  readonly agent: string;
  /** The site of its host. */
  readonly site: SiteId;
  /** A random number that identifies this run of the process. */
  readonly incarnation: number;
  /** Names the running kernel that holds its gates; absent: unknown. */
  readonly host?: string;
  /** The groups for which it can hold a lease. */
  readonly groups: readonly string[];
  /** Where it listens for other agents, as host:port; absent: nowhere. */
  readonly address?: string;
  /** By group: a description of what was serving it on this host when the process started. */
  readonly found?: Readonly<Record<string, string>>;
  /** By group: the processes that it needs here. Absent: none. */
  readonly watches?: Readonly<Record<string, readonly WatchRule[]>>;
  /** By group, for those that have services here: the longest that they take to stop. Unit: ms. */
  readonly services?: Readonly<Record<string, number>>;
}

/** A group whose ticket this host may hold. */
interface HeldGroup extends FailsafeGroup {
  readonly gaps: Gaps;
  readonly drain: Drain;
  readonly orders: Orders;
  readonly watches: Watches;
  readonly services: Services | undefined;
  readonly database: Database | undefined;
  memory: GroupMemory;
  /** The part of `memory` that is on disk. */
  durable: GroupMemory;
  /** The witnesses' state is older than what this host has seen; a warning was issued. */
  isRefusing: boolean;
  /** The configuration lists this agent at a site other than its own; a warning was issued. */
  isMisplaced: boolean;
  /** The cluster is being founded to observe the group, and has not yet said so itself. */
  awaitsConsent: boolean;
  /** The leader's last reply, kept for a successor; null: none yet. */
  reply: SavedReply | null;
  /** What the leader last ordered; obeyed when the highest epoch is on disk. */
  ordered: readonly Order[];
  /** An epoch that this host served under and that has ended: `demote` runs once the gate is closed. */
  ended: Epoch | null;
  /** What the last preflight check found. */
  faults: readonly HostFault[];
  unitChange: ServiceChange | null;
}

type Restored = Extract<AgentInput, { kind: "restored" }>;

const NONE: Epoch = epoch(0);
const NOTHING: GroupMemory = { seen: NONE, own: NONE };
/** After a longer suspend the gates are closed, because this host cannot know what happened meanwhile. */
const SUSPEND_MAX_MS = 50;
/** How long a stop waits for the gates to close; after that they are left to expire. */
const STOP_TIMEOUT_MS = 3_000;
/** An overdue renewal is repeated this many times as often as reports are, to catch a link or a peer that returns. */
const OVERDUE_REPEATS = 4;

export class Agent {
  readonly #options: AgentCoreOptions;
  readonly #context = new AgentContext();
  readonly #pace = new AgentPace();
  readonly #leaving = new Leaving(this.#context);
  readonly #shutdown: Shutdown;
  #groups: readonly HeldGroup[] = [];
  /** The groups that are leaving. They keep their epochs, and their part in another site's failsafe. */
  #departed: readonly HeldGroup[] = [];
  #exchange: PromiseExchange;
  #terms: LeaseTerms = LEASE_DEFAULTS.wan;
  #found: Readonly<Record<string, string>>;
  #monoMs = 0;
  #startedAtMonoMs = 0;
  #asleepMs: number | null = null;
  #seq = 0;
  #writes = 0;
  /** What each write under way will have made durable. */
  readonly #writing = new Map<number, Memory>();
  /** The highest log index seen in a reply. */
  #heardIndex: LogIndex = logIndex(0);
  #repliedAtMonoMs = Number.NEGATIVE_INFINITY;
  #reportedAtMonoMs = Number.NEGATIVE_INFINITY;
  #stoppingUntilMonoMs: number | null = null;
  /** The time at which a handover stops waiting for its last renewal; null: none was asked for. */
  #handingOverUntilMonoMs: number | null = null;
  #isHalted = false;

  constructor(options: AgentCoreOptions) {
    this.#options = options;
    this.#found = options.found ?? {};
    this.#shutdown = new Shutdown(options.site, this.#context);
    this.#exchange = new PromiseExchange(options, this.#context, [], 0);
  }

  #heldGroup(id: string, restored: Restored, note?: PromisesHandover): HeldGroup {
    const { site, incarnation } = this.#options;
    const memory = lookup(restored.memory, id) ?? NOTHING;
    const untilMonoMs = lookup(restored.deadlines ?? {}, id) ?? this.#monoMs;
    const writableUntil = lookup(restored.databases ?? {}, id);
    const database =
      writableUntil === undefined
        ? undefined
        : new Database({ group: id, site, incarnation }, writableUntil, this.#context);
    const orders = new Orders(id, this.#context, () => database?.hookFacts(this.#monoMs));
    const gate = new Gate(id, memory.own, this.#context, () => database?.blocksClients === true);
    const nothing = {
      isRefusing: false,
      isMisplaced: false,
      awaitsConsent: restored.observed?.includes(id) === true,
      reply: null,
      ordered: [],
      ended: null,
      faults: [],
      unitChange: null,
    };
    const watches = new Watches(lookup(this.#options.watches ?? {}, id) ?? []);
    // The incarnation is random, so it also serves as a new token.
    const promises = new Promises(id, this.#options.incarnation, this.#monoMs, note);
    const needMs = lookup(this.#options.services ?? {}, id);
    const before = { untilMonoMs, wasBypassed: memory.ungated === true };
    const services = needMs === undefined ? undefined : new Services(id, needMs, before, this.#context);
    const gaps = new Gaps(gate, incarnation, this.#context);
    return {
      id,
      gate,
      gaps,
      promises,
      drain: new Drain(id, this.#context),
      orders,
      watches,
      services,
      database,
      memory,
      durable: memory,
      ...nothing,
    };
  }

  /** Processes one input and returns the effects to perform, in order. */
  step(input: AgentInput): AgentEffect[] {
    if (this.#isHalted) return [];
    this.#onInput(input);
    this.#advance();
    return this.#context.takeEffects();
  }

  #onInput(input: AgentInput): void {
    const monoMs = this.#monoMs;
    switch (input.kind) {
      case "restored":
        return this.#onRestored(input);
      case "tick":
        this.#context.clock.onTick(input);
        return this.#onTick(input.monoMs, input.asleepMs);
      case "reply":
        return this.#onReply(input.reply);
      case "message":
        if (this.#stoppingUntilMonoMs === null)
          this.#exchange.onMessage(input.message, input.isDirect, this.#heardIndex, monoMs);
        return;
      case "prompted":
        for (const { id, watches } of this.#groups) watches.onLooked(lookup(input.running ?? {}, id) ?? []);
        this.#context.isReportDue = true;
        return;
      case "reconnected":
        this.#context.isReportDue = true;
        return;
      case "performed":
        for (const { gate } of this.#groups) gate.onPerformed(input.op, input.failure, monoMs);
        for (const { services } of this.#groups) services?.onPerformed(input.op, input.failure, monoMs);
        return this.#leaving.onPerformed(input.op, input.failure, monoMs);
      case "persisted":
        return this.#onPersisted(input.write);
      case "hooked":
        for (const { drain } of this.#groups) drain.onEnded(input.run, input.outcome);
        for (const { orders } of this.#groups)
          if (orders.onHooked(input.run, input.outcome)) this.#context.isReportDue = true;
        return;
      case "data_read":
        return this.#databaseOf(input.group)?.onRead(input.facts, monoMs);
      case "data_done":
        for (const { database } of [...this.#groups, ...this.#departed])
          database?.onDone(input.run, input.outcome, input.facts, monoMs);
        return;
      case "found":
        this.#found = input.found;
        return;
      case "checked":
        return this.#onChecked(input.group, input.faults);
      case "watched":
        return this.#groups
          .find(({ id }) => id === input.group)
          ?.watches.onWatched(input.watch, input.absent, monoMs, input.change);
      case "service":
        for (const group of this.#groups) if (group.id === input.group) group.unitChange = input.change;
        this.#context.isReportDue = true;
        return;
      case "shutdown":
        return this.#shutdown.begin(this.#seq + 1, monoMs);
      case "stop":
        this.#stoppingUntilMonoMs ??= monoMs + STOP_TIMEOUT_MS;
        return this.#closeAll("the agent was asked to stop");
      case "hand_over":
        if (this.#handingOverUntilMonoMs === null) for (const { gate } of this.#groups) gate.renewNow();
        this.#handingOverUntilMonoMs ??= monoMs + this.#terms.renewEveryMs;
        return;
      default:
        assertNever(input, "agent input");
    }
  }

  #databaseOf(group: string): Database | undefined {
    const isIt = ({ id }: HeldGroup): boolean => id === group;
    return (this.#groups.find(isIt) ?? this.#departed.find(isIt))?.database;
  }

  /** Adopts the open gates, closes all others, and continues from the predecessor's handover state. */
  #onRestored(restored: Restored): void {
    const { monoMs, openGates = {}, note } = restored;
    assert(this.#groups.length === 0, "restored twice");
    this.#monoMs = monoMs;
    this.#startedAtMonoMs = monoMs;
    this.#heardIndex = note?.heardIndex ?? this.#heardIndex;
    this.#terms = note?.terms ?? this.#terms;
    this.#context.clock.nowMs = note?.clockMs ?? 0;
    const noted = new Map(note?.groups.map((one) => [one.group, one]));
    const all = this.#options.groups.map((id) => this.#heldGroup(id, restored, noted.get(id)?.promises));
    this.#exchange = new PromiseExchange(this.#options, this.#context, all, monoMs);
    const left = restored.left ?? [];
    this.#leaving.restore(left);
    this.#groups = all.filter(({ id }) => !this.#leaving.has(id));
    this.#departed = all.filter(({ id }) => this.#leaving.has(id));
    for (const { group, role, isDone, baseline } of left)
      if (role === "primary" && !isDone) this.#databaseOf(group)?.beginLeave(monoMs, baseline);
    for (const group of this.#groups) {
      const opening = lookup(openGates, group.id);
      const { own } = group.memory;
      if (restored.bypassed?.includes(group.id)) group.gate.bypass();
      else if (opening === undefined || own === NONE)
        group.gate.close("a new incarnation of the agent begins");
      else group.gate.adopt(opening, own, monoMs);
      if (opening === undefined && own !== NONE && !group.gate.isBypassed) group.gaps.startShut(own);
      const { reply = null, gaps } = noted.get(group.id) ?? {};
      if (gaps !== undefined) group.gaps.inherit(gaps);
      if (reply !== null) this.#onGroupReply(group, this.#placed(group, fromHandover(reply)));
    }
  }

  #onTick(monoMs: number, asleepMs: number): void {
    const suspendedMs = asleepMs - (this.#asleepMs ?? asleepMs);
    this.#asleepMs = asleepMs;
    this.#monoMs = monoMs;
    for (const { services } of this.#groups) services?.onTick(monoMs, suspendedMs > SUSPEND_MAX_MS);
    for (const { drain } of this.#groups) drain.onTick(monoMs);
    if (suspendedMs <= SUSPEND_MAX_MS) return;
    for (const { gaps } of this.#groups) gaps.onSlept();
    this.#closeAll(`the machine slept for ${Math.round(suspendedMs)} ms`);
  }

  #onChecked(id: string, faults: readonly HostFault[]): void {
    const group = this.#groups.find((one) => one.id === id);
    if (group === undefined) return;
    const more =
      faults.length > FAULTS_MAX ? ` (one of ${faults.length} faults: see \`pointsman agent check\`)` : "";
    group.faults = worstHostFaults(faults).map((fault, at) => ({
      ...fault,
      message: cutFaultText(fault.message + (at === 0 ? more : "")),
    }));
  }

  #closeAll(reason: string): void {
    for (const { gate } of this.#groups) gate.dropLeases(reason);
  }

  /** A reply to another incarnation, or from an older state than the last one, is dropped. */
  #onReply(reply: AgentReply): void {
    const { agent, incarnation } = this.#options;
    if (reply.agent !== agent || reply.incarnation !== incarnation || reply.index < this.#heardIndex) return;
    this.#heardIndex = reply.index;
    this.#repliedAtMonoMs = this.#monoMs;
    this.#terms = reply.terms;
    if (this.#stoppingUntilMonoMs !== null) return;
    const replies = new Map(reply.groups.map((each) => [each.group, each]));
    for (const group of this.#groups) {
      const groupReply = replies.get(group.id);
      if (groupReply !== undefined) this.#onGroupReply(group, this.#placed(group, groupReply));
    }
    for (const { id, promises, database } of this.#departed) {
      const groupReply = replies.get(id);
      if (groupReply === undefined) continue;
      promises.onReply(groupReply, this.#monoMs);
      database?.onReply(groupReply, this.#monoMs);
    }
    this.#exchange.onReplies(reply.groups, this.#monoMs);
    this.#leaving.onReplies(reply.groups);
    this.#shutdown.onReply(reply, this.#monoMs);
  }

  /**
   * A new configuration may assign this agent to another site although its host has not moved, and the witnesses check
   * its site only when it connects. This host never holds another site's ticket.
   */
  #placed(group: HeldGroup, reply: AgentGroupReply): AgentGroupReply {
    const { agent, site } = this.#options;
    const isMisplaced = reply.held !== null && reply.primary !== site;
    if (isMisplaced && !group.isMisplaced) {
      const message = `the configuration lists ${agent} at site ${reply.primary} for ${group.id}, and its own file says ${site}: this host does not serve the group until one of the two is corrected`;
      this.#context.warn("wrong_site", message);
    }
    group.isMisplaced = isMisplaced;
    return isMisplaced ? { ...reply, held: null, orders: [] } : reply;
  }

  #onGroupReply(group: HeldGroup, reply: AgentGroupReply): void {
    const {
      renewed: _,
      recordedGaps: _recorded,
      leave: _leave,
      isMoving: _isMoving,
      requestsMs,
      orders,
      ...kept
    } = reply;
    group.gaps.onReply(reply);
    group.reply = kept;
    group.database?.onReply(kept, this.#monoMs);
    if (group.promises.onReply(reply, this.#monoMs)) this.#context.isReportDue = true;
    const { gate } = group;
    group.awaitsConsent &&= gate.isBypassed && isUndecided(reply);
    const isBypassed =
      group.awaitsConsent || isBypassedAfter(reply, this.#options.site, group.memory, gate.isBypassed);
    if (isBypassed && !gate.isBypassed) gate.bypass();
    if (gate.isBypassed && !isBypassed) gate.close("the cluster manages the group");
    if (isBypassed && !group.awaitsConsent && group.memory.ungated !== true)
      this.#context.publish({ kind: "bypassed", group: group.id });
    const { seen, own } = group.memory;
    const isPast = reply.held !== null && reply.held < seen;
    if (isPast !== group.isRefusing) this.#refuse(group, isPast ? reply.held : null);
    // Persist early, so that the write is done when the grant arrives. The ticket's holder gets no such notice.
    const coming = reply.held === null ? (reply.coming ?? NONE) : NONE;
    // An ended epoch stays ended, even if the witnesses are restored to an earlier state.
    const next = reply.over === NONE ? NONE : reply.over + 1;
    const mine = isPast ? NONE : (reply.held ?? coming);
    group.memory = {
      ...group.memory,
      seen: epoch(Math.max(seen, mine, next)),
      own: epoch(Math.max(own, mine)),
    };
    // A planned move waits for the report that names its epoch.
    if (coming > seen) this.#context.isReportDue = true;
    group.ended =
      gate.onReply(reply, isPast ? null : reply.held, this.#options.site, this.#monoMs) ?? group.ended;
    group.drain.onReply(reply.held === null || isPast ? undefined : requestsMs, this.#monoMs);
    group.ordered = orders.filter(({ key }) => key.epoch >= group.memory.seen);
  }

  /**
   * Hooks wait until the epoch is on disk and the gate is closed. A host that becomes primary again has nothing to
   * undo; any other host undoes its last epoch before it does anything for the next one.
   */
  #runHooks(group: HeldGroup): void {
    const { gate, orders, services, database, memory, durable } = group;
    if (group.ordered[0]?.key.step === "promote") group.ended = null;
    const { ended } = group;
    if (ended !== null && gate.isShut && !orders.isBusy && isStopped(group)) {
      group.ended = null;
      orders.demote(ended);
    }
    if (durable.seen < memory.seen) return;
    // A hook may need to start one of the services, or to write to the database.
    if (
      group.ordered[0]?.key.step === "promote" &&
      (services?.mayRun === false || database?.isReady === false)
    )
      return;
    // Running requests may need what the hook stops.
    if (!group.drain.admits(group.ordered[0])) return;
    const promoted = orders.onOrders(group.ended === null ? group.ordered : []);
    if (promoted !== null) gate.onPromoting(promoted);
  }

  /** The database is promoted before the hook runs, and drained after it. */
  #runDatabase({ database, services, gate, orders, ordered: [order], memory }: HeldGroup): void {
    if (database === undefined) return;
    const monoMs = this.#monoMs;
    const hasHookRun = orders.outcomes.some(
      ({ key, outcome }) => key.epoch === order?.key.epoch && outcome.kind === "done",
    );
    database.update(monoMs, {
      leaseEndMonoMs: gate.leaseEnd(monoMs),
      leaseMs: this.#terms.leaseMs,
      own: memory.own,
      serving: gate.serving(monoMs),
      order: order?.key.step === "promote" || hasHookRun ? order : undefined,
      isShuttingDown: this.#shutdown.stage !== undefined,
    });
    // Clients need not wait for the commit of the promotion's outcome: the log names the source already.
    const isPromoted =
      order?.isSole === true &&
      services === undefined &&
      database.outcomesOf(order.key, orders.outcomes)[0]?.outcome.kind === "done";
    gate.openGranted(monoMs, isPromoted ? order.key.epoch : null);
  }

  #runServices({ services, database, gate, orders, reply, memory }: HeldGroup): void {
    if (services === undefined) return;
    const monoMs = this.#monoMs;
    const isElsewhere = reply !== null && !isBeforeTicket(reply) && reply.primary !== this.#options.site;
    const isProceeding = this.#shutdown.stage === "proceeding";
    // Services that have never had a lease are left to the shutdown itself.
    const isEnding = isProceeding && !services.isOpenEnded;
    services.update(monoMs, {
      leaseEndMonoMs: isProceeding ? null : gate.leaseEnd(monoMs),
      stopMs: reply === null ? null : (reply.stopMs ?? 0),
      // A deposed leader may not know of this host's epoch. In doubt the deadline decides, if there is one.
      isOver: isEnding || (isElsewhere && (reply.over >= memory.own || services.isOpenEnded)),
      isBypassed: memory.ungated === true,
      isBeforeEpoch: memory.seen === NONE,
      mayServe: reply?.serve === true && database?.blocksClients !== true,
      promotion: orders.promotion,
    });
  }

  /** Ends all work for a group that is ordered to leave. False: not now. */
  #letGo(id: string, order: LeaveOrder): boolean {
    const group = this.#groups.find((one) => one.id === id);
    // Only a balancer can be left of the group here, and nothing once the leave is over.
    if (group === undefined) return order.stage === "go";
    if (order.epoch < group.memory.seen) return false;
    // It has been off since the group was observed, and the replies about a removed group name no primary.
    if (order.role === "standby" && group.gate.isBypassed)
      group.gate.close("the group leaves, and stays at another site");
    if (!isReadyToLeave(group, order, this.#monoMs)) return false;
    group.gate.abandon();
    if (order.role === "primary") group.database?.beginLeave(this.#monoMs);
    this.#groups = this.#groups.filter((one) => one !== group);
    this.#departed = [...this.#departed, group];
    return true;
  }

  /** A bypass lasts only with the leader's consent, which is remembered. */
  #noteBypass(group: HeldGroup): void {
    const { gate } = group;
    if (group.awaitsConsent && gate.isBypassed) return;
    group.memory = withBypass(group.memory, gate.isBypassed, group.reply);
    if (
      gate.isBypassed &&
      group.memory.ungated !== true &&
      this.#monoMs - this.#startedAtMonoMs >= FIRST_WORD_MS
    )
      gate.close("no leader has answered since the agent started");
  }

  /** An epoch that is over and undone need not be remembered after a restart. */
  #forget(group: HeldGroup): void {
    const { gate, orders, memory, ended } = group;
    const isUndone = ended === null && gate.isOver(memory.own) && !orders.isDemoting;
    if (memory.own !== NONE && isUndone) group.memory = { ...memory, own: NONE };
  }

  /** The witnesses say that this host holds an outdated epoch: their state was restored from a backup. */
  #refuse(group: HeldGroup, past: Epoch | null): void {
    group.isRefusing = past !== null;
    this.#context.isReportDue = true;
    if (past === null) return;
    const message = `the witnesses say that epoch ${past} of ${group.id} is held here, and this host has seen ${group.memory.seen}: their state is out of date; \`pointsman status\` says how to continue`;
    this.#context.warn("stale_epoch", message);
  }

  #onPersisted(write: number): void {
    const written = this.#writing.get(write);
    this.#writing.delete(write);
    for (const group of this.#groups) group.durable = written?.[group.id] ?? group.durable;
  }

  /** Does what is due after every input. */
  #advance(): void {
    const monoMs = this.#monoMs;
    const terms = this.#terms;
    for (const { gaps } of this.#groups) gaps.update(monoMs, terms.leaseMs);
    if (this.#stoppingUntilMonoMs !== null) return this.#stop(this.#stoppingUntilMonoMs);
    if (this.#handingOverUntilMonoMs === null)
      this.#leaving.update(
        monoMs,
        this.#groups,
        (id, order) => this.#letGo(id, order),
        (id) => this.#databaseOf(id),
      );
    for (const group of this.#groups) {
      this.#forget(group);
      this.#noteBypass(group);
    }
    this.#persist();
    this.#renewTogether();
    this.#awaitShutdown();
    for (const group of this.#groups) {
      group.gate.tick(monoMs, terms, group.durable.own);
      this.#runHooks(group);
      this.#runDatabase(group);
      this.#runServices(group);
      const isServing = group.gate.serving(monoMs) !== null && group.services?.isStarted !== false;
      if (group.watches.evaluate(monoMs, isServing)) this.#context.isReportDue = true;
    }
    const isOverdue = this.#groups.some(({ gate }) => gate.isOverdue(monoMs, terms));
    const everyMs = terms.renewEveryMs / (isOverdue ? OVERDUE_REPEATS : 1);
    const { isReportDue, hasRenewal } = this.#context;
    const isDue = isReportDue || (hasRenewal && !this.#groups.some(({ gate }) => gate.isArming));
    if (
      monoMs - this.#reportedAtMonoMs >= everyMs ||
      (isDue && this.#pace.take(this.#groups.length, terms, monoMs))
    ) {
      this.#report();
      this.#exchange.ask(monoMs, monoMs - this.#repliedAtMonoMs > terms.leaseMs);
    }
    this.#exchange.open(monoMs);
    // A lease on promises moves the deadlines too.
    for (const group of this.#groups) {
      this.#runDatabase(group);
      this.#runServices(group);
    }
    if (this.#handingOverUntilMonoMs !== null) this.#handOver(this.#handingOverUntilMonoMs);
  }

  #awaitShutdown(): void {
    if (this.#shutdown.stage === undefined) return;
    const held = this.#groups.flatMap(({ id, reply }) => (reply?.held == null ? [] : id));
    const isStopping = this.#groups.some(({ services }) => services?.isBusy);
    this.#shutdown.update(this.#monoMs, isStopping, held);
  }

  /** A lease that is due takes along those that are half due, so that all soon share one report and one reply. */
  #renewTogether(): void {
    const groups = this.#groups;
    const monoMs = this.#monoMs;
    const terms = this.#terms;
    if (!groups.some(({ gate }) => gate.unrenewedMs(monoMs) >= terms.renewEveryMs)) return;
    for (const { gate } of groups) if (gate.unrenewedMs(monoMs) >= terms.renewEveryMs / 2) gate.renewNow();
  }

  #persist(): void {
    const last = [...this.#writing.values()].at(-1);
    const isWritten = ({ id, memory, durable }: HeldGroup): boolean => {
      const { seen, own, ungated, peers } = last?.[id] ?? durable;
      return (
        seen === memory.seen && own === memory.own && ungated === memory.ungated && peers === memory.peers
      );
    };
    if (this.#groups.every(isWritten)) return;
    const write = ++this.#writes;
    const memory = Object.fromEntries(
      [...this.#groups, ...this.#departed].map((group) => [group.id, group.memory]),
    );
    this.#writing.set(write, memory);
    this.#context.emit({ kind: "persist", write, memory });
  }

  #report(): void {
    this.#context.isReportDue = false;
    this.#context.hasRenewal = false;
    this.#reportedAtMonoMs = this.#monoMs;
    const { agent, incarnation, address, host } = this.#options;
    const failsafe = this.#exchange.reports(this.#terms, this.#monoMs);
    const left = this.#leaving.reports;
    const { stage: shutdown } = this.#shutdown;
    // V6 takes the index as proof that a leader has answered this very process, so an inherited one is left out.
    const isUnanswered = shutdown === "proceeding" && this.#repliedAtMonoMs === Number.NEGATIVE_INFINITY;
    const report: AgentReport = {
      agent,
      incarnation,
      seq: ++this.#seq,
      groups: [
        ...this.#groups.map((group) => this.#claim(group)),
        ...this.#departed.map((group) => this.#departedClaim(group)),
      ],
      ...(failsafe.length === 0 ? {} : { failsafe }),
      ...(address === undefined ? {} : { address }),
      ...(host === undefined ? {} : { host }),
      ...(!isUnanswered && { heardIndex: this.#heardIndex }),
      clockMs: this.#context.clock.nowMs,
      canLeave: true,
      ...(left.length > 0 && { left }),
      ...(shutdown && { shutdown }),
    };
    this.#context.emit({ kind: "report", report });
  }

  #claim({
    id,
    gate,
    gaps,
    drain,
    orders,
    watches,
    memory: { seen },
    durable,
    services,
    database,
    ordered,
    reply,
    isRefusing,
    faults: checked,
    unitChange,
  }: HeldGroup): AgentGroupReport {
    const faults = worstHostFaults([...(services?.faults ?? []), ...(database?.faults ?? []), ...checked]);
    const { promotion } = orders;
    // After the first epoch, anything left by an earlier incarnation is Pointsman's own.
    // Beside running services, `found` says that they have never had a lease. That must not depend on the disk.
    const isFound = services?.isStopped === false ? services.isOpenEnded : seen === NONE;
    const found = isFound ? lookup(this.#found, id) : undefined;
    const outcomes =
      services === undefined || promotion === undefined ? orders.outcomes : services.outcomesOf(promotion);
    const onDisk = [durable, ...[...this.#writing.values()].map((memory) => memory[id])];
    const isUngated = !gate.isInEffect || onDisk.some((one) => one?.ungated === true);
    const trouble = isRefusing
      ? "it has seen a later switch than the witnesses know of"
      : (gate.trouble(this.#monoMs) ??
        // A failed promotion is the plan's to report, and must not keep the site from another attempt.
        (reply?.serve === true ? services?.trouble : null) ??
        database?.trouble ??
        watches.trouble);
    const service = serviceClaim({ database, watches, unitChange }, trouble, this.#monoMs);
    return {
      ...(service && { service }),
      ...(isUngated && { ungated: true }),
      ...(found === undefined ? {} : { found }),
      ...(faults.length === 0 ? {} : { faults }),
      ...gaps.claim,
      ...(watches.looks > 0 && { looks: watches.looks }),
      ...services?.claim(found !== undefined),
      ...database?.claim(this.#monoMs),
      group: id,
      seen,
      renew: gate.ask,
      serving: gate.serving(this.#monoMs),
      released: isStopped({ services, database }) ? gate.released : NONE,
      trouble,
      outcomes: drain.outcomesOf(database?.outcomesOf(ordered[0]?.key, outcomes) ?? outcomes),
    };
  }

  /** It releases nothing, so that no fence can end. */
  #departedClaim({ id, memory: { seen }, database }: HeldGroup): AgentGroupReport {
    const trouble = database?.leaveTrouble ?? this.#leaving.troubleOf(id);
    // An operator can accept only a restore that the witnesses know of.
    const data = database?.leave?.isReleased === false && database.claim(this.#monoMs);
    const ungated = this.#leaving.isUngated(id) && { ungated: true };
    return {
      group: id,
      seen,
      renew: null,
      serving: null,
      released: NONE,
      trouble,
      outcomes: [],
      ...ungated,
      ...data,
    };
  }

  #handOver(untilMonoMs: number): void {
    const heardIndex = this.#heardIndex;
    const terms = this.#terms;
    const monoMs = this.#monoMs;
    if (monoMs < untilMonoMs && !this.#groups.every(({ gate }) => gate.isRenewed)) return;
    // The witnesses count the successor's silence from here.
    this.#report();
    this.#isHalted = true;
    // The leader may rely on the services staying stopped, so a successor has to ask it first.
    const unconfirmed = this.#shutdown.stage === "proceeding" && { isConfirmed: false };
    const groups = this.#groups.map(({ id, reply, promises, gaps }) => ({
      group: id,
      reply: reply === null ? null : forHandover(reply),
      promises: { ...promises.note(monoMs), ...unconfirmed },
      ...gaps.note(this.#groups.length),
    }));
    const clock = groups.some(({ gaps }) => gaps !== undefined) && { clockMs: this.#context.clock.nowMs };
    const note: HandoverState = { heardIndex, terms, groups, ...clock };
    this.#context.emit({
      kind: "halt",
      reason: "handed over; open gates stay open until their leases expire",
      note,
    });
  }

  #stop(untilMonoMs: number): void {
    const isShut = this.#groups.every(({ gate }) => gate.isShut || gate.isBypassed);
    if (!isShut && this.#monoMs < untilMonoMs) return;
    this.#report();
    this.#isHalted = true;
    const rest = this.#groups.some(({ gate }) => gate.isBypassed)
      ? ", except those that never took effect"
      : "";
    const reason = isShut
      ? `stopped; all gates are shut${rest}`
      : "stopped; any gate that could not be shut closes when its lease expires";
    this.#context.emit({ kind: "halt", reason });
  }
}

/** Nothing that needs the lease runs behind the gate. */
function isStopped({ services, database }: Pick<HeldGroup, "services" | "database">): boolean {
  return services?.isStopped !== false && database?.isFenced !== false;
}

/**
 * Nothing is in flight, and the host is as it shall stay. A primary must be serving: only then has it passed every
 * check that a promotion needs, and clients see no gap.
 */
function isReadyToLeave(group: HeldGroup, { role }: LeaveOrder, monoMs: number): boolean {
  const { gate, orders, services, database, ended } = group;
  if (orders.isBusy || ended !== null || services?.isBusy || database?.isBusy) return false;
  if (role === "observed") return gate.isBypassed;
  if (role === "standby") return gate.isShut && database?.isFenced !== false;
  return (gate.isSteady(monoMs) || gate.isBypassed) && database?.blocksClients !== true;
}
