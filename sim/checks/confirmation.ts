/**
 * Targets with `confirm` are probed again as soon as there is a sign of a failure (S4), and never much more often than
 * their interval says (S8). That their failures have lasted is checked in alarms.ts.
 *
 * Times are those of the witness's own ticks, so the rate of its clock does not matter.
 */
import { allTargets, type TargetConfig, type TargetKey } from "../../src/core/model/config.js";
import type { Input } from "../../src/core/witness/contract.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

/** With more targets, a tick may have to leave some probes to the next one. */
const UNPACED_MAX = 32;

/** What a witness has done about one target. Unit: ms. */
interface Probing {
  readonly config: TargetConfig;
  /** The number of the probe under way. */
  running: number | null;
  /** Good answers in a row. */
  successes: number;
  /** When the probes of the last interval began. */
  sentMs: readonly number[];
  /** When its connection was last closed. */
  closedMs: number;
  /** The first tick from `atMs` on at which no probe runs has to start one. */
  owed: { readonly atMs: number; readonly why: string; isDue: boolean } | null;
}

export function watchConfirmation(world: World): void {
  const targets = allTargets(world.options.config);
  const confirmed = targets.filter(({ target }) => target.confirmMs !== undefined);
  if (confirmed.length === 0 || targets.length > UNPACED_MAX) return;
  const configs = new Map(confirmed.map(({ key, target }) => [key, target]));
  const watches = new Map<Process, ProbeWatch>();
  world.watch({
    onStart: (process) => void watches.delete(process),
    onInput: (process, input) => {
      const watch =
        watches.get(process) ?? new ProbeWatch(process, configs, world.options.config.timings.tickMs);
      watches.set(process, watch);
      watch.onInput(input);
    },
    onEffect: (process, effect) => {
      if (effect.kind === "probe") watches.get(process)?.onProbe(effect.target, effect.probe);
    },
    onStep: (process) => watches.get(process)?.onStep(),
  });
}

/** One incarnation of a witness. */
class ProbeWatch {
  readonly #process: Process;
  readonly #configs: ReadonlyMap<TargetKey, TargetConfig>;
  readonly #tickMs: number;
  readonly #targets = new Map<TargetKey, Probing>();
  #nowMs = 0;
  #document: unknown;
  /** When it last met a refusal, heard of one, or forgot: it may have probed early for that. */
  #alertedMs = 0;

  constructor(process: Process, configs: ReadonlyMap<TargetKey, TargetConfig>, tickMs: number) {
    this.#process = process;
    this.#configs = configs;
    this.#tickMs = tickMs;
  }

  onInput(input: Input): void {
    if (input.kind === "tick") this.#onTick(input.monoMs);
    if (input.kind === "probed") this.#onResult(input);
    if (input.kind === "probe_closed") this.#onClosed(input.target);
    if (input.kind === "message" && input.message.kind === "probe_again") this.#alertedMs = this.#nowMs;
  }

  onProbe(target: TargetKey, probe: number): void {
    const config = this.#configs.get(target);
    if (config === undefined) return;
    const probing = this.#targets.get(target) ?? { config, successes: 0, sentMs: [], closedMs: 0 };
    const sentMs = [...probing.sentMs.filter((ms) => this.#nowMs - ms < config.intervalMs), this.#nowMs];
    this.#targets.set(target, { ...probing, running: probe, sentMs, owed: null });
    // Two regular ones, one early one, and those that confirm a refusal of each kind.
    if (sentMs.length > 3 + 2 * (config.fall - 1))
      throw new Violation(
        "S8 Cost",
        `${this.#process.id} probes ${target} ${sentMs.length} times in one interval`,
      );
  }

  onStep(): void {
    const { id, witness } = this.#process;
    // Another document may bring other checks.
    if (witness?.state.config !== this.#document) this.#forget();
    this.#document = witness?.state.config;
    for (const [target, { owed }] of this.#targets)
      if (owed?.isDue === true)
        throw new Violation("S4 ProbedAgain", `${id} does not probe ${target}, although ${owed.why}`);
  }

  #onTick(monoMs: number): void {
    // After a stall it drops the probes under way.
    const isStall = monoMs - this.#nowMs > 3 * this.#tickMs;
    this.#nowMs = monoMs;
    if (isStall) this.#forget();
    for (const { owed, running } of this.#targets.values())
      if (owed !== null && running === null && monoMs >= owed.atMs) owed.isDue = true;
  }

  #forget(): void {
    this.#targets.clear();
    this.#alertedMs = this.#nowMs;
  }

  #onResult({ target, probe, result }: Extract<Input, { kind: "probed" }>): void {
    if (result.kind === "definite") this.#alertedMs = this.#nowMs;
    const probing = this.#targets.get(target);
    if (probing?.running !== probe) return;
    const { confirmMs = 0 } = probing.config;
    if (result.kind === "definite" && probing.successes > 0)
      probing.owed ??= { atMs: this.#nowMs + confirmMs, why: `it refused ${confirmMs} ms ago`, isDue: false };
    probing.running = null;
    probing.successes = result.kind === "ok" ? probing.successes + 1 : 0;
  }

  #onClosed(target: TargetKey): void {
    const probing = this.#targets.get(target);
    if (probing === undefined) return;
    const { rise, intervalMs } = probing.config;
    if (probing.successes >= rise && this.#nowMs - Math.max(this.#alertedMs, probing.closedMs) >= intervalMs)
      probing.owed ??= { atMs: this.#nowMs, why: "it has closed its connection", isDue: false };
    probing.closedMs = this.#nowMs;
  }
}
