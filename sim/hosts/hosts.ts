/** The hosts of groups that agents fence, connected to every witness over the links of their site. */
import type { AgentEffect } from "../../src/core/agent/contract.js";
import type { SiteId } from "../../src/core/base/ids.js";
import type { PanelMessage } from "../../src/core/model/failsafe.js";
import { agentsAt, leaseTerms } from "../../src/core/model/lease.js";
import type { World } from "../world.js";
import { Host, type Surroundings } from "./host.js";

export class Hosts {
  readonly all: readonly Host[];
  /** Called when a gate may have opened, with the agent's effect that caused it. */
  onChange: (host: Host, effect: AgentEffect | null) => void = () => undefined;
  onStep: Surroundings["stepped"] = () => undefined;

  constructor(world: World) {
    const { config, seed } = world.options;
    const { maxClockDrift } = leaseTerms(config.timings);
    const homes = new Map<string, { readonly site: SiteId; readonly groups: string[] }>();
    for (const group of config.groups)
      for (const { site } of group.sites)
        for (const agent of agentsAt(group, site)) {
          const home = homes.get(agent) ?? { site, groups: [] };
          home.groups.push(group.id);
          homes.set(agent, home);
        }
    this.all = [...homes].map(
      ([agent, { site, groups }]) =>
        new Host(agent, site, groups, {
          agenda: world.agenda,
          seed,
          tickMs: config.timings.tickMs,
          maxClockDrift,
          changed: (host, effect) => this.onChange(host, effect),
          stepped: (host, input, effects) => this.onStep(host, input, effects),
          send: (host, message) => this.#send(world, host, message),
          report: (host, report) => {
            for (const witness of world.processes)
              world.network.send(`site ${host.site}`, witness.id, () =>
                world.input(witness, witness.incarnation, { kind: "agent_report", report }),
              );
          },
        }),
    );
    world.watch({
      onEffect: (process, effect) => {
        if (effect.kind !== "agent_reply") return;
        const { reply } = effect;
        const host = this.all.find(({ agent }) => agent === reply.agent);
        if (host === undefined) return;
        world.network.send(process.id, `site ${host.site}`, () => host.hear({ kind: "reply", reply }));
      },
    });
  }

  /** Directly, and through every witness that runs, whether or not there is a leader. */
  #send(world: World, from: Host, message: PanelMessage): void {
    const to = this.all.find(({ agent }) => agent === message.to);
    if (to === undefined) return;
    const { network } = world;
    const [here, there] = [`site ${from.site}`, `site ${to.site}`];
    network.send(here, there, () => to.hear({ kind: "message", message, isDirect: true }));
    for (const process of world.processes)
      network.send(here, process.id, () => {
        if (process.witness !== null && !process.paused)
          network.send(process.id, there, () => to.hear({ kind: "message", message, isDirect: false }));
      });
  }

  host(agent: string): Host {
    const found = this.all.find((host) => host.agent === agent);
    if (found === undefined) throw new Error(`no agent ${agent}`);
    return found;
  }

  /** Whether agents gate the group's traffic. */
  guards(group: string): boolean {
    return this.all.some(({ gates }) => gates.has(group));
  }

  /** The sites at which traffic of the group passes now, under an epoch below `belowEpoch`. */
  open(group: string, belowEpoch = Infinity): readonly SiteId[] {
    const serving = this.all.filter(
      (host) => host.passes(group) && (host.gates.get(group)?.epoch ?? 0) < belowEpoch,
    );
    return [...new Set(serving.map(({ site }) => site))];
  }
}
