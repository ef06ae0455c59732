/**
 * Policy for groups that move together (model/together.ts). The set is evaluated as one group with the requirements of
 * all its members: a site is down if it is down for any of them, and a candidate if it is one for all.
 *
 * Members with different primaries, for example after a configuration change, are not moved for that reason alone.
 */

import type { SiteId } from "../base/ids.js";
import { isUngated } from "../model/agents/lease.js";
import type { GroupSite } from "../model/config.js";
import { forceCommand } from "../model/database/text.js";
import { isGranted, isLastPlanFailed, rollbackOwed, runningPlan } from "../model/group.js";
import type { SiteVerdict } from "../model/observation.js";
import { planName } from "../model/plan-text.js";
import type { PlanKind } from "../model/state.js";
import { comesAfter, setOf } from "../model/together.js";
import type { Wanted } from "./approval.js";
import {
  isHeardSince,
  type PolicyInput,
  verdictOn,
  whyNotCandidate,
  whyNotUp,
  whyUnfit,
  withoutStability,
} from "./candidates.js";
import type { PolicyCode } from "./codes.js";
import { budgetLeftMs } from "./limits.js";
import { placementOf } from "./placement.js";

/** The set's decision for one member. */
export type SetDecision =
  /** Policy's decision for a single group, to be used unchanged. */
  | Wanted
  | { readonly kind: "wait"; readonly code: PolicyCode; readonly message: string }
  | {
      readonly kind: "move";
      readonly plan: PlanKind;
      readonly to: SiteId;
      readonly reason: string;
      readonly isForShutdown?: boolean;
      /** In the order of the set; includes the member being evaluated. */
      readonly movers: readonly PolicyInput[];
    };

type DecideOne = (input: PolicyInput) => Wanted;

/** The group and its partners, in the order of the set. */
export function membersOf(input: PolicyInput): readonly PolicyInput[] {
  const all = [input, ...(input.partners ?? [])];
  return setOf(input.config, input.group.id).flatMap(
    ({ id }) => all.find(({ group }) => group.id === id) ?? [],
  );
}

/** For a member that neither runs a plan nor owes a rollback. `decideOne`: the policy of a group that moves alone. */
export function decideTogether(input: PolicyInput, decideOne: DecideOne): SetDecision {
  const members = membersOf(input);
  const busy = members.find(({ state }) => runningPlan(state) !== null || rollbackOwed(state) !== null);
  if (busy !== undefined)
    return wait("partner_moves", `it moves together with ${busy.group.id}, whose switch has to end first`);
  if (!isPlaced(input)) return firstPrimary(input, members, decideOne);
  const placed = members.filter(isPlaced);
  const isApart = placed.some((one) => siteOf(one) !== siteOf(input));
  if (isApart && placed.every((one) => isSettled(one) && !isPrimaryDown(one))) {
    const places = placed.map((one) => `${one.group.id} at ${siteOf(one)}`).join(", ");
    return wait(
      "apart",
      `groups that move together have different primaries (${places}): switch one of them over to where the others are`,
    );
  }
  const joint = jointInput(input);
  const wanted = decideOne(joint);
  if (wanted.kind === "stay") return wait(wanted.standing.code as PolicyCode, wanted.standing.message);
  const { plan, to, reason, isForShutdown } = wanted;
  // Such a member may hold its ticket at this site, and would retry here while the others leave.
  const unfinished = members.find((one) => !isPlaced(one) && isLastPlanFailed(one.state));
  const isPlanned = plan === "failback" || plan === "switchover";
  if (isPlanned && unfinished !== undefined)
    return wait(
      "partner_blocks",
      `the ${planName(plan)} to ${to} waits until the first switch of ${unfinished.group.id} has succeeded`,
    );
  const isRetry = !placed.every(isSettled);
  // A switch that failed long ago is no reason to fail over a healthy member.
  const isLeft = (site: SiteId): boolean =>
    isPlanned ||
    verdictOn(joint, site).verdict === "down" ||
    (isRetry && joint.state.failedSites.includes(site));
  const movers = placed.filter((one) => !isSettled(one) || (siteOf(one) !== to && isLeft(siteOf(one) ?? to)));
  if (!movers.includes(input))
    return wait(
      "partner_moves",
      `it stays at ${siteOf(input)}; of the groups that move together, ${idsOf(movers)} should move to ${to}`,
    );
  for (const mover of movers) {
    const why =
      mover.state.mode === "hold" && mover !== input
        ? "is on hold"
        : whyStuck(isForShutdown ? withoutStability(mover) : mover, to, isRetry);
    if (why !== null)
      return wait(
        "partner_blocks",
        `${idsOf(movers)} should move to ${to} together, but ${mover.group.id} ${why}; ${reason}${howToGiveUpData(mover, to)}`,
      );
  }
  const unheard = movers.find(
    (one) => siteOf(one) !== to && isPrimaryDown(one) && !isHeardSince(one, to, siteOf(one) ?? to),
  );
  if (unheard !== undefined)
    return wait(
      "failover_waits",
      `site ${siteOf(unheard)} is down for ${unheard.group.id}, and site ${to} has not answered a majority since that began; one cause may have hit both`,
    );
  return { kind: "move", plan, to, reason, movers, ...(isForShutdown && { isForShutdown }) };
}

/** Why a member cannot move to the site that the set wants, as a phrase to follow the member's name. */
function whyStuck(mover: PolicyInput, to: SiteId, isRetry: boolean): string | null {
  const { group, state } = mover;
  if (state.ticket.status === "held" && state.ticket.site === to) return null;
  if (isUngated(group, state.ticket)) return "has agents at its primary that have never run";
  if (!isRetry && budgetLeftMs(mover) > 0) return "has used up its automatic switches";
  const why = whyNotCandidate(mover, to, group.stabilityMs);
  return why === null ? null : `cannot: site ${to} ${why}`;
}

/** No standby can catch up with a database that a failed switch left at a lost site, so waiting may never help. */
function howToGiveUpData(mover: PolicyInput, to: SiteId): string {
  const source = mover.state.source?.site;
  if (source === undefined || isSettled(mover) || verdictOn(mover, source).verdict !== "down") return "";
  const isOnlyUnfit = whyNotUp(mover, to, mover.group.stabilityMs) === null && whyUnfit(mover, to) !== null;
  return isOnlyUnfit
    ? `; bring ${source} back, or accept the loss of data with ${forceCommand(mover.group.id, to)}`
    : "";
}

/** Merges the members that have had a primary into one group. The rest are left out, or they could move these. */
export function jointInput(input: PolicyInput): PolicyInput {
  const placed = membersOf(input).filter(isPlaced);
  const failed = placed.find((one) => !isSettled(one));
  const lead = failed ?? placed.find(isPrimaryDown) ?? placed[0] ?? input;
  // After a failed switch the set continues where members serve, unless that site is down or excluded.
  const holders = placed.filter(({ state }) => state.ticket.status === "held");
  const isHalfWay = ({ state }: PolicyInput): boolean =>
    state.plan?.status === "failed" && isGranted(state, state.plan);
  const holder = failed && (holders.find(isHalfWay) ?? holders.find(isSettled) ?? holders[0]);
  // A member that has to leave its site prefers one where others are.
  const others = placed.filter((one) => isSettled(one) && siteOf(one) !== siteOf(lead)).map(siteOf);
  const rank = ({ site }: GroupSite): number => (others.includes(site) ? 0 : 1);
  const highest = (of: (one: PolicyInput) => number): number => Math.max(...placed.map(of));
  const lastMs = highest(({ state }) => state.lastSwitchAtMs ?? -1);
  const { config, nowMs, maintenance, openWindows } = input;
  return {
    config,
    nowMs,
    maintenance,
    openWindows,
    merged: placed,
    verdicts: jointVerdicts(lead, placed),
    group: {
      ...lead.group,
      sites: lead.group.sites.toSorted((a, b) => rank(a) - rank(b)),
      stabilityMs: highest(({ group }) => group.stabilityMs),
      holdDownMs: highest(({ group }) => group.holdDownMs),
    },
    state: {
      ...lead.state,
      ticket: (holder ?? lead).state.ticket,
      failedSites: [...new Set(placed.flatMap(({ state }) => state.failedSites))],
      lastSwitchAtMs: lastMs < 0 ? null : lastMs,
    },
  };
}

function jointVerdicts({ group }: PolicyInput, members: readonly PolicyInput[]): SiteVerdict[] {
  return group.sites.map(({ site }) => {
    const all = members.map((one) => ({
      id: one.group.id,
      isHere: siteOf(one) === site,
      ...verdictOn(one, site),
    }));
    const down = all.filter(({ verdict }) => verdict === "down");
    const verdict = down.length > 0 ? "down" : all.every((one) => one.verdict === "up") ? "up" : "unknown";
    const since = (verdict === "down" ? down : all).map(({ sinceMs }) => sinceMs ?? 0);
    const [fault] = all.flatMap((one) => (one.fault === undefined ? [] : `${one.id}: ${one.fault}`));
    const [plannedFault] = all.flatMap((one) =>
      one.plannedFault === undefined ? [] : `${one.id}: ${one.plannedFault}`,
    );
    return {
      site,
      verdict,
      sinceMs: verdict === "unknown" ? null : verdict === "down" ? Math.min(...since) : Math.max(...since),
      // Messages show only the last part of a target's name.
      targets: all.flatMap(({ id, isHere, targets }) =>
        targets
          .filter(({ forPromotion }) => !(isHere && forPromotion === true))
          .map((one) => ({ ...one, target: `${one.target} of ${id}` })),
      ),
      ...(fault === undefined ? {} : { fault }),
      ...(plannedFault === undefined ? {} : { plannedFault }),
    };
  });
}

/** A member that already serves stays where it is. The others follow the first member that has a primary. */
function firstPrimary(
  input: PolicyInput,
  members: readonly PolicyInput[],
  decideOne: DecideOne,
): SetDecision {
  const { config, group } = input;
  const waitsFor = ({ group: { id } }: PolicyInput): SetDecision =>
    wait("initial_waits", `there is no primary yet; it moves together with ${id}, which gets one first`);
  const unplaced = members.filter((one) => !isPlaced(one));
  const home = members.find(isPlaced)?.state.ticket.site ?? null;
  const tried = siteOf(input);
  const isElsewhere = tried !== home && !isPrimaryDown(input) && input.state.failedSites.length === 0;
  if (tried === null ? mayServe(input) : home === null || isElsewhere) return decideOne(input);
  if (home === null) {
    const first = unplaced.find(mayServe) ?? unplaced[0] ?? input;
    return first === input
      ? decideOne({ ...input, verdicts: jointVerdicts(input, members) })
      : waitsFor(first);
  }
  const earlier = unplaced.find((one) => comesAfter(config, group.id, one.group.id));
  if (earlier !== undefined) return waitsFor(earlier);
  const why = whyNotCandidate(input, home, group.stabilityMs);
  if (why !== null) {
    const code = whyNotCandidate(input, home, 0) === null ? "initial_waits" : "no_candidate";
    const remedy =
      group.data === undefined || whyUnfit(input, home) === null
        ? ""
        : `; repair that, or take responsibility for its data with ${forceCommand(group.id, home)}`;
    return wait(
      code,
      `there is no primary yet; the groups that it moves with are at site ${home}, which ${why}${remedy}`,
    );
  }
  const reason = `there was no primary yet; the groups that it moves with are at site ${home}`;
  return { kind: "move", plan: "initial", to: home, reason, movers: [input] };
}

/** The member already serves, or that is not known yet. */
function mayServe(member: PolicyInput): boolean {
  const placement = placementOf(member);
  return siteOf(member) !== null || placement.kind !== "order" || placement.isServing === true;
}

function wait(code: PolicyCode, message: string): SetDecision {
  return { kind: "wait", code, message };
}

function siteOf({ state }: PolicyInput): SiteId | null {
  return state.ticket.site;
}

/** A group whose first switch has failed has no primary yet, wherever its ticket is. */
function isPlaced({ state }: PolicyInput): boolean {
  return state.ticket.site !== null && !(isLastPlanFailed(state) && state.plan?.kind === "initial");
}

function isSettled({ state }: PolicyInput): boolean {
  return state.ticket.status === "held" && !isLastPlanFailed(state);
}

export function isPrimaryDown(member: PolicyInput): boolean {
  const site = siteOf(member);
  return site !== null && verdictOn(member, site).verdict === "down";
}

function idsOf(members: readonly PolicyInput[]): string {
  return members.map(({ group }) => group.id).join(", ");
}
