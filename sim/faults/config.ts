/** People change the configuration through the cluster, and the leader dies while they do. */
import { CONFIG_EDITS } from "../config-edits.js";
import { leads } from "../world.js";
import type { Family } from "./faults.js";
import { closeWrongPort, down } from "./machines.js";

export const CONFIG: Family<"apply"> = {
  apply: {
    weight: 1,
    lastsMs: [50, 3000],
    draw: (dice, { witnesses, groups, sites }) => ({
      at: dice.pick(witnesses),
      patient: dice.chance(0.7),
      edit: dice.pick(CONFIG_EDITS),
      group: dice.pick(groups.slice(0, 2)),
      site: dice.pick(sites),
      ...(dice.chance(0.25) ? { rivalAt: dice.pick(witnesses) } : {}),
      ...(dice.chance(0.3) ? { killMs: dice.spread(1, 600) } : {}),
    }),
    begin: (context, { at, patient, edit, group, site, rivalAt, killMs }) => {
      const { world, clients } = context;
      clients.ask({ wish: "apply", edit, group, to: site, at, patient });
      if (rivalAt !== undefined)
        clients.ask({ wish: "apply", edit: "records", group, to: site, at: rivalAt, patient });
      const ends: (() => void)[] = [];
      if (edit === "mistyped check") ends.push(closeWrongPort(context));
      let isOver = false;
      if (killMs !== undefined)
        world.agenda.in(killMs, () => {
          const leader = world.processes.find(leads);
          if (!isOver && leader !== undefined) ends.push(down(context, leader, () => world.crash(leader)));
        });
      return () => {
        isOver = true;
        for (const end of ends) end();
      };
    },
  },
};
