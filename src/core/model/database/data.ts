/**
 * What the core knows about a group's database: roles and positions, never a product.
 *
 * The *source* is the site whose database has every acknowledged write. A newly promoted database acknowledges nothing
 * until the log names it as the source, so a switch that fails before then can go back without loss.
 * docs/internals/protocol.md has the rules (C1 to C12).
 */
import type { Epoch, LogIndex, SiteId } from "../../base/ids.js";
import type { GroupConfig } from "../config.js";
import type { GroupState, Plan, StepOutcome } from "../state.js";
import type { Branch, DataHistory, HistoryLimits } from "./history.js";
import type { MissingLog } from "./resumed.js";

/** The name under which witnesses evaluate whether a site's data is fit, as a check for promotion. */
export const DATA_TARGET = "database state";
/** The code of an agent's fault while its rejoin needs an operator. */
export const REJOIN_WAITS = "rejoin_waits";
/** The code of the primary's fault while another server streams under a standby's name. */
export const STANDBY_IMPOSTOR = "standby_impostor";
/** The code of the fault that a server's configuration has an error. It stops no switch, but people must hear of it. */
export const CONFIG_BROKEN = "database_config";
/** A rejoin saves and discards up to this many transactions without asking. Only `DataSource.covers` raises it. */
export const DISCARD_MAX = 10;
/** How long a host may take to stop its database after the lease has ended. Unit: ms. */
export const DATA_STOP_MS = 250;

/** Where the history is counted, each log file adds this much to a position: a standby does not know their sizes. */
export const LOG_FILE_BYTES = 2 ** 32;

export interface DataConfig {
  /** How far behind a standby may be and still take over. Null: `loss: none`. */
  readonly lossBytes: number | null;
  /** How long a standby may need to apply what it has received. */
  readonly applyMs: number;
  /** Without a synchronous standby, commits wait. Absent: the primary continues alone. */
  readonly isStrict?: boolean;
  /** `confirmCrash: false`. It is the default, and stored only because 0.5.0 reads it. */
  readonly skipsConfirm?: boolean;
  /** `confirmCrash: true`: a crash that the primary's agent reports has to last for `confirm` too. */
  readonly confirmsCrash?: boolean;
  /** With `lossBytes`: how long a silent primary is waited for. Absent: `SILENCE_WAIT_MS`. */
  readonly waitMs?: number;
}

/**
 * `primary`: writable. `standby`: answers, read-only. `stopped`: has data and is certainly not writable, but does not
 * answer, as while it starts as a standby or is being rebuilt. `unknown`: may be writable.
 */
export const DATA_ROLES = ["primary", "standby", "stopped", "empty", "unknown"] as const;

/**
 * A server's place in a site whose servers elect a leader among themselves. `leader`: it leads them, or was their last
 * primary and has no successor. `spare`: another one leads. `leaderless`: none does.
 */
export const MEMBER_STATES = ["leader", "spare", "leaderless"] as const;

/** One reading of a database. Positions are bytes of log, and 0 if it does not answer. */
export interface DataFacts {
  readonly role: (typeof DATA_ROLES)[number];
  /** The branch of history that the database writes or has received; empty if it does not answer. */
  readonly timeline: string;
  /** The end of a primary's log, or of what a standby has received and stored. */
  readonly position: number;
  /** The complete writes that the database has stored, or fewer while it still replays them. Absent: unknown. */
  readonly history?: DataHistory;
  /** Primary: a token that changes when clients write, but not with test writes, markers or checkpoints. */
  readonly activity?: string;
  /**
   * Why the database does not answer; why a standby could not be promoted, such as a paused replay; or why nobody knows
   * whether a primary takes writes.
   */
  readonly problem?: string;
  /** Role `unknown`: the database is recovering from a crash. It takes no writes now, but may at any moment. */
  readonly isRecovering?: true;
  /** The last crash after which the running server has restarted its processes by itself. */
  readonly recovery?: Restart;
  /** Role `stopped`: the failure that ended the server or its last start, in its own words if it gave any. */
  readonly whyStopped?: string;
  /** Role `stopped`: somebody has tried to start the server, and only the agent can, because it starts read-only. */
  readonly isStartRefused?: true;
  /** The server that last answered has died without a shutdown, and nothing but the agent will start it again. */
  readonly hasCrashed?: true;
  /** The server does not answer, and systemd or the package manager is at work, and may be about to start it. */
  readonly isRestarting?: true;
  /** Role `unknown`: since the last reading it has answered nothing, not even a new connection with an error. */
  readonly isSilent?: true;
  /** The database answers, and its driver has work for an `upkeep` job. */
  readonly needsUpkeep?: true;
  /** Absent: this is the only server at its site. */
  readonly member?: (typeof MEMBER_STATES)[number];
  /** Why this kind of database cannot keep `loss: none`; absent if it can. */
  readonly whyAsynchronous?: string;
  /** With `whyAsynchronous`: each write is still on its own disk before it is acknowledged. */
  readonly isDurable?: boolean;
  /** The database is not writable now, but would be if somebody started it, or its site elected it. */
  readonly startsWritable?: boolean;
  /** Primary: the sites that stream from it. Absent: none. */
  readonly followers?: readonly Follower[];
  /** Primary: servers that stream under a site's name, but are not its managed standby. Absent: none. */
  readonly impostors?: readonly Impostor[];
  /** Primary: the sites that each commit waits for. Absent: none. */
  readonly waitsFor?: readonly SiteId[];
  /** Primary: it acknowledges no commit until the next `sync` job. */
  readonly holdsCommits?: boolean;
  /** Primary: its last `sync` job had `awaitsStandby`. */
  readonly awaitsStandby?: boolean;
  /** Primary: the log that it keeps for the other sites. */
  readonly retainedBytes?: number;
  /** Standby: the site that it streams from, with a history that is known to match. */
  readonly following?: SiteId;
  /** Standby: the estimated time to apply what it has received. */
  readonly applyMs?: number;
  /** Standby: the reader that its replay waits for. `applyMs` leaves that wait out, because the agent can end it. */
  readonly blockingReader?: string;
  /** What a running rejoin is doing, such as "copying: 1.2 GB of 8 GB". */
  readonly progress?: string;
  /** The writes that the last rejoin found only here. The finding survives restarts, until the next promotion. */
  readonly diverged?: Diverged;
  /** Why clients could not write, if this were their primary. Absent: no reason is known. */
  readonly writeFailure?: WriteFailure;
  /** Absent: the disks that hold the data and the log have room, or nothing is known about them. */
  readonly disk?: DiskProblem;
}

/** The part of a reading that leaves the agent. */
type ReportedFacts = Omit<
  DataFacts,
  | "writeFailure"
  | "isRecovering"
  | "recovery"
  | "needsUpkeep"
  | "whyStopped"
  | "isStartRefused"
  | "hasCrashed"
  | "isRestarting"
  | "isSilent"
>;

export function reportedFacts(facts: DataFacts): ReportedFacts {
  const { writeFailure: _, isRecovering: _recovering, needsUpkeep: _upkeep, ...rest } = facts;
  const {
    whyStopped: _why,
    isStartRefused: _refused,
    hasCrashed: _crashed,
    isRestarting: _restarting,
    isSilent: _silent,
    recovery: _recovery,
    ...reported
  } = rest;
  return reported;
}

/** A server has come back that had crashed, or that somebody other than its agent had stopped. */
export interface Restart {
  /** Unique among the group's restarts. */
  readonly id: string;
  /** Why the server had stopped. */
  readonly why: string;
}

export interface WriteFailure {
  /** The reason, in the server's own words if it gives any. */
  readonly why: string;
  /** The server or the file system has confirmed a storage error, so another site may do better. */
  readonly isStorage: boolean;
}

export interface DiskProblem {
  readonly why: string;
  /** The disk is full, out of inodes or quota, read-only or broken. False: it is nearly full. */
  readonly hasFailed: boolean;
}

export interface Follower {
  readonly site: SiteId;
  /** The position that the follower has confirmed as stored. */
  readonly position: number;
}

export interface Impostor extends Follower {
  /** The address that the impostor connects from. */
  readonly address: string;
}

/** Writes that the source does not have. */
export interface Diverged {
  /** Identifies exactly these writes, so that consent to discard them covers no others. */
  readonly id: string;
  /** Null: they cannot be counted, as in an unrelated database. */
  readonly transactions: number | null;
  /** The directory on that host in which they are kept. */
  readonly keptIn: string;
  /** Nothing is discarded until an operator agrees. */
  readonly isWaiting: boolean;
  /** Such as "3 rows in blog.wp_comments". Absent: not known. */
  readonly tables?: string;
}

/** The source's latest reading. Agents and witnesses pass it on, so that it outlives the source (last-reading.ts). */
export interface SourceReading {
  /** The epoch of the `DataSource`. */
  readonly epoch: Epoch;
  /** `incarnation` identifies the agent's process, and `seq` numbers that process's readings. */
  readonly incarnation: number;
  readonly seq: number;
  readonly timeline: string;
  readonly position: number;
  /** The newest branches of the source's history. Absent: it reports none. */
  readonly branches?: readonly Branch[];
  /** As in `DataHistory`; absent if there is none. */
  readonly durable?: readonly Branch[];
  /** With `loss: none`, the followers' positions include what impostors have confirmed. */
  readonly followers: readonly Follower[];
  readonly ageMs: number;
  /** How long after this reading the source is known to have kept its lease without being read. */
  readonly unreadMs: number;
}

/** The replicated record of where the data is. */
export interface DataSource {
  readonly site: SiteId;
  /** The epoch under which the site became the source, or a later one from an accepted restore. */
  readonly epoch: Epoch;
  /** The other sites that have every acknowledged write, because each commit waits for them. */
  readonly synced: readonly SiteId[];
  /**
   * The sites that a switch without loss has left behind, until they are synced again. Whatever only they have was
   * still waiting for its commit, unless its client had asked not to wait for a standby. Absent: none.
   */
  readonly covers?: readonly SiteId[];
  /** The token of the request that wrote this record; 0 after a restore, until the source is writable again. */
  readonly token: number;
}

/** The replicated record of how far the source has got. */
export interface Reached {
  readonly branches: readonly Branch[];
  /** As in `SourceReading`. */
  readonly durable?: readonly Branch[];
  readonly activity: string;
  /** The sites that have ever streamed from this source, with their last recorded positions. */
  readonly followers: readonly Follower[];
  /** Cluster time. */
  readonly atMs: number;
  /** What an accepted restore has given up; absent once the source has resumed. */
  readonly abandons?: readonly Branch[];
  /** The group was removed from the configuration after this record was written. */
  readonly wasRemoved?: true;
}

/** What a database must have before it is made writable. */
export interface Expected extends HistoryLimits {
  /** The standbys, each with the part of its confirmations that it must still have. */
  readonly confirmed: readonly Follower[];
  /** A standby that may have later writes is about to report. */
  readonly isPending?: boolean;
  readonly abandons?: readonly Branch[];
}

export const NOTHING_EXPECTED: Expected = { reached: [], elsewhere: [], lossBytes: 0, confirmed: [] };

/** The source's database has gone back in time. */
export interface Behind {
  /** The database's newest branches now, so that accepting this restore does not also accept an older one. */
  readonly branches: readonly Branch[];
  readonly why: string;
  /** A site that has the missing writes, but that no failover would go to. */
  readonly newer?: SiteId;
  /** The loss is only suspected, because another site cannot be read. */
  readonly isUnproven?: true;
}

/** The holder's request to be recorded as the source. It applies only while the record's token is `after` (0: none). */
export interface SyncRequest {
  readonly epoch: Epoch;
  readonly after: number;
  readonly token: number;
  readonly synced: readonly SiteId[];
}

/** An operator's last `rejoin` for a site. */
export interface RejoinRequest {
  readonly site: SiteId;
  readonly index: LogIndex;
  /** The `Diverged.id` that may be discarded. */
  readonly discard?: string;
}

export interface RestartedCommand extends Restart {
  readonly kind: "restarted";
  /** The agent has not started it. */
  readonly isRecovery?: boolean;
  readonly group: string;
  readonly site: SiteId;
}

export type DataCommand =
  /** `branches`: a new source's history, in case it is lost and restored before its first reading is heard. */
  | ({ readonly kind: "synced"; readonly group: string; readonly branches?: readonly Branch[] } & SyncRequest)
  /** Here and below, `epoch` is the epoch of the `DataSource`. */
  | ({ readonly kind: "reached"; readonly group: string; readonly epoch: Epoch } & Omit<
      Reached,
      "atMs" | "abandons" | "wasRemoved"
    >)
  | {
      readonly kind: "accept_restore";
      readonly group: string;
      readonly epoch: Epoch;
      readonly branches: readonly Branch[];
      readonly abandons: readonly Branch[];
      readonly by: string;
      /** For the history: what is given up. */
      readonly detail: string;
    }
  | ({
      readonly kind: "rejoin";
      readonly group: string;
      readonly by: string;
      /** For the history: what only that site has. */
      readonly detail?: string;
    } & Omit<RejoinRequest, "index">);

/** What an agent reports about its database. */
export interface DataClaim {
  readonly facts: ReportedFacts;
  /** The database is the source with the ticket, or an observed primary, but has taken no writes for `forMs`. */
  readonly unwritable?: WriteFailure & { readonly forMs: number };
  readonly reading?: SourceReading;
  readonly request?: SyncRequest;
  /** Why the last rejoin failed, while the database does not follow the source. */
  readonly rejoinFailure?: string;
  /** Why the source stays read-only. `epoch` is the epoch of the `DataSource`. */
  readonly behind?: Pick<Behind, "branches" | "why"> & { readonly epoch: Epoch };
  /** The log that the database lacked when it last resumed as the source. Reported until its next rejoin. */
  readonly resumedWithout?: MissingLog;
  /** The agent's last restart of the server, while that is recent. */
  readonly restart?: Restart;
  /** Instead, its last recovery without the agent. */
  readonly recovery?: Restart;
  /** The primary has crashed, a synced standby could take over, and the group is not on hold. */
  readonly hasCrashed?: boolean;
  /** This standby has less than it confirmed, according to the source. */
  readonly disputes?: boolean;
  /** Always true, and read only by witnesses of 0.5.0. */
  readonly knowsStrict?: boolean;
  /** The last test write. */
  readonly verified?: { readonly epoch: Epoch; readonly outcome: StepOutcome };
}

/** What the leader tells the agents of a group that has `data`. */
export interface DataReply {
  /** `loss: none`. */
  readonly isSynchronous: boolean;
  readonly isStrict?: boolean;
  /** A plan is moving the ticket away, so a stopped database stays stopped. (A wire name, unrelated to `leave`.) */
  readonly isLeaving: boolean;
  readonly isOnHold: boolean;
  readonly source?: DataSource;
  readonly reading?: SourceReading;
  /** Absent: there is no source. */
  readonly expected?: Expected;
  /** An operator's last `rejoin` for the agent's own site. */
  readonly rejoin?: RejoinRequest;
  /** The sites that are shutting down, so that commits should stop waiting for them. Absent: none. */
  readonly shuttingDown?: readonly SiteId[];
}

/** What a switch may have lost. Both 0: nothing. Null: unknown. */
export interface DataLoss {
  /** How far the new site was behind the source's last reading. */
  readonly behindBytes: number | null;
  /** For how long the source may have gone on writing after that reading. */
  readonly unseenMs: number | null;
  /** Why both are 0: the old primary was drained, or its commits waited for the new site. */
  readonly basis?: "drained" | "synced";
  /** What the old primary's rejoin has since found only there. */
  readonly setAside?: Pick<Diverged, "transactions">;
}

/** A group's data as one witness sees it, for people. */
export interface DataStatus extends Omit<DataConfig, "skipsConfirm" | "confirmsCrash" | "waitMs"> {
  readonly sites: readonly SiteData[];
  /** For the leader's own use. `abandons`: all that the source is known to have had. */
  readonly behind?: Behind & { readonly abandons: readonly Branch[] };
}

export interface SiteData {
  readonly site: SiteId;
  /** Null: no agent there has reported a database. */
  readonly facts: DataFacts | null;
  /** The age of the report that `facts` come from. */
  readonly ageMs: number | null;
  /** Null: the lag is unknown, or this site is the source. */
  readonly behindBytes: number | null;
  readonly isSynced: boolean;
  /** Why the site could not take over; null if it could, or is the source. */
  readonly unfit: string | null;
  readonly rejoinFailure?: string;
}

/** Whether the log vouches that `site` has every acknowledged write. */
export function hasAllWrites({ source }: GroupState, site: SiteId): boolean {
  return source !== undefined && (source.site === site || source.synced.includes(site));
}

/** Whether the plan has stopped the source, and its new site has confirmed all of the source's log. */
export function hasDrained(plan: Plan, source: DataSource | undefined): boolean {
  const isDone = plan.steps.some(({ step, outcome }) => step === "drain" && outcome?.kind === "done");
  return isDone && plan.from === source?.site && plan.leavesDownSite !== true;
}

/** Whether the data may have moved without this log's knowledge, as before a restore of the witnesses or a takeover. */
export function isSourceInDoubt({ source, reached, agentFaults = [] }: GroupState): boolean {
  if (source === undefined || reached?.abandons !== undefined) return false;
  return source.token === 0 || agentFaults.some(({ seen }) => seen !== undefined);
}

/** Whether the group is back after its removal, and anybody may have changed its databases meanwhile. */
export function isSourceUnwatched(state: GroupState): boolean {
  return state.reached?.wasRemoved === true && isSourceInDoubt(state);
}

/** Whether `loss: none` forbids promoting `site`. The ticket's site passed this test when it got the ticket. */
export function isUnsynced({ data }: GroupConfig, state: GroupState, site: SiteId): boolean {
  if (data?.lossBytes !== null || state.source === undefined) return false;
  return !hasAllWrites(state, site) && state.ticket.site !== site;
}

export function mayHaveLost(loss: DataLoss | undefined): boolean {
  return loss !== undefined && (loss.behindBytes !== 0 || loss.unseenMs !== 0);
}

export function mayBeWritable({ role }: DataFacts): boolean {
  return role === "primary" || role === "unknown";
}
