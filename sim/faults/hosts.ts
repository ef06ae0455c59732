/** Agents that die or freeze, hosts that sleep, clocks that are set, tools that fail. */
import type { Host } from "../hosts/host.js";
import type { Family, FaultContext } from "./faults.js";

const LASTS = [50, 15_000] as const;

function once(context: FaultContext, name: string, host: Host, on: () => void, off: () => void): () => void {
  return context.overlap(`${name} ${host.agent}`, on, off);
}

export const HOSTS: Family<
  | "agent_crash"
  | "agent_stop"
  | "agent_pause"
  | "host_sleep"
  | "host_wall_clock"
  | "host_rate"
  | "host_tools"
  | "host_unable"
  | "host_refuses"
  | "host_unfenced"
  | "process_ends"
> = {
  agent_crash: {
    weight: 2,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({ agent: dice.pick(agents) }),
    begin: (context, { agent }) => {
      const host = context.hosts.host(agent);
      return once(
        context,
        "down",
        host,
        () => host.kill(),
        () => host.start(),
      );
    },
  },
  agent_stop: {
    weight: 1,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({ agent: dice.pick(agents) }),
    begin: (context, { agent }) => {
      const host = context.hosts.host(agent);
      host.stop();
      return once(
        context,
        "stopped",
        host,
        () => undefined,
        () => host.start(),
      );
    },
  },
  agent_pause: {
    weight: 4,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({ agent: dice.pick(agents) }),
    begin: (context, { agent }) => {
      const host = context.hosts.host(agent);
      return once(
        context,
        "frozen",
        host,
        () => host.freeze(),
        () => host.thaw(),
      );
    },
  },
  host_sleep: {
    weight: 2,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({ agent: dice.pick(agents) }),
    begin: (context, { agent }) => {
      const host = context.hosts.host(agent);
      return once(
        context,
        "asleep",
        host,
        () => host.sleep(),
        () => host.wake(),
      );
    },
  },
  host_wall_clock: {
    weight: 1,
    lastsMs: null,
    draw: (dice, { agents }) => ({
      agent: dice.pick(agents),
      ms: dice.pick([-1, 1]) * dice.spread(100, 1e9),
    }),
    begin: ({ hosts }, { agent, ms }) => {
      hosts.host(agent).setWallClock(ms);
      return undefined;
    },
  },
  host_rate: {
    // Never drawn at random: beyond the limit no guarantee holds. Tests use it deliberately to show that.
    weight: 0,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({ agent: dice.pick(agents), rate: 1 }),
    begin: ({ hosts, world }, { agent, rate }) => {
      const { clock } = hosts.host(agent);
      const before = clock.rate;
      clock.setRate(world.agenda.nowMs, rate);
      return () => clock.setRate(world.agenda.nowMs, before);
    },
  },
  host_unable: {
    weight: 2,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({ agent: dice.pick(agents) }),
    begin: (context, { agent }) => {
      const host = context.hosts.host(agent);
      return once(
        context,
        "unable",
        host,
        () => host.setUnable(true),
        () => host.setUnable(false),
      );
    },
  },
  host_refuses: {
    weight: 1,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({ agent: dice.pick(agents) }),
    begin: (context, { agent }) => {
      const host = context.hosts.host(agent);
      return once(
        context,
        "refuses",
        host,
        () => host.setRefusing(true),
        () => host.setRefusing(false),
      );
    },
  },
  host_unfenced: {
    weight: 1,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({ agent: dice.pick(agents) }),
    begin: (context, { agent }) => {
      const host = context.hosts.host(agent);
      return once(
        context,
        "unfenced",
        host,
        () => host.setUnfenced(true),
        () => host.setUnfenced(false),
      );
    },
  },
  process_ends: {
    weight: 1,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({ agent: dice.pick(agents) }),
    begin: (context, { agent }) => {
      const host = context.hosts.host(agent);
      return once(
        context,
        "ended",
        host,
        () => host.setProcess("ended"),
        () => host.setProcess("runs"),
      );
    },
  },
  host_tools: {
    weight: 1,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({
      agent: dice.pick(agents),
      state: dice.pick(["fail", "crawl", "too slow"]),
    }),
    begin: ({ hosts }, { agent, state }) => {
      const host = hosts.host(agent);
      host.tools = state;
      return () => {
        host.tools = "work";
      };
    },
  },
};
