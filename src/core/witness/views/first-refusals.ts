/**
 * Notifies the other witnesses when a target first refuses a probe, so that they probe it now instead of at their next
 * interval. This is only a hint: each witness still relies on its own probes.
 *
 * Then, and when an agent reports a failure, it also asks the agents of the other sites to report, because a failover
 * waits for that (health/unheard.ts).
 */
import type { Detector } from "../../health/health.js";
import { agentsAt, watchedOf } from "../../model/agents/lease.js";
import { findGroup, groupOfTarget, type TargetKey } from "../../model/config.js";
import { PROBE_AGAIN_MAX } from "../../model/observation.js";
import type { WitnessContext } from "../witness-context.js";

type Context = Pick<WitnessContext, "self" | "state" | "monoMs" | "send" | "emit">;

export class FirstRefusals {
  readonly #context: Context;
  readonly #detector: Pick<Detector, "takeRefused" | "takeFailedAgents">;
  #sentAtMonoMs: number | null = null;
  readonly #toPrompt = new Set<string>();

  constructor(context: Context, detector: Pick<Detector, "takeRefused" | "takeFailedAgents">) {
    this.#context = context;
    this.#detector = detector;
  }

  /** Agents are asked a tick after the refusal, because a report in the same tick would not count as later. */
  onTick(): void {
    this.send();
    this.#promptElsewhere(this.#detector.takeFailedAgents(this.#context.monoMs));
    for (const agent of this.#toPrompt) this.#context.emit({ kind: "prompt_agent", agent });
    this.#toPrompt.clear();
  }

  /** Sends at most once per tick. Targets that do not fit are left to the regular probes. */
  send(): void {
    const { self, state, monoMs } = this.#context;
    if (monoMs === this.#sentAtMonoMs) return;
    const targets = this.#detector.takeRefused().slice(0, PROBE_AGAIN_MAX);
    this.#promptElsewhere(targets);
    if (targets.length === 0) return;
    this.#sentAtMonoMs = monoMs;
    for (const { id } of state.config?.witnesses ?? [])
      if (id !== self) this.#context.send(id, { kind: "probe_again", targets });
  }

  #promptElsewhere(targets: readonly TargetKey[]): void {
    for (const agent of targets.flatMap((target) => this.#agentsElsewhere(target))) this.#toPrompt.add(agent);
  }

  #agentsElsewhere(target: TargetKey): readonly string[] {
    const { config } = this.#context.state;
    const group = config === null ? undefined : findGroup(config, groupOfTarget(target));
    if (group === undefined) return [];
    const failing = watchedOf(group).find(({ key }) => key === target)?.site;
    return group.sites.flatMap(({ site }) => (site === failing ? [] : agentsAt(group, site)));
  }
}
