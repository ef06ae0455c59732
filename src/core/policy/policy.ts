/**
 * Policy: what should happen to a group's ticket, and why.
 *
 * A pure function of the replicated state, the majority's verdicts and cluster time. It moves a ticket only
 * on a positive finding (the primary is down and a candidate is up), never on a lack of knowledge, and it
 * answers "why not" with the same care as "why": every stay has a stable code, a sentence and the evidence.
 *
 * The order of the questions: a running plan or an owed rollback; a switch that failed and was not settled; no primary
 * yet; the primary's verdict. A hold is asked last, so that it can say what it holds back.
 *
 * Rules that are decisions of ours:
 * - First grant: to the site that serves already (placement.ts), else to the highest-priority one that is up and
 *   stable. One that is up but not stable yet, or that the majority has no opinion of, is waited for without limit:
 *   nothing is lost by waiting, and a person may switch over to another one at once.
 * - A switch that failed for good does not wait for the hold-down: the service is down, and since `failedSites` only
 *   grows until a person resumes, it cannot go round in circles. It is taken up again at the ticket's holder (a person
 *   resumed, or nothing was taken from it yet): that one serves, so only a positive finding moves the ticket away, to
 *   the next candidate in priority order.
 * - A failover waits until a majority has had a good answer of the new site to a question that was asked after the old
 *   one began to fail: what takes both down is often seen at one of them first.
 * - A site that served before its group had agents is not moved away from until they run: nothing else ends what it
 *   serves.
 * - A primary that is only degraded is left by a planned move, which obeys the hold-down and the budget (degraded.ts).
 * - The first grant starts no hold-down; every other finished plan does, a person's switchover too.
 */
import type { SiteId } from "../base/ids.js";
import type { PlanRefusal, PlanRemedy, PolicyStatus } from "../model/admin.js";
import type { RefusalCode } from "../model/code.js";
import { majority } from "../model/config.js";
import {
  currentStep,
  isLastPlanFailed,
  rollbackOwed,
  runningPlan,
  takenFrom,
  workingMode,
} from "../model/group.js";
import { isUngated } from "../model/lease.js";
import type { TargetVerdict } from "../model/observation.js";
import type { Plan, PlanKind, StepRecord } from "../model/state.js";
import { awaitedBy, sharesOf } from "../model/together.js";
import {
  type Decision,
  judgeAnswer,
  type Move,
  missingApproval,
  requireApproval,
  type Wanted,
} from "./approval.js";
import {
  budgetLeftMs,
  firstCandidate,
  holdDownLeftMs,
  isAllDown,
  isHeardSince,
  type PolicyInput,
  unseenWithout,
  verdictOn,
  whyExcluded,
  whyNotCandidate,
  whyNotUp,
  whyUnable,
  whyUnfit,
} from "./candidates.js";
import { degrading, leastDegradedFirst, whyDegraded, whyNotHealthy } from "./degraded.js";
import { duration, names, siteBecause, siteEvidence } from "./evidence-text.js";
import { type Placement, placementOf } from "./placement.js";
import { decideTogether, isPrimaryDown, jointInput, membersOf } from "./together.js";

export type { Decision, Move } from "./approval.js";
export type { HeardView, PolicyInput } from "./candidates.js";

/** Every code of a standing, and what it means. Stable: programs branch on them. */
export const POLICY_CODES = {
  initial: "the group gets its first primary",
  failover: "the primary is down and a candidate takes over",
  failback: "a site of higher priority takes over again, as configured",
  switchover: "the primary is degraded, and a healthier site takes over",
  rollback: "a failed switchover or failback is undone",
  plan_running: "a plan is under way",
  primary_up: "the primary is up; nothing to do",
  primary_degraded: "the primary is up but degraded, and no healthier site can take over now",
  failover_waits: "the primary is down; the new site has to answer once more first",
  failback_waits: "the primary is up; the site to fail back to is not ready yet",
  primary_unknown: "no majority agrees on whether the primary is up or down",
  agents_missing:
    "an agent that the configuration lists at the primary site has never run: nothing moves until all have",
  all_down:
    "a majority sees every site down: each lacks a service, or the witnesses' own network is at fault",
  hold_down: "the primary is down, but the last switch was too recent",
  budget_spent: "the primary is down, but the group has used up its automatic switches",
  no_candidate: "a new primary is needed, and no site can take over",
  initial_waits: "there is no primary yet; the preferred site is up, but not for long enough",
  initial_unfit: "there is no primary yet; the preferred site is up, but fails a check for promotion",
  initial_unclear:
    "there is no primary yet; two sites seem to serve, or nobody can find out whether one does",
  initial_unknown:
    "there is no primary yet; no majority agrees on whether a preferred site is up, or on whether one serves already",
  partner_moves: "a group that it moves together with is being switched",
  partner_blocks: "groups that move together should move, and one of them cannot",
  apart: "groups that move together have different primaries",
  awaits_approval: "a switch is proposed and waits for a person to approve it",
  rejected: "a person rejected the proposed switch, and its cause is still there",
  hold: "on hold; no action is needed anyway",
  hold_blocks:
    "the group is on hold and needs attention: something is wrong, or the hold is preventing a switch",
} as const satisfies Record<string, string>;

export type PolicyCode = keyof typeof POLICY_CODES;

/** What should be done with the group now. */
export function decide(input: PolicyInput): Decision {
  const { state } = input;
  const plan = runningPlan(state);
  if (plan !== null) return { kind: "stay", standing: planStanding(input, plan) };
  const owed = rollbackOwed(state);
  if (owed !== null) return rollBack(input, owed);
  const wanted = wantedOf(input);
  switch (state.mode) {
    case "automatic":
      return unlessPartnerAsks(input, wanted);
    case "approve":
      return requireApproval(input, wanted);
    case "hold":
      return held(input, wanted);
  }
}

/** The groups of one move go back together, once all of their plans have ended. */
function rollBack(input: PolicyInput, to: SiteId): Wanted {
  const { state, partners = [] } = input;
  const back = (member: PolicyInput, site: SiteId): Move => {
    const { plan: failed, lastEpoch } = member.state;
    const reason = `${failed?.kind ?? "the switch"} to ${failed?.to ?? "?"} (epoch ${failed?.epoch ?? lastEpoch}) ${failed?.aborted == null ? "failed" : "was stopped"}: ${failed?.endReason ?? ""}`;
    return switchTo(member, "rollback", site, reason);
  };
  const shares = state.plan === null ? [] : sharesOf(state.plan, partners);
  const running = shares.find(({ plan }) => plan.status === "running");
  if (running !== undefined)
    return stay(
      input,
      "partner_moves",
      `it is rolled back together with ${running.plan.group}, whose switch has to end first`,
    );
  const others = partners.flatMap((one) => {
    const site = rollbackOwed(one.state);
    return site === null ? [] : [{ ...back(one, site), group: one.group.id }];
  });
  return { ...back(input, to), kind: "switch", ...(others.length === 0 ? {} : { others }) };
}

/** A move is not begun automatically if a person has to approve it for another of its groups. */
function unlessPartnerAsks(input: PolicyInput, wanted: Wanted): Wanted {
  if (wanted.kind === "stay") return wanted;
  const asking = input.partners?.find(
    ({ group, state }) => state.mode === "approve" && wanted.others?.some((move) => move.group === group.id),
  );
  if (asking === undefined) return wanted;
  const message = `${wanted.plan} to ${wanted.to} waits for approval (\`pointsman approve ${asking.group.id}\`): ${wanted.reason}`;
  return stay(input, "partner_blocks", message);
}

/** Whether `decide` gives the same until the group or a verdict changes: neither time nor the views have a say. */
export function isAtRest(input: PolicyInput): boolean {
  const { group, state } = input;
  const { status, site } = state.ticket;
  if (status !== "held" || site === null || state.plan?.status !== "done" || state.proposal !== null)
    return false;
  const isUp = (one: SiteId): boolean => verdictOn(input, one).verdict === "up";
  const mayReturn = (one: SiteId): boolean => isUp(one) && whyExcluded(input, one) === null;
  if (input.partners?.every(isAtRest) === false) return false;
  if (degrading(input, site).length > 0) return false;
  return isUp(site) && (group.failback.kind === "manual" || !betterSites(input, site).some(mayReturn));
}

/** What keeps the policy from a switch. `passes`: time alone ends it. */
export interface Hindrance {
  readonly code: PolicyCode;
  readonly message: string;
  readonly passes: boolean;
}

interface Successor {
  readonly to: SiteId | null;
  readonly hindrance: Hindrance | null;
  /** A preferred standby that may be stable by the time at which a failure is noticed, and is then chosen instead. */
  readonly next?: SiteId;
}

/**
 * What `decide` would do if `primary`, which holds the ticket, were down now and the group not on hold. `to`: the site
 * that would take over, at once or when a hindrance has passed. `unseen`: a target of that site which no majority
 * would see up if the witnesses at `primary` failed too. `noticedMs`: how long a failure may take to be noticed.
 */
export function ifPrimaryFailed(
  input: PolicyInput,
  primary: SiteId,
  noticedMs: number,
): Successor & { readonly unseen?: TargetVerdict } {
  const found = successorOf(input, primary, noticedMs);
  const whole = input.partners === undefined ? input : jointInput(input);
  const unseen = found.to === null ? undefined : unseenWithout(whole, found.to, primary);
  return unseen === undefined ? found : { ...found, unseen };
}

function successorOf({ heard: _, ...input }: PolicyInput, primary: SiteId, noticedMs: number): Successor {
  const { group, state, verdicts, partners } = input;
  const own: PolicyInput = {
    ...input,
    ...(partners === undefined ? {} : { partners: partners.map(({ heard: _, ...partner }) => partner) }),
    state: { ...state, mode: workingMode(group), proposal: null },
    verdicts: verdicts.map((one) => (one.site === primary ? { ...one, verdict: "down", targets: [] } : one)),
  };
  const wanted = wantedOf(own);
  const now = partners === undefined ? own : jointInput(own);
  const choiceAt = (nowMs: number) => firstCandidate({ ...now, nowMs }, otherSites(now, primary));
  if (wanted.kind === "switch") {
    const next = choiceAt(now.nowMs + noticedMs).site;
    const isSame = next === null || next === wanted.to || next === choiceAt(now.nowMs).site;
    return { to: wanted.to, hindrance: null, ...(isSame ? {} : { next }) };
  }
  const { code, message } = wanted.standing;
  if (code === "partner_moves" || code === "partner_blocks")
    return { to: null, hindrance: { code, message, passes: code === "partner_moves" } };
  const { site: to, passed } = choiceAt(Number.POSITIVE_INFINITY);
  const hindered = (code: PolicyCode, message: string, passes: boolean) => ({
    to,
    hindrance: { code, message, passes },
  });
  if (to === null) return hindered("no_candidate", passed.join("; ") || "there is no other site", false);
  const ungated = whyUngated(now);
  if (ungated !== null) return hindered("agents_missing", ungated, false);
  // It can last for a day, which nobody should wait for unawares.
  if (budgetLeftMs(now) > 0) return hindered("budget_spent", describeBudget(now), false);
  const leftMs = holdDownLeftMs(now);
  if (leftMs > 0)
    return hindered("hold_down", `the hold-down after the last switch ends in ${duration(leftMs)}`, true);
  return hindered("no_candidate", `site ${to} ${whyNotUp(now, to, group.stabilityMs)}`, true);
}

/** What status shows: why the group moves or stays at this moment. */
export function standing(input: PolicyInput): PolicyStatus {
  const decision = decide(input);
  if (decision.kind !== "switch") return decision.standing;
  return {
    action: "switch",
    code: decision.plan,
    message: `${decision.plan} to ${decision.to}: ${decision.reason}`,
    evidence: decision.evidence,
    noteworthy: decision.plan === "failover" || decision.plan === "rollback",
  };
}

/** What would have to change for the group to move by itself, one line each; empty when it is about to. */
export function explainMissing(input: PolicyInput): readonly string[] {
  const { config, group, state } = input;
  const plan = runningPlan(state);
  if (plan !== null) return [`the running plan has to end: ${describePlan(plan)}`];
  const decision = decide(input);
  if (decision.kind === "switch") return [];
  const lines: string[] = [];
  if (input.partners !== undefined) {
    const others = names(input.partners.map((one) => one.group.id));
    lines.push(
      `it moves together with ${others}, so it also moves when they fail, and only where they can: ${decision.standing.message}`,
    );
  }
  if (state.mode === "hold")
    lines.push(`a person has to resume the group: on hold (${state.holdReason ?? "no reason given"})`);
  const primary = state.ticket.status === "held" && !isLastPlanFailed(state) ? state.ticket.site : null;
  const verdict = primary === null ? null : verdictOn(input, primary);
  if (verdict !== null && verdict.verdict !== "down") {
    const needed = `${majority(config)} of ${config.witnesses.length} witnesses have to see one required target of ${verdict.site} down`;
    const counts = verdict.targets
      .filter((target) => target.required)
      .map((target) => `${target.target} ${target.down.length}`);
    lines.push(`${needed}; now: ${counts.length === 0 ? "no target is judged" : counts.join(", ")}`);
  }
  if (primary !== null && holdDownLeftMs(input) > 0) {
    lines.push(`the hold-down has to end, in ${duration(holdDownLeftMs(input))}`);
  }
  if (primary !== null && budgetLeftMs(input) > 0) lines.push(`${describeBudget(input)}`);
  lines.push(
    ...missingApproval(decision.kind === "propose" ? { ...decision, rejected: null } : state.proposal),
  );
  const first = state.ticket.site === null && !isLastPlanFailed(state) ? wantedOf(input) : null;
  if (first?.kind === "stay") lines.push(first.standing.message);
  const { code } = decision.standing;
  if (
    code === "failover_waits" ||
    code === "primary_degraded" ||
    (isLastPlanFailed(state) && code === "primary_unknown")
  )
    lines.push(decision.standing.message);
  const ungated = whyUngated(input);
  if (ungated !== null) lines.push(ungated);
  const { site, passed } = firstCandidate(input, otherSites(input, primary));
  if (site === null && first === null) lines.push(...passed.map((line) => `a candidate is needed: ${line}`));
  const unfit = otherSites(input, primary).find(
    (other) => whyNotUp(input, other, group.stabilityMs) === null && whyUnfit(input, other) !== null,
  );
  if (site === null && first === null && unfit !== undefined)
    lines.push(
      `or a person takes responsibility for its data: \`pointsman switchover ${group.id} --to ${unfit} --despite-checks\``,
    );
  if (isAllDown(input))
    lines.push(
      "a majority has to see some site up: all look down, and the witnesses' own network is the more likely cause",
    );
  if (primary !== null && verdict?.verdict === "up" && group.failback.kind === "automatic") {
    for (const line of failbackObstacles(input, primary)) lines.push(`for a failback: ${line}`);
  }
  return lines;
}

/** A switchover that may begin. `despite`: what the site does not pass, and the person answers for; null: nothing. */
interface Allowed {
  readonly from: SiteId | null;
  readonly evidence: readonly string[];
  readonly despite: string | null;
}

type Refused = { readonly kind: "refused" } & Required<PlanRefusal>;

/** As `judgeOwnSwitchover`, for the group and those that move with it. `others`: those that are not at `to` yet. */
export function judgeSwitchover(
  input: PolicyInput,
  to: SiteId,
  despiteChecks = false,
):
  | ({ readonly kind: "ok"; readonly others?: readonly (Allowed & { readonly group: string })[] } & Allowed)
  | Refused {
  const own = judgeOwnSwitchover(input, to, despiteChecks);
  if (own.kind === "refused" || input.partners === undefined) return own;
  const others: (Allowed & { readonly group: string })[] = [];
  for (const partner of input.partners) {
    const judged = judgeOwnSwitchover(partner, to, despiteChecks);
    if (judged.kind === "ok") others.push({ ...judged, group: partner.group.id });
    else if (judged.code !== "already_primary")
      return {
        ...judged,
        message: `${input.group.id} moves together with ${partner.group.id}, which cannot move: ${judged.message}`,
      };
  }
  return { ...own, others };
}

/**
 * Whether a person may switch the group over to `to` now. Neither hold nor hold-down stops a person, nor a failure of
 * that site in the past; a running plan, and a site that is not up and stable, do. The present primary is refused
 * unless its last switch failed or the names point elsewhere: then the switchover repairs it.
 */
export function judgeOwnSwitchover(
  input: PolicyInput,
  to: SiteId,
  despiteChecks = false,
): ({ readonly kind: "ok" } & Allowed) | Refused {
  const { group, state } = input;
  const refuse = (code: RefusalCode, remedy: PlanRemedy, message: string) =>
    ({ kind: "refused", code, remedy, message }) as const;
  if (!group.sites.some(({ site }) => site === to)) {
    return refuse(
      "unknown_site",
      "repair",
      `group ${group.id} has no site ${to}; it has ${names(group.sites.map(({ site }) => site))}`,
    );
  }
  const plan = runningPlan(state);
  if (plan !== null) return refuse("plan_running", "wait", `${describePlan(plan)}; wait until it has ended`);
  const owed = rollbackOwed(state);
  if (owed !== null)
    return refuse(
      "plan_running",
      "wait",
      `a rollback of ${group.id} to ${owed} is about to begin; wait until it has ended`,
    );
  const { ticket, routed } = state;
  const settled = !isLastPlanFailed(state) && (routed === null || routed.site === to);
  if (ticket.status === "held" && ticket.site === to && settled) {
    return refuse(
      "already_primary",
      "repair",
      `site ${to} is primary of ${group.id} already, epoch ${ticket.epoch}`,
    );
  }
  const ungated = ticket.site === to ? null : whyUngated(input);
  if (ungated !== null) return refuse("not_eligible", "repair", ungated);
  const why = whyNotUp(input, to, group.stabilityMs);
  if (why !== null) {
    const remedy = verdictOn(input, to).verdict === "up" ? "wait" : "repair";
    return refuse("not_eligible", remedy, `site ${to} ${why}; wait until it is up and stable`);
  }
  const unfit = whyUnfit(input, to);
  if (unfit !== null && !despiteChecks)
    return refuse(
      "not_eligible",
      "despite_checks",
      `site ${to} ${unfit}; repair that, or add --despite-checks if you take responsibility for its data`,
    );
  const unable = ticket.site === to ? null : whyUnable(input, to);
  if (unable !== null && !despiteChecks)
    return refuse(
      "not_eligible",
      "despite_checks",
      `site ${to} ${unable}; repair that, or add --despite-checks to try anyway`,
    );
  return { kind: "ok", from: takenFrom(ticket, to), evidence: allEvidence(input), despite: unfit ?? unable };
}

/** What a person's word on a proposal would do now: approve it as it stands, or why that is refused. */
export function judgeApproval(input: PolicyInput, to: SiteId | null): ReturnType<typeof judgeAnswer> {
  const { state } = input;
  const plan = runningPlan(state);
  if (plan !== null)
    return {
      kind: "refused",
      code: "plan_running",
      message: `${describePlan(plan)}; wait until it has ended`,
    };
  return judgeAnswer(input, to, wantedOf(input));
}

/** What policy wants, whether or not it may do it by itself. */
function wantedOf(input: PolicyInput): Wanted {
  if (input.partners === undefined) return decideAlone(input);
  const decision = decideTogether(input, decideAlone);
  if (decision.kind === "wait") return stay(input, decision.code, decision.message);
  if (decision.kind !== "move") return decision;
  const { plan, to, movers } = decision;
  const together = `${names(movers.map(({ group }) => group.id))} move together`;
  const reason = movers.length > 1 ? `${decision.reason}; ${together}` : decision.reason;
  const cause = membersOf(input).find(isPrimaryDown);
  const moveOf = (mover: PolicyInput) => {
    const move = switchTo(mover, plan, to, reason);
    return cause === undefined || cause === mover
      ? move
      : { ...move, evidence: [...allEvidence(cause), ...move.evidence] };
  };
  const others = movers
    .filter((one) => one !== input)
    .map((one) => ({ ...moveOf(one), group: one.group.id }));
  return { ...moveOf(input), ...(others.length === 0 ? {} : { others }) };
}

/** The same of a group that moves alone. */
function decideAlone(input: PolicyInput): Wanted {
  const wanted = decideFreely(input);
  if (wanted.kind === "stay") return wanted;
  const why = wanted.from === null ? null : whyUngated(input);
  if (why !== null) return stay(input, "agents_missing", why);
  const { site } = input.state.ticket;
  if (
    wanted.plan !== "failover" ||
    site === null ||
    site === wanted.to ||
    isHeardSince(input, wanted.to, site)
  )
    return wanted;
  const doubt = `site ${site} is down, and site ${wanted.to} has not answered a majority since that began; one cause may have hit both`;
  return stay(input, "failover_waits", doubt);
}

/** What has to be done before the ticket can be taken from a site that served before it had agents; null: nothing. */
function whyUngated({ group, state: { ticket } }: PolicyInput): string | null {
  if (!isUngated(group, ticket) || ticket.site === null) return null;
  const agents = names(ticket.ungated?.agents ?? []);
  return `site ${ticket.site} cannot be stopped from serving before all of its agents have run: start its agents (${agents}), or take them out of the configuration again (with \`fence: agent\`, if the site has no others)`;
}

function decideFreely(input: PolicyInput): Wanted {
  const { ticket } = input.state;
  if (isLastPlanFailed(input.state) || ticket.status === "revoked") return settle(input);
  if (ticket.site === null) return firstGrant(input);
  const verdict = verdictOn(input, ticket.site);
  if (verdict.verdict === "up") return primaryUp(input, ticket.site);
  if (verdict.verdict === "down") return primaryDown(input, ticket.site);
  return stay(
    input,
    "primary_unknown",
    `site ${ticket.site} is primary, and no majority agrees on whether it is up or down (${siteBecause(verdict)}); nothing moves until one does`,
  );
}

function firstGrant(input: PolicyInput): Wanted {
  if (isAllDown(input)) return allDown(input);
  const placement = placementOf(input);
  if (placement.kind !== "order") return unplaced(input, placement);
  const passed: string[] = [...placement.because];
  for (const [at, site] of placement.sites.entries()) {
    const why = whyNotCandidate(input, site, input.group.stabilityMs);
    const unable = whyUnable(input, site);
    const isAble = (other: SiteId): boolean =>
      (whyNotCandidate(input, other, 0) ?? whyUnable(input, other)) === null;
    if (why === null && unable !== null && placement.sites.slice(at + 1).some(isAble)) {
      passed.push(`site ${site} ${unable}`);
      continue;
    }
    if (why === null) {
      const reason = ["there was no primary yet", ...passed, `site ${site} is up and stable`].join("; ");
      return switchTo(input, "initial", site, reason);
    }
    const { verdict } = verdictOn(input, site);
    if (verdict !== "down" && whyExcluded(input, site) === null) {
      const waits = `there is no primary yet; waiting for site ${site}, which ${why}`;
      if (whyNotUp(input, site, input.group.stabilityMs) === null) {
        const remedy = `\`pointsman switchover ${input.group.id} --to ${site} --despite-checks\` makes it primary anyway`;
        return stay(input, "initial_unfit", `${waits}; ${remedy}`);
      }
      return stay(input, verdict === "up" ? "initial_waits" : "initial_unknown", waits);
    }
    passed.push(`site ${site} ${why}`);
  }
  return stay(
    input,
    "no_candidate",
    `there is no primary yet, and no site can take over: ${passed.join("; ")}`,
  );
}

/** Nobody has the ticket, and it is not clear who serves. */
function unplaced(input: PolicyInput, placement: Exclude<Placement, { readonly kind: "order" }>): Wanted {
  if (placement.kind === "waits")
    return stay(input, "initial_waits", `there is no primary yet; ${placement.message}`);
  const remedy = `${placement.kind === "unknown" ? "if that stays so, " : ""}see which site serves, and say so: \`pointsman switchover ${input.group.id} --to SITE\``;
  const code = placement.kind === "unknown" ? "initial_unknown" : "initial_unclear";
  return stay(input, code, `there is no primary yet; ${placement.message}; ${remedy}`);
}

function primaryUp(input: PolicyInput, primary: SiteId): Wanted {
  const why = whyDegraded(input, primary);
  if (why === null) return failBack(input, primary);
  const degraded = `site ${primary} is primary and degraded: ${why}`;
  const judged = otherSites(input, primary).map((site) => ({
    site,
    flaw:
      whyNoPlannedMove(input, site, input.group.stabilityMs) ?? whyNotHealthy(input, site, primary, "better"),
  }));
  const to = judged.find(({ flaw }) => flaw === null)?.site;
  const limits = limitsOf(input);
  if (to !== undefined && limits.length === 0)
    return switchTo(input, "switchover", to, `${degraded}; site ${to} is healthier`);
  const back = failBack(input, primary);
  if (back.kind === "switch") return back;
  const obstacles = to === undefined ? judged.map(({ site, flaw }) => `site ${site} ${flaw}`) : limits;
  return stay(input, "primary_degraded", [degraded, ...obstacles].join("; "));
}

function failBack(input: PolicyInput, primary: SiteId): Wanted {
  const { failback } = input.group;
  const better = betterSites(input, primary);
  if (failback.kind === "manual" || better.length === 0) {
    return stay(input, "primary_up", `site ${primary} is primary and up`);
  }
  const upForMs = Math.max(failback.afterMs, input.group.stabilityMs);
  const ready = better.find((site) => whyNoFailback(input, site, primary, upForMs) === null);
  const isAllowed = holdDownLeftMs(input) === 0 && budgetLeftMs(input) === 0;
  if (ready !== undefined && isAllowed && awaitedWindows(input).length === 0) {
    return switchTo(
      input,
      "failback",
      ready,
      `site ${ready} has a higher priority than ${primary}, and has been up for ${duration(upForMs)} or longer`,
    );
  }
  return stay(
    input,
    "failback_waits",
    `site ${primary} is primary and up; no failback yet: ${failbackObstacles(input, primary).join("; ")}`,
  );
}

function whyNoFailback(input: PolicyInput, site: SiteId, primary: SiteId, upForMs: number): string | null {
  return whyNoPlannedMove(input, site, upForMs) ?? whyNotHealthy(input, site, primary, "as good");
}

/**
 * Why policy begins no planned move to `site` now, as the end of a sentence that begins with its name; null: it may.
 * One that failed in its precheck blames no site, so without a pause it would be repeated without end.
 */
function whyNoPlannedMove(input: PolicyInput, site: SiteId, upForMs: number): string | null {
  const { group, state, nowMs } = input;
  const { plannedFault } = verdictOn(input, site);
  const pauseMs =
    state.plan?.kind === "rollback" ? (state.plan.endedAtMs ?? 0) + group.holdDownMs - nowMs : 0;
  return (
    whyNotCandidate(input, site, upForMs) ??
    (plannedFault === undefined ? null : `cannot be switched to (${plannedFault})`) ??
    (pauseMs > 0 ? `has to wait ${duration(pauseMs)} more, since the last switch was rolled back` : null)
  );
}

/** Why no failback from `primary` happens now, one line each. */
function failbackObstacles(input: PolicyInput, primary: SiteId): string[] {
  const { failback, stabilityMs } = input.group;
  const upForMs = failback.kind === "automatic" ? Math.max(failback.afterMs, stabilityMs) : 0;
  const lines = betterSites(input, primary).flatMap((site) => {
    const why = whyNoFailback(input, site, primary, upForMs);
    return why === null ? [] : [`site ${site} ${why}`];
  });
  lines.push(...limitsOf(input));
  const windows = awaitedWindows(input);
  if (windows.length > 0) lines.push(`it may begin only within ${windows.join(" or ")}`);
  return lines;
}

/** The hold-down and the budget, while they stop automatic switches; one line each. */
function limitsOf(input: PolicyInput): string[] {
  const leftMs = holdDownLeftMs(input);
  return [
    ...(leftMs > 0 ? [`the hold-down ends in ${duration(leftMs)}`] : []),
    ...(budgetLeftMs(input) > 0 ? [describeBudget(input)] : []),
  ];
}

/** The windows of which one has to open for a failback; none while it may begin. */
function awaitedWindows({ group: { failback }, openWindows = [] }: PolicyInput): readonly string[] {
  const windows = (failback.kind === "automatic" && failback.within) || [];
  return windows.some((one) => openWindows.includes(one)) ? [] : windows;
}

/** Why a spent budget lets no automatic switch through, and until when. */
function describeBudget(input: PolicyInput): string {
  const { switches = 0, withinMs = 0 } = input.group.budget ?? {};
  return `the limit of ${switches} automatic switches in ${duration(withinMs)} is reached: the next one is possible in ${duration(budgetLeftMs(input))}, or after \`pointsman resume ${input.group.id}\``;
}

function primaryDown(input: PolicyInput, primary: SiteId): Wanted {
  if (isAllDown(input)) return allDown(input);
  const down = `site ${primary} is primary and down (${siteBecause(verdictOn(input, primary))})`;
  const leftMs = holdDownLeftMs(input);
  if (leftMs > 0) {
    return stay(
      input,
      "hold_down",
      `${down}; the last switch was ${duration(input.group.holdDownMs - leftMs)} ago, and the hold-down ends in ${duration(leftMs)}`,
    );
  }
  if (budgetLeftMs(input) > 0) return stay(input, "budget_spent", `${down}; ${describeBudget(input)}`);
  const { site, passed } = firstCandidate(input, otherSites(input, primary));
  if (site === null)
    return stay(
      input,
      "no_candidate",
      `${down}, and no site can take over: ${passed.join("; ") || "there is no other"}`,
    );
  return switchTo(input, "failover", site, [down, ...passed, `site ${site} is up and stable`].join("; "));
}

/** The last plan failed for good and left the ticket where it was: go on with the best candidate. */
function settle(input: PolicyInput): Wanted {
  const { plan, ticket } = input.state;
  if (isAllDown(input)) return allDown(input);
  const failed = `the ${plan?.kind ?? "switch"} to ${plan?.to ?? "?"} (epoch ${plan?.epoch ?? input.state.lastEpoch}) failed`;
  const holder = ticket.status === "held" ? ticket.site : null;
  if (holder !== null && !input.state.failedSites.includes(holder)) {
    const verdict = verdictOn(input, holder);
    const held = `${failed}, and site ${holder} still holds the ticket`;
    if (verdict.verdict === "up") return switchTo(input, "failover", holder, `${held} and is up`);
    if (verdict.verdict === "unknown") {
      const why = `${held}; no majority agrees on whether it is up or down (${siteBecause(verdict)}), and nothing moves until one does`;
      return stay(input, "primary_unknown", why);
    }
  }
  const placement = ticket.site === null ? placementOf(input) : null;
  if (placement !== null && placement.kind !== "order") return unplaced(input, placement);
  // Whoever had the ticket last comes first, taken from it or not: it serves still, or its data are the newest.
  const order = placement?.sites ?? [
    ...(ticket.site === null ? [] : [ticket.site]),
    ...otherSites(input, ticket.site),
  ];
  const { site, passed } = firstCandidate(input, order);
  if (site === null)
    return stay(input, "no_candidate", `${failed}, and no site can take over: ${passed.join("; ")}`);
  const kind = ticket.site === null ? "initial" : "failover";
  return switchTo(input, kind, site, [failed, ...passed, `site ${site} is up and stable`].join("; "));
}

function allDown(input: PolicyInput): Wanted {
  const { group, verdicts } = input;
  const isReached = verdicts.some(({ targets }) => targets.some(({ verdict }) => verdict === "up"));
  const lacks = verdicts.map(({ site, targets }) => {
    const down = targets.filter(({ required, verdict }) => required && verdict === "down");
    return `${site} lacks ${names(down.map(({ target }) => target.split("/").at(-1) ?? target))}`;
  });
  const why = isReached
    ? `no site of ${group.id} has all that it needs, so nothing is moved: ${lacks.join("; ")}. Restore what one of them lacks`
    : `a majority of the witnesses sees every site of ${group.id} down; their own network is the more likely cause, so nothing is moved`;
  return stay(input, "all_down", why);
}

/** What a hold makes of a decision. */
function held(input: PolicyInput, wanted: Wanted): Wanted {
  const hold = `on hold (${input.state.holdReason ?? "no reason given"})`;
  if (wanted.kind === "switch") {
    return stay(
      input,
      "hold_blocks",
      `${hold}; without the hold: ${wanted.plan} to ${wanted.to}: ${wanted.reason}`,
    );
  }
  const { message, noteworthy } = wanted.standing;
  return stay(input, noteworthy ? "hold_blocks" : "hold", `${hold}; ${message}`);
}

/** The stays that are worth a note: something is wrong, and nothing is done about it. */
const NOTEWORTHY: ReadonlySet<PolicyCode> = new Set<PolicyCode>([
  "primary_unknown",
  "primary_degraded",
  "agents_missing",
  "all_down",
  "hold_down",
  "budget_spent",
  "no_candidate",
  "initial_unclear",
  "initial_unfit",
  "initial_unknown",
  "hold_blocks",
  "partner_blocks",
  "apart",
]);

function stay(input: PolicyInput, code: PolicyCode, message: string): Wanted {
  return {
    kind: "stay",
    standing: {
      action: "stay",
      code,
      message,
      // A leader judges at every tick, and hardly ever does anybody read why all is well.
      get evidence() {
        return allEvidence(input);
      },
      noteworthy: NOTEWORTHY.has(code),
    },
  };
}

function switchTo(
  input: PolicyInput,
  plan: PlanKind,
  to: SiteId,
  reason: string,
): Extract<Wanted, { kind: "switch" }> {
  return {
    kind: "switch",
    plan,
    from: takenFrom(input.state.ticket, to),
    to,
    reason,
    evidence: allEvidence(input),
  };
}

function planStanding(input: PolicyInput, plan: Plan): PolicyStatus {
  const awaited = awaitedBy(input.config, { state: input.state, plan }, input.partners ?? []);
  return {
    action: "plan",
    code: "plan_running" satisfies PolicyCode,
    message: `${describePlan(plan)}${awaited === null ? "" : `, when ${awaited}`}; begun ${duration(input.nowMs - plan.startedAtMs)} ago, because ${plan.reason}`,
    evidence: plan.evidence,
    noteworthy: false,
  };
}

/** How a step stands, after its name. */
const STEP_STATUS: { readonly [Status in StepRecord["status"]]: string } = {
  pending: "is next",
  begun: "is running",
  done: "is done",
  failed: "has failed",
  unknown: "ended with an unknown outcome",
  skipped: "was skipped",
};

function describePlan(plan: Plan): string {
  const step = currentStep(plan);
  const at =
    step === null
      ? "all steps are finished"
      : `step ${step.step} ${STEP_STATUS[step.status]}${step.attempt === 0 ? "" : `, attempt ${step.attempt}`}${step.by === null ? "" : `, by ${step.by}`}`;
  return `${plan.kind} of ${plan.group} to ${plan.to} (epoch ${plan.epoch}) is under way: ${at}`;
}

function allEvidence(input: PolicyInput): string[] {
  return input.group.sites.flatMap(({ site }) => siteEvidence(verdictOn(input, site), input.nowMs));
}

/** The sites that go before `primary` in the order of priority. */
function betterSites(input: PolicyInput, primary: SiteId): SiteId[] {
  const sites = input.group.sites.map(({ site }) => site);
  return sites.slice(0, Math.max(0, sites.indexOf(primary)));
}

/** All sites but `primary`: the least degraded first, and else in the order of priority. */
function otherSites(input: PolicyInput, primary: SiteId | null): SiteId[] {
  const others = input.group.sites.map(({ site }) => site).filter((site) => site !== primary);
  return leastDegradedFirst(input, others);
}
