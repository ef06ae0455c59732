/**
 * One witness's view of the members: whose Raft messages it accepts, which disk is whose, and which peers are slow. The
 * leader also binds each member to the first disk it was heard from, and promotes replacements that have caught up.
 */

import type { NodeId, WitnessId } from "../../base/ids.js";
import { logVersionOf } from "../../model/log/log-version.js";
import { isUnderMaintenance } from "../../model/maintenance.js";
import { diskHolder } from "../../model/members.js";
import type { State } from "../../model/state.js";
import { formerVoters } from "../../model/takeover.js";
import type { Message } from "../../raft/types.js";
import { type LeaderView, promotionDue, returnedVoter } from "../../state-machine/validate-members.js";
import type { StateSnapshot } from "../contract.js";
import type { WitnessContext } from "../witness-context.js";
import type { LeadershipTransfer } from "./leadership-transfer.js";
import { type PeerPace, PeerPaces } from "./peer-pace.js";
import { REFUSAL_REPEAT_MS, Upgrade } from "./upgrade.js";

/** Interval between warnings that this witness's own messages are refused. */
const REFUSED_REPEAT_MS = 10_000;
/** How long witnesses must have been back after a takeover before the cluster relies on them again. */
const BACK_FOR_MS = 10_000;

type RefusalCode = "other_disk" | "no_member";

/** How the sender of a message identified itself. */
export interface Sender {
  readonly from: WitnessId;
  readonly disk: string;
}

/** Only a leader sends such messages. */
export function isFromLeader({ type }: Message): boolean {
  return type === "MsgApp" || type === "MsgHeartbeat" || type === "MsgSnap";
}

export class Membership {
  /** What the members can read. */
  readonly upgrade: Upgrade;
  readonly #context: WitnessContext;
  readonly #leadershipTransfer: LeadershipTransfer;
  readonly #paces = new PeerPaces();
  /** By node: why its messages are refused, and when that was last sent to it. */
  readonly #refusedNodes = new Map<NodeId, { readonly code: string; readonly atMonoMs: number }>();
  /** The disk that each node last reported. */
  readonly #disks = new Map<NodeId, string>();
  /** Why a peer refuses this witness's own messages, as last reported. */
  #refusal: { readonly message: string; readonly warnedAtMonoMs: number } | null = null;
  /** The period in which a witness that has returned after a takeover could have been promoted. */
  readonly #back = { sinceMonoMs: 0, lastMonoMs: Number.NEGATIVE_INFINITY };
  /** The peers last given to the transport, serialised. */
  #publishedPeers = "";
  /** What the peers and the preferred leaders were last computed from. */
  #publishedFor:
    | (Pick<State, "members" | "config" | "groups"> & { maintenance: unknown; configuration: object })
    | null = null;

  constructor(context: WitnessContext, leadershipTransfer: LeadershipTransfer) {
    this.#context = context;
    this.#leadershipTransfer = leadershipTransfer;
    this.upgrade = new Upgrade(context);
  }

  /** Whether a Raft message is accepted. If it is refused, the sender is told why. */
  admits({ from, disk }: Sender, message: Message): boolean {
    const { raft, state, monoMs, release } = this.#context;
    const { adopted: own } = raft;
    const { from: node } = message;
    const leads = isFromLeader(message);
    const sender = {
      witness: from,
      disk,
      node,
      addsUs: leads && (message.to > own.node || own.bootstrap.length === 0),
      own: own.node,
      leads,
    };
    const admission = raft.roster.admit(state, sender, raft.voters);
    if (admission.kind === "refuse") this.#refuse(from, node, admission.code, admission.message);
    if (admission.kind !== "take") return false;
    const snapshot = message.snapshot as StateSnapshot | null;
    // The transport of an older release refuses such a state; a witness that emulates one has no transport.
    if (snapshot !== null && logVersionOf(snapshot.data) > release.logVersion) return false;
    this.#refusedNodes.delete(node);
    this.#paces.onHeard(node, monoMs);
    if (disk !== "") this.#disks.set(node, disk);
    return true;
  }

  /** A leader has contacted this witness, so the peer that refused it may have been out of date. */
  onLeaderHeard(): void {
    this.#refusal = null;
  }

  /** A peer refuses this witness's messages. Warns once per distinct message, and again while it persists. */
  onRefused(from: WitnessId, code: RefusalCode, message: string): void {
    const last = this.#refusal;
    const { monoMs } = this.#context;
    if (last?.message === message && monoMs - last.warnedAtMonoMs < REFUSED_REPEAT_MS) return;
    this.#refusal = { message, warnedAtMonoMs: monoMs };
    this.#context.warn(code, `${from} refuses messages from this witness: ${message}`);
  }

  /** `hasStalled`: this witness itself was paused, so its peers are not to blame for the silence. */
  onTick(hasStalled: boolean): void {
    const { isLeader, raft, monoMs } = this.#context;
    if (!isLeader || hasStalled) this.#paces.clear();
    if (!isLeader) return;
    const { progress, lastIndex } = raft.status();
    this.#paces.onTick(progress, lastIndex, monoMs);
  }

  paceOf(node: NodeId): PeerPace {
    return this.#paces.paceOf(node, this.#context.monoMs, this.#context.timings.electionMinMs);
  }

  /** What this leader knows of the members beyond the replicated state. */
  view(): LeaderView {
    const { raft } = this.#context;
    const { progress, lastIndex } = raft.status();
    return {
      node: raft.adopted.node,
      lastIndex,
      changeRunning: raft.changeRunning,
      progress: new Map(
        progress.map(({ id, match, active, state, recovering }) => {
          const refused = this.upgrade.isRefused(id)
            ? "older_release"
            : (this.#refusedNodes.get(id)?.code ?? null);
          const holdsUpgrade = this.upgrade.holdOf(id);
          return [id, { match, active, state, snapshot: null, refused, holdsUpgrade, recovering }];
        }),
      ),
    };
  }

  /** On the leader, proposes any membership commands that are due. */
  update(): void {
    const { state, raft, self } = this.#context;
    for (const member of state.members) {
      const { node, disk } = member;
      const heard = node === raft.adopted.node ? raft.disk : this.#disks.get(node);
      const key = `bind ${node}`;
      if (disk !== null || heard === undefined || this.#context.isProposed(key)) continue;
      if (diskHolder(state, member, heard) !== null) continue;
      this.#context.propose(key, { kind: "member_bind", node, disk: heard });
    }
    if (state.takeover !== undefined && formerVoters(state).length > 0) this.#restoreVoter();
    // Replacements are rare, and building the leader's view of all members is not free.
    if (this.#context.isProposed("members") || !state.members.some(({ replaces }) => replaces !== null))
      return;
    const command = promotionDue(state, this.view(), self);
    if (command !== null && !this.#leadershipTransfer.handsOverBefore(command))
      this.#context.propose("members", command);
  }

  /** A takeover is still moving groups, which it does only while this witness is the only voter. */
  deferVoters(): void {
    this.#back.sinceMonoMs = this.#context.monoMs;
  }

  #restoreVoter(): void {
    const { state, raft, self, monoMs, timings } = this.#context;
    const member = returnedVoter(state, this.view());
    if (member === null) return;
    // On a lossy link a member falls behind for a moment all the time.
    if (monoMs - this.#back.lastMonoMs > timings.viewTimeoutMs) this.#back.sinceMonoMs = monoMs;
    this.#back.lastMonoMs = monoMs;
    if (monoMs - this.#back.sinceMonoMs < BACK_FOR_MS) return;
    if (!raft.changeRunning && !this.#context.isProposed("members"))
      this.#context.propose("members", { kind: "member_promote", node: member.node, by: self });
  }

  /** Updates the transport's peers when they change, and tells Raft whether this witness is a preferred leader. */
  publishPeers(): void {
    const { raft, self, options } = this.#context;
    const { members, config, groups, maintenance } = raft.state;
    const { configuration } = raft;
    const last = this.#publishedFor;
    // These rarely change. The objects are replaced, never modified, so comparing references is enough.
    if (
      last !== null &&
      last.members === members &&
      last.config === config &&
      last.groups === groups &&
      last.maintenance === maintenance &&
      last.configuration === configuration
    )
      return;
    this.#publishedFor = { members, config, groups, maintenance, configuration };
    this.#leadershipTransfer.prefer(preferredLeaders(raft.state));
    const peers = raft.roster.peers(raft.state, self, raft.voters, options.config.witnesses);
    const text = JSON.stringify(peers);
    if (text === this.#publishedPeers) return;
    this.#publishedPeers = text;
    this.#context.emit({ kind: "peers", peers });
  }

  /** Sends the reason for a refusal, rate-limited. */
  #refuse(to: WitnessId, node: NodeId, code: RefusalCode, message: string): void {
    const { monoMs } = this.#context;
    const last = this.#refusedNodes.get(node);
    if (last !== undefined && monoMs - last.atMonoMs < REFUSAL_REPEAT_MS) return;
    this.#refusedNodes.set(node, { code, atMonoMs: monoMs });
    this.#context.send(to, { kind: "refused", code, message });
    if (last === undefined) this.#context.warn(code, message);
  }
}

/**
 * Which witnesses should lead, if they can.
 *
 * The leader carries out the switch, so it should not be located where the fault is. By default the preferred voters
 * are those at neither a group's primary site nor a site under maintenance: with two sites and a tie-breaker, the
 * tie-breaker and the standby's witness. The configuration can name others (`leaders`). Any voter may lead, and a
 * preferred one that is behind or silent does not.
 * The preferred witnesses, in the order of the configuration; empty when none is better than another.
 */
export function preferredLeaders(state: State): readonly WitnessId[] {
  const { config } = state;
  if (config === null) return [];
  if (config.leaders !== undefined) {
    const named = config.leaders.filter((id) => config.witnesses.some((witness) => witness.id === id));
    if (named.length === config.witnesses.length) return [];
    if (named.length > 0) return named;
  }
  const primary = new Set(
    Object.values(state.groups).flatMap(({ ticket }) => (ticket.status === "held" ? [ticket.site] : [])),
  );
  const away = config.witnesses.filter(
    ({ site }) => site === null || !(primary.has(site) || isUnderMaintenance(state, site)),
  );
  return away.length === config.witnesses.length ? [] : away.map(({ id }) => id);
}
