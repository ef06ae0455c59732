/**
 * The shutdown move: a switchover from a primary that is shutting down, in place of the failover that would follow.
 *
 * So it needs everything that an automatic failover needs, except for `stability` and the hold-down. Those two guard
 * against flapping, and a shutdown is no sign of that.
 */
import type { SiteId } from "../base/ids.js";
import { isLeased } from "../model/group.js";
import type { Wanted } from "./approval.js";
import {
  firstCandidate,
  type PolicyInput,
  shutdownOfSite,
  verdictOn,
  withoutStability,
} from "./candidates.js";
import { switchTo } from "./decisions.js";
import { whyFenceWaits, whyPrimaryMayServe } from "./failsafe.js";
import { budgetLeftMs } from "./limits.js";
import { otherSites } from "./site-order.js";

/** Null: the primary stays until it is down, and then the rules of a failover apply. */
export function moveBeforeShutdown(input: PolicyInput, primary: SiteId): Wanted | null {
  if (shutdownOfSite(input, primary) !== "waiting") return null;
  const members = input.merged ?? [input];
  const mayMove = (member: PolicyInput): boolean =>
    member.state.mode === "automatic" &&
    isLeased(member.state.ticket) &&
    member.state.ticket.ungated === undefined &&
    budgetLeftMs(member) === 0;
  if (!members.every(mayMove) || whyFenceWaits(input) !== null) return null;
  // A move that is bound to fail its precheck would only page somebody.
  const able = otherSites(input, primary).filter((site) => {
    const { fault, plannedFault } = verdictOn(input, site);
    return (fault ?? plannedFault) === undefined && members.every((one) => !whyPrimaryMayServe(one, site));
  });
  const to = firstCandidate(input, able).site ?? firstCandidate(withoutStability(input), able).site;
  if (to === null) return null;
  return { ...switchTo(input, "switchover", to, `site ${primary} is shutting down`), isForShutdown: true };
}
