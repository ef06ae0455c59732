/**
 * A cluster of real witnesses in virtual time: network, disks, clocks and the outside come from one seed, so that every
 * run can be repeated to the byte. The witnesses are the production core, unchanged.
 *
 * By itself only that goes wrong which networks do every day (world/network.ts). Faults are methods of this class, of
 * `network` and of `outside`; a plan of faults (fault-player.ts) or a test calls them. Checkers watch (`watch`).
 */

import type { WitnessId } from "../src/core/base/ids.js";
import type { AdminRequest, AdminResponse, ExerciseRequest } from "../src/core/model/admin.js";
import type { ClusterConfig } from "../src/core/model/config.js";
import { isSingleProbe } from "../src/core/model/config.js";
import { type Release, THIS_RELEASE } from "../src/core/model/log-version.js";
import type { ServingSign } from "../src/core/model/observation.js";
import type { State, StepKey } from "../src/core/model/state.js";
import type { Effect, Input, StateSnapshot } from "../src/core/witness/contract.js";
import type { Witness } from "../src/core/witness/witness.js";
import type { WitnessOptions } from "../src/core/witness/witness-context.js";
import { checkSpecOf } from "../src/kinds/checks/specs.js";
import { Dice } from "./dice.js";
import { Digest } from "./digest.js";
import { isWrongPort, WINDOW } from "./document.js";
import { witnessOf } from "./releases.js";
import { Agenda } from "./world/agenda.js";
import { BeatSenders } from "./world/beat-senders.js";
import { MachineClock } from "./world/clock.js";
import { Disk } from "./world/disk.js";
import { DiskWriter } from "./world/disk-writer.js";
import { Network } from "./world/network.js";
import { NAMES, Outside } from "./world/outside.js";
import { preflightFaults } from "./world/preflight.js";
import { Receivers } from "./world/receivers.js";
import { StepExecution } from "./world/step-execution.js";

type Persist = Extract<Effect, { kind: "persist" }>;

/**
 * One witness process with its disk. `incarnation` grows with each start; effects of former incarnations come to
 * nothing.
 */
export interface Process {
  readonly id: WitnessId;
  readonly dice: Dice;
  readonly clock: MachineClock;
  disk: Disk;
  witness: Witness | null;
  /** Which release it runs; changed while it is down only. */
  release: Release;
  /** Its own document, where it has another than the world's. */
  config: ClusterConfig;
  incarnation: number;
  paused: boolean;
  pausedAtMs: number;
  /** How many disks it lost. */
  disksLost: number;
  /** What this incarnation writes; null while it is down. */
  writer: DiskWriter | null;
  /** How long a write takes, from and to; null: as everywhere. */
  diskMs: readonly [number, number] | null;
  /** What is written fails. */
  isDiskFull: boolean;
  /** What a stalled disk has not answered, in order; null: it is not stalled. */
  stuck: (() => void)[] | null;
  /** Inputs that came while it was paused. */
  readonly held: Input[];
  /** Inputs that wait for its next turn, as in a busy event loop. */
  readonly turn: Input[];
  /** What strangers keep its thread busy with, one number each; and the largest of them. Unit: ms. */
  readonly strangers: number[];
  busyMs: number;
  /** The replicated state that watchers saw last in this incarnation. */
  seen: State | null;
  tickedAtMs: number;
  /** Steps of switches that it waits for. */
  readonly steps: Map<string, StepExecution>;
  /** It dies after so many more effects, in the midst of a step; null: not by itself. */
  effectsLeft: number | null;
}

/** Sees what happens, and changes nothing. */
export interface Watcher {
  /** Every input, before it is handed in. */
  onInput?(process: Process, input: Input): void;
  /** After every step of a witness, but for those in which nothing happened. */
  onStep?(process: Process): void;
  /** After a step that replaced its replicated state, and after the first of an incarnation. */
  onState?(process: Process): void;
  /** Every effect, before it is performed. */
  onEffect?(process: Process, effect: Effect): void;
  /** A write has become durable. */
  onDurable?(process: Process, effect: Persist): void;
  onStart?(process: Process): void;
  onCrash?(process: Process): void;
  /** It goes on after a pause. */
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
  /** Messages of peers, agents and the disk wait for up to so long and are taken at once; default 0: one by one. */
  readonly turnMs?: number;
  /** Which release everybody begins with, and who joins later; absent: this one. */
  readonly release?: Release;
  /** When a witness cuts its log; absent: as in production. */
  readonly limits?: WitnessOptions["limits"];
  /** Up to how many observations a view is sent whole; absent: as in production. */
  readonly smallView?: number;
}

const DISK_MS = [0, 5] as const;
/** After so long a snapshot that was lost is given up. */
const SNAPSHOT_PATIENCE_MS = 2000;
/** What a snapshot weighs besides its history, and each record of that. Unit: bytes, by rule of thumb. */
const SNAPSHOT_BYTES = [4000, 300] as const;
/** No probe waits longer. Unit: ms. */
const PROBE_MS = 200;
/** What waits for the end of a turn in production too; all else is taken at once, with what waits before it. */
const WAITS: ReadonlySet<Input["kind"]> = new Set(["message", "persisted", "agent_report", "beat"]);
/** A look at the names ends after so long. Unit: ms. */
const LOOK_MS = 1000;
/** A tenth of the time in production, so that a run sees several rounds. Unit: ms. */
export const PREFLIGHT_EVERY_MS = 3000;
/** A preflight check takes so long. Unit: ms. */
const PREFLIGHT_MS = 400;
const TOO_LATE = { kind: "ambiguous", text: "no answer in time" } as const;
/** A machine may be up for so long before the world looks at it. */
const UPTIME_MS_MAX = 1_000_000;

export class World {
  readonly agenda = new Agenda();
  readonly outside = new Outside();
  readonly network: Network;
  readonly receivers: Receivers;
  readonly beats: BeatSenders;
  readonly processes: Process[];
  /** Of everything that happened, for comparing two runs. */
  readonly digest = new Digest();
  /** How long a write takes, from and to. */
  diskMs: readonly [number, number];
  readonly options: WorldOptions;
  /** By what they want to see: most of them want little, and this is asked for every event. */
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
  }

  #made(id: WitnessId, config: ClusterConfig): Process {
    const dice = new Dice(this.options.seed, `process ${id}`);
    const rate = 1 + (dice.between(0, 200) - 100) / 10_000;
    return {
      id,
      dice,
      clock: new MachineClock(0, 0, rate),
      disk: new Disk(this.options.config.cluster, id, 0),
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
      stuck: null,
      held: [],
      turn: [],
      strangers: [],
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

  /** Another witness, with an empty disk and a document of its own that names it. */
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
   * Starts a witness on its disk, with the document that it had or another. On a stalled disk none comes up, nor on
   * one that the storage refuses.
   */
  start(process: Process, config: ClusterConfig = process.config): void {
    if (process.witness !== null || process.stuck !== null) return;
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
    process.writer = new DiskWriter(process.disk, found.judgement, restored, {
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
    process.witness = new (witnessOf(process.release))({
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

  /** From now on the disk answers nothing; its process goes on, and a crash leaves the disk as stalled as it was. */
  stallDisk(process: Process): void {
    process.stuck ??= [];
    this.note("stall", process);
  }

  /** The disk goes on: what was due meanwhile is done at once, in order. */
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
    // The step that was to take these finds the process stopped, and no other would be scheduled for them.
    process.held.push(...process.turn.splice(0));
  }

  /**
   * SIGCONT: what came meanwhile is read in the order in which it came, before the next tick is due. But its own timers
   * run first: a probe's answer that waited longer than the probe does comes too late.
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
   * Strangers keep the thread busy, for up to `ms` between two steps of the witness, until the returned function is
   * called. The drivers limit what all of them together may take, so only the worst counts.
   */
  occupy(process: Process, ms: number): () => void {
    const { strangers } = process;
    const change = (): void => {
      process.busyMs = Math.max(0, ...strangers);
    };
    strangers.push(ms);
    change();
    return () => {
      strangers.splice(strangers.indexOf(ms), 1);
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

  /** The client of that request hangs up; what it asked for may be on its way all the same. */
  abandon(process: Process, id: string): void {
    this.#answers.delete(id);
    this.input(process, process.incarnation, { kind: "abandoned", id });
  }

  /** Something that was done to the world belongs to its trace. */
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
      busy: Math.min(1, process.busyMs / this.options.config.timings.tickMs),
      ...(nowMs % WINDOW.periodMs < WINDOW.openMs ? { openWindows: [WINDOW.text] } : {}),
    };
  }

  /** Hands an input to that incarnation of a witness; in any other it comes to nothing. */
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

  /** A turn: the witness takes all that waits, in one step. */
  #take(process: Process, incarnation: number): void {
    const { witness, turn } = process;
    if (process.incarnation !== incarnation || witness === null || process.paused || turn.length === 0)
      return;
    let inputs = turn.splice(0);
    // A timer that comes late tells the time of now, and before all that waited with it.
    if (process.busyMs > 0 && inputs.some(({ kind }) => kind === "tick"))
      inputs = [this.#beat(process), ...inputs.filter(({ kind }) => kind !== "tick")];
    const first = inputs[0]?.kind;
    const isLate = this.agenda.nowMs - process.tickedAtMs >= this.options.config.timings.tickMs;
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
    // A probe that ended as the last one did is most of what happens, and changes nothing that anybody can see.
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
      case "reply": {
        const answer = this.#answers.get(effect.id);
        this.#answers.delete(effect.id);
        return answer?.(effect.response);
      }
      case "halt":
        return this.crash(process);
      case "agent_reply":
      case "peers":
      case "publish":
        return;
    }
  }

  #probe(process: Process, incarnation: number, effect: Extract<Effect, { kind: "probe" }>): void {
    const { target, probe, timeoutMs } = effect;
    const site = `site ${target.split("/")[1]}`;
    const there = this.network.travelMs(process.id, site);
    const back = this.network.travelMs(site, process.id);
    const rttMs = there === null || back === null ? Number.POSITIVE_INFINITY : there + back;
    const result =
      rttMs >= timeoutMs
        ? ({ kind: "ambiguous", text: "no answer" } as const)
        : isWrongPort(effect.spec) && !this.outside.isWrongPortOpen
          ? ({ kind: "definite", rttMs, text: "connection refused" } as const)
          : this.outside.probe(target, process.id, rttMs, this.agenda.nowMs);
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
    const judgeMs = result.kind === "failed" ? this.outside.judgeMs(target, process.id) : 0;
    this.agenda.in((isOpen ? timeoutMs : rttMs) + judgeMs, () =>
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

  /** The harmless part of each step. It rolls no dice, so that it changes no other packet's fate. */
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

  /** Does what the disk has to do now, or when it goes on. */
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
    // Of a snapshot the sender always hears what became of it, once.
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
    this.agenda.in(SNAPSHOT_PATIENCE_MS, () => tell(false));
  }
}

type Seeing<K extends keyof Watcher> = Watcher & Required<Pick<Watcher, K>>;

/** With the new watcher at the end, if it wants to see that. */
function joined<K extends keyof Watcher>(
  watchers: readonly Seeing<K>[],
  watcher: Watcher,
  what: K,
): readonly Seeing<K>[] {
  return watcher[what] === undefined ? watchers : [...watchers, watcher as Seeing<K>];
}

/** True while it takes itself for the leader. */
export function leads({ witness }: Process): boolean {
  return witness?.leaderContactAgeMs(Number.MAX_SAFE_INTEGER) === 0;
}

function keyText({ group, epoch, step, attempt }: StepKey): string {
  return `${group} ${epoch} ${step} ${attempt}`;
}
