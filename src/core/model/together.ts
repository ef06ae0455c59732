/**
 * Groups that move together: `with` and `after` link them into a set that has one primary site.
 *
 * One log command decides the plans of all of them, so plans with the same index belong to the same move. Each plan
 * runs by itself, and waits for the others at the points that `awaitedBy` names.
 */
import { memoize } from "../base/memoize.js";
import type { ClusterConfig, GroupConfig } from "./config.js";
import { currentStep, isGrantDue, isGranted } from "./group.js";
import type { GroupState, Plan, StepName } from "./state.js";

/** Maximum number of groups in one set: evaluating each one reads all the others. */
export const TOGETHER_MAX = 16;

type Linked = Pick<GroupConfig, "id" | "after" | "with">;

/** A group of a set, with its configuration and current state. */
export interface Partner {
  readonly group: GroupConfig;
  readonly state: GroupState;
}

/** By group: its set, with each group listed after its predecessors. Total: ignores unknown names, breaks cycles. */
export function setsOf<T extends Linked>(groups: readonly T[]): ReadonlyMap<string, readonly T[]> {
  const sets = new Map<string, T[]>();
  if (groups.every((group) => group.after === undefined && group.with === undefined)) return sets;
  const byId = new Map(groups.map((group) => [group.id, group]));
  for (const group of groups)
    for (const id of [...(group.after ?? []), ...(group.with ?? [])]) {
      const other = byId.get(id);
      if (other === undefined || other === group) continue;
      const [one, two] = [sets.get(group.id) ?? [group], sets.get(id) ?? [other]];
      if (one === two) continue;
      const [large, small] = one.length < two.length ? [two, one] : [one, two];
      large.push(...small);
      for (const member of [group, other, ...small]) sets.set(member.id, large);
    }
  const places = new Map(groups.map(({ id }, at) => [id, at]));
  for (const set of new Set(sets.values())) {
    set.sort((a, b) => (places.get(a.id) ?? 0) - (places.get(b.id) ?? 0));
    if (set.length <= TOGETHER_MAX) set.splice(0, set.length, ...inOrder(set));
  }
  return sets;
}

function inOrder<T extends Linked>(set: readonly T[]): T[] {
  const ordered: T[] = [];
  const left = [...set];
  const isFree = ({ after = [] }: T): boolean => !left.some(({ id }) => after.includes(id));
  while (left.length > 0) ordered.push(...left.splice(Math.max(0, left.findIndex(isFree)), 1));
  return ordered;
}

const setsOfConfig = memoize((groups: readonly GroupConfig[]) => setsOf(groups));
const ALONE: readonly GroupConfig[] = [];

/** The set of the group, itself included, in order; empty for a group that moves alone. */
export function setOf({ groups }: ClusterConfig, group: string): readonly GroupConfig[] {
  return setsOfConfig(groups).get(group) ?? ALONE;
}

/** Whether `later` comes after `earlier`, directly or through other groups. */
export function comesAfter(config: ClusterConfig, later: string, earlier: string): boolean {
  const reached = new Set<string>();
  // Only links that agree with the order count, so that no two groups can wait for each other.
  for (const { id, after = [] } of setOf(config, later))
    if (id === earlier || after.some((one) => reached.has(one))) reached.add(id);
  return later !== earlier && reached.has(later);
}

/** A partner's share in a move. */
export interface Share {
  readonly state: GroupState;
  readonly plan: Plan;
}

/** The partners whose last plan was decided together with `plan`. */
export function sharesOf(plan: Plan, partners: readonly Partner[]): readonly Share[] {
  return partners.flatMap(({ state }) =>
    state.plan?.index === plan.index ? [{ state, plan: state.plan }] : [],
  );
}

export function isPlanned({ kind }: Plan): boolean {
  return kind === "switchover" || kind === "failback";
}

/** A switchover away from a site that is down, in which no group is drained: it takes the place of a failover. */
export function isForcedFailover(plan: Plan, partners: readonly Partner[]): boolean {
  const plans = [plan, ...sharesOf(plan, partners).map((share) => share.plan)];
  return plans.every((one) => one.leavesDownSite === true && one.steps.every(({ step }) => step !== "drain"));
}

/** The new site serves, and that is verified: at most the announcement is left. */
export function hasArrived({ state, plan }: Share): boolean {
  return isGranted(state, plan) && (currentStep(plan)?.step ?? "announce") === "announce";
}

/** Nothing but the precheck has begun: the old site serves as before. */
export function isUntouched({ state, plan }: Share): boolean {
  const isBegun = plan.steps.some(({ step, attempt }) => step !== "precheck" && attempt > 0);
  return !isBegun && !isGranted(state, plan);
}

const STOPPING_STEPS: readonly (StepName | undefined)[] = ["precheck", "drain", "fence"];

/**
 * What the group's running plan has to wait for before its next step, as text; null: nothing.
 *
 * No plan passes its precheck before all have. A planned move stops the groups at the old site from the last to the
 * first. They get the new site from the first to the last. A planned move ends for all at once, so that until then all
 * can be rolled back.
 */
export function awaitedBy(
  config: ClusterConfig,
  { state, plan }: Share,
  partners: readonly Partner[],
): string | null {
  const record = currentStep(plan);
  if (record !== null && (record.step === "precheck" || record.status !== "pending")) return null;
  const isDue = isGrantDue(state, plan);
  const isLeaving = plan.kind !== "failover" && !isGranted(state, plan);
  const isEnding = record === null && !isDue && isPlanned(plan);
  for (const share of sharesOf(plan, partners)) {
    const { group, status, from, to } = share.plan;
    if (status !== "running") continue;
    const step = currentStep(share.plan)?.step;
    if (step === "precheck" && plan.kind !== "rollback") return `${group} has passed its precheck`;
    if (isLeaving && STOPPING_STEPS.includes(step) && comesAfter(config, group, plan.group))
      return `${group} has stopped at ${from ?? "its old site"}`;
    // A failed drain or fence may roll all groups back to the dead site, so none is promoted until all have stopped.
    if (isDue && plan.leavesDownSite === true && STOPPING_STEPS.includes(step))
      return `${group} has stopped at ${from ?? "its old site"}`;
    if (isDue && !hasArrived(share) && comesAfter(config, plan.group, group))
      return `${group} serves at ${to}`;
    if (isEnding && (step !== undefined || !hasArrived(share))) return `${group} has finished its steps`;
  }
  return null;
}
