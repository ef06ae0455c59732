/** What an operator must know of a database's standing problems. */
import type { SiteId } from "../../base/ids.js";
import { type DataFacts, STANDBY_IMPOSTOR } from "../../model/database/data.js";
import { describeImpostor, describeWaiting } from "../../model/database/text.js";
import { cutFaultText, type HostFault } from "../../model/status/readiness.js";
import type { SavedReply } from "../handover-state.js";
import type { DataJobs } from "./jobs.js";

export function faultsOf(
  { group, site }: { readonly group: string; readonly site: SiteId },
  reply: SavedReply | null,
  { diverged, impostors = [] }: DataFacts,
  jobs: DataJobs,
): readonly HostFault[] {
  if (reply !== null && reply.data === undefined) {
    const remedy = `add \`data: { loss: ... }\` to group ${group} in the witnesses' configuration`;
    return [fault("data_missing", `its database is not managed: ${remedy}`)];
  }
  if (diverged?.isWaiting === true) return [fault("rejoin_waits", describeWaiting(diverged, group, site))];
  if (impostors.length > 0) return impostors.map((one) => fault(STANDBY_IMPOSTOR, describeImpostor(one)));
  return (["stop", "rejoin", "sync", "start", "upkeep"] as const).flatMap((kind) => {
    const failure = jobs.failureOf(kind);
    return failure === undefined ? [] : fault("data_job_failed", `the database's ${kind} failed: ${failure}`);
  });
}

function fault(code: string, message: string): HostFault {
  return { code, message: cutFaultText(message), blocks: false };
}
