/** Validates an operator's requests about a database that has diverged or gone back in time. */
import { type Refusal, refuse, type WriteRequest } from "../../model/admin.js";
import {
  type DataCommand,
  type DataSource,
  type DataStatus,
  isSourceInDoubt,
} from "../../model/database/data.js";
import { describeBehind, describeDiverged, describeWaiting } from "../../model/database/text.js";
import { runningPlan } from "../../model/group.js";
import type { GroupState } from "../../model/state.js";

/** Consent to discard covers only the writes that the site's agent reports now. */
export function validateRejoin(
  state: GroupState,
  data: DataStatus | undefined,
  write: Extract<WriteRequest, { kind: "rejoin" }>,
): DataCommand | Refusal {
  const { source, ticket } = state;
  const { group, site, discard, by } = write;
  if (data === undefined) return no(`group ${group} has no \`data\`, so its agents manage no database`);
  const at = data.sites.find((one) => one.site === site);
  if (at === undefined) {
    const known = data.sites.map((one) => one.site).join(", ");
    return refuse("unknown_site", `group ${group} has no site ${site}; there are: ${known}`);
  }
  if (source === undefined) return no(`${group} has no primary database to follow yet`);
  if (write.acceptRestore === true) return validateAcceptRestore(state, source, data, write);
  // Not `already_primary`, which callers take for success.
  if (site === source.site) return no(`site ${site} has the newest data of ${group}: name a standby's site`);
  if (ticket.site !== source.site || ticket.status !== "held")
    return no(`${group} has no primary database to follow now: see \`pointsman status ${group}\``);
  if (at.facts === null) return no(`no agent at ${site} has reported a database: see \`pointsman agents\``);
  const command = { kind: "rejoin", group, site, by } as const;
  const { diverged } = at.facts;
  if (diverged?.isWaiting !== true)
    return discard === true ? no(`no data at ${site} is waiting to be discarded`) : command;
  return discard === true
    ? { ...command, discard: diverged.id, detail: describeDiverged(diverged) }
    : { ...command, detail: describeWaiting(diverged, group, site) };
}

function no(why: string): Refusal {
  return refuse("not_eligible", `${why}; nothing was done`);
}

/** Consent covers only the database that the site's agent reports now (docs/internals/protocol.md, C8). */
function validateAcceptRestore(
  state: GroupState,
  source: DataSource,
  { behind }: DataStatus,
  { group, site, discard, by }: Extract<WriteRequest, { kind: "rejoin" }>,
): DataCommand | Refusal {
  if (discard === true)
    return no("--accept-restore is for the primary and --discard for a standby: give one");
  if (site !== source.site)
    return no(
      `the primary database of ${group} is at ${source.site}, not ${site}: hold the group, and restore it there`,
    );
  if (runningPlan(state) !== null) return no(`a switch of ${group} is running: wait for its end`);
  if (behind === undefined)
    return no(
      `the database at ${site} is not known to have gone back in time: start it, and see \`pointsman status ${group}\``,
    );
  const { branches, abandons, why } = behind;
  return { kind: "accept_restore", group, epoch: source.epoch, branches, abandons, by, detail: why };
}

/**
 * Refuses a `resume` at a source that is both behind and in doubt. If the source is not in doubt, a resume allows the
 * failover that keeps the data.
 */
export function refuseOutdatedSource(state: GroupState, data: DataStatus | undefined): Refusal | null {
  const { id, source, ticket } = state;
  if (data?.behind === undefined || !isSourceInDoubt(state) || source?.site !== ticket.site) return null;
  return no(`${id} cannot resume at site ${source.site}: ${describeBehind(data.behind, id, source.site)}`);
}
