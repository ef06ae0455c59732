/**
 * Limits the reports, or replies, that events cause. Each lists all of an agent's groups, so an event in each of N
 * groups would cost N messages of N groups. Once a burst is used up, events share the next message.
 */
import type { LeaseTerms } from "./lease.js";

/** The messages of an agent with so few groups never wait. */
export const FEW_GROUPS = 8;
/** More than the whole switch of one group needs. */
const BURST = 12;
/** The gap between further messages, for each group that they list. Unit: ms. */
export const GAP_PER_GROUP_MS = 1;

export class AgentPace {
  /** When a whole burst is available again. */
  #restedAtMonoMs = Number.NEGATIVE_INFINITY;

  /** Whether a message of so many groups may be sent now; if so, it is counted. */
  take(groups: number, { renewEveryMs }: LeaseTerms, monoMs: number): boolean {
    if (groups <= FEW_GROUPS) return true;
    const gapMs = Math.min(groups * GAP_PER_GROUP_MS, renewEveryMs / 2);
    if (this.#restedAtMonoMs - monoMs >= BURST * gapMs) return false;
    this.#restedAtMonoMs = Math.max(this.#restedAtMonoMs, monoMs) + gapMs;
    return true;
  }
}
