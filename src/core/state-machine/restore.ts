/**
 * Makes the first state of a new cluster from a saved one: from a backup, or from the log of the only witness that is
 * left.
 *
 * What was decided stays: tickets, epochs, holds, history, moves, sessions. Who takes part is new: the witnesses of the
 * document that the new cluster is started with, on disks of their own; what the old ones saw counts for nothing.
 *
 * The old cluster may have decided more than is known here, and carried it out. So nothing moves by itself until a
 * person has looked: every group is on hold, and a plan that was under way, or a rollback that was owed, is closed as
 * failed with the ticket as it stands (a resume decides anew from there). Agents get no lease of it before. And every
 * group leaves epochs out, more than can have been used meanwhile: an epoch is used by one plan only, and the targets
 * that compare epochs take the next.
 * Who did it and when are arguments, because all members of the new cluster must make the same state to the byte.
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
import type { ClusterConfig } from "../model/config.js";
import { isLeased, rollbackOwed, runningPlan } from "../model/group.js";
import type { Member } from "../model/members.js";
import {
  type AuditRecord,
  type GroupState,
  HISTORY_MAX,
  type Plan,
  type State,
  type Ticket,
  type WitnessRecord,
} from "../model/state.js";
import type { AuditEvent } from "./change.js";
import { withMove } from "./moves.js";

/** So many epochs every group leaves out, unless told otherwise. */
export const SKIPPED_EPOCHS = 1000;

/** What the new cluster begins with. */
export interface RestoreOptions {
  readonly config: ClusterConfig;
  /** The node of each witness of `config`, in its order. */
  readonly nodes: readonly NodeId[];
  /** Above every node that was ever given. */
  readonly nextNode: NodeId;
  /** Where the restoring itself stands in the log; above all that the state holds. */
  readonly index: LogIndex;
  readonly term: Term;
  readonly by: WitnessId;
  readonly wallMs: number;
  readonly skippedEpochs: number;
  /** What happened, in words that fit behind "on hold:". */
  readonly what: string;
}

/**
 * So many places of the log are left out: more than the old cluster can have filled meanwhile. A place names one entry
 * only, for whoever resumes a watch there; and the disk of an old member that is taken for an empty one is behind the
 * first snapshot in any case, and takes it, instead of vouching for entries of its own.
 */
export const SKIPPED_INDICES = 1_000_000;

/** The restoring's own place in the log: far after the last that the state holds. */
export function indexAfterRestore(state: State): LogIndex {
  return logIndex(state.appliedIndex + SKIPPED_INDICES);
}

/** The state with the witnesses of `restoring.config` as its members, every group on hold, and the records of it. */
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
    {
      kind: "note",
      group: null,
      epoch: null,
      step: null,
      message: `the cluster begins anew: ${restoring.what}`,
      detail: members.map(({ witness, node }) => `${witness} is node ${node}`),
    },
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
      ...record,
    }),
  );
  // The new cluster begins with a file, so that is where its configuration comes from.
  const { configSource: _, ...inFiles } = state;
  return {
    ...inFiles,
    appliedIndex: index,
    appliedTerm: term,
    config: state.config === null ? null : { ...state.config, cluster, witnesses },
    // No file says what this one says, until the first leader replicates its own of a higher version.
    configHash: `restored-${index}`,
    witnesses: records,
    members: [...members].sort((one, other) => one.node - other.node),
    nextNode: restoring.nextNode,
    groups,
    ...(state.retired === undefined ? {} : { retired: Object.fromEntries(retired) }),
    history: [...state.history, ...history].slice(-HISTORY_MAX),
  };
}

function groupAfter(
  state: State,
  group: GroupState,
  { what, skippedEpochs, wallMs }: RestoreOptions,
): { readonly group: GroupState; readonly told: readonly AuditEvent[] } {
  const lastEpoch = epoch(group.lastEpoch + skippedEpochs);
  const before =
    group.mode === "hold" && group.holdReason !== null ? ` (held before by ${group.holdReason})` : "";
  const isHeld = group.ticket.status === "held";
  const isLease = isHeld && isLeased(group.ticket);
  const ticket: Ticket = isHeld ? { ...group.ticket, unconfirmed: true } : group.ticket;
  const until = isLease ? " (agents let nothing in until then)" : "";
  const holdReason = `${what}; compare the ticket with what serves, then resume${until}${before}`;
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
            `${plan.kind} of ${group.id} to ${plan.to} (epoch ${plan.epoch}) failed: ${plan.endReason}`,
          ),
        ];
  const left = `epochs up to ${lastEpoch} are left out`;
  const held: GroupState = { ...group, ticket, mode: "hold", holdReason, proposal: null, lastEpoch, plan };
  return {
    group: plan === group.plan ? held : withMove(state, held, wallMs),
    told: [...closed, told("hold", null, `${group.id} is on hold: ${holdReason}; ${left}`)],
  };
}

/** The last plan, at its end in any case: whoever carried it out is gone, and a rollback would not ask for the hold. */
function closedPlan(group: GroupState, what: string, nowMs: number): Plan | null {
  const { plan } = group;
  const running = runningPlan(group);
  if (plan === null || (running === null && rollbackOwed(group) === null)) return plan;
  const endReason =
    running === null ? `the rollback that it owed is called off: ${what}` : `cut short: ${what}`;
  return { ...plan, status: "failed", endedAtMs: plan.endedAtMs ?? nowMs, endReason };
}
