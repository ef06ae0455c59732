/** Decides each round of an election within the site. Patroni elects and promotes; the agent only allows it. */

/** For how long an election may make no progress before the agent steps in. */
const STUCK_MS = 4000;
const STARTS_MAX = 2;

export interface PromotionFacts {
  /** Unknown: the server does not answer. */
  readonly role: "primary" | "standby" | "unknown";
  readonly hasWritablePeer: boolean;
  /** Asking: its `pre_promote` waits for the agent. Patroni is not looked for once a member is writable. */
  readonly patroni: "stopped" | "running" | "asking" | "unknown";
  /** How often this job has started Patroni. */
  readonly starts: number;
}

export type PromotionDecision =
  { readonly kind: "done" | "start" | "allow" | "wait" } | { readonly kind: "fail"; readonly reason: string };

export function decidePromotion(facts: PromotionFacts): PromotionDecision {
  const { role, patroni } = facts;
  if (role === "primary" || facts.hasWritablePeer) return { kind: "done" };
  if (patroni === "stopped")
    return facts.starts < STARTS_MAX ? { kind: "start" } : { kind: "fail", reason: "Patroni keeps exiting" };
  // Commits can be held only on a server that answers.
  return { kind: patroni === "asking" && role === "standby" ? "allow" : "wait" };
}

/** What is known while Patroni has not asked to promote this member. */
export interface WaitFacts {
  readonly role: PromotionFacts["role"];
  /** Who has the leader lock. */
  readonly lock: "ours" | "theirs" | "free" | "unknown";
  readonly isPaused: boolean | "unknown";
  readonly waitedMs: number;
  /** The time that Patroni's settings give an election, and the further time for a leader's start. */
  readonly electionSeconds: number;
  readonly startSeconds: number;
  /** For how long Patroni has held the lock over a running standby without promoting it. */
  readonly idleMs: number;
  readonly hasLed: boolean;
  readonly isRestoreAccepted: boolean;
}

export type WaitDecision =
  | { readonly kind: "wait" | "nominate" | "restart" | "paused" }
  | { readonly kind: "fail"; readonly reason: string };

export function decideWait(facts: WaitFacts): WaitDecision {
  const { lock, waitedMs } = facts;
  const isPaused = facts.isPaused === true;
  const hasLeader = lock === "ours" || lock === "theirs";
  // An operator's own switchover works during a pause, so a pause gets the same time.
  const seconds = facts.electionSeconds + (hasLeader ? facts.startSeconds : 0);
  if (waitedMs > 1000 * seconds)
    return isPaused
      ? { kind: "paused" }
      : { kind: "fail", reason: `Patroni has promoted no member within ${seconds} s` };
  if (isPaused || facts.role === "unknown") return { kind: "wait" };
  // Patroni remembers how far its last leader was, and does not elect a restored one by itself.
  if (!hasLeader && waitedMs > STUCK_MS && facts.isRestoreAccepted) return { kind: "nominate" };
  // If a primary was restarted read-only behind its back, Patroni 3.0 believes that it is still promoted.
  if (lock === "ours" && facts.idleMs > STUCK_MS && facts.hasLed) return { kind: "restart" };
  return { kind: "wait" };
}
