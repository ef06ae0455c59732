/**
 * When a failover may follow a planned move. Such a move is no sign of flapping, so its hold-down does not apply. But
 * verdicts lag, and for a moment they still describe the time before the move.
 */
import type { SiteId } from "../base/ids.js";
import { riseMsOf, targetKey } from "../model/config.js";
import { movesOf } from "../model/move.js";
import type { GroupState, Plan } from "../model/state.js";
import { type PolicyInput, verdictOn } from "./candidates.js";

/** How much of the hold-down is left for a failover. Unit: ms. */
export function failoverHoldDownLeftMs(input: PolicyInput): number {
  if (input.nowMs - lastMoveAtMs(input) >= input.group.holdDownMs) return 0;
  const leftMs = (input.merged ?? [input]).map((member) => {
    const neededMs = wasLastSwitchPlanned(member.state) ? promotionLagMs(member) : Number.POSITIVE_INFINITY;
    const holdDownMs = Math.min(input.group.holdDownMs, neededMs);
    return lastMoveAtMs(member) + holdDownMs - input.nowMs;
  });
  return Math.max(0, ...leftMs);
}

/** A shutdown move starts no hold-down, but the verdicts lag behind it as they do behind any other move. */
export function lastMoveAtMs(input: PolicyInput): number {
  const times = (input.merged ?? [input]).map(({ state: { plan, lastSwitchAtMs } }) =>
    plan?.isForShutdown && plan.status === "done" ? plan.endedAtMs : lastSwitchAtMs,
  );
  return Math.max(...times.map((atMs) => atMs ?? Number.NEGATIVE_INFINITY));
}

/** A rollback counts as part of the planned move that it undoes, and a switchover from a dead site as a failover. */
function wasLastSwitchPlanned(state: GroupState): boolean {
  const isSwitch = ({ status, from }: Pick<Plan, "status" | "from">): boolean =>
    status === "done" && from !== null;
  const last = state.plan !== null && isSwitch(state.plan) ? state.plan : movesOf(state).findLast(isSwitch);
  return last !== undefined && last.kind !== "failover" && !("leavesDownSite" in last);
}

/** How long the standbys' checks for promotion take to show that they do not follow the new primary. Unit: ms. */
function promotionLagMs({ group, state }: PolicyInput): number {
  const checks = group.sites.flatMap(({ site, targets }) =>
    site === state.ticket.site ? [] : targets.filter(({ forPromotion }) => forPromotion === true),
  );
  const lagsMs = checks.map(
    ({ fall, intervalMs, timeoutMs, confirmMs = 0 }) =>
      (fall + 1) * Math.max(intervalMs, timeoutMs) + confirmMs,
  );
  return Math.max(0, ...lagsMs);
}

/**
 * Whether the primary may look down only because the promote hook of a planned move restarted it, and its checks have
 * not had the time to pass again.
 */
export function mayBeRecovering(input: PolicyInput, primary: SiteId): boolean {
  const { config, group, nowMs, merged: members = [input] } = input;
  const promotedAtMs = Math.max(
    ...members.flatMap(({ state: { plan } }) =>
      plan === null || plan.kind === "failover" || plan.kind === "initial"
        ? []
        : (plan.steps.find(({ step }) => step === "promote")?.finishedAtMs ?? []),
    ),
  );
  const riseMs = members.flatMap((member) => {
    const checks = member.group.sites.find(({ site }) => site === primary)?.targets ?? [];
    const down = verdictOn(member, primary).targets.filter((one) => one.required && one.verdict === "down");
    return down.map(({ target, sinceMs }) => {
      const check = checks.find(({ id }) => target === targetKey(member.group.id, primary, id));
      if (check === undefined) return 0;
      const hasFailedSince = (sinceMs ?? 0) > promotedAtMs + check.timeoutMs + config.timings.viewIntervalMs;
      return hasFailedSince ? 0 : riseMsOf(check);
    });
  });
  return riseMs.length > 0 && nowMs - promotedAtMs < Math.min(group.holdDownMs, ...riseMs);
}
