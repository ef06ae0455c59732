/**
 * Checks with `required: primary`, of a service that runs only at the primary: where they are probed, and where they
 * count. Each opinion names the epoch of the grant under which it was formed, and is unknown under any other. So
 * nothing seen before a promotion can pass its `verify`, or fail the new primary.
 */
import type { Epoch, SiteId } from "../base/ids.js";
import { type GroupConfig, type TargetKey, targetKey } from "./config.js";
import { currentStep, grantEpoch, isGranted, runningPlan } from "./group.js";
import type { SiteVerdict } from "./observation.js";
import type { GroupState, Plan } from "./state.js";

/** What reports say about a check that is not probed. */
export const IDLE_TEXT = "not expected to pass here";

/** Those of one site, or of all. */
export function primaryChecks({ id, sites }: GroupConfig, only?: SiteId | null): readonly TargetKey[] {
  return sites
    .filter(({ site }) => only === undefined || site === only)
    .flatMap(({ site, targets }) =>
      targets.flatMap((one) => (one.atPrimary ? targetKey(id, site, one.id) : [])),
    );
}

/** The epoch under which the site's checks are probed; null if they are not. Any site may be the first primary. */
export function probedUnder(group: GroupState | undefined, site: SiteId): Epoch | null {
  if (group === undefined || (group.ticket.site ?? site) !== site) return null;
  const plan = runningPlan(group);
  const step = plan !== null && isGranted(group, plan) ? currentStep(plan)?.step : undefined;
  return step === "promote" || step === "route" ? null : grantEpoch(group.ticket);
}

/**
 * Whether the site's checks are required now. After a failed plan they are not: the service may be stopped, and no plan
 * could start it at a site that counts as down.
 */
export function isServiceExpected({ ticket, plan }: GroupState, site: SiteId): boolean {
  if (ticket.site !== site || ticket.unconfirmed === true) return false;
  if (plan?.status === "running") return plan.from === site && leavesFailedSite(plan);
  return plan === null || plan.status === "done";
}

export function leavesFailedSite({ kind, leavesDownSite }: Pick<Plan, "kind" | "leavesDownSite">): boolean {
  return kind === "failover" || leavesDownSite === true;
}

/** A majority sees one of the site's checks fail, whether or not it counts now. */
export function isServiceDown({ targets }: SiteVerdict): boolean {
  return targets.some(({ atPrimary, isNew, verdict }) => atPrimary && !isNew && verdict === "down");
}
