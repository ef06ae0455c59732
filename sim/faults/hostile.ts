/**
 * What unauthenticated connections, watched services and name servers can do to a witness: everything that the drivers
 * let through. These faults alone must not affect elections or leases (checks/hostile-outsiders.ts).
 */
import type { Dice } from "../dice.js";
import { Flood } from "../flood.js";
import type { Answer } from "../world/outside.js";
import type { Family } from "./faults.js";
import { onAndOff } from "./machines.js";

const ANSWERS: readonly Answer[] = ["ok", "wrong", "silent", "unjudged", "late"];

/**
 * The most disruptive rhythm: three failures take a target down, two answers bring it up, and three unusable results
 * clear the opinion. Each run of equal answers is just too short, or just long enough.
 */
function pattern(dice: Dice): readonly Answer[] {
  if (dice.chance(0.4)) return [dice.pick(["unjudged", "late"])];
  const runs = Array.from({ length: dice.between(1, 3) }, () => {
    const answer = dice.pick(ANSWERS);
    return Array.from({ length: dice.between(1, 3) }, () => answer);
  });
  return [...runs.flat(), ...(dice.chance(0.7) ? (["unjudged"] as const) : [])];
}

export const HOSTILE: Family<"hostile_service" | "hostile_names" | "strangers" | "flood"> = {
  hostile_service: {
    weight: 5,
    lastsMs: [500, 30_000],
    draw: (dice, { targets, witnesses }) => ({
      target: dice.pick(targets),
      answers: pattern(dice),
      ...(dice.chance(0.3) ? { seenBy: dice.pick(witnesses) } : {}),
    }),
    begin: ({ world: { outside } }, { target, answers, seenBy = null }) =>
      outside.setHostile(target, answers, seenBy),
  },
  hostile_names: {
    weight: 2,
    lastsMs: [500, 15_000],
    draw: (dice, { groups }) => ({
      group: dice.pick(groups),
      state: dice.pick(["refuses", "garbage", "contradicts", "late"]),
    }),
    begin: ({ world: { outside } }, { group, state }) => outside.makeNamesHostile(group, state),
  },
  strangers: {
    weight: 2,
    lastsMs: [500, 30_000],
    draw: (dice, { witnesses }) => ({ witness: dice.pick(witnesses), ms: dice.spread(2, 50) }),
    begin: ({ world }, { witness, ms }) => world.occupy(world.process(witness), ms),
  },
  flood: {
    weight: 2,
    lastsMs: [200, 5000],
    draw: (dice, { witnesses }) => ({
      witness: dice.pick(witnesses),
      everyMs: dice.spread(50, 1000),
      // Occasionally more than the limit on pending requests.
      clients: dice.pick([3, 10, 10, 30, 30, 100, 1100]),
      ms: dice.spread(2, 50),
    }),
    begin: (context, { witness, everyMs, clients, ms }) => {
      const { world } = context;
      const flood = new Flood(world, `${witness} at ${world.agenda.nowMs}`);
      const free = world.occupy(world.process(witness), ms);
      const end = onAndOff(context, everyMs, () => {
        flood.ask(witness, clients);
        return () => undefined;
      });
      return () => {
        end();
        free();
      };
    },
  },
};
