/** An operator's `rejoin`. Consent to discard covers only the writes that the site's agent reports now. */
import { type Refusal, refuse, type WriteRequest } from "../../model/admin.js";
import type { DataCommand, DataStatus } from "../../model/data.js";
import { describeDiverged, describeWaiting } from "../../model/data-text.js";
import type { GroupState } from "../../model/state.js";
import { judgeAcceptRestore } from "./validate-restore.js";

export function judgeRejoin(
  state: GroupState,
  data: DataStatus | undefined,
  write: Extract<WriteRequest, { kind: "rejoin" }>,
): DataCommand | Refusal {
  const { source, ticket } = state;
  const { group, site, discard, by } = write;
  const no = (why: string): Refusal => refuse("not_eligible", `${why}; nothing was done`);
  if (data === undefined) return no(`group ${group} has no \`data\`, so its agents manage no database`);
  const at = data.sites.find((one) => one.site === site);
  if (at === undefined) {
    const known = data.sites.map((one) => one.site).join(", ");
    return refuse("unknown_site", `group ${group} has no site ${site}; there are: ${known}`);
  }
  if (source === undefined) return no(`${group} has no primary database to follow yet`);
  if (write.acceptRestore === true) return judgeAcceptRestore(state, source, data, write);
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
