/** What goes wrong with services under the lease. */
import { reset } from "../hosts/power.js";
import type { Family } from "./faults.js";

export const SERVICES: Family<"services_fail" | "deadline_pause"> = {
  services_fail: {
    weight: 6,
    lastsMs: [1000, 15_000],
    draw: (dice, { agents }) => ({
      agent: dice.pick(agents),
      verb: dice.pick(["start", "stop", "stop"]),
      hasWatchdog: dice.chance(0.2),
    }),
    begin: ({ world, hosts, overlap }, { agent, verb, hasWatchdog }) => {
      const host = hosts.host(agent);
      return overlap(
        `${verb} fails ${agent}`,
        () => {
          for (const manager of host.services.values()) {
            manager.failing.add(verb);
            manager.watchdog = hasWatchdog ? () => reset(world, host) : null;
          }
        },
        () => {
          for (const { failing } of host.services.values()) failing.delete(verb);
        },
      );
    },
  },
  deadline_pause: {
    weight: 3,
    lastsMs: [500, 8000],
    draw: (dice, { agents }) => ({ agent: dice.pick(agents) }),
    begin: ({ hosts, overlap }, { agent }) => {
      const host = hosts.host(agent);
      return overlap(
        `frozen ${agent}`,
        () => host.freezeBeforeDeadline(),
        () => host.thaw(),
      );
    },
  },
};
