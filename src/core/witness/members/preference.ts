/**
 * Which witnesses should lead, if they can.
 *
 * The leader carries out the switch, so it should not be located where the fault is. By default the preferred voters
 * are those at neither a group's primary site nor a site under maintenance: with two sites and a tie-breaker, the
 * tie-breaker and the standby's witness. The configuration can name others (`leaders`). Any voter may lead, and a
 * preferred one that is behind or silent does not.
 */
import type { WitnessId } from "../../base/ids.js";
import { isUnderMaintenance } from "../../model/maintenance.js";
import type { State } from "../../model/state.js";

/** The preferred witnesses, in the order of the configuration; empty when none is better than another. */
export function preferredLeaders(state: State): readonly WitnessId[] {
  const { config } = state;
  if (config === null) return [];
  if (config.leaders !== undefined) {
    const named = config.leaders.filter((id) => config.witnesses.some((witness) => witness.id === id));
    if (named.length === config.witnesses.length) return [];
    if (named.length > 0) return named;
  }
  const primary = new Set(
    Object.values(state.groups).flatMap(({ ticket }) => (ticket.status === "held" ? [ticket.site] : [])),
  );
  const away = config.witnesses.filter(
    ({ site }) => site === null || !(primary.has(site) || isUnderMaintenance(state, site)),
  );
  return away.length === config.witnesses.length ? [] : away.map(({ id }) => id);
}
