/**
 * The whole contract between the core and the outside world: two closed unions, `Input` and `Effect`.
 *
 * The runtime supplies inputs and performs the effects in order. Nothing else passes between core and drivers. Anything
 * that must wait until a write is durable goes in the `release` of its `persist`, so that no driver can send it early
 * by mistake.
 */

import type { Epoch, LogIndex, NodeId, SiteId, Term, WitnessId } from "../base/ids.js";
import type { AdminRequest, AdminResponse, ExerciseRequest, WriteRequest } from "../model/admin.js";
import type { AgentReply, AgentReport } from "../model/agents/agent.js";
import type { GroupConfig, ProbeSpec, TargetKey } from "../model/config.js";
import type { ConfigMessage } from "../model/config-change.js";
import type { BeatAge } from "../model/heartbeat.js";
import type { MembersMessage } from "../model/members.js";
import type {
  Alarm,
  AlarmResult,
  CredentialWarning,
  DeliveryKey,
  DeliveryResult,
  NotifyCommand,
  OwedMessage,
  ReceiverConfig,
} from "../model/notify.js";
import type { Discovery, ProbeResult, View, ViewPart, ViewRequest } from "../model/observation.js";
import type { FormerRecords } from "../model/records.js";
import type { AuditRecord, Plan, Routed, State, StepKey, StepOutcome } from "../model/state.js";
import type { OutageStart } from "../model/status/move-outage.js";
import type { PreflightResult } from "../model/status/readiness.js";
import type { TakeoverMessage } from "../model/takeover.js";
import type { Entry, HardState, Message, Snapshot } from "../raft/types.js";
import type { BootstrapMessage } from "./members/bootstrap.js";

/** The replicated state after `index`, which replaces the log up to that index. */
export interface StateSnapshot extends Snapshot {
  readonly data: State;
}

/**
 * This disk's Raft identity. Written before anything else on the disk, because the meaning of the log depends on it.
 */
export interface Adopted {
  /** Never reused for another disk. */
  readonly node: NodeId;
  /**
   * The voters before the first entry, in order: node ids 1, 2, … Empty for a disk that joined later and learns the
   * configuration from the log.
   */
  readonly bootstrap: readonly WitnessId[];
  /**
   * Non-null if this disk may vote and campaign (bootstrap.ts). The disks that founded the cluster, in `bootstrap`
   * order. Empty for a disk that joined later, and in directories from earlier releases, which had no bootstrap.
   */
  readonly founders: readonly string[] | null;
}

/** Where another witness is reached. */
export interface PeerAddress {
  readonly witness: WitnessId;
  /** host:port; each is a separate network path. */
  readonly addresses: readonly string[];
}

/** One-way messages between witnesses. The transport never waits for a response. */
export type PeerMessage =
  | {
      readonly kind: "raft";
      readonly message: Message;
      /** In a vote: the time since the sender last heard a leader, led, or started. Absent: zero. */
      readonly quietMs?: number;
      /** In a heartbeat: the last entry that the leader has applied, if the follower may lack it. */
      readonly appliedIndex?: number;
    }
  | { readonly kind: "view"; readonly view: View }
  | { readonly kind: "view_part"; readonly part: ViewPart }
  | { readonly kind: "view_request"; readonly request: ViewRequest }
  /** The sender's probes of these targets were just refused. */
  | { readonly kind: "probe_again"; readonly targets: readonly TargetKey[] }
  /** To the leader, from log version 16. */
  | { readonly kind: "outage_starts"; readonly starts: readonly OutageStart[] }
  /** When the sender last received these heartbeats directly. */
  | { readonly kind: "beats"; readonly ages: readonly BeatAge[] }
  /** Sent before the cluster has formed, and to any witness that does not know that it has. */
  | BootstrapMessage
  /**
   * A write that a client sent to a follower, addressed to the leader of `term` only, so that a leader that comes back
   * from a crash does not decide it again. `request` is unique across witnesses and restarts.
   */
  | {
      readonly kind: "forward";
      readonly request: string;
      readonly term: Term;
      readonly write: WriteRequest;
    }
  | { readonly kind: "forwarded"; readonly request: string; readonly response: AdminResponse }
  /**
   * The answer to a witness whose Raft messages are refused. `other_disk`: its witness id belongs to a member with a
   * different disk. `no_member`: no member has its id.
   */
  | { readonly kind: "refused"; readonly code: "other_disk" | "no_member"; readonly message: string }
  /** Asks the leader to write the command; repeated until the state shows it. */
  | { readonly kind: "notify"; readonly command: NotifyCommand }
  | ConfigMessage
  | MembersMessage
  | TakeoverMessage
  /** An agent's report, relayed to the leader. */
  | { readonly kind: "agent_report"; readonly report: AgentReport }
  /** The leader's reply to an agent, for the witness to relay. */
  | { readonly kind: "agent_reply"; readonly reply: AgentReply };

export type Input =
  /** First input of an incarnation: what the disk held, and the monotonic clock at that moment. */
  | {
      readonly kind: "restored";
      readonly monoMs: number;
      readonly hardState: HardState;
      /** Position of the last entry that the log no longer holds; 0 and 0 for an uncompacted log. */
      readonly base: { readonly index: LogIndex; readonly term: Term };
      readonly entries: readonly Entry[];
      /** Null: the state before the first entry. */
      readonly snapshot: StateSnapshot | null;
      /** Null: this disk has never taken part. */
      readonly adopted: Adopted | null;
      /** The UUID of this disk. */
      readonly disk: string;
      readonly recovering: { readonly ackedIndex: LogIndex; readonly term: Term } | null;
    }
  /**
   * Time: this process's monotonic ms including machine sleep, the same excluding sleep, and wall-clock ms for display.
   * A tick precedes any other input once `tickMs` or more have passed since the last one, so a witness that was paused
   * finds out before it handles anything else.
   */
  | {
      readonly kind: "tick";
      readonly monoMs: number;
      readonly awakeMs: number;
      readonly wallMs: number;
      /** The fraction of time since the last tick that the thread was busy, 0 to 1; absent: 0. */
      readonly busy?: number;
      /** The thread has recently spent much of its time waiting for a processor. */
      readonly isShortOfCpu?: boolean;
      /** The failback windows that are open by the wall clock, as written in the configuration; absent: none. */
      readonly openWindows?: readonly string[];
    }
  | {
      readonly kind: "message";
      readonly from: WitnessId;
      /** The sender's disk, as claimed by the sender. */
      readonly disk: string;
      /** The newest log version that the sender can read. */
      readonly logVersion: number;
      readonly message: PeerMessage;
    }
  | { readonly kind: "persisted"; readonly write: number }
  /** The answer to `compact`: entries up to `base` are gone from the disk. */
  | { readonly kind: "compacted"; readonly base: LogIndex }
  /** `fault`: what is wrong and the remedy, as a phrase to follow "its disk"; null: nothing. */
  | { readonly kind: "disk_checked"; readonly fault: string | null }
  /** A snapshot (a Raft message with one) was fully delivered, or abandoned. */
  | { readonly kind: "snapshot_sent"; readonly to: WitnessId; readonly index: LogIndex; readonly ok: boolean }
  | {
      readonly kind: "probed";
      readonly target: TargetKey;
      readonly probe: number;
      readonly result: ProbeResult;
    }
  /** The target has closed a connection that its last probe had left open. */
  | { readonly kind: "probe_closed"; readonly target: TargetKey }
  /** A beat for that heartbeat, from an authorised sender. */
  | { readonly kind: "beat"; readonly name: string }
  | { readonly kind: "looked"; readonly look: Discovery }
  /** May also arrive unsolicited, for a check that someone else requested. */
  | { readonly kind: "preflighted"; readonly result: PreflightResult }
  | { readonly kind: "actuated"; readonly key: StepKey; readonly outcome: StepOutcome }
  | { readonly kind: "powered_off"; readonly group: string; readonly outcome: StepOutcome }
  | { readonly kind: "notified"; readonly result: DeliveryResult }
  | { readonly kind: "alarmed"; readonly alarm: Alarm; readonly result: AlarmResult }
  /** All known problems with certificates, keys and tokens. */
  | { readonly kind: "credentials"; readonly warnings: readonly CredentialWarning[] }
  | { readonly kind: "request"; readonly id: string; readonly request: AdminRequest | ExerciseRequest }
  /** From an agent that is connected here. Its name is not authenticated. `monoMs` only measures gaps. */
  | { readonly kind: "agent_report"; readonly report: AgentReport; readonly monoMs?: number }
  /** A connection in the name of a configured agent was refused. `why` includes the remedy. */
  | { readonly kind: "agent_refused"; readonly agent: string; readonly why: string }
  /** The client disconnected and no longer needs a response. */
  | { readonly kind: "abandoned"; readonly id: string }
  /** The process was asked to stop: a leader hands over first. Answered by `halt`. */
  | { readonly kind: "stop" };

/** A step to carry out. */
export interface StepEffect {
  readonly key: StepKey;
  readonly plan: Plan;
  readonly group: GroupConfig;
  /** Where the group's names currently point. */
  readonly routed: Routed | null;
  /** Other values they may have, from earlier configurations; absent: none. */
  readonly formerRecords?: readonly FormerRecords[];
  /** Maximum duration, including internal retries. */
  readonly deadlineMs: number;
}

export type Effect =
  /**
   * Write durably, in order; then send what waited for it (`release`) and deliver `persisted`. If there is a received
   * `snapshot`, it replaces the whole log, in the same step as the rest.
   */
  | {
      readonly kind: "persist";
      readonly write: number;
      readonly hardState: HardState | null;
      readonly snapshot: StateSnapshot | null;
      readonly entries: readonly Entry[];
      readonly release: readonly { readonly to: WitnessId; readonly message: PeerMessage }[];
    }
  /** This disk's identity from now on. It must be durable before any later `persist`. */
  | { readonly kind: "adopt"; readonly adopted: Adopted }
  /**
   * Write this snapshot, then discard the log before `keepFrom`. Runs in the background while other writes continue.
   * Answered by `compacted`; one at a time.
   */
  | { readonly kind: "compact"; readonly snapshot: StateSnapshot; readonly keepFrom: LogIndex }
  /** Prove that the disk takes a write and has room. Answered by `disk_checked`; one at a time. */
  | { readonly kind: "check_disk" }
  /** The other witnesses and their addresses from now on. */
  | { readonly kind: "peers"; readonly peers: readonly PeerAddress[] }
  /** `urgent`: a small message (heartbeat, vote, acknowledgement, view) that is sent over every connection. */
  | {
      readonly kind: "send";
      readonly to: WitnessId;
      readonly message: PeerMessage;
      readonly urgent: boolean;
    }
  | {
      readonly kind: "probe";
      readonly target: TargetKey;
      readonly probe: number;
      readonly spec: ProbeSpec;
      readonly timeoutMs: number;
      /** How long to keep the connection open, if the target allows it. An earlier close produces `probe_closed`. */
      readonly keepOpenMs?: number;
      /** The log has the target as last seen down. */
      readonly wasDown?: boolean;
    }
  /** Find out where the group's names point, and change nothing. Answered by `looked`, within seconds. */
  | { readonly kind: "look"; readonly group: GroupConfig }
  /** Do the harmless part of each step of the group. Answered by `preflighted`, with the same two numbers. */
  | {
      readonly kind: "preflight";
      readonly group: GroupConfig;
      readonly primary: SiteId | null;
      /** Where the group's names should point. */
      readonly routed: Routed | null;
      /** Other values they may have, from earlier configurations. */
      readonly formerRecords?: readonly FormerRecords[];
      readonly epoch: Epoch;
      readonly configVersion: number;
    }
  /** Run a step of a plan; its outcome comes back as `actuated`. */
  | ({ readonly kind: "actuate" } & StepEffect)
  /** Write changed records as a route step would, outside of any switch; its outcome comes back as `actuated`. */
  | ({ readonly kind: "update_records" } & StepEffect)
  /** This witness lost leadership: stop whatever is still running for that key, as far as possible. */
  | { readonly kind: "cancel"; readonly key: StepKey }
  /** Run the group's `powerOff` hook for the site that holds `epoch`. Answered by `powered_off`, within its timeout. */
  | { readonly kind: "power_off"; readonly group: GroupConfig; readonly site: SiteId; readonly epoch: Epoch }
  /** Send the message, once. Answered by `notified`, within the receiver's timeout. */
  | {
      readonly kind: "notify";
      readonly key: DeliveryKey;
      readonly cluster: string;
      readonly receiver: ReceiverConfig;
      readonly message: OwedMessage;
      /** What to send in place of the message's own notices (alerts/present.ts). */
      readonly notices: OwedMessage["notices"];
      /** The URL to link to. */
      readonly dashboard?: string | undefined;
    }
  /** Send this witness's own alarm, once. Answered by `alarmed`, within the receiver's timeout. */
  | {
      readonly kind: "alarm";
      readonly cluster: string;
      readonly receiver: ReceiverConfig;
      readonly alarm: Alarm;
      readonly dashboard?: string | undefined;
      /** From 1. */
      readonly attempt: number;
    }
  | { readonly kind: "reply"; readonly id: string; readonly response: AdminResponse }
  /** Send to that incarnation of the agent over all its connections to this witness. Does nothing if there are none. */
  | { readonly kind: "agent_reply"; readonly reply: AgentReply }
  /** Deliver an extra tick as soon as the clock has reached that time, unless a regular one has by then. */
  | { readonly kind: "wake"; readonly atMonoMs: number }
  /** Ask the agent for a report now, if it is connected to this witness. */
  | { readonly kind: "prompt_agent"; readonly agent: string }
  | { readonly kind: "publish"; readonly event: PublishedEvent }
  /** Stop the process with that exit code, once all earlier writes are durable. */
  | { readonly kind: "halt"; readonly code: number; readonly reason: string };

export type PublishedEvent =
  /** `failed`: an attempt of a step ended without success. Unknown for records that arrived in a snapshot. */
  | { readonly kind: "audit"; readonly record: AuditRecord; readonly failed?: true }
  | {
      readonly kind: "role";
      readonly term: Term;
      readonly role: string;
      readonly leader: WitnessId | null;
    }
  /** The group's names point elsewhere now. */
  | { readonly kind: "routed"; readonly group: string; readonly site: SiteId }
  | { readonly kind: "warning"; readonly code: string; readonly message: string };
