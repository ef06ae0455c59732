/** The result of a recent move, with which headlines begin. Pure. */

import type { GroupReport } from "../core/model/admin.js";
import { isTakeover } from "../core/model/legacy-text.js";
import { failedAtMs } from "../core/model/observation.js";
import type { Plan } from "../core/model/state.js";
import { briefLoss } from "./data.js";
import { named, span } from "./words.js";

/** How long a move counts as recent. Unit: ms. */
export const JUST_MOVED_MS = 600_000;

export interface Outcome {
  readonly group: string;
  /** The move in words, such as "failed over to b". */
  readonly what: string;
  /** How long the move took; null if it was only the last moment of a long outage. */
  readonly tookMs: number | null;
  /** What a failover's time counts from, so that nobody takes its last part for the whole outage. */
  readonly after?: "the first failure" | "the decision";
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
  const brief = briefLoss(plan.loss);
  const loss = brief === null ? "" : ` (${brief})`;
  const outcome = (what: string, tookMs: number | null): Outcome => ({
    group: id,
    what: what + loss,
    tookMs,
    standby: missingStandby(report),
  });
  if (isTakeover(plan)) return outcome(`came back at ${plan.to} by a takeover`, null);
  // The site had the ticket last, so this failover only ends an earlier switch that failed.
  if (plan.kind === "failover" && plan.from === null) return outcome(`resumed service at ${plan.to}`, null);
  const moved = outcome(`${verb} ${plan.to}`, plan.endedAtMs - plan.startedAtMs);
  if (plan.kind !== "failover") return moved;
  const left = report.sites.find(({ site }) => site === plan.from);
  const firstMs = left === undefined ? null : failedAtMs(left, nowMs);
  return firstMs === null || firstMs > plan.startedAtMs
    ? { ...moved, after: "the decision" }
    : { ...moved, tookMs: plan.endedAtMs - firstMs, after: "the first failure" };
}

/** "No standby until a returns", if all other sites are down; else null. */
export function missingStandby({ group, sites, data }: GroupReport): string | null {
  const others = sites.filter(({ site }) => site !== group.ticket.site);
  if (others.length === 0 || others.some(({ verdict }) => verdict !== "down")) return null;
  return `No standby until ${others.map(({ site }) => site).join(" or ")} ${data === undefined ? "returns" : "has rejoined"}`;
}

/** Formats moves as "shop moved to b in 1.4 s. No standby until a returns", without the last full stop. */
export function formatOutcomes(outcomes: readonly Outcome[]): string {
  const moves = [...new Set(outcomes.map(({ what }) => what))].map((what) => {
    const alike = outcomes.filter((one) => one.what === what);
    return `${named(alike.map(({ group }) => group))} ${what}${formatTook(alike)}`;
  });
  const standby = sharedStandby(outcomes);
  return moves.join("; ") + (standby === null ? "" : `. ${standby}`);
}

function formatTook(alike: readonly Outcome[]): string {
  const times = alike.flatMap(({ tookMs }) => tookMs ?? []);
  const [after, ...differing] = new Set(alike.map((one) => one.after));
  if (times.length === 0 || differing.length > 0) return "";
  const took = span(Math.max(...times));
  if (after !== undefined) return ` within ${took} of ${after}`;
  return ` ${alike.length === 1 ? "in" : "within"} ${took}`;
}

/** The remark on a missing standby, if it is the same for all these moves. */
export function sharedStandby(outcomes: readonly Outcome[]): string | null {
  const [standby = null, ...differing] = new Set(outcomes.map((one) => one.standby));
  return differing.length > 0 ? null : standby;
}
