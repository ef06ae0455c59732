/**
 * The failsafe does its job (S10): while the ticket is held, and the holder and all its failsafe members run, reach
 * each other and know the same membership, an open gate never shuts, whatever the witnesses do. A quick planned restart
 * counts as running. A gate that was shut must also open again.
 *
 * What an agent knows is derived from the messages that it got, not from what it says.
 */
import type { AgentEffect, AgentInput } from "../../src/core/agent/contract.js";
import type { AgentGroupReply, AgentReport } from "../../src/core/model/agents/agent.js";
import { compareVersions, failsafeOf, NO_VERSION } from "../../src/core/model/agents/failsafe.js";
import { holderTimerMs, LEASE_DEFAULTS, type LeaseTerms } from "../../src/core/model/agents/lease.js";
import { EMPTY_STATE, type State } from "../../src/core/model/state.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

/** What a process knows, together with those that handed over to it. */
interface Knowledge {
  /** Its first report: its tokens are those in it. */
  first: AgentReport | null;
  incarnation: number | null;
  index: number;
  terms: LeaseTerms;
  readonly replies: Map<string, AgentGroupReply>;
  readonly granted: Set<string>;
  /** When it handed over; null: it has not, or its successor runs. */
  handedOverAtMs: number | null;
}

/** The longest that arming and opening one gate take on a sound host. Unit: ms. */
const GATE_MS = 20;

export class FailsafeCheck {
  /** For how long a gate had to stay open while no witness ran or led, at most. Unit: ms. */
  longestAloneMs = 0;
  readonly #world: World;
  readonly #hosts: Hosts;
  readonly #known = new Map<Host, Knowledge>();
  /** By agent and group: since when the conditions have held. */
  readonly #since = new Map<string, { readonly atMs: number; readonly terms: string }>();
  #state: State = EMPTY_STATE;
  #repliedAtMs = 0;
  /** The last two planned restarts, of any agent: a lease has room for only one. */
  #restartsAtMs: readonly [number, number] = [Number.NEGATIVE_INFINITY, Number.NEGATIVE_INFINITY];

  constructor(world: World, hosts: Hosts) {
    this.#world = world;
    this.#hosts = hosts;
    if (hosts.all.length === 0) return;
    world.watch({
      onState: ({ witness }) => {
        if (witness !== null && witness.state.appliedIndex > this.#state.appliedIndex)
          this.#state = witness.state;
      },
    });
    const { onStep } = hosts;
    hosts.onStep = (host, input, effects) => {
      onStep(host, input, effects);
      this.#onStep(host, input, effects);
    };
    const poll = (): void => {
      for (const host of hosts.all) for (const group of host.gates.keys()) this.#check(host, group, false);
      world.agenda.in(world.options.config.timings.tickMs, poll);
    };
    poll();
  }

  #onStep(host: Host, input: AgentInput, effects: readonly AgentEffect[]): void {
    const { nowMs } = this.#world.agenda;
    const before = this.#known.get(host);
    const isNew = input.kind === "restored" && (before?.handedOverAtMs == null || !host.isSuccessor);
    const known = before === undefined || isNew ? nothingKnown() : before;
    this.#known.set(host, known);
    if (input.kind === "restored" && known.handedOverAtMs !== null) {
      if (nowMs - known.handedOverAtMs > this.#spareMs(host, known.terms)) host.disturbedAtMs = nowMs;
      known.handedOverAtMs = null;
    }
    if (
      input.kind === "reply" &&
      input.reply.incarnation === known.incarnation &&
      input.reply.index >= known.index
    ) {
      this.#repliedAtMs = nowMs;
      known.index = input.reply.index;
      known.terms = input.reply.terms;
      for (const reply of input.reply.groups) {
        known.replies.set(reply.group, reply);
        if (reply.renewed !== null) known.granted.add(reply.group);
      }
    }
    for (const effect of effects) {
      if (effect.kind === "report") {
        known.first ??= effect.report;
        known.incarnation = effect.report.incarnation;
      } else if (effect.kind === "close") this.#check(host, effect.group, true);
      else if (effect.kind === "halt" && effect.note !== undefined) {
        known.handedOverAtMs = nowMs;
        this.#restartsAtMs = [this.#restartsAtMs[1], nowMs];
      }
    }
  }

  /** What is left of a lease after an undisturbed renewal and one repetition of its request. */
  #spareMs(host: Host, terms: LeaseTerms): number {
    const { network, options } = this.#world;
    const renewalMs = terms.renewEveryMs + 2 * network.delayMs[1] + 2 * GATE_MS * host.gates.size;
    return holderTimerMs(terms) / (1 + terms.maxClockDrift) - renewalMs - 3 * options.config.timings.tickMs;
  }

  #check(host: Host, group: string, isClosing: boolean): void {
    const { nowMs } = this.#world.agenda;
    const key = `${host.agent} ${group}`;
    const party = this.#partyOf(host, group);
    const known = this.#known.get(host);
    if (party === null || known === undefined) return void this.#since.delete(key);
    const terms = JSON.stringify([
      known.terms,
      known.replies.get(group)?.floor,
      known.replies.get(group)?.held,
    ]);
    if (this.#since.get(key)?.terms !== terms) this.#since.set(key, { atMs: nowMs, terms });
    const leaseMs = this.#state.groups[group]?.ticket.lease?.leaseMs ?? 0;
    const [earlierMs, lastMs] = this.#restartsAtMs;
    const isTight = this.#spareMs(host, known.terms) < known.terms.renewEveryMs / 2;
    const sinceMs = Math.max(
      this.#since.get(key)?.atMs ?? nowMs,
      isTight || lastMs - earlierMs < 2 * leaseMs ? lastMs : 0,
      ...party.map((one) => Math.max(one.disturbedAtMs, one.failedAtMs, this.#hosts.lostAtMs(host, one))),
    );
    if (lastMs - earlierMs < 2 * leaseMs) this.#since.set(key, { atMs: sinceMs, terms });
    // Leases and asks from before that moment may still run out.
    const dueMs = sinceMs + 2 * leaseMs;
    if (nowMs < dueMs) return;
    this.longestAloneMs = Math.max(this.longestAloneMs, nowMs - Math.max(dueMs, this.#repliedAtMs));
    if (!isClosing && host.passes(group)) return;
    const panel = party.slice(1).map(({ agent }) => agent);
    throw new Violation(
      "S10 FailsafeHolds",
      `${host.agent} does not serve ${group}, although it and its panel [${panel}] have been well since ${sinceMs} ms`,
    );
  }

  /** The holder and its failsafe members, if all conditions hold at this moment; otherwise null. */
  #partyOf(host: Host, group: string): readonly Host[] | null {
    const current = this.#state.groups[group];
    const known = this.#known.get(host);
    const reply = known?.replies.get(group);
    if (current === undefined || known === undefined || reply?.held !== current.ticket.epoch) return null;
    const { floor, panel } = failsafeOf(current);
    if (
      panel === undefined ||
      reply.panel === undefined ||
      compareVersions(reply.floor ?? NO_VERSION, floor) !== 0
    )
      return null;
    const listed = this.#state.config?.groups
      .find(({ id }) => id === group)
      ?.sites.flatMap(({ agents = [] }) => agents);
    if (listed?.includes(host.agent) !== true || !reply.serve || !known.granted.has(group)) return null;
    if (!host.canOpen || this.#spareMs(host, known.terms) < -2 * this.#world.options.config.timings.tickMs)
      return null;
    // A shut gate waits for its database.
    if (!host.passes(group) && host.databases.has(group)) return null;
    const party = [host, ...panel.map(({ agent }) => this.#hosts.host(agent))];
    const hasToken = panel.every(({ agent, token }) => {
      const { first } = this.#known.get(this.#hosts.host(agent)) ?? {};
      return first?.failsafe?.some((one) => one.group === group && one.token === token) === true;
    });
    return hasToken && party.every((one) => this.#runs(one, host, known.terms)) ? party : null;
  }

  #runs(host: Host, holder: Host, terms: LeaseTerms): boolean {
    const handedOverAtMs = this.#known.get(host)?.handedOverAtMs ?? null;
    if (handedOverAtMs === null) return host.isResponsive;
    return this.#world.agenda.nowMs - handedOverAtMs <= this.#spareMs(holder, terms);
  }
}

function nothingKnown(): Knowledge {
  const empty = { first: null, incarnation: null, index: 0, handedOverAtMs: null };
  return { ...empty, terms: LEASE_DEFAULTS.wan, replies: new Map(), granted: new Set() };
}
