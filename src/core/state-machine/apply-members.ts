/**
 * `member_add`, `member_promote`, `member_remove`, `member_bind`, and how a configuration affects the members.
 *
 * Every command is a compare-and-set on node ids, which are never reused: a command from a deposed leader finds its id
 * taken or gone, and does nothing. Raft's own configuration follows the accepted commands (`confChangeOf`), so the two
 * cannot diverge. Changing the voters also changes the replicated configuration, because majorities of opinions are
 * counted over its witnesses.
 */

import { type NodeId, nodeId } from "../base/ids.js";
import { type ClusterConfig, WITNESSES_MAX, type WitnessConfig } from "../model/config.js";
import { lookup } from "../model/group.js";
import type { Command, CommandOf } from "../model/log/command.js";
import { logVersionOf, MEMBER_SERVERS_VERSION } from "../model/log/log-version.js";
import {
  diskHolder,
  type Member,
  type Membership,
  memberByNode,
  memberOf,
  replacementOf,
  samePeers,
  serversOf,
  votersOf,
  witnessConfigOf,
} from "../model/members.js";
import { fieldsOf } from "../model/old-records.js";
import type { RecordFields } from "../model/record.js";
import type { State, WitnessRecord } from "../model/state.js";
import { formerVoters } from "../model/takeover.js";
import { auditEvent, type Change, refused, type Stamp, withFields } from "./change.js";
import { withVoterBack } from "./takeover.js";

/** One change of Raft's configuration, in etcd's terms. */
export interface MemberChange {
  readonly type:
    | "ConfChangeAddNode"
    | "ConfChangeAddLearnerNode"
    | "ConfChangeRemoveNode"
    | "ConfChangeUpdateNode";
  readonly node: NodeId;
}

/**
 * What an accepted command changes in Raft's configuration, in one step; empty for commands that change nothing there.
 * `state` is the state before the command.
 */
export function confChangeOf(state: Membership, command: Command): readonly MemberChange[] {
  switch (command.kind) {
    case "member_add":
      return [{ type: "ConfChangeAddLearnerNode", node: command.node }];
    case "member_promote": {
      const replaces = memberByNode(state, command.node)?.replaces ?? null;
      const added: MemberChange = { type: "ConfChangeAddNode", node: command.node };
      return replaces === null ? [added] : [added, { type: "ConfChangeRemoveNode", node: replaces }];
    }
    case "member_remove":
      return [{ type: "ConfChangeRemoveNode", node: command.node }];
    default:
      return [];
  }
}

/** The members at bootstrap: the witnesses of the first configuration, numbered 1, 2, … in its order. */
export function firstMembers(
  witnesses: readonly WitnessConfig[],
  disks: readonly string[],
  nowMs: number,
): Membership {
  const members = witnesses.map(
    ({ id, site, peers, admin, dns }, at): Member => ({
      witness: id,
      node: nodeId(at + 1),
      site,
      peers,
      admin,
      dns,
      role: "voter",
      disk: disks[at] ?? null,
      replaces: null,
      inDocument: true,
      sinceMs: nowMs,
    }),
  );
  return { members, nextNode: nodeId(members.length + 1) };
}

/** A learner joins under the next node id. */
export function memberAdd(state: State, stamp: Stamp, command: CommandOf<"member_add">): Change {
  const { witness, node, replaces, by } = command;
  if (state.config === null) return refused("no configuration is replicated");
  if (node !== state.nextNode) return refused(`node ${node} is not the next one, ${state.nextNode}`);
  if (witness.peers.length === 0) return refused(`${witness.id} has no peer address`);
  if (state.members.length >= MEMBERS_MAX) return refused(`${MEMBERS_MAX} members are the limit`);
  const refusal = replaces === null ? null : replaceRefusal(state, replaces);
  if (refusal !== null) return refused(refusal);
  const former = memberOf(state, witness.id);
  if (former !== null && former.node !== replaces)
    return refused(`${witness.id} is a member already (node ${former.node})`);
  const holder = addressHolder(state, witness);
  if (holder !== null) return refused(`${holder.address} is an address of ${holder.member.witness}`);
  const member: Member = {
    witness: witness.id,
    node,
    site: witness.site,
    peers: witness.peers,
    admin: witness.admin,
    dns: witness.dns,
    ...(logVersionOf(state) >= MEMBER_SERVERS_VERSION && serversOf(witness)),
    role: "learner",
    disk: null,
    replaces,
    inDocument: former?.inDocument === true && samePeers(former.peers, witness.peers),
    sinceMs: stamp.nowMs,
  };
  const after: State = { ...state, members: [...state.members, member], nextNode: nodeId(node + 1) };
  const what =
    replaces === null
      ? `${witness.id} joins as a learner, node ${node}`
      : `${witness.id}, node ${node}, joins as a learner to take the place of node ${replaces}`;
  return changed(after, `${what}, at ${witness.peers.join(" and ")}, by ${by}`);
}

/** A learner votes from now on, and the one that it replaces leaves. */
export function memberPromote(state: State, stamp: Stamp, command: CommandOf<"member_promote">): Change {
  const member = memberByNode(state, command.node);
  if (member === null) return refused(`node ${command.node} is no member`);
  if (member.role !== "learner") return refused(`node ${command.node} (${member.witness}) votes already`);
  // Two empty disks may both have been started under this name; the log has to say which of them votes.
  if (member.disk === null)
    return refused(`node ${command.node} (${member.witness}) is not bound to a disk yet`);
  const former = member.replaces === null ? null : memberByNode(state, member.replaces);
  if (former === null && votersOf(state).length >= WITNESSES_MAX)
    return refused(`${WITNESSES_MAX} voters are the limit`);
  const { metrics: _metrics, dashboard: _dashboard, ...learner } = member;
  const promoted: Member = { ...learner, role: "voter", replaces: null, sinceMs: stamp.nowMs };
  const members = state.members
    .filter((other) => other !== former)
    .map((other) => (other === member ? promoted : other));
  const place = former === null ? "" : `, in the place of ${memberLabel(former)}`;
  return changed(
    withVoterBack(state, withVoters({ ...state, members }, stamp, former, member), member.node),
    `${memberLabel(promoted)} votes from now on${place}, by ${command.by}`,
  );
}

/** A member leaves. */
export function memberRemove(state: State, stamp: Stamp, command: CommandOf<"member_remove">): Change {
  const member = memberByNode(state, command.node);
  if (member === null) return refused(`node ${command.node} is no member`);
  const members = state.members.filter((other) => other !== member);
  const after: State = { ...state, members };
  if (member.role === "learner") {
    const what =
      member.replaces === null
        ? `${memberLabel(member)}, a learner, is removed`
        : `${memberLabel(member)} is removed: the replacement of node ${member.replaces} is called off`;
    // The files still list a voter that a takeover was waiting for.
    const configHash = formerVoters(state).includes(member) ? `members-${stamp.index}` : state.configHash;
    const { witness, replaces: node } = member;
    const fields = node === null ? undefined : { result: "called_off", witness, node };
    return changed({ ...after, configHash }, `${what}, by ${command.by}`, fields);
  }
  if (votersOf(after).length === 0) return refused(`${memberLabel(member)} is the last voter`);
  const replacement = replacementOf(state, member.node);
  if (replacement !== null)
    return refused(
      `${memberLabel(member)} is being replaced by ${memberLabel(replacement)}: call that off first`,
    );
  return changed(
    withVoters(after, stamp, member, null),
    `${memberLabel(member)} is removed, by ${command.by}`,
  );
}

/** When a replacement of the voter under its own name was last called off, as far as the history goes; else null. */
export function calledOffAtMs({ history }: State, { witness, node }: Member): number | null {
  const isCalledOff = (fields: RecordFields): boolean =>
    fields.result === "called_off" && fields.witness === witness && fields.node === node;
  return (
    history.findLast((record) => record.kind === "member" && isCalledOff(fieldsOf(record)))?.atMs ?? null
  );
}

/** A member is bound to its disk, once. */
export function memberBind(state: State, command: CommandOf<"member_bind">): Change {
  const { node, disk } = command;
  const member = memberByNode(state, node);
  if (member === null) return refused(`node ${node} is no member`);
  if (disk === "") return refused("a disk without an id");
  if (member.disk !== null) return refused(`${memberLabel(member)} is bound to disk ${member.disk} already`);
  const holder = diskHolder(state, member, disk);
  if (holder !== null) return refused(`disk ${disk} is bound to ${memberLabel(holder)}`);
  const members = state.members.map((other) => (other === member ? { ...member, disk } : other));
  return changed({ ...state, members }, `${memberLabel(member)} lives on disk ${disk}`);
}

/** Why `replaces` cannot be replaced now, or null when it can. */
function replaceRefusal(state: Membership, replaces: NodeId): string | null {
  const former = memberByNode(state, replaces);
  if (former === null) return `node ${replaces}, which shall be replaced, is no member`;
  if (former.role !== "voter") return `${memberLabel(former)} is a learner: remove it and add it again`;
  const running = replacementOf(state, replaces);
  return running === null
    ? null
    : `${memberLabel(former)} is being replaced by ${memberLabel(running)} already`;
}

/** The member of another witness that has one of the addresses, or null. */
export function addressHolder(
  state: Membership,
  witness: WitnessConfig,
): { readonly member: Member; readonly address: string } | null {
  for (const address of witness.peers) {
    const member = state.members.find(
      (other) => other.witness !== witness.id && other.peers.includes(address),
    );
    if (member !== undefined) return { member, address };
  }
  return null;
}

/**
 * Why a configuration's witnesses differ from the current voters, or null if they match. Members are changed by
 * commands, and configurations follow.
 */
export function configMembersRefusal(state: Membership, config: ClusterConfig): string | null {
  const voters = votersOf(state);
  for (const { id, peers } of config.witnesses) {
    if (!voters.some(({ witness }) => witness === id)) return notVoterRefusal(state, id);
    const member = memberOf(state, id);
    if (member === null || member.inDocument || samePeers(member.peers, peers)) continue;
    const former = member.replaces === null ? null : memberByNode(state, member.replaces);
    if (former?.witness === id && samePeers(former.peers, peers)) continue;
    return (
      `the document has witness ${id} at ${peers.join(" and ")}, but it joined at ${member.peers.join(" and ")}: ` +
      `set its "peer" to that`
    );
  }
  const missing = voters.find(({ witness }) => !config.witnesses.some(({ id }) => id === witness));
  if (missing === undefined) return null;
  return (
    `the document leaves out witness ${missing.witness}, which votes: list it, or first ` +
    `\`pointsman members remove ${missing.witness}\``
  );
}

function notVoterRefusal(state: Membership, id: WitnessConfig["id"]): string {
  if (formerVoters(state).some(({ witness }) => witness === id))
    return `the document lists witness ${id}, which has not voted since the takeover: wait until it does, or leave it out until then`;
  return memberOf(state, id) === null
    ? `the document lists witness ${id}, which is no member: first \`pointsman members add ${id}\` and \`promote\`, ` +
        "or take it out of the document"
    : `the document lists witness ${id}, which is a learner: first \`pointsman members promote ${id}\``;
}

/** The members, updated from an accepted configuration. */
export function membersAfterConfig(state: Membership, config: ClusterConfig): readonly Member[] {
  return state.members.map((member) => {
    const said = config.witnesses.find(({ id }) => id === member.witness);
    if (said === undefined) return member;
    const { site, peers, admin, dns } = said;
    // The configuration still describes the voter being replaced, not its replacement at another address.
    const told = member.role === "voter" || member.inDocument || samePeers(member.peers, peers);
    return told ? { ...member, site, peers, admin, dns, inDocument: true } : member;
  });
}

/** Updates the configuration and records to match the voters: `left` is removed, and `joined` takes its position. */
function withVoters(state: State, stamp: Stamp, left: Member | null, joined: Member | null): State {
  const { config } = state;
  if (config === null) return state;
  // A witness that is replaced in place keeps its `metrics` and `dashboard`, unless the new member has others.
  const kept =
    logVersionOf(state) < MEMBER_SERVERS_VERSION
      ? undefined
      : config.witnesses.find(({ id, peers }) => id === joined?.witness && samePeers(peers, joined.peers));
  const next = joined === null ? [] : [{ ...kept, ...witnessConfigOf(joined) }];
  const witnesses =
    left === null
      ? [...config.witnesses, ...next]
      : config.witnesses.flatMap((witness) => (witness.id === left.witness ? next : [witness]));
  const records: Record<string, WitnessRecord> = {};
  for (const { id } of witnesses) {
    records[id] = lookup(state.witnesses, id) ?? {
      witness: id,
      stale: true,
      abstaining: false,
      sinceMs: stamp.nowMs,
      observations: {},
    };
  }
  return {
    ...state,
    config: { ...config, witnesses },
    // No file matches the replicated configuration any more.
    configHash: sameWitnesses(config.witnesses, witnesses) ? state.configHash : `members-${stamp.index}`,
    witnesses: records,
  };
}

function sameWitnesses(one: readonly WitnessConfig[], other: readonly WitnessConfig[]): boolean {
  return (
    one.length === other.length &&
    one.every((witness, at) => {
      const twin = other[at];
      return (
        twin !== undefined &&
        witness.id === twin.id &&
        witness.site === twin.site &&
        samePeers(witness.peers, twin.peers) &&
        witness.admin === twin.admin &&
        witness.dns === twin.dns
      );
    })
  );
}

/** Describes a member for messages. */
export function memberLabel(member: Member): string {
  return `${member.witness} (node ${member.node})`;
}

function changed(state: State, message: string, fields?: RecordFields): Change {
  const detail = state.members.map(
    (member) =>
      `node ${member.node}: ${member.witness}, ${member.role}${member.replaces === null ? "" : `, replaces node ${member.replaces}`}`,
  );
  const told = auditEvent("member", null, `member ${message}`, detail);
  return { kind: "changed", state, events: [fields ? withFields(told, fields) : told] };
}

/** The maximum number of members of all kinds: the voters, their replacements, and others that are catching up. */
const MEMBERS_MAX = 2 * WITNESSES_MAX;
