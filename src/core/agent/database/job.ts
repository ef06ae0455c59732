/**
 * What the agent's core asks of a group's database. One job runs at a time, except that `stop` replaces any other.
 * Each may be repeated, also after a process was killed in the middle of it, so each first looks at what is done.
 *
 * Where a site elects a leader among several servers (`DataFacts.member`), each has an agent, and:
 * - a server may be elected only between a `promote` and the next `stop`, and only before its host's deadline;
 * - `promote` is done once the site's leader is writable, whichever server that is;
 * - only the leader is drained, and then none is elected until its own `promote`, or one that a plan has ordered
 *   (`isOrdered`): another agent may not have heard of the drain;
 * - a spare gets no `start` and no `rejoin`, and `promote` only once its site is the source.
 */
import type { Epoch, SiteId } from "../../base/ids.js";
import type { Branch } from "../../model/database/history.js";

export type DataJob =
  /**
   * Find the `history` that the database would have if it were promoted now, and fail if that is unknown. It may be
   * started read-only for this, but is never made writable. The fingerprints in `expected` are compared with its log.
   */
  | { readonly kind: "inspect"; readonly expected?: readonly Branch[] }
  /**
   * Make the database writable, starting it if need be, and make every later start read-only. `holdCommits`: unless it
   * is writable already, it acknowledges nothing until the next `sync` or `release`; MySQL stays read-only for that.
   * Otherwise commits wait for the same sites as when it last ran. Fails for good if it is empty or half rebuilt.
   * `abandons`: it once had these branches, and goes on with less of them. A standby that has the rest must then not
   * mistake the new writes for their continuation.
   */
  | {
      readonly kind: "promote";
      readonly holdCommits: boolean;
      /** If its settings, which may have been restored, leave out one of these sites, it holds its commits too. */
      readonly synced?: readonly SiteId[];
      readonly isOrdered?: true;
      readonly abandons?: readonly Branch[];
    }
  /**
   * Done once every new commit waits for exactly these sites, also after a restart. `awaitsStandby`: there are none,
   * and it acknowledges no commit, although it serves readers.
   */
  | { readonly kind: "sync"; readonly sites: readonly SiteId[]; readonly awaitsStandby?: true }
  /** Commit a transaction that changes no data, the way that a client would, but without waiting for a standby. */
  | { readonly kind: "verify" }
  /** Stop the primary, and confirm that `to` has stored all of its log. Touches nothing if `to` is not keeping up. */
  | { readonly kind: "drain"; readonly to: SiteId }
  /**
   * Done once the database is not writable and cannot become so, without acknowledging a waiting commit. A standby that
   * is not being promoted keeps running. A clean stop, which sends the standbys the rest of the log, may take
   * `graceMs`.
   */
  | { readonly kind: "stop"; readonly graceMs: number }
  /** Start the server read-only, with its data, log and settings as they are. */
  | { readonly kind: "start" }
  /**
   * Make the database a standby of `from`, by a rewind or a copy if need be. What only this site has is counted and
   * saved first. More than `DISCARD_MAX` transactions, or any that cannot be counted, stay in place until `discard` is
   * their `Diverged.id`; an uncounted database is then kept whole. While `from` does not answer as a primary, the job
   * fails, and changes no data. Cancelling it never interrupts a rewind. `isCovered` (`DataSource.covers`, so only with
   * `loss: none`) raises the limit to the number of commits that can have been waiting.
   */
  | {
      readonly kind: "rejoin";
      readonly from: SiteId;
      readonly epoch: Epoch;
      readonly discard: string | null;
      readonly isCovered?: true;
    }
  /**
   * Brief work that a reading has asked for, such as giving up log that would fill the disk. It changes neither the
   * role nor the sites that commits wait for, and is cancelled as soon as another job is due.
   */
  | { readonly kind: "upkeep" }
  /**
   * End the readers that a standby's replay waits for, as `promote` and `rejoin` also do. It is cancelled like
   * `upkeep`.
   */
  | { readonly kind: "unblock" }
  /** The group leaves, or no longer has `data`: commits wait for nobody, and a primary starts writable again. */
  | { readonly kind: "release" };
