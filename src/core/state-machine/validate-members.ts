/**
 * The leader's answer to a membership request: the command to propose, or a refusal.
 *
 * Pure, and never more lenient than `apply`, which validates again by compare-and-set. This file checks what only the
 * leader can know: who is alive, who has caught up, and whether an earlier change has finished. A change must not leave
 * the cluster unable to decide, and a refusal tells the operator which command to run next.
 */

import type { LogIndex, NodeId, WitnessId } from "../base/ids.js";
import {
  type MemberProgress,
  type MemberReport,
  type MembersReport,
  type MemberWrite,
  type Refusal,
  refuse,
} from "../model/admin.js";
import type { WitnessConfig } from "../model/config.js";
import { logVersionOf } from "../model/log/log-version.js";
import {
  type Member,
  type MemberCommand,
  type Membership,
  memberByNode,
  memberOf,
  replacementOf,
  serversOf,
  votersOf,
  witnessConfigOf,
} from "../model/members.js";
import type { State } from "../model/state.js";
import { formerVoters } from "../model/takeover.js";
import { addressHolder, calledOffAtMs, memberLabel } from "./apply-members.js";

/** What the leader knows beyond the replicated state. */
export interface LeaderView {
  /** The leader itself; it counts as alive and caught up whatever `progress` says. */
  readonly node: NodeId;
  readonly lastIndex: LogIndex;
  /** A change of Raft's configuration is in the log but not applied, or the joint configuration is still in effect. */
  readonly changeRunning: boolean;
  readonly progress: ReadonlyMap<NodeId, MemberProgress>;
}

/** A learner at most this many entries behind has caught up: the rest is in flight. */
const CAUGHT_UP_LAG = 1000;

/** For this long after a replacement was called off, a removal of that name counts as a repeat. Unit: ms. */
const REPEAT_MS = 24 * 3_600_000;

/**
 * True when the member has the whole log except for entries in flight, so it can vote without delaying anyone. A member
 * with a new disk is `recovering`, and does not vote until it has applied `member_bind`, which only a leader can send
 * it.
 */
export function isCaughtUp(progress: MemberProgress | null, lastIndex: LogIndex): boolean {
  return (
    progress?.active === true &&
    progress.refused === null &&
    progress.state === "StateReplicate" &&
    !progress.recovering &&
    progress.match > 0 &&
    lastIndex - progress.match <= CAUGHT_UP_LAG
  );
}

/**
 * The command that completes a replacement, or null if none is ready. It is ready when the learner has caught up and is
 * bound to its disk; no request is needed.
 */
export function promotionDue(state: State, view: LeaderView, by: string): MemberCommand | null {
  if (view.changeRunning) return null;
  const ready = state.members.find(
    ({ replaces, disk, node }) =>
      replaces !== null && disk !== null && isCaughtUp(progressOf(view, node), view.lastIndex),
  );
  return ready === undefined ? null : { kind: "member_promote", node: ready.node, by };
}

/**
 * A witness that has returned after a takeover and may vote again, or null. They are promoted in pairs, because two
 * voters stop when either is lost, and so are less available than one.
 */
export function returnedVoter(state: State, view: LeaderView): Member | null {
  const back = formerVoters(state).filter(
    ({ disk, node }) => disk !== null && isCaughtUp(progressOf(view, node), view.lastIndex),
  );
  const voters = votersOf(state).length;
  const isDue = back.length > 1 || voters % 2 === 0 || voters + 1 === state.takeover?.voters.length;
  return isDue ? (back[0] ?? null) : null;
}

/** `view`: null at a follower. */
export function memberReports(state: State, view: LeaderView | null): readonly MemberReport[] {
  const former = formerVoters(state);
  return state.members.map((member) => ({
    member,
    progress: view?.progress.get(member.node) ?? null,
    ...(former.includes(member) && { rejoins: true }),
  }));
}

/** The command for a write, or the refusal. */
export function validateMemberWrite(
  state: State,
  view: LeaderView,
  write: MemberWrite,
): MemberCommand | Refusal {
  if (state.config === null)
    return refuse("not_ready", "the cluster has no configuration yet; try again in a moment");
  if (view.changeRunning) {
    return refuse(
      "change_running",
      "an earlier change of the members has not finished: wait a moment; if it lasts, `pointsman members` shows who does not answer",
    );
  }
  switch (write.kind) {
    case "member_add":
      return validateAdd(state, write);
    case "member_promote":
      return validatePromote(state, view, write);
    case "member_remove":
      return validateRemove(state, view, write);
    case "member_replace":
      return validateReplace(state, view, write);
  }
}

/** The members, for the answer to a read. `view` is null on a witness that is not the leader. */
export function membersReport(
  state: State,
  asked: {
    readonly witness: WitnessId;
    readonly leaderNode: NodeId | null;
    readonly lastIndex: LogIndex;
    readonly nowMs: number;
    readonly view: LeaderView | null;
  },
): MembersReport {
  const { view, leaderNode } = asked;
  return {
    witness: asked.witness,
    leader: leaderNode === null ? null : (memberByNode(state, leaderNode)?.witness ?? null),
    leaderNode,
    appliedIndex: state.appliedIndex,
    logVersion: logVersionOf(state),
    lastIndex: asked.lastIndex,
    clusterTimeMs: asked.nowMs,
    changeRunning: view?.changeRunning ?? false,
    members: memberReports(state, view),
  };
}

type Of<K extends MemberWrite["kind"]> = Extract<MemberWrite, { kind: K }>;

function validateAdd(state: State, write: Of<"member_add">): MemberCommand | Refusal {
  const { witness: id, site, peers, admin, dns, by } = write;
  const present = memberOf(state, id);
  if (present !== null) {
    const remedy =
      present.role === "learner"
        ? `it is a learner; \`pointsman members promote ${id}\` makes it a voter, \`pointsman members remove ${id}\` takes it out`
        : `it votes; if its disk or machine is lost: \`pointsman members replace ${id}\``;
    return refuse("member_exists", `${memberLabel(present)} is a member already: ${remedy}`);
  }
  return joining(state, { id, site, peers, admin, dns, ...serversOf(write) }, null, by);
}

function validatePromote(
  state: State,
  view: LeaderView,
  write: Of<"member_promote">,
): MemberCommand | Refusal {
  const member = memberOf(state, write.witness);
  if (member === null) return unknownWitness(state, write.witness);
  if (member.role === "voter") return refuse("not_learner", `${memberLabel(member)} votes already`);
  if (!isCaughtUp(progressOf(view, member.node), view.lastIndex))
    return refuse("not_caught_up", behind(view, member));
  if (member.disk === null) {
    return refuse("not_caught_up", `${memberLabel(member)} has not reported its disk yet: wait a moment`);
  }
  return { kind: "member_promote", node: member.node, by: write.by };
}

function validateRemove(state: State, view: LeaderView, write: Of<"member_remove">): MemberCommand | Refusal {
  const member = memberOf(state, write.witness);
  if (member === null) return unknownWitness(state, write.witness);
  const command: MemberCommand = { kind: "member_remove", node: member.node, by: write.by };
  if (member.role === "learner") return command;
  const others = votersOf(state).filter((voter) => voter !== member);
  if (others.length === 0) {
    return refuse(
      "last_voter",
      `${memberLabel(member)} is the last voter: without it there is no cluster; add another witness first`,
    );
  }
  const replacement = replacementOf(state, member.node);
  if (replacement !== null) return replacing(member, replacement);
  if (write.force) return command;
  return quorumRefusal(view, others, `without ${member.witness}`) ?? repeatRefusal(state, member) ?? command;
}

/** The request that calls a replacement off also names the original member, so it must not simply work twice. */
function repeatRefusal(state: State, member: Member): Refusal | null {
  const atMs = calledOffAtMs(state, member);
  if (atMs === null || state.clusterTimeMs - atMs > REPEAT_MS) return null;
  return refuse(
    "outdated",
    `the replacement of ${memberLabel(member)} is called off already, and nothing was changed: to remove the original member too, add --force`,
  );
}

function validateReplace(
  state: State,
  view: LeaderView,
  write: Of<"member_replace">,
): MemberCommand | Refusal {
  const member = memberOf(state, write.witness);
  if (member === null) return unknownWitness(state, write.witness);
  if (member.role === "learner") {
    const former = member.replaces === null ? null : memberByNode(state, member.replaces);
    if (former !== null) return replacing(former, member);
    const again = `\`pointsman members remove ${member.witness}\`, then add it again`;
    return refuse("invalid", `${memberLabel(member)} is a learner, and nothing waits for it: ${again}`);
  }
  const running = replacementOf(state, member.node);
  if (running !== null) return replacing(member, running);
  const id = write.successor ?? member.witness;
  if (id !== member.witness) {
    const present = memberOf(state, id);
    if (present !== null)
      return refuse(
        "member_exists",
        `${memberLabel(present)} is a member already: give the new witness another name`,
      );
    if (write.peers.length === 0)
      return refuse("invalid", `peers is empty: say where ${id} is reached (--peers host:port)`);
  } else if (!write.force) {
    const alive = aliveRefusal(state, view, member);
    if (alive !== null) return alive;
  }
  const kept = witnessConfigOf(member);
  const witness: WitnessConfig = {
    id,
    site: write.site ?? kept.site,
    peers: write.peers.length === 0 ? kept.peers : write.peers,
    admin: write.admin ?? (write.peers.length === 0 ? kept.admin : movedTo(write.peers[0] ?? "", kept.admin)),
    dns: write.dns ?? (id === member.witness ? kept.dns : null),
    ...serversOf(write),
  };
  return joining(state, witness, member.node, write.by);
}

/** From the change on, Raft's traffic for the name goes to the new member: the old one falls silent. */
function aliveRefusal(state: Membership, view: LeaderView, member: Member): Refusal | null {
  if (!isAlive(view, member)) {
    const others = votersOf(state).filter((voter) => voter !== member);
    const needed = Math.floor((others.length + 1) / 2) + 1;
    const alive = others.filter((voter) => canVote(view, voter)).length;
    if (alive >= needed) return null;
    return refuse(
      "would_lose_quorum",
      `only ${alive} of ${others.length + 1} voters can vote without ${member.witness}, and ${needed} are needed: bring another one back first`,
    );
  }
  const what = member.node === view.node ? "leads" : "is alive";
  return refuse(
    "member_active",
    `${memberLabel(member)} ${what}: replacing it under its own name cuts it off at once: stop it first ` +
      "(or give the new one another name with --successor, or add --force)",
  );
}

function joining(
  state: State,
  witness: WitnessConfig,
  replaces: NodeId | null,
  by: string,
): MemberCommand | Refusal {
  const sites = state.config?.sites.map((site) => site.id) ?? [];
  if (witness.site !== null && !sites.includes(witness.site))
    return refuse("unknown_site", `no site ${witness.site} is configured; there are: ${sites.join(", ")}`);
  const holder = addressHolder(state, witness);
  if (holder !== null) {
    return refuse(
      "member_exists",
      `${holder.address} is the peer address of ${memberLabel(holder.member)}: give ${witness.id} one of its own`,
    );
  }
  return { kind: "member_add", witness, replaces, node: state.nextNode, by };
}

function quorumRefusal(view: LeaderView, voters: readonly Member[], when: string): Refusal | null {
  const needed = Math.floor(voters.length / 2) + 1;
  const dead = voters.filter((voter) => !canVote(view, voter));
  if (voters.length - dead.length >= needed) return null;
  const isRecovering = dead.some((voter) => isAlive(view, voter));
  const names = dead.map((voter) => voter.witness).join(", ");
  return refuse(
    "would_lose_quorum",
    `${when}, ${needed} of ${voters.length} voters are needed and ${names} ${isRecovering ? "cannot vote" : dead.length === 1 ? "does not answer" : "do not answer"}: ` +
      "bring them back or remove them first, or add --force",
  );
}

function progressOf(view: LeaderView, node: NodeId): MemberProgress | null {
  return view.progress.get(node) ?? null;
}

function isAlive(view: LeaderView, { node }: Member): boolean {
  const progress = progressOf(view, node);
  return node === view.node || (progress?.active === true && progress.refused === null);
}

/** A member that has lost part of its log responds, but does not vote until it has recovered it. */
function canVote(view: LeaderView, member: Member): boolean {
  return isAlive(view, member) && progressOf(view, member.node)?.recovering !== true;
}

function behind(view: LeaderView, member: Member): string {
  const progress = progressOf(view, member.node);
  const who = memberLabel(member);
  if (progress?.refused != null)
    return `${who} is refused (${progress.refused}): see docs/operate/members.md`;
  if (progress === null || !progress.active)
    return `${who} does not answer: start it with an empty data directory; is ${member.peers.join(" or ")} its peer address?`;
  const entries = view.lastIndex - progress.match;
  if (progress.recovering && entries <= CAUGHT_UP_LAG) return `${who} cannot vote yet: wait a moment`;
  return `${who} has ${progress.match} of ${view.lastIndex} entries, ${entries} are missing: wait, \`pointsman members\` shows how far it is`;
}

function replacing(former: Member, replacement: Member): Refusal {
  return refuse(
    "change_running",
    `${memberLabel(former)} is being replaced by ${memberLabel(replacement)} at ${replacement.peers.join(" and ")}: wait for it to catch up ` +
      `(\`pointsman members\`), or call it off: \`pointsman members remove ${replacement.witness}\``,
  );
}

function unknownWitness(state: Membership, witness: WitnessId): Refusal {
  const known = [...new Set(state.members.map((member) => member.witness))].join(", ");
  return refuse(
    "unknown_witness",
    `there is no witness ${witness}; the members are ${known}; to add it: \`pointsman members add ${witness}\``,
  );
}

/** The host of `peer` with the port of `admin`. */
function movedTo(peer: string, admin: string): string {
  const host = peer.slice(0, peer.lastIndexOf(":"));
  return `${host}${admin.slice(admin.lastIndexOf(":"))}`;
}
