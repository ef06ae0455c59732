/** Decides what a promotion does with a running server. The core has already found its history complete. */

export interface PromotionFacts {
  readonly isWritable: boolean;
  /** Its default replication channel is set up. */
  readonly hasUpstream: boolean;
  readonly hasNamedChannel: boolean;
  /** The job accepts a restore for which the server has not got a new name in GTIDs yet. */
  readonly isNewRestore: boolean;
  readonly holdsCommits: boolean;
}

/** `detaches`: it first applies its relay log, and drops its source. */
export type PromotionDecision = { readonly reason: string } & (
  | { readonly action: "refuse" }
  | { readonly action: "stay"; readonly detaches: boolean }
  /** `hold` leaves it read-only until the next `sync` job. */
  | { readonly action: "hold" | "open"; readonly detaches: boolean; readonly renewsOrigin: boolean }
);

export const NAMED_CHANNELS = "named replication channels are not supported: use only the default one";

export function decidePromotion(facts: PromotionFacts): PromotionDecision {
  const { hasUpstream: detaches, isNewRestore: renewsOrigin } = facts;
  if (detaches && facts.hasNamedChannel) return { action: "refuse", reason: NAMED_CHANNELS };
  if (facts.isWritable) return { action: "stay", detaches, reason: "is writable already" };
  return facts.holdsCommits
    ? { action: "hold", detaches, renewsOrigin, reason: "has applied all that it received" }
    : { action: "open", detaches, renewsOrigin, reason: "may take writes at once" };
}
