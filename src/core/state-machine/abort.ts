/**
 * `abort`: an operator stops a running plan, if it can still be undone.
 *
 * The test is always whether some site can serve afterwards. A planned move took the ticket from a working site, and
 * can return to it under a new epoch from every step but the last. An unplanned move took it from a site that is down:
 * that site can have its ticket back as long as nothing was changed, but after that the plan must continue. The leader
 * checks this before it proposes, and `apply` checks again, because the plan advances meanwhile. The leader also
 * refuses a return to a site that is still down (witness/requests/validate-write.ts).
 *
 * Marking the plan blocks new steps and the grant at once (apply-plan.ts); plan/stop.ts ends it.
 */

import type { SiteId } from "../base/ids.js";
import type { RefusalCode } from "../model/code.js";
import { currentStep, isGranted, lookup, rollbackOwed, runningPlan } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { planName } from "../model/plan-text.js";
import type { GroupState, Plan, State } from "../model/state.js";
import { type Change, refused, type Stamp, withGroup } from "./change.js";

/** Why the group's plan cannot be stopped now, or null when it can. */
export function abortRefusal(
  group: GroupState,
): { readonly code: RefusalCode; readonly message: string } | null {
  const tooLate = (message: string) => ({ code: "too_late", message }) as const;
  const plan = runningPlan(group);
  if (plan === null) {
    const owed = rollbackOwed(group);
    if (owed !== null) return tooLate(`a rollback of ${group.id} to ${owed} is about to begin`);
    return { code: "no_plan", message: `no plan of ${group.id} runs: there is nothing to stop` };
  }
  const what = `the ${planName(plan.kind)} of ${plan.group} to ${plan.to}`;
  if (plan.aborted !== null) return tooLate(`${what} is being stopped already, by ${plan.aborted.by}`);
  if (plan.kind === "rollback") return tooLate(`${what} is itself the way back: let it end`);
  const back = wayBack(plan);
  if (back !== null) {
    const step = currentStep(plan);
    if (!isGranted(group, plan) || (step !== null && step.step !== "announce")) return null;
    return tooLate(
      `${plan.to} serves already, and only the end of ${what} is left: switch over to ${back} instead`,
    );
  }
  const begun = plan.steps.find(({ step, attempt }) => step !== "precheck" && attempt > 0);
  if (begun === undefined && !isGranted(group, plan)) return null;
  const why = `${begun?.step ?? "the grant"} was begun, and ${plan.from ?? "no other site"} cannot serve`;
  return tooLate(`${what} has no way back: ${why}. It goes on; switch over by hand when it has ended`);
}

/** The site that a planned move can return to from any of its steps; null for other plans. */
function wayBack(plan: Plan): SiteId | null {
  return plan.kind === "switchover" || plan.kind === "failback" ? plan.from : null;
}

/** Marks the running plan as aborted, so that no further step begins. */
export function abort(state: State, stamp: Stamp, command: CommandOf<"abort">): Change {
  const group = lookup(state.groups, command.group);
  const plan = group === undefined ? null : runningPlan(group);
  if (group === undefined || plan === null) return refused(`no plan of ${command.group} runs`);
  if (plan.epoch !== command.epoch)
    return refused(`the running plan has epoch ${plan.epoch}, not ${command.epoch}`);
  const refusal = abortRefusal(group);
  if (refusal !== null) return refused(refusal.message);
  const { by, reason } = command;
  const aborted: Plan = { ...plan, aborted: { by, reason, atMs: stamp.nowMs } };
  return withGroup(
    state,
    { ...group, plan: aborted },
    {
      kind: "abort",
      group: group.id,
      epoch: plan.epoch,
      step: currentStep(plan)?.step ?? null,
      message: `${planName(plan.kind)} of ${group.id} to ${plan.to} is stopped by ${by}${reason === "" ? "" : `: ${reason}`}`,
      detail: [],
    },
  );
}
