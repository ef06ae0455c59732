/**
 * `upgrade`: the log gets a higher log version, because every member can read it (log-version.ts).
 *
 * The command lists the members that were asked: one that joined in between has not said what it can read.
 */

import type { CommandOf } from "../model/log/command.js";
import { logVersionOf } from "../model/log/log-version.js";
import type { State } from "../model/state.js";
import { withFirstFailsafe } from "./apply-failsafe.js";
import { withLeasesUnder } from "./apply-lease.js";
import { memberLabel } from "./apply-members.js";
import { auditEvent, type Change, refused } from "./change.js";

export function upgrade(state: State, command: CommandOf<"upgrade">): Change {
  const { version, nodes } = command;
  const before = logVersionOf(state);
  if (version <= before) return refused(`the log has version ${before} already`);
  const newcomer = state.members.find(({ node }) => !nodes.includes(node));
  if (newcomer !== undefined)
    return refused(`${memberLabel(newcomer)} has not told that it can read log version ${version}`);
  const note = auditEvent(
    "upgrade",
    null,
    `every member can read log version ${version}, and the log has it from now on: no member can go back to an older release`,
  );
  // A cluster that has only its first configuration was never run by an older release.
  const isNew = state.history.length <= 1;
  return {
    kind: "changed",
    state: withFirstFailsafe(withLeasesUnder(state, version)),
    events: isNew ? [] : [note],
  };
}
