/** The configuration on a witness's own disk, which it starts with once the cluster is founded. */
import type { ClusterConfig } from "../../core/model/config.js";
import { configSourceOf } from "../../core/model/config-change.js";
import { witnessConfigOf } from "../../core/model/members.js";
import { EMPTY_STATE, type State } from "../../core/model/state.js";
import { replayLog } from "../../core/witness/replica/replay-log.js";
import type { StartupState } from "../../format/startup-state.js";

/** The last committed state; empty if the log cannot be replayed, which the core reports. */
export function storedState({ snapshot, entries, hardState }: StartupState): State {
  const committed = entries.filter(({ index }) => index <= hardState.commit);
  const state = replayLog(snapshot?.data ?? EMPTY_STATE, committed);
  return "error" in state ? EMPTY_STATE : state;
}

/**
 * The state's configuration, with `witness` among its witnesses. Null if there is none, if it does not know the
 * witness, or if the witness has a `file` and the cluster is still being founded or restored from one.
 */
export function storedConfig(
  state: State,
  { witness, diskId }: { readonly witness: string; readonly diskId: string },
  file: ClusterConfig | null,
): { readonly config: ClusterConfig; readonly hash: string } | null {
  if (state.config === null || (file !== null && configSourceOf(state) === "files")) return null;
  const { config, configHash: hash, members, history } = state;
  // While a witness is replaced under its own name, two members have that name.
  const named = members.filter((one) => one.witness === witness);
  const member = named.findLast(({ disk }) => disk === diskId) ?? named.at(-1);
  if (member === undefined) return null;
  const applied = history.findLast(({ kind, group }) => kind === "config" && group === null) ?? history[0];
  // One that was replaced at the same addresses counts as `inDocument` at once.
  const isNew = !member.inDocument || member.sinceMs > (applied?.atMs ?? Number.POSITIVE_INFINITY);
  if (member.role === "voter" && !isNew) return { config, hash };
  // `members add` and `replace` do not carry these two addresses, so the file's values apply until a configuration
  // lists the witness.
  const { metrics, dashboard } = file?.witnesses.find(({ id }) => id === witness) ?? {};
  const served = { ...(metrics && { metrics }), ...(dashboard && { dashboard }) };
  if (member.role === "voter") {
    const witnesses = config.witnesses.map((one) => (one.id === witness ? { ...served, ...one } : one));
    return { config: { ...config, witnesses }, hash };
  }
  // A learner is in no configuration yet, or is listed with the addresses of the voter that it replaces.
  const others = config.witnesses.filter(({ id }) => id !== witness);
  return { config: { ...config, witnesses: [...others, { ...served, ...witnessConfigOf(member) }] }, hash };
}
