/**
 * Status and explanations of one witness, computed from its applied state.
 */

import { assert } from "../../base/assert.js";
import type { NodeId, WitnessId } from "../../base/ids.js";
import { mapEach, type Work } from "../../base/work.js";
import type {
  DataReport,
  Explanation,
  GroupReport,
  MovesReport,
  StatusFilter,
  StatusReport,
} from "../../model/admin.js";
import { withoutOldGaps } from "../../model/agents/gap.js";
import { leaseTerms } from "../../model/agents/lease.js";
import { type ClusterConfig, cacheSeconds } from "../../model/config.js";
import { configSourceOf } from "../../model/config-change.js";
import { type DataStatus, mayHaveLost } from "../../model/database/data.js";
import { lookup } from "../../model/group.js";
import { movesOf } from "../../model/move.js";
import { countEvents, type ReceiverReport } from "../../model/notify.js";
import type { SiteVerdict } from "../../model/observation.js";
import type { State } from "../../model/state.js";
import { type Candidate, filteredStatus, NO_GROUPS } from "../../model/status/status-filter.js";
import { setOf } from "../../model/together.js";
import {
  asIfEnabled,
  explainMissing,
  type HeardView,
  type PolicyInput,
  policyStatus,
} from "../../policy/policy.js";
import { type LeaderView, memberReports } from "../../state-machine/validate-members.js";
import type { PeerPace } from "../members/peer-pace.js";
import { type Present, policyInputOf } from "../policy-input.js";
import type { Replica } from "../replica/replica.js";
import { failsafeStatusOf } from "./failsafe-status.js";
import { readinessOf } from "./readiness.js";

/** How many audit records an explanation quotes. */
const RECENT_MAX = 20;

/** The current report for one group. */
function groupReport(state: State, input: PolicyInput, { liveStatus, nowMs }: Present): GroupReport {
  const failsafe = failsafeStatusOf(state, input, liveStatus);
  const { config, group } = input;
  const { verdicts } = group.mode === "observe" ? asIfEnabled(input) : input;
  const { moves: _, recordedGaps: _recorded, formerTtl: _ttl, gaps, ...shown } = input.state;
  const data = lookup(liveStatus?.data ?? {}, group.id);
  return {
    group: { ...shown, ...(gaps && { gaps: withoutOldGaps(gaps, nowMs) }) },
    sites: verdicts.map(({ plannedFault: _, emptied: _emptied, ...verdict }) =>
      withFailureAges(verdict, liveStatus?.failingForMs),
    ),
    fence: group.fence.kind,
    standing: policyStatus(input),
    cacheMs: 1000 * cacheSeconds(config, group),
    readiness: readinessOf(state, input, liveStatus),
    ...lookup(liveStatus?.live ?? {}, group.id),
    ...(data && { data: dataReport(input, data) }),
    ...(failsafe === undefined ? {} : { failsafe }),
    ...(input.partners === undefined ? {} : { together: setOf(config, group.id).map(({ id }) => id) }),
  };
}

function withFailureAges(site: SiteVerdict, ages: Readonly<Record<string, number>> = {}): SiteVerdict {
  const targets = site.targets.map((one) => {
    const failingForMs = one.verdict === "down" ? ages[one.target] : undefined;
    return failingForMs === undefined ? one : { ...one, failingForMs };
  });
  return { ...site, targets };
}

function dataReport({ config, state }: PolicyInput, { behind: _, ...data }: DataStatus): DataReport {
  const losses = [...movesOf(state), state.plan].flatMap((move) =>
    move?.loss ? { ...move.loss, epoch: move.epoch } : [],
  );
  const [lastLoss, lastSwitch] = [losses.findLast(mayHaveLost), losses.at(-1)];
  return {
    ...data,
    source: state.source?.site ?? null,
    staleAfterMs: leaseTerms(config.timings).leaseMs,
    ...(lastLoss && { lastLoss }),
    ...(lastSwitch && { lastSwitch }),
  };
}

/** The current report for one group, or null if there is no such group. */
export function reportOf(state: State, groupId: string, present: Present): GroupReport | null {
  const input = policyInputOf(state, groupId, present);
  return input === null ? null : groupReport(state, input, present);
}

/** All groups in the order of the configuration, not yet evaluated; none before one is replicated. */
function candidatesOf(state: State, present: Present): Candidate[] {
  const { config } = state;
  if (config === null) return [];
  return config.groups.flatMap((group) => {
    const current = state.groups[group.id];
    if (current === undefined) return [];
    const report = (): GroupReport => {
      const input = policyInputOf(state, group.id, present);
      assert(input !== null, "a group that has a state is configured");
      return groupReport(state, input, present);
    };
    return [{ state: current, sites: group.sites, report }];
  });
}

/** The last moves of `groupId`, or null when there is no such group. */
export function movesReport(state: State, groupId: string): MovesReport | null {
  const group = lookup(state.groups, groupId);
  return group === undefined ? null : { group: groupId, moves: movesOf(group), kept: true };
}

/** Why `groupId` moves or stays, or null when there is no such group. `configRefusal`: as in the status. */
export function explain(
  state: State,
  groupId: string,
  present: Present,
  configRefusal: string | null,
): Explanation | null {
  const input = policyInputOf(state, groupId, present);
  if (input === null) return null;
  const report = groupReport(state, input, present);
  return {
    group: groupId,
    report,
    recent: state.history
      .filter((record) => record.group === groupId || record.group === null)
      .slice(-RECENT_MAX),
    missing: explainMissing(input),
    asOfIndex: state.appliedIndex,
    configRefusal,
  };
}

/** The status of one witness. Its first piece takes all that can change, so the rest describes that moment. */
export function* statusReport(input: {
  readonly self: WitnessId;
  /** `refusal`: why it may not replace the replicated configuration, though it is newer. */
  readonly own: { readonly config: ClusterConfig; readonly hash: string; readonly refusal: string | null };
  readonly replica: Replica;
  /** Why this disk may not vote yet; null: it may. */
  readonly whyNotVoting: string | null;
  readonly whyOutdated: string | null;
  readonly leaderContactAgeMs: number | null;
  /** Leader only: what is unusual about a peer. */
  readonly paceOf: (node: NodeId) => PeerPace;
  /** Leader only: what it knows of the members. */
  readonly view: LeaderView | null;
  readonly agents: StatusReport["agents"];
  readonly nowMs: number;
  /** The views this witness has received. */
  readonly heard: readonly HeardView[];
  readonly liveStatus?: Present["liveStatus"];
  readonly openWindows?: Present["openWindows"];
  /** Undefined: all groups, in full. */
  readonly filter: StatusFilter | undefined;
}): Work<StatusReport> {
  const { replica, own } = input;
  const { state } = replica;
  const raft = replica.status();
  const stalledTicks = replica.storageStalledTicks;
  const { electionMaxMs, viewTimeoutMs } = own.config.timings;
  const isAlone = input.filter !== NO_GROUPS && (input.leaderContactAgeMs ?? Infinity) > electionMaxMs;
  const heard = input.heard.filter(({ ageMs }) => ageMs < viewTimeoutMs).map(({ witness }) => witness);
  const unheard = (isAlone ? (state.config?.witnesses ?? []) : [])
    .map(({ id }) => id)
    .filter((id) => id !== input.self && !heard.includes(id));
  const status: Omit<StatusReport, "groups"> = {
    cluster: own.config.cluster,
    witness: input.self,
    raft: {
      term: raft.term,
      leader: replica.witnessOf(raft.lead),
      role: ROLES[raft.state],
      commit: raft.commit,
      applied: state.appliedIndex,
      lastIndex: raft.lastIndex,
      recovering: raft.recovering !== null && input.whyNotVoting === null,
      noVoice: input.whyNotVoting,
      ...(input.whyOutdated !== null && { outdated: input.whyOutdated }),
      disk: { stalledMs: stalledTicks === null ? null : stalledTicks * own.config.timings.tickMs },
      peers: raft.progress.flatMap((peer) => {
        const witness = replica.witnessOf(peer.id);
        // While one member replaces another under its name, the name refers to the newer one.
        return witness === null || witness === input.self || replica.nodeOf(witness) !== peer.id
          ? []
          : [
              {
                witness,
                match: peer.match,
                active: peer.active,
                state: peer.state,
                ...input.paceOf(peer.id),
              },
            ];
      }),
    },
    leaderContactAgeMs: input.leaderContactAgeMs,
    ...(unheard.length > 0 && { unheard }),
    clusterTimeMs: input.nowMs,
    configVersion: state.config?.version ?? null,
    configDiffers:
      state.config !== null && configSourceOf(state) === "files" && state.configHash !== own.hash,
    configRefusal: own.refusal,
    witnesses: Object.values(state.witnesses).map(({ preflights: _, ...record }) => record),
    members: memberReports(state, input.view),
    agents: input.agents,
    ...(state.config?.notify === undefined ? {} : { receivers: receiverReports(state) }),
    ...(state.maintenance === undefined ? {} : { maintenance: state.maintenance }),
  };
  // The dashboard asks this every second, so it builds no list of groups.
  if (input.filter === NO_GROUPS)
    return yield* filteredStatus(status, [], NO_GROUPS, state.config?.groups.length);
  const { nowMs, liveStatus, openWindows } = input;
  const candidates = candidatesOf(state, { nowMs, heard: input.heard, liveStatus, openWindows });
  return input.filter === undefined
    ? { ...status, groups: yield* mapEach(candidates, ({ report }) => report()) }
    : yield* filteredStatus(status, candidates, input.filter);
}

/** Display names of Raft's states. */
export const ROLES = {
  StateFollower: "follower",
  StatePreCandidate: "pre-candidate",
  StateCandidate: "candidate",
  StateLeader: "leader",
} as const;

/** The notifications pending for each receiver in the replicated configuration. */
export function receiverReports({ config, notifications }: State): ReceiverReport[] {
  return (config?.notify ?? []).map(({ id }) => {
    const outbox = notifications?.outboxes.find(({ receiver }) => receiver === id);
    const message = outbox?.message ?? null;
    const digests = [outbox, message, outbox?.overtaken].flatMap((one) => one ?? []);
    return {
      receiver: id,
      owed: digests.reduce((sum, one) => sum + countEvents(one), 0),
      failing:
        message === null || message.error === null
          ? null
          : { sinceWallMs: message.wallMs, attempts: message.attempts, error: message.error },
    };
  });
}
