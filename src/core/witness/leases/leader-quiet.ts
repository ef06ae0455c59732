/**
 * Since when no leader can have granted a lease with the help of this witness, or of those that vote for it
 * (docs/internals/protocol.md, F10). A new leader counts its wait for earlier leases from then, not from its election.
 *
 * Times are those of tickets.ts. A voter's time needs no correction for drift: the wait allows for a fast clock,
 * whichever witness counts which part of it.
 */
import type { Message } from "../../raft/types.js";
import type { Effect } from "../contract.js";
import type { WitnessContext } from "../witness-context.js";

export class LeaderQuiet {
  readonly #context: Pick<WitnessContext, "awakeMs" | "timings">;
  /** Null before the first tick: the previous process may have heard a leader a moment ago. */
  #lastMonoMs: number | null = null;

  constructor(context: Pick<WitnessContext, "awakeMs" | "timings">) {
    this.#context = context;
  }

  get sinceMonoMs(): number {
    return this.#lastMonoMs ?? this.#afterTickMonoMs;
  }

  get #afterTickMonoMs(): number {
    return this.#context.awakeMs + this.#context.timings.tickMs;
  }

  onTick(): void {
    this.#lastMonoMs ??= this.#afterTickMonoMs;
  }

  /** This witness leads or hears a leader, or one of its voters did so `agoMs` before it voted. */
  onLeader(agoMs = 0): void {
    if (this.#lastMonoMs !== null)
      this.#lastMonoMs = Math.max(this.#lastMonoMs, this.#afterTickMonoMs - agoMs);
  }

  /** Adds the quiet time to the votes that wait for a write. */
  stamp(effect: Effect): Effect {
    const quietMs = Math.floor(this.#context.awakeMs - this.sinceMonoMs);
    if (effect.kind !== "persist" || quietMs <= 0) return effect;
    const release = effect.release.map(({ to, message }) => ({
      to,
      message: message.kind === "raft" && isVote(message.message) ? { ...message, quietMs } : message,
    }));
    return { ...effect, release };
  }
}

export function isVote({ type, reject }: Message): boolean {
  return type === "MsgVoteResp" && !reject;
}
