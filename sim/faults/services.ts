/** What goes wrong with the units behind the checks, and with services under the lease. */
import { SERVICE_STATES } from "../../src/core/model/agents/service-change.js";
import { reset } from "../hosts/power.js";
import type { Family } from "./faults.js";

export const SERVICES: Family<"unit" | "services_fail" | "deadline_pause"> = {
  unit: {
    weight: 6,
    lastsMs: [200, 20_000],
    draw: (dice, { agents, groups }) => ({
      agent: dice.pick(agents),
      group: dice.pick(groups),
      state: dice.pick(SERVICE_STATES),
      isTrue: dice.chance(0.8),
    }),
    begin: ({ world: { outside }, hosts, overlap }, { agent, group, state, isTrue }) => {
      const host = hosts.host(agent);
      const [change, target] = [{ state, what: "unit web.service" }, `${group}/${host.site}/web`];
      host.setUnit(group, change);
      const refuse = (): void => outside.set(target, "refused");
      const answer = isTrue ? overlap(`unit ${target}`, refuse, () => outside.set(target, "up")) : undefined;
      return () => {
        if (host.units.get(group) === change) host.setUnit(group, null);
        answer?.();
      };
    },
  },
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
