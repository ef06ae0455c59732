/**
 * A simulated cluster with agents, directed step by step under the S1 checkers. Single packets of an agent can be
 * dropped or kept, which links between whole sites cannot express.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { watchData } from "../../sim/checks/data.js";
import { watchLeave } from "../../sim/checks/leave.js";
import { watchOnePrimary } from "../../sim/checks/one-primary.js";
import { watchServices } from "../../sim/checks/services.js";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import type { Host } from "../../sim/hosts/host.js";
import { Hosts, type Packet } from "../../sim/hosts/hosts.js";
import { Violation } from "../../sim/violation.js";
import { restoreOnto } from "../../sim/world/restore.js";
import { leads, type Process, World } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import type { AdminRequest, AdminResponse } from "../../src/core/model/admin.js";
import { failsafeOf } from "../../src/core/model/agents/failsafe.js";
import { leaseTerms } from "../../src/core/model/agents/lease.js";
import type { ClusterConfig, GroupConfig } from "../../src/core/model/config.js";
import { configSourceOf } from "../../src/core/model/config-change.js";
import { currentStep, runningPlan } from "../../src/core/model/group.js";
import { EMPTY_STATE, type GroupState, type State } from "../../src/core/model/state.js";
import { seeds } from "./seeds.js";

/** In the configurations of simulated clusters. */
export const LEASE_MS = 1000;
/** Far longer than any failover takes. */
const PATIENCE_MS = 20_000;
/** No packet is later than this (sim/world/network.ts). */
export const STRAY_MS = 2100;

export type Edit = (config: ClusterConfig) => ClusterConfig;
type Lift = () => void;
type Switchover = Extract<AdminRequest, { kind: "switchover" }>;

/** A test that plays several seeds, which differ in leaders, clocks and delays. */
export function scenario(name: string, play: (seed: number) => void): void {
  test(name, () => {
    for (const seed of seeds(10)) play(seed);
  });
}

export function withGroups(change: (group: GroupConfig) => GroupConfig): Edit {
  return (config) => ({ ...config, groups: config.groups.map(change) });
}

export function withFailsafe(failsafe: "standbys" | "always" | "off"): Edit {
  return withGroups(({ failsafe: _, ...group }) =>
    failsafe === "standbys" ? group : { ...group, failsafe },
  );
}

export function withLease(leaseMs: number): Edit {
  return (config) => ({ ...config, timings: { ...config.timings, leaseMs } });
}

export function withoutAgent(agent: string): Edit {
  return withGroups((group) => ({
    ...group,
    sites: group.sites.map((at) => ({ ...at, agents: (at.agents ?? []).filter((one) => one !== agent) })),
  }));
}

/** Probes are most of a simulation's work. */
const withOneCheck = withGroups((group) => ({
  ...group,
  sites: group.sites.map((at) => ({ ...at, targets: at.targets.slice(0, 1) })),
}));

export class Scene {
  readonly world: World;
  readonly hosts: Hosts;
  /** Lists every group and agent that has a host. */
  readonly whole: ClusterConfig;
  config: ClusterConfig;
  #rules: readonly ((packet: Packet, deliver: () => void) => boolean)[] = [];

  /** `first`: makes the first configuration from the whole one. */
  constructor(seed: number, shape: Partial<ClusterShape> = {}, first: Edit = (config) => config) {
    this.whole = withOneCheck(documentOf({ ...SMALL_CLUSTER, agents: 1, ...shape }));
    this.config = first(this.whole);
    this.world = new World({ seed, config: this.config, loss: 0, delayMs: [1, 5] });
    this.hosts = new Hosts(this.world, this.whole);
    this.hosts.intercepts = (packet, deliver) =>
      this.#rules.filter((rule) => rule(packet, deliver)).length > 0;
    watchOnePrimary(this.world, this.hosts);
    watchServices(this.world, this.hosts);
    watchData(this.world, this.hosts);
    watchLeave(this.world, this.hosts);
  }

  /** Runs until site a serves every group, and its agents have heard of the failsafe membership. */
  begin(): this {
    for (const { id } of this.config.groups) this.movesTo("a", id);
    this.world.run(LEASE_MS);
    return this;
  }

  host(agent: string): Host {
    return this.hosts.host(agent);
  }

  /** The newest state of any running witness. */
  get state(): State {
    const states = this.world.processes.map(({ witness }) => witness?.state ?? EMPTY_STATE);
    return states.reduce((one, other) => (other.appliedIndex > one.appliedIndex ? other : one));
  }

  group(id = "shop"): GroupState | undefined {
    return this.state.groups[id];
  }

  leader(): Process {
    const find = () => this.world.processes.find((process) => !process.paused && leads(process));
    this.until("a witness leads", () => find() !== undefined);
    return find() ?? assert.fail();
  }

  /** `rule` sees each packet as it arrives, and returns true to withhold it. */
  intercept(rule: (packet: Packet, deliver: () => void) => boolean): Lift {
    this.#rules = [...this.#rules, rule];
    return () => {
      this.#rules = this.#rules.filter((other) => other !== rule);
    };
  }

  drop(kinds: readonly Packet["kind"][], ...agents: string[]): Lift {
    return this.intercept(({ kind, agent }) => kinds.includes(kind) && agents.includes(agent));
  }

  /** These agents hear no leader, but the witnesses hear them. */
  deaf(...agents: string[]): Lift {
    return this.drop(["reply"], ...agents);
  }

  /** These agents reach other agents, but no leader, and the witnesses count them as lost. */
  apart(...agents: string[]): Lift {
    return this.drop(["reply", "report"], ...agents);
  }

  /** Cuts every link between a place and these others. */
  cut(place: string, ...others: string[]): Lift {
    const { network } = this.world;
    const lifts = others.flatMap((other) => [
      network.impose(place, other, { cut: true }),
      network.impose(other, place, { cut: true }),
    ]);
    return () => {
      for (const lift of lifts) lift();
    };
  }

  /** kill -9, and a new process at once. */
  crash(agent: string): void {
    this.host(agent).kill();
    this.host(agent).start();
  }

  /** A planned restart, whose successor starts at once. */
  reload(agent: string): void {
    this.host(agent).handOver();
    this.host(agent).start();
  }

  stopWitnesses(): Lift {
    for (const process of this.world.processes) this.world.crash(process);
    return () => {
      for (const process of this.world.processes) this.world.start(process);
    };
  }

  /** Replaces the cluster, as S1 requires. `backup` null: the new one starts empty. */
  replaceCluster(backup: State | null, edit: Edit = (config) => config): void {
    const { world } = this;
    this.stopWitnesses();
    world.run(Math.max(STRAY_MS, leaseTerms(this.config.timings).leaseMs));
    this.config = { ...edit(this.config), version: this.config.version + 1 };
    for (const process of world.processes) world.wipe(process);
    if (backup !== null) restoreOnto(world, backup, this.config);
    // Epochs and log positions may repeat, and a checker looks at each only once.
    watchOnePrimary(world, this.hosts);
    for (const process of world.processes) world.start(process, this.config);
    this.until(
      "the new cluster has its configuration",
      () => this.state.config?.version === this.config.version,
    );
  }

  ask(request: AdminRequest): AdminResponse {
    const answers: AdminResponse[] = [];
    this.world.request(this.leader(), request, (answer) => answers.push(answer));
    this.until(`${request.kind} is answered`, () => answers.length > 0);
    return answers[0] ?? assert.fail();
  }

  /** Repeats the request until it is accepted, as an operator would. */
  insist(request: AdminRequest): void {
    const untilMs = this.world.agenda.nowMs + PATIENCE_MS;
    for (let answer = this.ask(request); answer.kind !== "accepted"; answer = this.ask(request)) {
      if (this.world.agenda.nowMs > untilMs) throw new Violation("Stuck", JSON.stringify(answer));
      this.world.run(100);
    }
  }

  switchover(to: string, more: Partial<Switchover> = {}): void {
    this.insist({ kind: "switchover", group: "shop", to: siteId(to), by: "ann", reason: "", ...more });
  }

  hold(): void {
    this.insist({ kind: "hold", group: "shop", by: "ann", reason: "" });
  }

  resume(): void {
    this.insist({ kind: "resume", group: "shop", by: "ann" });
  }

  apply(edit: Edit): void {
    const { version } = this.config;
    const author = { by: "ann", reason: "", text: "" };
    if (configSourceOf(this.state) === "files")
      this.insist({ kind: "config_adopt", source: "cluster", version, ...author });
    this.config = { ...edit(this.config), version: version + 1 };
    const change = { ...author, summary: [] };
    this.insist({ kind: "config_apply", config: this.config, hash: `${version}`, change });
  }

  until(what: string, holds: () => boolean, withinMs = PATIENCE_MS): void {
    if (this.world.runUntil(holds, withinMs)) return;
    throw new Violation("Stuck", `not within ${withinMs} ms: ${what}; ${JSON.stringify(this.group())}`);
  }

  /** Runs until these are the failsafe members, and the agents have had time to hear of it. Null: no membership. */
  untilPanel(agents: readonly string[] | null): void {
    this.until(`the panel is ${agents}`, () => {
      const group = this.group();
      return (
        group !== undefined &&
        failsafeOf(group)
          .panel?.map(({ agent }) => agent)
          .join() === agents?.join()
      );
    });
    this.world.run(LEASE_MS / 4);
  }

  get isFencing(): boolean {
    const group = this.group();
    const plan = group === undefined ? null : runningPlan(group);
    const record = plan === null ? null : currentStep(plan);
    return record?.step === "fence" && record.status === "begun";
  }

  untilFence(): void {
    this.until("a fence begins", () => this.isFencing);
  }

  /** The site lets traffic in at every instant of that time. */
  serves(site: string, forMs = 3 * LEASE_MS): void {
    const { world, hosts } = this;
    if (world.runUntil(() => !hosts.open("shop").includes(siteId(site)), forMs))
      throw new Violation("Outage", `site ${site} does not serve at ${world.agenda.nowMs} ms`);
  }

  /** Runs until exactly these sites let traffic in. */
  untilOpen(sites: string, withinMs = 2 * LEASE_MS): void {
    if (!this.world.runUntil(() => this.hosts.open("shop").join() === sites, withinMs))
      throw new Violation("Outage", `the open sites are [${this.hosts.open("shop")}], not [${sites}]`);
  }

  /** Runs until the site serves, and no plan is left to finish. */
  movesTo(site: string, id = "shop", withinMs = PATIENCE_MS): void {
    const isThere = (): boolean =>
      this.hosts.open(id).join() === site && this.group(id)?.plan?.status === "done";
    this.until(`${id} moves to ${site}`, isThere, withinMs);
  }
}
