/**
 * Positions in the audit history, and queries over the retained records.
 *
 * A record's position is (index, seq). Several records can share a log index, so with an index alone a resumed watch
 * could miss some of them. The state retains the newest `HISTORY_MAX` records. Until the history is full nothing has
 * been dropped; after that, anything before the oldest record may be missing.
 */
import { type AuditRecord, HISTORY_MAX } from "../../core/model/state.js";
import type { HistoryQuery, Place } from "./requests.js";
import type { HistoryPage } from "./wire.js";

/** Whether the record comes after that position. */
export function isAfter(record: AuditRecord, place: Place): boolean {
  if (record.index !== place.index) return record.index > place.index;
  return place.seq !== null && record.seq > place.seq;
}

/** The position of a record. */
export function placeOf(record: AuditRecord): Place {
  return { index: record.index, seq: record.seq };
}

/** Index of the oldest retained record if records after `since` may have been dropped, otherwise null. */
export function truncatedBefore(history: readonly AuditRecord[], since: Place): number | null {
  const oldest = history[0];
  if (oldest === undefined || history.length < HISTORY_MAX) return null;
  return isAfter(oldest, since) ? oldest.index : null;
}

const BEGINNING: Place = { index: 0, seq: null };

/** Answers a history query from the retained records. */
export function historyAnswer(history: readonly AuditRecord[], query: HistoryQuery): HistoryPage {
  const { since, limit } = query;
  const ofGroup = query.group === null ? history : history.filter((record) => record.group === query.group);
  const matching = since === null ? ofGroup : ofGroup.filter((record) => isAfter(record, since));
  const more = matching.length > limit;
  // Without a position, return the newest records; with one, the caller is paging forward.
  const records = since === null ? matching.slice(-limit) : matching.slice(0, limit);
  const reachesBack = since !== null || !more;
  return {
    records,
    more,
    truncatedBeforeIndex: reachesBack ? truncatedBefore(history, since ?? BEGINNING) : null,
  };
}
