/**
 * Makes the first state of a new cluster from a saved one: from a backup, or from the log of the only witness that is
 * left.
 *
 * Decisions are kept: tickets, epochs, holds, history, moves, sessions. The membership is new: the witnesses of the new
 * cluster's configuration, on their own disks. The old witnesses' observations are discarded.
 *
 * The old cluster may have decided, and carried out, more than is known here. So nothing moves automatically until an
 * operator has checked: every group is on hold, and a running plan or pending rollback is closed as failed, leaving the
 * ticket as it is (a resume decides afresh from there). Agents get no lease until then, nor while a failsafe membership
 * of the old cluster may be in use (apply-failsafe.ts). Nor do they open the gates of an observed group, which may have
 * been enabled since. Every group also skips more epochs than can have been used meanwhile, so that each epoch is still
 * used by only one plan, and targets that compare epochs accept the next.
 *
 * Who restored and when are arguments, because all members of the new cluster must produce a byte-identical state.
 */

import {
  type Epoch,
  epoch,
  type LogIndex,
  logIndex,
  type NodeId,
  type Term,
  type WitnessId,
} from "../base/ids.js";
import { type ClusterConfig, findGroup } from "../model/config.js";
import { isLeased, rollbackOwed, runningPlan } from "../model/group.js";
import { FAILSAFE_VERSION, logVersionOf, RESTORED_OBSERVED_VERSION } from "../model/log/log-version.js";
import type { Member } from "../model/members.js";
import { planName } from "../model/plan-text.js";
import {
  type AuditRecord,
  type GroupState,
  HISTORY_MAX,
  type Plan,
  type State,
  type Ticket,
  type WitnessRecord,
} from "../model/state.js";
import { restoredHosts } from "./apply-agents.js";
import { withRestoredFailsafe } from "./apply-failsafe.js";
import { heldUntilResumed } from "./apply-hold.js";
import { type AuditEvent, auditEvent, storedEvent } from "./change.js";
import { doubtedSource } from "./database/apply-data.js";
import { withMove } from "./moves.js";

/** The default number of epochs that every group skips. */
export const SKIPPED_EPOCHS = 1000;

/** The number of node ids to skip, as the lost members may have assigned some. */
export const SKIPPED_NODE_IDS = 100;

/** How the hold of a group with `observed.isRestored` ends. */
export const OBSERVED_REMEDY =
  "the group only observed in that state. If it has been enabled since, remove any `mode: observe`, and switch over to the site that served. Only then resume, which opens every site's gate if the group still observes";

/** What the new cluster begins with. */
export interface RestoreOptions {
  readonly config: ClusterConfig;
  /** The node of each witness of `config`, in its order. */
  readonly nodes: readonly NodeId[];
  /** Higher than every node id ever assigned. */
  readonly nextNode: NodeId;
  /** The log index of the restore itself; higher than any in the state. */
  readonly index: LogIndex;
  readonly term: Term;
  readonly by: WitnessId;
  readonly wallMs: number;
  readonly skippedEpochs: number;
  /** What happened, as text to follow "on hold:". */
  readonly what: string;
  /** How the hold ends, if not by `resume`. */
  readonly remedy?: string;
}

/**
 * The number of log indices to skip: more than the old cluster can have used meanwhile. An index then still identifies
 * only one entry, for clients that resume a watch there. And if an old member's disk is mistaken for an empty one, it
 * is always behind the first snapshot, so it installs that instead of vouching for its own entries.
 */
export const SKIPPED_INDICES = 1_000_000;

/** The log index of the restore itself: far beyond the last one in the state. */
export function indexAfterRestore(state: State): LogIndex {
  return logIndex(state.appliedIndex + SKIPPED_INDICES);
}

/**
 * The state with the witnesses of `restoring.config` as members, every group on hold, and the audit records for that.
 */
export function restoredState(state: State, restoring: RestoreOptions): State {
  const { config, index, term } = restoring;
  const { cluster, witnesses } = config;
  const sinceMs = state.clusterTimeMs;
  const records: Record<string, WitnessRecord> = {};
  for (const { id } of witnesses)
    records[id] = { witness: id, stale: true, abstaining: false, sinceMs, observations: {} };
  const members = witnesses.map(
    ({ id, site, peers, admin, dns }, at): Member => ({
      witness: id,
      node: restoring.nodes[at] ?? restoring.nextNode,
      site,
      peers,
      admin,
      dns,
      role: "voter",
      disk: null,
      replaces: null,
      inDocument: true,
      sinceMs,
    }),
  );
  const groups: Record<string, GroupState> = {};
  const told: AuditEvent[] = [
    auditEvent(
      "restore",
      null,
      `the cluster begins anew: ${restoring.what}`,
      members.map(({ witness, node }) => `${witness} is node ${node}`),
    ),
  ];
  for (const [id, group] of Object.entries(state.groups)) {
    const after = groupAfter(state, group, restoring);
    groups[id] = after.group;
    told.push(...after.told);
  }
  const retired = Object.entries(state.retired ?? {}).map(([id, group]) => {
    return [id, groupAfter(state, group, restoring).group] as const;
  });
  const history = told.map(
    (record, seq): AuditRecord => ({
      index,
      seq,
      term,
      atMs: sinceMs,
      wallMs: restoring.wallMs,
      leader: restoring.by,
      ...storedEvent(state, record),
    }),
  );
  // The new cluster begins with a file, so that is where its configuration comes from.
  const { configSource: _, takeover: _takeover, ...inFiles } = state;
  const all = [...Object.values(groups), ...retired.map(([, group]) => group)];
  const logVersion = Math.max(0, ...all.map(logVersionFor));
  return {
    ...inFiles,
    ...restoredHosts(state),
    ...(logVersionOf(state) < logVersion ? { logVersion } : {}),
    appliedIndex: index,
    appliedTerm: term,
    config: state.config === null ? null : { ...state.config, cluster, witnesses },
    // No file matches this configuration until the first leader replicates its own, with a higher version.
    configHash: `restored-${index}`,
    witnesses: records,
    members: [...members].sort((one, other) => one.node - other.node),
    nextNode: restoring.nextNode,
    groups,
    ...(state.retired === undefined ? {} : { retired: Object.fromEntries(retired) }),
    history: [...state.history, ...history].slice(-HISTORY_MAX),
  };
}

/** A backup may be older than the rules that keep its groups safe, and an older release would not follow them. */
function logVersionFor(group: GroupState): number {
  if (group.observed?.isRestored === true || mayHaveReturned(group)) return RESTORED_OBSERVED_VERSION;
  return group.failsafe === undefined ? 0 : FAILSAFE_VERSION;
}

/** Whether the group was leaving or had left in a restored state, so the lost cluster may have added it again. */
export function mayHaveReturned({ leave, ticket, observed }: GroupState): boolean {
  return leave !== undefined && (ticket.unconfirmed === true || observed?.isRestored === true);
}

/** The group once it is known that the lost cluster did not enable it. */
export function stillObserved(group: GroupState): GroupState {
  return group.observed === undefined ? group : { ...group, observed: { site: group.observed.site } };
}

function groupAfter(
  state: State,
  { takeover: _, ...group }: GroupState,
  { what, remedy, skippedEpochs, wallMs, config, index }: RestoreOptions,
): { readonly group: GroupState; readonly told: readonly AuditEvent[] } {
  const lastEpoch = epoch(group.lastEpoch + skippedEpochs);
  const before =
    group.mode === "hold" && group.holdReason !== null ? ` (held before by ${group.holdReason})` : "";
  const isHeld = group.ticket.status === "held";
  const isLease = isHeld && isLeased(group.ticket);
  const ticket: Ticket = isHeld ? { ...group.ticket, unconfirmed: true } : group.ticket;
  const hasAgents =
    group.failsafe !== undefined ||
    isLeased(group.ticket) ||
    findGroup(config, group.id)?.fence.kind === "agent";
  const observed = hasAgents || group.leave !== undefined ? group.observed : undefined;
  const until = isLease ? " (agents let nothing in until then)" : "";
  const next =
    observed === undefined ? "check that the primary is the site that serves, then resume" : OBSERVED_REMEDY;
  const holdReason = `${what}; ${remedy ?? next}${until}${before}`;
  const plan = closedPlan(group, what, state.clusterTimeMs);
  const told = (kind: AuditEvent["kind"], at: Epoch | null, message: string): AuditEvent => ({
    kind,
    group: group.id,
    epoch: at,
    step: null,
    message,
    detail: [],
  });
  const closed =
    plan === null || plan === group.plan
      ? []
      : [
          told(
            "plan_failed",
            plan.epoch,
            `${planName(plan.kind)} of ${group.id} to ${plan.to} failed: ${plan.endReason}`,
          ),
        ];
  const left = `epochs up to ${lastEpoch} are left out`;
  const onHold: GroupState = {
    ...heldUntilResumed(group, holdReason),
    ticket,
    proposal: null,
    lastEpoch,
    plan,
    ...doubtedSource(group),
    ...(observed && { observed: { ...observed, isRestored: true } }),
  };
  const held = hasAgents ? withRestoredFailsafe(onHold, { index }) : onHold;
  return {
    group: plan === group.plan ? held : withMove(state, held, wallMs),
    told: [...closed, told("hold", null, `${group.id} is on hold: ${holdReason}; ${left}`)],
  };
}

/** The last plan, closed if need be: the leader that ran it is gone, and a rollback would ignore the hold. */
function closedPlan(group: GroupState, what: string, nowMs: number): Plan | null {
  const { plan } = group;
  const running = runningPlan(group);
  if (plan === null || (running === null && rollbackOwed(group) === null)) return plan;
  const endReason =
    running === null ? `the rollback that it owed is called off: ${what}` : `cut short: ${what}`;
  return { ...plan, status: "failed", endedAtMs: plan.endedAtMs ?? nowMs, endReason };
}
