/** The state a witness starts with, as read from its disk and verified by verify-storage.ts. */
import { type LogIndex, logIndex, type Term } from "../core/base/ids.js";
import type { Entry, HardState } from "../core/raft/types.js";
import type { Adopted, StateSnapshot } from "../core/witness/contract.js";
import type { Mark, Place } from "./mark.js";
import type { Verification } from "./verify-storage.js";

/** What was read back, every byte of it verified. */
export interface StartupState {
  readonly hardState: HardState;
  /** The whole log after `base`, in order and without a gap. */
  readonly entries: readonly Entry[];
  /**
   * The position of the last entry that the log no longer holds; index 0 and term 0 for a log that begins with entry 1.
   */
  readonly base: Place;
  /**
   * The newest snapshot that matches this log, or null for the state before the first entry. Invariant:
   * `base.index <= snapshot.index <= ` the last entry's index or the base, and `hardState.commit` is not below it.
   */
  readonly snapshot: StateSnapshot | null;
  /** This disk's Raft identity; null until `adopt`. */
  readonly adopted: Adopted | null;
  /** The UUID of this disk, generated on the first start: a different disk is a different member. */
  readonly diskId: string;
  /**
   * Not null: something that this witness had acknowledged is missing, now or since an earlier start. It must
   * neither vote nor acknowledge until a leader's commit reaches `ackedIndex`; `append` of a hard state with
   * that commit ends it on disk too.
   */
  readonly recovering: {
    readonly ackedIndex: LogIndex;
    readonly term: Term;
    readonly reason: string;
  } | null;
  /** True if the directory was created by this call. */
  readonly fresh: boolean;
  /** What was repaired without loss, as messages for the operator. */
  readonly notices: readonly string[];
}

/** Builds the startup state from a validation result. `rest` supplies the other fields. */
export function startupStateFrom(
  verification: Verification,
  rest: Pick<StartupState, "snapshot" | "adopted" | "fresh" | "notices">,
): StartupState {
  const { mark, log, kind, reason } = verification;
  const why =
    kind === "recovering" && reason !== null
      ? reason
      : "a recovery that began before this start has not finished";
  const repaired =
    reason === null
      ? []
      : kind === "sound"
        ? [`${reason}; it has been rewritten`]
        : mark.recovering === null
          ? [`${reason}; nothing that was acknowledged is missing, and the log has been rebuilt`]
          : [];
  return {
    ...rest,
    // The stored commit index may lag, but a snapshot is always committed.
    hardState: {
      ...mark.hardState,
      commit: logIndex(Math.max(mark.hardState.commit, rest.snapshot?.index ?? 0)),
    },
    entries: log.entries,
    base: { index: mark.base.index, term: mark.base.term },
    diskId: mark.diskId,
    recovering: recoveringOf(mark, why),
    notices: [...rest.notices, ...repaired],
  };
}

function recoveringOf(mark: Mark, reason: string): StartupState["recovering"] {
  if (mark.recovering === null) return null;
  return { ackedIndex: mark.recovering.ackedIndex, term: mark.recovering.term, reason };
}
