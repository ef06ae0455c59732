/** Why a witness is not ready, for /readyz and the dashboard. */
import type { StatusReport } from "../core/model/admin.js";

/** Why this witness is not ready, one line per reason, each starting with a stable code; empty if it is ready. */
export function whyNotReady({ raft, configVersion }: StatusReport): string[] {
  const { noVoice, disk, leader, recovering } = raft;
  return [
    noVoice === null ? null : `no_voice: ${noVoice}`,
    recovering
      ? "recovering: its disk lost part of the log; it does not vote until it has fetched that part from the others"
      : null,
    disk.stalledMs === null
      ? null
      : `disk_stalled: a write to its disk has been pending for ${disk.stalledMs} ms`,
    leader === null
      ? "no_leader: this witness knows of no leader; check that it can reach most of the others"
      : null,
    configVersion === null ? "not_ready: the cluster has no configuration yet" : null,
  ].filter((reason) => reason !== null);
}
