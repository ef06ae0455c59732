/**
 * A host at a site: a kernel, a disk, and an agent process with the production holder, unchanged.
 *
 * The agent's orders take time and run one after the other. A SIGSTOP may fall between any two of them; the rest run
 * when the process resumes. A killed agent's pending orders may or may not run. The kernel keeps running in any case.
 */

import { Agent } from "../../src/core/agent/agent.js";
import { mayStartBypassed } from "../../src/core/agent/bypass.js";
import type { AgentEffect, AgentInput, Memory } from "../../src/core/agent/contract.js";
import type { HandoverState } from "../../src/core/agent/handover-state.js";
import type { SiteId } from "../../src/core/base/ids.js";
import type { AgentReport } from "../../src/core/model/agents/agent.js";
import { SERVICES_FOUND } from "../../src/core/model/agents/agent.js";
import type { FailsafeMessage } from "../../src/core/model/agents/failsafe.js";
import type { ServiceChange } from "../../src/core/model/agents/service-change.js";
import { Dice } from "../dice.js";
import type { Agenda } from "../world/agenda.js";
import { MachineClock } from "../world/clock.js";
import type { Network } from "../world/network.js";
import { Database } from "./database.js";
import type { DatabaseJobs } from "./database-jobs.js";
import { Departures } from "./departures.js";
import { KernelGate } from "./kernel.js";
import { SERVICES_STOP_MS, ServiceManager } from "./service-manager.js";

type Order = Extract<AgentEffect, { kind: "arm" | "open" | "close" | "bypass" }>;

/** How long the watched process of a host may be absent. Unit: ms. */
export const PROCESS_CONFIRM_MS = 200;
export const PROCESS_ENDED = "the process has ended";
/** The time between two readings of a database. Unit: ms. */
const READ_EVERY_MS = 200;
/** The longest that a shutdown takes once it proceeds. Unit: ms. */
const POWER_OFF_MS = 1500;

/** A host's environment. */
export interface Surroundings {
  readonly agenda: Agenda;
  readonly network: Network;
  readonly seed: number;
  readonly tickMs: number;
  readonly maxClockDrift: number;
  /** The group's first `stop`; 0: it has no services. */
  stopMsOf(group: string): number;
  /** The site whose database is writable at first; null: this host has no database for the group. */
  dataSiteOf(group: string): SiteId | null;
  jobsFor(host: Host, group: string, database: Database): DatabaseJobs;
  databasesOf(group: string): readonly Database[];
  /** The agent reports to every witness. */
  report(host: Host, report: AgentReport): void;
  /** The agent sends to another one, over every path. */
  send(host: Host, message: FailsafeMessage): void;
  /** A gate may have opened, or a service started. */
  changed(host: Host, effect: AgentEffect | null): void;
  /** The agent has taken an input; none of the effects is performed yet. */
  stepped(host: Host, input: AgentInput, effects: readonly AgentEffect[]): void;
}

/** How a machine differs from one that the cluster began with. */
export interface Birth {
  /** Unique among all machines; it also stands for its address. */
  readonly machine: string;
  /** What its disk holds. */
  readonly memory?: Memory;
  /** The machine whose databases it has a copy of. */
  readonly dataOf?: Host;
}

export class Host {
  readonly agent: string;
  readonly machine: string;
  readonly site: SiteId;
  readonly clock: MachineClock;
  readonly gates: ReadonlyMap<string, KernelGate>;
  readonly services = new Map<string, ServiceManager>();
  readonly databases = new Map<string, DatabaseJobs>();
  /** By group: what the agent finds among the units when a witness prompts it. */
  readonly units = new Map<string, ServiceChange>();
  readonly departures: Departures;
  /** Its databases are copies of another machine's, and the other sites know nothing of them. */
  readonly hasClonedData: boolean;
  /** What it reports as `machineIds`. */
  machineIds: readonly string[];
  /** The groups in the agent's file, which each process reads when it starts. */
  groups: readonly string[];
  /** What is on disk: the highest epochs. */
  memory: Memory;
  /**
   * How kernel orders end: normally, with an error, late, or successfully but so late that the lease has expired when
   * the gate opens.
   */
  tools: "work" | "fail" | "crawl" | "too slow" = "work";
  /** Scales the time that working tools take for each order. */
  toolTimeFactor = 1;
  /** When an order to the kernel last failed. Unit: ms, virtual. */
  failedAtMs = Number.NEGATIVE_INFINITY;
  /** Since when its watched process is absent; null: it runs. Unit: ms, virtual. */
  processEndedAtMs: number | null = null;
  /** False: only a search could tell whether that process runs, so a prompt finds nothing out. */
  canLook = true;
  /** When it was last stopped, frozen or asleep, or its clock was set. Unit: ms, virtual. */
  disturbedAtMs = 0;
  /** The shortest and longest duration of the agent's own hooks. */
  hookMs: readonly [number, number] = [1, 40];
  /** The last process handed over to the current one, and the host was not reset in between. */
  isSuccessor = false;
  /** The process that runs or ran last, as its reports name it. */
  incarnation = 0;
  isPowered = true;
  /** Nothing starts its agent. */
  isKeptOff = false;
  /** It is off for good. */
  isScrapped = false;
  /** What this machine alone cannot reach, unlike the rest of its site. */
  cutFrom: "witnesses" | "all" | null = null;
  /** The groups that the copy of a new cluster's file only observes. The cluster's first answer removes it. */
  founding: readonly string[] = [];
  #boots = 0;
  /** The groups for which the running agent has been told of `units`. */
  readonly #lookedAt = new Set<string>();
  #isUnable = false;
  #isRefusing = false;
  #isUnfenced = false;
  readonly #around: Surroundings;
  readonly #dice: Dice;
  #holder: Agent | null = null;
  #incarnation = 0;
  /** Left by the last process, if it handed over. */
  #note: HandoverState | null = null;
  #isStopped = false;
  /** A SIGSTOP that falls between deciding on a deadline and writing it. */
  #midStep: "due" | "frozen" | null = null;
  /** It was asked to stop and has not yet; `again`: it was started meanwhile, and starts when it has stopped. */
  #ending: { again: boolean } | null = null;
  /** It got SIGTERM. */
  #isStopping = false;
  /** Continues the shutdown that waits for the agent. */
  #proceed: (() => void) | null = null;
  #isAsleep = false;
  /** The machine slept, and the agent has not run since. */
  #hasSlept = false;
  #sleptMs = 0;
  #fellAsleepAtMs = 0;
  #tickedAtMs = 0;
  /** The work that the process does when it resumes. */
  #held: (() => void)[] = [];
  /** The effective lease length: the duration of the timer that was armed last. */
  #armedForMs = 0;
  /** Orders to the kernel that are not done, oldest first. */
  #orders: Order[] = [];
  /** What is on its way to the disk, oldest first. */
  #writes: Extract<AgentEffect, { kind: "persist" }>[] = [];

  constructor(
    agent: string,
    site: SiteId,
    groups: readonly string[],
    around: Surroundings,
    { machine, memory = {}, dataOf }: Birth = { machine: agent },
  ) {
    this.agent = agent;
    this.machine = machine;
    this.machineIds = [`ip ${machine}`, `mac ${machine}`];
    this.hasClonedData = dataOf !== undefined;
    this.memory = memory;
    this.site = site;
    this.groups = groups;
    this.#around = around;
    this.#dice = new Dice(around.seed, `host ${machine}`);
    this.departures = new Departures(this, new Dice(around.seed, `departures ${machine}`));
    // Most clocks drift by the maximum allowed.
    const drift = this.#dice.pick([-1, -1, 1, 1, 0, this.#dice.between(-100, 100) / 100]);
    this.clock = new MachineClock(0, this.#dice.between(0, 1e6), 1 + drift * around.maxClockDrift);
    this.gates = new Map(
      groups.map((group) => [
        group,
        new KernelGate(this.clock, new Dice(around.seed, `gate ${machine} ${group}`)),
      ]),
    );
    for (const group of groups.filter((one) => around.stopMsOf(one) > 0)) {
      const manager = new ServiceManager(Math.min(SERVICES_STOP_MS, around.stopMsOf(group)), {
        agenda: around.agenda,
        clock: this.clock,
        dice: new Dice(around.seed, `services ${machine} ${group}`),
        isAsleep: () => this.#isAsleep,
        changed: () => around.changed(this, null),
      });
      this.services.set(group, manager);
    }
    for (const group of groups) this.#addDatabase(group, dataOf?.databases.get(group)?.database);
    for (const [group, gate] of this.gates) gate.isBypassed = memory[group]?.ungated === true;
    this.start();
  }

  #addDatabase(group: string, original: Database | undefined): void {
    const around = this.#around;
    const primary = around.dataSiteOf(group);
    if (primary === null) return;
    const database: Database = new Database(this.site, {
      agenda: around.agenda,
      network: around.network,
      clock: this.clock,
      dice: new Dice(around.seed, `database ${this.machine} ${group}`),
      isAsleep: () => this.#isAsleep,
      peers: () => (original === undefined ? around.databasesOf(group) : [database]),
    });
    database.setUp(primary);
    if (original !== undefined) database.copyFrom(original);
    else if (this.machine !== this.agent) database.empty();
    this.databases.set(group, around.jobsFor(this, group, database));
  }

  #readDatabase(incarnation: number, group: string, jobs: DatabaseJobs): void {
    this.#around.agenda.in(jobs.database.machine.dice.between(READ_EVERY_MS / 2, READ_EVERY_MS), () => {
      if (this.#incarnation !== incarnation) return;
      const facts = jobs.read();
      this.#when(() => {
        this.#input(incarnation, { kind: "data_read", group, facts });
        this.#readDatabase(incarnation, group, jobs);
      });
    });
  }

  /** Names its running kernel. */
  get id(): string {
    return `${this.machine} boot ${this.#boots}`;
  }

  get isRunning(): boolean {
    return this.#holder !== null;
  }

  /** The agent runs and reads its messages. */
  get isResponsive(): boolean {
    return this.#holder !== null && !this.#isStopped && !this.#isAsleep && !this.#isStopping;
  }

  /** The kernel does as it is told, and promptly. */
  get canOpen(): boolean {
    return this.tools === "work" && !this.#isUnable;
  }

  /** Nothing keeps the agent from its work. */
  get isSound(): boolean {
    for (const { hasFailedStart } of this.services.values()) if (hasFailedStart) return false;
    for (const { database, faults } of this.databases.values())
      if (!database.isAnswering || database.isRestored || database.ailments.has("full") || faults.size > 0)
        return false;
    return (
      this.isRunning && !this.#isStopped && !this.#isAsleep && this.canOpen && this.processEndedAtMs === null
    );
  }

  /** It cannot open a gate, which its agent's preflight check detects. */
  get isUnable(): boolean {
    return this.#isUnable;
  }

  setUnable(isUnable: boolean): void {
    this.#isUnable = isUnable;
    this.#check(this.#incarnation);
  }

  /** It would refuse clients, which its agent's preflight check detects. */
  get isRefusing(): boolean {
    return this.#isRefusing;
  }

  setRefusing(isRefusing: boolean): void {
    this.#isRefusing = isRefusing;
    this.#check(this.#incarnation);
  }

  /** Its service listens on a port that the gate does not cover, which its agent's preflight check detects. */
  get isUnfenced(): boolean {
    return this.#isUnfenced;
  }

  setUnfenced(isUnfenced: boolean): void {
    this.#isUnfenced = isUnfenced;
    this.#check(this.#incarnation);
  }

  #check(incarnation: number): void {
    const faults = [
      ...(this.#isUnable ? [{ code: "no_interface", message: "there is no eth1", blocks: true }] : []),
      ...(this.#isRefusing ? [{ code: "not_listening", message: "port 80 is local", blocks: false }] : []),
      ...(this.#isUnfenced ? [{ code: "port_unfenced", message: "port 443 is open", blocks: false }] : []),
    ];
    for (const group of this.gates.keys())
      this.#when(() => this.#input(incarnation, { kind: "checked", group, faults }));
  }

  /** `pollMs`: the time until the agent's next poll. */
  setProcess(state: "runs" | "ended", pollMs = 0): void {
    this.processEndedAtMs = state === "runs" ? null : this.#around.agenda.nowMs;
    if (pollMs === 0) this.#watch(this.#incarnation);
    else this.#around.agenda.in(pollMs, () => this.#watch(this.#incarnation));
  }

  #watch(incarnation: number): void {
    const absent = this.processEndedAtMs === null ? null : PROCESS_ENDED;
    for (const group of this.gates.keys())
      this.#when(() => this.#input(incarnation, { kind: "watched", group, watch: 0, absent }));
  }

  setUnit(group: string, change: ServiceChange | null): void {
    if (change === null) this.units.delete(group);
    else this.units.set(group, change);
    if (this.#lookedAt.delete(group)) this.#tellUnit(this.#incarnation, group);
  }

  #tellUnit(incarnation: number, group: string): void {
    const change = this.units.get(group) ?? null;
    if (change !== null) this.#lookedAt.add(group);
    this.#when(() => this.#input(incarnation, { kind: "service", group, change }));
  }

  /** Traffic of the group passes now. */
  passes(group: string): boolean {
    const gate = this.gates.get(group);
    return !this.#isAsleep && gate !== undefined && (gate.isFreed || gate.passes(this.#around.agenda.nowMs));
  }

  get isReachable(): boolean {
    return this.isPowered && !this.#isAsleep;
  }

  /** A client gets in, with or without a lease. */
  admits(group: string): boolean {
    return this.passes(group) || (this.isReachable && this.gates.get(group)?.isBypassed === true);
  }

  /** A connection that the gate lets through is accepted. A read-only database accepts it too. */
  accepts(group: string): boolean {
    const jobs = this.databases.get(group);
    const hasDatabase = jobs?.isLeader !== true || jobs.database.isWorking;
    return this.isReachable && hasDatabase && this.services.get(group)?.isUp !== false;
  }

  /** Starts the agent on what its disk holds. */
  start(): void {
    // A primary that has left serves after a boot, although its agent is disabled.
    if (this.isKeptOff && !this.isScrapped) this.departures.resume();
    if (this.isKeptOff || this.isScrapped) return;
    if (!this.isPowered)
      for (const [group, manager] of this.services)
        if (this.memory[group]?.ungated === true) manager.bootBypassed();
    this.isPowered = true;
    if (this.#holder !== null) {
      if (this.#ending !== null) this.#ending.again = true;
      return;
    }
    this.departures.resume();
    this.#incarnation++;
    const incarnation = this.#incarnation;
    const unleased = [...this.services].filter(([, one]) => one.runsWithoutLease);
    this.incarnation = this.#dice.between(1, 1e9);
    this.#holder = new Agent({
      agent: this.agent,
      site: this.site,
      incarnation: this.incarnation,
      host: this.id,
      groups: this.groups,
      found: Object.fromEntries(unleased.map(([group]) => [group, SERVICES_FOUND])),
      services: Object.fromEntries([...this.services].map(([group, { needMs }]) => [group, needMs])),
      watches: Object.fromEntries(
        [...this.gates.keys()].map((group) => [
          group,
          [{ confirmMs: PROCESS_CONFIRM_MS, isOnlyAtPrimary: false }],
        ]),
      ),
    });
    this.#tickedAtMs = this.#around.agenda.nowMs;
    this.isSuccessor = this.#note !== null;
    const openGates = [...this.gates].flatMap(([group, gate]) => {
      const door = gate.door(this.#around.agenda.nowMs);
      return door === null ? [] : [[group, door] as const];
    });
    const bypassed = this.groups.filter(
      (group) => this.gates.get(group)?.isBypassed && mayStartBypassed(this.memory[group]),
    );
    const observed = bypassed.filter(
      (group) => this.founding.includes(group) && !this.memory[group]?.ungated,
    );
    const note = this.#note === null ? {} : { note: this.#note };
    this.#note = null;
    this.#input(incarnation, {
      kind: "restored",
      monoMs: this.#monoMs,
      memory: this.memory,
      openGates: Object.fromEntries(openGates),
      ...(bypassed.length > 0 && { bypassed }),
      ...(observed.length > 0 && { observed }),
      left: [...this.departures.records.values()],
      deadlines: Object.fromEntries([...this.services].map(([group, one]) => [group, one.untilMonoMs])),
      databases: Object.fromEntries(
        [...this.databases].map(([group, { database }]) => [
          group,
          this.#monoMs + Math.max(0, database.leftMs),
        ]),
      ),
      ...note,
    });
    for (const [group, jobs] of this.databases) this.#readDatabase(incarnation, group, jobs);
    if (this.#isUnable || this.#isRefusing || this.#isUnfenced) this.#check(incarnation);
    if (this.processEndedAtMs !== null) this.#watch(incarnation);
    this.#tick(incarnation);
  }

  /** kill -9. */
  kill(): void {
    this.#disturb();
    this.#exit();
  }

  /** The host loses power, and with it the kernel's gates and the services. `start` boots it. */
  powerOff(): void {
    this.kill();
    this.isPowered = false;
    this.#boots++;
    this.#proceed = null;
    for (const manager of this.services.values()) manager.powerOff();
    for (const { database } of this.databases.values()) {
      database.kill();
      if (Number.isFinite(database.leftMs)) database.leftMs = Number.NEGATIVE_INFINITY;
    }
    for (const [group, gate] of this.gates) {
      gate.close();
      gate.isBypassed =
        this.memory[group]?.ungated === true ||
        (this.founding.includes(group) && mayStartBypassed(this.memory[group]));
    }
    this.#note = null;
  }

  /**
   * Like `poweroff`: waits for the agent, calls `onProceed`, stops the agent, and goes off. The returned function cuts
   * the power if that has not happened yet.
   */
  shutDown(onProceed?: () => void): () => void {
    if (!this.isPowered || this.#proceed !== null) return () => undefined;
    const [boots, incarnation] = [this.#boots, this.#incarnation];
    const cutPower = (): void => (this.#boots === boots ? this.powerOff() : undefined);
    this.#proceed = () => {
      this.#proceed = null;
      onProceed?.();
      this.stop();
      this.#around.agenda.in(this.#dice.between(1, POWER_OFF_MS), cutPower);
    };
    if (this.#holder === null) this.#proceed();
    else this.#when(() => this.#input(incarnation, { kind: "shutdown" }));
    return cutPower;
  }

  scrap(): void {
    this.powerOff();
    this.isScrapped = true;
    this.databases.clear();
    for (const gate of this.gates.values()) gate.close();
  }

  /** Makes it a host that serves without an agent, and never had one. `start` adds the agent. */
  removeAgent(): void {
    this.kill();
    this.memory = {};
    for (const gate of this.gates.values()) {
      gate.close();
      gate.isBypassed = true;
    }
  }

  #disturb(): void {
    this.disturbedAtMs = this.#around.agenda.nowMs;
  }

  #exit(): void {
    if (this.#holder === null) return;
    this.#isStopping = false;
    this.#holder = null;
    this.#incarnation++;
    this.#ending = null;
    this.#isStopped = false;
    this.#held = [];
    this.#lookedAt.clear();
    for (const jobs of this.databases.values()) jobs.abandon();
    this.#midStep = null;
    for (const order of this.#orders.splice(0, this.#dice.between(0, this.#orders.length))) this.#do(order);
    this.#orders = [];
    this.#writes = [];
  }

  /** SIGTERM. */
  stop(): void {
    this.#disturb();
    this.#isStopping = this.#holder !== null;
    if (this.#holder !== null) this.#ending ??= { again: false };
    this.#input(this.#incarnation, { kind: "stop" });
  }

  /** SIGUSR2: the process ends, and leaves its gates and its handover state to the next one. */
  handOver(): void {
    if (this.#holder !== null) this.#ending ??= { again: false };
    const incarnation = this.#incarnation;
    this.#when(() => this.#input(incarnation, { kind: "hand_over" }));
  }

  /** SIGSTOP: nothing is read and nothing done, between any two orders. */
  freeze(): void {
    this.#disturb();
    this.#isStopped = true;
  }

  /** SIGSTOP, just before it next writes a deadline. */
  freezeBeforeDeadline(): void {
    this.#midStep ??= "due";
  }

  /** SIGCONT. */
  thaw(): void {
    if (this.#midStep === "due") this.#midStep = null;
    if (!this.#isStopped) return;
    this.#isStopped = false;
    this.#goOn();
  }

  /** The whole machine sleeps: no packet passes, no process runs, and the monotonic clock stops. */
  sleep(): void {
    this.#disturb();
    if (this.#isAsleep) return;
    this.#isAsleep = true;
    for (const manager of this.services.values()) manager.onSleep();
    this.#fellAsleepAtMs = this.#around.agenda.nowMs;
    this.clock.fallAsleep(this.#around.agenda.nowMs, true);
  }

  /**
   * Sets the wall clock forward or back, unless the machine is asleep. If it were set back after a sleep that the agent
   * has not yet noticed, nothing on the host could tell that the lease has expired: S1 excludes that
   * (docs/internals/protocol.md).
   */
  setWallClock(byMs: number): void {
    this.#disturb();
    if (!this.#isAsleep && !(byMs < 0 && this.#hasSlept)) this.clock.wallOffsetMs += byMs;
  }

  wake(): void {
    if (!this.#isAsleep) return;
    this.#disturb();
    this.#isAsleep = false;
    this.#hasSlept = true;
    this.clock.wake(this.#around.agenda.nowMs);
    this.#sleptMs += this.#around.agenda.nowMs - this.#fellAsleepAtMs;
    this.#around.changed(this, null);
    if (!this.#isStopped) this.#goOn();
  }

  /** Delivers the leader's reply or another agent's message; it is queued while the agent is not running. */
  hear(input: Extract<AgentInput, { kind: "reply" | "message" | "prompted" }>): void {
    const incarnation = this.#incarnation;
    this.#when(() => this.#input(incarnation, input.kind === "prompted" ? this.#look() : input));
    for (const group of input.kind === "prompted" && this.isRunning ? this.units.keys() : [])
      if (!this.#lookedAt.has(group)) this.#tellUnit(incarnation, group);
  }

  #look(): AgentInput {
    const running = this.processEndedAtMs === null && this.canLook ? [0] : [];
    return { kind: "prompted", running: Object.fromEntries(this.groups.map((group) => [group, running])) };
  }

  get #monoMs(): number {
    return this.clock.monoMs(this.#around.agenda.nowMs);
  }

  /** Does it now, or when the process runs again. */
  #when(work: () => void): void {
    if (this.#isStopped || this.#isAsleep) this.#held.push(work);
    else work();
  }

  #goOn(): void {
    for (const work of this.#held.splice(0)) this.#when(work);
  }

  #tick(incarnation: number): void {
    if (this.#incarnation !== incarnation || this.#holder === null) return;
    this.#beat(incarnation);
    this.#around.agenda.in(this.#around.tickMs, () => this.#when(() => this.#tick(incarnation)));
  }

  #beat(incarnation: number): void {
    this.#hasSlept = false;
    this.#tickedAtMs = this.#around.agenda.nowMs;
    this.#input(incarnation, {
      kind: "tick",
      monoMs: this.#monoMs,
      asleepMs: this.#sleptMs,
      wallOffsetMs: this.clock.wallOffsetMs + this.#sleptMs,
      isShortOfCpu: this.clock.isShortOfCpu,
    });
  }

  #input(incarnation: number, input: AgentInput): void {
    if (this.#incarnation !== incarnation || this.#holder === null) return;
    const isLate = this.#around.agenda.nowMs - this.#tickedAtMs >= this.#around.tickMs;
    if (isLate && input.kind !== "tick" && input.kind !== "restored") this.#beat(incarnation);
    if (this.#midStep === "frozen") return void this.#held.push(() => this.#input(incarnation, input));
    const effects = this.#holder?.step(input) ?? [];
    this.#around.stepped(this, input, effects);
    const at = this.#midStep === "due" ? effects.findIndex(({ kind }) => kind.endsWith("deadline")) : -1;
    for (const effect of at < 0 ? effects : effects.slice(0, at)) this.#perform(incarnation, effect);
    if (at < 0) return;
    this.freeze();
    this.#midStep = "frozen";
    this.#held.push(() => {
      this.#midStep = null;
      for (const effect of effects.slice(at)) this.#perform(incarnation, effect);
    });
  }

  #perform(incarnation: number, effect: AgentEffect): void {
    const { agenda } = this.#around;
    switch (effect.kind) {
      case "arm":
      case "open":
      case "close":
      case "bypass":
        this.#orders.push(effect);
        if (effect.kind === "arm") this.#armedForMs = effect.forMs;
        if (this.#orders.length === 1) this.#next(incarnation);
        return;
      case "deadline":
        return this.services.get(effect.group)?.setDeadline(effect.untilMonoMs);
      case "start":
      case "stop": {
        const manager = this.services.get(effect.group);
        const done = (failure: string | null): void =>
          this.#when(() => this.#input(incarnation, { kind: "performed", op: effect.op, failure }));
        return effect.kind === "start" ? manager?.start(effect.refusal, done) : manager?.stop(done);
      }
      case "data_deadline":
      case "data_job":
        return this.#onDatabase(incarnation, effect);
      case "leave":
        return this.#leave(incarnation, effect);
      case "finish_leave":
        return this.#after(incarnation, 1, () => this.departures.finish());
      case "persist":
        this.#writes.push(effect);
        if (this.#writes.length === 1) this.#write(incarnation);
        return;
      case "report":
        this.#around.changed(this, effect);
        return this.#around.report(this, effect.report);
      case "send":
        return this.#around.send(this, effect.message);
      case "hold_back":
        return this.gates.get(effect.group)?.holdBack(effect.forMs, agenda.nowMs);
      case "await_requests":
      case "hook": {
        this.#around.changed(this, effect);
        const outcome = { kind: "done", code: "ok", message: "done", retriable: false, detail: "" } as const;
        const [minMs, maxMs] = effect.kind === "hook" ? this.hookMs : [1, effect.limitMs];
        return agenda.in(this.#dice.between(minMs, maxMs), () =>
          this.#when(() => this.#input(incarnation, { kind: "hooked", run: effect.run, outcome })),
        );
      }
      case "halt": {
        const { again } = this.#ending ?? { again: false };
        if (effect.note !== undefined) for (const order of this.#orders.splice(0)) this.#do(order);
        this.#exit();
        this.#note = effect.note ?? null;
        return again ? this.start() : undefined;
      }
      case "cancel":
        for (const jobs of this.databases.values()) jobs.cancel(effect.run);
        return;
      case "let_shut_down":
        // The stop must not begin before this step's other effects are performed.
        return agenda.in(0, () => this.#proceed?.());
      case "publish":
        if (effect.event.kind === "bypassed" || effect.event.kind === "bypass_ended") this.founding = [];
        return;
    }
  }

  #leave(incarnation: number, effect: Extract<AgentEffect, { kind: "leave" }>): void {
    const { op, group, together } = effect;
    for (const { role } of together.filter((one) => one.group === group))
      this.departures.release(
        effect,
        role,
        (ms, work) => this.#after(incarnation, ms, work),
        (failure) => this.#input(incarnation, { kind: "performed", op, failure }),
      );
    this.#around.changed(this, null);
  }

  /** Does it after that time, if the process still exists and as soon as it runs. */
  #after(incarnation: number, ms: number, work: () => void): void {
    this.#around.agenda.in(ms, () =>
      this.#when(() => (this.#incarnation === incarnation ? work() : undefined)),
    );
  }

  #onDatabase(incarnation: number, effect: Extract<AgentEffect, { kind: `data_${string}` }>): void {
    const jobs = this.databases.get(effect.group);
    if (jobs === undefined) return;
    if (effect.kind === "data_deadline") jobs.database.leftMs = effect.untilMonoMs - this.#monoMs;
    else
      jobs.run(effect.run, effect.job, (outcome) => {
        const facts = jobs.readAfter(effect.job);
        this.#when(() => this.#input(incarnation, { kind: "data_done", run: effect.run, outcome, facts }));
      });
  }

  /** One write at a time, and the newest supersedes all earlier ones, as in the real agent. */
  #write(incarnation: number): void {
    const count = this.#writes.length;
    const newest = this.#writes[count - 1];
    this.#around.agenda.in(this.#dice.spread(1, 150), () => {
      if (this.#incarnation !== incarnation || newest === undefined) return;
      this.memory = { ...this.memory, ...newest.memory };
      const done = this.#writes.splice(0, count);
      if (this.#writes.length > 0) this.#write(incarnation);
      for (const { write } of done) this.#when(() => this.#input(incarnation, { kind: "persisted", write }));
    });
  }

  /** The oldest order reaches the kernel after a while, and the agent hears of it after another. */
  #next(incarnation: number): void {
    const { agenda } = this.#around;
    const slow = this.tools === "crawl" ? 40 : this.toolTimeFactor;
    const extraMs = this.tools === "too slow" ? this.#armedForMs * 0.6 : 0;
    agenda.in(this.#dice.between(0, 6) * slow + extraMs, () =>
      this.#when(() => {
        if (this.#incarnation !== incarnation) return;
        const order = this.#orders[0];
        if (order === undefined) return;
        const lacks = this.#isUnable && order.kind === "open" ? "there is no eth1" : null;
        const failure = this.tools === "fail" ? "nft: no such file" : lacks;
        if (failure === null) this.#do(order);
        else this.failedAtMs = agenda.nowMs;
        agenda.in(this.#dice.between(0, 4) * slow, () =>
          this.#when(() => {
            if (this.#incarnation !== incarnation) return;
            this.#orders.shift();
            if (this.#orders.length > 0) this.#next(incarnation);
            this.#input(incarnation, { kind: "performed", op: order.op, failure });
          }),
        );
      }),
    );
  }

  #do(order: Order): void {
    const gate = this.gates.get(order.group);
    if (order.kind === "arm") gate?.arm(order.slot, order.forMs, this.#around.agenda.nowMs);
    else if (order.kind === "open") gate?.open(order.slot, order.epoch);
    else if (order.kind === "close") gate?.close();
    else if (gate !== undefined) gate.isBypassed = true;
    this.#around.changed(this, order);
  }
}
