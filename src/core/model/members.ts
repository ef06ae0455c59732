/**
 * Who takes part in the log: the members as the replicated state knows them, and the look-ups that
 * the whole core shares.
 *
 * A witness is a name that operators give; a member is that witness on one disk, and Raft knows it by its node id. The
 * two are kept apart because a disk can be lost: a witness that comes back without it has forgotten its votes and what
 * it acknowledged, so it must come back as another member. Invariants, maintained by state-machine/apply-members.ts:
 * node ids only grow and are never used again; a witness has one member, or two while one replaces the other; a member
 * is replaced by at most one other; the voters are exactly the witnesses of the replicated configuration.
 */
import type { NodeId, SiteId, WitnessId } from "../base/ids.js";
import type { WitnessConfig } from "./config.js";

/**
 * One witness on one disk.
 *
 * While a witness is replaced under its own name, the old member and the new one share the witness id. Raft's
 * traffic for that id goes to the newest one (`memberOf`): the old one is lost, or about to be.
 */
export interface Member {
  readonly witness: WitnessId;
  /** Its id in Raft. */
  readonly node: NodeId;
  readonly site: SiteId | null;
  /** `host:port`, one per carrier; at least one. */
  readonly peers: readonly string[];
  readonly admin: string;
  readonly dns: string | null;
  /** Only while it is a learner; a voter has these two in the configuration. */
  readonly metrics?: string;
  readonly dashboard?: string;
  /** A learner receives the log and neither votes nor counts. */
  readonly role: "voter" | "learner";
  /**
   * The disk that it was bound to; null: not bound yet. Once bound, no other disk can act as this node. Two members
   * share a disk only while one replaces the other.
   */
  readonly disk: string | null;
  /** The voter whose place this learner takes when it is promoted; null for all others. */
  readonly replaces: NodeId | null;
  /**
   * `peers` come from a configuration. False: from `members add` or `replace`, and a configuration that does not have
   * them yet must not revert them.
   */
  readonly inDocument: boolean;
  /** Cluster time at which it got this role. */
  readonly sinceMs: number;
}

/** The part of the replicated state that says who takes part. */
export interface Membership {
  /** Sorted by node id; empty until the first configuration is replicated. */
  readonly members: readonly Member[];
  /** The next node id to be given. */
  readonly nextNode: NodeId;
}

/** The commands that change it; all but `member_bind` travel in an entry that changes Raft's configuration. */
export type MemberCommand =
  /** A learner joins, by itself or to take the place of the voter `replaces`. `node` must be `nextNode`. */
  | {
      readonly kind: "member_add";
      readonly witness: WitnessConfig;
      readonly replaces: NodeId | null;
      readonly node: NodeId;
      readonly by: string;
    }
  /** A learner votes from now on; the one that it replaces leaves in the same step. */
  | { readonly kind: "member_promote"; readonly node: NodeId; readonly by: string }
  /** A member leaves. For a learner that replaces a voter, the replacement is called off, the voter stays. */
  | { readonly kind: "member_remove"; readonly node: NodeId; readonly by: string }
  /** The member lives on that disk from now on. */
  | { readonly kind: "member_bind"; readonly node: NodeId; readonly disk: string };

/** The newest member of that witness: the one that its name stands for in Raft's traffic. */
export function memberOf(state: Membership, witness: WitnessId): Member | null {
  return state.members.findLast((member) => member.witness === witness) ?? null;
}

/** The member of that node id. */
export function memberByNode(state: Membership, node: NodeId): Member | null {
  return state.members.find((member) => member.node === node) ?? null;
}

/** The members that vote, by node id. */
export function votersOf(state: Membership): readonly Member[] {
  return state.members.filter(({ role }) => role === "voter");
}

/** The learner that is to replace `node`, or null. */
export function replacementOf(state: Membership, node: NodeId): Member | null {
  return state.members.find(({ replaces }) => replaces === node) ?? null;
}

/** What the replicated configuration says of a voter. */
export function witnessConfigOf(member: Member): WitnessConfig {
  const { witness, site, peers, admin, dns } = member;
  return { id: witness, site, peers, admin, dns, ...serversOf(member) };
}

type Servers = Pick<WitnessConfig, "metrics" | "dashboard">;

/** The optional addresses, without keys for those that are absent. */
export function serversOf({ metrics, dashboard }: Servers): Servers {
  return { ...(metrics && { metrics }), ...(dashboard && { dashboard }) };
}

/**
 * Who has that disk already, so that `member` cannot have it; null: nobody. A witness that was thought lost and comes
 * back on its old disk replaces itself: the new member keeps the promises that the disk made as the former one.
 */
export function diskHolder(state: Membership, member: Member, disk: string): Member | null {
  return state.members.find((other) => other.disk === disk && other.node !== member.replaces) ?? null;
}

/** True when both lists name the same addresses in the same order. */
export function samePeers(one: readonly string[], other: readonly string[]): boolean {
  return one.length === other.length && one.every((address, at) => address === other[at]);
}

/** A follower asks the leader for its report of the members; the core takes no part. `report`: as in admin.proto. */
export type MembersMessage =
  | { readonly kind: "members_request"; readonly id: string }
  | { readonly kind: "members_answer"; readonly id: string; readonly report: Uint8Array };
