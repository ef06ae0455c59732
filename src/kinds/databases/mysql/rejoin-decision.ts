/** Decides how a server becomes a replica of the source, and so when its data is undone, erased or replaced. */

export type RejoinFacts =
  /** `absent`: the directory is empty or half rebuilt. `following`: it already streams from the source. */
  { readonly server: "absent" | "unstartable" | "following" } | Comparison;

/** A read-only server whose replication is stopped, compared with the source. */
export interface Comparison {
  readonly server: "compared";
  /** It has no GTIDs at all. */
  readonly isBlank: boolean;
  /** Its replication is set up for the source. */
  readonly pointsAtSource: boolean;
  /** It shares transactions with the source, and lacks none of those that it wrote itself. */
  readonly isComparable: boolean;
  /** It was this source's replica, and lacks transactions from its own time as the primary. */
  readonly hasGap: boolean;
  /** Some of its GTIDs stand for other rows than they do at the source. */
  readonly hasReusedGtids: boolean | "unknown";
  /** Its agent has managed it as the primary, or as a replica that has only what its sources sent. */
  readonly isAccountedFor: boolean;
  /** An earlier rejoin is waiting for consent. */
  readonly isWaiting: boolean;
  /**
   * The transactions that only it has. Once a `forget` has found that they may have changed data, they are `logged`
   * if the binary log still holds them all, and otherwise `purged`.
   */
  readonly surplus: "none" | "unexamined" | "logged" | "purged";
  /** The source itself sent some of the surplus, so it has been restored since. */
  readonly isSourceRestored: boolean;
  readonly hasFlashback: boolean;
  /** Why the source has refused a `follow`: it no longer has the log, or it never logged this server's last GTID. */
  readonly refusal: "none" | "purged" | "diverged";
}

export interface RejoinDecision {
  /**
   * - `stay`, `follow`: its data is left as it is.
   * - `forget`: the surplus loses its GTIDs, if the log proves that it changed no data.
   * - `copy`: its data is erased without consent, because the source has all of it.
   * - `flashback`, `save log and copy`: the surplus is saved, and needs consent beyond `DISCARD_MAX`. Then it is
   * undone, or the
   *   data is erased for a copy. A flashback that fails also ends in a copy.
   * - `keep and copy`: after consent, the whole directory is kept, and a copy takes its place.
   */
  readonly action:
    | "stay"
    | "follow"
    | "forget"
    | "copy"
    | "flashback"
    | "save log and copy"
    | "keep and copy";
  /** Completes a sentence whose subject is the server. */
  readonly reason: string;
}

export function decideRejoin(facts: RejoinFacts): RejoinDecision {
  switch (facts.server) {
    case "absent":
      return { action: "copy", reason: "has no whole database" };
    case "unstartable":
      return { action: "keep and copy", reason: "does not start (see its error log)" };
    case "following":
      return { action: "stay", reason: "follows the source already" };
    case "compared":
      break;
  }
  if (facts.hasReusedGtids === true)
    return { action: "keep and copy", reason: "has GTIDs that stand for other rows" };
  if (facts.hasReusedGtids === "unknown")
    return { action: "keep and copy", reason: "lacks the binary log that would rule out a restore" };

  const isRelated = !facts.hasGap && (facts.isComparable || (facts.isBlank && facts.pointsAtSource));
  if (!isRelated) {
    // An older copy has nothing of its own, but as a replica it would skip the transactions that it has forgotten.
    const isOlderCopy = facts.isAccountedFor && !facts.isBlank && facts.surplus === "none";
    return isOlderCopy && !facts.isWaiting
      ? { action: "copy", reason: "is an older copy of the source" }
      : { action: "keep and copy", reason: "cannot be compared with the source" };
  }

  switch (facts.surplus) {
    case "none":
      if (facts.refusal === "purged")
        return { action: "copy", reason: "needs log that the source has purged" };
      if (facts.refusal === "diverged")
        return { action: "keep and copy", reason: "has a GTID that the source never logged" };
      return { action: "follow", reason: "has nothing that the source lacks" };
    case "unexamined":
      return { action: "forget", reason: "has transactions that may be harmless" };
    case "purged":
      return { action: "keep and copy", reason: "has purged transactions that only it had" };
    case "logged":
      // The source may have been restored from a dump, so equal GTIDs no longer mean equal rows.
      if (facts.isSourceRestored)
        return { action: "save log and copy", reason: "is ahead of a restored source" };
      return {
        action: facts.hasFlashback ? "flashback" : "save log and copy",
        reason: "has transactions that the source lacks",
      };
  }
}
