/**
 * Each witness raises the alarm when it has no leader, and ends it (S7). Time is counted in the witness's own ticks, so
 * that a paused one is not blamed. Every receiver of a simulated configuration asks for the alarm.
 *
 * - The alarm is true: it comes after a long silence, and its end only with a leader and for the witness's own alarm.
 * - What a receiver has accepted is not sent again, and attempts do not overlap.
 * - What is owed is tried, and tried again.
 */
import type { Input } from "../../src/core/witness/contract.js";
import { Dice } from "../dice.js";
import { Violation } from "../violation.js";
import type { AlarmEffect } from "../world/receivers.js";
import type { Process, World } from "../world.js";

const TRUE = "S7 AlarmIsTrue";
const TOLD = "S7 AlarmIsTold";
/** The alarm is due after 30 s; the margin is for the ticks and the election timeout. Unit: ms. */
const SILENCE_MS = { least: 28_000, most: 32_000 } as const;
/** The first pause between attempts, and the allowance for a due attempt. Unit: ms. */
const PAUSE_MS = 1000;
/** The share of runs that end with all witnesses cut off from each other, as few storms last long enough. */
const BLACKOUTS = 0.3;

interface Line {
  /** The alarms that were tried and not ended, by index. */
  readonly open: number[];
  last: AlarmEffect;
  isAccepted: boolean | null;
  /** Own time since the last attempt ended, and the part of it since the witness last gained or lost its leader. */
  idleMs: number;
  steadyMs: number;
}

interface Listener {
  readonly incarnation: number;
  tickedAtMs: number;
  silentMs: number;
  /** Silence that nothing excuses. */
  blamedMs: number;
  hasLeader: boolean;
  readonly lines: Map<string, Line>;
}

export class LeaderAlarms {
  readonly #world: World;
  readonly #listeners = new Map<Process, Listener>();

  constructor(world: World) {
    this.#world = world;
    world.watch({
      onInput: (process, input) => this.#onInput(process, input),
      onEffect: (process, effect) => {
        if (effect.kind === "alarm" && effect.alarm.groups === undefined) this.#onAttempt(process, effect);
      },
    });
  }

  /** The last act of a run. */
  finish(): void {
    const { network, processes, options } = this.#world;
    if (!new Dice(options.seed, "blackout").chance(BLACKOUTS)) return;
    const lifts = processes.flatMap((one) =>
      processes.flatMap((other) => (one === other ? [] : [network.impose(one.id, other.id, { cut: true })])),
    );
    this.#world.run(SILENCE_MS.most + 6 * PAUSE_MS);
    for (const lift of lifts) lift();
    this.#world.run(6 * PAUSE_MS);
  }

  #listenerOf(process: Process): Listener {
    const { incarnation } = process;
    const known = this.#listeners.get(process);
    if (known?.incarnation === incarnation) return known;
    const fresh = {
      incarnation,
      tickedAtMs: Infinity,
      silentMs: 0,
      blamedMs: 0,
      hasLeader: false,
      lines: new Map(),
    };
    this.#listeners.set(process, fresh);
    return fresh;
  }

  #onInput(process: Process, input: Input): void {
    if (input.kind === "tick") this.#onTick(process, input.monoMs);
    if (input.kind === "message" && input.message.kind === "refused") this.#listenerOf(process).blamedMs = 0;
    if (input.kind !== "alarmed" || input.alarm.groups !== undefined) return;
    const line = this.#listenerOf(process).lines.get(input.result.receiver);
    if (line === undefined) return;
    line.isAccepted = input.result.isAccepted;
    if (line.isAccepted && line.last.alarm.event === "leader_back") line.open.shift();
  }

  #onTick(process: Process, monoMs: number): void {
    const { witness, id } = process;
    if (witness?.config == null) return;
    const listener = this.#listenerOf(process);
    const { electionMinMs } = process.config.timings;
    const gapMs = Math.min(electionMinMs, Math.max(0, monoMs - listener.tickedAtMs));
    listener.tickedAtMs = monoMs;
    const hasLeader = (witness.leaderContactAgeMs(monoMs) ?? Infinity) < electionMinMs;
    const isChange = hasLeader !== listener.hasLeader;
    listener.hasLeader = hasLeader;
    listener.silentMs = hasLeader ? 0 : listener.silentMs + gapMs;
    const { voters, adopted } = witness.context.raft;
    listener.blamedMs = hasLeader || !voters.includes(adopted.node) ? 0 : listener.blamedMs + gapMs;
    for (const { id: receiver } of witness.config.notify ?? []) {
      const line = listener.lines.get(receiver);
      if (line?.isAccepted === null) continue;
      if (line !== undefined) {
        line.idleMs += gapMs;
        line.steadyMs = isChange ? 0 : line.steadyMs + gapMs;
      }
      const owed = owedOf(listener, line);
      if (owed !== null) throw new Violation(TOLD, `${id} does not send ${owed} to ${receiver}`);
    }
  }

  #onAttempt(process: Process, effect: AlarmEffect): void {
    const { silentMs, lines, tickedAtMs } = this.#listenerOf(process);
    const { receiver, alarm, attempt } = effect;
    const line = lines.get(receiver.id);
    const open = line?.open ?? [];
    const wrong = (why: string): Violation =>
      new Violation(TRUE, `${process.id} sends ${alarm.event} to ${receiver.id} ${why}`);
    if (line?.isAccepted === null) throw wrong("while its last attempt runs");
    const isRepeat = line?.last.alarm === alarm;
    if (isRepeat && line.isAccepted) throw wrong("although it was accepted");
    if (attempt !== (isRepeat ? line.last.attempt + 1 : 1)) throw wrong(`as attempt ${attempt}`);
    if (alarm.event === "no_leader") {
      if (silentMs < SILENCE_MS.least) throw wrong(`after ${silentMs} ms without a leader`);
      if (!isRepeat) open.push(alarm.index);
    } else {
      const ageMs = process.witness?.leaderContactAgeMs(tickedAtMs) ?? Infinity;
      if (silentMs > 0 && ageMs > process.config.timings.electionMinMs) throw wrong("without a leader");
      if (open[0] !== alarm.index) throw wrong(`for alarm ${alarm.index}, and its own are [${open}]`);
    }
    lines.set(receiver.id, { open, last: effect, isAccepted: null, idleMs: 0, steadyMs: 0 });
  }
}

/** The event that is overdue at one receiver, or null. No attempt is running. */
function owedOf({ hasLeader, blamedMs, silentMs }: Listener, line: Line | undefined): string | null {
  const event = hasLeader ? "leader_back" : "no_leader";
  if (hasLeader ? line === undefined || line.open.length === 0 : blamedMs < SILENCE_MS.most) return null;
  if (line === undefined) return event;
  if (line.steadyMs < PAUSE_MS) return null;
  // An attempt from before this silence was about an earlier one.
  if (line.last.alarm.event !== event || (!hasLeader && line.idleMs > silentMs)) return event;
  if (line.isAccepted === true) return hasLeader ? event : null;
  return line.idleMs > Math.min(60, 2 ** line.last.attempt) * PAUSE_MS + PAUSE_MS ? event : null;
}
