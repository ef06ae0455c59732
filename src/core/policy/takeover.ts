/** Where a takeover (model/takeover.ts) sends a group, or why it leaves the group to a person. */

import type { SiteId } from "../base/ids.js";
import { straysOf } from "../model/agents/agent-faults.js";
import { runningPlan, takenFrom } from "../model/group.js";
import { isUnderMaintenance } from "../model/maintenance.js";
import { isServiceDown } from "../model/primary-checks.js";
import type { TakeoverRequest } from "../model/takeover.js";
import type { Move } from "./approval.js";
import { type PolicyInput, verdictOn, whyNotUp, whyUnfit } from "./candidates.js";
import { allEvidence } from "./decisions.js";
import { names } from "./evidence-text.js";
import { whyUngated } from "./limits.js";

const MISSED = "this witness has missed all or part of a switch";

/** Whether the site is up for the group and for all that move with it. */
export function isUpForAll(input: PolicyInput, site: SiteId): boolean {
  return [input, ...(input.partners ?? [])].every((one) => verdictOn(one, site).verdict === "up");
}

/**
 * The move of the group and its partners, or what blocks it, with the remedy. A group that stays gets a plan too,
 * because the lost majority may have demoted its site or changed its routes.
 */
export function validateTakeover(input: PolicyInput, request: TakeoverRequest): Move | string {
  const served = input.state.takeover?.staysAt ?? null;
  const staysAt = served === null || verdictOn(input, served).verdict === "down" ? null : served;
  const to = staysAt ?? request.to;
  const others = input.partners?.filter(({ state }) => state.takeover !== undefined) ?? [];
  const doubt = staysAt === null ? whyPrimaryInDoubt(input, request) : null;
  if (doubt !== null) return doubt;
  for (const one of [input, ...others]) {
    const why = whyBlocked(one, to, request.despiteChecks === true || staysAt !== null);
    if (why !== null) return one === input ? why : `it moves together with ${one.group.id}: ${why}`;
  }
  const moveOf = (one: PolicyInput): Move => {
    const unfit = whyNotFit(one, to);
    return {
      plan: one.state.ticket.site === null ? "initial" : "failover",
      from: takenFrom(one.state.ticket, to),
      to,
      cause: "takeover",
      reason: `takeover without a majority of the witnesses${unfit === null ? "" : `, although site ${to} ${unfit}`}`,
      evidence: allEvidence(one),
      ...(unfit !== null && { acceptsLoss: true }),
    };
  };
  return { ...moveOf(input), others: others.map((one) => ({ ...moveOf(one), group: one.group.id })) };
}

/** What the move does, and what the operator should know before confirming it. */
export function describeTakeover(input: PolicyInput, { from, to }: Move): string {
  const { takeover, holdReason } = input.state;
  const strays = straysOf(input.state).map(
    ({ agent }) => `agent ${agent} was heard serving it, and is not known to have stopped`,
  );
  if (takeover?.staysAt === to)
    return [`stays at ${to}, which is serving`, "clients lose the service for a few seconds", ...strays].join(
      "; ",
    );
  const unfenced =
    input.group.fence.kind === "agent" ? [] : otherSitesUp(input, to).filter((site) => site !== from);
  return [
    from === null ? `site ${to} becomes primary` : `fails over from ${from} to ${to}`,
    ...strays,
    ...(takeover?.isOutdated === true
      ? [`${MISSED}, so make sure that ${to} has the data that you want`]
      : []),
    ...unfenced.map(
      (site) => `make sure that site ${site} is only a standby: it is up, and will not be fenced`,
    ),
    ...(isUnderMaintenance(input, to) ? [`site ${to} is under maintenance`] : []),
    ...(takeover?.endsHold === false ? [`the group is on hold (${holdReason})`] : []),
  ].join("; ");
}

function otherSitesUp(input: PolicyInput, to: SiteId): readonly SiteId[] {
  return input.group.sites.flatMap(({ site }) => (site !== to && isUpForAll(input, site) ? [site] : []));
}

/** Another site is up and may have the newest data, so a wrong guess would lose it. */
function whyPrimaryInDoubt(input: PolicyInput, { to, despiteChecks }: TakeoverRequest): string | null {
  const up = otherSitesUp(input, to);
  const members = [input, ...(input.partners ?? [])];
  for (const one of members) {
    const live = up.find((site) => site === one.state.observed?.site);
    if (live !== undefined && one.group.fence.kind !== "none" && !isServiceDown(verdictOn(one, live)))
      return `site ${live} served ${one.group.id} last, is up, and cannot be fenced because it has never been primary. Use --to ${live}, or stop its service first`;
  }
  if (members.some(({ state }) => state.takeover?.isOutdated === true))
    return up.length === 0 || despiteChecks === true
      ? null
      : `${MISSED}, and ${names(up)} may be the primary. Find out which site has the newest data, give it as --to, and add --despite-checks`;
  const site = up.find((one) => one === input.state.ticket.site);
  if (site !== undefined && members.some((one) => isServiceDown(verdictOn(one, site)))) return null;
  return site === undefined
    ? null
    : `its last known primary, site ${site}, is up. If it is still the primary, use --to ${site}. To leave it, stop its service first`;
}

/** As `whyUnfit`, but a ticket from before the takeover exempts no site: the others may have moved it since. */
function whyNotFit(input: PolicyInput, to: SiteId): string | null {
  const { state } = input;
  const isCurrent = state.ticket.status === "held" && state.ticket.unconfirmed !== true;
  return whyUnfit(
    isCurrent ? input : { ...input, state: { ...state, ticket: { ...state.ticket, site: null } } },
    to,
  );
}

function whyBlocked(input: PolicyInput, to: SiteId, despiteChecks: boolean): string | null {
  const { group, state } = input;
  if (!group.sites.some(({ site }) => site === to))
    return `it has no site ${to}; repeat the command with one of its sites`;
  if (runningPlan(state) !== null) return "a switch is running; repeat the command when it has ended";
  const notUp = whyNotUp(input, to, 0);
  if (notUp !== null) return `site ${to} ${notUp}; repair that, and repeat the command`;
  const unfit = despiteChecks ? null : whyNotFit(input, to);
  if (unfit !== null)
    return `site ${to} ${unfit}; repair that, or add --despite-checks if you take responsibility for its data`;
  return state.ticket.site === to ? null : whyUngated(input);
}
