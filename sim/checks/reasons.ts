/**
 * No switch without a reason (S5, S7). Whenever a group is moved away from its primary automatically, a majority of all
 * witnesses must have recorded one of the primary's required targets as down, and the new site as up for the configured
 * time and as passing its promotion checks; and the hold-down must have expired. A check that no majority ever saw pass
 * is not a reason.
 *
 * Checked against the replicated records, by an independent implementation of the rules. Records from just before the
 * decision also count, since an observation may be on its way to the log while the leader decides. That margin is in
 * cluster time, because a decision may wait in the log indefinitely until a later leader commits it.
 */
import { siteId } from "../../src/core/base/ids.js";
import {
  agentsAt,
  agentTarget,
  allWatched,
  needsOneAgent,
  watchedOf,
} from "../../src/core/model/agents/lease.js";
import {
  allTargets,
  type ClusterConfig,
  findGroup,
  type GroupConfig,
  type TargetConfig,
  targetKey,
} from "../../src/core/model/config.js";
import type { GroupState, Plan, State } from "../../src/core/model/state.js";
import { type Partner, setOf } from "../../src/core/model/together.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";
import { waitsForHoldDown } from "./decisions.js";

/** Maximum age of a record on which a decision is based. Unit: ms of cluster time, like all times here. */
const RECENT_MS = 3000;

/** Identifies a check by key and probe: a different address makes it a different check. */
function asked(key: string, { probe }: TargetConfig): string {
  return `${key} ${JSON.stringify(probe)}`;
}

/** The groups whose records or plan differ from those in `former`. */
function changedGroups(former: State | null, state: State, config: ClusterConfig): readonly GroupConfig[] {
  if (former === null || former.config?.version !== config.version) return config.groups;
  const changed = new Set<string>();
  for (const { witness, sinceMs, stale, abstaining, observations } of Object.values(state.witnesses)) {
    const was = former.witnesses[witness];
    if (was?.sinceMs !== sinceMs || was.stale !== stale || was.abstaining !== abstaining)
      return config.groups;
    for (const { key, group } of was.observations === observations ? [] : allWatched(config))
      if (was.observations[key]?.index !== observations[key]?.index) changed.add(group.id);
  }
  if (Object.keys(former.witnesses).length !== Object.keys(state.witnesses).length) return config.groups;
  const isChanged = ({ id }: GroupConfig): boolean =>
    changed.has(id) || former.groups[id]?.lastEpoch !== state.groups[id]?.lastEpoch;
  return config.groups.filter((group) => isChanged(group) || setOf(config, group.id).some(isChanged));
}

/** The plan was decided under the configuration of `former`, and another one was applied in the same step. */
function isReplacedAfter(former: State, { history }: State, plan: Plan): boolean {
  const first = history.find(
    ({ kind, index, message }) =>
      kind === "config" && index > former.appliedIndex && / replaces /.test(message),
  );
  return first !== undefined && first.index > plan.index;
}

export function watchReasons(world: World): void {
  /** When a witness last had a target on record as down, or as up for long enough: "w-a shop/a/web down". */
  const lastMs = new Map<string, number>();
  /** Since when a witness has recorded a target as up, ignoring short gaps, and when it last did. */
  const ups = new Map<string, { readonly sinceMs: number; readonly seenMs: number }>();
  /** Which witnesses counted, and until when: a witness may join or leave while a decision is on its way to the log. */
  let witnessSets: readonly { readonly witnesses: readonly string[]; readonly seenMs: number }[] = [];
  /** The checks that a majority has seen pass as configured; all checks, if the log version does not track new ones. */
  const passed = new Set<string>();
  let before: State | null = null;

  const note = ({ witnesses }: State, group: GroupConfig, nowMs: number): void => {
    for (const { witness, stale, abstaining, sinceMs, observations } of Object.values(witnesses))
      for (const { key } of watchedOf(group)) {
        const place = `${witness} ${key}`;
        const seen = stale || abstaining ? undefined : observations[key];
        if (seen?.opinion === "down") lastMs.set(`${place} down`, nowMs);
        const last = ups.get(place);
        // Includes witnesses that just wavered or fell silent: that may not have reached the log at the decision.
        let upSinceMs = last !== undefined && last.seenMs >= nowMs - RECENT_MS ? last.sinceMs : Infinity;
        if (seen?.opinion === "up") {
          upSinceMs = Math.min(upSinceMs, Math.max(sinceMs, seen.sinceMs));
          ups.set(place, { sinceMs: upSinceMs, seenMs: nowMs });
        }
        if (nowMs - upSinceMs >= group.stabilityMs) lastMs.set(`${place} up`, nowMs);
      }
  };

  const notePassed = ({ config, witnesses }: State, id: string): void => {
    const group = config === null ? undefined : findGroup(config, id);
    if (config === null || group === undefined) return;
    for (const { key, target } of allTargets({ ...config, groups: [group] })) {
      const up = config.witnesses.filter(({ id }) => {
        const record = witnesses[id];
        return record?.stale === false && !record.abstaining && record.observations[key]?.opinion === "up";
      });
      if (up.length * 2 > config.witnesses.length) passed.add(asked(key, target));
    }
  };

  const noteWitnessSet = ({ config }: State, nowMs: number): void => {
    const witnesses = (config?.witnesses ?? []).map(({ id }) => id);
    const others = witnessSets.filter((witnessSet) => witnessSet.witnesses.join() !== witnesses.join());
    witnessSets = [
      ...others.filter(({ seenMs }) => seenMs >= nowMs - RECENT_MS),
      { witnesses, seenMs: nowMs },
    ];
  };

  /** Throws unless a single set of witnesses justifies the whole plan. */
  const check = (group: GroupConfig, was: GroupState, plan: Plan, set: readonly Partner[]): void => {
    const objections = witnessSets.map(({ witnesses }) => objection(group, was, plan, witnesses, set));
    const last = objections.at(-1) ?? null;
    if (last !== null && !objections.includes(null)) throw last;
  };

  /** Whether any of these targets of the site lacks a majority that recently recorded it as up. */
  const isNotUp = (
    group: GroupConfig,
    site: string,
    counts: (target: TargetConfig) => boolean,
    witnesses: readonly string[],
    fromMs: number,
  ): boolean => {
    const targets = group.sites.find((each) => each.site === site)?.targets ?? [];
    return targets.filter(counts).some(({ id }) => {
      const saw = witnesses.filter((witness) => {
        const seenMs = ups.get(`${witness} ${group.id}/${site}/${id}`)?.seenMs;
        return seenMs !== undefined && seenMs >= fromMs;
      });
      return saw.length * 2 <= witnesses.length;
    });
  };

  const objection = (
    group: GroupConfig,
    was: GroupState,
    plan: Plan,
    witnesses: readonly string[],
    set: readonly Partner[],
  ): Violation | null => {
    const fromMs = plan.startedAtMs - RECENT_MS;
    const said = (site: string, opinion: "up" | "down", of = group): boolean[] => {
      const targets = of.sites.find((each) => each.site === site)?.targets ?? [];
      const counts = (target: TargetConfig): boolean =>
        opinion === "up" || passed.has(asked(targetKey(of.id, siteId(site), target.id), target));
      const names = targets
        .filter((target) => (target.required || (target.atPrimary && opinion === "down")) && counts(target))
        .map(({ id }) => id);
      const isSaid = (id: string): boolean => {
        const recent = (witness: string): boolean => {
          const atMs = lastMs.get(`${witness} ${of.id}/${site}/${id} ${opinion}`);
          return atMs !== undefined && atMs >= fromMs;
        };
        return witnesses.filter(recent).length * 2 > witnesses.length;
      };
      const agents = agentsAt(of, siteId(site)).map(agentTarget).map(isSaid);
      const best = opinion === "up" ? agents.includes(true) : !agents.includes(false);
      return [
        ...names.map(isSaid),
        ...(needsOneAgent(of, siteId(site)) && agents.length > 0 ? [best] : agents),
      ];
    };
    const wrong = (name: string, what: string): Violation =>
      new Violation(name, `${plan.kind} of ${group.id} to ${plan.to}, epoch ${plan.epoch}: ${what}`);
    // The holder, and the new site of a shutdown move, only need to be up, ignoring checks that have never passed.
    const isNeeded = (target: TargetConfig): boolean =>
      target.required && passed.has(asked(targetKey(group.id, plan.to, target.id), target));
    const isHolder = was.ticket.status === "held" && plan.to === was.ticket.site;
    const isDead =
      isHolder || plan.isForShutdown
        ? isNotUp(group, plan.to, isNeeded, witnesses, fromMs)
        : said(plan.to, "up").includes(false);
    if (isDead) {
      const what = `no majority had ${plan.to} on record as up for ${group.stabilityMs} ms`;
      return wrong("S5 NoSwitchToTheDead", what);
    }
    const isCheck = ({ forPromotion }: TargetConfig): boolean => forPromotion === true;
    if (plan.to !== was.ticket.site && isNotUp(group, plan.to, isCheck, witnesses, fromMs))
      return wrong(
        "S5 NoUnfitPrimary",
        `no majority had a check for promotion of ${plan.to} on record as up`,
      );
    if (was.failedSites.includes(plan.to))
      return wrong("S5 NoFlapping", `${plan.to} was left by a failed switch`);
    if (was.ticket.status !== "held" || was.plan?.status === "failed") return null;
    // Groups that move together share their reasons.
    if (set.some(({ state }) => state.plan?.status === "failed")) return null;
    const isDown = (of: GroupConfig): boolean => said(was.ticket.site ?? "", "down", of).includes(true);
    if (plan.kind === "failover" && !isDown(group) && !set.some((one) => isDown(one.group)))
      return wrong("S5 NoFalseSwitch", `no majority had a target of ${was.ticket.site} on record as down`);
    const sinceMs = plan.startedAtMs - (was.lastSwitchAtMs ?? Number.NEGATIVE_INFINITY);
    return sinceMs < group.holdDownMs && !plan.isForShutdown && waitsForHoldDown(was, plan.kind)
      ? wrong("S5 HoldDown", `only ${sinceMs} ms after the last switch`)
      : null;
  };

  world.watch({
    onState: ({ witness }) => {
      const state = witness?.state;
      if (state === undefined || state.appliedIndex <= (before?.appliedIndex ?? 0)) return;
      const { config } = state;
      const former = before;
      before = state;
      if (config === null) return;
      // The previous records were valid until now, however long ago they were written.
      const states = former === null ? [state] : [former, state];
      for (const on of states) noteWitnessSet(on, state.clusterTimeMs);
      const changed = changedGroups(former, state, config);
      for (const group of changed)
        for (const on of states) {
          note(on, group, state.clusterTimeMs);
          notePassed(on, group.id);
        }
      for (const group of changed) {
        const was = former?.groups[group.id];
        const plan = state.groups[group.id]?.plan;
        if (was === undefined || plan == null || plan.epoch <= was.lastEpoch || plan.by !== "policy")
          continue;
        if (plan.kind === "rollback") continue;
        const inForce =
          former?.config != null && isReplacedAfter(former, state, plan) ? former.config : config;
        const set = setOf(inForce, group.id).map((one) => ({
          group: one,
          state: former?.groups[one.id] ?? was,
        }));
        check(findGroup(inForce, group.id) ?? group, was, plan, set);
      }
    },
  });
}
