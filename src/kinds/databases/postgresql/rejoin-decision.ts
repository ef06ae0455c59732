/** Decides what a rejoin does with this site's data. compare.ts gathers the facts, and rejoin.ts acts. */

/** A number of committed transactions. Unknown: some of their log is missing, or where they begin is unclear. */
export type Count = number | "unknown";

/** How this site's log relates to the source's. */
export type RejoinFacts =
  /** The directory is empty, or half rebuilt by an earlier attempt. */
  | { readonly log: "none" }
  /** It belongs to another database. */
  | { readonly log: "unrelated" }
  /** Its end or its last replayed record cannot be read, or an earlier attempt could not count it. */
  | { readonly log: "unknown" }
  /** The server has applied records that are no longer in it. */
  | { readonly log: "overwritten" }
  /** The timelines claim that the source has the same bytes, but it has others, or may have: one was restored. */
  | { readonly log: "rewritten"; readonly ownTransactions: Count }
  /** It goes on beyond the point where the timelines part. */
  | {
      readonly log: "forked";
      readonly ownTransactions: Count;
      /** Both have the same bytes before the fork. Unknown: one of them has recycled that segment. */
      readonly isSameBeforeFork: true | "unknown";
      /** Both call their newest timeline by the same number. */
      readonly isSameTimelineNumber: boolean;
    }
  /**
   * It ends within the source's history. `sourceHasRest`: the source has not recycled what comes next. If the source
   * has recycled the last segment, only the timelines show this, and replay checks the link to the next record.
   */
  | { readonly log: "behind"; readonly sourceHasRest: boolean };

export type RejoinDecision =
  /** The data stays as it is. */
  | { readonly kind: "follow"; readonly reason: string }
  /**
   * pg_rewind undoes this site's own transactions; if it fails, a copy follows. Their log is kept first, and too many
   * of them wait for consent (`Kept.requireConsent`).
   */
  | { readonly kind: "rewind"; readonly discards: number; readonly reason: string }
  /** A copy replaces the data. Own transactions are treated as for a rewind. */
  | { readonly kind: "copy"; readonly discards: number; readonly reason: string }
  /**
   * The whole database is kept for good, and only with consent does a copy take its place. If an earlier attempt could
   * still count the same transactions and keep their log, this is a `copy` of that many.
   */
  | { readonly kind: "keep and copy"; readonly discards: "unknown"; readonly reason: string };

export function decideRejoin(facts: RejoinFacts): RejoinDecision {
  switch (facts.log) {
    case "none":
      return copy(0, "there is no whole database");
    case "unrelated":
      return copy("unknown", "it is another database");
    case "unknown":
      return copy("unknown", "its log cannot be read or counted");
    case "overwritten":
      return copy("unknown", "the end of its log was overwritten");
    case "rewritten":
      return copy(facts.ownTransactions, "pg_rewind would believe timelines that misstate the fork");
    case "forked": {
      const { ownTransactions, isSameBeforeFork, isSameTimelineNumber } = facts;
      if (ownTransactions === "unknown") return copy("unknown", "some of its log since the fork is gone");
      if (isSameBeforeFork === "unknown") return copy(ownTransactions, "the log before the fork is gone");
      if (isSameTimelineNumber) return copy(ownTransactions, "pg_rewind cannot tell the two timelines apart");
      return { kind: "rewind", discards: ownTransactions, reason: "it has log that the source lacks" };
    }
    case "behind":
      if (!facts.sourceHasRest) return copy(0, "the source has recycled the log that it needs");
      return { kind: "follow", reason: "the source has all of its log, and the rest" };
  }
}

function copy(discards: Count, reason: string): RejoinDecision {
  return discards === "unknown"
    ? { kind: "keep and copy", discards, reason }
    : { kind: "copy", discards, reason };
}
