/** What the failsafe is for, and what endangers it: planned restarts, links between sites, lost hosts. */
import type { Dice } from "../dice.js";
import type { Condition } from "../world/network.js";
import type { Family, FaultTargets } from "./faults.js";
import { onAndOff } from "./machines.js";

const LINK_STATES = {
  cut: { cut: true },
  clogged: { clogged: true },
  late: { lateMs: 2500 },
} as const satisfies Record<string, Condition>;

/** How often an operator repeats `--primary-off` until the hosts count as silent. Unit: ms. */
const REPEAT_MS = 1500;

function twoSites(dice: Dice, { sites }: FaultTargets): readonly [string, string] {
  const [one = "", other = ""] = dice.shuffled(sites);
  return [one, other];
}

export const FAILSAFE: Family<"agent_restart" | "site_apart" | "site_link" | "site_off"> = {
  agent_restart: {
    weight: 5,
    lastsMs: [10, 2000],
    draw: (dice, { agents }) => ({ agent: dice.pick(agents) }),
    begin: ({ hosts, overlap }, { agent }) => {
      const host = hosts.host(agent);
      host.handOver();
      return overlap(
        `restarted ${agent}`,
        () => undefined,
        () => host.start(),
      );
    },
  },
  site_apart: {
    weight: 4,
    lastsMs: [500, 15_000],
    draw: (dice, { sites }) => ({ site: dice.pick(sites), isHeard: dice.chance(0.25) }),
    begin: ({ world: { network, processes } }, { site, isHeard }) => {
      const ends = processes.flatMap(({ id }) => [
        network.impose(id, `site ${site}`, { cut: true }),
        ...(isHeard ? [] : [network.impose(`site ${site}`, id, { cut: true })]),
      ]);
      return () => {
        for (const end of ends) end();
      };
    },
  },
  site_link: {
    weight: 2,
    lastsMs: [100, 10_000],
    draw: (dice, targets) => {
      const [from, to] = twoSites(dice, targets);
      return { from, to, state: dice.pick(["cut", "clogged", "late"]) };
    },
    begin: ({ world }, { from, to, state }) =>
      world.network.impose(`site ${from}`, `site ${to}`, LINK_STATES[state]),
  },
  site_off: {
    weight: 1,
    lastsMs: [500, 10_000],
    draw: (dice, targets) => {
      const [site, to] = twoSites(dice, targets);
      return { site, to, group: dice.pick(targets.groups.slice(0, 2)) };
    },
    begin: (context, { site, to, group }) => {
      const { hosts, clients, world } = context;
      const there = hosts.all.filter((host) => host.site === site);
      for (const host of there) host.powerOff();
      let turn = 0;
      const endAsking = onAndOff(context, REPEAT_MS / 2, () => {
        const at = world.processes[turn++ % world.processes.length]?.id ?? "";
        clients.ask({ wish: "primary off", group, to, at, patient: false });
        return () => undefined;
      });
      return () => {
        endAsking();
        for (const host of there) host.start();
      };
    },
  },
};
