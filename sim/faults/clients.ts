/** Client activity besides single requests: continuous polling and membership changes. */
import { witnessId } from "../../src/core/base/ids.js";
import { newcomer } from "../clients.js";
import type { World } from "../world.js";
import type { Family } from "./faults.js";
import { down, onAndOff } from "./machines.js";

export const CLIENTS: Family<"dashboard" | "replace" | "join"> = {
  dashboard: {
    weight: 1,
    lastsMs: [500, 10_000],
    draw: (dice, { witnesses }) => ({ at: dice.pick(witnesses), everyMs: dice.spread(10, 500) }),
    begin: (context, { at, everyMs }) =>
      onAndOff(context, everyMs, () => {
        context.clients.ask({ wish: "status", group: "", at, patient: false });
        return () => undefined;
      }),
  },
  replace: {
    weight: 1,
    lastsMs: [50, 4000],
    draw: (dice, { witnesses, expendable }) => ({
      witness: dice.pick(expendable),
      at: dice.pick(witnesses),
      keepsDisk: dice.pick([true, false]),
    }),
    begin: (context, { witness, at, keepsDisk }) => {
      const { world, clients } = context;
      const process = world.process(witness);
      clients.ask({ wish: "replace", group: "", to: witness, at, patient: true });
      return down(context, process, () => {
        world.crash(process);
        if (!keepsDisk) world.wipe(process);
      });
    },
  },
  join: {
    weight: 1,
    lastsMs: [1000, 20_000],
    draw: (dice) => ({ everyMs: dice.spread(50, 2000) }),
    begin: (context, { everyMs }) => {
      const { world, clients } = context;
      const at = world.processes[0]?.id ?? "";
      const ask = (wish: "add" | "promote" | "remove"): void =>
        clients.ask({ wish, group: "", to: NEWCOMER, at, patient: true });
      ask("add");
      if (world.processes.every(({ id }) => id !== NEWCOMER)) {
        const { config } = world.options;
        const witnesses = [...config.witnesses, newcomer(NEWCOMER)];
        world.join(witnessId(NEWCOMER), { ...config, witnesses });
      }
      const endLooking = onAndOff(context, everyMs, () => {
        if (roleOf(world, NEWCOMER) === "learner") ask("promote");
        return () => undefined;
      });
      const leave = context.overlap(
        "joined",
        () => undefined,
        () => ask("remove"),
      );
      return () => {
        endLooking();
        leave();
      };
    },
  },
};

const NEWCOMER = "w-x";

/** According to the most up-to-date witness. */
function roleOf({ processes }: World, id: string): string | null {
  const states = processes.flatMap(({ witness }) => (witness === null ? [] : [witness.state]));
  const newest = states.sort((a, b) => b.appliedIndex - a.appliedIndex)[0];
  return newest?.members.find(({ witness }) => witness === id)?.role ?? null;
}
