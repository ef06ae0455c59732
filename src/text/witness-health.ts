/** Why a witness is not ready, for /readyz and the dashboard. */
import type { StatusReport } from "../core/model/admin.js";

/** Why this witness cannot do its part now, one line each, a stable code first; empty when it can. */
export function whyNotReady({ raft, configVersion }: StatusReport): string[] {
  const { noVoice, disk, leader, recovering } = raft;
  return [
    noVoice === null ? null : `no_voice: ${noVoice}`,
    recovering
      ? "recovering: its disk lost part of the log; it does not vote until it has fetched that part from the others"
      : null,
    disk.stalledMs === null
      ? null
      : `disk_stalled: a write to its disk has not ended for ${disk.stalledMs} ms`,
    leader === null
      ? "no_leader: this witness knows of no leader; check that it can reach most of the others"
      : null,
    configVersion === null ? "not_ready: the cluster has no configuration yet" : null,
  ].filter((reason) => reason !== null);
}
