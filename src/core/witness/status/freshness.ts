/**
 * Whether this witness knows that the cluster has moved on without it. Hearing a leader does not make its state
 * current: the leader's heartbeats arrive long before a snapshot does. This only informs people, and decides nothing.
 */
import type { WitnessId } from "../../base/ids.js";
import { memberByNode } from "../../model/members.js";
import type { Effect } from "../contract.js";
import type { WitnessContext } from "../witness-context.js";

/** A busy follower is always a little behind, so only a longer delay counts. Unit: ms. */
const BEHIND_MS = 5000;

export class Freshness {
  readonly #context: WitnessContext;
  /** An entry that a leader had committed at that time. It is replaced once it is applied here. */
  #goal = { index: 0, atMonoMs: Number.NEGATIVE_INFINITY };
  /** The time of the last goal that was reached. */
  #currentAtMonoMs = Number.NEGATIVE_INFINITY;
  #refusal: string | null = null;

  constructor(context: WitnessContext) {
    this.#context = context;
  }

  /** Raft's heartbeat names no entry that the follower lacks, so the leader's own position is added to it. */
  stamp(effect: Effect): Effect {
    if (effect.kind !== "send" || effect.message.kind !== "raft") return effect;
    const { type, commit } = effect.message.message;
    const { appliedIndex } = this.#context.state;
    if (type !== "MsgHeartbeat" || commit >= appliedIndex) return effect;
    return { ...effect, message: { ...effect.message, appliedIndex } };
  }

  /** The leader, which may be this witness, has committed its log up to `index`. */
  onLeader(index: number): void {
    const { state, monoMs } = this.#context;
    this.#refusal = null;
    if (state.appliedIndex < this.#goal.index) return;
    this.#currentAtMonoMs = this.#goal.atMonoMs;
    this.#goal = { index, atMonoMs: monoMs };
  }

  /** When a leader was last heard that had committed nothing beyond what is applied here. */
  get currentAtMonoMs(): number {
    return this.#currentAtMonoMs;
  }

  /** Another witness does not count this one as a member. A removed witness seldom gets the entry that says so. */
  onRemoved(from: WitnessId, message: string): void {
    this.#refusal = `${from} says that ${message}`;
  }

  /** This witness refuses the leader's messages, so it learns nothing more. */
  onRefusedLeader(why: string): void {
    this.#refusal = `the leader ${why}`;
  }

  /** Why the state is old, with the remedy; null: nothing shows that it is. */
  get whyOutdated(): string | null {
    const { state, raft, role, self, monoMs } = this.#context;
    const { node } = raft.adopted;
    if (role.leader === null && this.#refusal !== null) return this.#refusal;
    if (state.members.length > 0 && node < state.nextNode && memberByNode(state, node) === null)
      return `${self} is no longer a member; stop it, or let it join again: pointsman members add ${self}`;
    const isBehind = state.appliedIndex < this.#goal.index && monoMs - this.#currentAtMonoMs > BEHIND_MS;
    return isBehind && role.leader !== null && role.leader !== self
      ? `${self} is still catching up with the leader, ${role.leader}. If this lasts, check its disk and its link`
      : null;
  }
}
