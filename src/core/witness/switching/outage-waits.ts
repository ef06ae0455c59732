/** Divides a move's time without service among what it waited for. */
import { lookup } from "../../model/group.js";
import type { GroupState, Plan } from "../../model/state.js";
import type { Awaited, Wait } from "../../model/status/move-outage.js";

/** By the policy's last note. */
const BLOCKERS: Readonly<Record<string, Awaited>> = {
  hold_blocks: "hold",
  hold_down: "hold_down",
  budget_spent: "person",
  no_candidate: "standby",
  all_down: "standby",
};

/** What kept a plan from being decided at once. `downSinceMs`: when a majority saw its old site down. */
export function blockerOf({ notedCode }: GroupState, plan: Plan, downSinceMs: number | null): Wait | null {
  const noted = lookup(BLOCKERS, notedCode ?? "");
  const on = plan.by !== "policy" && noted !== "hold" ? "person" : noted;
  return on === undefined || downSinceMs === null ? null : { on, ms: plan.startedAtMs - downSinceMs };
}

interface Lead {
  /** From the first failure to the decision of the plan that acted first, and to that of the last plan. */
  readonly firstMs: number;
  readonly lastMs: number;
  readonly leaderlessMs: number;
  readonly blocker: Wait | null;
}

export function waitsOf({ firstMs, lastMs, leaderlessMs, blocker }: Lead, { steps }: Plan): Wait[] {
  const leaderMs = Math.max(0, Math.min(leaderlessMs, firstMs));
  const blockedMs = Math.max(0, Math.min(blocker?.ms ?? 0, firstMs - leaderMs));
  const fence = steps.find(({ step, outcome }) => step === "fence" && outcome?.code === "expired");
  const waits: readonly Wait[] = [
    { on: "detection", ms: firstMs - leaderMs - blockedMs },
    { on: "leader", ms: leaderMs },
    { on: blocker?.on ?? "person", ms: blockedMs },
    { on: "earlier_switch", ms: lastMs - Math.max(0, firstMs) },
    { on: "lease", ms: (fence?.finishedAtMs ?? 0) - (fence?.begunAtMs ?? 0) },
  ];
  return waits.map(({ on, ms }) => ({ on, ms: Math.round(ms) })).filter(({ ms }) => ms > 0);
}
