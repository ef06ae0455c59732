/**
 * Shrinks a failing plan until nothing more can be removed: fewer faults and requests, a smaller cluster, a quieter
 * network, shorter and rounder times. A smaller plan is accepted if it violates the same invariant.
 *
 * Faults are removed in halves, then quarters, down to one at a time (delta debugging, Zeller and Hildebrandt 2002).
 * Random generators are seeded by name, so the rest of the run stays much the same.
 */
import { documentOf, SMALL_CLUSTER } from "./document.js";
import type { Ending, Plan } from "./fault-plan.js";
import type { Fault } from "./faults/faults.js";
import { runSimulation } from "./run.js";

export interface Shrunk {
  readonly plan: Plan;
  /** How many plans were tried. */
  readonly runs: number;
}

/** `runsMax`: the maximum number of attempts, after which the smallest plan so far is returned. */
export function shrink(plan: Plan, checker: string, runsMax = 400): Shrunk {
  const shrinker = new Shrinker(plan, checker, runsMax);
  shrinker.stopAtFailure();
  // What was needed for a large cluster may not be for a small one.
  for (let before = -1; before !== shrinker.size;) {
    before = shrinker.size;
    shrinker.fewerActs();
    shrinker.simplerWorld();
    shrinker.fewerFaults();
    shrinker.rounderTimes();
  }
  return { plan: shrinker.plan, runs: shrinker.runs };
}

class Shrinker {
  plan: Plan;
  runs = 0;
  readonly #checker: string;
  readonly #runsMax: number;

  constructor(plan: Plan, checker: string, runsMax: number) {
    this.plan = plan;
    this.#checker = checker;
    this.#runsMax = runsMax;
  }

  get size(): number {
    return JSON.stringify(this.plan).length;
  }

  /** What comes after the failure has nothing to do with it. */
  stopAtFailure(): void {
    const atMs = runSimulation({ plan: this.plan }).violation?.atMs ?? this.plan.stormMs;
    if (atMs < this.plan.stormMs) this.#take({ stormMs: atMs });
    const { stormMs, faults } = this.plan;
    this.#take({ faults: faults.filter((fault) => fault.atMs <= stormMs) });
    this.#take({ ending: { kind: "none" } });
  }

  fewerActs(): void {
    for (let at = 0; this.plan.ending.kind === "year" && at < this.plan.ending.acts.length;) {
      const { ending } = this.plan;
      if (!this.#take({ ending: { ...ending, acts: ending.acts.toSpliced(at, 1) } })) at++;
    }
  }

  fewerFaults(): void {
    if (this.#take({ faults: [] })) return;
    for (
      let size = Math.ceil(this.plan.faults.length / 2);
      size >= 1;
      size = size === 1 ? 0 : Math.ceil(size / 2)
    )
      for (let at = 0; at < this.plan.faults.length;) {
        const { faults } = this.plan;
        const isTaken = this.#take({ faults: [...faults.slice(0, at), ...faults.slice(at + size)] });
        if (!isTaken) at += size;
      }
  }

  simplerWorld(): void {
    const { cluster } = this.plan;
    for (const [name, value] of Object.entries(SMALL_CLUSTER))
      this.#take(reshaped(this.plan, { ...cluster, [name]: value }));
    this.#take({ loss: 0 });
    this.#take({ delayMs: [5, 5] }) || this.#take({ delayMs: [5, 15] });
    this.#take({ diskMs: [0, 0] }) || this.#take({ diskMs: [0, 5] });
    this.#take({ turnMs: 0 });
  }

  rounderTimes(): void {
    for (const unit of [1000, 100, 10]) this.#take({ stormMs: rounded(this.plan.stormMs, unit) });
    for (const [i, fault] of this.plan.faults.entries()) {
      const { forMs, ...lasting } = fault;
      if (forMs !== undefined && this.#replace(i, lasting as Fault)) continue;
      for (const unit of [1000, 100, 10]) {
        const atMs = rounded(fault.atMs, unit);
        const length = forMs === undefined ? {} : { forMs: rounded(forMs, unit) };
        if (this.#replace(i, { ...fault, atMs, ...length })) break;
      }
    }
  }

  #replace(i: number, fault: Fault): boolean {
    return this.#take({ faults: this.plan.faults.with(i, fault).sort((a, b) => a.atMs - b.atMs) });
  }

  #take(change: Partial<Plan>): boolean {
    const plan = { ...this.plan, ...change };
    if (this.runs >= this.#runsMax || JSON.stringify(plan) === JSON.stringify(this.plan)) return false;
    this.runs++;
    if (runSimulation({ plan }).violation?.checker !== this.#checker) return false;
    this.plan = plan;
    return true;
  }
}

function rounded(ms: number, unit: number): number {
  return Math.max(unit, Math.round(ms / unit) * unit);
}

/** The plan for a cluster of another shape, without the faults that refer to something it no longer has. */
function reshaped(plan: Plan, cluster: Plan["cluster"]): Partial<Plan> {
  const { witnesses, sites, groups } = documentOf(cluster);
  const names = new Set<string>([...witnesses, ...sites, ...groups].map(({ id }) => id));
  const isThere = (name: unknown): boolean =>
    typeof name !== "string" || !/^(w-.|.|shop|mail)$/.test(name) || names.has(name);
  const faults = plan.faults.filter((fault) =>
    Object.values(fault).every((value) =>
      typeof value === "string"
        ? value
            .replace(/^site /, "")
            .split("/")
            .slice(0, 2)
            .every(isThere)
        : true,
    ),
  );
  const { ending } = plan;
  const kept = (ids: readonly string[]): readonly string[] => ids.filter((id) => names.has(id));
  let changed: Ending = ending;
  if (ending.kind === "heal") changed = { ...ending, core: kept(ending.core) };
  if (ending.kind === "starve")
    changed = { ...ending, alive: kept(ending.alive).slice(0, Math.floor((witnesses.length - 1) / 2)) };
  return { cluster, faults, ending: changed };
}
