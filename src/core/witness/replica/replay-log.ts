/**
 * Replays a log into a state without a running witness, for the survivor of a lost majority.
 */
import { decodeEnvelopes } from "../../model/log/command-codec.js";
import type { State } from "../../model/state.js";
import { decodeConfChange, isConfChange } from "../../raft/raft.js";
import type { Entry } from "../../raft/types.js";
import { apply, applyEmpty } from "../../state-machine/apply.js";

/** Applies the `entries` that `state` does not include yet, as the replica does; `{error}` names a bad entry. */
export function replayLog(state: State, entries: readonly Entry[]): State | { readonly error: string } {
  let replayed = state;
  for (const entry of entries) {
    if (entry.index <= replayed.appliedIndex) continue;
    const at = { index: entry.index, term: entry.term };
    if (entry.index !== replayed.appliedIndex + 1)
      return { error: `entry ${entry.index} follows ${replayed.appliedIndex}` };
    const change = isConfChange(entry.type) ? decodeConfChange(entry) : null;
    if (change !== null && "error" in change)
      return { error: `entry ${entry.index} is not a valid membership change: ${change.error}` };
    const bytes = change === null ? entry.data : change.context;
    if (bytes.length === 0) {
      replayed = applyEmpty(replayed, at);
      continue;
    }
    const envelopes = decodeEnvelopes(bytes);
    if ("error" in envelopes) return { error: `entry ${entry.index}: ${envelopes.error}` };
    for (const envelope of envelopes) replayed = apply(replayed, at, envelope).state;
  }
  return replayed;
}
