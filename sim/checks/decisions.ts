/**
 * Checks each decision when it is written (S5, S7), against what its leader had applied at that moment, with no grace
 * period. A leader may know less than the witnesses' records say, but never more. reasons.ts checks the resulting
 * record.
 */
import { siteId } from "../../src/core/base/ids.js";
import { agentsAt, agentTarget, needsOneAgent } from "../../src/core/model/agents/lease.js";
import type { GroupConfig } from "../../src/core/model/config.js";
import { DATA_TARGET } from "../../src/core/model/database/data.js";
import type { Command, Envelope } from "../../src/core/model/log/command.js";
import { decodeEnvelopes } from "../../src/core/model/log/command-codec.js";
import { movesOf } from "../../src/core/model/move.js";
import type { GroupState, State } from "../../src/core/model/state.js";
import { setOf } from "../../src/core/model/together.js";
import { Violation } from "../violation.js";
import { leads, type Process, type World } from "../world.js";

type Decide = Extract<Command, { kind: "decide" }>;

export function watchDecisions(world: World): void {
  /** A slow disk causes entries to be written again; each is checked once. */
  const checked = new Set<string>();
  world.watch({
    onEffect: (process, effect) => {
      if (effect.kind !== "persist" || !leads(process)) return;
      for (const { type, data, term, index } of effect.entries) {
        if (type !== "EntryNormal" || data.length === 0 || checked.has(`${term} ${index}`)) continue;
        checked.add(`${term} ${index}`);
        const envelopes = decodeEnvelopes(data);
        if ("error" in envelopes) continue;
        for (const envelope of envelopes)
          if (envelope.leader === process.id) checkDecision(process, envelope);
      }
    },
  });
}

function checkDecision(process: Process, envelope: Envelope): void {
  const { command, atMs } = envelope;
  if (command.kind === "decide_together")
    for (const one of command.decisions) checkDecision(process, { ...envelope, command: one });
  // In one step it may have decided, and then applied more.
  const states = [process.seen, process.witness?.state].filter((state) => state != null);
  if (
    command.kind === "abort" &&
    states.every((state) => hasLeftDownSite(state, command.group) && !mayRetryForever(state))
  )
    throw new Violation(
      "S6 WayBack",
      `${process.id} sends ${command.group} back to a site that is still down`,
    );
  if (command.kind !== "decide" || command.plan === "rollback") return;
  const objections = states.map((state) => objection(state, command, atMs));
  if (objections.includes(null)) return;
  throw new Violation(
    "S5 DecidedOnRecord",
    `${process.id} decides a ${command.plan} of ${command.group} to ${command.to}: ${objections.at(-1)}`,
  );
}

/** An abort is the only way to end such a step, so it must stay possible. */
function mayRetryForever({ config }: State): boolean {
  const steps = config?.groups.flatMap((group) => Object.values(group.steps ?? {})) ?? [];
  return steps.some(({ onFailure }) => onFailure === "retry");
}

/** Whether a switchover has given the ticket to the new site, while the old one was and is on record as down. */
function hasLeftDownSite(state: State, id: string): boolean {
  const group = state.config?.groups.find((one) => one.id === id);
  const { plan, ticket } = state.groups[id] ?? {};
  if (group === undefined || plan?.leavesDownSite !== true || plan.from === null) return false;
  return (
    ticket?.epoch === plan.epoch &&
    ticket.site === plan.to &&
    sinceMs(state, group, plan.from, "down") !== null
  );
}

/** The reason why the decision is not allowed at cluster time `atMs`, or null. */
function objection(state: State, command: Decide, atMs: number): string | null {
  const { plan, to, evidence } = command;
  const group = state.config?.groups.find(({ id }) => id === command.group);
  const was = state.groups[command.group];
  if (group === undefined || was === undefined) return "there is no such group";
  const from = was.ticket.status === "held" ? was.ticket.site : null;
  // The site with the ticket is serving, so a failed plan there is repeated as soon as the site is up.
  const upForMs = (to === from && plan !== "switchover") || command.isForShutdown ? 0 : group.stabilityMs;
  if (atMs - (sinceMs(state, group, to, "up") ?? atMs + 1) < upForMs)
    return `${to} is not on record as up for ${upForMs} ms`;
  const checks = group.sites
    .find(({ site }) => site === to)
    ?.targets.filter((one) => one.forPromotion === true);
  if (
    to !== was.ticket.site &&
    checks?.some(({ id }) => targetSinceMs(state, `${group.id}/${to}/${id}`, "up") === Infinity)
  )
    return `${to} is not on record as passing its checks for promotion`;
  if (command.isForShutdown && was.mode !== "automatic") return `its mode is ${was.mode}`;
  const isPlanned =
    plan === "failback" || (plan === "switchover" && command.by === "policy" && !command.isForShutdown);
  if (isPlanned && from !== null && state.config !== null && setOf(state.config, group.id).length === 0) {
    const gain = lostWeight(state, group, from, "down", atMs) - lostWeight(state, group, to, "up", atMs);
    if (gain < (plan === "failback" ? 0 : 1)) return `${to} is not on record as healthier than ${from}`;
  }
  if (command.leavesDownSite === true) {
    const moved = [group, ...(state.config === null ? [] : setOf(state.config, group.id))];
    const left = moved.map(({ id }) => command.from ?? state.groups[id]?.routed?.site ?? "");
    if (!moved.some((one) => left.some((site) => sinceMs(state, one, site, "down") !== null)))
      return `${left[0]} is not on record as down`;
  }
  const needsDrain = plan === "switchover" && group.drain !== null && command.from !== null;
  if (needsDrain && command.leavesDownSite !== true && !command.steps.includes("drain"))
    return `${command.from} is left without a drain, although it is not down`;
  if (plan === "switchover" || from === null) return null;
  // Groups that move together share their reasons.
  const set = [group, ...(state.config === null ? [] : setOf(state.config, group.id))];
  const states = set.flatMap(({ id }) => state.groups[id] ?? []);
  const isDown = set.some((one) => sinceMs(state, one, from, "down") !== null);
  if (states.some((one) => one.plan?.status === "failed")) {
    const joins =
      was.plan?.status === "failed" &&
      states.some(({ ticket }) => ticket.status === "held" && ticket.site === to);
    const isLeft = to !== from && !joins && !states.some(({ failedSites }) => failedSites.includes(from));
    // A site that never became the source has acknowledged nothing, so its unfit database is reason enough.
    const isUnfit =
      (was.source?.site ?? from) !== from &&
      targetSinceMs(state, `${group.id}/${from}/${DATA_TARGET}`, "down") < Infinity;
    return isLeft && !isDown && !isUnfit ? `${from} has the ticket and is not on record as down` : null;
  }
  if (plan === "failover") {
    if (!isDown) return `${from} is not on record as down`;
    if (!evidence.some((line) => line.includes("sees it down"))) return "it names no evidence";
  }
  const isHeldDown = atMs - (was.lastSwitchAtMs ?? Number.NEGATIVE_INFINITY) < group.holdDownMs;
  return isHeldDown && waitsForHoldDown(was, plan) ? "the hold-down has not expired" : null;
}

/** A failover waits only after another failover, which may have been forced. */
export function waitsForHoldDown(was: GroupState, kind: string): boolean {
  const last = [was.plan, ...movesOf(was).toReversed()].find(
    (one) => one?.status === "done" && one.from !== null,
  );
  return (
    kind !== "failover" ||
    last?.kind === "failover" ||
    (last === was.plan && was.plan?.leavesDownSite === true)
  );
}

/** The weights of the site's targets that have been down for the group's stability, or have not been up for it. */
function lostWeight(state: State, group: GroupConfig, site: string, by: "up" | "down", atMs: number): number {
  const targets = group.sites.find((each) => each.site === site)?.targets ?? [];
  const lost = targets.filter(({ id }) => {
    const hasLasted = atMs - targetSinceMs(state, `${group.id}/${site}/${id}`, by) >= group.stabilityMs;
    return hasLasted === (by === "down");
  });
  return lost.reduce((sum, { weight = 0 }) => sum + weight, 0);
}

/** Since when a majority has recorded the site as up (all requirements) or down (any of them); null if it has not. */
function sinceMs(state: State, group: GroupConfig, site: string, opinion: "up" | "down"): number | null {
  const targets = group.sites.find((each) => each.site === site)?.targets ?? [];
  const current = state.groups[group.id];
  // At the site with the ticket, a check that has never passed is ignored.
  const excused: readonly string[] =
    opinion === "up" && current?.ticket.site === site ? (current.newChecks ?? []) : [];
  const names = targets
    .filter(
      ({ required, atPrimary }) =>
        required || (atPrimary && opinion === "down" && current?.ticket.site === site),
    )
    .filter(({ id }) => !excused.includes(`${group.id}/${site}/${id}`))
    .map(({ id }) => id);
  const timeOf = (name: string): number => targetSinceMs(state, `${group.id}/${site}/${name}`, opinion);
  const agents = agentsAt(group, siteId(site)).map(agentTarget).map(timeOf);
  const best = opinion === "up" ? Math.min(...agents) : Math.max(...agents);
  const times = [
    ...names.map(timeOf),
    ...(needsOneAgent(group, siteId(site)) && agents.length > 0 ? [best] : agents),
  ];
  const at = opinion === "up" ? Math.max(...times) : Math.min(...times);
  return Number.isFinite(at) ? at : null;
}

/** The same for one target; infinite if no majority agrees. */
function targetSinceMs(state: State, target: string, opinion: "up" | "down"): number {
  const ids = state.config?.witnesses.map(({ id }) => id) ?? [];
  const said = ids.flatMap((id) => {
    const one = state.witnesses[id];
    const seen = one?.observations[target];
    const counts = one !== undefined && !one.stale && !one.abstaining && seen?.opinion === opinion;
    return counts ? [Math.max(one.sinceMs, seen.sinceMs)] : [];
  });
  return said.sort((a, b) => a - b)[Math.floor(ids.length / 2)] ?? Number.POSITIVE_INFINITY;
}
