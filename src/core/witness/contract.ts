/**
 * The whole contract between the core and the world: two closed unions, `Input` and `Effect`.
 *
 * The runtime hands in inputs and performs the effects in order. Nothing else passes between core and drivers. What
 * must wait until a write is durable stands in the `release` of its `persist`, so that no driver can send it early by
 * mistake.
 */
import type { Epoch, LogIndex, NodeId, SiteId, Term, WitnessId } from "../base/ids.js";
import type { AdminRequest, AdminResponse, ExerciseRequest, WriteRequest } from "../model/admin.js";
import type { AgentReply, AgentReport } from "../model/agent.js";
import type { GroupConfig, ProbeSpec, TargetKey } from "../model/config.js";
import type { ConfigMessage } from "../model/config-change.js";
import type { BeatAge } from "../model/heartbeat.js";
import type {
  CredentialWarning,
  DeliveryKey,
  DeliveryResult,
  NotifyCommand,
  OwedMessage,
  ReceiverConfig,
} from "../model/notify.js";
import type { Look, ProbeResult, View, ViewPart, ViewRequest } from "../model/observation.js";
import type { PreflightResult } from "../model/readiness.js";
import type { FormerRecords } from "../model/records.js";
import type { AuditRecord, Plan, Routed, State, StepKey, StepOutcome } from "../model/state.js";
import type { Entry, HardState, Message, Snapshot } from "../raft/types.js";
import type { BootstrapMessage } from "./bootstrap.js";

/** The replicated state after `index`, which stands for the log up to there. */
export interface StateSnapshot extends Snapshot {
  readonly data: State;
}

/** Who this disk is to Raft. Written before anything else on the disk, because the meaning of the log depends on it. */
export interface Adopted {
  /** Never used again for another disk. */
  readonly node: NodeId;
  /**
   * The voters before the first entry, in order: node ids 1, 2, … Empty for one that joined later and learns
   * the configuration from the log.
   */
  readonly bootstrap: readonly WitnessId[];
  /**
   * Not null: this disk may vote and stand (bootstrap.ts). The disks that began the cluster, in the order of
   * `bootstrap`; empty for one that joined later, and in directories of former releases, which had no bootstrap.
   */
  readonly founders: readonly string[] | null;
}

/** Where another witness is reached. */
export interface PeerAddress {
  readonly witness: WitnessId;
  /** host:port, each a path of its own. */
  readonly addresses: readonly string[];
}

/** What one witness sends to another, one way; none of it waits for an answer on the wire. */
export type PeerMessage =
  | { readonly kind: "raft"; readonly message: Message }
  | { readonly kind: "view"; readonly view: View }
  | { readonly kind: "view_part"; readonly part: ViewPart }
  | { readonly kind: "view_request"; readonly request: ViewRequest }
  /** The sender's probes of these targets were just refused. */
  | { readonly kind: "probe_again"; readonly targets: readonly TargetKey[] }
  /** When these heartbeats last came to the sender itself. */
  | { readonly kind: "beats"; readonly ages: readonly BeatAge[] }
  /** Before the cluster has begun, and to whoever does not know that it has. */
  | BootstrapMessage
  /**
   * A write that a client brought to a follower, for the leader of `term` and for no later one, so that a
   * leader that comes back from a crash does not decide it again. `request` is unique across witnesses and
   * restarts.
   */
  | {
      readonly kind: "forward";
      readonly request: string;
      readonly term: Term;
      readonly write: WriteRequest;
    }
  | { readonly kind: "forwarded"; readonly request: string; readonly response: AdminResponse }
  /**
   * The answer to a witness whose Raft messages are refused. `other_disk`: its witness id is a member's, on another
   * disk. `no_member`: no member has its id.
   */
  | { readonly kind: "refused"; readonly code: "other_disk" | "no_member"; readonly message: string }
  /** Asks the leader to write the command; repeated until the state shows it. */
  | { readonly kind: "notify"; readonly command: NotifyCommand }
  | ConfigMessage
  /** A report of an agent, passed on to the leader. */
  | { readonly kind: "agent_report"; readonly report: AgentReport }
  /** The leader's reply to an agent, for the witness to pass on. */
  | { readonly kind: "agent_reply"; readonly reply: AgentReply };

export type Input =
  /** First input of an incarnation: what the disk held, and the monotonic clock at that moment. */
  | {
      readonly kind: "restored";
      readonly monoMs: number;
      readonly hardState: HardState;
      /** Place of the last entry that the log no longer holds; 0 and 0 for a whole log. */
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
   * Time: monotonic ms of this process, which go on while its machine sleeps; the same without its sleep; and wall ms
   * for people. One comes before any other input when `tickMs` or more have passed since the last, so that a witness
   * that stood still knows it before it hears anything.
   */
  | {
      readonly kind: "tick";
      readonly monoMs: number;
      readonly awakeMs: number;
      readonly wallMs: number;
      /** For which share of the time since the last tick the thread worked, 0 to 1; absent: 0. */
      readonly busy?: number;
      /** The failback windows that are open by the wall clock, as the configuration writes them; absent: none. */
      readonly openWindows?: readonly string[];
    }
  | {
      readonly kind: "message";
      readonly from: WitnessId;
      /** The disk of the sender, as it says itself. */
      readonly disk: string;
      /** The newest log version that the sender can read; absent: 0. */
      readonly logVersion?: number;
      readonly message: PeerMessage;
    }
  | { readonly kind: "persisted"; readonly write: number }
  /** The answer to `compact`: entries up to `base` are gone from the disk. */
  | { readonly kind: "compacted"; readonly base: LogIndex }
  /** A snapshot (a Raft message with one) was handed over whole, or given up. */
  | { readonly kind: "snapshot_sent"; readonly to: WitnessId; readonly index: LogIndex; readonly ok: boolean }
  | {
      readonly kind: "probed";
      readonly target: TargetKey;
      readonly probe: number;
      readonly result: ProbeResult;
    }
  /** The target has ended a connection that its last probe had left open. */
  | { readonly kind: "probe_closed"; readonly target: TargetKey }
  /** A beat of that heartbeat, from somebody who may send it. */
  | { readonly kind: "beat"; readonly name: string }
  | { readonly kind: "looked"; readonly look: Look }
  /** Also unasked, of a check that somebody else has had made. */
  | { readonly kind: "preflighted"; readonly result: PreflightResult }
  | { readonly kind: "actuated"; readonly key: StepKey; readonly outcome: StepOutcome }
  | { readonly kind: "notified"; readonly result: DeliveryResult }
  /** All that is wrong with the certificates, keys and tokens that this witness knows of. */
  | { readonly kind: "credentials"; readonly warnings: readonly CredentialWarning[] }
  | { readonly kind: "request"; readonly id: string; readonly request: AdminRequest | ExerciseRequest }
  /** From an agent that is connected here. Nothing proves its name. */
  | { readonly kind: "agent_report"; readonly report: AgentReport }
  /** The client went away: its answer is not wanted any more. */
  | { readonly kind: "abandoned"; readonly id: string }
  /** The process was asked to stop: a leader hands over first. Answered by `halt`. */
  | { readonly kind: "stop" };

/** A step to carry out. */
interface StepEffect {
  readonly key: StepKey;
  readonly plan: Plan;
  readonly group: GroupConfig;
  /** What the group's names say until now. */
  readonly routed: Routed | null;
  /** What else they may say, from earlier configurations; absent: nothing. */
  readonly formerRecords?: readonly FormerRecords[];
  /** The longest that it may take, retries inside included. */
  readonly deadlineMs: number;
}

export type Effect =
  /**
   * Write durably, in order; then send what waited for it (`release`) and hand in `persisted`. A `snapshot` was
   * received: it replaces the whole log, in the same step as the rest.
   */
  | {
      readonly kind: "persist";
      readonly write: number;
      readonly hardState: HardState | null;
      readonly snapshot: StateSnapshot | null;
      readonly entries: readonly Entry[];
      readonly release: readonly { readonly to: WitnessId; readonly message: PeerMessage }[];
    }
  /** Who this disk is from now on, durable before any `persist` that follows. */
  | { readonly kind: "adopt"; readonly adopted: Adopted }
  /**
   * Write this snapshot, then let go of the log before `keepFrom`; in the background, other writes go on. Answered by
   * `compacted`; one at a time.
   */
  | { readonly kind: "compact"; readonly snapshot: StateSnapshot; readonly keepFrom: LogIndex }
  /** Who the other witnesses are from now on, and where. */
  | { readonly kind: "peers"; readonly peers: readonly PeerAddress[] }
  /** `urgent`: heartbeats, votes, acknowledgements, views: small, over every connection. */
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
      /** If the target allows it, keep the connection for so long; its end before that is a `probe_closed`. */
      readonly keepOpenMs?: number;
    }
  /** Find out where the group's names point, and change nothing. Answered by `looked`, within seconds. */
  | { readonly kind: "look"; readonly group: GroupConfig }
  /** Do the harmless part of each step of the group. Answered by `preflighted`, with the same two numbers. */
  | {
      readonly kind: "preflight";
      readonly group: GroupConfig;
      readonly primary: SiteId | null;
      /** What the group's names should say. */
      readonly routed: Routed | null;
      /** What else they may say, from earlier configurations. */
      readonly formerRecords?: readonly FormerRecords[];
      readonly epoch: Epoch;
      readonly configVersion: number;
    }
  /** Run a step of a plan; its end comes back as `actuated`. */
  | ({ readonly kind: "actuate" } & StepEffect)
  /** Write changed records as a route step would, outside of any switch; its end comes back as `actuated`. */
  | ({ readonly kind: "update_records" } & StepEffect)
  /** This witness leads no longer: stop what still runs for that key, as far as it can be stopped. */
  | { readonly kind: "cancel"; readonly key: StepKey }
  /** Send the message, once. Answered by `notified`, within the receiver's timeout. */
  | {
      readonly kind: "notify";
      readonly key: DeliveryKey;
      readonly cluster: string;
      readonly receiver: ReceiverConfig;
      readonly message: OwedMessage;
    }
  | { readonly kind: "reply"; readonly id: string; readonly response: AdminResponse }
  /**
   * To that incarnation of that agent, over every connection that it has to this witness; if it has none, nothing is
   * done.
   */
  | { readonly kind: "agent_reply"; readonly reply: AgentReply }
  | { readonly kind: "publish"; readonly event: PublishedEvent }
  /** Stop the process with that exit code, after what was persisted before is durable. */
  | { readonly kind: "halt"; readonly code: number; readonly reason: string };

export type PublishedEvent =
  /** `failed`: an attempt of a step ended without success. Not known of what came with a snapshot. */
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
