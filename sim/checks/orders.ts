/**
 * Checks every order sent to the outside: it belongs to the current step, whose `begin` is committed and which nobody
 * has restarted or finished. A leader that was cut off, stopped or deposed must not issue orders (S3, S6). A leader
 * whose clocks all stopped, as in a virtual machine paused unnoticed, cannot know that: it may briefly continue its own
 * step, under an epoch that targets compare.
 */
import { currentStep } from "../../src/core/model/group.js";
import type { State } from "../../src/core/model/state.js";
import type { Effect } from "../../src/core/witness/contract.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

const NAME = "S6 NoStrayOrder";
/** Time after waking by which it has read what was queued in its sockets. Unit: ms. */
const JUST_WOKE_MS = 1000;

export class Orders {
  /** The furthest state that any witness has applied. */
  #latest: State | null = null;
  readonly #given = new Set<string>();
  readonly #world: World;
  count = 0;

  constructor(world: World) {
    this.#world = world;
    world.watch({
      onState: (process) => this.#learn(process),
      onEffect: (process, effect) => {
        if (effect.kind === "actuate") this.#check(process, effect);
      },
    });
  }

  #learn(process: Process): void {
    const state = process.witness?.state;
    if (state !== undefined && state.appliedIndex > (this.#latest?.appliedIndex ?? 0)) this.#latest = state;
  }

  #check(process: Process, { key, plan }: Extract<Effect, { kind: "actuate" }>): void {
    this.count++;
    this.#learn(process);
    const hasJustWoken = process.clock.wokeAtMs > this.#world.agenda.nowMs - JUST_WOKE_MS;
    const state = hasJustWoken ? process.witness?.state : this.#latest;
    const name = `${key.group} epoch ${key.epoch} ${key.step} attempt ${key.attempt}`;
    const present = state?.groups[key.group]?.plan ?? null;
    const record = present === null ? null : currentStep(present);
    const isCurrent =
      present?.status === "running" &&
      present.epoch === key.epoch &&
      plan.epoch === key.epoch &&
      record?.step === key.step &&
      record.attempt === key.attempt &&
      record.status === "begun" &&
      record.by === process.id;
    if (!isCurrent)
      throw new Violation(NAME, `${process.id} orders ${name}, but the log is at ${JSON.stringify(record)}`);
    if (this.#given.has(name)) throw new Violation(NAME, `${process.id} orders ${name} a second time`);
    this.#given.add(name);
  }
}
