/** An agent's failsafe for all of its groups: the messages to and from other agents, and its part of each report. */

import type { LogIndex, SiteId } from "../base/ids.js";
import type { AgentGroupReply, PeerAgent } from "../model/agents/agent.js";
import {
  compareVersions,
  type FailsafeMessage,
  type FailsafeReport,
  type PromiseRequest,
} from "../model/agents/failsafe.js";
import type { LeaseTerms } from "../model/agents/lease.js";
import type { AgentContext } from "./agent-context.js";
import { endsOthersBypass } from "./bypass.js";
import type { GroupMemory } from "./contract.js";
import type { Database } from "./database/database.js";
import type { Gate } from "./gate.js";
import type { SavedReply } from "./handover-state.js";
import { Promises } from "./promises.js";

/** A group of the agent's file. */
export interface FailsafeGroup {
  readonly id: string;
  readonly gate: Gate;
  readonly promises: Promises;
  readonly database: Pick<Database, "reading" | "hear"> | undefined;
  readonly memory: GroupMemory;
  readonly reply: SavedReply | null;
}

interface Identity {
  readonly agent: string;
  readonly site: SiteId;
  readonly incarnation: number;
}

/** What one message to another agent holds. */
interface Batch {
  address: string | null;
  readonly asks: PromiseRequest[];
  readonly bypassed: string[];
}

export class PromiseExchange {
  readonly #self: Identity;
  readonly #context: AgentContext;
  readonly #groups: ReadonlyMap<string, FailsafeGroup>;
  readonly #startedAtMonoMs: number;
  /** Groups removed from the agent's file. Their former memberships end only when it reports their versions. */
  #strays = new Map<string, Promises>();
  /** By holder: the last message that was answered. */
  readonly #answered = new Map<string, Pick<FailsafeMessage, "incarnation" | "seq">>();
  /** The numbers of the lease requests in the last report. */
  #reported: ReadonlySet<number | undefined> = new Set();
  #seq = 0;

  constructor(self: Identity, context: AgentContext, groups: readonly FailsafeGroup[], monoMs: number) {
    this.#self = self;
    this.#context = context;
    this.#groups = new Map(groups.map((group) => [group.id, group]));
    this.#startedAtMonoMs = monoMs;
  }

  /** Takes the membership versions of the groups that the leader names and the agent's file does not. */
  onReplies(replies: readonly AgentGroupReply[], monoMs: number): void {
    const before = this.#strays;
    this.#strays = new Map();
    for (const reply of replies) {
      if (this.#groups.has(reply.group) || reply.floor === undefined) continue;
      const promises = before.get(reply.group) ?? new Promises(reply.group, null, this.#startedAtMonoMs);
      this.#strays.set(reply.group, promises);
      if (promises.onReply(reply, monoMs)) this.#context.isReportDue = true;
    }
  }

  /** `heardIndex`: the newest state that a reply was based on. */
  onMessage(message: FailsafeMessage, isDirect: boolean, heardIndex: LogIndex, monoMs: number): void {
    if (message.to !== this.#self.agent) return;
    if (message.kind === "ask") return this.#answer(message, heardIndex, monoMs);
    if (message.incarnation !== this.#self.incarnation) return;
    this.#endBypasses(message.from, message.bypassed ?? []);
    for (const promise of message.asks) {
      const group = this.#groups.get(promise.group);
      group?.promises.onPromise(message.from, promise, group.gate.ask?.ask ?? null, isDirect, monoMs);
    }
  }

  #endBypasses(from: string, groups: readonly string[]): void {
    for (const group of groups) {
      const gate = this.#groups.get(group)?.gate;
      if (gate?.isBypassed === true) gate.close(`agent ${from} knows that the cluster manages the group`);
    }
  }

  #answer(
    { from, to, incarnation, seq, asks: asked, bypassed = [] }: FailsafeMessage,
    heardIndex: LogIndex,
    monoMs: number,
  ): void {
    const last = this.#answered.get(from);
    if (last?.incarnation === incarnation && seq <= last.seq) return;
    for (const { group, reading } of asked) this.#groups.get(group)?.database?.hear(reading, monoMs);
    // Only the holder of another site's ticket asks for a promise.
    this.#endBypasses(
      from,
      asked.map(({ group }) => group),
    );
    const managed = bypassed.filter((id) => {
      const group = this.#groups.get(id);
      return group !== undefined && endsOthersBypass(this.#self.site, group.memory, group.reply);
    });
    const asks = asked.filter((ask) => {
      const promises = this.#groups.get(ask.group)?.promises;
      if (promises === undefined) return false;
      const rises = compareVersions(ask.panel, promises.floor) > 0;
      // A reply would have named that failsafe membership, so it belongs to a cluster that has since been replaced.
      if (rises && ask.panel.index <= heardIndex) return false;
      const isGiven = promises.give(ask, monoMs);
      if (isGiven && rises) this.#context.isReportDue = true;
      return isGiven;
    });
    if (asks.length + managed.length === 0) return;
    this.#answered.set(from, { incarnation, seq });
    const message: FailsafeMessage = {
      kind: "promise",
      from: to,
      to: from,
      incarnation,
      seq,
      asks,
      ...(managed.length > 0 && { bypassed: managed }),
    };
    this.#context.emit({ kind: "send", message, address: null });
  }

  /**
   * After each report: sends every pending lease request to the failsafe members, in one message for each member. While
   * no leader answers (`isAlone`), it also asks the other sites whether its bypassed gates may stay so.
   */
  ask(monoMs: number, isAlone: boolean): void {
    this.#reported = new Set([...this.#groups.values()].map(({ gate }) => gate.ask?.ask));
    const byMember = new Map<string, Batch>();
    const batchFor = ({ agent, address }: PeerAgent): Batch => {
      const batch = byMember.get(agent) ?? { address: null, asks: [], bypassed: [] };
      batch.address ??= address ?? null;
      byMember.set(agent, batch);
      return batch;
    };
    for (const { id, gate, promises, database, memory } of this.#groups.values()) {
      for (const { member, ask } of gate.ask === null ? [] : promises.requestsFor(gate.ask.ask, monoMs)) {
        const reading = database?.reading(monoMs);
        batchFor(member).asks.push({ ...ask, ...(reading && { reading }) });
      }
      if (isAlone && gate.isBypassed) for (const peer of memory.peers ?? []) batchFor(peer).bypassed.push(id);
    }
    const { agent: from, incarnation } = this.#self;
    for (const [to, { address, asks, bypassed }] of byMember) {
      const message: FailsafeMessage = {
        kind: "ask",
        from,
        to,
        incarnation,
        seq: ++this.#seq,
        asks,
        ...(bypassed.length > 0 && { bypassed }),
      };
      this.#context.emit({ kind: "send", message, address });
    }
  }

  /** Opens the gates whose failsafe members have all promised. */
  open(monoMs: number): void {
    for (const { gate, promises } of this.#groups.values()) {
      // The leader must also hear of a lease request that needs no promise.
      const ask = this.#reported.has(gate.ask?.ask) ? gate.ask : null;
      if (ask !== null && gate.isHeld(ask.epoch) && promises.use(ask.ask, monoMs)) gate.onPromised(monoMs);
    }
  }

  reports(terms: LeaseTerms, monoMs: number): readonly FailsafeReport[] {
    return [
      ...[...this.#groups.values()].map(({ gate, promises }) =>
        promises.report(gate.serving(monoMs) !== null, terms, monoMs),
      ),
      ...[...this.#strays.values()].map((promises) => promises.report(false, terms, monoMs)),
    ];
  }
}
