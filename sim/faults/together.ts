/** Faults for groups that move together: a hook that fails for only one of them, and site maintenance. */
import type { Family } from "./faults.js";

export const TOGETHER: Family<"group_hook" | "maintenance"> = {
  group_hook: {
    weight: 3,
    lastsMs: [2000, 20_000],
    draw: (dice, { groups }) => ({
      group: dice.pick(groups),
      step: dice.pick(["drain", "fence", "promote", "promote"]),
      state: dice.pick(["fails", "fails", "asks_again", "hangs"]),
    }),
    begin: ({ world: { outside } }, { group, step, state }) => {
      outside.groupHooks.set(`${group} ${step}`, state);
      return () => void outside.groupHooks.delete(`${group} ${step}`);
    },
  },
  maintenance: {
    weight: 2,
    lastsMs: [1000, 20_000],
    draw: (dice, { sites, witnesses }) => ({ site: dice.pick(sites), at: dice.pick(witnesses) }),
    begin: ({ clients }, { site, at }) => {
      clients.ask({ wish: "begin maintenance", group: "", to: site, at, patient: false });
      return () => clients.ask({ wish: "end maintenance", group: "", to: site, at, patient: false });
    },
  },
};
