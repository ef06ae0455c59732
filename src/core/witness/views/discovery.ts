/**
 * Primary discovery. Before a group has its first primary, every witness checks which site already serves it, so that
 * the group stays there: where the names point, and what agents found on their hosts. All witnesses check, because any
 * one of them may lack the key or connectivity. The results reach the leader in their views.
 */

import type { SiteId } from "../../base/ids.js";
import type { Detector } from "../../health/health.js";
import { SERVICES_FOUND } from "../../model/agents/agent.js";
import { agentsAt } from "../../model/agents/lease.js";
import { type ClusterConfig, findGroup, type GroupConfig } from "../../model/config.js";
import type { Discovery, ServingSign } from "../../model/observation.js";
import type { WitnessContext } from "../witness-context.js";

/** Discovery is repeated, because operators may still change the names. Unit: ms. */
const REPEAT_MS = 5000;
/** A discovery costs as much as eight probes, on the thread that votes, so groups take turns. */
const CHECKS_PER_TICK = 4;
/** Each group without a primary adds this much to the interval between a group's discoveries. Unit: ms. */
const REPEAT_PER_GROUP_MS = 100;

type Context = Pick<WitnessContext, "state" | "monoMs" | "emit">;

export class PrimaryDiscovery {
  readonly #context: Context;
  readonly #detector: Pick<Detector, "foundByAgent" | "touch">;
  readonly #askedMs = new Map<string, number>();
  readonly #found = new Map<string, { readonly look: Discovery; readonly wasObserved: boolean }>();
  /** The groups in that configuration that had no primary at the last tick, longest waiting first. */
  #open: { readonly config: ClusterConfig; groups: readonly GroupConfig[] } | null = null;

  constructor(context: Context, detector: Pick<Detector, "foundByAgent" | "touch">) {
    this.#context = context;
    this.#detector = detector;
  }

  onTick(): void {
    const { state, monoMs } = this.#context;
    const { config } = state;
    if (config === null) return;
    if (this.#open?.config !== config) {
      this.#open = { config, groups: config.groups };
      this.#askedMs.clear();
    }
    const open = this.#open.groups.filter(({ id }) => this.#isOpen(id));
    const repeatMs = Math.max(REPEAT_MS, REPEAT_PER_GROUP_MS * open.length);
    const isDue = ({ id }: GroupConfig): boolean => monoMs - (this.#askedMs.get(id) ?? -repeatMs) >= repeatMs;
    const due = open.slice(0, CHECKS_PER_TICK).filter(isDue);
    for (const group of due) {
      this.#askedMs.set(group.id, monoMs);
      this.#context.emit({ kind: "look", group });
    }
    this.#open.groups = [...open.filter((group) => !due.includes(group)), ...due];
  }

  onDiscovered(look: Discovery): void {
    this.#found.set(look.group, { look, wasObserved: this.#isObserved(look.group) });
    this.#detector.touch(look.group);
  }

  /** The latest discovery result (at most one), if the group has never had a primary. */
  discoveriesOf(group: string): readonly Discovery[] {
    const { look, wasObserved } = this.#found.get(group) ?? {};
    if (look === undefined || !this.#isOpen(group)) return [];
    // Until a group is enabled, people move it by hand.
    if (wasObserved && !this.#isObserved(group)) return [];
    return [{ ...look, signs: [...look.signs, ...this.#atHosts(group)] }];
  }

  /** The sites that the group's names point to; none if that is unknown, or the group has had a primary. */
  namedSites(group: string): readonly SiteId[] {
    const found = this.#isOpen(group) ? this.#found.get(group) : undefined;
    return found?.look.signs.map(({ site }) => site) ?? [];
  }

  #atHosts(id: string): readonly ServingSign[] {
    const { config } = this.#context.state;
    const group = config === null ? undefined : findGroup(config, id);
    if (group === undefined) return [];
    return group.sites.flatMap(({ site }) =>
      agentsAt(group, site).flatMap((agent): ServingSign | [] => {
        const { found, running } = this.#detector.foundByAgent(agent, id);
        if (found === undefined) return [];
        const sign = { site, text: `the host of agent ${agent} ${found}` };
        if (found === SERVICES_FOUND) return { ...sign, services: "only" };
        return running === true ? { ...sign, services: "also" } : sign;
      }),
    );
  }

  #isObserved(id: string): boolean {
    const { config } = this.#context.state;
    return config !== null && findGroup(config, id)?.mode === "observe";
  }

  #isOpen(group: string): boolean {
    const current = this.#context.state.groups[group];
    return current !== undefined && current.ticket.site === null;
  }
}
