/** The part of readiness about databases that are not standbys yet. */
import { targetKey } from "../../model/config.js";
import { DATA_TARGET, REJOIN_WAITS, STANDBY_IMPOSTOR } from "../../model/data.js";
import { agentsAt, agentTarget } from "../../model/lease.js";
import { isUnderMaintenance } from "../../model/maintenance.js";
import type { Obstacle } from "../../model/readiness.js";
import type { PolicyInput } from "../../policy/policy.js";

/** A rejoin that takes longer is worth telling people about. Unit: ms. */
const REJOIN_MS = 60_000;
/** Time for the witnesses to re-evaluate the databases after a move. Unit: ms. */
const JUDGED_MS = 3000;

/** The rejoin that follows every move, while it is on course. `faults`: those of the group's hosts. */
export function expectedRejoin(input: PolicyInput, faults: readonly Obstacle[]): string | null {
  const { group, state, verdicts, nowMs } = input;
  const endedAtMs = state.plan?.endedAtMs ?? null;
  if (group.data === undefined || endedAtMs === null || nowMs - endedAtMs > REJOIN_MS) return null;
  if (faults.some(({ code }) => code === REJOIN_WAITS || code === STANDBY_IMPOSTOR)) return null;
  const rejoining = verdicts.find(({ site, targets }) => {
    if (site === state.ticket.site || state.failedSites.includes(site) || isUnderMaintenance(input, site))
      return false;
    const named = (name: string) => targets.find(({ target }) => target === targetKey(group.id, site, name));
    const data = named(DATA_TARGET);
    const hasAgents = agentsAt(group, site).every((agent) => named(agentTarget(agent))?.verdict === "up");
    return hasAgents && data?.verdict !== "up" && (data?.sinceMs ?? 0) <= endedAtMs + JUDGED_MS;
  });
  return rejoining === undefined ? null : `the database at ${rejoining.site} has yet to rejoin and catch up`;
}
