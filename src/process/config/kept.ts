/** The configuration on a witness's own disk, by which it starts when the cluster keeps the configuration. */
import type { ClusterConfig } from "../../core/model/config.js";
import { configSourceOf } from "../../core/model/config-change.js";
import { witnessConfigOf } from "../../core/model/members.js";
import { EMPTY_STATE } from "../../core/model/state.js";
import { replayLog } from "../../core/witness/replay-log.js";
import type { StartupState } from "../../format/startup-state.js";

/**
 * What was committed last, with `witness` among the witnesses. Null: there is none, it does not know the witness, or
 * the witness `hasFile` and the cluster runs by files.
 */
export function keptConfig(
  { snapshot, entries, hardState }: StartupState,
  witness: string,
  hasFile: boolean,
): { readonly config: ClusterConfig; readonly hash: string } | null {
  const first = snapshot?.data ?? EMPTY_STATE;
  const committed = entries.filter(({ index }) => index <= hardState.commit);
  const adopts = ({ data }: (typeof entries)[number]): boolean =>
    Buffer.from(data.buffer, data.byteOffset, data.length).includes('"config_adopt"');
  // Replaying the log a second time is spared where it cannot matter.
  if (hasFile && configSourceOf(first) === "files" && !committed.some(adopts)) return null;
  const state = replayLog(first, committed);
  if ("error" in state || state.config === null || (hasFile && configSourceOf(state) === "files"))
    return null;
  const { config, configHash: hash, members } = state;
  const member = members.findLast((one) => one.witness === witness);
  if (member === undefined) return null;
  if (member.role === "voter") return { config, hash };
  // A learner is in no configuration yet, or stands there with the addresses of the voter that it replaces.
  const others = config.witnesses.filter(({ id }) => id !== witness);
  return { config: { ...config, witnesses: [...others, witnessConfigOf(member)] }, hash };
}
