/**
 * Asks the agents of a serving site to report while its checks fail. A prompt makes an agent look at its units, so it
 * need not poll them at rest.
 */
import { agentsAt } from "../../model/agents/lease.js";
import { RESTART_WAIT_MS } from "../../model/agents/service-change.js";
import {
  findGroup,
  groupOfTarget,
  isRequiredOfPrimary,
  type TargetKey,
  targetKey,
} from "../../model/config.js";
import { lookup, runningPlan } from "../../model/group.js";
import type { ProbeResult } from "../../model/observation.js";
import { isClientKey } from "../../model/status/clients.js";
import type { WitnessContext } from "../witness-context.js";

/** The interval between prompts, and the time for which a lost probe is not worth one. Unit: ms. */
const PROMPT_MS = 1000;
/** Other witnesses may date the failure later. Unit: ms. */
const LAST_PROMPT_MS = RESTART_WAIT_MS + 10_000;

export class PrimaryPrompts {
  readonly #context: Pick<WitnessContext, "state" | "monoMs" | "emit">;
  readonly #failing = new Map<TargetKey, { readonly sinceMs: number; dueMs: number }>();
  /** By agent. */
  readonly #promptedAtMs = new Map<string, number>();

  constructor(context: Pick<WitnessContext, "state" | "monoMs" | "emit">) {
    this.#context = context;
  }

  onProbed(target: TargetKey, { kind }: ProbeResult): void {
    if (kind === "ok" || kind === "failed") return void this.#failing.delete(target);
    if (this.#failing.has(target)) return;
    const { agents, isLate } = this.#behind(target);
    if (agents.length === 0) return;
    const { monoMs } = this.#context;
    const isUrgent = kind === "definite" || isLate;
    this.#failing.set(target, { sinceMs: monoMs, dueMs: monoMs + (isUrgent ? 1 : 2) * PROMPT_MS });
    if (isUrgent) this.#prompt(agents);
  }

  onTick(): void {
    const { monoMs } = this.#context;
    for (const [target, failure] of this.#failing) {
      if (monoMs < failure.dueMs) continue;
      failure.dueMs = monoMs + PROMPT_MS;
      const { agents } = this.#behind(target);
      if (agents.length === 0) this.#failing.delete(target);
      else if (monoMs - failure.sinceMs < LAST_PROMPT_MS) this.#prompt(agents);
    }
  }

  /** At most once per tick, however many of an agent's groups fail. */
  #prompt(agents: readonly string[]): void {
    const { monoMs } = this.#context;
    for (const agent of agents) {
      if (this.#promptedAtMs.get(agent) !== monoMs) this.#context.emit({ kind: "prompt_agent", agent });
      this.#promptedAtMs.set(agent, monoMs);
    }
  }

  /** `isLate`: the check's first silence has already lasted for seconds, so it is no lost packet. */
  #behind(target: TargetKey): { readonly agents: readonly string[]; readonly isLate: boolean } {
    const { config, groups } = this.#context.state;
    const group = config === null ? undefined : findGroup(config, groupOfTarget(target));
    const state = group?.fence.kind === "agent" ? lookup(groups, group.id) : undefined;
    const site = state?.ticket.site ?? state?.observed?.site;
    if (group === undefined || state === undefined || site == null || runningPlan(state) !== null)
      return { agents: [], isLate: false };
    const checks = group.sites.find((at) => at.site === site)?.targets.filter(isRequiredOfPrimary) ?? [];
    const check = isClientKey(target)
      ? group.client
      : checks.find(({ id }) => targetKey(group.id, site, id) === target);
    return { agents: check === undefined ? [] : agentsAt(group, site), isLate: check?.lateMs !== undefined };
  }
}
