/**
 * A group's readiness, from the replicated state alone, so that every witness gives the same answer. Only the warnings
 * and cautions about the failsafe, stalled disks, and an observed group's empty databases also use direct reports.
 *
 * Four questions: would the primary's failure be noticed, would the policy move the group, would it still if the
 * primary's whole site went dark, and could a surviving witness then carry out the steps?
 */

import type { SiteId, WitnessId } from "../../base/ids.js";
import { shortened } from "../../base/shortened.js";
import { isUnheard } from "../../health/health.js";
import { removedHolders } from "../../model/agents/agent-faults.js";
import { awaitedHolders } from "../../model/agents/failsafe.js";
import type { LiveStatus } from "../../model/agents/failsafe-status.js";
import { agentsAt, agentTarget, leaseTerms } from "../../model/agents/lease.js";
import { describeLeave, whyDatabaseHoldsUp } from "../../model/agents/leave.js";
import { type GroupConfig, majority, targetKey } from "../../model/config.js";
import { CONFIG_BROKEN, DATA_TARGET, REJOIN_WAITS, STANDBY_IMPOSTOR } from "../../model/database/data.js";
import { awaitedCopies } from "../../model/database/unbuilt-standby.js";
import { isLastPlanFailed, lookup, runningPlan, workingMode } from "../../model/group.js";
import { isUnderMaintenance } from "../../model/maintenance.js";
import { movesOf } from "../../model/move.js";
import type { TargetVerdict } from "../../model/observation.js";
import { primaryChecks } from "../../model/primary-checks.js";
import type { State } from "../../model/state.js";
import {
  ADDRESS_IS_SOURCE,
  currentFaults,
  type Fault,
  isCaution,
  isChecked,
  isDiskFault,
  isRouteFinding,
  isUnfenced,
  type Obstacle,
  PRIMARY_UNKNOWN,
  type Readiness,
  refusesClients,
  stopsFailover,
} from "../../model/status/readiness.js";
import { isOutOfReach, lacksMeans } from "../../model/step.js";
import { formerVoters } from "../../model/takeover.js";
import { TRIES_OF_ONE } from "../../model/turns.js";
import { attemptsOf } from "../../plan/plan.js";
import {
  asIfEnabled,
  ifPrimaryFailed,
  type PolicyInput,
  policyStatus,
  whenHoldEnds,
  whyFenceWaits,
  whyServingUnclear,
} from "../../policy/policy.js";
import { monitorReadiness, whyUndetectable } from "./detectability.js";
import { failsafeReadiness, withLoggedSilence } from "./failsafe-status.js";
import { expectedOutage } from "./outage.js";
import { refusalsOf } from "./refusals.js";

const NAMED_MAX = 5;
/** A rejoin that takes longer than this is reported as overdue. Unit: ms. */
const REJOIN_MS = 60_000;
/** Time for the witnesses to re-evaluate the databases after a move. Unit: ms. */
const REEVALUATION_MS = 3000;

/** An obstacle, and whether it clears by itself. */
interface Found extends Obstacle {
  readonly passes: boolean;
}

/** `input.verdicts` must be computed from `state.witnesses`. */
export function readinessOf(state: State, input: PolicyInput, liveStatus?: LiveStatus): Readiness {
  const { config, group, state: current } = input;
  if (current.leave !== undefined) {
    const { leave } = current;
    const data = lookup(liveStatus?.data ?? {}, group.id)?.sites.find(({ site }) => site === leave.site);
    const message = describeLeave(current, leave) + whyDatabaseHoldsUp(leave, data);
    const obstacles = [{ code: "hold", message, witnesses: [] }];
    return { state: "not_ready", to: null, needsApproval: false, outage: null, obstacles, warnings: [] };
  }
  if (group.mode === "observe") return whileObserving(state, input, liveStatus);
  const primary = current.ticket.status === "held" ? current.ticket.site : null;
  const isSettled = primary !== null && current.plan?.status !== "rolled_back" && !isLastPlanFailed(current);
  if (!isSettled || runningPlan(current) !== null) return unsettled(state, input, "no_primary");
  if (input.verdicts.some(({ site, verdict }) => site === primary && verdict === "down"))
    return unsettled(state, input, "primary_down");

  const outage = expectedOutage(config, group, current, primary);
  const noticedMs = Math.max(outage.serviceMs, outage.siteMs);
  const { to, next, obstacle, unseen } = ifPrimaryFailed(input, primary, noticedMs);
  const heard = config.witnesses.filter(({ id }) => lookup(state.witnesses, id)?.stale === false);
  const left = heard.filter(({ site }) => site !== primary).map(({ id }) => id);
  const able = left.length > 0 ? left : heard.map(({ id }) => id);
  const preflight = evaluatePreflights(state, input, to, able);
  const partners = input.partners ?? [];
  const failsafe = failsafeReadiness(state, input, liveStatus);
  const monitors = monitorReadiness(input, primary, to);
  const cautions = [
    ...preflight.warnings.filter(isCaution),
    ...failsafe.cautions,
    ...monitors.cautions,
    ...coldStandby(input, to),
  ];
  const undetectable = whyUndetectable(state, input, primary, left);
  // Restarted witnesses briefly have no opinion. The leader logs an unknown primary if it lasts (readiness-monitor.ts).
  const isBrief = undetectable?.code === PRIMARY_UNKNOWN && current.notReady !== PRIMARY_UNKNOWN;
  const [rejoin] =
    to !== null ? [] : [input, ...partners].flatMap((one) => expectedRejoin(one, preflight.warnings) ?? []);
  const asRejoin = rejoin === undefined ? {} : { message: rejoin, passes: true };
  const faults = agentFaultsOf(input);
  const isShown = obstacle === null || faults.some(({ message }) => obstacle.message.includes(message));
  const refusals = refusalsOf(state, input);
  const refusalsAt = (at: SiteId | null): Found[] =>
    refusals.filter(({ site }) => site === at).map((one) => ({ ...one, passes: false }));
  const found: Found[] = [
    ...faults.map((one) => ({ ...one, passes: false })),
    ...(undetectable === null ? [] : [{ ...undetectable, witnesses: [], passes: isBrief }]),
    // Only the first obstacle is sent to people, and a wrong route is likeliest while a lost site is still down.
    ...preflight.obstacles.filter(isFinding),
    // Otherwise a move to such a site would be followed by "ready again".
    ...refusalsAt(primary),
    ...(current.mode === "hold" ? [{ ...onHold(input), passes: false }] : []),
    ...(isShown ? [] : [{ ...obstacle, witnesses: [], ...asRejoin }]),
    ...(next === undefined ? [] : [changeOfStandby(to, next)]),
    ...preflight.obstacles.filter((one) => !isFinding(one)),
    ...partners.flatMap((partner) =>
      evaluatePreflights(state, partner, to, able).obstacles.map(({ isMisdirected: _, ...one }) => ({
        ...one,
        message: `it moves together with ${partner.group.id}: ${one.message}`,
      })),
    ),
    ...withoutSite(state, input, primary, unseen, left),
    ...withoutDisks(state, input, primary, left),
    ...monitors.obstacles.map((one) => ({ ...one, passes: false })),
    ...awaitedAgents(state, input),
    // Without a site to take over, silent standbys are reported already.
    ...(to === null ? [] : failsafe.obstacles.map((one) => ({ ...one, passes: false }))),
    // Last, because it may stand for long, and must not keep people from hearing of what stops the failover.
    ...refusalsAt(to),
    // At any site, since the primary becomes a standby.
    ...preflight.warnings.filter(isUnfenced).map((one) => ({ ...one, passes: false })),
  ];
  const stays = found.filter(({ passes }) => !passes);
  return {
    state: stays.length > 0 ? "not_ready" : found.length > 0 ? "pending" : "ready",
    to,
    needsApproval: [input, ...partners].some((one) => workingMode(one.group) === "approve"),
    outage: to === null ? null : outage,
    obstacles: [...stays, ...found.filter(({ passes }) => passes)].map(({ passes: _, ...one }) => one),
    warnings: [
      ...refusals.filter(({ site }) => site !== primary && site !== to),
      ...preflight.warnings.filter((one) => !isCaution(one) && !isUnfenced(one)),
      ...failsafe.warnings,
    ],
    ...(cautions.length === 0 ? {} : { cautions }),
  };
}

/**
 * Lists what would prevent a failover once the group is enabled. The state is always `pending`, so it raises no alarm.
 * Only the agents have preflight results, because the witnesses' checks write test records and run rehearsals.
 */
function whileObserving(state: State, input: PolicyInput, liveStatus?: LiveStatus): Readiness {
  const enabled = asIfEnabled(input);
  const { to, outage, obstacles, warnings, cautions = [] } = readinessOf(state, enabled);
  const changes = cautions.filter(({ code }) => code === ADDRESS_IS_SOURCE);
  const site = enabled.state.ticket.site ?? "";
  const own = `the group only observes: \`pointsman enable ${input.group.id}\``;
  const unclear = whyServingUnclear(input);
  const [missing] = to === null ? [] : [input, ...(input.partners ?? [])].flatMap(missingAgents);
  const serving = input.state.observed?.site ?? null;
  const data = lookup(liveStatus?.data ?? {}, input.group.id);
  const copies =
    serving === null ? [] : awaitedCopies(data, serving, leaseTerms(input.config.timings).leaseMs);
  const omitted = ["unchecked", "plan_running", ...(copies.length === 0 ? [] : ["no_candidate"])];
  return {
    state: "pending",
    to,
    needsApproval: false,
    outage: missing === undefined ? outage : null,
    obstacles: [
      { code: "observing", message: own, witnesses: [] },
      ...(missing === undefined ? [] : [missing]),
      ...(unclear === null ? [] : [{ code: "initial_unclear", message: unclear, witnesses: [], site }]),
      ...copies,
      ...obstacles.filter(({ code }) => !omitted.includes(code)),
      ...warnings.filter(refusesClients),
    ],
    warnings: [],
    ...(changes.length > 0 && { cautions: changes }),
  };
}

/** The verdicts of an observed group overlook agents that do not run, but `pointsman enable` insists on them. */
function missingAgents({ verdicts }: PolicyInput): Obstacle[] {
  return verdicts.flatMap(({ site, targets }) =>
    targets.some((one) => one.target.includes(`/${agentTarget("")}`) && isUnheard(one))
      ? {
          code: "agents_missing",
          message: `cannot fail over until every agent of site ${site} runs`,
          witnesses: [],
        }
      : [],
  );
}

/** The readiness of a group whose primary is missing or down: it reports the group's current activity instead. */
function unsettled(state: State, input: PolicyInput, code: "no_primary" | "primary_down"): Readiness {
  const { action, code: why, message, noteworthy } = policyStatus(input);
  const plan = runningPlan(input.state);
  const obstacle =
    action === "stay"
      ? { code, message }
      : {
          code: "plan_running",
          message: plan === null ? "a switch is about to begin" : `a switch to ${plan.to} is under way`,
        };
  const faults = agentFaultsOf(input);
  // The hold's own reason may name no remedy.
  const hold = action === "stay" && input.state.mode === "hold" ? [onHold(input)] : [];
  return {
    state: action === "stay" && (noteworthy || why === "hold" || faults.length > 0) ? "not_ready" : "pending",
    to: null,
    needsApproval: false,
    outage: null,
    obstacles: [...faults, { ...obstacle, witnesses: [] }, ...hold],
    warnings: refusalsOf(state, input),
  };
}

function coldStandby({ group, state }: PolicyInput, to: SiteId | null): Obstacle[] {
  if (to === null || primaryChecks(group, to).length === 0) return [];
  const hasStarted = movesOf(state).some(
    (move) => move.to === to && move.status === "done" && move.from !== null,
  );
  if (hasStarted && !state.failedServices?.includes(to)) return [];
  const past = state.failedServices?.includes(to) ? ", where it failed last time" : "";
  const message = `no check can show that the service would start at ${to}${past}: try it with \`pointsman drill ${group.id}\``;
  return [{ code: "cold_standby", message, witnesses: [] }];
}

/** Whether the fault makes the group not ready although it stops no step, so that people hear of it. */
function isFinding(fault: Pick<Fault, "code">): boolean {
  return isRouteFinding(fault) || fault.code === "agent_refused";
}

function lasting(code: string, message: string): Found {
  return { code, message, witnesses: [], passes: false };
}

function onHold(input: PolicyInput): Obstacle {
  const ends = whenHoldEnds(input);
  const end = ends === null ? `\`pointsman resume ${input.group.id}\`` : `the hold ends ${ends}`;
  return { code: "hold", message: `the group is on hold: ${end}`, witnesses: [] };
}

/** The group would move, but the destination depends on when the failure is noticed. */
function changeOfStandby(to: SiteId | null, next: SiteId): Found {
  const message = `site ${to} or ${next} would take over: ${next} is preferred, and about to become stable`;
  return { code: "standby_changes", message, witnesses: [], passes: true };
}

/** The obstacles to a failover if the witnesses at the primary's site failed with it. `left`: the survivors. */
function withoutSite(
  state: State,
  { config, group }: PolicyInput,
  primary: SiteId,
  unseen: TargetVerdict | undefined,
  left: readonly WitnessId[],
): Found[] {
  const needed = majority(config);
  const ifSiteFailed = `if all of site ${primary} failed`;
  if (left.length < needed) {
    const silent = config.witnesses.filter(({ id, site }) => site !== primary && !left.includes(id));
    const awaited = formerVoters(state).map(({ witness }) => witness);
    if (awaited.length > 0)
      return [
        lasting(
          "no_majority",
          `${ifSiteFailed}, no majority would be left: the cluster is waiting for ${awaited.join(", ")} to rejoin`,
        ),
      ];
    const remedy =
      left.length + silent.length >= needed
        ? `bring back ${silent.map(({ id }) => id).join(", ")}`
        : group.failsafe === "always"
          ? "move a witness from there to the standby site"
          : "add a witness at another place";
    const count = `${left.length} of ${config.witnesses.length} witnesses would be left, and ${needed} are needed`;
    return [lasting("no_majority", `${ifSiteFailed}, ${count}: ${remedy}`)];
  }
  // The policy prefers a standby that the surviving witnesses see, so if they do not see this one, none is better.
  if (unseen === undefined) return [];
  const blind = left.filter((id) => !unseen.up.includes(id)).join(", ");
  return [
    lasting(
      "standby_unseen",
      `${ifSiteFailed}, no majority would see ${unseen.target} up: it is not seen up by ${blind}`,
    ),
  ];
}

/** The obstacles from faulty disks: the surviving witnesses must be able to write the failover to their logs. */
function withoutDisks(
  state: State,
  { config, group, heard = [] }: PolicyInput,
  primary: SiteId,
  left: readonly WitnessId[],
): Found[] {
  const recent = heard.filter(({ ageMs }) => ageMs < config.timings.viewTimeoutMs);
  const faults = left.flatMap(
    (id) =>
      recent.find(({ witness }) => witness === id)?.diskFault ??
      lookup(lookup(state.witnesses, id)?.preflights ?? {}, group.id)?.faults.find(isDiskFault)?.message ??
      [],
  );
  const [writers, needed] = [left.length - faults.length, majority(config)];
  if (left.length < needed || writers >= needed) return [];
  const count = `${writers} of ${config.witnesses.length} witnesses could write the failover to disk, and ${needed} are needed`;
  return [lasting("no_majority", `if all of site ${primary} failed, ${count}: ${faults.join("; ")}`)];
}

/** `able`: the witnesses that might lead the switch. One of them is enough, because a leader that fails hands over. */
function evaluatePreflights(
  state: State,
  { config, group, state: current }: PolicyInput,
  to: SiteId | null,
  able: readonly WitnessId[],
): { readonly obstacles: readonly Found[]; readonly warnings: readonly Obstacle[] } {
  const reports = config.witnesses.flatMap(({ id }) => {
    const record = lookup(state.witnesses, id);
    if (record === undefined || record.stale) return [];
    const preflight = lookup(record.preflights ?? {}, group.id);
    return [{ id, isChecked: isChecked(preflight, current), faults: currentFaults(preflight, current) }];
  });
  const stops = (fault: Fault): boolean => stopsFailover(group, fault) && (fault.site ?? to) === to;
  const mayLead = reports.filter(({ id }) => able.includes(id));
  const unhindered = mayLead.filter(
    ({ faults }) => !faults.some((one) => one.stops === "this_witness" && stops(one)),
  );
  const stopping = reports.map(({ faults }) => faults.filter(stops));
  const obstacles = new Map<string, Obstacle>();
  const warnings = new Map<string, Obstacle>();
  for (const { id, faults } of reports)
    for (const fault of faults) {
      if (refusesClients(fault)) continue;
      const { code, message, isMisdirected } = fault;
      const isForAll = fault.stops === "any_witness" || unhindered.length === 0;
      const isObstacle = stops(fault) && (isForAll || usesUpAttempts(group, fault, stopping));
      // A broken file is not listed first, as findings are: it must not hide a later loss of the standby.
      const into = isObstacle || isFinding(fault) || code === CONFIG_BROKEN ? obstacles : warnings;
      const known = into.get(message) ?? { code, message, witnesses: [] };
      into.set(message, {
        ...known,
        witnesses: [...known.witnesses, id],
        ...(isMisdirected && { isMisdirected }),
      });
    }
  const found = [...obstacles.values()].map((one) => ({ ...one, passes: false }));
  if (found.length === 0 && !unhindered.some((one) => one.isChecked)) {
    const message = "the first preflight check has not ended";
    found.push({ code: "unchecked", message, witnesses: [], passes: true });
  }
  return { obstacles: found, warnings: [...warnings.values()] };
}

/**
 * Whether the step would have no attempt left if the witnesses that fail at it led first. `stopping`: the faults of
 * each witness. A witness that lacks a key or a program hands over at once, and costs the step no attempt.
 */
function usesUpAttempts(group: GroupConfig, fault: Fault, stopping: readonly (readonly Fault[])[]): boolean {
  const costsAttempts = (one: Fault): boolean =>
    one.stops === "this_witness" && one.step === fault.step && !lacksMeans(one) && !isDiskFault(one);
  if (!costsAttempts(fault)) return false;
  const failing = stopping.filter((faults) => faults.some(costsAttempts)).length;
  // A second witness always retries a server that the first could not reach.
  if (failing === 1 && isOutOfReach(fault)) return false;
  return failing * TRIES_OF_ONE >= attemptsOf(group, fault.step);
}

/** Describes the rejoin that follows every move, unless it is overdue or the hosts' `faults` show it is stuck. */
function expectedRejoin(input: PolicyInput, faults: readonly Obstacle[]): string | null {
  const { group, state, verdicts, nowMs } = input;
  const endedAtMs = state.plan?.endedAtMs ?? null;
  if (group.data === undefined || endedAtMs === null || nowMs - endedAtMs > REJOIN_MS) return null;
  if (faults.some(({ code }) => code === REJOIN_WAITS || code === STANDBY_IMPOSTOR)) return null;
  const rejoining = verdicts.find(({ site, targets }) => {
    if (site === state.ticket.site || state.failedSites.includes(site) || isUnderMaintenance(input, site))
      return false;
    const named = (name: string) => targets.find(({ target }) => target === targetKey(group.id, site, name));
    const data = named(DATA_TARGET);
    const hasAgents = agentsAt(group, site).every((agent) => named(agentTarget(agent))?.verdict === "up");
    return hasAgents && data?.verdict !== "up" && (data?.sinceMs ?? 0) <= endedAtMs + REEVALUATION_MS;
  });
  return rejoining === undefined ? null : `the database at ${rejoining.site} has yet to rejoin and catch up`;
}

/** The logged agent faults of the group and its partners. They are obstacles whatever the group is doing. */
function agentFaultsOf(input: PolicyInput): readonly Obstacle[] {
  const faults = [input, ...(input.partners ?? [])].flatMap(({ state }) => state.agentFaults ?? []);
  const byMessage = new Map(faults.map(({ code, message }) => [message, { code, message, witnesses: [] }]));
  return [...byMessage.values()];
}

/** The agents of the primary that a fence would wait for. `passes`: the leader retires them by itself. */
function awaitedAgents(cluster: State, logged: PolicyInput): readonly (Obstacle & { passes: boolean })[] {
  const { partners = [], ...own } = withLoggedSilence(cluster, logged);
  return [own, ...partners].flatMap((input): (Obstacle & { passes: boolean })[] => {
    const { group, state, isSilent = () => false } = input;
    const removed = removedHolders(group, state);
    const awaited = awaitedHolders(state, isSilent);
    const why = awaited.length === 0 ? null : whyFenceWaits(input);
    if (why !== null) {
      const code = awaited.some((agent) => removed.includes(agent)) ? "agent_removed" : "promise_unheard";
      return [{ code, message: why, witnesses: [], passes: false }];
    }
    if (removed.length === 0) return [];
    const message = `the last lease of ${shortened(removed, NAMED_MAX)}, which ${group.id} no longer lists, has yet to expire`;
    return [{ code: "agent_removed", message, witnesses: [], passes: true }];
  });
}
