/** One epoch of a ticket belongs to one site, and epochs only grow (S1, as far as the replicated state goes). */
import type { GroupState } from "../../src/core/model/state.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

const NAME = "S1 OneSiteAnEpoch";

export function watchEpochs(world: World): void {
  const siteOf = new Map<string, string>();
  const checked = new WeakSet<GroupState>();
  world.watch({
    onState: ({ witness }) => {
      for (const group of Object.values(witness?.state.groups ?? {})) {
        if (checked.has(group)) continue;
        checked.add(group);
        const { ticket, lastEpoch } = group;
        if (ticket.epoch > lastEpoch)
          throw new Violation(NAME, `${group.id} holds epoch ${ticket.epoch}, past its last, ${lastEpoch}`);
        if (ticket.status !== "held" || ticket.site === null) continue;
        const epoch = `${group.id} ${ticket.epoch}`;
        const holder = siteOf.get(epoch) ?? ticket.site;
        siteOf.set(epoch, holder);
        if (holder !== ticket.site)
          throw new Violation(NAME, `epoch ${epoch} belongs to ${holder} and to ${ticket.site}`);
      }
    },
  });
}
