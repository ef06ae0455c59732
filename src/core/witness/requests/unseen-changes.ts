/** An approval or a resume overrides other people's decisions, so its sender must have seen the latest of them. */
import type { LogIndex } from "../../base/ids.js";
import { type Refusal, refuse, type WriteRequest } from "../../model/admin.js";
import { type AuditKind, HISTORY_MAX, type State } from "../../model/state.js";

/** A rejection has a record of the kind `proposal`. */
const DECISIONS: readonly AuditKind[] = ["proposal", "hold", "resume"];

/** The log index as of which the write's sender saw its group; undefined: it goes ahead whatever has happened. */
export function seenIndexOf(write: WriteRequest): LogIndex | undefined {
  return write.kind === "approve" || write.kind === "resume" ? write.ifIndex : undefined;
}

/** Null if the history shows that the group's proposal, rejection and hold are as they were at `seenIndex`. */
export function refuseUnseenChange({ history }: State, group: string, seenIndex: LogIndex): Refusal | null {
  const change = history.findLast(
    (record) => record.index > seenIndex && record.group === group && DECISIONS.includes(record.kind),
  );
  if (change !== undefined) return refuse("outdated", `nothing was done, because of this: ${change.message}`);
  const isCut = history.length >= HISTORY_MAX && (history[0]?.index ?? 0) > seenIndex;
  return isCut ? refuse("outdated", `nothing was done, because ${group} may have changed: look again`) : null;
}
