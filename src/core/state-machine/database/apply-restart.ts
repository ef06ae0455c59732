/** Records in the history that a database has come back, and why it had stopped. */
import type { RestartedCommand } from "../../model/database/data.js";
import { lookup } from "../../model/group.js";
import type { State } from "../../model/state.js";
import { auditEvent, type Change, refused, withFields, withGroup } from "../change.js";

/** How many restarts a group remembers, so that none is recorded twice while its agent still reports it. */
const RESTARTS_KEPT = 32;

export function restarted(state: State, command: RestartedCommand): Change {
  const { site, id, why, isRecovery } = command;
  const group = lookup(state.groups, command.group);
  if (group === undefined) return refused(`there is no group ${command.group}`);
  const { recordedRestarts = [] } = group;
  if (recordedRestarts.includes(id)) return refused("this restart is in the history already");
  const message = isRecovery
    ? `the database of ${group.id} at ${site} has recovered from a crash (${why})`
    : `the agent at ${site} has restarted the database of ${group.id}, which had stopped (${why})`;
  return withGroup(
    state,
    { ...group, recordedRestarts: [...recordedRestarts, id].slice(-RESTARTS_KEPT) },
    withFields(auditEvent("restart", group.id, message), {
      result: isRecovery ? "recovered" : "restarted",
      site,
      text: why,
    }),
  );
}
