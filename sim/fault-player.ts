/**
 * Plays a plan: each fault begins and ends at its scheduled time. After the storm, some witnesses are healed; faults
 * that involve any other witness are permanent.
 */

import type { Plan } from "./fault-plan.js";
import { begin } from "./faults/all.js";
import type { Fault, FaultContext, FaultKind } from "./faults/faults.js";

/** Faults that are static once begun, so that a preflight check can detect them. */
const STATIC_KINDS: ReadonlySet<FaultKind> = new Set([
  "means",
  "hook",
  "names_refuse",
  "names_edited",
  "route_misread",
  "host_unable",
  "host_refuses",
  "host_unfenced",
]);
/** Routine events. */
const ROUTINE_KINDS: ReadonlySet<FaultKind> = new Set(["service", "ask"]);
/** Slower disks cost a leader its leadership now and then. Unit: ms. */
const CALM_DISK_MS = 80;

export class FaultPlayer {
  readonly #plan: Plan;
  readonly #context: FaultContext;
  readonly #lasting = new Map<Fault, () => void>();
  readonly #overlaps = new Map<string, number>();
  /**
   * The number of active faults that are neither static nor routine; and when a non-routine one last began or ended.
   */
  #activeDisruptions = 0;
  #changedAtMs = 0;
  #isPaused = false;

  constructor(plan: Plan, context: Omit<FaultContext, "overlap">) {
    this.#plan = plan;
    this.#context = { ...context, overlap: (name, on, off) => this.#overlap(name, on, off) };
  }

  /** The first part of the run: everything goes wrong. */
  storm(): void {
    this.begin();
    this.#context.world.run(this.#plan.stormMs);
  }

  /** Schedules the faults from now on, for a caller that runs the world itself. */
  begin(): void {
    const { agenda } = this.#context.world;
    for (const fault of this.#plan.faults)
      if (fault.atMs <= this.#plan.stormMs) agenda.in(fault.atMs, () => this.#begin(fault));
  }

  /** Faults that are due are left out, until the returned function is called. */
  pause(): () => void {
    this.#isPaused = true;
    return () => {
      this.#isPaused = false;
    };
  }

  /** Ends the faults of the witnesses in `core`, of the links between them, and of the outside world. */
  heal(core: ReadonlySet<string>): void {
    for (const [fault, end] of [...this.#lasting]) {
      this.#lasting.delete(fault);
      const isOutsideCore = witnessesOf(fault).some((id) => !core.has(id));
      if (!isOutsideCore) end();
    }
  }

  /** Begins a fault now; returns what ends it. */
  inflict(fault: Fault): () => void {
    this.#context.world.note(fault.kind);
    return this.#counted(fault) ?? (() => undefined);
  }

  /** True if only services have failed since then, and earlier faults have not changed. */
  isCalmSince(atMs: number): boolean {
    const { network, diskMs } = this.#context.world;
    return (
      this.#activeDisruptions === 0 &&
      this.#changedAtMs < atMs &&
      network.loss === 0 &&
      diskMs[1] <= CALM_DISK_MS
    );
  }

  /** Declares that faults outside the plan occur from now on. */
  disturb(): void {
    this.#activeDisruptions++;
  }

  #counted(fault: Fault): (() => void) | undefined {
    const end = begin(this.#context, fault);
    if (ROUTINE_KINDS.has(fault.kind)) return end;
    const change = (by: number): void => {
      this.#changedAtMs = this.#context.world.agenda.nowMs;
      if (end !== undefined && !STATIC_KINDS.has(fault.kind)) this.#activeDisruptions += by;
    };
    change(1);
    if (end === undefined) return undefined;
    return () => {
      change(-1);
      end();
    };
  }

  /** Copies the fault, so that an entry listed twice counts as two faults. */
  #begin({ ...fault }: Fault): void {
    const { world } = this.#context;
    if (this.#isPaused) return;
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

/**
 * The witnesses that keep a fault from being healed. A configuration change only sends a request to one, and a host
 * must boot again whichever witness has shut down with it.
 */
function witnessesOf(fault: Fault): string[] {
  if (fault.kind === "apply" || fault.kind === "shutdown") return [];
  return Object.values(fault).filter((value) => typeof value === "string" && /^w-/.test(value)) as string[];
}
