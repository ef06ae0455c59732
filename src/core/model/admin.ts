/**
 * What people and programs ask of a witness, and what it answers: the admin API as plain data.
 *
 * Reads are answered by any witness from its applied state, with its age; writes go to the leader. `witness/admin`
 * turns this into gRPC, `cli` into text. Refusals carry one of the closed codes of code.ts.
 */

import type { Epoch, LogIndex, NodeId, SiteId, Term, WitnessId } from "../base/ids.js";
import { shortened } from "../base/shortened.js";
import type { AccessCommand, AccessReport, TlsReport } from "./access.js";
import type { ReportedPorts } from "./agents/agent.js";
import type { FailsafeStatus } from "./agents/failsafe-status.js";
import type { LeaveCommand } from "./agents/leave.js";
import type { RefusalCode } from "./code.js";
import type { ConfigAdopt, ConfigApply } from "./config-change.js";
import type { DataLoss, DataStatus } from "./database/data.js";
import type { Maintenance, MaintenanceCommand } from "./maintenance.js";
import type { Member } from "./members.js";
import type { Move } from "./move.js";
import type { ReceiverReport } from "./notify.js";
import type { OwnProbe, SiteVerdict } from "./observation.js";
import type { AuditRecord, GroupState, SessionKey, StepName, WitnessRecord, WriteOutcome } from "./state.js";
import type { ClientStatus } from "./status/clients.js";
import type { Readiness } from "./status/readiness.js";
import type { TakeoverReport, TakeoverRequest } from "./takeover.js";

/**
 * The client's idempotency key for a write, so that it is applied once however often it is sent. Without one, a write
 * whose answer is lost has to be looked up before it is retried. A `transfer` is idempotent and needs none.
 */
interface WithSession {
  readonly session?: SessionKey;
}

/** What every write that names a group may carry. */
interface OnGroup extends WithSession {
  /** The group's `lastEpoch` as the client saw it. If it has changed since, the write is refused as `outdated`. */
  readonly ifEpoch?: Epoch;
}

/** A write that overrides what other people have decided. */
interface Overriding extends OnGroup {
  /** The log index as of which the client saw the group. A later proposal, rejection or hold makes it `outdated`. */
  readonly ifIndex?: LogIndex;
}

export type AdminRequest =
  /** `linearizable`: confirm with a quorum first (ReadIndex), else the witness's own applied state. */
  | { readonly kind: "status"; readonly linearizable: boolean; readonly filter?: StatusFilter }
  /** The last moves of the group. */
  | { readonly kind: "moves"; readonly group: string }
  | { readonly kind: "explain"; readonly group: string }
  | ({
      readonly kind: "switchover";
      readonly group: string;
      readonly to: SiteId;
      /** Allows a site that fails its promotion checks: a person takes responsibility for its data. */
      readonly despiteChecks?: boolean;
      /** Skips the drain; refused (`not_eligible`) unless the witnesses see the primary down. */
      readonly primaryDown?: boolean;
      /**
       * The operator vouches that every host of the group whose agent is silent, and may be serving on the failsafe, is
       * powered off until this request is answered. Also accepted while a plan is running to the same site.
       */
      readonly primaryOff?: boolean;
      /** The move is part of a drill, and pages nobody unless it fails. */
      readonly drill?: boolean;
      readonly by: string;
      readonly reason: string;
    } & OnGroup)
  | ({
      readonly kind: "hold";
      readonly group: string;
      /** The hold ends by itself after this long; absent: it lasts until `resume`. Never shortens an earlier hold. */
      readonly forMs?: number;
      readonly by: string;
      readonly reason: string;
    } & OnGroup)
  | ({ readonly kind: "resume"; readonly group: string; readonly by: string } & Overriding)
  /** Retry the rejoin of a site's database now. `discard`: give up the writes that it is waiting with. */
  | ({
      readonly kind: "rejoin";
      readonly group: string;
      readonly site: SiteId;
      readonly discard?: boolean;
      /** Instead, let the primary resume although its database has gone back in time. */
      readonly acceptRestore?: boolean;
      /** Instead, let the new machine at this address replace the former one of its agent. */
      readonly acceptHost?: string;
      readonly by: string;
    } & OnGroup)
  /** Begin the proposed switch, after evaluating it again. `to`: only if it is to this site; null: any site. */
  | ({
      readonly kind: "approve";
      readonly group: string;
      readonly to: SiteId | null;
      readonly by: string;
      readonly reason: string;
    } & Overriding)
  | ({
      readonly kind: "reject";
      readonly group: string;
      /** Only if the proposed switch is to this site; absent: any site. */
      readonly to?: SiteId;
      readonly by: string;
      readonly reason: string;
    } & OnGroup)
  /** Stop the running plan, if it can be rolled back. */
  | ({
      readonly kind: "abort";
      readonly group: string;
      readonly by: string;
      readonly reason: string;
    } & OnGroup)
  | ({ readonly kind: "transfer"; readonly to: WitnessId } & WithSession)
  | (MaintenanceCommand & WithSession)
  /** `fromLeader`: a follower passes on the leader's report, if it can get one. */
  | { readonly kind: "members"; readonly fromLeader?: boolean }
  /** What a switchover to that site would do now, and why it would be refused. */
  | { readonly kind: "plan"; readonly group: string; readonly to: SiteId }
  | { readonly kind: "access" }
  | TakeoverRequest
  | LeaveWrite
  | AccessWrite
  | ConfigWrite
  | MemberWrite;

/** Which groups a status includes (status-filter.ts). A group must meet every given condition. */
export interface StatusFilter {
  /** Names, or patterns with `*` and `?`; one of them must match. */
  readonly groups?: readonly string[];
  /** Groups that are primary at this site, or on their way from or to it. */
  readonly site?: string;
  /** True: only groups with a problem. */
  readonly problems?: boolean;
  /** If more than this many groups match, each is reported in brief. */
  readonly briefAbove?: number;
}

/** The result of filtering the groups. */
export interface StatusSelection {
  /** How many groups the cluster has. */
  readonly configured: number;
  /** How many match the names and the site, with or without a problem. */
  readonly matching: number;
  /** The groups lack evidence, steps and the targets that are up; the witnesses' observations are left out. */
  readonly brief: boolean;
  /** No group has the site of the filter. */
  readonly unknownSite: boolean;
}

/** Begins to take the groups out of Pointsman, or declares further standbys off. */
export type LeaveWrite = Extract<LeaveCommand, { kind: "leave" }> & WithSession;

/** Requests that change who may use the cluster. */
export type AccessWrite = WithSession &
  (
    | Extract<AccessCommand, { kind: "access_grant" | "access_invite" }>
    /** `force` false: the receiving witness refuses if a witness or a site would go down. It never reaches the log. */
    | (Extract<AccessCommand, { kind: "access_revoke" }> & { readonly force?: boolean })
  );

/** Requests that change the configuration, or where it comes from. The receiving witness has read and tried it. */
export type ConfigWrite = (ConfigApply | ConfigAdopt) & WithSession;

/** Requests that change who takes part in the log. */
export type MemberWrite = WithSession &
  /** A new witness joins as a learner. */
  (
    | {
        readonly kind: "member_add";
        readonly witness: WitnessId;
        readonly site: SiteId | null;
        readonly peers: readonly string[];
        readonly admin: string;
        readonly dns: string | null;
        readonly metrics?: string;
        readonly dashboard?: string;
        readonly by: string;
      }
    | { readonly kind: "member_promote"; readonly witness: WitnessId; readonly by: string }
    | {
        readonly kind: "member_remove";
        readonly witness: WitnessId;
        /** Proceed even if too few live voters would remain, or its replacement was just called off. */
        readonly force: boolean;
        readonly by: string;
      }
    /**
     * A new member, a learner at first, takes the place of the voter `witness` as soon as it has caught up. Null or
     * empty fields keep the voter's values.
     */
    | {
        readonly kind: "member_replace";
        readonly witness: WitnessId;
        /** Another name for the new one: then both can be alive until the swap. */
        readonly successor: WitnessId | null;
        readonly site: SiteId | null;
        readonly peers: readonly string[];
        readonly admin: string | null;
        readonly dns: string | null;
        readonly metrics?: string;
        readonly dashboard?: string;
        /** Proceed even if the old one seems alive, or too few live voters remain in the meantime. */
        readonly force: boolean;
        readonly by: string;
      }
  );

/**
 * Replicates `data` as a command without effect, on the leader only: to measure the log, and to see that it
 * still takes writes. It is never forwarded, and has its own stream (witness/admin/exercise.ts).
 */
export interface ExerciseRequest {
  readonly kind: "exercise";
  readonly data: string;
}

/** Requests that go to the leader, and change the replicated state or the leadership. */
export type WriteRequest = Exclude<
  AdminRequest,
  { kind: "status" | "explain" | "moves" | "members" | "plan" | "access" | "takeover" }
>;

/** Whether the request may have been decided when its answer is lost. */
export function isWrite(request: AdminRequest | ExerciseRequest): request is WriteRequest | ExerciseRequest {
  return !["status", "explain", "moves", "members", "plan", "access", "takeover"].includes(request.kind);
}

/** Whether the write changes who takes part in the log. */
export function isMemberWrite(write: WriteRequest): write is MemberWrite {
  switch (write.kind) {
    case "member_add":
    case "member_promote":
    case "member_remove":
    case "member_replace":
      return true;
    case "switchover":
    case "hold":
    case "resume":
    case "rejoin":
    case "approve":
    case "reject":
    case "abort":
    case "transfer":
    case "maintenance":
    case "leave":
    case "access_grant":
    case "access_revoke":
    case "access_invite":
    case "config_apply":
    case "config_adopt":
      return false;
  }
}

/** Whether the write grants or revokes access. */
export function isAccessWrite(write: WriteRequest): write is AccessWrite {
  return write.kind === "access_grant" || write.kind === "access_revoke" || write.kind === "access_invite";
}

/** Whether the write changes the configuration, or where it comes from. */
export function isConfigWrite(write: WriteRequest): write is ConfigWrite {
  return write.kind === "config_apply" || write.kind === "config_adopt";
}

export type AdminResponse =
  | { readonly kind: "access"; readonly report: AccessReport }
  | { readonly kind: "status"; readonly status: StatusReport }
  | { readonly kind: "explain"; readonly explanation: Explanation }
  | { readonly kind: "moves"; readonly report: MovesReport }
  | { readonly kind: "members"; readonly report: MembersReport }
  | { readonly kind: "plan"; readonly preview: PlanPreview }
  | { readonly kind: "takeover"; readonly report: TakeoverReport }
  /** The write is decided: committed at `index`. */
  | Extract<WriteOutcome, { kind: "accepted" }>
  | Refusal;

export interface Refusal {
  readonly kind: "refused";
  readonly code: RefusalCode;
  /** Names the field, the value and the remedy. */
  readonly message: string;
  readonly leader: WitnessId | null;
}

export interface StatusReport {
  readonly cluster: string;
  readonly witness: WitnessId;
  readonly raft: {
    readonly term: Term;
    readonly leader: WitnessId | null;
    readonly role: "leader" | "follower" | "candidate" | "pre-candidate";
    readonly commit: LogIndex;
    readonly applied: LogIndex;
    readonly lastIndex: LogIndex;
    readonly recovering: boolean;
    /** Why the disk of the answering witness neither votes nor leads yet, with the remedy; null: it may. */
    readonly noVoice: string | null;
    /** Why this whole report is out of date, with the remedy: the witness is superseded, removed or catching up. */
    readonly outdated?: string;
    /** Of the answering witness. Age of its oldest pending write if over an election timeout, else null. In ms. */
    readonly disk: { readonly stalledMs: number | null };
    /** Leader only: what it knows of each peer. */
    readonly peers: readonly {
      readonly witness: WitnessId;
      readonly match: LogIndex;
      readonly active: boolean;
      readonly state: string;
      /** It answers, but has written none of its missing entries for this long (over an election timeout). Unit: ms. */
      readonly slowMs: number | null;
      /** How long it has been silent: more than an election timeout. Unit: ms. */
      readonly silentMs: number | null;
    }[];
  };
  /** Since this witness last heard from a leader (0 on the leader itself); null: never. Unit: ms. */
  readonly leaderContactAgeMs: number | null;
  /** While it hears no leader: the other witnesses that it does not hear either. Absent: none, or that is not known. */
  readonly unheard?: readonly string[];
  readonly clusterTimeMs: number;
  readonly configVersion: number | null;
  /** This witness's file has a change that is not in force. Once the cluster stores its text, the process decides. */
  readonly configDiffers: boolean;
  /**
   * Why the cluster does not accept this witness's newer configuration, with the remedy; null: it may accept it, or
   * there is none.
   */
  readonly configRefusal: string | null;
  readonly witnesses: readonly WitnessRecord[];
  /** Who takes part in the log, including learners. */
  readonly members: readonly MemberReport[];
  readonly groups: readonly GroupReport[];
  readonly agents: readonly AgentHeard[];
  /** Added by the process, as the core knows no connections. */
  readonly tls?: TlsReport;
  /** Also added by the process: the path of this witness's file, if that lists none of the other witnesses. */
  readonly loneFile?: string;
  /** Likewise: the groups that have no fence only because the stored text does not state one. Absent: none. */
  readonly unstatedFences?: readonly string[];
  /** Likewise: this witness, and the witnesses and agents connected to it. */
  readonly runtimes?: readonly RuntimeReport[];
  /** Absent: the configuration has no `notify`. */
  readonly receivers?: readonly ReceiverReport[];
  /** The sites under maintenance. Absent: none. */
  readonly maintenance?: readonly Maintenance[];
  /** Absent: no filter was given. */
  readonly selection?: StatusSelection;
}

/** The versions of the Node.js that a process runs on, and of its HTTP/2 library. */
export interface RuntimeReport {
  /** `witness/NAME` or `agent/NAME`. */
  readonly name: string;
  readonly node: string;
  readonly nghttp2?: string;
}

export interface MovesReport {
  readonly group: string;
  /** Oldest first. */
  readonly moves: readonly Move[];
  /** Always true; released clients read it. */
  readonly kept: boolean;
}

/** Who takes part in the log, by the answering witness's applied state; the leader adds each one's progress. */
export interface MembersReport {
  /** The witness that answers. */
  readonly witness: WitnessId;
  readonly leader: WitnessId | null;
  /** The leader's node id among the members; null: no leader is known. */
  readonly leaderNode: NodeId | null;
  readonly appliedIndex: LogIndex;
  /** What the log may hold (log-version.ts). */
  readonly logVersion: number;
  /** Last index of the answering witness's log: what the others catch up with, when it leads. */
  readonly lastIndex: LogIndex;
  /** "Now" for all ages in this report. */
  readonly clusterTimeMs: number;
  /** Leader only: a change of Raft's configuration is not finished; the next one has to wait. */
  readonly changeRunning: boolean;
  readonly members: readonly MemberReport[];
}

export interface MemberReport {
  readonly member: Member;
  /** Null from a follower, and for a member that the leader knows nothing about. */
  readonly progress: MemberProgress | null;
  /** True: it lost its vote in a takeover, and gets it back automatically. */
  readonly rejoins?: boolean;
}

/** What a leader knows of a member's log. */
export interface MemberProgress {
  /** Highest index known to be on its disk. */
  readonly match: LogIndex;
  /** Heard from within an election timeout; true for the leader itself. */
  readonly active: boolean;
  /** Raft's replication state: StateProbe, StateReplicate, StateSnapshot. */
  readonly state: string;
  /**
   * Not null while a snapshot is being sent to it: the bytes it has confirmed, and the total. The total is known only
   * at the end, because the snapshot is encoded as it is sent.
   */
  readonly snapshot: { readonly confirmedBytes: number; readonly totalBytes: number | null } | null;
  /** Why the leader refuses the peer that connects under its name, such as `other_disk`; null: it is accepted. */
  readonly refused: string | null;
  /**
   * Why the log cannot yet be upgraded to the leader's release: `older_release`, or `not_heard` for a member that may
   * run one. Null: this member does not block the upgrade.
   */
  readonly holdsUpgrade: string | null;
  /** It lost durable log entries and does not vote until it has recovered all that it had acknowledged. */
  readonly recovering: boolean;
}

/** An agent that the answering witness hears directly, not through another witness. */
export interface AgentHeard {
  readonly agent: string;
  /** Since its newest report. Unit: ms. */
  readonly ageMs: number;
  readonly groups: readonly {
    readonly group: string;
    /** The epoch under which it lets traffic in; null: its gate is shut. */
    readonly serving: Epoch | null;
    /** Why nothing can be held there; null: nothing is wrong. */
    readonly trouble: string | null;
    /** The systemd unit that `trouble` is about. */
    readonly unit?: string;
    /** Whether its services may be running; absent: it has none. */
    readonly running?: boolean;
    /** True: traffic may pass without a lease, whatever `serving` says. */
    readonly ungated?: boolean;
    readonly ports?: ReportedPorts;
    /** As in `DataFacts`. Within a process only. */
    readonly whyAsynchronous?: string;
  }[];
}

export interface GroupReport {
  readonly group: GroupState;
  readonly sites: readonly SiteVerdict[];
  /** How the old primary is kept from serving; `none` is shown as "unfenced". */
  readonly fence: "none" | "exec" | "agent";
  /** Why the group stays or moves (`standing` is the wire name). */
  readonly standing: PolicyStatus;
  readonly readiness: Readiness;
  /** The groups that move as one, this one included, in their order. Absent: it moves alone. */
  readonly together?: readonly string[];
  /** Absent: agents do not fence the group. */
  readonly failsafe?: FailsafeStatus;
  /** Current even without a leader. Absent: the group has no `client` check. */
  readonly clients?: ClientStatus;
  /** One for each site, while the answering witness hears no leader and `sites` is therefore old. Else absent. */
  readonly ownProbes?: readonly OwnProbe[];
  /** The longest TTL of its records. Absent in a brief report. Unit: ms. */
  readonly cacheMs?: number;
  /** Absent in a brief report, and if the group has no `data`. */
  readonly data?: DataReport;
}

/** A group's databases, as their agents last described them to the answering witness. */
export interface DataReport extends Omit<DataStatus, "behind"> {
  /** The site that has every acknowledged write; null before the first primary. */
  readonly source: SiteId | null;
  /** A site whose `ageMs` exceeds this may have changed since. */
  readonly staleAfterMs: number;
  /** The latest of the group's kept moves that may have lost data. */
  readonly lastLoss?: DataLoss & { readonly epoch: Epoch };
  /** The latest that moved the data, whatever it lost. */
  readonly lastSwitch?: DataLoss & { readonly epoch: Epoch };
}

/** Why a group moves or stays, at this moment. */
export interface PolicyStatus {
  readonly action: "stay" | "switch" | "plan";
  /** Stable code of the reason (policy.ts lists them). */
  readonly code: string;
  /** One sentence for people. */
  readonly message: string;
  readonly evidence: readonly string[];
  /** Something is wrong although nothing is done: worth a note in the log. */
  readonly noteworthy: boolean;
  /** The failover that the group would have begun if it did not observe, or were not on hold. */
  readonly withheld?: WithheldMove;
  /** The progress of another group that the running plan waits for. */
  readonly awaited?: string;
  /** Why the running plan's fence cannot end yet. */
  readonly blockedBy?: string;
}

export interface WithheldMove {
  readonly to: string;
  /** The site's database is not evaluated while the group is observed. */
  readonly needsFitData: boolean;
}

/**
 * What would end a refusal: `wait`: it clears by itself; `despite_checks`: a person takes responsibility for the site's
 * data; `repair`: something has to be changed first.
 */
export const PLAN_REMEDIES = ["wait", "despite_checks", "repair"] as const;
export type PlanRemedy = (typeof PLAN_REMEDIES)[number];

export interface PlanRefusal {
  readonly code: RefusalCode;
  readonly message: string;
  /** Absent with `no_leader`. */
  readonly remedy?: PlanRemedy;
}

/** What a switchover would do. Nothing is committed. */
export interface PlanPreview {
  readonly group: string;
  readonly from: SiteId | null;
  readonly to: SiteId;
  readonly steps: readonly StepPreview[];
  /** Why it would be refused now; null: it would begin. */
  readonly refusal: PlanRefusal | null;
  /** Why the witness that was asked could not carry it out if it led; another one leads, and may be able to. */
  readonly obstacle?: string;
  /** Readiness for a failover, regardless of `to`. Absent if a new fault has just been found. */
  readonly readiness?: Readiness;
  /** The share of each group that moves together with it, itself included, in their order. Absent: it moves alone. */
  readonly together?: readonly SharePreview[];
  /** True if a `drain` step would run at a site that is down; a switchover with `primaryDown` skips it. Else absent. */
  readonly drainsDownSite?: boolean;
}

export interface SharePreview extends Pick<PlanPreview, "group" | "from" | "steps" | "refusal"> {
  /** The groups that serve at the new site before this one gets it. */
  readonly after: readonly string[];
  /** What the others do if one of its steps fails in a failover: `wait` for a person, or go to the `next` site. */
  readonly onFailure: string;
}

export interface StepPreview {
  readonly step: StepName;
  /** Description of what is run or asked. */
  readonly what: string;
  /** Time limit for one attempt. */
  readonly deadlineMs: number;
  /** With all attempts and the pauses between them; null: it is tried until it succeeds. */
  readonly longestMs: number | null;
  /** The median of its latest runs; null: none is known. */
  readonly usualMs: number | null;
  /** How many runs that is. */
  readonly runs: number;
}

export interface Explanation {
  readonly group: string;
  readonly report: GroupReport;
  /** The latest audit records of the group, newest last. */
  readonly recent: readonly AuditRecord[];
  /** What would have to change for the group to move, one line each. */
  readonly missing: readonly string[];
  readonly asOfIndex: LogIndex;
  /** As in the status. */
  readonly configRefusal: string | null;
}

/** A refusal; `leader`: who leads, if that helps the caller. */
export function refuse(code: RefusalCode, message: string, leader: WitnessId | null = null): Refusal {
  return { kind: "refused", code, message, leader };
}

/** Maximum number of groups listed when the requested one does not exist. */
const GROUPS_NAMED_MAX = 20;

/** The message of `unknown_group`. */
export function unknownGroupText(group: string, known: readonly string[]): string {
  if (known.length === 0) return `group ${group} is not configured, and neither is any other`;
  return `group ${group} is not configured; there are: ${shortened(known, GROUPS_NAMED_MAX)}`;
}
