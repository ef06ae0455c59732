/**
 * A group's reported readiness is true. A failover does not fail after "ready" unless something has gone wrong since,
 * and every reported obstacle is real.
 *
 * Obstacles are verified against the simulated world, by an independent implementation of the rules.
 */
import { evaluateGroup } from "../../src/core/health/health.js";
import { agentsAt } from "../../src/core/model/agents/lease.js";
import {
  type ClusterConfig,
  findGroup,
  type GroupConfig,
  type GroupSite,
  type TargetConfig,
} from "../../src/core/model/config.js";
import type { State } from "../../src/core/model/state.js";
import type { Readiness } from "../../src/core/model/status/readiness.js";
import { policyInputOf } from "../../src/core/witness/policy-input.js";
import { readinessOf } from "../../src/core/witness/status/readiness.js";
import { FIRST_GROUPS } from "../document.js";
import type { FaultPlayer } from "../fault-player.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import { preflightFaults } from "../world/preflight.js";
import { PREFLIGHT_EVERY_MS, type World } from "../world.js";

export const READY_IS_TRUE = "S4 ReadyIsTrue";
export const OBSTACLES_HOLD = "S7 ObstaclesHold";
/** By then every witness has checked and confirmed, a lost one counts as stale, and the log has it. Unit: ms. */
export const NOTICED_MS = 2 * PREFLIGHT_EVERY_MS + 2000;

/** The obstacles that the rounds can bring about. */
const KNOWN = [
  "primary_unknown",
  "primary_unseen",
  "hold",
  "no_candidate",
  "no_majority",
  "standby_unseen",
  "no_interface",
  "not_listening",
  "port_unfenced",
  "foreign_change",
  "route_mismatch",
  "dns_badsig",
  "dns_refused",
  "dns_unreachable",
  "hook_missing",
  "hook_failed",
];

/** Compares each failed failover with the last readiness that status would have shown before the primary went down. */
export function watchReadiness(world: World, play: FaultPlayer): void {
  const said = new Map<
    string,
    { readonly readiness: Readiness; readonly atMs: number; readonly epoch: number }
  >();
  let before: State | null = null;
  const compare = (former: State, state: State, id: string): void => {
    const [was, current] = [former.groups[id], state.groups[id]];
    const group = former.config === null ? undefined : findGroup(former.config, id);
    if (former.config === null || group === undefined || was === undefined) return;
    const last = said.get(id);
    const { plan } = current ?? {};
    if (plan?.kind === "failover" && plan.status === "failed" && last?.epoch === plan.epoch - 1) {
      said.delete(id);
      const isNewFault =
        !play.isCalmSince(last.atMs - NOTICED_MS) ||
        // If a partner failed, the partner is checked instead.
        /\[(target_\w+|aborted)\]|^it moves together/.test(plan.endReason ?? "");
      if (
        last.readiness.state === "ready" &&
        last.readiness.to === plan.to &&
        plan.aborted === null &&
        !isNewFault
      )
        throw new Violation(
          READY_IS_TRUE,
          `${id} was ready, nothing has gone wrong since, and ${plan.endReason}`,
        );
    }
    // The previous state determines what was reported until now.
    if (was.plan?.status !== "done" || !play.isCalmSince(world.agenda.nowMs - NOTICED_MS)) return;
    const verdicts = evaluateGroup(former.config, group, former.witnesses, was);
    if (verdicts.some(({ site, verdict }) => site === was.ticket.site && verdict === "down")) return;
    const input = policyInputOf(former, id, { nowMs: state.clusterTimeMs });
    if (input === null) return;
    said.set(id, { readiness: readinessOf(former, input), atMs: world.agenda.nowMs, epoch: was.lastEpoch });
  };
  world.watch({
    onState: ({ witness }) => {
      const state = witness?.state;
      if (state === undefined || state.appliedIndex <= (before?.appliedIndex ?? 0)) return;
      if (before !== null) for (const id of FIRST_GROUPS) compare(before, state, id);
      before = state;
    },
  });
}

/** A group with a primary that is up, in a world in which nothing has changed for `NOTICED_MS`. */
export interface Steady {
  readonly world: World;
  readonly hosts: Hosts;
  readonly state: State;
  readonly config: ClusterConfig;
  readonly group: GroupConfig;
}

/** Throws unless each obstacle is real, each fault in the world is reported, and the log has recorded it. */
export function checkSaid(steady: Steady, readiness: Readiness): void {
  const { world, hosts, state, group } = steady;
  const wrong = (what: string): Violation =>
    new Violation(OBSTACLES_HOLD, `${group.id}: ${what}: ${JSON.stringify(readiness)}`);
  for (const obstacle of readiness.obstacles)
    if (!holds(steady, readiness, obstacle.code)) throw wrong(`${obstacle.code} does not hold`);
  const missed =
    readiness.state === "not_ready" ? undefined : KNOWN.find((code) => holds(steady, readiness, code));
  if (missed !== undefined)
    throw new Violation(READY_IS_TRUE, `${group.id} is ${readiness.state}, and ${missed} holds`);
  const isProbed = ({ site }: GroupSite, { atPrimary }: TargetConfig): boolean =>
    !atPrimary || site === state.groups[group.id]?.ticket.site;
  const named = [...readiness.obstacles, ...readiness.warnings];
  for (const id of running(steady)) {
    const expected = [
      ...faultsAt(steady, id).map(({ code }) => code),
      ...(hosts.all.some(({ isUnable }) => isUnable) ? ["no_interface"] : []),
      ...(hosts.all.some(({ isRefusing }) => isRefusing) ? ["not_listening"] : []),
      ...(hosts.all.some(({ isUnfenced }) => isUnfenced) ? ["port_unfenced"] : []),
      ...(group.sites.some((at) =>
        at.targets.some((one) => isProbed(at, one) && !givesVerdict(steady, at, one, id)),
      )
        ? ["no_verdict"]
        : []),
    ];
    const told = named.filter(({ witnesses }) => witnesses.includes(id)).map(({ code }) => code);
    const lost = expected.find((code) => !told.includes(code));
    if (lost !== undefined) throw wrong(`${lost} at ${id} is not reported`);
    const gone = told.find((code) => !expected.includes(code));
    if (gone !== undefined) throw wrong(`${gone} is reported for ${id}, which has no such fault`);
  }
  const down = world.processes.find(
    ({ id, witness }) => witness === null && named.some(({ witnesses }) => witnesses.includes(id)),
  );
  if (down !== undefined) throw wrong(`what ${down.id} found still counts, although it is down`);
  const noted = state.groups[group.id]?.notReady;
  if (noted !== readiness.obstacles[0]?.code) throw wrong(`the log has ${noted ?? "ready"}`);
}

function running({ world }: Steady) {
  return world.processes.flatMap(({ id, witness }) => (witness === null ? [] : [id]));
}

function faultsAt({ world, state, group }: Steady, witness: string) {
  const current = state.groups[group.id];
  const disk = { step: "precheck", stops: "this_witness", code: "disk_fault" };
  return [
    ...(canWrite(world, witness) ? [] : [disk]),
    ...(current === undefined ? [] : preflightFaults(world, witness, { group, epoch: current.lastEpoch })),
  ];
}

function canWrite(world: World, witness: string): boolean {
  const { stuck, isDiskFull, isOnReserve } = world.process(witness);
  return stuck === null && !isDiskFull && !isOnReserve;
}

function answerOf({ world, group }: Steady, { site }: GroupSite, { id }: TargetConfig, witness: string) {
  return world.outside.steadyAnswer(`${group.id}/${site}/${id}`, witness);
}

/** Whether the witness would see the target down if it failed. */
function givesVerdict(steady: Steady, at: GroupSite, target: TargetConfig, witness: string): boolean {
  return answerOf(steady, at, target, witness) === null;
}

function seesUp(steady: Steady, at: GroupSite, target: TargetConfig, witness: string): boolean {
  const answer = answerOf(steady, at, target, witness);
  if (answer !== null) return answer === "blind";
  return steady.world.outside.isUp(`${steady.group.id}/${at.site}/${target.id}`, witness);
}

function holds(steady: Steady, { to }: Readiness, code: string): boolean {
  const { world, hosts, state, config, group } = steady;
  const current = state.groups[group.id];
  const primary = current?.ticket.site;
  const alive = running(steady);
  const left = alive.filter((id) => config.witnesses.find((one) => one.id === id)?.site !== primary);
  const isMajority = (ids: readonly string[]): boolean => ids.length * 2 > config.witnesses.length;
  const candidatesFor = (ids: readonly string[]) =>
    group.sites.filter(
      (at) =>
        at.site !== primary &&
        current?.failedSites.includes(at.site) !== true &&
        at.targets
          .filter(({ required, forPromotion }) => required || forPromotion === true)
          .every((target) => isMajority(ids.filter((witness) => seesUp(steady, at, target, witness)))),
    );
  /** For each required check of the primary: whether the test holds at a majority among `ids`. */
  const atPrimary = (ids: readonly string[], test: typeof seesUp): boolean[] =>
    group.sites.flatMap((at) =>
      at.targets
        .filter(({ required, atPrimary }) => (required || atPrimary) && at.site === primary)
        .map((target) => isMajority(ids.filter((witness) => test(steady, at, target, witness)))),
    );
  const isUnable = ({ site }: GroupSite): boolean =>
    agentsAt(group, site).some((agent) => hosts.host(agent).isUnable);
  switch (code) {
    case "primary_unknown":
      return atPrimary(alive, seesUp).includes(false);
    case "primary_unseen":
      return (
        atPrimary(alive, givesVerdict).includes(false) ||
        (group.fence.kind !== "agent" && !atPrimary(left, givesVerdict).includes(true))
      );
    case "hold":
      return current?.mode === "hold";
    case "budget_spent":
      return (current?.automaticAtMs?.length ?? 0) >= (group.budget?.switches ?? Number.POSITIVE_INFINITY);
    case "no_candidate":
      return candidatesFor(alive).length === 0;
    case "no_majority":
      return !isMajority(left.filter((id) => canWrite(world, id)));
    case "standby_unseen":
      return candidatesFor(left).every(isUnable);
    case "no_interface": {
      const unable = candidatesFor(alive).filter(isUnable);
      return unable.length === candidatesFor(alive).length && unable.some(({ site }) => site === to);
    }
    case "not_listening":
      return hosts.all.some(({ site, isRefusing }) => isRefusing && (site === to || site === primary));
    case "port_unfenced":
      return hosts.all.some(({ isUnfenced }) => isUnfenced);
    case "route_mismatch":
      return world.outside.misread.has(group.id);
    case "foreign_change":
      return world.outside.edited.has(group.id);
    default: {
      const faulty = alive.filter((id) => faultsAt(steady, id).some((fault) => fault.code === code));
      // Each witness that cannot reach the server takes two attempts.
      if (code === "dns_unreachable" && 2 * faulty.length >= group.retry.limit) return true;
      // Otherwise a fault at one witness stops the failover only if no remaining witness could lead it.
      return (
        faulty.length > 0 &&
        left.every((id) =>
          faultsAt(steady, id).some(({ step, stops }) => step !== "drain" && stops === "this_witness"),
        )
      );
    }
  }
}
