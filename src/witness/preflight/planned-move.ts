/** Which findings of a preflight check would make a switchover or a failback fail. */

import type { SiteId } from "../../core/base/ids.js";
import type { GroupConfig } from "../../core/model/config.js";
import { type Fault, stopsPlanned } from "../../core/model/status/readiness.js";
import type { StepName } from "../../core/model/step.js";

export interface PlannedMove {
  readonly group: GroupConfig;
  readonly to: SiteId;
  readonly steps: readonly StepName[];
  /** The last switch failed, or the names point elsewhere than to the primary. */
  readonly isRepair: boolean;
  /** The old site is down, so the steps tolerate what they do in a failover. */
  readonly leavesDownSite?: boolean;
}

/** A program or secret is missing on this machine: the steps check that themselves, so nobody can override it. */
export function isMissingFile({ step, code }: Pick<Fault, "step" | "code">): boolean {
  return step !== "announce" && (code === "hook_missing" || code.startsWith("secret_"));
}

export function obstaclesOf(
  findings: readonly Fault[],
  { group, to, steps, isRepair, leavesDownSite = false }: PlannedMove,
): Fault[] {
  return findings.filter((finding) => {
    const { step, site, code, stopsPlannedMove = false } = finding;
    if (!steps.includes(step) || (site ?? to) !== to) return false;
    if (isMissingFile(finding)) return true;
    if (!stopsPlanned(group, finding) || (leavesDownSite && finding.stops === "nobody")) return false;
    // A half-done switch leaves servers that disagree, and the update that repairs it notifies them again.
    return !(isRepair && code === "dns_not_converged") || stopsPlannedMove;
  });
}
