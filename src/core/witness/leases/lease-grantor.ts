/**
 * Grants leases: how a leader replies to agents, and when it may declare a lease expired.
 *
 * A renewal is answered only after a quorum round that began after it arrived (ReadIndex), and only if the state
 * applied by then allows the agent to hold the ticket in that epoch. So a voter of any later leader heard this one
 * after the lease was requested. Since the lease's time started before the request, it is enough to wait one full
 * lease: from when its voters last heard a leader (leader-quiet.ts), and from the last renewal that it answered itself.
 * docs/internals/protocol.md has the proof.
 *
 * Times come from this process's monotonic clock as of the last tick. An input happens less than one tick later, so a
 * tick is added to every stored time. The clock stops while the machine sleeps, because the length of a sleep cannot be
 * known: sleeping makes a wait longer, never shorter.
 */

import { assert } from "../../base/assert.js";
import type { LogIndex, WitnessId } from "../../base/ids.js";
import type { DataWatch } from "../../health/health.js";
import type {
  AgentGroupReply,
  AgentGroupReport,
  AgentReply,
  AgentReport,
  LeaseRequest,
} from "../../model/agents/agent.js";
import { hostStatusOf } from "../../model/agents/agent-faults.js";
import { AgentPace } from "../../model/agents/agent-pace.js";
import { hasUnknownFailsafe } from "../../model/agents/failsafe.js";
import {
  agentsAt,
  LEASE_DEFAULTS,
  type LeaseTerms,
  SERVICES_RETRY_MS,
  stopWaitMs,
  termsInForce,
} from "../../model/agents/lease.js";
import { anyGroup, leaveOrderTo } from "../../model/agents/leave.js";
import { type ShutdownOf, shutdownAt } from "../../model/agents/shutdown.js";
import { findGroup, type GroupConfig } from "../../model/config.js";
import { type DataReply, mayBeWritable } from "../../model/database/data.js";
import { lookup } from "../../model/group.js";
import type { GroupState, Plan, State, StepOutcome, TicketLease } from "../../model/state.js";
import type { AgentProgress } from "../../plan/plan.js";
import type { WitnessContext } from "../witness-context.js";
import {
  endingBypass,
  groupsOf,
  hardwareOfHolders,
  isMovingFor,
  keepingBypass,
  mayHold,
  peersOf,
  replyTo,
} from "./agent-reply.js";
import { agentsOutcome, done } from "./agent-steps.js";
import type { AgentContact } from "./former-members.js";

type Context = Pick<WitnessContext, "state" | "awakeMs" | "timings" | "emit" | "send" | "readIndex">;

/** The witness through which an agent is reached; null: this one, over the agent's own stream. */
type Relay = WitnessId | null;

interface AgentRecord extends AgentContact {
  report: AgentReport;
  arrivedAtMonoMs: number;
  firstAtMonoMs: number;
  steadySinceMonoMs: number;
  /** The newest report of each incarnation, oldest incarnation first: copies and late reports are dropped. */
  readonly seqs: Map<number, number>;
  /** When each relay last brought a report. */
  readonly relays: Map<Relay, number>;
  /** By group: this incarnation's requests that this leader granted, so that the answer can be repeated. */
  readonly granted: Map<string, number>;
  /** By group: this incarnation's requests with a round in progress. */
  readonly pending: Map<string, number>;
  /** The last reply, as text. */
  lastReply: string;
  /** The state has changed since in a way that concerns the agent. */
  isReplyDue: boolean;
  readonly pace: AgentPace;
}

/** A lease that this leader granted. The ticket determines its duration, which a new configuration can only extend. */
interface GivenLease {
  readonly agent: string;
  readonly incarnation: number;
  readonly arrivedAtMonoMs: number;
}

/** One quorum confirmation, covering all requests that arrived before it. */
interface Round {
  readonly name: string;
  readonly asks: readonly {
    readonly record: AgentRecord;
    readonly report: AgentReport;
    readonly arrivedAtMonoMs: number;
  }[];
  /** The log must be applied up to here before the answer; null: the quorum has not confirmed yet. */
  index: LogIndex | null;
  askedAtMonoMs: number;
}

const ROUNDS_PER_TICK = 3;
/** An unconfirmed round is retried after this many ticks. */
const ROUND_TICKS = 10;
/** Number of incarnations remembered per agent. No report is delayed across more restarts than that. */
const INCARNATIONS_MAX = 8;
/** A relay that has delivered nothing for this long is no longer used. */
const RELAY_MS = 10_000;
/** A gap of more than this many intervals between two reports interrupts steady contact. */
const STEADY_GAPS = 3;

type PositionsOf = (group: string) => Pick<DataReply, "reading" | "expected">;

export class LeaseGrantor {
  readonly #context: Context;
  readonly #agents = new Map<string, AgentRecord>();
  readonly #leases = new Map<string, readonly GivenLease[]>();
  /** By group: from when a failed stop fails the fence of the plan with that epoch. */
  readonly #stopsDue = new Map<string, { readonly epoch: number; readonly atMonoMs: number }>();
  /** Null: this witness does not lead. */
  leadingSinceMonoMs: number | null = null;
  /** Every lease of an earlier leader was requested before this. */
  #quietSinceMonoMs = 0;
  /** An agent that has heard of this entry was running after the election. Null: no round has ended yet. */
  #ownIndex: LogIndex | null = null;
  #roundCount = 0;
  /** The rounds under way, oldest first. */
  #rounds: readonly Round[] = [];
  /** How many rounds were begun since the last tick. */
  #roundsOf = { monoMs: 0, count: 0 };
  /** Agents whose request arrived after the last round began. */
  #waiting = new Set<AgentRecord>();
  /** The state with which every agent's last reply was compared. */
  #repliedFor: Pick<State, "groups" | "config"> | null = null;
  readonly #positionsOf: PositionsOf;

  constructor(context: Context, positionsOf: PositionsOf = () => ({})) {
    this.#positionsOf = positionsOf;
    this.#context = context;
  }

  /** Called on becoming leader. */
  begin(quietSinceMonoMs: number = this.#afterTickMonoMs): void {
    this.end();
    this.#quietSinceMonoMs = quietSinceMonoMs;
    this.leadingSinceMonoMs = this.#afterTickMonoMs;
  }

  /** Called on losing leadership. Pending requests go unanswered, and the agents retry elsewhere. */
  end(): void {
    this.leadingSinceMonoMs = null;
    this.#ownIndex = null;
    this.#rounds = [];
    this.#waiting.clear();
    for (const { granted, pending } of this.#agents.values()) {
      granted.clear();
      pending.clear();
    }
    this.#leases.clear();
    this.#repliedFor = null;
  }

  get terms(): LeaseTerms {
    const { state } = this.#context;
    return state.config === null ? LEASE_DEFAULTS.wan : termsInForce(state, state.config);
  }

  contactOf(agent: string): AgentContact | undefined {
    return this.#agents.get(agent);
  }

  /** A report from an earlier leadership does not count: the host may have come back since. */
  readonly shutdownOf: ShutdownOf = (agent) => {
    const { report, arrivedAtMonoMs = 0 } = this.#agents.get(agent) ?? {};
    const isCurrent = this.leadingSinceMonoMs !== null && arrivedAtMonoMs >= this.leadingSinceMonoMs;
    return isCurrent ? report?.shutdown : undefined;
  };

  forget(agent: string): void {
    this.#agents.delete(agent);
  }

  /** Answers a report that does not count, and so leaves no record. */
  answerAside(
    { agent, incarnation, seq }: AgentReport,
    groups: readonly AgentGroupReply[],
    relay: Relay,
  ): void {
    const { terms } = this;
    this.#send({ agent, incarnation, seq, index: this.#context.state.appliedIndex, terms, groups }, [relay]);
  }

  /** No input since the last tick is later than this. */
  get #afterTickMonoMs(): number {
    return this.#context.awakeMs + this.#context.timings.tickMs;
  }

  /**
   * Handles a report on the leader. A superseded report, or one from a former incarnation, only registers its relay.
   */
  onReport(report: AgentReport, relay: Relay): void {
    if (this.leadingSinceMonoMs === null) return;
    const record = this.#agents.get(report.agent) ?? this.#firstRecord(report);
    const isFormerRelay = this.#isFresh(record, relay);
    record.relays.set(relay, this.#context.awakeMs);
    if (report.seq <= (record.seqs.get(report.incarnation) ?? 0)) {
      // A duplicate from a new relay: the answer may not have got through the others.
      if (!isFormerRelay) this.#answer(record, [relay]);
      return;
    }
    record.seqs.set(report.incarnation, report.seq);
    if (record.report.incarnation !== report.incarnation) this.#onRestarted(record, report);
    record.report = report;
    if (this.#afterTickMonoMs - record.arrivedAtMonoMs > STEADY_GAPS * this.terms.renewEveryMs)
      record.steadySinceMonoMs = this.#afterTickMonoMs;
    record.arrivedAtMonoMs = this.#afterTickMonoMs;
    const asks = report.groups.filter(
      ({ group, renew }) => renew !== null && !isGranted(record, group, renew),
    );
    if (asks.length === 0) return this.#answerAll(record);
    // A request is repeated until answered. On a slow link each copy would otherwise delay the next request.
    if (asks.every(({ group, renew }) => record.pending.get(group) === renew?.ask)) return;
    this.#waiting.add(record);
    this.#beginRound();
  }

  #firstRecord(report: AgentReport): AgentRecord {
    const record: AgentRecord = {
      report,
      arrivedAtMonoMs: 0,
      firstAtMonoMs: this.#afterTickMonoMs,
      steadySinceMonoMs: this.#afterTickMonoMs,
      seqs: new Map(),
      relays: new Map(),
      granted: new Map(),
      pending: new Map(),
      lastReply: "",
      isReplyDue: false,
      pace: new AgentPace(),
    };
    this.#agents.set(report.agent, record);
    return record;
  }

  #onRestarted(record: AgentRecord, { incarnation }: AgentReport): void {
    record.firstAtMonoMs = this.#afterTickMonoMs;
    record.granted.clear();
    record.pending.clear();
    if (record.seqs.size > INCARNATIONS_MAX) record.seqs.delete([...record.seqs.keys()][0] ?? incarnation);
  }

  /**
   * Starts one round for all waiting requests, and only a few per tick however fast the link or numerous the agents.
   * While an older round is pending, one starts per tick, so on a slow link no agent waits for a round meant for
   * others.
   */
  #beginRound(): void {
    if (this.#waiting.size === 0) return;
    const monoMs = this.#context.awakeMs;
    if (monoMs !== this.#roundsOf.monoMs) this.#roundsOf = { monoMs, count: 0 };
    if (this.#roundsOf.count >= (this.#rounds.length === 0 ? ROUNDS_PER_TICK : 1)) return;
    this.#roundsOf.count++;
    const asks = [...this.#waiting].map((record) => {
      const { report, arrivedAtMonoMs } = record;
      for (const { group, renew } of report.groups) if (renew !== null) record.pending.set(group, renew.ask);
      return { record, report, arrivedAtMonoMs };
    });
    this.#waiting.clear();
    const name = `#lease ${++this.#roundCount}`;
    this.#rounds = [...this.#rounds, { name, asks, index: null, askedAtMonoMs: monoMs }];
    this.#context.readIndex(name);
  }

  /** A quorum has confirmed this witness's leadership for the round with that name. */
  onReadIndex(name: string, index: LogIndex): void {
    const round = this.#rounds.find((one) => one.name === name);
    if (round === undefined) return;
    round.index = index;
    this.#ownIndex ??= index;
  }

  /** Answers confirmed rounds and sends agents any changes. Called after every step of a leader. */
  update(): void {
    if (this.leadingSinceMonoMs === null) return;
    const { state, awakeMs, timings } = this.#context;
    const isConfirmed = ({ index }: Round): boolean => index !== null && state.appliedIndex >= index;
    const confirmed = this.#rounds.filter(isConfirmed);
    if (confirmed.length > 0) this.#rounds = this.#rounds.filter((round) => !isConfirmed(round));
    for (const round of confirmed) this.#answerRound(round);
    // A round may get lost, and a request with a pending round does not start another.
    for (const round of this.#rounds) {
      if (round.index !== null || awakeMs - round.askedAtMonoMs < ROUND_TICKS * timings.tickMs) continue;
      round.askedAtMonoMs = awakeMs;
      this.#context.readIndex(round.name);
    }
    this.#beginRound();
    const hasChanged = this.#repliedFor?.groups !== state.groups || this.#repliedFor.config !== state.config;
    this.#repliedFor = { groups: state.groups, config: state.config };
    for (const record of this.#agents.values()) {
      record.isReplyDue ||= hasChanged && JSON.stringify(this.#replyBody(record)) !== record.lastReply;
      if (record.isReplyDue && record.pace.take(record.report.groups.length, this.terms, awakeMs))
        this.#answerAll(record);
    }
  }

  #answerRound({ asks }: Round): void {
    for (const { record, report, arrivedAtMonoMs } of asks) {
      if (record.report.incarnation !== report.incarnation) continue;
      // Another host may have taken the name over during the round.
      if (hostStatusOf(this.#context.state, report) !== "counts") continue;
      for (const claim of report.groups) {
        this.#grant(record, claim, arrivedAtMonoMs);
        // A refused request may be granted later: its next copy starts a new round.
        if (record.pending.get(claim.group) === claim.renew?.ask) record.pending.delete(claim.group);
      }
      this.#answerAll(record);
    }
  }

  /** Grants the requested lease if the state allows it, and records how long it may run. */
  #grant(record: AgentRecord, claim: AgentGroupReport, arrivedAtMonoMs: number): void {
    const { state } = this.#context;
    const { renew, group } = claim;
    // A round that was lost and retried can finish after a later one. The later one's record wins.
    if (renew !== null && renew.ask < (record.granted.get(group) ?? 0)) return;
    const current = lookup(state.groups, group);
    const config = state.config === null ? undefined : findGroup(state.config, group);
    if (renew === null || current === undefined || config === undefined) return;
    const { ticket } = current;
    const { agent, incarnation } = record.report;
    if (!mayHold(current, config, agent) || ticket.epoch !== renew.epoch) return;
    if (ticket.lease === undefined || renew.leaseMs > ticket.lease.leaseMs) return;
    assert(
      ticket.status === "held" && ticket.lease.agents.includes(agent),
      () => `${agent} gets a lease of ${group}, and the ticket is ${JSON.stringify(ticket)}`,
    );
    const others = this.#running(group, ticket.lease, arrivedAtMonoMs).filter(
      (lease) => lease.agent !== agent || lease.incarnation !== incarnation,
    );
    this.#leases.set(group, [...others, { agent, incarnation, arrivedAtMonoMs }]);
    record.granted.set(group, renew.ask);
  }

  /** The time from a request for a lease until its gate is shut and its services have stopped. */
  waitMs({ waitMs, stopMs = 0 }: TicketLease): number {
    return waitMs + stopWaitMs(stopMs, this.terms);
  }

  /** The group's leases that this leader granted, and under which something may still run. */
  #running(group: string, lease: TicketLease, monoMs: number): readonly GivenLease[] {
    const waitMs = this.waitMs(lease);
    return (this.#leases.get(group) ?? []).filter(({ arrivedAtMonoMs }) => monoMs < arrivedAtMonoMs + waitMs);
  }

  #isFresh(record: AgentRecord, relay: Relay): boolean {
    const usedAtMonoMs = record.relays.get(relay);
    return usedAtMonoMs !== undefined && this.#context.awakeMs - usedAtMonoMs < RELAY_MS;
  }

  #answerAll(record: AgentRecord): void {
    record.isReplyDue = false;
    this.#answer(
      record,
      [...record.relays.keys()].filter((relay) => this.#isFresh(record, relay)),
    );
  }

  #answer(record: AgentRecord, relays: readonly Relay[]): void {
    const { agent, incarnation, seq } = record.report;
    const body = this.#replyBody(record);
    record.lastReply = JSON.stringify(body);
    // A reading ages all the time, which is no reason for another reply.
    const groups = body.groups.map((one) =>
      one.data
        ? { ...one, data: { ...one.data, ...this.#positionsOf(one.group), ...this.#shuttingDown(one.group) } }
        : one,
    );
    this.#send({ agent, incarnation, seq, index: this.#context.state.appliedIndex, ...body, groups }, relays);
  }

  #shuttingDown(id: string): Pick<DataReply, "shuttingDown"> {
    const { config } = this.#context.state;
    const group = config === null ? undefined : findGroup(config, id);
    const shuttingDown = (group?.sites ?? []).flatMap(({ site }) =>
      group && shutdownAt(group, site, this.shutdownOf, () => true) ? [site] : [],
    );
    return shuttingDown.length === 0 ? {} : { shuttingDown };
  }

  #send(reply: AgentReply, relays: readonly Relay[]): void {
    for (const relay of relays) {
      if (relay === null) this.#context.emit({ kind: "agent_reply", reply });
      else this.#context.send(relay, { kind: "agent_reply", reply });
    }
  }

  #replyBody(record: AgentRecord): Pick<AgentReply, "terms" | "groups" | "holderHardware"> {
    const { terms } = this;
    const groups = this.#groupReplies(record);
    if (record.report.hardware === undefined) return { terms, groups };
    const holderHardware = hardwareOfHolders(
      this.#context.state,
      groups,
      (agent) => this.#agents.get(agent)?.report,
    );
    return { terms, groups, ...(holderHardware === null ? {} : { holderHardware }) };
  }

  #groupReplies(record: AgentRecord): readonly AgentGroupReply[] {
    const { state } = this.#context;
    const { agent, groups, left = [], shutdown } = record.report;
    const gaps = new Map(groups.flatMap(({ group, gap }) => (gap === undefined ? [] : [[group, gap]])));
    const bypassed = new Set(groups.flatMap(({ group, ungated }) => (ungated ? group : [])));
    const names = groupsOf(
      state,
      agent,
      [...groups, ...left].map(({ group }) => group),
    );
    return names.map((group) => {
      const recorded = lookup(state.groups, group)?.recordedGaps?.find(
        (one) => one.incarnation === gaps.get(group)?.incarnation,
      );
      const known = anyGroup(state, group);
      const leave = known && leaveOrderTo(known, agent);
      const own = replyTo(state, agent, group);
      const reply = {
        ...(bypassed.has(group) ? endingBypass(state, agent, keepingBypass(state, own)) : own),
        ...(recorded && { recordedGaps: recorded.number }),
        ...(leave && { leave }),
        ...(shutdown && isMovingFor(state, agent, group) && { isMoving: true }),
      };
      const renewed = reply.held === null ? null : (record.granted.get(group) ?? null);
      if (reply.ungated !== true) return { ...reply, renewed };
      const peers = peersOf(state, agent, group).map((peer) => {
        const address = this.#agents.get(peer)?.report.address;
        return { agent: peer, ...(address !== undefined && { address }) };
      });
      return { ...reply, renewed, peers };
    });
  }

  reportOf(agent: string, group: string): AgentGroupReport | null {
    return this.#agents.get(agent)?.report.groups.find((claim) => claim.group === group) ?? null;
  }

  /** The agents of the ticket's site that request a lease on it. */
  asking(group: GroupConfig, { ticket }: GroupState): readonly string[] {
    const agents = ticket.site === null ? [] : agentsAt(group, ticket.site);
    return agents.filter((agent) => {
      const { arrivedAtMonoMs = Number.NEGATIVE_INFINITY } = this.#agents.get(agent) ?? {};
      const isFresh = this.#context.awakeMs - arrivedAtMonoMs < RELAY_MS;
      return isFresh && this.reportOf(agent, group.id)?.renew?.epoch === ticket.epoch;
    });
  }

  /**
   * The agents' progress on their part of the running plan, as far as this leader knows. `mayPromisesRun`: whether a
   * former failsafe membership may still be in use; its argument says whether the holders have shut down.
   */
  evaluate(
    group: GroupConfig,
    state: GroupState,
    plan: Plan,
    mayPromisesRun: (hasShutDown?: boolean) => boolean,
    data?: Pick<DataWatch, "awaited">,
  ): AgentProgress {
    return {
      fenced: () => this.#fenced(group, state, plan, mayPromisesRun),
      done: (key) => agentsOutcome(group, state, plan, key, (agent, id) => this.reportOf(agent, id), data),
    };
  }

  /**
   * A revoked ticket is free when every agent that could hold it has said that it holds nothing and never will, or when
   * every lease that was ever granted has expired and every failsafe membership has ended.
   */
  #fenced(
    group: GroupConfig,
    state: GroupState,
    plan: Plan,
    mayPromisesRun: (hasShutDown?: boolean) => boolean,
  ): StepOutcome | null {
    const { id, ticket } = state;
    const monoMs = this.#context.awakeMs;
    const { lease, epoch, site } = ticket;
    if (ticket.status === "held" || this.leadingSinceMonoMs === null) return null;
    const running = lease === undefined ? [] : this.#running(id, lease, monoMs);
    const isReleased = (agent: string): boolean =>
      (this.reportOf(agent, id)?.released ?? 0) >= epoch &&
      // Two processes under one name: each can release only its own lease.
      running.every(
        (one) =>
          one.agent !== agent ||
          monoMs >= one.arrivedAtMonoMs + (lease?.waitMs ?? 0) ||
          one.incarnation === this.#agents.get(agent)?.report.incarnation,
      );
    const holders = lease?.agents ?? (site === null ? [] : agentsAt(group, site));
    // Unknown failsafe memberships may be in use at any site.
    if (hasUnknownFailsafe(state) && mayPromisesRun()) return null;
    if (holders.every(isReleased))
      return done(
        "released",
        `the agents of ${site ?? "nobody"} no longer let traffic in${lease?.stopMs ? ", and their services have stopped" : ""}`,
      );
    const unstopped = lease === undefined ? [] : this.unstopped(id, lease);
    const stuck = unstopped.find(({ failure }) => failure !== undefined);
    if (lease !== undefined && this.#stopsDue.get(id)?.epoch !== plan.epoch) {
      // After an earlier plan the operator may just have removed the cause, so the agent gets another attempt.
      const isRepeat = plan.epoch > epoch + 1 && unstopped.some(({ failure }) => failure !== undefined);
      const atMonoMs = monoMs + (isRepeat ? SERVICES_RETRY_MS + this.waitMs(lease) : 0);
      this.#stopsDue.set(id, { epoch: plan.epoch, atMonoMs });
    }
    if (stuck !== undefined && monoMs >= (this.#stopsDue.get(id)?.atMonoMs ?? 0)) {
      const message = `agent ${stuck.agent}: ${stuck.failure}`;
      return { kind: "failed", code: "stop_failed", message, retriable: false, detail: "" };
    }
    if (unstopped.length > 0) return null;
    // Service that began before there were agents ends only when they release it.
    if (lease === undefined) return null;
    // A stop may have failed, and this leader hears of that only from its election on.
    const sinceMonoMs = lease.stopMs === undefined ? this.#quietSinceMonoMs : this.leadingSinceMonoMs;
    const hasShutDown = lease.stopMs !== undefined && this.#hasShutDown(id, lease);
    const waitMs = hasShutDown ? lease.waitMs : this.waitMs(lease);
    if (running.some((one) => monoMs < one.arrivedAtMonoMs + waitMs)) return null;
    if (monoMs < sinceMonoMs + waitMs) return null;
    if (mayPromisesRun(hasShutDown)) return null;
    const stopped = hasShutDown ? ", and its services were stopped for a shutdown" : "";
    return done("expired", `the lease of ${site ?? "nobody"} has run out${stopped}`);
  }

  /**
   * Whether every holder has stopped its services for a shutdown, so that they need no grace period. Only a later
   * process could start them again, and only after a leader's grant. This leader has heard of none, and no earlier one
   * can grant a lease to a process that began after this leader's election.
   */
  #hasShutDown(group: string, lease: TicketLease): boolean {
    return lease.agents.every((agent) => {
      const record = this.#agents.get(agent);
      const { incarnation, heardIndex = 0 } = record?.report ?? {};
      return (
        this.shutdownOf(agent) === "proceeding" &&
        this.reportOf(agent, group)?.running === false &&
        heardIndex >= (this.#ownIndex ?? Number.POSITIVE_INFINITY) &&
        [...(record?.seqs.keys() ?? [])].at(-1) === incarnation
      );
    });
  }

  /** The holders that lately said that their services or database may run. Their word outweighs the clock. */
  unstopped(group: string, lease: TicketLease): readonly { agent: string; failure: string | undefined }[] {
    const sinceMonoMs = this.#context.awakeMs - this.waitMs(lease);
    return lease.agents.flatMap((agent) => {
      const claim = this.reportOf(agent, group);
      const isRecent = (this.#agents.get(agent)?.arrivedAtMonoMs ?? sinceMonoMs) > sinceMonoMs;
      const mayWrite = claim?.data !== undefined && claim.released === 0 && mayBeWritable(claim.data.facts);
      return isRecent && (claim?.running === true || mayWrite) ? [{ agent, failure: claim.stopFailure }] : [];
    });
  }
}

/** Whether that request was already granted. Its lease began before it was sent, so the answer stays valid. */
function isGranted({ granted }: AgentRecord, group: string, { ask }: LeaseRequest): boolean {
  return granted.get(group) === ask;
}
