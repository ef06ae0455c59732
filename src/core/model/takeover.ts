/**
 * A takeover: one witness carries on without the lost majority, on an operator's word that the silent sites are off.
 *
 * That witness becomes the only voter of a new generation of the cluster, and the others become its learners. Terms,
 * log indexes, node ids and epochs all jump, so whatever compares them prefers the new generation to the old one.
 * docs/internals/protocol.md has the rules (T1 to T6).
 */
import type { LogIndex, NodeId, SiteId, Term, WitnessId } from "../base/ids.js";
import type { WitnessConfig } from "./config.js";
import type { Member } from "./members.js";
import type { GroupState, PlanKind, State } from "./state.js";

/** What the state keeps of the last takeover. */
export interface Takeover {
  /** No two witnesses choose the same one, and it exceeds those of the previous takeover's rivals. */
  readonly generation: number;
  /** Lower node ids belong to superseded generations. */
  readonly firstNode: NodeId;
  /** The former voters in their former order, with their new node ids. */
  readonly voters: readonly { readonly node: NodeId; readonly witness: WitnessConfig }[];
  /** The configuration that listed them. */
  readonly configVersion: number;
}

/** Marks a group that a takeover has put on hold and not yet given a primary. */
export interface GroupTakeover {
  /** The site that was up and serving, and therefore keeps the group; null: none. */
  readonly staysAt: SiteId | null;
  /** The survivor missed a switch or its end, so the ticket does not show where the newest data is. */
  readonly isOutdated: boolean;
  /** False: a person has put the group on hold too. */
  readonly endsHold: boolean;
}

/** Policy decides nothing for a group on hold, so only a takeover gives it a plan of these kinds. */
export function isTakeoverPlan(group: GroupState, kind: PlanKind): boolean {
  return group.takeover !== undefined && (kind === "failover" || kind === "initial");
}

/** A takeover moves groups only while the survivor is the only voter. */
export function isBeingTakenOver({ config }: State, group: GroupState): boolean {
  return group.takeover !== undefined && config?.witnesses.length === 1;
}

/** The learners that voted before the last takeover, and get their votes back when they return. */
export function formerVoters({ members, takeover }: Pick<State, "members" | "takeover">): readonly Member[] {
  return members.filter(
    ({ role, node }) => role === "learner" && takeover?.voters.some((one) => one.node === node) === true,
  );
}

export type TakeoverMessage =
  /** A reachability check (`roll_call` is the wire name). */
  | { readonly kind: "roll_call" }
  | ReachabilityReply
  /** The receiver's generation is superseded, and it is this node in the new one. */
  | { readonly kind: "superseded"; readonly node: NodeId };

export interface ReachabilityReply {
  readonly kind: "roll_call_answer";
  readonly leader: WitnessId | null;
  readonly node: NodeId;
  readonly canVote: boolean;
  /** The end of its log. */
  readonly lastTerm: Term;
  readonly lastIndex: LogIndex;
}

/** Repeat it at one witness until the stage is `ready`, and then with `confirmed` until the stage is `ended`. */
export interface TakeoverRequest {
  readonly kind: "takeover";
  readonly to: SiteId;
  /** Allows a site that fails its promotion checks: a person takes responsibility for its data. */
  readonly despiteChecks?: boolean;
  /** The report's `confirmation`, once a person has vouched for it. Absent: nothing is changed. */
  readonly confirmed?: TakeoverConfirmation;
  readonly by: string;
}

/** What must be powered off, and stay off until it can reach the surviving witness. */
export interface TakeoverConfirmation {
  /** Sites that may be serving, and that have no agents to stop them. */
  readonly sites: readonly SiteId[];
  /** The silent agents, whose hosts may be serving. */
  readonly agents: readonly string[];
  /** The position of the report in the log. Only switches that failed before it are tried again. */
  readonly index: LogIndex;
}

export interface TakeoverReport {
  readonly witness: WitnessId;
  /** `calling`: it is finding out which witnesses answer, and the lists are empty. */
  readonly stage: "calling" | "ready" | "running" | "ended";
  /** The witness has taken over already, and only groups are left to move. */
  readonly hasTakenOver: boolean;
  /** When its history ends; null: it has none. */
  readonly knownUntilWallMs: number | null;
  readonly answering: readonly WitnessId[];
  readonly silent: readonly WitnessId[];
  readonly confirmation: TakeoverConfirmation;
  readonly groups: readonly TakeoverGroupReport[];
}

export interface TakeoverGroupReport {
  readonly group: string;
  /** `blocked`: it needs a person, as `message` says. */
  readonly stage: "ready" | "running" | "done" | "blocked";
  /** One sentence without a full stop. */
  readonly message: string;
}
