/** An operator's requests while the source's database has gone back in time (docs/internals/protocol.md, C8). */
import { type Refusal, refuse, type WriteRequest } from "../../model/admin.js";
import { type DataCommand, type DataSource, type DataStatus, isSourceInDoubt } from "../../model/data.js";
import { describeBehind } from "../../model/data-text.js";
import { runningPlan } from "../../model/group.js";
import type { GroupState } from "../../model/state.js";

function no(why: string): Refusal {
  return refuse("not_eligible", `${why}; nothing was done`);
}

/** Consent covers only the database that the site's agent reports now. */
export function judgeAcceptRestore(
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

/** For `resume`. Where the log is complete, a resume allows the failover that keeps the data. */
export function refuseOutdatedSource(state: GroupState, data: DataStatus | undefined): Refusal | null {
  const { id, source, ticket } = state;
  if (data?.behind === undefined || !isSourceInDoubt(state) || source?.site !== ticket.site) return null;
  return no(`${id} cannot resume at site ${source.site}: ${describeBehind(data.behind, id, source.site)}`);
}
