/** What a `promote` job does with a running server. The core has already compared the server's history. */

export interface PromotionFacts {
  readonly isPrimary: boolean;
  /** Who wrote its last marker: an agent that promoted this very process, or the agent of an earlier primary. */
  readonly marker: "own" | "earlier" | "none";
  readonly isEmpty: boolean;
  /** The job has `abandons`: the server goes on with less data than it once had. */
  readonly abandonsWrites: boolean;
}

export type PromotionDecision =
  | { readonly kind: "refuse"; readonly why: string }
  /** Go on with the markers of its present branch. */
  | { readonly kind: "resume"; readonly why: string }
  /** Make it writable on a new branch. `mayShareTail`: the writes after its last marker may be the old primary's. */
  | { readonly kind: "branch"; readonly why: string; readonly mayShareTail: boolean };

export function decidePromotion(facts: PromotionFacts): PromotionDecision {
  const { isPrimary, marker, isEmpty, abandonsWrites } = facts;
  if (isEmpty && !abandonsWrites) return { kind: "refuse", why: "this database is empty" };
  if (isPrimary && marker === "own") return { kind: "resume", why: "is writable already" };
  // Somebody may have written to a restored server by hand.
  const mayShareTail = marker !== "none" && !isPrimary && !abandonsWrites;
  return { kind: "branch", why: "is writable", mayShareTail };
}

/**
 * How many transactions after the last marker the old primary has too. Its rejoin discards these without keeping them,
 * so in doubt there are none.
 */
export function sharedTransactions(inTail: number | "unknown", hasOwnWrites: boolean | "unknown"): number {
  return inTail !== "unknown" && hasOwnWrites === false ? inTail : 0;
}
