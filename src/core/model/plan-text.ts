/** A plan in words. */
import type { Plan, PlanKind } from "./state.js";

/** The kind as a noun. */
export function planName(kind: PlanKind): string {
  return kind === "initial" ? "first switch" : kind;
}

const DONE: Readonly<Record<PlanKind, string>> = {
  initial: "started",
  failover: "failed over",
  failback: "failed back",
  switchover: "switched over",
  rollback: "rolled back",
};

/** "failed over from a to b". A failover that takes the ticket from no site moves nothing. */
export function describeDone({ kind, from, to }: Pick<Plan, "kind" | "from" | "to">): string {
  if (from !== null) return `${DONE[kind]} from ${from} to ${to}`;
  return kind === "failover" ? `stays at ${to}` : `${DONE[kind]} ${kind === "initial" ? "at" : "to"} ${to}`;
}

/** The outcome of a fence that was given up because the old site passed its checks again. */
export const OLD_SITE_BACK = "old_site_back";

export function isCalledOff({ steps }: Plan): boolean {
  return steps.some(({ outcome }) => outcome?.code === OLD_SITE_BACK);
}

/** For a plan that is not done: a phrase to follow its name. */
export function howItEnded(plan: Plan): string {
  if (isCalledOff(plan)) return "was called off";
  return plan.aborted === null ? "failed" : "was stopped";
}
