/** Why a witness is not ready, for /readyz and the dashboard. */
import type { StatusReport } from "../core/model/admin.js";

/** Each reason with its stable code; empty if the witness is ready. */
export function whyNotReady({ raft, configVersion }: StatusReport): [code: string, message: string][] {
  const { noVoice, disk, leader, recovering } = raft;
  return Object.entries({
    no_voice: noVoice,
    recovering:
      recovering &&
      "its disk lost part of the log; it does not vote until it has fetched that part from the others",
    disk_stalled: disk.stalledMs !== null && `a write to its disk has been pending for ${disk.stalledMs} ms`,
    no_leader:
      leader === null && "this witness knows of no leader; check that it can reach most of the others",
    not_ready: configVersion === null && "the cluster has no configuration yet",
  }).filter((reason): reason is [string, string] => typeof reason[1] === "string");
}
