/**
 * The grantor of leases: what a leader answers to agents, and when it may say that a lease is over.
 *
 * A renewal is answered only after a quorum round that began after it arrived (ReadIndex), and only if the state
 * applied by then says that the agent may hold the ticket under that epoch. So whoever leads later was elected after
 * the lease was asked for; and since its time began before it was asked for, waiting for one whole lease from its own
 * election is enough for a new leader, and from the last renewal that it answered for one that leads on.
 * docs/protocol.md has the proof.
 *
 * Times are this process's monotonic clock as of the last tick: an input happened less than one tick later, so a tick
 * is added to each time that is kept. The clock stands still while the machine sleeps, because nobody can say for how
 * long that was: a sleep makes a wait longer, never shorter.
 */
import { assert } from "../base/assert.js";
import type { LogIndex, WitnessId } from "../base/ids.js";
import type {
  AgentGroupReply,
  AgentGroupReport,
  AgentReply,
  AgentReport,
  LeaseRequest,
} from "../model/agent.js";
import { findGroup, type GroupConfig } from "../model/config.js";
import { lookup } from "../model/group.js";
import { agentsAt, LEASE_DEFAULTS, leaseTerms } from "../model/lease.js";
import type { GroupState, Plan, State, StepOutcome, TicketLease } from "../model/state.js";
import type { AgentsJudge } from "../plan/plan.js";
import { groupsOf, hardwareOfHolders, mayHold, replyTo } from "./agent-reply.js";
import { agentsOutcome, done } from "./agent-steps.js";
import type { WitnessContext } from "./witness-context.js";

type Context = Pick<WitnessContext, "state" | "awakeMs" | "timings" | "emit" | "send" | "readIndex" | "warn">;

/** The witness through which an agent is reached; null: this one, over the agent's own stream. */
type Relay = WitnessId | null;

interface AgentRecord {
  /** The newest one. */
  report: AgentReport;
  arrivedAtMonoMs: number;
  /** The newest report of each incarnation, oldest incarnation first: copies and late reports are dropped. */
  readonly seqs: Map<number, number>;
  /** When each relay last brought a report. */
  readonly relays: Map<Relay, number>;
  /** The asks of this incarnation that this leader granted, by group: an answer may be given again. */
  readonly granted: Map<string, number>;
  /** The asks of this incarnation for which a round is under way, by group. */
  readonly pending: Map<string, number>;
  /** The last reply, as text. */
  lastReply: string;
  /** When the incarnation changed, of late. */
  restarts: readonly number[];
}

/** A lease that this leader gave. How long it may run is up to the ticket: a new configuration only lengthens that. */
interface GivenLease {
  readonly agent: string;
  readonly incarnation: number;
  readonly arrivedAtMonoMs: number;
}

/** One question to the quorum, for all asks that came before it. */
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

const ROUNDS_A_TICK = 3;
/** A round that was not confirmed after so many ticks is asked again. */
const ROUND_TICKS = 10;
/** So many incarnations of an agent are remembered; a report older than that many restarts does not exist. */
const INCARNATIONS_MAX = 8;
/** An agent whose incarnation changes so often within this time is two processes. */
const TWICE_COUNT = 6;
const TWICE_MS = 10_000;
/** A relay that brought nothing for so long is not used any more. */
const RELAY_MS = 10_000;

export class Tickets {
  private readonly context: Context;
  private readonly agents = new Map<string, AgentRecord>();
  private readonly leases = new Map<string, readonly GivenLease[]>();
  private leadingSinceMonoMs: number | null = null;
  private roundCount = 0;
  /** The rounds under way, oldest first. */
  private rounds: readonly Round[] = [];
  /** How many rounds were begun since the last tick. */
  private roundsOf = { monoMs: 0, count: 0 };
  /** Agents whose ask came after the last round had begun. */
  private waiting = new Set<AgentRecord>();
  /** The state for which every agent has its reply. */
  private repliedFor: Pick<State, "groups" | "config"> | null = null;

  constructor(context: Context) {
    this.context = context;
  }

  /** This witness leads from now on. */
  begin(): void {
    this.end();
    this.leadingSinceMonoMs = this.afterTickMonoMs;
  }

  /** It leads no longer: what waits for an answer gets none, and asks again elsewhere. */
  end(): void {
    this.leadingSinceMonoMs = null;
    this.rounds = [];
    this.waiting.clear();
    for (const { granted, pending } of this.agents.values()) {
      granted.clear();
      pending.clear();
    }
    this.leases.clear();
    this.repliedFor = null;
  }

  /** No input since the last tick is later than this. */
  private get afterTickMonoMs(): number {
    return this.context.awakeMs + this.context.timings.tickMs;
  }

  /** A report, at the leader. One of a former incarnation, or an overtaken one, only shows a relay. */
  onReport(report: AgentReport, relay: Relay): void {
    if (this.leadingSinceMonoMs === null) return;
    const record = this.agents.get(report.agent) ?? this.firstRecord(report);
    const isFormerRelay = this.isFresh(record, relay);
    record.relays.set(relay, this.context.awakeMs);
    if (report.seq <= (record.seqs.get(report.incarnation) ?? 0)) {
      // A copy by a new relay: the answer may have missed the others.
      if (!isFormerRelay) this.answer(record, [relay]);
      return;
    }
    record.seqs.set(report.incarnation, report.seq);
    if (record.report.incarnation !== report.incarnation) this.onRestarted(record, report);
    record.report = report;
    record.arrivedAtMonoMs = this.afterTickMonoMs;
    const asks = report.groups.filter(
      ({ group, renew }) => renew !== null && !isGranted(record, group, renew),
    );
    if (asks.length === 0) return this.answerAll(record);
    // An ask is repeated until it is answered: on a long line each copy would else keep the next ask waiting.
    if (asks.every(({ group, renew }) => record.pending.get(group) === renew?.ask)) return;
    this.waiting.add(record);
    this.beginRound();
  }

  private firstRecord(report: AgentReport): AgentRecord {
    const record: AgentRecord = {
      report,
      arrivedAtMonoMs: 0,
      seqs: new Map(),
      relays: new Map(),
      granted: new Map(),
      pending: new Map(),
      lastReply: "",
      restarts: [],
    };
    this.agents.set(report.agent, record);
    return record;
  }

  /**
   * Another incarnation. One late report of a former one is nothing; incarnations that take turns are two processes.
   */
  private onRestarted(record: AgentRecord, { agent, incarnation }: AgentReport): void {
    const { awakeMs } = this.context;
    record.granted.clear();
    record.pending.clear();
    if (record.seqs.size > INCARNATIONS_MAX) record.seqs.delete([...record.seqs.keys()][0] ?? incarnation);
    record.restarts = [...record.restarts.filter((atMonoMs) => awakeMs - atMonoMs < TWICE_MS), awakeMs];
    if (record.restarts.length < TWICE_COUNT) return;
    record.restarts = [];
    this.context.warn(
      "agent_twice",
      `two processes report as agent ${agent}, so what one of them holds is not fenced: give the agent of each host its own name`,
    );
  }

  /**
   * One round for all that came meanwhile, and few a tick, however quick the line and many the agents. While an older
   * one is under way there is one a tick: on a long line nobody waits for an answer that is for others.
   */
  private beginRound(): void {
    if (this.waiting.size === 0) return;
    const monoMs = this.context.awakeMs;
    if (monoMs !== this.roundsOf.monoMs) this.roundsOf = { monoMs, count: 0 };
    if (this.roundsOf.count >= (this.rounds.length === 0 ? ROUNDS_A_TICK : 1)) return;
    this.roundsOf.count++;
    const asks = [...this.waiting].map((record) => {
      const { report, arrivedAtMonoMs } = record;
      for (const { group, renew } of report.groups) if (renew !== null) record.pending.set(group, renew.ask);
      return { record, report, arrivedAtMonoMs };
    });
    this.waiting.clear();
    const name = `#lease ${++this.roundCount}`;
    this.rounds = [...this.rounds, { name, asks, index: null, askedAtMonoMs: monoMs }];
    this.context.readIndex(name);
  }

  /** A quorum has confirmed, after it was asked under that name, that this witness leads. */
  onReadIndex(name: string, index: LogIndex): void {
    const round = this.rounds.find((one) => one.name === name);
    if (round !== undefined) round.index = index;
  }

  /** Answers what can be answered, and tells agents what has changed for them; after every step of a leader. */
  update(): void {
    if (this.leadingSinceMonoMs === null) return;
    const { state, awakeMs, timings } = this.context;
    const isConfirmed = ({ index }: Round): boolean => index !== null && state.appliedIndex >= index;
    const confirmed = this.rounds.filter(isConfirmed);
    if (confirmed.length > 0) this.rounds = this.rounds.filter((round) => !isConfirmed(round));
    for (const round of confirmed) this.answerRound(round);
    // A question may be lost on its way, and an ask whose round is under way begins no other one.
    for (const round of this.rounds) {
      if (round.index !== null || awakeMs - round.askedAtMonoMs < ROUND_TICKS * timings.tickMs) continue;
      round.askedAtMonoMs = awakeMs;
      this.context.readIndex(round.name);
    }
    this.beginRound();
    if (this.repliedFor?.groups === state.groups && this.repliedFor.config === state.config) return;
    this.repliedFor = { groups: state.groups, config: state.config };
    for (const record of this.agents.values())
      if (JSON.stringify(this.replyBody(record)) !== record.lastReply) this.answerAll(record);
  }

  private answerRound({ asks }: Round): void {
    for (const { record, report, arrivedAtMonoMs } of asks) {
      if (record.report.incarnation !== report.incarnation) continue;
      for (const claim of report.groups) {
        this.grant(record, claim, arrivedAtMonoMs);
        // One that was refused may be granted later: its next copy asks again.
        if (record.pending.get(claim.group) === claim.renew?.ask) record.pending.delete(claim.group);
      }
      this.answerAll(record);
    }
  }

  /** Gives the lease that is asked for, if the state allows it, and writes down how long it may run. */
  private grant(record: AgentRecord, claim: AgentGroupReport, arrivedAtMonoMs: number): void {
    const { state } = this.context;
    const { renew, group } = claim;
    // A round that was lost and asked again ends after a later one: what is written down of that one stands.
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
    const others = this.running(group, ticket.lease, arrivedAtMonoMs).filter(
      (lease) => lease.agent !== agent || lease.incarnation !== incarnation,
    );
    this.leases.set(group, [...others, { agent, incarnation, arrivedAtMonoMs }]);
    record.granted.set(group, renew.ask);
  }

  /** The leases that this leader gave of the group and that may still run. */
  private running(group: string, { waitMs }: TicketLease, monoMs: number): readonly GivenLease[] {
    return (this.leases.get(group) ?? []).filter(({ arrivedAtMonoMs }) => monoMs < arrivedAtMonoMs + waitMs);
  }

  private isFresh(record: AgentRecord, relay: Relay): boolean {
    const usedAtMonoMs = record.relays.get(relay);
    return usedAtMonoMs !== undefined && this.context.awakeMs - usedAtMonoMs < RELAY_MS;
  }

  private answerAll(record: AgentRecord): void {
    this.answer(
      record,
      [...record.relays.keys()].filter((relay) => this.isFresh(record, relay)),
    );
  }

  private answer(record: AgentRecord, relays: readonly Relay[]): void {
    const { agent, incarnation, seq } = record.report;
    const body = this.replyBody(record);
    record.lastReply = JSON.stringify(body);
    const reply = { agent, incarnation, seq, index: this.context.state.appliedIndex, ...body };
    for (const relay of relays) {
      if (relay === null) this.context.emit({ kind: "agent_reply", reply });
      else this.context.send(relay, { kind: "agent_reply", reply });
    }
  }

  private replyBody(record: AgentRecord): Pick<AgentReply, "terms" | "groups" | "holderHardware"> {
    const { config } = this.context.state;
    const terms = config === null ? LEASE_DEFAULTS.wan : leaseTerms(config.timings);
    const groups = this.groupReplies(record);
    if (record.report.hardware === undefined) return { terms, groups };
    const holderHardware = hardwareOfHolders(
      this.context.state,
      groups,
      (agent) => this.agents.get(agent)?.report,
    );
    return { terms, groups, ...(holderHardware === null ? {} : { holderHardware }) };
  }

  private groupReplies(record: AgentRecord): readonly AgentGroupReply[] {
    const { state } = this.context;
    const { agent, groups } = record.report;
    const names = groupsOf(
      state.config,
      agent,
      groups.map(({ group }) => group),
    );
    return names.map((group) => {
      const reply = replyTo(state, agent, group);
      const renewed = reply.held === null ? null : (record.granted.get(group) ?? null);
      return { ...reply, renewed };
    });
  }

  private reportOf(agent: string, group: string): AgentGroupReport | null {
    return this.agents.get(agent)?.report.groups.find((claim) => claim.group === group) ?? null;
  }

  /** The agents of the ticket's site that ask for a lease of it: their gates are in place. */
  asking(group: GroupConfig, { ticket }: GroupState): readonly string[] {
    const agents = ticket.site === null ? [] : agentsAt(group, ticket.site);
    return agents.filter((agent) => {
      const { arrivedAtMonoMs = Number.NEGATIVE_INFINITY } = this.agents.get(agent) ?? {};
      const isFresh = this.context.awakeMs - arrivedAtMonoMs < RELAY_MS;
      return isFresh && this.reportOf(agent, group.id)?.renew?.epoch === ticket.epoch;
    });
  }

  /** How far the agents are with their part of the running plan, as far as this leader knows. */
  judge(group: GroupConfig, state: GroupState, plan: Plan): AgentsJudge {
    return {
      fenced: () => this.fenced(group, state),
      done: (key) => agentsOutcome(group, state, plan, key, (agent, id) => this.reportOf(agent, id)),
    };
  }

  /**
   * A revoked ticket is free when every agent that could hold it has said that it holds nothing and never will, or when
   * every lease that was ever given has ended by itself.
   */
  private fenced(group: GroupConfig, { id, ticket }: GroupState): StepOutcome | null {
    const monoMs = this.context.awakeMs;
    const { lease, epoch, site } = ticket;
    if (ticket.status === "held" || this.leadingSinceMonoMs === null) return null;
    const running = lease === undefined ? [] : this.running(id, lease, monoMs);
    const isReleased = (agent: string): boolean =>
      (this.reportOf(agent, id)?.released ?? 0) >= epoch &&
      // Two processes under one name: each can release only its own lease.
      running.every(
        (one) => one.agent !== agent || one.incarnation === this.agents.get(agent)?.report.incarnation,
      );
    const holders = lease?.agents ?? (site === null ? [] : agentsAt(group, site));
    if (holders.every(isReleased))
      return done(
        "released",
        `the agents of ${site ?? "nobody"} no longer let traffic in under epoch ${epoch}`,
      );
    // What was served before there were agents ends only when they release it.
    if (lease === undefined || running.length > 0 || monoMs < this.leadingSinceMonoMs + lease.waitMs)
      return null;
    return done("expired", `the lease of epoch ${epoch} at ${site ?? "nobody"} has run out`);
  }
}

/** That ask was answered already: its lease began before it was asked for, so that answer is good for ever. */
function isGranted({ granted }: AgentRecord, group: string, { ask }: LeaseRequest): boolean {
  return granted.get(group) === ask;
}
