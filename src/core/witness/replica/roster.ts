/**
 * Maps Raft node ids to witnesses and disks, and decides whose messages are accepted.
 *
 * A lost disk takes its promises with it, so a witness that returns without its disk is a different member
 * (model/members.ts). Each Raft message is therefore validated against three things: the witness that sent it (known to
 * the transport), the node it claims to be, and its disk. A message that does not come from a member is refused, and
 * the sender is told why: a wiped disk must neither vote nor acknowledge under its old node id.
 *
 * The replicated state is authoritative but may lag: a witness being added knows nothing yet, and one that was offline
 * has an older list. So a node id newer than any in this state is trusted, while an id that has been removed is
 * refused.
 */
import { NO_NODE, type NodeId, nodeId, type WitnessId } from "../../base/ids.js";
import { type Member, memberByNode, memberOf } from "../../model/members.js";
import type { State } from "../../model/state.js";
import type { PeerAddress } from "../contract.js";

/** What is to be done with a Raft message. */
export type Admission =
  | { readonly kind: "take" }
  | { readonly kind: "drop" }
  | { readonly kind: "refuse"; readonly code: "other_disk" | "no_member"; readonly message: string };

export class Roster {
  readonly #bootstrap: readonly WitnessId[];
  /** Nodes that were heard from but are not in the state yet. */
  readonly #heard = new Map<NodeId, WitnessId>();
  /** Members that were once in the state. One may still vote in the outgoing half of a joint configuration. */
  readonly #former = new Map<NodeId, Member>();
  #members: readonly Member[] = [];

  /** `bootstrap`: the witnesses before the first configuration, nodes 1, 2, … */
  constructor(bootstrap: readonly WitnessId[]) {
    this.#bootstrap = bootstrap;
  }

  /** Records the current members after a state change. Cheap when nothing changed. */
  follow(state: State): void {
    if (state.members === this.#members) return;
    this.#members = state.members;
    for (const member of state.members) {
      this.#former.set(member.node, member);
      this.#heard.delete(member.node);
    }
  }

  witnessOf(node: NodeId): WitnessId | null {
    if (node === NO_NODE) return null;
    const known = this.#former.get(node)?.witness ?? this.#heard.get(node);
    if (known !== undefined) return known;
    return this.#members.length === 0 ? (this.#bootstrap[node - 1] ?? null) : null;
  }

  /** The node that the witness's name currently refers to. */
  nodeOf(state: State, witness: WitnessId): NodeId | null {
    if (state.members.length > 0) return memberOf(state, witness)?.node ?? null;
    const position = this.#bootstrap.indexOf(witness);
    return position < 0 ? null : nodeId(position + 1);
  }

  /** Whether that witness's non-Raft messages are accepted: its views and forwarded writes. */
  isKnown(state: State, witness: WitnessId, disk: string): boolean {
    if (state.members.length === 0) return this.#bootstrap.includes(witness);
    const member = memberOf(state, witness);
    return member !== null && (member.disk === null || member.disk === disk);
  }

  /** Validates a Raft message that `witness` on `disk` sent as `node`; `voters` are those of either half. */
  admit(
    state: State,
    from: {
      readonly witness: WitnessId;
      readonly disk: string;
      readonly node: NodeId;
      /** A leader addresses this witness as a member that was added later than its configuration says. */
      readonly addsUs: boolean;
      /** The node that this witness believes itself to be. */
      readonly own: NodeId;
      /** The message is of a type that only a leader sends. */
      readonly leads: boolean;
    },
    voters: readonly NodeId[],
  ): Admission {
    const { witness, disk, node, addsUs, own, leads } = from;
    if (state.members.length === 0) return this.#admitEarly(witness, node, addsUs);
    const newest = memberOf(state, witness);
    // A refusal would advise removing its data. It is told of the takeover instead (generations.ts).
    if (newest !== null && node < (state.takeover?.firstNode ?? 0)) return { kind: "drop" };
    const claimed = memberByNode(state, node) ?? (voters.includes(node) ? this.#former.get(node) : undefined);
    if (claimed === undefined || claimed === null) {
      if (node < state.nextNode) return this.#noMember(state, witness, node, disk);
      this.#heard.set(node, witness);
      return { kind: "take" };
    }
    if (claimed.witness !== witness) return { kind: "drop" };
    // A witness added after its own state was written has an outdated state, so trust the leader about disks too.
    const isOutdated = leads && (addsUs || own >= state.nextNode);
    if (claimed.disk !== null && claimed.disk !== disk && !isOutdated) {
      // While a lost witness is replaced under its own name, the newest member refers to the new disk.
      const message =
        `${witness} (node ${node}) lives on disk ${claimed.disk}, and this is disk ${disk}: the votes and acknowledgements stored on that disk are ` +
        (newest !== null && newest.node > node
          ? `not known here; node ${newest.node} is replacing it: wait until it has received the log`
          : `missing here, so this witness may not vote; let it join again: pointsman members replace ${witness}`);
      return { kind: "refuse", code: "other_disk", message };
    }
    return { kind: "take" };
  }

  /**
   * Used before the first configuration. Positions in the local file match node ids only when the cluster forms. If
   * this is a new disk in an old cluster, the leader may have any node id and is trusted.
   */
  #admitEarly(witness: WitnessId, node: NodeId, addsUs: boolean): Admission {
    const position = this.#bootstrap.indexOf(witness);
    if (position + 1 === node) return { kind: "take" };
    if (node <= this.#bootstrap.length && !addsUs) return { kind: "drop" };
    this.#heard.set(node, witness);
    return { kind: "take" };
  }

  #noMember(state: State, witness: WitnessId, node: NodeId, disk: string): Admission {
    const newest = memberOf(state, witness);
    // Sent before this disk adopted its own node id.
    if (newest?.disk === disk && newest.node > node) return { kind: "drop" };
    const message =
      newest === null
        ? `${witness} (node ${node}) is no longer a member; stop it, or let it join again: pointsman members add ${witness}`
        : newest.disk === disk
          ? `${witness} (node ${newest.node}) was to be replaced by this node ${node}, but the replacement was cancelled after it had begun: start it again: pointsman members replace ${witness}`
          : `${witness} is node ${newest.node} now, and this is node ${node}, which was replaced: stop this one, or remove its data directory`;
    return { kind: "refuse", code: "no_member", message };
  }

  /**
   * The peers' addresses: the members or, until there are any, the configured witnesses. `voters` that are no longer in
   * the state are kept as long as their votes count.
   */
  peers(
    state: State,
    self: WitnessId,
    voters: readonly NodeId[],
    configured: readonly { readonly id: WitnessId; readonly peers: readonly string[] }[],
  ): readonly PeerAddress[] {
    const byWitness = new Map<WitnessId, readonly string[]>();
    if (state.members.length === 0) for (const { id, peers } of configured) byWitness.set(id, peers);
    for (const node of voters) {
      const former = this.#former.get(node);
      if (former !== undefined) byWitness.set(former.witness, former.peers);
    }
    // The newest last: while a witness is replaced under its name, its addresses are the new one's.
    for (const { witness, peers } of state.members) byWitness.set(witness, peers);
    byWitness.delete(self);
    return [...byWitness].map(([witness, addresses]) => ({ witness, addresses }));
  }
}
