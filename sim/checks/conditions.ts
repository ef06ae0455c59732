/**
 * Which conditions of S1 (docs/internals/protocol.md) are broken at this moment, judged by what the machines did and
 * which packets arrived. Nothing else excuses an overlap.
 *
 * An **era** is one cluster: the first, or one that a takeover or a restore began. Hosts that serve for the same era
 * may overlap only after a copy was mistaken for its original.
 */
import type { AgentEffect } from "../../src/core/agent/contract.js";
import type { AgentReply, AgentReport } from "../../src/core/model/agents/agent.js";
import { allAgents, leaseTerms } from "../../src/core/model/agents/lease.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import { lookup } from "../../src/core/model/group.js";
import type { State } from "../../src/core/model/state.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { leads, type Process, type World } from "../world.js";

const POLL_MS = 50;
/** A host that has reached the leader for this long has heard it, shut its gate and stopped its services. Unit: ms. */
const IN_TOUCH_MS = 5000;
/** The reachability check before a takeover listens for longer than this. Unit: ms. */
const REACHABILITY_MS = 1200;

/** What the one-primary checker may excuse. */
export interface Excuses {
  readonly isCopyMistaken: boolean;
  /** Whether a leader that knew no machine of the agent has led since this clone was made. */
  mayPassForOriginal(clone: Host): boolean;
  eraOf(process: Process): string;
  /** Whether the host may serve although the other serves too, or although that witness takes it for fenced. */
  excuses(host: Host, other: Host | Process): boolean;
}

export const NO_EXCUSES: Excuses = {
  isCopyMistaken: false,
  mayPassForOriginal: () => false,
  eraOf: () => "",
  excuses: () => false,
};

/** What is known of one machine. */
interface Facts {
  /** The era of the last reply that it accepted, and of the one under which its gate last opened. */
  heardEra: string;
  leaseEra: string;
  heardIndex: number;
  /** It may have run without reaching the witness that took over, or a restored cluster does not list it. */
  isUnreached: boolean;
  /** It was silent at the leader for a lease, beside a copy that the log did not know. */
  isDisplaced: boolean;
  touchSinceMs: number;
  heardByLeaderAtMs: number;
  seq: { readonly incarnation: number; readonly seq: number };
  readonly heardAtMs: Map<Process, number>;
}

function usesLease(effect: AgentEffect): boolean {
  return effect.kind === "data_job"
    ? effect.job.kind === "promote"
    : ["open", "deadline"].includes(effect.kind);
}

export class Conditions implements Excuses {
  /** The witnesses that took over, in order. */
  readonly founders: Process[] = [];
  readonly #world: World;
  readonly #hosts: Hosts;
  readonly #facts = new Map<Host, Facts>();
  readonly #replies = new WeakMap<AgentReply, string>();
  readonly #founded = new Set<string>(["0 0"]);
  readonly #unrecognised = new Set<Host>();
  #restores = 0;
  /** The era that the operator means to keep. */
  #current = "0 0";
  /** When a witness of any other era last led. */
  #rivalLedAtMs = Number.NEGATIVE_INFINITY;

  constructor(world: World, hosts: Hosts) {
    this.#world = world;
    this.#hosts = hosts;
    world.watch({
      onInput: (process, input) => {
        if (input.kind === "agent_report") this.#onReport(process, input.report);
        if (input.kind === "message" && input.message.kind === "agent_report")
          this.#onReport(process, input.message.report);
      },
      onEffect: (process, effect) => {
        const message = effect.kind === "send" ? effect.message : effect;
        if (message.kind === "agent_reply" && !this.#replies.has(message.reply))
          this.#replies.set(message.reply, this.eraOf(process));
      },
      onState: (process) => this.#onState(process),
    });
    const { onStep } = hosts;
    hosts.onStep = (host, input, effects) => {
      const facts = this.#factsOf(host);
      if (input.kind === "restored") facts.heardIndex = input.note?.heardIndex ?? 0;
      if (input.kind === "reply") this.#onReply(host, input.reply);
      if (effects.some(usesLease)) facts.leaseEra = facts.heardEra;
      onStep(host, input, effects);
    };
    this.#poll();
  }

  eraOf({ witness }: Process): string {
    return `${this.#restores} ${witness?.state.takeover?.generation ?? 0}`;
  }

  excuses(host: Host, other: Host | Process): boolean {
    if (this.isCopyMistaken) return true;
    const own = this.#factsOf(host);
    if ("witness" in other)
      return own.leaseEra !== this.eraOf(other) && (own.isUnreached || this.eraOf(other) !== this.#current);
    const theirs = this.#factsOf(other);
    return own.leaseEra !== theirs.leaseEra && (own.isUnreached || theirs.isUnreached);
  }

  /** A copy may have spoken for its original, so no host of the cluster can be relied on. */
  get isCopyMistaken(): boolean {
    for (const { isDisplaced } of this.#facts.values()) if (isDisplaced) return true;
    return false;
  }

  mayPassForOriginal(clone: Host): boolean {
    return this.#unrecognised.has(clone);
  }

  /** All witnesses are off, and will start from a saved state with that file. */
  onRestore(config: ClusterConfig): void {
    this.#restores++;
    this.#current = `${this.#restores} 0`;
    this.#founded.add(this.#current);
    const listed = allAgents(config);
    for (const host of this.#hosts.all) if (!listed.includes(host.agent)) this.#unreach(host);
    this.#forgetOriginals();
  }

  /** Of two takeovers, the operator keeps the one of this witness. */
  keep(process: Process): void {
    this.#current = this.eraOf(process);
    for (const host of this.#hosts.all)
      if (this.#factsOf(host).heardEra !== this.#current) this.#unreach(host);
  }

  #factsOf(host: Host): Facts {
    const { nowMs } = this.#world.agenda;
    const facts = this.#facts.get(host) ?? {
      heardEra: this.#current,
      leaseEra: this.#current,
      heardIndex: 0,
      isUnreached: false,
      isDisplaced: false,
      touchSinceMs: nowMs,
      heardByLeaderAtMs: nowMs,
      seq: { incarnation: 0, seq: 0 },
      heardAtMs: new Map(),
    };
    this.#facts.set(host, facts);
    return facts;
  }

  #unreach(host: Host): void {
    Object.assign(this.#factsOf(host), { isUnreached: true, touchSinceMs: this.#world.agenda.nowMs });
  }

  #displace(host: Host): void {
    Object.assign(this.#factsOf(host), { isDisplaced: true, touchSinceMs: this.#world.agenda.nowMs });
  }

  #onReport(process: Process, { agent, host: id, incarnation, seq }: AgentReport): void {
    const host = this.#hosts.all.find((one) => one.agent === agent && (id ?? one.id) === one.id);
    if (host === undefined) return;
    const facts = this.#factsOf(host);
    const { nowMs } = this.#world.agenda;
    facts.heardAtMs.set(process, nowMs);
    if (!leads(process) || (facts.seq.incarnation === incarnation && seq <= facts.seq.seq)) return;
    facts.seq = { incarnation, seq };
    facts.heardByLeaderAtMs = nowMs;
  }

  #onReply(host: Host, reply: AgentReply): void {
    const facts = this.#factsOf(host);
    if (reply.incarnation !== host.incarnation || reply.index < facts.heardIndex) return;
    facts.heardIndex = reply.index;
    facts.heardEra = this.#replies.get(reply) ?? facts.heardEra;
    if (facts.heardEra !== this.#current) this.#unreach(host);
  }

  #onState(process: Process): void {
    for (const host of leads(process) ? this.#hosts.all : [])
      if (host.hasClonedData && lookup(process.witness?.state.agentHosts ?? {}, host.agent) === undefined)
        this.#unrecognised.add(host);
    const era = this.eraOf(process);
    if (this.#founded.has(era)) return;
    this.#founded.add(era);
    this.founders.push(process);
    this.#current = era;
    const sinceMs = this.#world.agenda.nowMs - REACHABILITY_MS;
    for (const host of this.#hosts.all)
      if ((this.#factsOf(host).heardAtMs.get(process) ?? 0) < sinceMs) this.#unreach(host);
    this.#forgetOriginals();
  }

  /** A new era does not know which host was the original, unless its state lists the other as a copy. */
  #forgetOriginals(): void {
    for (const host of this.#hosts.all) if (this.#twinsOf(host).length > 0) this.#displace(host);
  }

  /** The machines that could take the host's name. One with a database needs a person for that. */
  #twinsOf(host: Host): readonly Host[] {
    const needsPerson = (one: Host): boolean => one.hasClonedData && !this.#unrecognised.has(one);
    return this.#hosts.all.filter(
      (one) =>
        one !== host && one.agent === host.agent && one.isPowered && !needsPerson(one) && !needsPerson(host),
    );
  }

  #poll(): void {
    const { agenda, processes } = this.#world;
    agenda.in(POLL_MS, () => this.#poll());
    const leaders = processes.filter(leads);
    if (leaders.some((one) => this.eraOf(one) !== this.#current)) this.#rivalLedAtMs = agenda.nowMs;
    const leader = leaders.find((one) => this.eraOf(one) === this.#current && !one.paused);
    for (const host of this.#hosts.all) {
      const facts = this.#factsOf(host);
      if (this.#mayBeDisplaced(host, leaders)) this.#displace(host);
      // Its gate and services went with its power, but it may have lent its word to others.
      const isGone = !host.isPowered && !facts.isUnreached;
      if (!isGone && !this.#isInTouch(host, leader)) facts.touchSinceMs = agenda.nowMs;
      if (agenda.nowMs - Math.max(facts.touchSinceMs, this.#rivalLedAtMs) < IN_TOUCH_MS) continue;
      facts.isUnreached = false;
      facts.isDisplaced = false;
    }
  }

  #mayBeDisplaced(host: Host, leaders: readonly Process[]): boolean {
    const twins = host.isPowered ? this.#twinsOf(host) : [];
    if (twins.length === 0) return false;
    const { agenda, options } = this.#world;
    const isSilent =
      agenda.nowMs - this.#factsOf(host).heardByLeaderAtMs > leaseTerms(options.config.timings).leaseMs;
    const isAtRisk = (state: State | undefined): boolean => {
      const { host: original, copies = [] } = lookup(state?.agentHosts ?? {}, host.agent) ?? {};
      const isUnknown = twins.some(({ id }) => !copies.includes(id));
      return isUnknown && (original === undefined || (isSilent && original === host.id));
    };
    return leaders.some(({ witness }) => isAtRisk(witness?.state));
  }

  /** An agent that follows a rival with a higher log index has yet to be stopped, as the way back demands. */
  #isInTouch(host: Host, leader: Process | undefined): boolean {
    const { network } = this.#world;
    return (
      leader !== undefined &&
      host.isResponsive &&
      host.canOpen &&
      host.cutFrom === null &&
      network.loss === 0 &&
      network.isSound(`site ${host.site}`, leader.id) &&
      this.#factsOf(host).heardIndex <= (leader.witness?.state.appliedIndex ?? 0)
    );
  }
}
