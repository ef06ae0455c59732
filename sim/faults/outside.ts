/** Faults of services, hooks and the name server; and badly timed requests. */
import type { Family } from "./faults.js";

export const OUTSIDE: Family<
  "service" | "hook" | "names_refuse" | "names_edited" | "route_misread" | "means" | "ask"
> = {
  service: {
    weight: 6,
    lastsMs: [200, 20_000],
    draw: (dice, { targets, witnesses }) => ({
      target: dice.pick(targets),
      state: dice.pick(["refused", "refused", "silent", "wrong", "slow", "flapping"]),
      ...(dice.chance(0.2) ? { seenBy: dice.pick(witnesses) } : {}),
    }),
    begin: ({ world: { outside } }, { target, state, seenBy = null }) => {
      outside.set(target, state, seenBy);
      return () => outside.set(target, "up", seenBy);
    },
  },
  hook: {
    weight: 1,
    lastsMs: [500, 15_000],
    draw: (dice) => ({
      step: dice.pick(["drain", "fence", "promote"]),
      state: dice.pick(["fails", "asks_again", "hangs"]),
    }),
    begin: ({ world: { outside } }, { step, state }) => {
      outside.hooks.set(step, state);
      return () => void outside.hooks.delete(step);
    },
  },
  names_refuse: {
    weight: 1,
    lastsMs: [500, 15_000],
    draw: () => ({}),
    begin: (context) => {
      const { outside } = context.world;
      return context.overlap(
        "names refuse",
        () => {
          outside.refusesUpdates = true;
        },
        () => {
          outside.refusesUpdates = false;
        },
      );
    },
  },
  route_misread: {
    weight: 1,
    lastsMs: [2000, 30_000],
    draw: (dice, { groups }) => ({ group: dice.pick(groups) }),
    begin: (context, { group }) => {
      const { misread } = context.world.outside;
      return context.overlap(
        `misread ${group}`,
        () => misread.add(group),
        () => misread.delete(group),
      );
    },
  },
  names_edited: {
    weight: 1,
    lastsMs: [2000, 30_000],
    draw: (dice, { groups }) => ({ group: dice.pick(groups) }),
    begin: (context, { group }) => {
      const { edited } = context.world.outside;
      return context.overlap(
        `edited ${group}`,
        () => edited.add(group),
        () => edited.delete(group),
      );
    },
  },
  means: {
    weight: 1,
    lastsMs: [2000, 30_000],
    draw: (dice, { witnesses }) => ({
      witness: dice.pick(witnesses),
      lacks: dice.pick(["key", "programs", "line"]),
    }),
    begin: ({ world: { outside } }, { witness, lacks }) => outside.take(witness, lacks),
  },
  ask: {
    weight: 12,
    lastsMs: null,
    draw: (dice, { witnesses, sites, groups }) => {
      const wish = dice.pick([
        "status",
        "status",
        "hold",
        "resume",
        "resume",
        "switchover",
        "switchover",
        "approve",
        "approve",
        "reject",
        "abort",
        "transfer",
      ] as const);
      const asked = {
        wish,
        group: dice.pick(groups),
        at: dice.pick(witnesses),
        patient: wish !== "transfer" && dice.chance(0.5),
      };
      // A plan of these clusters takes about a second.
      const regret = dice.chance(0.3) ? { regretMs: dice.between(0, 1500) } : {};
      if (wish === "switchover") return { ...asked, ...regret, to: dice.pick(sites) };
      if (wish === "approve") return { ...asked, ...regret };
      return wish === "transfer" ? { ...asked, to: dice.pick(witnesses) } : asked;
    },
    begin: ({ clients }, wish) => {
      clients.ask(wish);
      return undefined;
    },
  },
};
