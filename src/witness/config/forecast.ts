/**
 * What the cluster would do by itself if the world stayed as it is. The real state machine takes the configuration, and
 * the real policy decides; this file only supplies the future: every switch succeeds, every agent gets started, and
 * every wait passes. Pure.
 */

import type { SiteId } from "../../core/base/ids.js";
import type { PolicyStatus } from "../../core/model/admin.js";
import { leaseAt, leaseTerms, watchedOf } from "../../core/model/agents/lease.js";
import { type ClusterConfig, findGroup, type GroupConfig, type TargetKey } from "../../core/model/config.js";
import { DATA_TARGET } from "../../core/model/database/data.js";
import {
  grantEpoch,
  keepsServingSite,
  lookup,
  rollbackOwed,
  runningPlan,
  type Switch,
  workingMode,
} from "../../core/model/group.js";
import type { Discovery, Opinion } from "../../core/model/observation.js";
import { primaryChecks } from "../../core/model/primary-checks.js";
import { externalZonesOf } from "../../core/model/records.js";
import type { GroupState, PlanKind, RecordedObservation, State } from "../../core/model/state.js";
import { setOf } from "../../core/model/together.js";
import { stepsOf } from "../../core/plan/plan.js";
import { decide, type PolicyInput } from "../../core/policy/policy.js";
import { configure } from "../../core/state-machine/apply-config.js";
import { withFailedService } from "../../core/state-machine/failed-services.js";
import { withoutPassed } from "../../core/state-machine/new-checks.js";
import { policyInputOf } from "../../core/witness/policy-input.js";
import { isReadable } from "../../kinds/routes/exec/spec.js";

export type Configured = State & { readonly config: ClusterConfig };

/** What is known besides the replicated state. */
export interface Outlook {
  /** Cluster time. */
  readonly nowMs: number;
  /** What a witness found when it tried a check. A new check that was not tried is assumed to pass. */
  readonly tried?: (witness: string, check: TargetKey) => Opinion | undefined;
  /** Whether a witness's trial of the group's switch has passed, which overrides its last preflight check. */
  readonly canSwitch?: (witness: string, group: string) => boolean;
  /** Where the names of groups without a primary point, by group. */
  readonly looks?: ReadonlyMap<string, Discovery>;
}

export interface ExpectedMove {
  readonly plan: PlanKind;
  /** Null: the group has had no primary. */
  readonly from: SiteId | null;
  readonly to: SiteId;
  readonly reason: string;
  readonly isFenced: boolean;
  /** `time`: the stability period, a hold-down, a failback's delay or window, or a hold that expires. */
  readonly waitsFor: "nothing" | "time" | "approval" | "resume";
}

export interface Forecast {
  readonly moves: readonly ExpectedMove[];
  /** Why the group stays after these moves. */
  readonly standing: PolicyStatus | null;
}

/** Longer than any wait that can be configured. Unit: ms. */
const EVENTUALLY_MS = 400 * 86_400_000;
/** A first primary, a failover and a failback. */
const MOVES_MAX = 3;

/** The state right after `config` is applied, or why the state machine refuses it. */
export function stateUnder(state: Configured, config: ClusterConfig, nowMs: number): Configured | string {
  const { configSource: _, ...fromFiles } = state;
  const [first] = state.config.witnesses;
  if (first === undefined) return "the cluster has no witnesses";
  const stamp = { index: state.appliedIndex, nowMs, wallMs: 0, leader: first.id };
  const next = { ...config, version: state.config.version + 1 };
  const change = configure(fromFiles, stamp, { kind: "configure", config: next, hash: "" });
  return change.kind === "refused" ? change.reason : { ...change.state, config: change.state.config ?? next };
}

/** The group once its running switch, or the rollback that it owes, has ended. */
export function settled(config: ClusterConfig, group: GroupConfig, state: GroupState): GroupState {
  const to = runningPlan(state)?.to ?? rollbackOwed(state);
  return to === null ? state : arrived(config, group, state, to);
}

function arrived(config: ClusterConfig, group: GroupConfig, state: GroupState, site: SiteId): GroupState {
  const lease = leaseAt(leaseTerms(config.timings), group, site);
  const { lastEpoch: epoch } = state;
  const ticket = { status: "held", site, epoch, grantedAtMs: 0, ...(lease && { lease }) } as const;
  // The service is assumed to start, so what its checks show now does not count.
  const newChecks = [...(state.newChecks ?? []), ...primaryChecks(group, site)];
  return { ...state, ticket, routed: { site, epoch }, plan: null, newChecks };
}

/** The group, and those that move together with it. */
export function withPartners(config: ClusterConfig, id: string): readonly GroupConfig[] {
  const [set, own] = [setOf(config, id), findGroup(config, id)];
  return set.length > 0 || own === undefined ? set : [own];
}

/** Whether one of the group's routes shows which site serves. */
export function needsDiscovery(group: GroupConfig): boolean {
  return externalZonesOf(group).length > 0 || group.route.some(isReadable);
}

/** The forecasts for that group and those that move together with it, by group. */
export function forecast(whole: Configured, id: string, outlook: Outlook): ReadonlyMap<string, Forecast> {
  const { config } = whole;
  const members = withPartners(config, id);
  const result = new Map<string, Forecast>(members.map((one) => [one.id, { moves: [], standing: null }]));
  const looks = members.flatMap((one) =>
    needsDiscovery(one) ? (outlook.looks?.get(one.id) ?? []) : { group: one.id, signs: [], problem: "" },
  );
  const heard = config.witnesses.map(({ id: witness }) => ({ witness, ageMs: 0, unheard: [], looks }));
  const windows = members.flatMap(({ failback }) => (failback.kind === "automatic" && failback.within) || []);
  let state = unhindered(whole, members, outlook);

  /** Carries out the group's next switch; false if it has none. */
  const advance = (group: GroupConfig, isNow: boolean): boolean => {
    const time = isNow
      ? { nowMs: outlook.nowMs }
      : { nowMs: outlook.nowMs + EVENTUALLY_MS, openWindows: windows };
    const input = policyInputOf(state, group.id, { ...time, heard });
    const moves = result.get(group.id)?.moves ?? [];
    if (input === null || moves.length >= MOVES_MAX) return false;
    const decision = decide(input);
    if (decision.kind !== "switch") {
      result.set(group.id, { moves, standing: decision.standing });
      return false;
    }
    const { plan, to, reason, others = [] } = decision;
    const movers = [
      input,
      ...(input.partners ?? []).filter((one) => others.some((move) => move.group === one.group.id)),
    ];
    const waitsFor = waitOf(whole, movers, decision) ?? (isNow && moves.length === 0 ? "nothing" : "time");
    for (const mover of movers) {
      const { id: moved, ticket } = mover.state;
      const from = ticket.site;
      const isFenced = stepsOf(mover.group, plan, from, ticket).includes("fence");
      const earlier = result.get(moved)?.moves ?? [];
      result.set(moved, {
        moves: [...earlier, { plan, from, to, reason, isFenced, waitsFor }],
        standing: null,
      });
      const left = plan === "failover" ? withFailedService(state, mover.group, mover.state) : mover.state;
      state = {
        ...state,
        groups: { ...state.groups, [moved]: arrived(config, mover.group, left, to) },
      };
    }
    return true;
  };
  for (const group of members) advance(group, true);
  for (let hasMoved = true; hasMoved;)
    hasMoved = members.map((group) => advance(group, false)).includes(true);
  return result;
}

/** What the modes of these groups make their switch wait for. */
function waitOf(
  { groups }: State,
  movers: readonly PolicyInput[],
  move: Switch,
): ExpectedMove["waitsFor"] | null {
  const held = movers
    .flatMap(({ group }) => lookup(groups, group.id) ?? [])
    .filter(({ mode }) => mode === "hold");
  if (held.some(({ hold }) => hold?.untilMs === undefined)) return "resume";
  if (movers.some(({ group, state }) => workingMode(group) === "approve" && !keepsServingSite(state, move)))
    return "approval";
  return held.length > 0 ? "time" : null;
}

/** The state of only these groups, with all their checks observed, and waiting for neither people nor agents. */
function unhindered(state: Configured, members: readonly GroupConfig[], outlook: Outlook): State {
  const groups = members.flatMap((group): [string, GroupState][] => {
    const current = lookup(state.groups, group.id);
    if (current === undefined) return [];
    const {
      failsafe: _,
      ticket: { ungated: __, ...ticket },
      ...rest
    } = settled(state.config, group, current);
    return [[group.id, { ...rest, ticket, mode: "automatic", proposal: null }]];
  });
  const epochs = new Map(groups.map(([id, { ticket }]) => [id, grantEpoch(ticket)]));
  const witnesses = Object.entries(state.witnesses).map(([id, record]) => {
    const observations = members.flatMap(watchedOf).map(({ key, group, name }) => {
      const known = record.observations[key];
      const opinion = outlook.tried?.(id, key) ?? known?.opinion ?? "up";
      const seen = known?.opinion === opinion ? known : observed(state, opinion, outlook.nowMs);
      const epoch =
        name === DATA_TARGET ? lookup(state.groups, group.id)?.source?.epoch : epochs.get(group.id);
      return [key, { ...seen, evidence: { ...seen.evidence, epoch: epoch ?? 0 } }] as const;
    });
    const preflights = members.flatMap((group) => {
      const report = lookup(record.preflights ?? {}, group.id);
      return report === undefined || outlook.canSwitch?.(id, group.id) === true
        ? []
        : [[group.id, report] as const];
    });
    return [
      id,
      {
        ...record,
        preflights: Object.fromEntries(preflights),
        observations: Object.fromEntries(observations),
      },
    ] as const;
  });
  return withoutPassed({
    ...state,
    groups: Object.fromEntries(groups),
    witnesses: Object.fromEntries(witnesses),
  }).state;
}

function observed({ appliedIndex: index }: State, opinion: Opinion, sinceMs: number): RecordedObservation {
  const kind = opinion === "up" ? "ok" : "definite";
  const evidence = {
    kind,
    text: "seen in the trial",
    count: 1,
    falseAlarm: null,
    rttMs: null,
    loss: null,
  } as const;
  return { opinion, sinceMs, sinceWallMs: 0, index, evidence };
}
