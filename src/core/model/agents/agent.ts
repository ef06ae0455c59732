/**
 * What agents and witnesses tell each other about tickets: complete reports and replies, sent repeatedly.
 *
 * An agent sends its whole report to every witness: at each renewal, and at once when something has changed. A witness
 * that does not lead forwards it to the leader. The reply returns along every path that the report took, and the leader
 * sends an unsolicited one when something has changed for the agent. So any one path is enough, a lost message only
 * causes a delay, and duplicates are harmless. docs/internals/protocol.md has the rules of both sides and their proof.
 * agent-pace.ts limits the messages of an agent with many groups.
 */

import type { Epoch, LogIndex, SiteId } from "../../base/ids.js";
import type { DataClaim, DataReply } from "../database/data.js";
import type { PlanKind, StepKey, StepOutcome } from "../state.js";
import type { HostFault } from "../status/readiness.js";
import type { FailsafeMember, FailsafeReport, MembershipVersion } from "./failsafe.js";
import type { Gap, GateChange } from "./gap.js";
import type { LeaseTerms } from "./lease.js";
import type { DepartureReport, LeaveOrder } from "./leave.js";
import type { ServiceChange } from "./service-change.js";
import type { ShutdownStage } from "./shutdown.js";

/** Everything that an agent holds and requests. */
export interface AgentReport {
  /** Its name in the configuration. */
  readonly agent: string;
  /** Which run of the agent's process this is: a number drawn at random at its start. */
  readonly incarnation: number;
  /** Grows with each report of one incarnation, from 1. */
  readonly seq: number;
  readonly groups: readonly AgentGroupReport[];
  /**
   * The hardware addresses of its host, separated by spaces; empty: it has no virtual address. Absent: not reported.
   */
  readonly hardware?: string;
  /** One for each group; absent: it has no group. */
  readonly failsafe?: readonly FailsafeReport[];
  /** Where it listens for other agents, as host:port; absent: nowhere. */
  readonly address?: string;
  /** True: it runs in the process of a witness, and stops with it. */
  readonly inWitness?: boolean;
  /** Names the running kernel that holds its gates: a reboot or a clone changes it. Absent: unknown. */
  readonly host?: string;
  /** What its machine keeps across a reboot, and a clone lacks, such as "ip 10.1.0.10". Absent: nothing. */
  readonly machineIds?: readonly string[];
  /** The IP address that it connected from, added by the witness that received the report. Only for people. */
  readonly remote?: string;
  /** It drops replies from before this entry of the log. Absent: it shuts down, and no leader has answered it. */
  readonly heardIndex?: LogIndex;
  /** The agent's clock. It runs during suspend, and a restart may reset it. */
  readonly clockMs?: number;
  /** Added by a witness that relays the report while it is short of CPU, or soon after. */
  readonly isRelayShortOfCpu?: boolean;
  /** Always true, and read only by witnesses of 0.5.0. */
  readonly canLeave?: boolean;
  /** The groups that have left this host, or have begun to. Absent: none. */
  readonly left?: readonly DepartureReport[];
  /** Absent: its host is not shutting down. */
  readonly shutdown?: ShutdownStage;
}

/** What an agent says of one group. */
export interface AgentGroupReport {
  readonly group: string;
  /** The highest epoch that it has ever seen, across restarts; it obeys no lower one. 0: none. */
  readonly seen: Epoch;
  /** The lease that it asks for; null: none. Invariant: its kernel timer is started before this is sent. */
  readonly renew: LeaseRequest | null;
  /** The epoch under which it lets traffic in; null: the gate is closed. */
  readonly serving: Epoch | null;
  /** Nothing of this epoch or a lower one is open or running here, nor ever will be. 0: nothing is promised. */
  readonly released: Epoch;
  /** Why nothing could be held here now (a tool that fails); null: nothing is wrong. */
  readonly trouble: string | null;
  /** How orders ended, until a reply no longer lists them. */
  readonly outcomes: readonly OrderOutcome[];
  /** What served the group on this host before an agent ran here for the first time; absent: nothing. */
  readonly found?: string;
  /** What its last preflight check found; absent: nothing. */
  readonly faults?: readonly HostFault[];
  /** False: the group's services on this host are known to be stopped. Absent: it has none here. */
  readonly running?: boolean;
  /** Why they could not be stopped; absent: no stop has failed. */
  readonly stopFailure?: string;
  /** Absent: the group has no database here. */
  readonly data?: DataClaim;
  /** True: traffic may pass here without a lease, now or after a restart. */
  readonly ungated?: boolean;
  /** The oldest gap that the leader has not recorded yet. */
  readonly gap?: Gap;
  /** When the gate first opened under its last epoch, and when it last shut. Absent: not recently. */
  readonly opened?: GateChange;
  readonly shut?: GateChange;
  /** Grows whenever a witness's prompt finds the watched processes running. Absent: never. */
  readonly looks?: number;
  /** Absent: it fences no ports, or is of 0.5.0. */
  readonly ports?: ReportedPorts;
  /** The systemd unit that `trouble` is about. */
  readonly unit?: string;
  /** Another program moves its addresses, so an open gate does not show that clients arrive. */
  readonly isIndirect?: boolean;
  /** Absent: nothing that the agent sees would explain a failing check. */
  readonly service?: ServiceChange;
}

/** The value of `found` for a host that has only the group's services. It is part of the protocol. */
export const SERVICES_FOUND = "runs the group's services";

/** A group's `ports` in an agent's file, as written there. No witness reads it: it is for the hosts that join later. */
export interface ReportedPorts {
  /** Those of `tcp` and `udp`, such as "443/udp". */
  readonly named: readonly string[];
  readonly assumed: readonly string[];
  readonly open: readonly string[];
  /** Without the word `witnesses`. */
  readonly allow: readonly string[];
}

/** A request for a lease. The same request is repeated until it is answered or abandoned. */
export interface LeaseRequest {
  /** Numbers the lease requests of one incarnation, from 1 (`ask` is the wire name). */
  readonly ask: number;
  readonly epoch: Epoch;
  /** The `leaseMs` that the agent's timer was computed from; a longer one than the ticket allows is not answered. */
  readonly leaseMs: number;
}

export interface OrderOutcome {
  readonly key: StepKey;
  readonly outcome: StepOutcome;
}

/** What the leader tells one incarnation of an agent. */
export interface AgentReply {
  readonly agent: string;
  readonly incarnation: number;
  /** The newest report of that incarnation that the leader knows. */
  readonly seq: number;
  /** The last entry of the log that this was made from. A reply older than one already received is stale. */
  readonly index: LogIndex;
  readonly terms: LeaseTerms;
  /** One for each group that is in the report, lists the agent, or involves it in a former failsafe membership. */
  readonly groups: readonly AgentGroupReply[];
  /**
   * The `hardware` of the agents that hold these groups at other sites: on a shared network they legitimately answer
   * for the addresses. Absent: there are none, or one of them has not reported it.
   */
  readonly holderHardware?: string;
}

/** What the leader says of one group to an agent. */
export interface AgentGroupReply {
  readonly group: string;
  /** The epoch under which the agent's site holds the ticket; null: it does not, or the agent is not listed there. */
  readonly held: Epoch | null;
  /** No lease of this epoch or a lower one will be granted again: whatever is open under it is closed. 0: none. */
  readonly over: Epoch;
  /** The granted request: the lease counts from when its timer was started. Null: none. */
  readonly renewed: number | null;
  /**
   * The plan is past its promotion, so the holder may let traffic in, and resume its database without an order. What is
   * open already stays open without it.
   */
  readonly serve: boolean;
  /** The epoch of a plan under way to the agent's site: it can be persisted before it is needed. Null: none. */
  readonly coming: Epoch | null;
  /** Who has the ticket; null: nobody. */
  readonly primary: SiteId | null;
  /** Hooks to run now; each is repeated until its outcome is in the log. */
  readonly orders: readonly Order[];
  /** The membership version (`floor` is the wire name). Absent: the group has never had a failsafe membership. */
  readonly floor?: MembershipVersion;
  /** For a holder: the failsafe members of version `floor` (`panel` is the wire name). Absent: no membership. */
  readonly panel?: readonly FailsafeMember[];
  /** How long services may outlast a lease: for a holder, as the ticket records it. Absent: not at all. */
  readonly stopMs?: number;
  /** Absent: the group has no `data`. */
  readonly data?: DataReply;
  /** True: nothing relies on this agent's gate yet, so a new agent leaves the traffic alone. */
  readonly ungated?: boolean;
  /** With `ungated`: the agents of the other sites, which it asks for news of a ticket while no leader answers. */
  readonly peers?: readonly PeerAgent[];
  /** True: the group has a ticket that relies on every gate, so none may be bypassed. */
  readonly gated?: boolean;
  /** The log has the reported gaps up to that number. */
  readonly recordedGaps?: number;
  /** For the holder in a planned move: hold back new connections. A `drain` order waits this long for the others. */
  readonly requestsMs?: number;
  /** Only for an agent that reports a shutdown: a switch from or to its site is under way. */
  readonly isMoving?: boolean;
  /** The agent's part in the group's leave. */
  readonly leave?: LeaveOrder;
}

export type PeerAgent = Omit<FailsafeMember, "token">;

/** One of the agent's own hooks that a plan waits for: `key.step` is `drain` or `promote`. */
export interface Order {
  readonly key: StepKey;
  readonly plan: PlanKind;
  readonly from: SiteId | null;
  readonly to: SiteId;
  readonly reason: string;
  /** Time limit of the hook, from its start; 0: it is not run. Unit: ms. */
  readonly deadlineMs: number;
  /** True: the promotion of a database waits for this agent alone, which may let traffic in as soon as it is done. */
  readonly isSole?: boolean;
  /** True: the plan is a switchover, but from a site that is down. */
  readonly leavesDownSite?: boolean;
}
