/** The operator of the ending `year`: the commands at hand, and the list of machines that should be in service. */
import { type SiteId, siteId } from "../../src/core/base/ids.js";
import type { AdminRequest, AdminResponse } from "../../src/core/model/admin.js";
import { agentsAt } from "../../src/core/model/agents/lease.js";
import { anyGroup } from "../../src/core/model/agents/leave.js";
import type { ClusterConfig, GroupConfig } from "../../src/core/model/config.js";
import { configSourceOf } from "../../src/core/model/config-change.js";
import type { State } from "../../src/core/model/state.js";
import type { Conditions } from "../checks/conditions.js";
import type { Scene } from "../demand.js";
import { type ClusterShape, documentOf } from "../document.js";
import type { Host } from "../hosts/host.js";
import { leads, type Process } from "../world.js";

export const GROUP = "shop";
/** Maximum wait for the answer to a command. Unit: ms. */
const ANSWER_MS = 1500;
const RETRY_MS = 300;
/** How long a change is tried before the operator turns to something else. Unit: ms. */
const TIMEOUT_MS = 8000;

/** How the operator has taken a group, or its database, out of the cluster's hands. */
export type Absence = "removed" | "without data" | "leaving" | "left" | "observed";

export class Operator {
  readonly scene: Scene;
  readonly conditions: Conditions;
  /** By site: the agents that should be in service. It is in version control, so no takeover loses it. */
  readonly layout = new Map<SiteId, readonly string[]>();
  /** By group, for those that are not managed as usual. */
  readonly absences = new Map<string, Absence>();
  /** The witness that is off for a long time. */
  absent: Process | null = null;
  /** Has every site that a cluster can have. */
  readonly #template: ClusterConfig;
  #version = 1;

  constructor(scene: Scene, conditions: Conditions, shape: ClusterShape) {
    this.scene = scene;
    this.conditions = conditions;
    const { witnesses, groups } = documentOf(shape);
    this.#template = { ...documentOf({ ...shape, sites: 4 }), witnesses };
    for (const group of groups)
      for (const { site } of group.sites) this.layout.set(site, agentsAt(group, site));
  }

  get leader(): Process | undefined {
    const leaders = this.scene.world.processes.filter((one) => leads(one) && !one.paused);
    const indexOf = ({ witness }: Process): number => witness?.state.appliedIndex ?? 0;
    return leaders.sort((one, other) => indexOf(other) - indexOf(one))[0];
  }

  get state(): State | undefined {
    return this.leader?.witness?.state;
  }

  get allSites(): readonly SiteId[] {
    return this.#template.sites.map(({ id }) => id);
  }

  get allGroups(): readonly GroupConfig[] {
    return this.#template.groups;
  }

  /** The machine that is meant to run the agent; any other under that name is a copy. */
  machineOf(agent: string): Host | undefined {
    return this.scene.hosts.all.find(
      (host) => host.agent === agent && !host.isScrapped && !host.hasClonedData,
    );
  }

  /** Those in service. */
  get machines(): readonly Host[] {
    return [...this.layout.values()].flat().flatMap((agent) => this.machineOf(agent) ?? []);
  }

  /** Null: there is no leader, or it did not answer. */
  ask(request: AdminRequest): AdminResponse | null {
    const { world } = this.scene;
    const { leader } = this;
    const answers: AdminResponse[] = [];
    if (leader !== undefined) world.request(leader, request, (answer) => answers.push(answer));
    world.runUntil(() => answers.length > 0, leader === undefined ? RETRY_MS : ANSWER_MS);
    return answers[0] ?? null;
  }

  switchover(
    group: string,
    to: string,
    flags: { primaryOff?: true; primaryDown?: true; despiteChecks?: true } = {},
  ): AdminResponse | null {
    return this.ask({ kind: "switchover", group, to: siteId(to), by: "ben", reason: "", ...flags });
  }

  /** Tries until it is done, or the operator loses patience. Returns whether it is done. */
  persist(isDone: () => boolean, attempt: () => void): boolean {
    const { world } = this.scene;
    for (const untilMs = world.agenda.nowMs + TIMEOUT_MS; !isDone(); world.runUntil(isDone, RETRY_MS)) {
      if (world.agenda.nowMs > untilMs) return false;
      attempt();
    }
    return true;
  }

  /** The configuration of the layout. A site that `state` still needs stays in it, as the refusal would ask. */
  fileFor(state: State): ClusterConfig {
    const groups = this.#template.groups.flatMap((group): GroupConfig | [] => {
      const { ticket, routed, source, plan } = anyGroup(state, group.id) ?? {};
      const moving = plan?.status === "running" || plan?.status === "rolled_back" ? [plan.from, plan.to] : [];
      const needed = [ticket?.site, routed?.site, source?.site, ...moving];
      // A rollback brings a removed group back with the sites that it had.
      const before = state.config?.groups.find(({ id }) => id === group.id) ?? group;
      const sites = group.sites.flatMap((at) => {
        const agents = this.layout.get(at.site) ?? (needed.includes(at.site) && agentsAt(before, at.site));
        return agents ? [{ ...at, agents }] : [];
      });
      return this.#asAbsent({ ...group, sites }, state) ?? [];
    });
    this.#version = Math.max(this.#version, state.config?.version ?? 0) + 1;
    const witnesses = state.config?.witnesses ?? this.#template.witnesses;
    return { ...this.#template, witnesses, groups, version: this.#version };
  }

  /** Null: the file leaves the group out. `state` may be from before or during a leave, and refuse some entries. */
  #asAbsent(group: GroupConfig, state: State): GroupConfig | null {
    const absence = this.absences.get(group.id);
    const { leave, ticket } = anyGroup(state, group.id) ?? {};
    if (absence === "removed" || absence === "left") return null;
    if (leave !== undefined) {
      const leaving = state.config?.groups.find(({ id }) => id === group.id);
      return leaving ?? (absence === "observed" ? { ...group, mode: "observe" } : null);
    }
    const { data: _, ...withoutData } = group;
    if (absence === "without data") return withoutData;
    return absence === "observed" && ticket?.site == null ? { ...group, mode: "observe" } : group;
  }

  get isApplied(): boolean {
    const { state } = this;
    return (
      state?.config != null &&
      JSON.stringify(state.config.groups) === JSON.stringify(this.fileFor(state).groups)
    );
  }

  /** One attempt at `config apply`. */
  applyOnce(): void {
    const { state } = this;
    if (state?.config == null) return;
    const author = { by: "ben", reason: "", text: "" };
    const { version } = state.config;
    const config = { ...this.fileFor(state), version: version + 1 };
    this.ask(
      configSourceOf(state) === "files"
        ? { kind: "config_adopt", source: "cluster", version, ...author }
        : { kind: "config_apply", config, hash: `${config.version}`, change: { ...author, summary: [] } },
    );
  }

  apply(): boolean {
    return this.persist(
      () => this.isApplied,
      () => this.applyOnce(),
    );
  }

  /** Ends the faults that are under way. The plan's later ones still come. */
  calm(): void {
    const { world, play } = this.scene;
    play.heal(new Set(world.processes.map(({ id }) => id)));
    for (const process of world.processes) world.start(process);
  }

  /** Cuts every link between two sets of places. Returns what heals them. */
  cut(near: readonly string[], far: readonly string[]): () => void {
    const { network } = this.scene.world;
    const lifts = near.flatMap((one) =>
      far.flatMap((other) => [
        network.impose(one, other, { cut: true }),
        network.impose(other, one, { cut: true }),
      ]),
    );
    return () => {
      for (const lift of lifts) lift();
    };
  }
}
