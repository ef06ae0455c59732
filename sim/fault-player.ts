/**
 * Plays a plan: each fault begins and ends at its time. When the storm is over, some of the witnesses are healed; what
 * concerns any other stays broken for good.
 */

import type { Plan } from "./fault-plan.js";
import { begin } from "./faults/all.js";
import type { Fault, FaultContext, FaultKind } from "./faults/faults.js";

/** Faults that do nothing more once they have begun, so that a preflight check can know them. */
const STANDING: ReadonlySet<FaultKind> = new Set([
  "means",
  "hook",
  "names_refuse",
  "names_edited",
  "host_unable",
]);
/** What happens on any day. */
const EVERYDAY: ReadonlySet<FaultKind> = new Set(["service", "ask"]);
/** Slower disks cost a leader its leadership now and then. Unit: ms. */
const CALM_DISK_MS = 80;

export class FaultPlayer {
  readonly #plan: Plan;
  readonly #context: FaultContext;
  readonly #lasting = new Map<Fault, () => void>();
  readonly #overlaps = new Map<string, number>();
  /** How many faults last that are neither standing nor everyday ones; and when any but those last began or ended. */
  #restless = 0;
  #changedAtMs = 0;

  constructor(plan: Plan, context: Omit<FaultContext, "overlap">) {
    this.#plan = plan;
    this.#context = { ...context, overlap: (name, on, off) => this.#overlap(name, on, off) };
  }

  /** The first part of the run: everything goes wrong. */
  storm(): void {
    const { world } = this.#context;
    for (const fault of this.#plan.faults)
      if (fault.atMs <= this.#plan.stormMs) world.agenda.in(fault.atMs, () => this.#begin(fault));
    world.run(this.#plan.stormMs);
  }

  /** Ends what is wrong with the witnesses of `core`, between them, and outside. */
  heal(core: ReadonlySet<string>): void {
    for (const [fault, end] of [...this.#lasting]) {
      this.#lasting.delete(fault);
      const isOutsiders = witnessesOf(fault).some((id) => !core.has(id));
      if (!isOutsiders) end();
    }
  }

  /** Begins a fault now; returns what ends it. */
  inflict(fault: Fault): () => void {
    this.#context.world.note(fault.kind);
    return this.#counted(fault) ?? (() => undefined);
  }

  /** Nothing has gone wrong since then but services, and what was broken before has stayed as it was. */
  isCalmSince(atMs: number): boolean {
    const { network, diskMs } = this.#context.world;
    return (
      this.#restless === 0 && this.#changedAtMs < atMs && network.loss === 0 && diskMs[1] <= CALM_DISK_MS
    );
  }

  /** From now on things go wrong that the plan does not list. */
  disturb(): void {
    this.#restless++;
  }

  #counted(fault: Fault): (() => void) | undefined {
    const end = begin(this.#context, fault);
    if (EVERYDAY.has(fault.kind)) return end;
    const change = (by: number): void => {
      this.#changedAtMs = this.#context.world.agenda.nowMs;
      if (end !== undefined && !STANDING.has(fault.kind)) this.#restless += by;
    };
    change(1);
    if (end === undefined) return undefined;
    return () => {
      change(-1);
      end();
    };
  }

  /** Each line of a plan is a fault of its own, also one that stands there twice. */
  #begin({ ...fault }: Fault): void {
    const { world } = this.#context;
    world.note(fault.kind);
    const end = this.#counted(fault);
    if (end === undefined) return;
    this.#lasting.set(fault, end);
    if (fault.forMs === undefined) return;
    world.agenda.in(fault.forMs, () => {
      if (this.#lasting.delete(fault)) end();
    });
  }

  #overlap(name: string, on: () => void, off: () => void): () => void {
    const count = this.#overlaps.get(name) ?? 0;
    this.#overlaps.set(name, count + 1);
    if (count === 0) on();
    return () => {
      const left = (this.#overlaps.get(name) ?? 1) - 1;
      this.#overlaps.set(name, left);
      if (left === 0) off();
    };
  }
}

/** The witnesses that a fault names. Who applies a change only asks one. */
function witnessesOf(fault: Fault): string[] {
  if (fault.kind === "apply") return [];
  return Object.values(fault).filter((value) => typeof value === "string" && /^w-/.test(value)) as string[];
}
