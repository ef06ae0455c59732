/** What one process of a witness can know about a site, judged by its inputs and never by its conclusions. */
import { type Epoch, epoch, type SiteId } from "../../src/core/base/ids.js";
import { hostStatusOf } from "../../src/core/model/agents/agent-faults.js";
import { agentsAt } from "../../src/core/model/agents/lease.js";
import {
  type GroupConfig,
  isRequiredOfPrimary,
  type TargetConfig,
  type TargetKey,
  targetKey,
} from "../../src/core/model/config.js";
import type { ProbeResult } from "../../src/core/model/observation.js";
import { clientKey } from "../../src/core/model/status/clients.js";
import type { Input } from "../../src/core/witness/contract.js";
import { preflightFaults } from "../world/preflight.js";
import type { Process, World } from "../world.js";

/** A sender that has been silent for longer is not heard. Unit: ms. */
const SILENT_MS = 1000;

export class Senses {
  readonly process: Process;
  readonly incarnation: number;
  readonly #world: World;
  /** By agent and group. */
  readonly #reportedAtMs = new Map<string, number>();
  /** `AGENT GROUP`, if its last report had a primary database. */
  readonly #primaries = new Set<string>();
  /** By check. */
  readonly #results = new Map<string, ProbeResult["kind"]>();
  /** The sites at which a check has answered again after a silence. */
  readonly #lossy = new Set<string>();
  /** By name. */
  readonly #beatAtMs = new Map<string, number>();

  constructor(world: World, process: Process) {
    this.#world = world;
    this.process = process;
    this.incarnation = process.incarnation;
  }

  onInput(input: Input): void {
    if (input.kind === "probed") this.#onProbed(input.target, input.result.kind);
    if (input.kind === "beat") this.#beatAtMs.set(input.name, this.#world.agenda.nowMs);
    if (input.kind !== "agent_report") return;
    // A machine that may be a clone says nothing about the gate of the silent original.
    if (hostStatusOf(this.process.witness?.state ?? {}, input.report) === "unconfirmed") return;
    for (const { group, data } of input.report.groups) {
      const key = `${input.report.agent} ${group}`;
      this.#reportedAtMs.set(key, this.#world.agenda.nowMs);
      if (data?.facts.role === "primary") this.#primaries.add(key);
      else this.#primaries.delete(key);
    }
  }

  #onProbed(target: TargetKey, result: ProbeResult["kind"]): void {
    const isAnswer = result === "ok" || result === "definite";
    if (isAnswer && this.#results.get(target) === "ambiguous") this.#lossy.add(siteOf(target));
    this.#results.set(target, result);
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

  /** False if the group has a database, and no agent of the site can read it as the primary. */
  hearsOfPrimary(group: GroupConfig, site: SiteId): boolean {
    const isPrimary = (agent: string): boolean => this.#primaries.has(`${agent} ${group.id}`);
    return group.data === undefined || agentsAt(group, site).some(isPrimary);
  }

  failsClientCheck({ id, client }: GroupConfig): boolean {
    return client !== undefined && this.#results.get(clientKey(id)) !== "ok";
  }

  passesSiteChecks(group: GroupConfig, site: SiteId): boolean {
    return neededAt(group, site).every(({ id, probe }) =>
      probe.kind === "heartbeat"
        ? this.#world.agenda.nowMs - (this.#beatAtMs.get(probe.name) ?? -Infinity) < SILENT_MS
        : this.#results.get(targetKey(group.id, site, id)) === "ok",
    );
  }

  /** Its last probe of that target was refused, or got no answer. */
  seesDown(target: TargetKey): boolean {
    const result = this.#results.get(target);
    return result === "definite" || result === "ambiguous";
  }

  /** Its last probe of that target got no answer, but it has seen the site outlive a silence before. */
  maySeeLoss(target: TargetKey): boolean {
    return this.#results.get(target) === "ambiguous" && this.#lossy.has(siteOf(target));
  }

  /** Its preflight check can tell where the group's name points. */
  readsName(group: GroupConfig): boolean {
    const faults = preflightFaults(this.#world, this.process.id, { group, epoch: this.#lastEpoch(group) });
    return faults.every(({ step, stops }) => step !== "route" || stops === "nobody");
  }

  #lastEpoch({ id }: GroupConfig): Epoch {
    return this.process.witness?.state.groups[id]?.lastEpoch ?? epoch(0);
  }
}

function siteOf(target: TargetKey): string {
  return target.split("/")[1] ?? "";
}

/** The checks that a primary must pass. */
export function neededAt({ sites }: GroupConfig, site: SiteId): readonly TargetConfig[] {
  return sites.find((at) => at.site === site)?.targets.filter(isRequiredOfPrimary) ?? [];
}
