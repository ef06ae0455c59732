/** Looks at the host's units while the witnesses see a check fail, and reports what is happening to them. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ServiceChange } from "../../../core/model/agents/service-change.js";
import { isUpgrading } from "../package-manager.js";
import { tryTool } from "../tools.js";
import { readUnit } from "./systemctl.js";
import {
  CHANGE_PROPERTIES,
  type ChangingUnit,
  type Moment,
  UnitChanges,
  worstChange,
} from "./unit-changes.js";

/** Interval between looks. Unit: ms. */
const LOOK_MS = 250;
/** Each witness prompts every second while a check fails, so a longer pause means that it passes. Unit: ms. */
const PROMPTS_MS = 3500;
/** Interval between readings of which units run. It starts no program while the sockets stay the same. Unit: ms. */
const REFRESH_MS = 5000;

/** See listening/service-units.ts. */
interface Units {
  refresh(): Promise<void>;
  behindChecks(group: string): readonly string[];
  others(group: string): readonly string[];
}

interface Options {
  readonly units: Units;
  /** The groups that this host serves now. */
  readonly served: () => readonly string[];
  readonly onChange: (group: string, change: ServiceChange | null) => void;
}

export class RestartWatch {
  readonly #options: Options;
  readonly #changes = new UnitChanges();
  /** By group. */
  #reported = new Map<string, ServiceChange>();
  #prompts: { readonly firstMs: number; lastMs: number } | null = null;
  #pause = new AbortController();
  #signal: AbortSignal | null = null;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Runs until `signal` is aborted. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    this.#signal = signal;
    while (!signal.aborted) {
      await this.#options.units.refresh().catch(() => undefined);
      await sleep(REFRESH_MS, null, { ref: false });
    }
  }

  onPrompted(): void {
    if (this.#signal === null || this.#options.served().length === 0) return;
    const nowMs = monotonicMs();
    if (this.#prompts === null) {
      this.#prompts = { firstMs: nowMs, lastMs: nowMs };
      void this.#follow(this.#prompts, this.#signal);
      return;
    }
    this.#prompts.lastMs = nowMs;
    // The first look may have come before systemd noticed a crash.
    if (nowMs - this.#prompts.firstMs < LOOK_MS) this.#pause.abort();
  }

  async #follow(
    prompts: { readonly firstMs: number; readonly lastMs: number },
    signal: AbortSignal,
  ): Promise<void> {
    while (!signal.aborted && monotonicMs() - prompts.lastMs < PROMPTS_MS) {
      this.#pause = new AbortController();
      await this.#look(prompts.firstMs);
      await sleep(LOOK_MS, null, { signal: this.#pause.signal, ref: false }).catch(() => undefined);
    }
    this.#report(new Map());
    this.#prompts = null;
  }

  /** systemd does not answer while it reloads, which a package often makes it do. The last finding then stays. */
  async #look(failingSinceMs: number): Promise<void> {
    const { units, served } = this.#options;
    const groups = served();
    const found = new Map<string, ServiceChange>();
    const shown = new Map<string, ChangingUnit>();
    // A crash is urgent, so its few units come first.
    for (const isBehindCheck of [true, false]) {
      const namesOf = (group: string): readonly string[] =>
        isBehindCheck ? units.behindChecks(group) : units.others(group);
      const open = groups.filter((group) => !found.has(group));
      if (!(await show(open.flatMap(namesOf), shown))) return;
      const moment: Moment = { nowMs: monotonicMs(), failingSinceMs, isUpgrading };
      for (const group of open) {
        const changes = namesOf(group).flatMap((name) => {
          const unit = shown.get(name);
          return (unit && this.#changes.of(name, unit, isBehindCheck, moment)) ?? [];
        });
        const change = worstChange(changes);
        if (change !== undefined) found.set(group, change);
      }
    }
    this.#report(found);
  }

  #report(found: Map<string, ServiceChange>): void {
    const before = this.#reported;
    this.#reported = found;
    for (const group of new Set([...before.keys(), ...found.keys()]))
      if (JSON.stringify(before.get(group)) !== JSON.stringify(found.get(group)))
        this.#options.onChange(group, found.get(group) ?? null);
  }
}

/** Adds the units that `shown` lacks. False: systemd gave no answer. */
async function show(names: readonly string[], shown: Map<string, ChangingUnit>): Promise<boolean> {
  const missing = [...new Set(names)].filter((name) => !shown.has(name));
  if (missing.length === 0) return true;
  const args = ["show", `--property=${CHANGE_PROPERTIES.join()}`, "--", ...missing];
  const { exitCode, stdout } = await tryTool("systemctl", args);
  const blocks = stdout.split("\n\n");
  if (exitCode !== 0 || blocks.length < missing.length) return false;
  for (const [at, name] of missing.entries()) shown.set(name, readUnit(blocks[at] ?? ""));
  return true;
}

function monotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
