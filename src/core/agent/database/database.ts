/**
 * One group's database on this host: decides which job it needs next (docs/internals/protocol.md, C2 to C12). Read
 * state.ts and invariants.ts first.
 *
 * Replies, readings and the ends of jobs only update what is known. After each, `update` moves the state and starts at
 * most one job. The agent makes a database writable only with the `promote` job of `#towardsPromotion`, though its
 * commits may be held until the next `sync`. It replaces data only with the `rejoin` job of `#wantedAsStandby`. Patroni
 * can also rewind a member by itself (kinds/databases/patroni/rewinds.ts).
 *
 * Three things are "held" here: the ticket by a site (`held`), the group by an operator (`isOnHold`), and a new
 * primary's commits (`holdCommits`).
 */

import { type Epoch, epoch, type SiteId } from "../../base/ids.js";
import type { AgentGroupReport, OrderOutcome } from "../../model/agents/agent.js";
import type { ServiceChange } from "../../model/agents/service-change.js";
import {
  type DataClaim,
  type DataFacts,
  type DataReply,
  mayBeWritable,
  reportedFacts,
  type SourceReading,
  type WriteFailure,
} from "../../model/database/data.js";
import { newestOf } from "../../model/database/history.js";
import { LastReading } from "../../model/database/last-reading.js";
import { describeBehind } from "../../model/database/text.js";
import type { StepKey, StepOutcome } from "../../model/state.js";
import type { HostFault } from "../../model/status/readiness.js";
import type { AgentContext } from "../agent-context.js";
import type { HookOrder } from "../contract.js";
import type { SavedReply } from "../handover-state.js";
import { choresOf, mayStopServer } from "./chores.js";
import { Confirmations } from "./confirmations.js";
import { Downtime } from "./downtime.js";
import { faultsOf } from "./faults.js";
import { Followers } from "./followers.js";
import { assertMayStart } from "./invariants.js";
import type { DataJob } from "./job.js";
import { checkedOutcome, DataJobs } from "./jobs.js";
import {
  baselineOf,
  dataOf,
  ENDLESS_MONO_MS,
  type LeaveBaseline,
  type LeaveProgress,
  replyWhileLeaving,
} from "./leave.js";
import { PlanStep } from "./plan-step.js";
import { type Known, PromotionCheck } from "./promotion-check.js";
import { Restarts } from "./restarts.js";
import {
  type DatabaseEvent,
  type DatabaseState,
  initialState,
  needsStop,
  newDeadline,
  nextState,
  timeLeftMs,
} from "./state.js";
import { SyncedSites } from "./synced-sites.js";
import { TIMEOUT_MS, Upstream } from "./upstream.js";
import { DataWrites, knownCause, waitForStandby } from "./writes.js";

/** What the rest of the agent knows about the group. */
export interface DataLeaseState {
  /** When the running lease of the held epoch ends; null: there is none. */
  readonly leaseEndMonoMs: number | null;
  readonly leaseMs: number;
  /** The epoch under which this host has, or last had, the ticket (`GroupMemory`). */
  readonly own: Epoch;
  /** The epoch under which the gate is open; null: it is shut. */
  readonly serving: Epoch | null;
  /** The step of a plan that is waiting for the database. */
  readonly order: { readonly key: StepKey; readonly to: SiteId } | undefined;
  readonly isShuttingDown?: boolean;
}

interface Identity {
  readonly group: string;
  readonly site: SiteId;
  readonly incarnation: number;
}

const UNREAD: DataFacts = { role: "unknown", timeline: "", position: 0, problem: "it has not been read yet" };
/** Maximum time for a clean stop when the ticket is revoked. Unit: ms. */
const GRACE_MS = 1000;
/** A host pauses no longer than this between two readings. Unit: ms. */
const READ_PAUSE_MS = 250;
const NEW_LEADER: StepOutcome = {
  kind: "failed",
  code: "data_job_failed",
  message: "the site has elected another leader during this switch, which may lack writes",
  retriable: false,
  detail: "",
};

const WHILE_LEAVING: DataLeaseState = {
  leaseEndMonoMs: ENDLESS_MONO_MS,
  leaseMs: ENDLESS_MONO_MS,
  own: epoch(0),
  serving: null,
  order: undefined,
};

const RECOVERING: WriteFailure = { why: "it is recovering from a crash", isStorage: false };

export class Database {
  readonly #self: Identity;
  readonly #context: AgentContext;
  readonly #jobs: DataJobs;
  readonly #synced: SyncedSites;
  readonly #check: PromotionCheck;
  readonly #upstream: Upstream;
  readonly #restarts: Restarts;
  readonly #confirmations = new Confirmations();
  readonly #downtime = new Downtime();
  readonly #step = new PlanStep();
  readonly #last = new LastReading();
  readonly #writes = new DataWrites();
  #state: DatabaseState;
  #reply: SavedReply | null = null;
  #facts = UNREAD;
  #readings = 0;
  /** When the last reading arrived. */
  #readAtMonoMs: number | null = null;
  /** Null unless the database is a primary. */
  #followers: Followers | null = null;
  /** A `promote` job has succeeded, and the database has been a primary, or a spare, ever since. */
  #isPromoted = false;
  /** Another server leads this site. */
  #isSpare = false;
  /** The last epoch during which this server was a spare. */
  #spareIn: Epoch | null = null;
  #verified: DataClaim["verified"];
  /** Null unless this host has begun to leave as the group's primary. */
  #leave: LeaveProgress | null = null;

  constructor(self: Identity, untilMonoMs: number, context: AgentContext) {
    this.#self = self;
    this.#context = context;
    this.#state = initialState(untilMonoMs);
    this.#jobs = new DataJobs(self.group, context);
    this.#synced = new SyncedSites(self.site, self.incarnation);
    this.#check = new PromotionCheck(self.group, self.site, this.#state.kind === "unmanaged");
    this.#upstream = new Upstream(self.site);
    this.#restarts = new Restarts(self.incarnation);
  }

  get #known(): Known {
    const facts = this.#facts;
    const data = this.#data;
    const spareIn = this.#spareIn;
    const isSuccessor = facts.member === "leaderless" || (spareIn !== null && spareIn === this.#reply?.held);
    return { facts, data, reading: this.reading(this.#readAtMonoMs ?? 0), isSuccessor };
  }

  /**
   * Whether the database has all the data that it should. A spare needs none: its `promote` only allows an election.
   */
  get #passesCheck(): boolean {
    return this.#isSpare || this.#check.passes(this.#known);
  }

  get #data(): DataReply | undefined {
    return this.#reply?.data;
  }

  /** The server has the role that a promotion gives it. */
  get #isUpAsPrimary(): boolean {
    return this.#facts.role === "primary" || this.#isSpare;
  }

  get #isSource(): boolean {
    return this.#data?.source?.site === this.#self.site;
  }

  get #mayBeWriting(): boolean {
    return this.#facts !== UNREAD && this.#downtime.mayBeWriting(this.#facts);
  }

  get state(): DatabaseState {
    return this.#state;
  }

  /** Nothing here depends on a lease: the database is fenced, or has never been the agent's. */
  get isFenced(): boolean {
    return !needsStop(this.#state);
  }

  get isBusy(): boolean {
    return this.#jobs.running !== undefined;
  }

  /** Whether clients would find the database read-only. A server that the agent merely cannot read does not count. */
  get blocksClients(): boolean {
    const facts = this.#facts;
    if (this.#data?.source === undefined) return false;
    if (facts.role === "primary" && !this.#passesCheck) return true;
    const isWritable = this.#isSpare ? this.#isPromoted : this.#mayBeWriting && facts.holdsCommits !== true;
    return !isWritable || !this.#isSource || this.#jobs.running?.kind === "stop";
  }

  /** Whether the database's part of a promotion is done. */
  get isReady(): boolean {
    return this.#data === undefined || (this.#isPromoted && this.#isSource && !this.blocksClients);
  }

  /** Why a database that should be writable cannot be made so. */
  get trouble(): string | null {
    if (this.#reply?.held == null || !this.#reply.serve) return null;
    const ofWrites = this.#writes.trouble(this.#hasSynced);
    if (!this.blocksClients) return ofWrites;
    if (this.#check.behind !== undefined)
      return describeBehind(this.#check.behind, this.#self.group, this.#self.site);
    const failure = this.#promotionFailure;
    return failure === undefined ? ofWrites : `the database cannot be made writable: ${failure}`;
  }

  /** This is the source, and another site has every write that it has acknowledged. */
  get #hasSynced(): boolean {
    return this.#isSource && this.#data?.isSynchronous === true && this.#data.source?.synced.length !== 0;
  }

  /** Whether the witnesses may act on a crash at once. The end of a lease kills the server too, but is no crash. */
  #hasCrashed(monoMs: number): boolean {
    const isPrimary = this.#shouldServe(monoMs) && !this.#data?.isOnHold;
    return this.#facts.hasCrashed === true && this.#hasSynced && isPrimary;
  }

  #shouldServe(monoMs: number): boolean {
    return (
      this.#state.kind === "leased" &&
      monoMs < this.#state.untilMonoMs &&
      this.#reply?.held != null &&
      this.#reply.serve
    );
  }

  /** What is happening to the server that should be the primary. This agent brings it back, except under a hold. */
  change(monoMs: number): ServiceChange | undefined {
    const what = "the database";
    if (this.#hasCrashed(monoMs)) return { state: "crashed", what };
    const isPrimary = this.#shouldServe(monoMs) && this.#isSource && !this.#isSpare;
    if (!isPrimary || !(this.blocksClients || this.#facts.isRecovering)) return undefined;
    return {
      state: this.#downtime.isStoppedByOthers && this.#data?.isOnHold ? "stopped" : "restarting",
      what,
    };
  }

  keepsCrashing(monoMs: number): boolean {
    return this.#restarts.isLooping(monoMs);
  }

  get #promotionFailure(): string | undefined {
    const jobs = this.#jobs;
    return jobs.failureOf("inspect") ?? jobs.failureOf("promote") ?? jobs.failureOf("sync");
  }

  get faults(): readonly HostFault[] {
    return faultsOf(this.#self, this.#reply, this.#facts, this.#jobs);
  }

  reading(monoMs: number): SourceReading | undefined {
    return this.#last.of(this.#data?.source, monoMs);
  }

  claim(monoMs: number): Pick<AgentGroupReport, "data" | "stopFailure"> {
    const facts = reportedFacts(this.#facts);
    const { unwritable } = this.#writes;
    const { resumedWithout } = this.#check;
    // A drain ends the writes that the test write has shown.
    const verified = this.#step.isDrainOf(this.#verified?.epoch ?? 0) ? null : this.#verified;
    const [reading, request] = [this.reading(monoMs), this.#synced.request];
    const [rejoinFailure, stopFailure] = [this.#jobs.failureOf("rejoin"), this.#jobs.failureOf("stop")];
    const [behind, source] = [this.#check.behind, this.#data?.source];
    return {
      data: {
        facts,
        knowsStrict: true,
        ...(unwritable && { unwritable }),
        ...(reading && { reading }),
        ...(request && { request }),
        ...(rejoinFailure && { rejoinFailure }),
        ...(behind &&
          source && { behind: { branches: behind.branches, why: behind.why, epoch: source.epoch } }),
        ...(resumedWithout && { resumedWithout }),
        ...this.#restarts.claim(monoMs),
        ...(this.#hasCrashed(monoMs) && { hasCrashed: true }),
        ...(this.#confirmations.areDisputed && { disputes: true }),
        ...(verified && { verified }),
      },
      ...(stopFailure && { stopFailure }),
    };
  }

  hookFacts(monoMs: number): NonNullable<HookOrder["data"]> {
    const { position = null, ageMs = null } = this.reading(monoMs) ?? {};
    return { position, ageMs, synced: this.#data?.source?.synced ?? [] };
  }

  /** The outcome of the whole step, given that of the hook and the services; none until all parts have ended. */
  outcomesOf(key: StepKey | undefined, others: readonly OrderOutcome[]): readonly OrderOutcome[] {
    return key !== undefined && this.#hasPartIn(key) ? this.#step.outcomesOf(key, others) : others;
  }

  /** A database that never became the source has acknowledged nothing, so there is nothing to drain. */
  #hasPartIn({ step }: StepKey): boolean {
    const data = this.#data;
    if (data === undefined) return false;
    return step === "promote" || this.#isSource || (data.source === undefined && mayBeWritable(this.#facts));
  }

  /** From now on, call `updateLeave` instead of `update`. `stored`: the baseline that an earlier process recorded. */
  beginLeave(monoMs: number, stored?: LeaveBaseline): void {
    this.#reply = replyWhileLeaving(this.#self, stored ? dataOf(this.#self.site, stored) : this.#data);
    this.#leave = {
      baseline: baselineOf(this.#data, this.reading(monoMs)),
      isRecorded: false,
      isReleased: false,
    };
  }

  /** Null unless this host has begun to leave as the group's primary. */
  get leave(): Readonly<LeaveProgress> | null {
    return this.#leave;
  }

  /** Why the departure cannot release the database. */
  get leaveTrouble(): string | null {
    if (this.#leave?.isReleased !== false) return null;
    if (this.#data === undefined && this.#facts !== UNREAD && !this.#isUpAsPrimary)
      return "its database is not writable, and no witness says what it must contain: start it as the primary";
    const failure = this.#jobs.failureOf("release");
    return this.trouble ?? (failure === undefined ? null : `the database's release failed: ${failure}`);
  }

  /** The rest of the departure has failed, and may need a running server. */
  onLeaveFailed(): void {
    if (this.#leave !== null && !this.#isUpAsPrimary) this.#leave.isReleased = false;
  }

  updateLeave(monoMs: number, isRecorded: boolean): void {
    if (this.#leave?.isReleased !== false) return;
    this.#leave.isRecorded = isRecorded;
    this.update(monoMs, WHILE_LEAVING);
  }

  onReply(heard: SavedReply, monoMs: number): void {
    const reply = this.#leave === null ? heard : replyWhileLeaving(this.#self, this.#data, heard.data);
    const [before, after] = [this.#data, reply.data];
    if (before?.rejoin?.index !== after?.rejoin?.index || this.#reply?.over !== reply.over)
      this.#jobs.forget("rejoin");
    if (before?.source?.epoch !== after?.source?.epoch) {
      this.#check.reset();
      this.#jobs.forget("inspect");
      // Accepting a restore is the operator's word that the server may start.
      if (after?.expected?.abandons !== undefined && this.#isSource) this.#downtime.handTo("agent");
    }
    if (before?.isOnHold && !after?.isOnHold) this.#downtime.onHoldEnded(monoMs);
    this.#reply = reply;
    this.hear(after?.reading, monoMs);
  }

  hear(reading: SourceReading | undefined, monoMs: number): void {
    this.#last.hear(reading, this.#data?.source, monoMs);
  }

  onRead(facts: DataFacts, monoMs: number): void {
    const { role, member, following, timeline, position } = facts;
    const before = this.#facts;
    // The reading may have waited for a paused agent, while the database went on writing.
    const ageMs = Math.max(0, monoMs - (this.#readAtMonoMs ?? monoMs) - READ_PAUSE_MS);
    this.#readAtMonoMs = monoMs;
    this.#facts = facts;
    if (before === UNREAD) this.#upstream.triedAtMonoMs = monoMs;
    if (role !== before.role || following !== before.following || member !== before.member)
      this.#context.isReportDue = true;
    if (facts.hasCrashed !== before.hasCrashed) this.#context.isReportDue = true;
    const confirmed = this.reading(monoMs)?.followers.find(({ site }) => site === this.#self.site);
    this.#confirmations.onRead(facts, confirmed?.position ?? 0);
    this.#check.onRead(facts);
    this.#writes.onRead(this.#writeFailure(facts), facts.isSilent === true, monoMs);
    const job = this.#jobs.running;
    const isByOthers = before !== UNREAD && !mayStopServer(job) && !this.#mayHaveGivenUp;
    this.#downtime.onRead(role, monoMs, { isPromoting: job?.kind === "promote", isByOthers });
    // The history has the gate's gap for a stop at the deadline.
    const isOverdue = this.#state.kind === "leased" && monoMs >= this.#state.untilMonoMs;
    this.#restarts.onRead(facts, monoMs, this.#downtime.isStoppedByOthers && !isOverdue, job);
    // Whoever has tried to start the server is not restoring it, so the agent need not wait, even under a hold.
    if (facts.isStartRefused && this.#check.behind === undefined) this.#downtime.handTo("agent");
    if (facts.isRecovering) this.#last.onReadOnly(monoMs - ageMs);
    if (role === "unknown") return;
    if (role === "primary" || role === "standby") this.#jobs.forget("start");
    if (!facts.needsUpkeep) this.#jobs.forget("upkeep");
    if (following !== undefined) {
      this.#upstream.onFollowing(following, monoMs);
      if (following === this.#data?.source?.site) this.#jobs.forget("rejoin");
    }
    const wasSpare = this.#isSpare;
    this.#isSpare = member === "spare" && role !== "primary";
    if (this.#isSpare !== wasSpare) this.#endPrimary();
    if (this.#isSpare) return this.#jobs.forget("start", "rejoin");
    if (role !== "primary") {
      this.#last.onReadOnly(monoMs - ageMs);
      return this.#endPrimary();
    }
    if (this.#check.hasShrunk(facts)) this.#endPrimary();
    this.#upstream.onPrimary();
    this.#apply({ kind: "read_as_primary" });
    this.#followers ??= new Followers(monoMs);
    this.#followers.onRead(facts, monoMs);
    const source = this.#data?.source;
    // An older copy must not publish a reading: that would replace the one which proves that it is older.
    if (source?.site !== this.#self.site || !this.#check.onPrimary(this.#known)) return;
    // A driver that has just started does not know yet what is on disk.
    const durable =
      facts.history?.durable?.length === 0 ? this.reading(monoMs)?.durable : facts.history?.durable;
    const history = facts.history && { branches: newestOf(facts.history), ...(durable && { durable }) };
    const stamp = { epoch: source.epoch, incarnation: this.#self.incarnation, seq: ++this.#readings };
    this.hear(
      { ...stamp, ...history, timeline, position, followers: this.#followers.confirmed, ageMs, unreadMs: 0 },
      monoMs,
    );
  }

  /** Why the database takes no writes although it should. */
  #writeFailure(facts: DataFacts): WriteFailure | undefined {
    const shouldWrite = this.#isSource && this.#reply?.held != null && facts.member !== "spare";
    const syncFailure = this.#synced.request === null ? this.#jobs.failureOf("sync") : undefined;
    const failure =
      facts.writeFailure ?? waitForStandby(facts, this.#followers?.missed ?? [], this.#data, syncFailure);
    if (shouldWrite)
      return failure ?? (facts.isRecovering ? RECOVERING : knownCause(facts, this.#promotionFailure));
    const isObserved = this.#state.kind === "unmanaged" && this.#data?.source === undefined;
    // An observed primary is never moved, so no failure counts as a storage error.
    return isObserved && facts.role === "primary" ? failure && { ...failure, isStorage: false } : undefined;
  }

  /** A site's leader stops by itself if its promotion takes long, as while the witnesses wait for a standby. */
  get #mayHaveGivenUp(): boolean {
    const isUnevaluated = this.#followers === null && this.#check.behind === undefined;
    return this.#facts.member === "leader" && (this.#reply === null || this.#isSource) && isUnevaluated;
  }

  #endPrimary(): void {
    this.#step.onReadOnly();
    this.#isPromoted = false;
    this.#followers = null;
    this.#synced.reset();
    this.#check.onReadOnly();
  }

  onDone(run: number, reported: StepOutcome, facts: DataFacts, monoMs: number): void {
    const job = this.#jobs.jobOf(run);
    if (job === undefined) return;
    this.onRead(facts, monoMs);
    const outcome = this.#check.evaluate(job, checkedOutcome(job, reported, facts), this.#known);
    // The operator may now be putting the newer files back.
    if (this.#check.behind !== undefined) this.#downtime.handTo("operator");
    const { isCancelled } = this.#jobs;
    this.#jobs.end(job, outcome, monoMs);
    this.#step.onJobEnded(job, outcome);
    const epoch = this.#reply?.held ?? null;
    if (job.kind === "verify" && epoch !== null && !isCancelled) this.#verified = { epoch, outcome };
    if (job.kind === "rejoin") this.#upstream.triedAtMonoMs = monoMs;
    if (outcome.kind !== "done") return;
    if (job.kind === "promote") this.#isPromoted = true;
    // A `sync` that failed while the server was away says nothing about this primary.
    if (job.kind === "promote") this.#jobs.forget("sync");
    if (job.kind === "promote" && !this.#isSpare) this.#check.onPromoted(job.abandons !== undefined);
    if (job.kind === "sync") this.#synced.onSyncDone(facts);
    if (job.kind === "stop") {
      this.#apply({ kind: "stop_done" });
      this.#downtime.onStopDone();
    }
    if (job.kind === "rejoin") {
      this.#upstream.onFollowing(job.from, monoMs);
      this.#check.resumedWithout = undefined;
    }
    if (job.kind === "release") {
      this.#apply({ kind: "released" });
      if (this.#leave !== null) this.#leave.isReleased = this.#isUpAsPrimary;
    }
  }

  /** Does what is due after every input. */
  update(monoMs: number, leaseState: DataLeaseState): void {
    const jobs = this.#jobs;
    if (this.#isSpare) this.#spareIn = leaseState.own;
    if (jobs.running?.kind === "stop") return;
    if (this.#check.isWronglyWritable || this.#isStopDue(monoMs, leaseState)) return this.#stop(monoMs);
    if (jobs.failureOf("inspect") !== undefined && this.#passesCheck) {
      this.#check.behind = undefined;
      jobs.forget("inspect");
    }
    this.#followLease(monoMs, leaseState);
    if (jobs.running !== undefined) {
      if (this.#isObsolete(jobs.running, monoMs, leaseState)) jobs.cancel();
      return;
    }
    if (this.#facts === UNREAD || this.#obey(monoMs, leaseState)) return;
    const job = this.#due(monoMs, leaseState) ?? this.#chore(monoMs, leaseState);
    if (job?.kind === "inspect") this.#check.onBegun(this.#known);
    if (job?.kind === "sync") this.#synced.onSyncBegun();
    // The group may get its `data` back before this job has ended.
    if (job?.kind === "release" && this.#leave === null) this.#endPrimary();
    if (job !== undefined) this.#start(job, monoMs);
  }

  /** The only place that changes the state. */
  #apply(event: DatabaseEvent): void {
    const before = this.#state;
    this.#state = nextState(before, event);
    const untilMonoMs = newDeadline(before, this.#state);
    if (untilMonoMs === null) return;
    this.#jobs.forget("stop");
    this.#context.emit({ kind: "data_deadline", group: this.#self.group, untilMonoMs });
  }

  /** The only place that starts a job. */
  #start(job: DataJob, monoMs: number): void {
    assertMayStart(job, {
      monoMs,
      site: this.#self.site,
      state: this.#state,
      reply: this.#reply,
      isBusy: this.isBusy,
      isDeparting: this.#leave !== null,
      passesCheck: this.#passesCheck,
      isSourceRead: this.#upstream.isSourceRead(this.reading(monoMs), monoMs),
    });
    this.#jobs.start(job);
  }

  #isStopDue(monoMs: number, { leaseEndMonoMs, own }: DataLeaseState): boolean {
    const reply = this.#reply;
    const data = this.#data;
    const state = this.#state;
    const isElsewhere = reply !== null && reply.primary !== this.#self.site;
    switch (state.kind) {
      case "unmanaged":
        if (!isElsewhere || reply.primary === null || data === undefined) return false;
        // In a group that has only just got its `data`, the ticket may be at a site that lacks the data.
        return data.source !== undefined || !reply.serve;
      case "leased":
        // A deposed leader may not know of this host's epoch. In doubt the deadline decides.
        return monoMs >= state.untilMonoMs || (isElsewhere && reply.over >= own);
      case "stopping":
        return leaseEndMonoMs === null && this.#jobs.mayTry("stop", monoMs);
      case "fenced":
        return false;
    }
  }

  #stop(monoMs: number): void {
    const graceMs = Math.min(GRACE_MS, timeLeftMs(this.#state, monoMs));
    this.#apply({ kind: "stop_due" });
    this.#downtime.handTo("agent");
    this.#step.onStop();
    this.#endPrimary();
    this.#jobs.forget("promote", "sync", "verify");
    this.#start({ kind: "stop", graceMs }, monoMs);
  }

  #followLease(monoMs: number, { leaseEndMonoMs, order }: DataLeaseState): void {
    const data = this.#data;
    const facts = this.#facts;
    const followers = this.#followers;
    const held = this.#reply?.held ?? null;
    if (leaseEndMonoMs === null || held === null) return;
    const isOrdered = data !== undefined && order?.key.step === "promote";
    // The host must not stop a database in the middle of its rebuild.
    const mayPromote = (isOrdered || this.#mayResume) && this.#jobs.running?.kind !== "rejoin";
    this.#apply({ kind: "lease", untilMonoMs: leaseEndMonoMs, mayPromote });
    if (this.#isSource && !this.#isSpare && this.#mayBeWriting && !facts.isRecovering)
      this.#last.onUnread(monoMs);
    if (this.#leave !== null) return;
    if (data === undefined || followers === null || !this.#isPromoted || facts.role !== "primary") return;
    if (this.#synced.update(held, data, facts, followers)) this.#context.isReportDue = true;
  }

  /** Whether a lease alone, without a plan's order, lets the database be promoted: it has the group's data already. */
  get #mayResume(): boolean {
    const data = this.#data;
    if (data === undefined || data.isLeaving || this.#reply?.serve !== true) return false;
    return data.source === undefined ? this.#facts.role === "primary" : this.#isSource;
  }

  #isObsolete(job: DataJob, monoMs: number, leaseState: DataLeaseState): boolean {
    const { own, order } = leaseState;
    if (job.kind === "upkeep" || job.kind === "unblock")
      return order !== undefined || this.#due(monoMs, leaseState) !== undefined;
    if (job.kind === "rejoin") return job.from !== this.#upstream.wanted(this.#reply, own);
    if (job.kind === "drain") return order?.key.step !== "drain";
    return job.kind === "sync" && this.#synced.isOutdated(job, this.#followers);
  }

  /** Starts the job for a plan's order, once per attempt. Returns whether it did. */
  #obey(monoMs: number, { order, leaseEndMonoMs }: DataLeaseState): boolean {
    if (order === undefined || !this.#hasPartIn(order.key) || this.#step.hasBegun(order.key)) return false;
    const { key, to } = order;
    if (key.step === "promote" && leaseEndMonoMs === null) return false;
    // The drain and the witnesses have evaluated another server's log, and this one may have less.
    if (key.step === "promote" && !this.#isSource && this.#spareIn === key.epoch) {
      if (this.#facts.member === "leader") this.#step.refuse(key, NEW_LEADER);
      return false;
    }
    // Only the leader knows where the site's log ends.
    if (key.step === "drain" && (this.#facts.member ?? "leader") !== "leader") return false;
    const job = key.step === "drain" ? ({ kind: "drain", to } as const) : this.#towardsPromotion();
    if (job === null) return false;
    this.#step.begin(key);
    if (job.kind !== key.step) this.#check.onBegun(this.#known);
    this.#start(job.kind === "promote" ? { ...job, isOrdered: true } : job, monoMs);
    return true;
  }

  /** The `promote` job if the database passes the check, or else the job that decides the check; null: wait. */
  #towardsPromotion(): DataJob | null {
    if (!this.#passesCheck) return this.#check.jobFor(this.#known);
    const abandons = this.#check.abandons(this.#known);
    const synced = this.#synced.required(this.#data?.source);
    // A new primary acknowledges nothing until the log names it. The source's settings may predate `data.strict`.
    const holdCommits = !this.#isSource || (this.#data?.isStrict === true && synced.length === 0);
    return { kind: "promote", holdCommits, synced, ...(abandons && { abandons }) };
  }

  #due(monoMs: number, leaseState: DataLeaseState): DataJob | undefined {
    return this.#wanted(monoMs, leaseState).find(({ kind }) => this.#jobs.mayTry(kind, monoMs));
  }

  #chore(monoMs: number, { order, leaseMs }: DataLeaseState): DataJob | undefined {
    if (this.#state.kind === "unmanaged" || this.#reply === null || order !== undefined) return undefined;
    return choresOf(this.#facts, this.#reply, leaseMs).find(({ kind }) => this.#jobs.mayTry(kind, monoMs));
  }

  /** The jobs that the database needs without an order, the most urgent first. */
  #wanted(monoMs: number, leaseState: DataLeaseState): readonly DataJob[] {
    const { leaseEndMonoMs, serving } = leaseState;
    const data = this.#data;
    const facts = this.#facts;
    if (this.#leave !== null) return this.#wantedToLeave(monoMs);
    if (this.#state.kind === "unmanaged") return [];
    if (data === undefined) {
      // Only a lease proves that the group has lost its `data`. A streaming standby is safe to release in any case.
      const isSafe = leaseEndMonoMs === null ? facts.following !== undefined : this.#isUpAsPrimary;
      return this.#reply !== null && isSafe ? [{ kind: "release" }] : [];
    }
    const isTheirs = this.#downtime.hasJustStopped(monoMs) || this.#downtime.mayBeRestarted(facts, monoMs);
    if (this.#downtime.isStoppedByOthers && (isTheirs || data.isOnHold)) return [];
    if (leaseEndMonoMs !== null && this.#isPromoted) return this.#wantedAsPrimary(data, serving);
    if (leaseEndMonoMs !== null && this.#mayResume) return this.#wantedToResume(monoMs);
    // A shutdown would cut a start or a rejoin short.
    if (this.#isSpare || leaseState.isShuttingDown) return [];
    // A failed check is repeated: the newer files may be back, or the standby that had more may be gone.
    if (this.#check.behind !== undefined && this.#jobs.mayTry("inspect", monoMs))
      return [this.#check.inspection(this.#known)];
    return this.#wantedAsStandby(monoMs, data, leaseState);
  }

  #wantedToResume(monoMs: number): readonly DataJob[] {
    const job = this.#towardsPromotion();
    return job !== null && this.#jobs.mayTry("promote", monoMs) ? [job] : [];
  }

  #wantedToLeave(monoMs: number): readonly DataJob[] {
    // A released database starts writable, so after a reboot only the record could have it checked.
    if (this.#isUpAsPrimary && this.#passesCheck) return this.#leave?.isRecorded ? [{ kind: "release" }] : [];
    // After a failed check, whoever has stopped the server may be putting the newer files back.
    const isRestoring = this.#downtime.hasJustStopped(monoMs) || this.#check.behind !== undefined;
    if (!this.#mayResume || (this.#downtime.isStoppedByOthers && isRestoring)) return [];
    return this.#wantedToResume(monoMs);
  }

  #wantedAsStandby(monoMs: number, data: DataReply, { serving, own }: DataLeaseState): readonly DataJob[] {
    const from = this.#upstream.wanted(this.#reply, own);
    // With nobody to follow, a stopped server is started read-only, because only then can its site be compared or
    // take over. Behind an open gate that waits, or clients would find it read-only.
    const mayStart = serving === null || data.source === undefined;
    if (from === null || !this.#upstream.isSourceRead(this.reading(monoMs), monoMs))
      return this.#facts.role === "stopped" && !this.#downtime.hasJustStopped(monoMs) && mayStart
        ? [{ kind: "start" }]
        : [];
    const mayRejoin = this.#state.kind === "fenced" && !this.#upstream.isFollowing(from, monoMs);
    if (!mayRejoin || data.source === undefined) return [];
    const { epoch, covers = [] } = data.source;
    const isCovered = data.isSynchronous && covers.includes(this.#self.site);
    return [
      { kind: "rejoin", from, epoch, discard: data.rejoin?.discard ?? null, ...(isCovered && { isCovered }) },
    ];
  }

  #wantedAsPrimary(
    { isSynchronous, isStrict = false, isLeaving: isMovingAway }: DataReply,
    serving: Epoch | null,
  ): readonly DataJob[] {
    const facts = this.#facts;
    const followers = this.#followers;
    const verified = this.#verified;
    if (followers === null || facts.role !== "primary") return [];
    // Adding a site can take long, so it waits for the jobs that a plan needs, unless that plan is stuck.
    const isTried = verified?.epoch === this.#reply?.held;
    const isFree = isTried || (serving === null && followers.watchedMs > TIMEOUT_MS);
    const mayWait = isSynchronous && facts.whyAsynchronous === undefined;
    const mayAdd = mayWait && isFree && !isMovingAway;
    const sync = this.#synced.due(facts, followers, { mayAdd, isStrict: mayWait && isStrict });
    const isVerifyDue =
      serving === this.#reply?.held && this.isReady && !(isTried && verified?.outcome.kind === "done");
    return [...(sync === null ? [] : [sync]), ...(isVerifyDue ? [{ kind: "verify" } as const] : [])];
  }
}
