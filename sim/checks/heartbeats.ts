/**
 * A witness's opinion of a heartbeat follows from the beats it knows of: never down before it has listened for the
 * whole limit without a beat (S5), and never up without a recent beat (S4). A witness relays exactly the beats that it
 * received, with their true age.
 *
 * Times are those of the witness's own ticks, so the rate of its clock does not matter.
 */
import { allTargets, type TargetKey } from "../../src/core/model/config.js";
import type { Observation } from "../../src/core/model/observation.js";
import type { Input, PeerMessage } from "../../src/core/witness/contract.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

interface Beating {
  readonly name: string;
  readonly limitMs: number;
}

const NEVER = Number.NEGATIVE_INFINITY;

/** The sender's own observations in a message; none for other messages. */
export function ownObservations({ id }: Process, message: PeerMessage): readonly Observation[] {
  if (message.kind === "view") return message.view.witness === id ? message.view.observations : [];
  if (message.kind !== "view_part" || message.part.witness !== id) return [];
  return message.part.groups.flatMap(({ observations }) => observations);
}

export function watchHeartbeats(world: World): void {
  const { config } = world.options;
  const targets = new Map<TargetKey, Beating>();
  for (const { key, target } of allTargets(config))
    if (target.probe.kind === "heartbeat")
      targets.set(key, { name: target.probe.name, limitMs: (target.fall + 0.5) * target.intervalMs });
  if (targets.size === 0) return;
  const stallMs = Math.max(4 * config.timings.tickMs, config.timings.electionMinMs);
  const listeners = new Map<Process, Listener>();
  const onStart = (process: Process): void => void listeners.set(process, new Listener(process, stallMs));
  for (const process of world.processes) onStart(process);
  world.watch({
    onStart,
    onInput: (process, input) => listeners.get(process)?.onInput(input),
    onStep: (process) => listeners.get(process)?.onStep(),
    onEffect: (process, effect) => {
      const listener = listeners.get(process);
      if (effect.kind !== "send" || listener === undefined) return;
      if (effect.message.kind === "beats")
        for (const { name, ageMs } of effect.message.ages) listener.checkAge(name, ageMs);
      for (const observation of ownObservations(process, effect.message)) {
        const target = targets.get(observation.target);
        if (target !== undefined) listener.checkOpinion(target, observation);
      }
    },
  });
}

/** One incarnation of a witness. Unit: ms. */
class Listener {
  readonly #id: string;
  readonly #stallMs: number;
  readonly #sinceMs: number;
  #nowMs: number;
  #stall = { endedMs: NEVER, gapMs: 0 };
  /**
   * By name: the last beat received directly, the same as of the last tick, and the last beat known from any source.
   */
  readonly #ownMs = new Map<string, number>();
  #lastTickOwnMs: ReadonlyMap<string, number> = new Map();
  /** A busy witness may take several ticks in one step, and what it sends is seen only after the last. */
  #ticksOfStep: { readonly atMs: number; readonly ownMs: ReadonlyMap<string, number> }[] = [];
  readonly #knownMs = new Map<string, number>();

  constructor({ id, clock, tickedAtMs }: Process, stallMs: number) {
    this.#sinceMs = clock.uptimeMs(tickedAtMs);
    this.#nowMs = this.#sinceMs;
    this.#id = id;
    this.#stallMs = stallMs;
  }

  onInput(input: Input): void {
    if (input.kind === "tick") {
      // The witness cannot know of a stall before its first tick.
      const gapMs = this.#nowMs === this.#sinceMs ? 0 : input.monoMs - this.#nowMs;
      if (gapMs > this.#stallMs) this.#stall = { endedMs: input.monoMs, gapMs };
      this.#nowMs = input.monoMs;
      this.#lastTickOwnMs = new Map(this.#ownMs);
      this.#ticksOfStep.push({ atMs: this.#nowMs, ownMs: this.#lastTickOwnMs });
    }
    if (input.kind === "beat") {
      this.#ownMs.set(input.name, this.#nowMs);
      this.#knownMs.set(input.name, this.#nowMs);
    }
    if (input.kind === "message" && input.message.kind === "beats")
      for (const { name, ageMs } of input.message.ages)
        this.#knownMs.set(name, Math.max(this.#nowMs - ageMs, this.#knownMs.get(name) ?? NEVER));
  }

  onStep(): void {
    this.#ticksOfStep = [];
  }

  checkAge(name: string, ageMs: number): void {
    const trueMs = this.#ticksOfStep.map(({ atMs, ownMs }) => atMs - (ownMs.get(name) ?? NEVER));
    if (trueMs.every((one) => Math.abs(ageMs - one) > 1))
      throw new Violation(
        "S4 BeatsAge",
        `${this.#id} says that ${name} came ${ageMs} ms ago, but it was ${trueMs.join(" or ")} ms`,
      );
  }

  checkOpinion({ name, limitMs }: Beating, { target, opinion }: Observation): void {
    const says = `${this.#id} calls ${target} ${opinion}`;
    const knownMs = this.#nowMs - (this.#knownMs.get(name) ?? NEVER);
    if (opinion === "up" && knownMs > limitMs)
      throw new Violation("S4 BeatsAge", `${says}, ${knownMs} ms after its last beat`);
    const ownMs = this.#nowMs - (this.#lastTickOwnMs.get(name) ?? NEVER);
    if (opinion !== "up" && ownMs <= limitMs)
      throw new Violation("S5 NoFalseAlarm", `${says}, ${ownMs} ms after a beat`);
    if (opinion !== "down") return;
    const runsMs = this.#nowMs - this.#sinceMs;
    if (runsMs < limitMs) throw new Violation("S5 NoFalseAlarm", `${says}, ${runsMs} ms after its own start`);
    const awakeMs = this.#nowMs - this.#stall.endedMs;
    if (awakeMs < Math.min(limitMs, this.#stall.gapMs))
      throw new Violation("S5 NoFalseAlarm", `${says}, ${awakeMs} ms after its own stall`);
  }
}
