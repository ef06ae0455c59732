/** What one process of a witness can know about a site, judged by its inputs and never by its conclusions. */
import type { SiteId } from "../../src/core/base/ids.js";
import { clientKey } from "../../src/core/model/clients.js";
import { type GroupConfig, targetKey } from "../../src/core/model/config.js";
import { agentsAt } from "../../src/core/model/lease.js";
import type { Input } from "../../src/core/witness/contract.js";
import type { Process, World } from "../world.js";

/** A sender that has been silent for longer is not heard. Unit: ms. */
const SILENT_MS = 1000;

export class Senses {
  readonly process: Process;
  readonly incarnation: number;
  readonly #world: World;
  /** By agent and group. */
  readonly #reportedAtMs = new Map<string, number>();
  /** By check: whether its last probe passed. */
  readonly #passes = new Map<string, boolean>();

  constructor(world: World, process: Process) {
    this.#world = world;
    this.process = process;
    this.incarnation = process.incarnation;
  }

  onInput(input: Input): void {
    if (input.kind === "probed") this.#passes.set(input.target, input.result.kind === "ok");
    if (input.kind !== "agent_report") return;
    for (const { group } of input.report.groups)
      this.#reportedAtMs.set(`${input.report.agent} ${group}`, this.#world.agenda.nowMs);
  }

  /** It leads, or has just heard a leader. */
  get hasLeader(): boolean {
    const { witness, clock } = this.process;
    return (witness?.leaderContactAgeMs(clock.uptimeMs(this.#world.agenda.nowMs)) ?? Infinity) < SILENT_MS;
  }

  hears(agent: string, group: string): boolean {
    return this.#world.agenda.nowMs - (this.#reportedAtMs.get(`${agent} ${group}`) ?? -Infinity) < SILENT_MS;
  }

  hearsAll(group: GroupConfig, site: SiteId): boolean {
    return agentsAt(group, site).every((agent) => this.hears(agent, group.id));
  }

  failsClientCheck({ id, client }: GroupConfig): boolean {
    return client !== undefined && this.#passes.get(clientKey(id)) !== true;
  }

  failsSiteCheck({ id, sites }: GroupConfig, site: SiteId): boolean {
    const targets = sites.find((at) => at.site === site)?.targets ?? [];
    return targets.some(
      (one) => (one.required || one.atPrimary) && this.#passes.get(targetKey(id, site, one.id)) === false,
    );
  }
}
