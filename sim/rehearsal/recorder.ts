/**
 * Records a run for display: who led, who was primary, the health of each site, the steps of each switch, the messages
 * between witnesses, and every audit record. The result is plain data: the page (`page/page.ts`) draws it, and `--json`
 * prints the timeline.
 *
 * The cluster state is read from the witness that has applied the most, so that a lagging witness does not turn time
 * back. All times are virtual.
 */
import { evaluateGroup } from "../../src/core/health/health.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import type { Opinion } from "../../src/core/model/observation.js";
import type { AuditRecord, Plan, State, StepName } from "../../src/core/model/state.js";
import type { Effect, Input, PeerMessage } from "../../src/core/witness/contract.js";
import type { Hosts } from "../hosts/hosts.js";
import type { Process, World } from "../world.js";

/** The role of a witness from `atMs` on. */
export interface RoleSpan {
  readonly atMs: number;
  readonly witness: string;
  readonly role: "leader" | "follower" | "candidate" | "pre-candidate" | "down" | "frozen";
  readonly term: number;
}

export interface HealthSpan {
  readonly atMs: number;
  readonly group: string;
  readonly site: string;
  readonly verdict: Opinion;
}

/** The ticket of a group from `atMs` on. */
export interface TicketSpan {
  readonly atMs: number;
  readonly group: string;
  readonly site: string | null;
  readonly status: "none" | "held" | "revoked";
  readonly epoch: number;
}

/** Whether an agent let traffic of the group in, from `atMs` on. */
export interface GateSpan {
  readonly atMs: number;
  readonly group: string;
  readonly site: string;
  readonly agent: string;
  readonly open: boolean;
}

/** One attempt of one step. */
export interface StepSpan {
  readonly fromMs: number;
  /** Null: it had not ended when the run did. */
  toMs: number | null;
  readonly group: string;
  readonly epoch: number;
  readonly step: StepName;
  readonly attempt: number;
  readonly by: string;
  outcome: string;
}

/** A plan as it was last seen. */
export interface SeenPlan {
  readonly atMs: number;
  readonly plan: Plan;
}

export interface PublishedRecord {
  readonly atMs: number;
  readonly record: AuditRecord;
}

/** A message between witnesses; `arrivedMs` null: it was lost, or still on its way. */
export interface SentMessage {
  readonly sentMs: number;
  arrivedMs: number | null;
  readonly from: string;
  readonly to: string;
  readonly what: string;
}

export interface Applied {
  readonly atMs: number;
  readonly witness: string;
  readonly index: number;
}

/** The recorded data of a run. */
export interface Recording {
  readonly config: ClusterConfig;
  readonly roles: readonly RoleSpan[];
  readonly health: readonly HealthSpan[];
  readonly tickets: readonly TicketSpan[];
  readonly gates: readonly GateSpan[];
  readonly steps: readonly StepSpan[];
  /** Every plan, in the order in which they were decided. */
  readonly plans: readonly SeenPlan[];
  readonly timeline: readonly PublishedRecord[];
  readonly messages: readonly SentMessage[];
  readonly applied: readonly Applied[];
}

/** Maximum number of recorded messages, so that a browser can still open the page. */
const MESSAGES_MAX = 40_000;

/** What a message is called on the page; null: not worth an arrow. */
function nameOf(message: PeerMessage): string | null {
  if (message.kind === "raft") return message.message.type.replace(/^Msg/, "");
  return message.kind === "muster" ? null : message.kind;
}

export class Recorder implements Recording {
  readonly config: ClusterConfig;
  readonly roles: RoleSpan[] = [];
  readonly health: HealthSpan[] = [];
  readonly tickets: TicketSpan[] = [];
  readonly gates: GateSpan[] = [];
  readonly steps: StepSpan[] = [];
  readonly plans: SeenPlan[] = [];
  readonly timeline: PublishedRecord[] = [];
  readonly messages: SentMessage[] = [];
  readonly applied: Applied[] = [];
  readonly #world: World;
  readonly #hosts: Hosts;
  readonly #told = new Set<string>();
  readonly #inTransit = new Map<object, SentMessage>();
  readonly #lastApplied = new Map<string, number>();
  readonly #lastRole = new Map<string, string>();
  #known: State | null = null;

  constructor(world: World, hosts: Hosts) {
    this.#world = world;
    this.#hosts = hosts;
    this.config = world.options.config;
    for (const process of world.processes)
      this.#onRole(process, process.witness === null ? "down" : "follower", 0);
    world.watch({
      onInput: (process, input) => this.#onInput(process, input),
      onEffect: (process, effect) => this.#onEffect(process, effect),
      onDurable: (process, { release }) => {
        for (const { to, message } of release) this.#onSent(process.id, to, message);
      },
      onStep: (process) => this.#onStep(process),
      onStart: (process) => this.#onRole(process, "follower", 0),
      onCrash: (process) => this.#onRole(process, "down", 0),
    });
  }

  get #nowMs(): number {
    return this.#world.agenda.nowMs;
  }

  /** The state of the witness that has applied most. */
  get state(): State | null {
    return this.#known;
  }

  /** Records that a process was paused or resumed; the world has no event for that. */
  look(): void {
    for (const process of this.#world.processes) {
      const last = this.#lastRole.get(process.id);
      if (process.paused && process.witness !== null && last !== "frozen") this.#onRole(process, "frozen", 0);
      else if (!process.paused && last === "frozen") this.#onRole(process, "follower", 0);
    }
  }

  #onRole({ id }: Process, role: RoleSpan["role"], term: number): void {
    this.#lastRole.set(id, role);
    this.roles.push({ atMs: this.#nowMs, witness: id, role, term });
  }

  #onInput(process: Process, input: Input): void {
    if (input.kind !== "message") return;
    const message = this.#inTransit.get(input.message);
    if (message === undefined || message.to !== process.id) return;
    this.#inTransit.delete(input.message);
    message.arrivedMs = this.#nowMs;
  }

  #onEffect(process: Process, effect: Effect): void {
    if (effect.kind === "send") return this.#onSent(process.id, effect.to, effect.message);
    if (effect.kind !== "publish") return;
    const { event } = effect;
    if (event.kind === "role") this.#onRole(process, event.role as RoleSpan["role"], event.term);
    if (event.kind !== "audit") return;
    const { record } = event;
    const place = `${record.index}.${record.seq}`;
    if (this.#told.has(place)) return;
    this.#told.add(place);
    this.timeline.push({ atMs: this.#nowMs, record });
  }

  #onSent(from: string, to: string, message: PeerMessage): void {
    const what = nameOf(message);
    if (what === null || this.messages.length >= MESSAGES_MAX) return;
    const sent: SentMessage = { sentMs: this.#nowMs, arrivedMs: null, from, to, what };
    this.messages.push(sent);
    this.#inTransit.set(message, sent);
  }

  /** Gates close by themselves, in the kernel, without any effect to observe. */
  #lookAtGates(): void {
    for (const host of this.#hosts.all) {
      for (const group of host.gates.keys()) {
        const open = host.passes(group);
        const last = this.gates.findLast((span) => span.agent === host.agent && span.group === group);
        if ((last?.open ?? false) === open) continue;
        this.gates.push({ atMs: this.#nowMs, group, site: host.site, agent: host.agent, open });
      }
    }
  }

  #onStep(process: Process): void {
    this.#lookAtGates();
    const state = process.witness?.state;
    if (state === undefined) return;
    if (this.#lastApplied.get(process.id) !== state.appliedIndex) {
      this.#lastApplied.set(process.id, state.appliedIndex);
      this.applied.push({ atMs: this.#nowMs, witness: process.id, index: state.appliedIndex });
    }
    if (this.#known !== null && state.appliedIndex <= this.#known.appliedIndex) return;
    this.#learn(this.#known, state);
    this.#known = state;
  }

  #learn(before: State | null, after: State): void {
    if (after.config === null) return;
    for (const group of after.config.groups) {
      const now = after.groups[group.id];
      const was = before?.groups[group.id];
      if (now === undefined) continue;
      if (now.ticket !== was?.ticket) this.#onTicket(group.id, now.ticket);
      if (now.plan !== was?.plan && now.plan !== null) this.#onPlan(group.id, now.plan);
      if (after.witnesses === before?.witnesses && after.config === before.config) continue;
      for (const { site, verdict } of evaluateGroup(after.config, group, after.witnesses, now))
        this.#onVerdict(group.id, site, verdict);
    }
  }

  #onTicket(group: string, { site, status, epoch }: State["groups"][string]["ticket"]): void {
    const last = this.tickets.findLast((span) => span.group === group);
    if (last?.site === site && last.status === status && last.epoch === epoch) return;
    this.tickets.push({ atMs: this.#nowMs, group, site, status, epoch });
  }

  #onVerdict(group: string, site: string, verdict: Opinion): void {
    const last = this.health.findLast((span) => span.group === group && span.site === site);
    if (last?.verdict !== verdict) this.health.push({ atMs: this.#nowMs, group, site, verdict });
  }

  #onPlan(group: string, plan: Plan): void {
    const { epoch, steps } = plan;
    const at = this.plans.findLastIndex((one) => one.plan.group === group && one.plan.epoch === epoch);
    this.plans[at < 0 ? this.plans.length : at] = { atMs: this.plans[at]?.atMs ?? this.#nowMs, plan };
    for (const { step, attempt, status, by, outcome } of steps) {
      if (attempt === 0) continue;
      const known = this.steps.findLast((span) => {
        return span.group === group && span.epoch === epoch && span.step === step && span.attempt === attempt;
      });
      if (known === undefined) {
        const fromMs = this.#nowMs;
        this.steps.push({ fromMs, toMs: null, group, epoch, step, attempt, by: by ?? "", outcome: "" });
      } else if (known.toMs === null && status !== "begun") {
        known.toMs = this.#nowMs;
        known.outcome = outcome === null ? status : `${outcome.kind}: ${outcome.message}`;
      }
    }
  }
}
