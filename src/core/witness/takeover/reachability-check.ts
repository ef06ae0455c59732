/**
 * Before a takeover, finds out which witnesses and agents this witness can reach, and whether any has a leader.
 *
 * Raft cannot tell: a witness that follows a leader ignores requests for votes. Silence counts only for the time that
 * this witness was calling and listening.
 */

import { type NodeId, nodeId, type WitnessId } from "../../base/ids.js";
import type { AgentReport } from "../../model/agents/agent.js";
import { grantorWaitMs, leaseTerms } from "../../model/agents/lease.js";
import { votersOf } from "../../model/members.js";
import { EMPTY_STATE, type State } from "../../model/state.js";
import type { ReachabilityReply } from "../../model/takeover.js";
import type { WitnessContext } from "../witness-context.js";

/** The calls go on for this long after a request, while a person reads its answer. Unit: ms. */
const CALLING_MS = 120_000;

interface Heard<T> {
  readonly value: T;
  readonly atMonoMs: number;
}

export class ReachabilityCheck {
  readonly #context: WitnessContext;
  /** Lists whom to call. */
  #state: State = EMPTY_STATE;
  #sinceMonoMs = 0;
  #untilMonoMs = Number.NEGATIVE_INFINITY;
  #calledAtMonoMs = Number.NEGATIVE_INFINITY;
  /** The disk that each witness sent any message from. A release that is too old may not answer the call itself. */
  readonly #disks = new Map<WitnessId, Heard<string>>();
  readonly #answers = new Map<WitnessId, Heard<ReachabilityReply>>();
  readonly #agents = new Map<string, Heard<AgentReport>>();

  constructor(context: WitnessContext) {
    this.#context = context;
  }

  /** Longer than an election, and than any lease that this witness helped to grant. Unit: ms. */
  get lengthMs(): number {
    const { timings } = this.#context;
    const terms = leaseTerms(this.#state.config?.timings ?? timings);
    return Math.max(2 * timings.electionMaxMs, grantorWaitMs(terms) + 2 * terms.renewEveryMs);
  }

  get #isCalling(): boolean {
    return this.#context.monoMs < this.#untilMonoMs;
  }

  /** Starts or continues the calls. Returns whether they have gone on for long enough. */
  keepCalling(state: State): boolean {
    const { monoMs } = this.#context;
    this.#state = state;
    if (!this.#isCalling) this.#sinceMonoMs = monoMs;
    this.#untilMonoMs = monoMs + CALLING_MS;
    return monoMs - this.#sinceMonoMs >= this.lengthMs;
  }

  /** `hasStalled`: this witness was paused, so it has not been listening. */
  onTick(hasStalled: boolean): void {
    const { monoMs, timings, role } = this.#context;
    if (hasStalled || role.leader !== null) this.#sinceMonoMs = monoMs;
    if (!this.#isCalling || role.leader !== null || monoMs - this.#calledAtMonoMs < timings.heartbeatMs)
      return;
    this.#calledAtMonoMs = monoMs;
    for (const witness of this.others) this.#context.send(witness, { kind: "roll_call" });
  }

  onCalled(from: WitnessId): void {
    this.#context.send(from, this.#ownAnswer());
  }

  onAnswer(from: WitnessId, answer: ReachabilityReply): void {
    this.#note(this.#answers, from, answer);
  }

  onAnyMessage(from: WitnessId, disk: string): void {
    this.#note(this.#disks, from, disk);
  }

  onAgentReport(report: AgentReport): void {
    this.#note(this.#agents, report.agent, report);
  }

  #note<K, T>(heard: Map<K, Heard<T>>, key: K, value: T): void {
    if (this.#isCalling) heard.set(key, { value, atMonoMs: this.#context.monoMs });
  }

  #recent<K, T>(heard: ReadonlyMap<K, Heard<T>>): ReadonlyMap<K, T> {
    const { monoMs } = this.#context;
    return new Map(
      [...heard].flatMap(([key, { value, atMonoMs }]) =>
        monoMs - atMonoMs < this.lengthMs ? [[key, value]] : [],
      ),
    );
  }

  /** The other members. */
  get others(): readonly WitnessId[] {
    const { self } = this.#context;
    return [...new Set(this.#state.members.map(({ witness }) => witness))].filter(
      (witness) => witness !== self,
    );
  }

  get answering(): readonly WitnessId[] {
    const disks = this.#recent(this.#disks);
    return this.others.filter((witness) => disks.has(witness));
  }

  /** The highest node id in use. A takeover that was interrupted may have left one that no log knows. */
  get highestNode(): NodeId {
    const nodes = [...this.#recent(this.#answers).values()].map(({ node }) => node);
    return nodeId(Math.max(this.#context.raft.adopted.node, ...nodes));
  }

  /** By agent: the last report of those that are not silent. */
  get reports(): ReadonlyMap<string, AgentReport> {
    return this.#recent(this.#agents);
  }

  /** Why this witness must not take over, with the remedy; null: it may. */
  objection(): string | null {
    const { self, raft } = this.#context;
    const own = this.#ownAnswer();
    const answers = new Map(this.#recent(this.#answers)).set(self, own);
    const disks = new Map(this.#recent(this.#disks)).set(self, raft.disk);
    for (const [witness, { leader }] of answers)
      if (leader !== null)
        return `${witness} still has a leader, ${leader}: ask ${witness} with --address, and use \`pointsman switchover\``;
    const voters = votersOf(this.#state);
    const able = voters.filter(
      ({ witness, disk }) =>
        disks.has(witness) &&
        (disk === null || disks.get(witness) === disk) &&
        answers.get(witness)?.canVote !== false,
    );
    if (able.length > voters.length / 2)
      return `a majority is reachable (${able.map(({ witness }) => witness).join(", ")}), and should elect a leader. If it does not, read their logs, and stop any witness that cannot work`;
    for (const { agent, groups, failsafe = [] } of this.reports.values()) {
      const leased = groups.find(
        ({ group, serving }) =>
          serving !== null && !failsafe.some((one) => one.group === group && one.isInUse),
      );
      if (leased !== undefined)
        return `agent ${agent} still gets leases for ${leased.group} from a leader, so only ${self} is cut off: ask another witness with --address`;
    }
    for (const [witness, { lastTerm, lastIndex }] of answers)
      if ((lastTerm - own.lastTerm || lastIndex - own.lastIndex) > 0)
        return `${witness} knows later decisions than ${self}: run the command at ${witness}`;
    return null;
  }

  #ownAnswer(): ReachabilityReply {
    const { raft, role } = this.#context;
    const { lastIndex, recovering } = raft.status();
    return {
      kind: "roll_call_answer",
      leader: role.leader,
      node: raft.adopted.node,
      canVote: !recovering && raft.voters.includes(raft.adopted.node),
      lastTerm: raft.node.termAt(lastIndex),
      lastIndex,
    };
  }
}
