/** The result of a recent move, with which headlines begin. Pure. */

import type { GroupReport } from "../core/model/admin.js";
import type { Plan } from "../core/model/state.js";
import { describeOutage, figuresOf, type MoveOutage } from "../core/model/status/move-outage.js";
import { briefLoss } from "./data.js";
import { named } from "./words.js";

/** How long a move counts as recent. Unit: ms. */
export const JUST_MOVED_MS = 600_000;

/** With more groups, those that made the same move share the largest of their bounds. */
const OWN_FIGURES_MAX = 4;

export interface Outcome {
  readonly group: string;
  /** The move in words, such as "failed over to b". */
  readonly what: string;
  /** Null: no bound is known. */
  readonly outage: MoveOutage | null;
  /** The remark from `missingStandby`, if no standby is left. */
  readonly standby: string | null;
}

const VERBS: Partial<Record<Plan["kind"], string>> = {
  failover: "failed over to",
  switchover: "moved to",
  failback: "failed back to",
  rollback: "rolled back to",
};

/** The group's last move; null unless the group has just moved, and its new site is up. `nowMs`: cluster time. */
export function outcomeOf(report: GroupReport, nowMs: number): Outcome | null {
  const { id, plan } = report.group;
  if (plan?.status !== "done" || plan.endedAtMs === null || nowMs - plan.endedAtMs >= JUST_MOVED_MS)
    return null;
  const verb = VERBS[plan.kind];
  const isUp = report.sites.some(({ site, verdict }) => site === plan.to && verdict === "up");
  if (verb === undefined || !isUp || plan.from === plan.to) return null;
  const isSafe = plan.kind === "failover" && plan.loss !== undefined;
  const brief = briefLoss(plan.loss) ?? (isSafe ? "no acknowledged write was lost" : null);
  const loss = brief === null ? "" : ` (${brief})`;
  const outcome = (what: string): Outcome => ({
    group: id,
    what: what + loss,
    outage: plan.outage ?? null,
    standby: missingStandby(report),
  });
  if (plan.cause === "takeover" && plan.kind === "failover")
    return outcome(`came back at ${plan.to} by a takeover`);
  // The site had the ticket last, so this failover only ends an earlier switch that failed.
  if (plan.kind === "failover" && plan.from === null) return outcome(`resumed service at ${plan.to}`);
  return outcome(`${verb} ${plan.to}`);
}

/** "No standby until a returns", if all other sites are down; else null. */
export function missingStandby({ group, sites, data }: GroupReport): string | null {
  const others = sites.filter(({ site }) => site !== group.ticket.site);
  if (others.length === 0 || others.some(({ verdict }) => verdict !== "down")) return null;
  return `No standby until ${others.map(({ site }) => site).join(" or ")} ${data === undefined ? "returns" : "has rejoined"}`;
}

/** Formats moves as "shop moved to b: up to 1.4 s without service. No standby until a returns". */
export function formatOutcomes(outcomes: readonly Outcome[]): string {
  const moves = [...new Set(outcomes.map(({ what }) => what))].flatMap((what) => {
    const alike = outcomes.filter((one) => one.what === what);
    const isShared = alike.length > OWN_FIGURES_MAX || alike.every(({ outage }) => outage === null);
    return (isShared ? [alike] : alike.map((one) => [one])).map(
      (some) => `${named(some.map(({ group }) => group))} ${what}${formatOutage(some)}`,
    );
  });
  const standby = sharedStandby(outcomes);
  return moves.join("; ") + (standby === null ? "" : `. ${standby}`);
}

function formatOutage(alike: readonly Outcome[]): string {
  const known = alike.flatMap(({ outage }) => outage ?? []);
  if (known.length < alike.length) return "";
  const longest = known.reduce((found, one) =>
    figuresOf(one).upToMs > figuresOf(found).upToMs ? one : found,
  );
  return `: ${alike.length > 1 ? "each " : ""}${describeOutage(longest)}`;
}

/** The remark on a missing standby, if it is the same for all these moves. */
export function sharedStandby(outcomes: readonly Outcome[]): string | null {
  const [standby = null, ...differing] = new Set(outcomes.map((one) => one.standby));
  return differing.length > 0 ? null : standby;
}
