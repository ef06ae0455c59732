/** Hosts that shut down in order. */
import type { Family } from "./faults.js";
import { down } from "./machines.js";

export const SHUTDOWNS: Family<"shutdown"> = {
  shutdown: {
    weight: 1,
    lastsMs: [1500, 15_000],
    draw: (dice, { agents, witnesses }) => ({
      agent: dice.pick(agents),
      ...(dice.chance(0.5) && { witness: dice.pick(witnesses) }),
    }),
    begin: (context, { agent, witness }) => {
      const { hosts, world } = context;
      const host = hosts.host(agent);
      let startWitness: (() => void) | undefined;
      const endShutdown = host.shutDown(() => {
        const process = witness === undefined ? undefined : world.process(witness);
        startWitness = process && down(context, process, () => world.stop(process));
      });
      return () => {
        endShutdown();
        startWitness?.();
        // Its unit is enabled. The fault `reboot` also covers a database that stays down.
        for (const { database } of host.databases.values()) database.start();
        host.start();
      };
    },
  },
};
