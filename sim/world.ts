/**
 * A cluster of real witnesses in virtual time. Network, disks, clocks and the outside world derive from one seed, so
 * every run can be repeated exactly. The witnesses are the production core, unchanged.
 *
 * By default, only routine network faults occur (world/network.ts). Other faults are methods of this class, of
 * `network` and of `outside`, called by a fault plan (fault-player.ts) or a test. Checkers attach with `watch`.
 */

import type { WitnessId } from "../src/core/base/ids.js";
import type { AdminRequest, AdminResponse, ExerciseRequest } from "../src/core/model/admin.js";
import { type ClusterConfig, isSingleProbe } from "../src/core/model/config.js";
import { type Release, THIS_RELEASE } from "../src/core/model/log/log-version.js";
import type { ServingSign } from "../src/core/model/observation.js";
import type { State, StepKey } from "../src/core/model/state.js";
import { isClientKey } from "../src/core/model/status/clients.js";
import type { Effect, Input, StateSnapshot } from "../src/core/witness/contract.js";
import { Witness } from "../src/core/witness/witness.js";
import type { WitnessOptions } from "../src/core/witness/witness-context.js";
import { checkSpecOf } from "../src/kinds/checks/specs.js";
import { Dice } from "./dice.js";
import { Digest } from "./digest.js";
import { isWrongPort, WINDOW } from "./document.js";
import { Agenda } from "./world/agenda.js";
import { BeatSenders } from "./world/beat-senders.js";
import { ClientPath } from "./world/client-path.js";
import { MachineClock } from "./world/clock.js";
import { ColdServices } from "./world/cold-services.js";
import { Disk } from "./world/disk.js";
import { DiskWriter } from "./world/disk-writer.js";
import { Network } from "./world/network.js";
import { NAMES, Outside } from "./world/outside.js";
import { preflightFaults } from "./world/preflight.js";
import { Receivers } from "./world/receivers.js";
import { StepExecution } from "./world/step-execution.js";

type Persist = Extract<Effect, { kind: "persist" }>;

/**
 * One witness process with its disk. `incarnation` grows with each start; effects of earlier incarnations are
 * discarded.
 */
export interface Process {
  readonly id: WitnessId;
  readonly dice: Dice;
  readonly clock: MachineClock;
  disk: Disk;
  witness: Witness | null;
  /** The release it runs; changed only while it is down. */
  release: Release;
  /** Its own configuration, which may differ from the world's. */
  config: ClusterConfig;
  incarnation: number;
  paused: boolean;
  pausedAtMs: number;
  /** An operator keeps its machine off, so it does not start. */
  isKeptOff: boolean;
  /** How many disks it lost. */
  disksLost: number;
  /** The disk writer of this incarnation; null while it is down. */
  writer: DiskWriter | null;
  /** Write latency, minimum and maximum; null: the world's default. */
  diskMs: readonly [number, number] | null;
  /** Writes fail. */
  isDiskFull: boolean;
  /** The disk has filled up, but the log still fits into the space that the witness had reserved. */
  isOnReserve: boolean;
  /** The operations waiting on a stalled disk, in order; null: it is not stalled. */
  stuck: (() => void)[] | null;
  /** Inputs that came while it was paused. */
  readonly held: Input[];
  /** Inputs that wait for its next turn, as in a busy event loop. */
  readonly turn: Input[];
  /** How long each source of unauthenticated load keeps its thread busy; and the largest value. Unit: ms. */
  readonly outsideLoadMs: number[];
  busyMs: number;
  /** The replicated state that watchers saw last in this incarnation. */
  seen: State | null;
  tickedAtMs: number;
  /** Steps of switches that it waits for. */
  readonly steps: Map<string, StepExecution>;
  /** It dies after this many more effects, in the middle of a step; null: no crash is scheduled. */
  effectsLeft: number | null;
}

/** A read-only observer of the run. */
export interface Watcher {
  /** Every input, before it is delivered. */
  onInput?(process: Process, input: Input): void;
  /** After every step of a witness, except those in which nothing happened. */
  onStep?(process: Process): void;
  /** After a step that replaced its replicated state, and after the first of an incarnation. */
  onState?(process: Process): void;
  /** Every effect, before it is performed. */
  onEffect?(process: Process, effect: Effect): void;
  /** A write has become durable. */
  onDurable?(process: Process, effect: Persist): void;
  onStart?(process: Process): void;
  onCrash?(process: Process): void;
  /** It resumes after a pause. */
  onResume?(process: Process): void;
  /** Its disk must not be used, so it does not come up. */
  onRefused?(process: Process): void;
}

export interface WorldOptions {
  readonly seed: number;
  readonly config: ClusterConfig;
  /** Share of messages and probes lost, 0 to 1. */
  readonly loss: number;
  readonly delayMs: readonly [number, number];
  /** How long a write takes; default 0 to 5 ms. */
  readonly diskMs?: readonly [number, number];
  /**
   * Messages from peers, agents and the disk wait up to this long and are processed together; default 0: one by one.
   */
  readonly turnMs?: number;
  /** The release that all witnesses start with, including those that join later; absent: this one. */
  readonly release?: Release;
  /** How wrong the rate of most clocks is; absent: up to 1 % at witnesses, and the configured drift at agents. */
  readonly clockError?: number | undefined;
  /** When a witness compacts its log; absent: as in production. */
  readonly limits?: WitnessOptions["limits"];
  /** Maximum number of observations in a view that is sent whole; absent: as in production. */
  readonly smallView?: number;
}

const DISK_MS = [0, 5] as const;
/** Time after which a lost snapshot is reported as failed. */
const SNAPSHOT_TIMEOUT_MS = 2000;
/** Estimated size of a snapshot without its history, and of each history record. Unit: bytes. */
const SNAPSHOT_BYTES = [4000, 300] as const;
/** Maximum time that a probe waits. Unit: ms. */
const PROBE_MS = 200;
/** Inputs that wait for the end of a turn, as in production. Any other input is processed at once, after the queue. */
const WAITS: ReadonlySet<Input["kind"]> = new Set(["message", "persisted", "agent_report", "beat"]);
/** Timeout for looking up a group's names. Unit: ms. */
const LOOK_MS = 1000;
/** A tenth of the time in production, so that a run sees several rounds. Unit: ms. */
export const PREFLIGHT_EVERY_MS = 3000;
/** The duration of a preflight check. Unit: ms. */
const PREFLIGHT_MS = 400;
const TOO_LATE = { kind: "ambiguous", text: "no answer in time" } as const;
/** Maximum uptime of a machine when its witness starts. */
const UPTIME_MS_MAX = 1_000_000;

export class World {
  readonly agenda = new Agenda();
  readonly outside = new Outside();
  readonly clientPath: ClientPath = new ClientPath(this);
  readonly network: Network;
  readonly receivers: Receivers;
  readonly beats: BeatSenders;
  readonly coldServices: ColdServices;
  readonly processes: Process[];
  /** A hash of everything that happened, for comparing two runs. */
  readonly digest = new Digest();
  /** Write latency, minimum and maximum. */
  diskMs: readonly [number, number];
  readonly options: WorldOptions;
  /** Indexed by callback, since most watchers have only a few and the lists are read for every event. */
  #watchers: { readonly [K in keyof Watcher]-?: readonly Seeing<K>[] } = {
    onInput: [],
    onStep: [],
    onState: [],
    onEffect: [],
    onDurable: [],
    onStart: [],
    onCrash: [],
    onResume: [],
    onRefused: [],
  };
  readonly #answers = new Map<string, (response: AdminResponse) => void>();
  #requests = 0;

  constructor(options: WorldOptions) {
    this.options = options;
    this.network = new Network(this.agenda, options.seed, options.loss, options.delayMs);
    this.receivers = new Receivers(this.agenda, options.seed);
    this.diskMs = options.diskMs ?? DISK_MS;
    this.processes = options.config.witnesses.map(({ id }) => this.#made(id, options.config));
    for (const process of this.processes) this.start(process);
    this.beats = new BeatSenders(this);
    this.coldServices = new ColdServices(this);
  }

  #made(id: WitnessId, config: ClusterConfig): Process {
    const dice = new Dice(this.options.seed, `process ${id}`);
    const { clockError } = this.options;
    const error =
      clockError === undefined
        ? (dice.between(0, 200) - 100) / 10_000
        : dice.pick([-1, 0, 1, 1]) * clockError;
    return {
      id,
      dice,
      clock: new MachineClock(0, 0, 1 + error),
      disk: new Disk(this.options.config.cluster, id, 0),
      isKeptOff: false,
      disksLost: 0,
      writer: null,
      witness: null,
      release: this.options.release ?? THIS_RELEASE,
      config,
      incarnation: 0,
      paused: false,
      pausedAtMs: 0,
      diskMs: null,
      isDiskFull: false,
      isOnReserve: false,
      stuck: null,
      held: [],
      turn: [],
      outsideLoadMs: [],
      busyMs: 0,
      seen: null,
      tickedAtMs: 0,
      steps: new Map(),
      effectsLeft: null,
    };
  }

  watch(watcher: Watcher): void {
    const before = this.#watchers;
    this.#watchers = {
      onInput: joined(before.onInput, watcher, "onInput"),
      onStep: joined(before.onStep, watcher, "onStep"),
      onState: joined(before.onState, watcher, "onState"),
      onEffect: joined(before.onEffect, watcher, "onEffect"),
      onDurable: joined(before.onDurable, watcher, "onDurable"),
      onStart: joined(before.onStart, watcher, "onStart"),
      onCrash: joined(before.onCrash, watcher, "onCrash"),
      onResume: joined(before.onResume, watcher, "onResume"),
      onRefused: joined(before.onRefused, watcher, "onRefused"),
    };
  }

  /** Another witness, with an empty disk and a configuration of its own that names it. */
  join(id: WitnessId, config: ClusterConfig): Process {
    const process = this.#made(id, config);
    this.processes.push(process);
    this.start(process);
    return process;
  }

  process(id: string): Process {
    const found = this.processes.find((process) => process.id === id);
    if (found === undefined) throw new Error(`no witness ${id}`);
    return found;
  }

  /** Runs for `durationMs` of virtual time. */
  run(durationMs: number): void {
    const untilMs = this.agenda.nowMs + durationMs;
    while (this.agenda.step(untilMs));
  }

  /** Runs until `holds` or `limitMs` of virtual time have passed; returns whether it held. */
  runUntil(holds: () => boolean, limitMs: number): boolean {
    const untilMs = this.agenda.nowMs + limitMs;
    while (!holds()) if (!this.agenda.step(untilMs)) return holds();
    return true;
  }

  /**
   * Starts a witness on its disk, with its previous configuration or a new one. It does not come up on a stalled disk,
   * or on one that the storage refuses.
   */
  start(process: Process, config: ClusterConfig = process.config): void {
    if (process.witness !== null || process.stuck !== null || process.isKeptOff) return;
    const found = process.disk.open();
    if (found === null) {
      for (const watcher of this.#watchers.onRefused) watcher.onRefused(process);
      return this.note("refused", process);
    }
    const { restored } = found;
    const { seed, limits, smallView } = this.options;
    process.config = config;
    process.incarnation++;
    process.paused = false;
    process.seen = null;
    process.writer = new DiskWriter(process.disk, found.verification, restored, {
      agenda: this.agenda,
      dice: process.dice,
      latencyMs: () => process.diskMs ?? this.diskMs,
      atDisk: (work) => this.#atDisk(process, work),
      fails: () => {
        if (process.isDiskFull) this.crash(process);
        return process.isDiskFull;
      },
    });
    process.clock.reboot(this.agenda.nowMs, process.dice.between(0, UPTIME_MS_MAX));
    process.tickedAtMs = this.agenda.nowMs;
    process.witness = new Witness({
      self: process.id,
      config,
      configHash: "hash",
      seed: seed + process.incarnation * 7919,
      incarnation: process.incarnation,
      ...(limits === undefined ? {} : { limits }),
      ...(smallView === undefined ? {} : { smallView }),
      preflightMs: PREFLIGHT_EVERY_MS,
      release: process.release,
    });
    this.note("start", process);
    for (const watcher of this.#watchers.onStart) watcher.onStart(process);
    this.input(process, process.incarnation, {
      kind: "restored",
      monoMs: process.clock.uptimeMs(this.agenda.nowMs),
      hardState: restored.hardState,
      base: restored.base,
      entries: restored.entries,
      snapshot: restored.snapshot,
      adopted: restored.adopted,
      disk: restored.diskId,
      recovering: restored.recovering,
    });
    this.#tick(process, process.incarnation);
  }

  /** The process is gone at once; of its writes in flight some may be durable, unless the disk is stalled. */
  crash(process: Process): void {
    if (process.witness === null) return;
    for (const watcher of this.#watchers.onCrash) watcher.onCrash(process);
    process.writer?.crash(process.stuck !== null);
    process.writer = null;
    process.held.length = 0;
    process.turn.length = 0;
    if (process.stuck !== null) process.stuck = [];
    process.witness = null;
    process.effectsLeft = null;
    process.incarnation++;
    for (const execution of process.steps.values()) execution.abandon();
    process.steps.clear();
    this.note("crash", process);
  }

  /** The data directory of a witness that is down is lost: it will start on another disk. */
  wipe(process: Process): void {
    process.disk = new Disk(this.options.config.cluster, process.id, ++process.disksLost);
    this.note("wipe", process);
  }

  /** From now on the disk does not respond. The process keeps running, and a crash leaves the disk stalled. */
  stallDisk(process: Process): void {
    process.stuck ??= [];
    this.note("stall", process);
  }

  /** The disk recovers: pending operations complete at once, in order. */
  unstallDisk(process: Process): void {
    const stuck = process.stuck ?? [];
    process.stuck = null;
    this.note("unstall", process);
    for (const work of stuck) work();
  }

  /** SIGSTOP: ticks, messages and completions wait until `resume`. */
  pause(process: Process): void {
    if (!process.paused) process.pausedAtMs = this.agenda.nowMs;
    process.paused = true;
    // The step scheduled for these inputs will find the process paused, and no other would be scheduled.
    process.held.push(...process.turn.splice(0));
  }

  /**
   * SIGCONT: queued inputs are read in arrival order, before the next tick is due. But the process's own timers run
   * first, so a probe's answer that waited longer than the probe's timeout is too late.
   */
  resume(process: Process): void {
    if (!process.paused) return;
    process.paused = false;
    for (const watcher of this.#watchers.onResume) watcher.onResume(process);
    const { incarnation } = process;
    const isLate = this.agenda.nowMs - process.pausedAtMs > PROBE_MS;
    for (const input of process.held.splice(0))
      this.input(
        process,
        incarnation,
        isLate && input.kind === "probed" ? { ...input, result: TOO_LATE } : input,
      );
  }

  /**
   * Unauthenticated connections keep the thread busy for up to `ms` between two steps of the witness, until the
   * returned function is called. The drivers limit their combined share, so only the largest value counts.
   */
  occupy(process: Process, ms: number): () => void {
    const { outsideLoadMs } = process;
    const change = (): void => {
      process.busyMs = Math.max(0, ...outsideLoadMs);
    };
    outsideLoadMs.push(ms);
    change();
    return () => {
      outsideLoadMs.splice(outsideLoadMs.indexOf(ms), 1);
      change();
    };
  }

  /** SIGTERM: the witness hands over first, if it leads. */
  stop(process: Process): void {
    this.input(process, process.incarnation, { kind: "stop" });
  }

  /** A client asks the witness; the answer comes in virtual time. */
  request(
    process: Process,
    request: AdminRequest | ExerciseRequest,
    onAnswer: (response: AdminResponse) => void,
  ): string {
    const id = `client-${++this.#requests}`;
    this.#answers.set(id, onAnswer);
    this.input(process, process.incarnation, { kind: "request", id, request });
    return id;
  }

  /** The client of that request hangs up; the request may still be carried out. */
  abandon(process: Process, id: string): void {
    this.#answers.delete(id);
    this.input(process, process.incarnation, { kind: "abandoned", id });
  }

  /** Adds an action on the world to its trace. */
  note(what: string, process: Process | null = null): void {
    this.digest.add(this.agenda.nowMs);
    this.digest.text(what);
    if (process !== null) this.digest.text(process.id);
  }

  #tick(process: Process, incarnation: number): void {
    if (process.incarnation !== incarnation) return;
    if (!process.paused) this.input(process, incarnation, this.#beat(process));
    const { tickMs } = this.options.config.timings;
    this.agenda.in(tickMs + process.dice.between(0, 4), () => this.#tick(process, incarnation));
  }

  #wake(process: Process, incarnation: number, atMonoMs: number): void {
    const { clock } = process;
    const inMs = Math.ceil((atMonoMs - clock.uptimeMs(this.agenda.nowMs)) / clock.rate);
    this.agenda.in(Math.max(1, inMs), () => {
      if (process.incarnation === incarnation && !process.paused)
        this.input(process, incarnation, this.#beat(process));
    });
  }

  /** A tick now. */
  #beat(process: Process): Input {
    const { nowMs } = this.agenda;
    process.tickedAtMs = nowMs;
    const { clock } = process;
    return {
      kind: "tick",
      monoMs: clock.uptimeMs(nowMs),
      awakeMs: clock.monoMs(nowMs),
      wallMs: clock.wallMs(nowMs),
      isShortOfCpu: clock.isShortOfCpu,
      busy: Math.min(1, process.busyMs / this.options.config.timings.tickMs),
      ...(nowMs % WINDOW.periodMs < WINDOW.openMs ? { openWindows: [WINDOW.text] } : {}),
    };
  }

  /** Delivers an input to that incarnation of a witness; any other incarnation ignores it. */
  input(process: Process, incarnation: number, input: Input): void {
    if (process.incarnation !== incarnation || process.witness === null) return;
    if (process.paused) {
      process.held.push(input);
      return;
    }
    process.turn.push(input);
    const { turnMs = 0 } = this.options;
    const isBusy = process.busyMs > 0 && input.kind !== "restored";
    const waitsMs = isBusy ? process.busyMs : WAITS.has(input.kind) ? turnMs : 0;
    if (waitsMs === 0) this.#take(process, incarnation);
    else if (process.turn.length === 1)
      this.agenda.in(process.dice.between(0, waitsMs), () => this.#take(process, incarnation));
  }

  /** A turn: the witness processes all queued inputs in one step. */
  #take(process: Process, incarnation: number): void {
    const { witness, turn } = process;
    if (process.incarnation !== incarnation || witness === null || process.paused || turn.length === 0)
      return;
    let inputs = turn.splice(0);
    // The timer reports the current time, and runs before the inputs queued with it.
    if ((process.busyMs > 0 || inputs.length > 1) && inputs.some(({ kind }) => kind === "tick"))
      inputs = [this.#beat(process), ...inputs.filter(({ kind }) => kind !== "tick")];
    const first = inputs[0]?.kind;
    const sinceTickMs = (this.agenda.nowMs - process.tickedAtMs) * Math.max(1, process.clock.rate);
    const isLate = sinceTickMs >= this.options.config.timings.tickMs;
    if (isLate && first !== "tick" && first !== "restored") inputs.unshift(this.#beat(process));
    for (const input of inputs) for (const watcher of this.#watchers.onInput) watcher.onInput(process, input);
    const effects = witness.step(...inputs);
    if (effects.length > 0) this.note(inputs.map(({ kind }) => kind).join(), process);
    for (const effect of effects) {
      if (process.effectsLeft !== null && process.effectsLeft-- <= 0) return this.crash(process);
      this.digest.effect(effect);
      for (const watcher of this.#watchers.onEffect) watcher.onEffect(process, effect);
      this.#perform(process, incarnation, effect);
    }
    const { state } = witness;
    const isNews = process.seen !== state;
    if (process.incarnation !== incarnation) return;
    // Most events are probes with the same result as the previous one, which change nothing observable.
    if (effects.length === 0 && !isNews && inputs.every(({ kind }) => kind === "probed")) return;
    process.seen = state;
    if (isNews) for (const watcher of this.#watchers.onState) watcher.onState(process);
    for (const watcher of this.#watchers.onStep) watcher.onStep(process);
  }

  #perform(process: Process, incarnation: number, effect: Effect): void {
    switch (effect.kind) {
      case "persist":
        return process.writer?.append(effect, () => this.#persisted(process, incarnation, effect));
      case "adopt":
        return process.writer?.adopt(effect.adopted);
      case "compact":
        return process.writer?.compact(effect, (base) =>
          this.input(process, incarnation, { kind: "compacted", base }),
        );
      case "check_disk":
        return this.agenda.in(DISK_MS[1], () =>
          this.#atDisk(process, () => {
            const fault = process.isDiskFull || process.isOnReserve ? "is full" : null;
            this.input(process, incarnation, { kind: "disk_checked", fault });
          }),
        );
      case "send":
        return this.#send(process, effect.to, effect.message);
      case "probe":
        return this.#probe(process, incarnation, effect);
      case "look":
        return this.#look(process, incarnation, effect.group.id);
      case "preflight":
        return this.#preflight(process, incarnation, effect);
      case "actuate":
      case "update_records":
        process.steps.set(
          keyText(effect.key),
          new StepExecution(effect, process.id, this, (outcome) => {
            process.steps.delete(keyText(effect.key));
            this.input(process, incarnation, { kind: "actuated", key: effect.key, outcome });
          }),
        );
        return;
      case "cancel":
        process.steps.get(keyText(effect.key))?.stop();
        return;
      case "notify":
        return this.receivers.send(effect, { witness: process.id, leads: leads(process) }, (result) =>
          this.input(process, incarnation, { kind: "notified", result }),
        );
      case "alarm":
        return this.receivers.alarm(effect, leads(process), (result) =>
          this.input(process, incarnation, { kind: "alarmed", alarm: effect.alarm, result }),
        );
      case "reply": {
        const answer = this.#answers.get(effect.id);
        this.#answers.delete(effect.id);
        return answer?.(effect.response);
      }
      case "halt":
        return this.crash(process);
      case "wake":
        return this.#wake(process, incarnation, effect.atMonoMs);
      case "agent_reply":
      case "prompt_agent":
      case "power_off":
      case "peers":
      case "publish":
        return;
    }
  }

  #probe(process: Process, incarnation: number, effect: Extract<Effect, { kind: "probe" }>): void {
    const { target, probe, timeoutMs } = effect;
    if (isClientKey(target)) {
      const result = this.clientPath.probe(process, target);
      return this.agenda.in("rttMs" in result ? result.rttMs : timeoutMs, () =>
        this.input(process, incarnation, { kind: "probed", target, probe, result }),
      );
    }
    const site = `site ${target.split("/")[1]}`;
    const there = this.network.travelMs(process.id, site);
    const back = this.network.travelMs(site, process.id);
    const rttMs = there === null || back === null ? Number.POSITIVE_INFINITY : there + back;
    const silence = { kind: "ambiguous", text: "no answer" } as const;
    const answer =
      rttMs >= timeoutMs
        ? silence
        : isWrongPort(effect.spec) && !this.outside.isWrongPortOpen
          ? ({ kind: "definite", rttMs, text: "connection refused" } as const)
          : this.outside.probe(target, process.id, rttMs, this.agenda.nowMs);
    const result = answer.kind === "ok" && answer.rttMs >= timeoutMs ? silence : answer;
    if (
      effect.keepOpenMs !== undefined &&
      isSingleProbe(effect.spec) &&
      checkSpecOf(effect.spec).keepsConnection
    ) {
      const onClosed = (): void => {
        const ms = this.network.travelMs(site, process.id);
        if (ms !== null)
          this.agenda.in(ms, () => this.input(process, incarnation, { kind: "probe_closed", target }));
      };
      this.outside.keep(target, process.id, result.kind === "ok" ? onClosed : null);
    }
    const isOpen = result.kind === "ambiguous" || result.kind === "failed";
    const evaluationMs = result.kind === "failed" ? this.outside.evaluationMs(target, process.id) : 0;
    this.agenda.in((isOpen ? timeoutMs : result.rttMs) + evaluationMs, () =>
      this.input(process, incarnation, { kind: "probed", target, probe, result }),
    );
  }

  /** The witness asks the name server where the group's names point. */
  #look(process: Process, incarnation: number, group: string): void {
    const { outside, network, agenda } = this;
    let isTold = false;
    const tell = (signs: readonly ServingSign[], problem: string): void => {
      if (isTold) return;
      isTold = true;
      this.input(process, incarnation, { kind: "looked", look: { group, signs, problem } });
    };
    network.send(process.id, NAMES, () => {
      const site = outside.name(group)?.site;
      network.send(NAMES, process.id, () =>
        tell(site === undefined ? [] : [{ site, text: "the name points there" }], ""),
      );
    });
    agenda.in(LOOK_MS, () => tell([], "the name server does not answer"));
  }

  /** The harmless part of each step. It draws no random numbers, so that it does not affect other packets. */
  #preflight(process: Process, incarnation: number, effect: Extract<Effect, { kind: "preflight" }>): void {
    const { group, epoch, configVersion } = effect;
    this.agenda.in(PREFLIGHT_MS, () => {
      const faults = preflightFaults(this, process.id, effect);
      this.input(process, incarnation, {
        kind: "preflighted",
        result: { group: group.id, epoch, configVersion, faults },
      });
    });
  }

  /** Runs a disk operation now, or when a stalled disk recovers. */
  #atDisk(process: Process, work: () => void): void {
    if (process.stuck === null) work();
    else process.stuck.push(work);
  }

  #persisted(process: Process, incarnation: number, effect: Persist): void {
    for (const watcher of this.#watchers.onDurable) watcher.onDurable(process, effect);
    for (const { to, message } of effect.release) this.#send(process, to, message);
    this.input(process, incarnation, { kind: "persisted", write: effect.write });
  }

  #send(process: Process, to: WitnessId, message: Extract<Effect, { kind: "send" }>["message"]): void {
    const { incarnation, disk, release } = process;
    const { logVersion } = release;
    const snapshot = message.kind === "raft" ? message.message.snapshot : null;
    const arrive = (): void => {
      const target = this.processes.find(({ id }) => id === to);
      if (target === undefined) return;
      this.input(target, target.incarnation, {
        kind: "message",
        from: process.id,
        disk: disk.id,
        logVersion,
        message,
      });
    };
    if (snapshot === null) {
      this.network.send(process.id, to, arrive);
      return;
    }
    // The sender of a snapshot is always told the outcome, exactly once.
    let isTold = false;
    const tell = (ok: boolean): void => {
      if (isTold) return;
      isTold = true;
      this.input(process, incarnation, { kind: "snapshot_sent", to, index: snapshot.index, ok });
    };
    const [body, record] = SNAPSHOT_BYTES;
    const bytes = body + record * (snapshot as StateSnapshot).data.history.length;
    const whole = (): void => {
      arrive();
      tell(true);
    };
    this.network.send(process.id, to, whole, bytes);
    this.agenda.in(SNAPSHOT_TIMEOUT_MS, () => tell(false));
  }
}

type Seeing<K extends keyof Watcher> = Watcher & Required<Pick<Watcher, K>>;

/** Appends the watcher if it has that callback. */
function joined<K extends keyof Watcher>(
  watchers: readonly Seeing<K>[],
  watcher: Watcher,
  what: K,
): readonly Seeing<K>[] {
  return watcher[what] === undefined ? watchers : [...watchers, watcher as Seeing<K>];
}

/** True while the witness believes it is the leader. */
export function leads({ witness }: Process): boolean {
  return witness?.leaderContactAgeMs(Number.MAX_SAFE_INTEGER) === 0;
}

function keyText({ group, epoch, step, attempt }: StepKey): string {
  return `${group} ${epoch} ${step} ${attempt}`;
}
