/** Where a takeover (model/takeover.ts) sends a group, or why it leaves the group to a person. */
import type { SiteId } from "../base/ids.js";
import { runningPlan, takenFrom } from "../model/group.js";
import type { TakeoverRequest } from "../model/takeover.js";
import type { Move } from "./approval.js";
import { type PolicyInput, verdictOn, whyNotUp, whyUnfit } from "./candidates.js";
import { allEvidence } from "./decisions.js";
import { whyUngated } from "./limits.js";

/** Whether the site is up for the group and for all that move with it. */
export function isUpForAll(input: PolicyInput, site: SiteId): boolean {
  return [input, ...(input.partners ?? [])].every((one) => verdictOn(one, site).verdict === "up");
}

/**
 * The move of the group and its partners, or what blocks it, with the remedy. A group that stays gets a plan too,
 * because the lost majority may have demoted its site or changed its routes.
 */
export function judgeTakeover(input: PolicyInput, request: TakeoverRequest): Move | string {
  const served = input.state.takeover?.staysAt ?? null;
  const staysAt = served === null || verdictOn(input, served).verdict === "down" ? null : served;
  const to = staysAt ?? request.to;
  const others = input.partners?.filter(({ state }) => state.takeover !== undefined) ?? [];
  const { site } = input.state.ticket;
  // Either that site serves or this witness has missed a switch, and a wrong guess would promote old data.
  if (staysAt === null && site !== null && site !== to && isUpForAll(input, site))
    return `its last known primary, site ${site}, is up. If it is still the primary, use --to ${site}. To leave it, stop its service first`;
  for (const one of [input, ...others]) {
    const why = whyBlocked(one, to, request.despiteChecks === true || staysAt !== null);
    if (why !== null) return one === input ? why : `it moves together with ${one.group.id}: ${why}`;
  }
  const moveOf = (one: PolicyInput): Move => {
    const unfit = whyUnfit(one, to);
    return {
      plan: one.state.ticket.site === null ? "initial" : "failover",
      from: takenFrom(one.state.ticket, to),
      to,
      reason: `takeover without a majority of the witnesses${unfit === null ? "" : `, although site ${to} ${unfit}`}`,
      evidence: allEvidence(one),
    };
  };
  return { ...moveOf(input), others: others.map((one) => ({ ...moveOf(one), group: one.group.id })) };
}

function whyBlocked(input: PolicyInput, to: SiteId, despiteChecks: boolean): string | null {
  const { group, state } = input;
  if (!group.sites.some(({ site }) => site === to))
    return `it has no site ${to}; repeat the command with one of its sites`;
  if (runningPlan(state) !== null) return "a switch is running; repeat the command when it has ended";
  const notUp = whyNotUp(input, to, 0);
  if (notUp !== null) return `site ${to} ${notUp}; repair that, and repeat the command`;
  const unfit = despiteChecks ? null : whyUnfit(input, to);
  if (unfit !== null)
    return `site ${to} ${unfit}; repair that, or add --despite-checks if you take responsibility for its data`;
  return state.ticket.site === to ? null : whyUngated(input);
}
