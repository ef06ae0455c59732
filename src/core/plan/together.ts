/**
 * What the other plans of a move (model/together.ts) mean for this one.
 *
 * The group whose step failed follows its own `onFailure`. If it is rolled back, so are all the others. If it ends as
 * failed, so do the plans ordered after it and, unless it was granted the new site, those that have not begun. The
 * others finish. Policy then moves the whole set to the next site, unless that group is on hold.
 */

import { isGranted } from "../model/group.js";
import { isCalledOff } from "../model/plan-text.js";
import type { Plan } from "../model/state.js";
import {
  awaitedBy,
  comesAfter,
  hasArrived,
  isForcedFailover,
  isPlanned,
  isUntouched,
  sharesOf,
} from "../model/together.js";
import type { PlanAction, PlanInput } from "./types.js";

/** The action to take instead of continuing, while no step of the plan runs; null to continue. */
export function togetherAction({ config, state, partners = [] }: PlanInput, plan: Plan): PlanAction | null {
  if (partners.length === 0) return null;
  const own = { state, plan };
  // A rollback continues whatever happens to the other plans.
  const shares = plan.kind === "rollback" ? [] : sharesOf(plan, partners);
  const end = ({ group, status, aborted }: Plan, isUndone: boolean): PlanAction => ({
    kind: "close",
    status: isUndone && plan.from !== null ? "rolled_back" : "failed",
    reason: `it moves together with ${group}, whose switch ${aborted !== null ? "was stopped" : status === "failed" ? "failed" : "is rolled back"}`,
    hold: null,
    because: group,
  });
  const undone = shares.find((share) => share.plan.status === "rolled_back");
  const isRegained = undone !== undefined && isCalledOff(undone.plan) && !isGranted(state, plan);
  if (undone !== undefined && (isPlanned(plan) || isUntouched(own) || isRegained))
    return end(undone.plan, true);
  const canGoBack = isPlanned(plan) && !plan.isForShutdown && !isForcedFailover(plan, partners);
  for (const share of shares) {
    if (share.plan.status === "running" || hasArrived(share)) continue;
    if (isUntouched(own) && !isGranted(share.state, share.plan)) return end(share.plan, canGoBack);
    if (!isGranted(state, plan) && comesAfter(config, plan.group, share.plan.group))
      return end(share.plan, false);
  }
  const stopped = shares.find((share) => share.plan.status === "running" && share.plan.aborted !== null);
  const awaited =
    stopped === undefined ? awaitedBy(config, own, partners) : `${stopped.plan.group} has been stopped`;
  return awaited === null ? null : { kind: "wait", untilMs: null, why: `it waits until ${awaited}` };
}
