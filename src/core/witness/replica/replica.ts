/**
 * The replicated log and the state derived from it: Raft on one side, `apply` on the other.
 *
 * The replica turns Raft's output into effects. Messages that must not leave before a write is durable go in the
 * `release` of that write (to peers) or in `waiting` (this member's own acknowledgements). A request for votes waits
 * too: two peers could elect this member before its own vote is on disk, and after a crash it might campaign again in
 * that same term, be elected by the same votes, and write other entries under the same term and index (paper, figure
 * 2).
 * Invariants: entries are applied once, in order; the completion of a write is handed to Raft exactly once, and a
 * repeated or unknown completion is harmless.
 *
 * Commands that the leader proposes one after the other share an entry, so a lost site with fifty services, or a crowd
 * of clients, costs each disk and link one write. Every other call to Raft goes through `node`, which proposes that
 * entry first, so the result is the same as with one entry for each command.
 */

import { assert } from "../../base/assert.js";
import {
  type LogIndex,
  logIndex,
  NO_NODE,
  type NodeId,
  nodeId,
  type Term,
  term,
  type WitnessId,
} from "../../base/ids.js";
import { utf8Length } from "../../base/utf8.js";
import type { Envelope } from "../../model/log/command.js";
import {
  decodeEnvelopes,
  encodeEnvelope,
  envelopeText,
  joinEnvelopes,
} from "../../model/log/command-codec.js";
import { logVersionOf, type Release } from "../../model/log/log-version.js";
import { memberByNode } from "../../model/members.js";
import { EMPTY_STATE, type State } from "../../model/state.js";
import {
  type ConfChange,
  type ConfChangeSingle,
  decodeConfChange,
  isConfChange,
  type ProposeResult,
  type RaftStorageState,
  RawNode,
  message as raftMessage,
  type Status,
} from "../../raft/raft.js";
import {
  type ConfState,
  type Entry,
  LOCAL_APPEND_THREAD,
  LOCAL_APPLY_THREAD,
  type Message,
  type ReadState,
  type Recovering,
} from "../../raft/types.js";
import { applyEmpty } from "../../state-machine/apply.js";
import { type AppliedCommand, applyEntry } from "../../state-machine/apply-entry.js";
import { SKIPPED_NODE_IDS } from "../../state-machine/restore.js";
import type { Adopted, Effect, Input, StateSnapshot } from "../contract.js";
import { mergeAcknowledgements, mergeAppends } from "./merge-messages.js";
import { replayLog } from "./replay-log.js";
import { Roster } from "./roster.js";

export interface ReplicaOptions {
  readonly self: WitnessId;
  /** The witnesses in the local configuration, in order: the voters, if the cluster forms now. */
  readonly document: readonly WitnessId[];
  readonly electionTick: number;
  readonly heartbeatTick: number;
  readonly seed: number;
  readonly release: Release;
  /** Unit: bytes of applied entries after which a snapshot is taken and the log compacted. */
  readonly snapshotBytes: number;
  /** Number of entries kept after compaction, for followers that are slightly behind. */
  readonly keepEntries: number;
}

/** One applied command with what it did; `envelope` is null for Raft's own empty entries. */
export interface AppliedEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly envelope: Envelope | null;
  readonly applied: AppliedCommand | null;
}

/** What came out of Raft besides effects. */
export interface Progress {
  readonly effects: Effect[];
  readonly applied: AppliedEntry[];
  readonly reads: ReadState[];
}

/** The state before and after installing a leader's snapshot. */
export interface Installed {
  readonly before: State;
  readonly after: State;
}

/** A write that the disk has not confirmed, with the tick count at which it was issued. */
interface Waiting {
  readonly responses: readonly Message[];
  readonly ticksBefore: number;
  /** It contains a full state, which takes time even on a healthy disk. */
  readonly long: boolean;
}

/** Raft's limits: far above what a witness needs, low enough that no peer or client can exhaust memory. */
const MAX_SIZE_PER_MSG = 256 * 1024;
const MAX_INFLIGHT = 64;
const MAX_INFLIGHT_BYTES = 8 * 1024 * 1024;
const MAX_UNCOMMITTED = 4 * 1024 * 1024;
const MAX_COMMITTED_PER_READY = 1024 * 1024;

/** An entry takes no further command past this size. Unit: bytes. */
const MAX_JOINED = 64 * 1024;
/** Overhead of joining several commands into one entry (`joinEnvelopes`). Unit: bytes. */
const JOIN_OVERHEAD = 2;

/** Approximate overhead of an entry besides its data. Unit: bytes. */
const ENTRY_OVERHEAD = 64;

/** Messages that are small and worth sending over every connection. Appends with entries, and snapshots, are bulk. */
function isUrgent(message: Message): boolean {
  return message.type !== "MsgSnap" && (message.type !== "MsgApp" || message.entries.length === 0);
}

/** A disk that does not know its own past may have promised anything. */
const ANYTHING: Recovering = {
  ackedIndex: logIndex(Number.MAX_SAFE_INTEGER),
  term: term(Number.MAX_SAFE_INTEGER),
};

export class Replica {
  readonly roster: Roster;
  /** The UUID of this witness's disk. */
  readonly disk: string;
  state: State;
  adopted: Adopted;
  readonly #options: ReplicaOptions;
  #raft: RawNode;
  /** Commands that Raft will accept but has not received yet, and an upper bound on the size of their entry. */
  #joined: string[] = [];
  #joinedBytes = 0;
  #confState: ConfState;
  #nextWrite = 1;
  #waiting = new Map<number, Waiting>();
  /** The snapshot that is being installed. */
  #installing: StateSnapshot | null = null;
  #ticks = 0;
  #persistedAtTicks = 0;
  /** Unit: bytes of the entries applied since the last snapshot. */
  #appliedBytes = 0;
  #compacting = false;
  #replayed: { readonly upTo: string; readonly state: ReturnType<typeof replayLog> } | null = null;
  #preferred: "yes" | "no" | "equal" = "equal";
  /** What the storage has lost, as it reported at the start. */
  readonly #lost: Recovering | null;

  constructor(options: ReplicaOptions, restored: Extract<Input, { kind: "restored" }>) {
    const position = options.document.indexOf(options.self);
    assert(position >= 0, () => `${options.self} is not in its configuration`);
    this.#options = options;
    this.disk = restored.disk;
    this.#lost = restored.recovering;
    this.adopted = restored.adopted ?? {
      node: nodeId(position + 1),
      bootstrap: options.document,
      founders: null,
    };
    this.roster = new Roster(this.adopted.bootstrap);
    const { snapshot, base, hardState, entries } = restored;
    this.state = snapshot?.data ?? EMPTY_STATE;
    const { logVersion } = options.release;
    assert(
      logVersionOf(this.state) <= logVersion,
      () =>
        `the state has log version ${logVersionOf(this.state)}, and this release reads up to ${logVersion}`,
    );
    this.#raft = this.#boot({
      hardState,
      entries,
      base,
      applied: this.state.appliedIndex,
      ...(snapshot === null ? {} : { confState: snapshot.confState }),
      recovering: this.mayVote ? this.#lost : ANYTHING,
    });
    this.#confState = this.node.status().confState;
    this.roster.follow(this.state);
    if (snapshot !== null) this.node.setSnapshot(snapshot);
  }

  /** The Raft node, with every proposed command flushed to its log. */
  get node(): RawNode {
    if (this.#joined.length > 0) this.#proposeJoined();
    return this.#raft;
  }

  #boot(storage: RaftStorageState & { readonly recovering: Recovering | null }): RawNode {
    const { recovering, ...rest } = storage;
    return new RawNode({
      id: this.adopted.node,
      voters: this.adopted.bootstrap.map((_, i) => nodeId(i + 1)),
      electionTick: this.#options.electionTick,
      heartbeatTick: this.#options.heartbeatTick,
      preVote: true,
      checkQuorum: true,
      asyncStorageWrites: true,
      joinAppends: true,
      repeatTransfer: true,
      promptElections: true,
      seed: this.#options.seed,
      maxSizePerMsg: MAX_SIZE_PER_MSG,
      maxInflightMsgs: MAX_INFLIGHT,
      maxInflightBytes: MAX_INFLIGHT_BYTES,
      maxUncommittedSize: MAX_UNCOMMITTED,
      maxCommittedSizePerReady: MAX_COMMITTED_PER_READY,
      stepDownOnRemoval: true,
      storage: rest,
      recovering,
    });
  }

  /** Whether this disk may vote and campaign: it founded the cluster or was admitted to it. */
  get mayVote(): boolean {
    return this.adopted.founders !== null;
  }

  /** Whether the replicated state binds this disk to its node. */
  get isBound(): boolean {
    return memberByNode(this.state, this.adopted.node)?.disk === this.disk;
  }

  /** Whether this disk has never been in any term and holds nothing. */
  get isBlank(): boolean {
    const { term: seen, lastIndex } = this.node.status();
    return seen === 0 && lastIndex === 0;
  }

  /**
   * Allows voting because `founders` founded the cluster or, if empty, because this disk was admitted to one. Returns
   * the adoption, which must be persisted first.
   */
  allowVoting(founders: readonly string[]): Adopted {
    assert(!this.mayVote, "this disk may vote already");
    this.adopted = { ...this.adopted, founders };
    this.node.setRecovering(this.#lost);
    return this.adopted;
  }

  /** The voters of either half of the configuration in force. */
  get voters(): readonly NodeId[] {
    return [...this.#confState.voters, ...this.#confState.votersOutgoing];
  }

  /** The current Raft configuration. The object is replaced when it changes. */
  get configuration(): ConfState {
    return this.#confState;
  }

  /** A membership change is in the log and not applied, or a joint configuration has not been left yet. */
  get changeRunning(): boolean {
    return this.#confState.votersOutgoing.length > 0 || this.node.hasPendingChange;
  }

  witnessOf(id: NodeId): WitnessId | null {
    return this.roster.witnessOf(id);
  }

  nodeOf(witness: WitnessId): NodeId | null {
    return this.roster.nodeOf(this.state, witness);
  }

  status(): Status {
    return this.node.status();
  }

  tick(): void {
    this.#ticks++;
    this.node.setStorageStalled(this.storageStalledTicks !== null);
    this.node.tick();
    if (this.node.hasLostLeader) this.node.forgetLeader();
  }

  /**
   * Age of the oldest pending write in ticks, if it exceeds an election timeout; otherwise null. Counted in ticks so
   * that time during which this process was paused is not blamed on the disk.
   */
  get storageStalledTicks(): number | null {
    const [oldest] = this.#waiting.values();
    if (oldest === undefined || oldest.long) return null;
    // The wait behind other writes does not count: a busy disk is no reason to hand over to one that is as busy.
    const age = this.#ticks - Math.max(oldest.ticksBefore, this.#persistedAtTicks);
    return age > this.#options.electionTick ? age : null;
  }

  /** Whether this witness is a preferred leader. */
  prefer(preferred: "yes" | "no" | "equal"): void {
    if (preferred === this.#preferred) return;
    this.#preferred = preferred;
    this.node.setPreferred(preferred);
  }

  /**
   * Whether the leader addresses this disk as a newer member than the disk believes itself to be. Raft must be drained
   * before `onMessage` handles such a message, or the former member's unfinished writes would count as durable.
   */
  renames({ type, to }: Message): boolean {
    const leads = type === "MsgApp" || type === "MsgHeartbeat" || type === "MsgSnap";
    return leads && this.canBecome(to);
  }

  canBecome(node: NodeId): boolean {
    if (node <= this.adopted.node || this.#installing !== null) return false;
    // After a takeover a snapshot follows, so it does not matter that a damaged log has not been applied.
    if (node > SKIPPED_NODE_IDS) return true;
    return this.node.status().lastIndex === 0 || this.state.members.length > 0;
  }

  /** A Raft message from a peer, already admitted. Returns the adoption that must be made durable, if it `renames`. */
  onMessage(message: Message): Adopted | null {
    const adopted = this.renames(message) ? this.rename(message.to) : null;
    this.node.step(message);
    return adopted;
  }

  /**
   * Makes this disk a different member. Its data stays: the log belongs to the cluster, and a vote once cast stays
   * cast. A disk without a log knows no voters yet and learns them from the log.
   */
  rename(node: NodeId): Adopted {
    assert(!this.node.hasReady(), "the former member's writes must be drained first");
    const { commit, firstIndex, lastIndex } = this.node.status();
    const { hardState } = this.node;
    const entries = this.node.entriesFrom(firstIndex);
    const blank = lastIndex === 0;
    this.adopted = { node, bootstrap: blank ? [] : this.adopted.bootstrap, founders: [] };
    const base = { index: logIndex(firstIndex - 1), term: this.node.termAt(logIndex(firstIndex - 1)) };
    this.#raft = this.#boot({
      hardState,
      entries,
      base,
      applied: this.state.appliedIndex,
      ...(blank ? {} : { confState: this.#confState }),
      // What the former member lost no longer matters, since that member is gone. But a stored commit index that it did
      // not trust must be relearnt.
      recovering: hardState.commit > commit ? { ackedIndex: hardState.commit, term: hardState.term } : null,
    });
    this.#confState = this.node.status().confState;
    this.node.setPreferred(this.#preferred);
    this.#waiting = new Map();
    return this.adopted;
  }

  /** The state if the whole log were committed. After damage to the disk, none of it is known to be. */
  get latestState(): ReturnType<typeof replayLog> {
    const { firstIndex, lastIndex } = this.node.status();
    if (lastIndex === this.state.appliedIndex || this.#installing !== null) return this.state;
    const upTo = `${this.node.termAt(lastIndex)} ${lastIndex}`;
    if (this.#replayed?.upTo !== upTo)
      this.#replayed = { upTo, state: replayLog(this.state, this.node.entriesFrom(firstIndex)) };
    return this.#replayed.state;
  }

  get isInstalling(): boolean {
    return this.#installing !== null;
  }

  /**
   * Replaces the log by the first state after a takeover, just as a leader's snapshot would, so a crash leaves one or
   * the other. Raft must be drained first. Returns the adoption, as `onMessage` does.
   */
  found(data: State): Adopted {
    const nodes = (role: string): NodeId[] =>
      data.members.flatMap((one) => (one.role === role ? [one.node] : []));
    const voters = nodes("voter");
    const confState = {
      voters,
      learners: nodes("learner"),
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    };
    const snapshot = { index: data.appliedIndex, term: data.appliedTerm, confState, data };
    const adopted = this.rename(voters[0] ?? NO_NODE);
    // No witness has the sender's id, so the acknowledgement goes nowhere.
    this.node.step(
      raftMessage({ type: "MsgSnap", from: data.nextNode, to: adopted.node, term: snapshot.term, snapshot }),
    );
    return adopted;
  }

  /**
   * The write is durable, so the responses that waited for it are delivered. If this installs a snapshot, returns the
   * state before and after; otherwise null.
   */
  onPersisted(write: number): Installed | null {
    const waiting = this.#waiting.get(write);
    if (waiting === undefined) return null;
    this.#waiting.delete(write);
    this.#persistedAtTicks = this.#ticks;
    for (const response of waiting.responses) this.node.step(response);
    return this.#takeInstalled();
  }

  /** The entries up to `base` are gone from the disk. */
  onCompacted(base: LogIndex): void {
    this.#compacting = false;
    this.node.compact(logIndex(Math.min(base, this.state.appliedIndex)));
  }

  /** Proposes on the leader. Further commands share the entry until there is another call to Raft. */
  propose(envelope: Envelope): ProposeResult {
    const text = envelopeText(envelope);
    const bytes = utf8Length(text) + 1;
    if (this.#joinedBytes + bytes > MAX_JOINED && this.#joined.length > 0) this.#proposeJoined();
    const result = this.#raft.checkProposal(this.#joinedBytes + bytes + JOIN_OVERHEAD);
    if (result.kind === "refused") return result;
    this.#joined.push(text);
    this.#joinedBytes += bytes;
    return result;
  }

  #proposeJoined(): void {
    const entry = joinEnvelopes(this.#joined);
    this.#joined = [];
    this.#joinedBytes = 0;
    const result = this.#raft.propose(entry);
    assert(result.kind === "accepted", "Raft refuses an entry that it said it would accept");
  }

  /** Proposes a membership change on the leader: `envelope` rides in the entry and is applied with it. */
  proposeChange(
    envelope: Envelope,
    changes: readonly ConfChangeSingle[],
  ): ReturnType<RawNode["proposeConfChange"]> {
    const context = encodeEnvelope(envelope);
    const change: ConfChange = { transition: "ConfChangeTransitionAuto", changes, context };
    return this.node.proposeConfChange(change, "EntryConfChangeV2");
  }

  /** Drains everything Raft has ready: turns messages and writes into effects and applies committed entries. */
  drain(): Progress {
    const progress: Progress = { effects: [], applied: [], reads: [] };
    while (this.node.hasReady()) {
      const ready = this.node.ready();
      progress.reads.push(...ready.readStates);
      const campaign = ready.messages.filter(({ type }) => type === "MsgVote");
      for (const message of mergeAppends(ready.messages, MAX_SIZE_PER_MSG)) {
        if (message.type !== "MsgVote") this.#onReadyMessage(message, campaign, progress);
      }
      assert(
        campaign.length === 0 || ready.hardState !== null,
        "a candidate must persist its own vote before requesting votes",
      );
    }
    this.#compactWhenDue(progress);
    return progress;
  }

  /** Takes a snapshot of the applied state once the log applied since the last one is large enough. */
  #compactWhenDue(progress: Progress): void {
    if (this.#compacting || this.#installing !== null || this.#appliedBytes < this.#options.snapshotBytes)
      return;
    const { appliedIndex: index, appliedTerm: term } = this.state;
    const keepFrom = logIndex(Math.max(1, index + 1 - this.#options.keepEntries));
    this.#compacting = true;
    this.#appliedBytes = 0;
    const snapshot = { index, term, confState: this.#confState, data: this.state };
    progress.effects.push({ kind: "compact", snapshot, keepFrom });
  }

  #onReadyMessage(message: Message, campaign: readonly Message[], progress: Progress): void {
    if (message.to === LOCAL_APPEND_THREAD) {
      progress.effects.push(this.#persist(message, campaign));
    } else if (message.to === LOCAL_APPLY_THREAD) {
      for (const entry of message.entries) progress.applied.push(...this.#applyEntry(entry));
      const { appliedIndex: index, appliedTerm: term } = this.state;
      this.node.setSnapshot({ index, term, confState: this.#confState, data: this.state });
      for (const response of message.responses) this.node.step(response);
    } else {
      const to = this.witnessOf(message.to);
      if (to === null || to === this.#options.self) return;
      progress.effects.push({
        kind: "send",
        to,
        message: { kind: "raft", message },
        urgent: isUrgent(message),
      });
    }
  }

  #persist(message: Message, campaign: readonly Message[]): Effect {
    const write = this.#nextWrite++;
    const self = this.adopted.node;
    const snapshot = message.snapshot as StateSnapshot | null;
    if (snapshot !== null) this.#installing = snapshot;
    const responses = mergeAcknowledgements(message.responses);
    this.#waiting.set(write, {
      responses: responses.filter((response) => response.to === self),
      ticksBefore: this.#ticks,
      long: snapshot !== null,
    });
    const hasHardState = message.term > 0 || message.vote !== NO_NODE || message.commit > 0;
    return {
      kind: "persist",
      write,
      hardState: hasHardState ? { term: message.term, vote: message.vote, commit: message.commit } : null,
      snapshot,
      entries: message.entries,
      release: [...campaign, ...responses].flatMap((response) => {
        const to = response.to === self ? null : this.witnessOf(response.to);
        return to === null ? [] : [{ to, message: { kind: "raft", message: response } as const }];
      }),
    };
  }

  /** Takes over the state of a snapshot that has become durable, before anything that follows it is applied. */
  #takeInstalled(): Installed | null {
    const snapshot = this.#installing;
    if (snapshot === null || this.node.status().applied < snapshot.index) return null;
    const before = this.state;
    this.#installing = null;
    this.state = snapshot.data;
    this.#confState = snapshot.confState;
    this.#appliedBytes = 0;
    this.roster.follow(this.state);
    this.node.setSnapshot(snapshot);
    return { before, after: this.state };
  }

  #applyEntry(entry: Entry): AppliedEntry[] {
    const at = { index: entry.index, term: entry.term };
    assert(
      entry.index === this.state.appliedIndex + 1,
      () => `entry ${entry.index} applied after ${this.state.appliedIndex}`,
    );
    this.#appliedBytes += entry.data.length + ENTRY_OVERHEAD;
    const change = isConfChange(entry.type) ? decodeConfChange(entry) : null;
    assert(
      change === null || !("error" in change),
      () => `entry ${entry.index} is not a valid membership change`,
    );
    const bytes = change === null ? entry.data : change.context;
    if (bytes.length === 0) {
      this.state = applyEmpty(this.state, at);
      // An entry without a command leaves a joint configuration.
      if (change !== null) this.#confState = this.node.applyConfChange(entry);
      return [{ ...at, envelope: null, applied: null }];
    }
    const envelopes = decodeEnvelopes(bytes, this.#options.release);
    // Bytes that this release cannot read would make its state differ from its peers': it must stop.
    assert(
      !("error" in envelopes),
      () => `entry ${entry.index}: ${"error" in envelopes ? envelopes.error : ""}`,
    );
    const before = this.state;
    const { state, commands } = applyEntry(before, at, envelopes);
    this.state = state;
    this.roster.follow(this.state);
    if (change !== null && commands[0]?.accepted === true) this.#confState = this.node.applyConfChange(entry);
    if (before.members.length === 0 && this.state.members.length > 0) this.#beginMembership();
    return envelopes.map((envelope, i) => ({
      index: at.index,
      term: at.term,
      envelope,
      applied: commands[i] ?? null,
    }));
  }

  /**
   * The first configuration has taken effect, and its witnesses are the voters. The founders already agree. A member
   * that joined later, or whose local configuration differs, learns it here, before any change can have been made.
   */
  #beginMembership(): void {
    const voters = this.state.members.map(({ node }) => node);
    const same =
      voters.length === this.#confState.voters.length &&
      voters.every((id) => this.#confState.voters.includes(id));
    if (!same) this.#confState = this.node.resetVoters(voters);
  }
}
