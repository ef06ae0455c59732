/**
 * Targets with `confirm` are probed again as soon as there is a sign of a failure (S4), and never much more often than
 * their interval (S8). alarms.ts checks that refusals lasted long enough; this file checks the same for silence.
 *
 * Times are those of the witness's own ticks, so the rate of its clock does not matter.
 */

import { siteId } from "../../src/core/base/ids.js";
import { allTargets, type TargetConfig, type TargetKey } from "../../src/core/model/config.js";
import type { Observation } from "../../src/core/model/observation.js";
import { probedUnder } from "../../src/core/model/primary-checks.js";
import type { Input } from "../../src/core/witness/contract.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";
import { ownObservations } from "./heartbeats.js";

/** With more targets, a tick may have to leave some probes to the next one. */
const UNPACED_MAX = 32;

/** A witness's probing history for one target. Unit: ms. */
interface Probing {
  readonly config: TargetConfig;
  /** The number of the probe under way. */
  running: number | null;
  /** Consecutive good answers. */
  successes: number;
  /** When the probes of the last interval began. */
  sentMs: readonly number[];
  /** The last probe that ended brought no answer. */
  isSilent: boolean;
  /** Start times of the probes sent during a silence, within the duration of one regular probe. */
  inRunMs: readonly number[];
  /** When its connection was last closed. */
  closedMs: number;
  /** A probe that the first idle tick from `atMs` on must start. */
  owed: { readonly atMs: number; readonly why: string; isDue: boolean } | null;
}

export function watchConfirmation(world: World): void {
  const targets = allTargets(world.options.config);
  const confirmed = targets.filter(
    ({ target }) => target.confirmMs !== undefined && target.lateMs === undefined,
  );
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
      if (effect.kind === "send")
        for (const one of ownObservations(process, effect.message)) watches.get(process)?.check(one);
    },
    onStep: (process) => watches.get(process)?.onStep(),
  });
}

/** Whether silence is confirmed by closely spaced probes. The simulator has only TCP and HTTP probes. */
function isQuick({ confirmMs = Infinity, fall, intervalMs }: TargetConfig): boolean {
  return confirmMs < (fall - 1) * intervalMs;
}

/** One incarnation of a witness. */
class ProbeWatch {
  readonly #process: Process;
  readonly #configs: ReadonlyMap<TargetKey, TargetConfig>;
  readonly #tickMs: number;
  readonly #targets = new Map<TargetKey, Probing>();
  /** By target: the probes sent since the last one that was answered, and whether they have ever spanned enough. */
  readonly #unanswered = new Map<
    TargetKey,
    { probes: { probe: number; atMs: number }[]; hasLasted: boolean }
  >();
  #nowMs = 0;
  #lastConfig: unknown;
  /** A check with `required: primary` starts afresh whenever this changes. */
  readonly #epochs = new Map<TargetKey, number | null>();
  /** When it last saw a refusal, heard of one, or was reset: each may have caused an early probe. */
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
    const fresh = { config, successes: 0, sentMs: [], isSilent: false, inRunMs: [], closedMs: 0 };
    const probing = this.#targets.get(target) ?? fresh;
    const regularMs = Math.max(config.intervalMs, config.timeoutMs);
    const isInRun = probing.isSilent && isQuick(config);
    const within = (times: readonly number[], spanMs: number, isOne: boolean): number[] => [
      ...times.filter((ms) => this.#nowMs - ms < spanMs),
      ...(isOne ? [this.#nowMs] : []),
    ];
    const sentMs = within(probing.sentMs, config.intervalMs, !isInRun);
    const inRunMs = within(probing.inRunMs, regularMs, isInRun);
    this.#targets.set(target, { ...probing, running: probe, sentMs, inRunMs, owed: null });
    const run = this.#unanswered.get(target) ?? { probes: [], hasLasted: false };
    this.#unanswered.set(target, run);
    run.probes.push({ probe, atMs: this.#nowMs });
    run.hasLasted ||= this.#nowMs - (run.probes[0]?.atMs ?? 0) >= (config.fall - 1) * regularMs;
    // Four steps, one more due to tick rounding, the one at the minimum time, and a regular one.
    if (inRunMs.length > 7)
      throw new Violation(
        "S8 Cost",
        `${this.#process.id} probes ${target} ${inRunMs.length} times in ${regularMs} ms`,
      );
    // Two regular ones, one early one, and those that confirm a refusal of each kind.
    if (sentMs.length > 3 + 2 * (config.fall - 1))
      throw new Violation(
        "S8 Cost",
        `${this.#process.id} probes ${target} ${sentMs.length} times in one interval`,
      );
  }

  check({ target, opinion, evidence }: Observation): void {
    const [config, run] = [this.#configs.get(target), this.#unanswered.get(target)];
    if (config === undefined || run === undefined || !isQuick(config)) return;
    if (opinion === "down" && evidence.kind === "ambiguous" && !run.hasLasted)
      throw new Violation(
        "S5 SilenceLasts",
        `${this.#process.id} calls ${target} down too soon: ${evidence.text}`,
      );
    if (opinion === "up" && this.#targets.get(target)?.isSilent === false && run.probes.length <= 1)
      run.hasLasted = false;
  }

  onStep(): void {
    const { id, witness } = this.#process;
    // A new configuration may have different checks.
    if (witness?.state.config !== this.#lastConfig) this.#forget();
    this.#lastConfig = witness?.state.config;
    for (const [target, { atPrimary }] of this.#configs) {
      if (!atPrimary) continue;
      const [group = "", site = ""] = target.split("/");
      const epoch = probedUnder(witness?.state.groups[group], siteId(site));
      if (epoch !== this.#epochs.get(target)) this.#targets.delete(target);
      this.#epochs.set(target, epoch);
    }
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
    const run = this.#unanswered.get(target);
    if (run?.probes.some((one) => one.probe === probe) !== true) return;
    const isAnswer = result.kind === "ok" || result.kind === "definite";
    if (isAnswer) run.probes = run.probes.filter((one) => one.probe > probe);
    const probing = this.#targets.get(target);
    if (probing === undefined) return;
    if (isAnswer) probing.inRunMs = [];
    if (result.kind !== "failed") probing.isSilent = !isAnswer;
    if (probing.running !== probe) return;
    const { confirmMs = 0, rise } = probing.config;
    if (result.kind === "ambiguous" && probing.successes >= rise && isQuick(probing.config))
      probing.owed = { atMs: this.#nowMs, why: "its last probe got no answer", isDue: false };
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
