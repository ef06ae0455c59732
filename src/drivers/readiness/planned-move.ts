/** Which findings of a preflight check would make a switchover or a failback fail. */
import type { SiteId } from "../../core/base/ids.js";
import type { GroupConfig } from "../../core/model/config.js";
import { isSkippable, type StepName } from "../../core/model/step.js";
import type { Finding } from "./check.js";

export interface PlannedMove {
  readonly group: GroupConfig;
  readonly to: SiteId;
  readonly steps: readonly StepName[];
  /** The last switch failed, or the names point elsewhere than to the primary. */
  readonly isRepair: boolean;
}

/** A program or secret is missing on this machine: the steps check that themselves, so nobody can overrule it. */
export function isMissingFile({ step, code }: Pick<Finding, "step" | "code">): boolean {
  return step !== "announce" && (code === "hook_missing" || code.startsWith("secret_"));
}

export function obstaclesOf(
  findings: readonly Finding[],
  { group, to, steps, isRepair }: PlannedMove,
): Finding[] {
  return findings.filter((finding) => {
    const { step, site, stops, code, stopsPlannedMove = false } = finding;
    if (!steps.includes(step) || (site ?? to) !== to) return false;
    if (isMissingFile(finding)) return true;
    const onFailure = group.steps?.[step]?.onFailure;
    if (step === "announce" ? onFailure !== "wait" : onFailure === "skip" && isSkippable(step)) return false;
    // A half-done switch leaves servers that disagree, and the update that repairs it notifies them again.
    if (isRepair && code === "dns_not_converged") return stopsPlannedMove;
    return stops !== "nobody" || stopsPlannedMove;
  });
}
