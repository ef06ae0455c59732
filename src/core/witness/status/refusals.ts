/** The sites whose agents have found that they would refuse clients. Only people act on this: it changes no move. */
import { lookup } from "../../model/group.js";
import type { State } from "../../model/state.js";
import { currentFaults, type Obstacle, refusesClients } from "../../model/status/readiness.js";
import type { PolicyInput } from "../../policy/policy.js";

/** The refusals of the group and of its partners, each with its `site`. */
export function refusalsOf({ witnesses }: State, input: PolicyInput): Obstacle[] {
  const refusals = new Map<string, Obstacle>();
  for (const { group, state } of [input, ...(input.partners ?? [])])
    for (const { id } of input.config.witnesses) {
      const { stale = true, preflights = {} } = lookup(witnesses, id) ?? {};
      const faults = stale ? [] : currentFaults(lookup(preflights, group.id), state);
      for (const { code, message: found, site } of faults.filter(refusesClients)) {
        if (site === null) continue;
        const partner = group.id === input.group.id ? "" : `it moves together with ${group.id}: `;
        const isServing = state.ticket.status === "held" && state.ticket.site === site;
        const message = `${partner}${isServing ? `site ${site} may be refusing clients now: ` : ""}${found}`;
        const earlier = refusals.get(message)?.witnesses ?? [];
        refusals.set(message, { code, message, witnesses: [...earlier, id], site });
      }
    }
  return [...refusals.values()];
}
