/**
 * The replicated state: what every witness that applied the same log holds, to the byte.
 *
 * Plain data, changed only by `apply` (state-machine/apply.ts). Times are cluster time in ms
 * (docs/internals/decisions.md, "Cluster time"): the leader's stamps, which only grow. Wall times are kept alongside
 * for people and decide nothing. Lists and records are kept in a fixed order so that equal states have equal encodings.
 */

import type { Epoch, LogIndex, NodeId, SiteId, Term, WitnessId } from "../base/ids.js";
import type { Access } from "./access.js";
import type { AgentFault, AgentHosts } from "./agents/agent-faults.js";
import type { Failsafe } from "./agents/failsafe.js";
import type { GapTotals, RecordedGap } from "./agents/gap.js";
import type { Leave } from "./agents/leave.js";
import type { RefusalCode } from "./code.js";
import type { ClusterConfig, DnsRecordSet, TargetKey } from "./config.js";
import type { ConfigVersion } from "./config-change.js";
import type { DataLoss, DataSource, Reached, RejoinRequest } from "./database/data.js";
import type { FormerSource, ReportedFinding } from "./database/set-aside.js";
import type { HoldTimes } from "./hold.js";
import type { Maintenance } from "./maintenance.js";
import type { Member } from "./members.js";
import type { Notifications } from "./notify.js";
import type { Evidence, Opinion } from "./observation.js";
import type { AuditRecord } from "./record.js";
import type { OutdatedRecords } from "./records.js";
import type { NotServed } from "./status/clients.js";
import type { FormerTtl, MoveOutage } from "./status/move-outage.js";
import type { RecordedPreflight } from "./status/readiness.js";
import type { StepName } from "./step.js";
import type { GroupTakeover, Takeover } from "./takeover.js";

export type { AuditKind, AuditRecord } from "./record.js";
export type { StepName } from "./step.js";

export interface State {
  /** The last applied entry. */
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  /** What the log may hold, and what it means (log-version.ts); absent: 0. */
  readonly logVersion?: number;
  /** The stamp of the last applied command; 0 before any. */
  readonly clusterTimeMs: number;
  /** The replicated configuration; null until a leader has committed one. */
  readonly config: ClusterConfig | null;
  /** Hash of the file that it came from; a different value once members have changed and no file matches. */
  readonly configHash: string;
  /** Absent: the configuration comes from the witnesses' files (config-change.ts). */
  readonly configSource?: "cluster";
  /** The last versions of the configuration, oldest first; absent before log version 5. */
  readonly configVersions?: readonly ConfigVersion[];
  /** Who takes part in the log, sorted by node id; empty until a configuration is replicated. */
  readonly members: readonly Member[];
  /** The node id that the next member gets. */
  readonly nextNode: NodeId;
  /** What each witness was last committed to see, by witness, in the order of the configuration. */
  readonly witnesses: Readonly<Record<string, WitnessRecord>>;
  /** By group id, in the order of the configuration. */
  readonly groups: Readonly<Record<string, GroupState>>;
  /**
   * Groups that no configuration names any more and whose lease may still run; they resume from here when they come
   * back.
   */
  readonly retired?: Readonly<Record<string, GroupState>>;
  /** The newest audit records, oldest first, at most `HISTORY_MAX`. */
  readonly history: readonly AuditRecord[];
  /** What clients wrote last, by session (state-machine/sessions.ts): least recently used first. */
  readonly sessions: readonly SessionRecord[];
  /** Absent: nothing was ever granted or revoked. */
  readonly access?: Access;
  /** What receivers are owed. Absent: none was ever owed anything. */
  readonly notifications?: Notifications;
  /** The sites under maintenance. Absent: none. */
  readonly maintenance?: readonly Maintenance[];
  /** Absent: there has been none since the cluster began or was restored. */
  readonly takeover?: Takeover;
  /** By agent. Absent: none has named its host. */
  readonly agentHosts?: Readonly<Record<string, AgentHosts>>;
}

/** How many audit records the state keeps. */
export const HISTORY_MAX = 2000;

export interface WitnessRecord {
  readonly witness: WitnessId;
  /** Not heard from for `viewTimeoutMs`: all its opinions count as unknown. True until the first view. */
  readonly stale: boolean;
  readonly abstaining: boolean;
  /** When it became stale, abstaining, or neither. */
  readonly sinceMs: number;
  readonly observations: Readonly<Record<TargetKey, RecordedObservation>>;
  /** By group, in the order of the configuration; absent: it never reported one. */
  readonly preflights?: Readonly<Record<string, RecordedPreflight>>;
}

export interface RecordedObservation {
  readonly opinion: Opinion;
  /** Cluster time of the commit that changed the opinion. */
  readonly sinceMs: number;
  readonly sinceWallMs: number;
  /** Log index of that commit. */
  readonly index: LogIndex;
  readonly evidence: Evidence;
  /** The opinion is unknown, and the one before it was down. */
  readonly wasDown?: true;
}

/** The right to be primary. `revoked`: taken away, not yet granted again: no site is primary. */
export interface Ticket {
  readonly status: "none" | "held" | "revoked";
  /** Holder while `held`; last holder while `revoked`. */
  readonly site: SiteId | null;
  /** Epoch of the last grant. */
  readonly epoch: Epoch;
  readonly grantedAtMs: number;
  /** The site's agents hold the ticket as a lease; absent: it does not expire. */
  readonly lease?: TicketLease;
  /**
   * Agents that were added at the site after it got the ticket, and that have not run yet
   * (state-machine/apply-lease.ts).
   */
  readonly ungated?: UngatedAgents;
  /** The plan that gave the ticket has not promoted the site yet: its agents let no traffic in until then. */
  readonly unpromoted?: boolean;
  /**
   * The state was restored into a new cluster, so another site may have held the ticket since it was saved. No lease is
   * granted until a person has resumed the group, or switched it over.
   */
  readonly unconfirmed?: boolean;
  /** The epoch of the plan that gave the ticket, if a restore has since moved the ticket to another epoch. */
  readonly grantEpoch?: Epoch;
}

/** Their hosts serve without a gate, so nothing can stop them. */
export interface UngatedAgents {
  readonly agents: readonly string[];
}

/**
 * Who could hold a lease under the ticket, and the longest that any configuration in force could have granted: this
 * must expire before another site gets the ticket, even if the configuration has changed since.
 */
export interface TicketLease {
  readonly agents: readonly string[];
  readonly leaseMs: number;
  /** The grantor's wait for the longest lease. */
  readonly waitMs: number;
  /** The longest time that services had to stop after a lease. Absent: none. */
  readonly stopMs?: number;
}

/** What the group's names point at, as of the last finished route step. */
export interface Routed {
  readonly site: SiteId;
  readonly epoch: Epoch;
  /**
   * The records that they were given, where a newer configuration has others for that site; absent: it has the same.
   */
  readonly records?: readonly DnsRecordSet[];
  /** The epoch under which changed records were written since (records.ts); absent: none were. */
  readonly recordsEpoch?: Epoch;
}

export interface GroupState {
  readonly id: string;
  readonly ticket: Ticket;
  /** `approve`: what policy decides waits for a person (`proposal`). */
  readonly mode: "automatic" | "approve" | "hold" | "observe";
  /** From mode `observe` until the first ticket: the site that was last seen to serve, or null if none was. */
  readonly observed?: {
    readonly site: SiteId | null;
    /** The cluster that was lost may have enabled the group, so no gate opens until a person resumes observing. */
    readonly isRestored?: true;
  };
  /** Who holds the group and why; null in the other modes. */
  readonly holdReason: string | null;
  /** Absent: it is not on hold, or the hold has no end and the leader has not started its clock yet. */
  readonly hold?: HoldTimes;
  /** The switch that is waiting for approval, or was rejected; null: none. Only in mode `approve`. */
  readonly proposal: Proposal | null;
  /** Where the group's names point, as of the last finished route step. */
  readonly routed: Routed | null;
  /** Absent: the name servers have the records that the configuration has. */
  readonly outdated?: OutdatedRecords;
  /** Absent: the TTL of its names has never been lowered. */
  readonly formerTtl?: FormerTtl;
  /** Highest epoch that any plan or update of the records has used; the next one takes the next. */
  readonly lastEpoch: Epoch;
  /**
   * The plan under way, or the last one. Invariant: its epoch is `lastEpoch`; lower after an update of the
   * records, and after state-machine/restore.ts.
   */
  readonly plan: Plan | null;
  /** Cluster time at which the last switch ended; null before any. Hold-down counts from it. */
  readonly lastSwitchAtMs: number | null;
  /**
   * Cluster times at which the last automatic switches ended, the latest last, as many as the configuration's budget
   * has. Absent: none since a person resumed, or no budget.
   */
  readonly automaticAtMs?: readonly number[];
  /** Sites that a failed failover left behind; not candidates until a person resumes or a switch to them succeeds. */
  readonly failedSites: readonly SiteId[];
  /** Standbys whose service failed when they were primary (state-machine/failed-services.ts); absent: none. */
  readonly failedServices?: readonly SiteId[];
  /** Checks that no majority has seen pass yet (state-machine/new-checks.ts); absent: none. */
  readonly newChecks?: readonly TargetKey[];
  /** The last noted reason for not acting, so that it is noted once. */
  readonly notedCode: string | null;
  /** The code of what keeps it from being ready for a failover, as last written to the log; absent: nothing. */
  readonly notReady?: string;
  /** Its clients have lost their service, and nothing has shown since that they have it again. */
  readonly notServed?: NotServed;
  /** Its last plans that have ended, oldest first, each as one string (move.ts); absent: none. */
  readonly moves?: readonly string[];
  /** Absent: the group has never had a failsafe membership. */
  readonly failsafe?: Failsafe;
  /** Absent: it is not waiting for a takeover to give it a primary. */
  readonly takeover?: GroupTakeover;
  /** Absent: the group has no `data`, or no database has held its ticket yet. */
  readonly source?: DataSource;
  /** Absent: nothing is recorded of the present source. */
  readonly reached?: Reached;
  /** At most one for each site. Absent: none. */
  readonly rejoins?: readonly RejoinRequest[];
  readonly formerSources?: readonly FormerSource[];
  /** Each site's latest reported finding (`toldFindings` is the stored name). */
  readonly toldFindings?: readonly ReportedFinding[];
  /** The ids of the latest restarts of its databases that are in the history. */
  readonly recordedRestarts?: readonly string[];
  /** The worst first. Absent: none. */
  readonly agentFaults?: readonly AgentFault[];
  /** Absent: its primary's gate has never shut outside a switch. */
  readonly gaps?: GapTotals;
  readonly recordedGaps?: readonly RecordedGap[];
  /** The group is leaving Pointsman, or has left. */
  readonly leave?: Leave;
}

/** A switch that policy wants and a person has to approve. It has no epoch yet: that is the plan's. */
export interface Proposal {
  /** Log index of the proposal: its name. */
  readonly index: LogIndex;
  readonly plan: PlanKind;
  readonly from: SiteId | null;
  readonly to: SiteId;
  readonly reason: string;
  /** As it was when it was proposed, one line each. */
  readonly evidence: readonly string[];
  readonly proposedAtMs: number;
  /** Cluster time from which it is proposed again, if its cause persists; a rejected one does not expire. */
  readonly expiresAtMs: number;
  /** A person said no: the same switch is not proposed again while its cause lasts. */
  readonly rejected: { readonly by: string; readonly reason: string; readonly atMs: number } | null;
}

export type PlanKind = "initial" | "failover" | "failback" | "switchover" | "rollback";

/** Why a plan was decided, where its kind does not tell. `silence`: the old site's agents were not heard. */
export const PLAN_CAUSES = ["drill", "takeover", "silence"] as const;
export type PlanCause = (typeof PLAN_CAUSES)[number];

/** The ordered steps of one epoch. Invariant: at most one plan of a group is `running`. */
export interface Plan {
  readonly group: string;
  readonly epoch: Epoch;
  readonly kind: PlanKind;
  readonly from: SiteId | null;
  readonly to: SiteId;
  readonly reason: string;
  readonly cause?: PlanCause;
  /** The verdict's evidence as text, one line each, frozen at the decision. */
  readonly evidence: readonly string[];
  /** Who asked for it or approved it: a person's name; "policy" when nobody was asked. */
  readonly by: string;
  readonly status: "running" | "done" | "failed" | "rolled_back";
  /** Log index of the decision. */
  readonly index: LogIndex;
  readonly startedAtMs: number;
  /** Absent: it was decided before groups kept their moves. */
  readonly startedWallMs?: number;
  readonly endedAtMs: number | null;
  /** Why it ended as it did. */
  readonly endReason: string | null;
  /** Position of the current step in `steps`; `steps.length` when all are finished. */
  readonly cursor: number;
  readonly steps: readonly StepRecord[];
  /** A switchover whose old site was down when it was decided: its steps tolerate what those of a failover do. */
  readonly leavesDownSite?: boolean;
  /** A switchover away from a site that is shutting down. It starts no hold-down, and a failure is not rolled back. */
  readonly isForShutdown?: boolean;
  /** An operator has taken responsibility for the new site's data. */
  readonly acceptsLoss?: boolean;
  /** The first switch of an observed group, or its repetition: the service ran before it, and may run if it fails. */
  readonly isOfLiveService?: true;
  /** Known from the grant on. Absent: the group has no `data`, or the ticket goes to its source. */
  readonly loss?: DataLoss;
  /** Once it is done: how long no gate was open. Absent: there are no agents, or the old site's were not heard. */
  readonly gapMs?: number;
  /** Once it is done: how long clients were without service. Absent: no bound is known. */
  readonly outage?: MoveOutage;
  /** Set when a person aborts it: no further step begins, and it ends once the running step has ended. */
  readonly aborted: { readonly by: string; readonly reason: string; readonly atMs: number } | null;
}

/** `unknown` outcomes are retried or verified, never assumed. */
export type OutcomeKind = "done" | "failed" | "unknown";

export interface StepOutcome {
  readonly kind: OutcomeKind;
  /** Stable code of a failure, "ok" when done. */
  readonly code: string;
  /** One line for people. */
  readonly message: string;
  /** False: trying again cannot help (a foreign record, a stale epoch). */
  readonly retriable: boolean;
  /** Output of a hook, answers of servers; truncated at a limit. */
  readonly detail: string;
  /**
   * For a successful verify. `announced`: all authoritative servers give the new answer, and caches may hold the old
   * answer for a while. `observed`: all listed resolvers give it too.
   */
  readonly reached?: "announced" | "observed";
}

export interface StepRecord {
  readonly step: StepName;
  readonly status: "pending" | "begun" | "done" | "failed" | "unknown" | "skipped";
  /** Number of the attempt that is under way or ended last; 0 before the first. */
  readonly attempt: number;
  readonly begunAtMs: number | null;
  readonly finishedAtMs: number | null;
  /** The leader that began it. */
  readonly by: WitnessId | null;
  readonly outcome: StepOutcome | null;
}

/** Identifies one attempt of one step; actuators are idempotent by group, epoch and step. */
export interface StepKey {
  readonly group: string;
  readonly epoch: Epoch;
  readonly step: StepName;
  readonly attempt: number;
}

/** The idempotency key of one write by one client, the same on every retry. */
export interface SessionKey {
  /** Chosen at random by the client; unique. */
  readonly id: string;
  /** Counts the writes of the session, from 1. */
  readonly sequence: number;
}

/** The outcome of a write, as reported to its client. */
export type WriteOutcome =
  | {
      readonly kind: "accepted";
      readonly index: LogIndex;
      /** Of the plan that was decided, or null. */
      readonly epoch: Epoch | null;
      readonly message: string;
    }
  | { readonly kind: "refused"; readonly code: RefusalCode; readonly message: string };

/** The last write of one session. */
export interface SessionRecord extends SessionKey {
  /** Cluster time of that write. */
  readonly usedAtMs: number;
  readonly outcome: WriteOutcome;
}

/** The state before the first entry. */
export const EMPTY_STATE: State = {
  appliedIndex: 0 as LogIndex,
  appliedTerm: 0 as Term,
  clusterTimeMs: 0,
  config: null,
  configHash: "",
  members: [],
  nextNode: 1 as NodeId,
  witnesses: {},
  groups: {},
  history: [],
  sessions: [],
};
