/**
 * Decides whether a member rejoins under Patroni, or is first taken from it. No decision here erases anything: a member
 * that is taken rejoins as a plain server does (postgresql/rejoin.ts), which counts and keeps its writes first.
 */

export interface RejoinFacts {
  /** Unknown: it is no running standby in a standby cluster, so its log cannot be compared under Patroni. */
  readonly way: "follow" | "rewind" | "copy" | "unknown";
  /** The id of its data, if the comparison could not tell where that leaves the source's history. */
  readonly uncountedId: string | null;
  /** The address of a member that may have more log. Null also if the site's first rejoin is over, or this one led. */
  readonly peerAhead: string | null;
}

export type RejoinDecision =
  | { readonly kind: "follow" | "take" }
  /** Any other consent is asked for later, by the plain rejoin. */
  | { readonly kind: "take-after-consent"; readonly id: string }
  | { readonly kind: "yield"; readonly reason: string };

export function decideRejoin({ way, uncountedId, peerAhead }: RejoinFacts): RejoinDecision {
  // Writes that its log no longer shows may be only in its memory, so it keeps running until an operator decides.
  if (uncountedId !== null) return { kind: "take-after-consent", id: uncountedId };
  if (way === "follow") return { kind: "follow" };
  // The site's first rejoin makes every member a standby, so the member with most log is counted first.
  if (peerAhead !== null)
    return {
      kind: "yield",
      reason: `the member at ${peerAhead} rejoins first, because it may have more log: if it has no agent, stop it`,
    };
  return { kind: "take" };
}
