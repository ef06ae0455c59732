/** The hosts of groups that agents fence, connected to every witness over the links of their site. */

import type { AgentEffect, Memory } from "../../src/core/agent/contract.js";
import type { SiteId } from "../../src/core/base/ids.js";
import type { AgentReport } from "../../src/core/model/agents/agent.js";
import type { FailsafeMessage } from "../../src/core/model/agents/failsafe.js";
import { agentsAt, leaseTerms, needsOneAgent } from "../../src/core/model/agents/lease.js";
import { findGroup, type GroupConfig } from "../../src/core/model/config.js";
import type { Process, World } from "../world.js";
import type { Database } from "./database.js";
import { DatabaseJobs } from "./database-jobs.js";
import { MemberJobs } from "./database-members.js";
import { type Birth, Host, type Surroundings } from "./host.js";
import { runPowerOffHooks } from "./power.js";

/** A report from that agent, or something on its way to it. */
export interface Packet {
  readonly kind: "report" | "reply" | FailsafeMessage["kind"];
  readonly agent: string;
}

export class Hosts {
  readonly #all: Host[] = [];
  /** Grows as machines are added. One that is off for good stays in it. */
  readonly all: readonly Host[] = this.#all;
  /** The first group has a database. */
  readonly hasData: boolean;
  /** Called when a gate may have opened, with the agent's effect that caused it. */
  onChange: (host: Host, effect: AgentEffect | null) => void = () => undefined;
  onStep: Surroundings["stepped"] = () => undefined;
  /** Called as a packet arrives; true withholds it. `deliver` may be called at any later time, also repeatedly. */
  intercepts: (packet: Packet, deliver: () => void) => boolean = () => false;

  /** Agents reach each other directly, and not only through witnesses. */
  hasDirectPath = true;
  /** The gates have the witnesses on their allow lists, so a `client` check passes through a shut one. */
  allowsWitnesses = false;
  readonly #groups: readonly string[];
  readonly #around: (keepsData: (group: GroupConfig) => boolean) => Surroundings;
  readonly #onEach: ((host: Host) => void)[] = [];
  /** By pair of agents: when a message between them last failed to arrive directly and on time. */
  readonly #lostAtMs = new Map<string, number>();

  /** `config` lists the agents and their groups; the witnesses may know only some of them. */
  constructor(world: World, config = world.options.config) {
    const { seed } = world.options;
    const maxClockDrift = world.options.clockError ?? leaseTerms(config.timings).maxClockDrift;
    const homes = new Map<string, { readonly site: SiteId; readonly groups: string[] }>();
    for (const group of config.groups)
      for (const { site } of group.sites)
        for (const agent of agentsAt(group, site)) {
          const home = homes.get(agent) ?? { site, groups: [] };
          home.groups.push(group.id);
          homes.set(agent, home);
        }
    const elects = (id: string, site: SiteId): boolean => {
      const group = findGroup(config, id);
      return group?.data?.lossBytes != null && needsOneAgent(group, site);
    };
    const members = new Map<string, MemberJobs>();
    const jobsFor = (host: Host, group: string, database: Database): DatabaseJobs => {
      if (host.hasClonedData || !elects(group, host.site)) return new DatabaseJobs(database);
      const key = `${group} ${host.site}`;
      const member = new MemberJobs(database, members.get(key), () => host.isRunning);
      members.set(key, member);
      return member;
    };
    this.#groups = config.groups.map(({ id }) => id);
    this.hasData = config.groups.some(({ data }) => data !== undefined);
    this.#around = (keepsData) => ({
      agenda: world.agenda,
      seed,
      tickMs: config.timings.tickMs,
      maxClockDrift,
      network: world.network,
      stopMsOf: (group) => {
        const fence = findGroup(config, group)?.fence;
        return fence?.kind === "agent" ? (fence.stopMs ?? 0) : 0;
      },
      dataSiteOf: (id) => {
        const group = findGroup(config, id);
        if (group?.data === undefined || !keepsData(group)) return null;
        return world.outside.name(id)?.site ?? group.sites[0]?.site ?? null;
      },
      jobsFor,
      databasesOf: (group) => this.databases(group),
      changed: (host, effect) => this.onChange(host, effect),
      stepped: (host, input, effects) => this.onStep(host, input, effects),
      send: (host, message) => this.#send(world, host, message),
      report: (host, report) => this.#report(world, host, report),
    });
    for (const [agent, { site, groups }] of homes) {
      const keepsData = (group: GroupConfig): boolean =>
        agentsAt(group, site)[0] === agent || elects(group.id, site);
      this.#all.push(new Host(agent, site, groups, this.#around(keepsData)));
    }
    if (this.all.length > 0) runPowerOffHooks(world, this.all);
    world.clientPath.openSites = (group) => (this.guards(group) ? this.#answering(group) : null);
    world.watch({
      onEffect: (process, effect) => {
        if (effect.kind === "prompt_agent") this.#prompt(world, process, effect.agent);
        if (effect.kind !== "agent_reply") return;
        const { reply } = effect;
        const named = this.#named(reply.agent);
        const host = named.find(({ incarnation }) => incarnation === reply.incarnation) ?? named[0];
        if (host === undefined || host.cutFrom !== null) return;
        world.network.send(process.id, `site ${host.site}`, () =>
          this.#arrive("reply", host, () => host.hear({ kind: "reply", reply })),
        );
      },
    });
  }

  /** A new machine with an agent for every group. `memory`: the disk that it is a copy of. */
  add(
    agent: string,
    site: SiteId,
    { memory = {}, hasData = false }: { memory?: Memory; hasData?: boolean },
  ): Host {
    return this.#boot(agent, site, { memory }, () => hasData);
  }

  /** Boots a copy of the machine's disk as it is now, with its databases. */
  clone(original: Host): Host {
    const { agent, site, memory, databases } = original;
    const birth = { memory, ...(databases.size > 0 && { dataOf: original }) };
    return this.#boot(agent, site, birth, ({ id }) => databases.has(id));
  }

  #boot(
    agent: string,
    site: SiteId,
    birth: Omit<Birth, "machine">,
    keepsData: (group: GroupConfig) => boolean,
  ): Host {
    const machine = `${agent}.${this.all.length}`;
    const host = new Host(agent, site, this.#groups, this.#around(keepsData), { ...birth, machine });
    this.#all.push(host);
    for (const listener of this.#onEach) listener(host);
    return host;
  }

  /** Calls `listener` with every machine, now or when it is added. */
  forEach(listener: (host: Host) => void): void {
    this.#onEach.push(listener);
    for (const host of this.all) listener(host);
  }

  /** The machines that run an agent of that name, the original first. */
  #named(agent: string): readonly Host[] {
    return this.all.filter((host) => host.agent === agent && !host.isScrapped);
  }

  #report(world: World, host: Host, report: AgentReport): void {
    if (host.cutFrom !== null) return;
    const received = {
      ...report,
      remote: host.machine,
      machineIds: host.machineIds,
    };
    for (const witness of world.processes)
      world.network.send(`site ${host.site}`, witness.id, () =>
        this.#arrive("report", host, () =>
          world.input(witness, witness.incarnation, {
            kind: "agent_report",
            report: received,
            ...(!witness.paused && { monoMs: witness.clock.uptimeMs(world.agenda.nowMs) }),
          }),
        ),
      );
  }

  #prompt({ network }: World, { id }: Process, agent: string): void {
    const [host] = this.#named(agent);
    if (host?.cutFrom === null) network.send(id, `site ${host.site}`, () => host.hear({ kind: "prompted" }));
  }

  #arrive(kind: Packet["kind"], { agent }: Host, deliver: () => void): void {
    if (!this.intercepts({ kind, agent }, deliver)) deliver();
  }

  /** Directly, and through every witness that runs, whether or not there is a leader. */
  #send(world: World, from: Host, message: FailsafeMessage): void {
    for (const to of this.#named(message.to))
      if (from.cutFrom !== "all" && to.cutFrom !== "all") this.#sendTo(world, from, to, message);
  }

  #sendTo(world: World, from: Host, to: Host, message: FailsafeMessage): void {
    const { network, agenda } = world;
    const [here, there] = [`site ${from.site}`, `site ${to.site}`];
    const arrive = (isDirect: boolean): void =>
      this.#arrive(message.kind, to, () => to.hear({ kind: "message", message, isDirect }));
    let hasArrived = false;
    if (this.hasDirectPath)
      network.send(here, there, () => {
        hasArrived = true;
        arrive(true);
      });
    agenda.in(network.delayMs[1] + 1, () => {
      if (!hasArrived) this.#lostAtMs.set(pairOf(from, to), agenda.nowMs);
    });
    for (const process of (from.cutFrom ?? to.cutFrom) === null ? world.processes : [])
      network.send(here, process.id, () => {
        if (process.witness !== null && !process.paused) network.send(process.id, there, () => arrive(false));
      });
  }

  /** When the two last failed to reach each other directly. Unit: ms, virtual. */
  lostAtMs(one: Host, other: Host): number {
    return this.#lostAtMs.get(pairOf(one, other)) ?? 0;
  }

  /** A fault for a machine that is off for good hits the newest one of its site. */
  host(agent: string): Host {
    const first = this.all.find((host) => host.agent === agent);
    const found = first?.isScrapped ? (this.all.findLast(({ site }) => site === first.site) ?? first) : first;
    if (found === undefined) throw new Error(`no agent ${agent}`);
    return found;
  }

  /** For each site, those of its first agent or its elected leader; none if the group has no `data`. */
  dataJobs(group: string): readonly DatabaseJobs[] {
    return this.all
      .flatMap(({ databases, hasClonedData }) => (hasClonedData ? [] : (databases.get(group) ?? [])))
      .filter(({ isLeader }) => isLeader);
  }

  databases(group: string): readonly Database[] {
    return this.dataJobs(group).map(({ database }) => database);
  }

  /** Whether agents gate the group's traffic. */
  guards(group: string): boolean {
    return this.all.some(({ gates }) => gates.has(group));
  }

  /** The sites at which services of the group run under a lease. */
  running(group: string): readonly SiteId[] {
    const hosts = this.all.filter(({ services }) => services.get(group)?.runsUnderLease === true);
    return [...new Set(hosts.map(({ site }) => site))];
  }

  /** The sites that answer a witness's `client` check. */
  #answering(group: string): readonly SiteId[] {
    const answers = (host: Host): boolean =>
      this.allowsWitnesses ? host.accepts(group) : host.admits(group);
    return [...new Set(this.all.filter(answers).map(({ site }) => site))];
  }

  /** The sites at which traffic of the group passes now. */
  open(group: string): readonly SiteId[] {
    const serving = this.all.filter((host) => host.passes(group));
    return [...new Set(serving.map(({ site }) => site))];
  }
}

function pairOf(one: Host, other: Host): string {
  return one.agent < other.agent ? `${one.agent} ${other.agent}` : `${other.agent} ${one.agent}`;
}
