/**
 * A source that has resumed without some of its log, as after a crash (docs/internals/protocol.md, C8.3).
 * Its agent repeats this in every report, so the state remembers it among the findings that have been reported.
 */
import type { SiteId } from "../../base/ids.js";
import { type Branch, shortfall } from "./history.js";

export interface MissingLog {
  /** Identifies the gap, which is found again after each restart until the witnesses have a newer record. */
  readonly id: string;
  readonly bytes: number;
}

export interface ResumedCommand extends MissingLog {
  readonly kind: "resumed";
  readonly group: string;
  readonly site: SiteId;
}

/** The part of `reached` that a database with the branches `own` lacks; undefined if it has everything. */
export function missingLog(
  own: readonly Branch[],
  reached: readonly Branch[],
  isWritable: boolean,
): MissingLog | undefined {
  const lengthOf = (id: string): number => own.find((one) => one.id === id)?.length ?? 0;
  const last = reached.findLast(({ id, length }) => lengthOf(id) < length);
  if (last === undefined) return undefined;
  // A promotion leaves the short branch for good. A server that was started writable continues it, and may lose more.
  const isContinued = isWritable && last.id === own.at(-1)?.id;
  return { id: isContinued ? `${last.id} to ${last.length}` : last.id, bytes: shortfall(own, reached) };
}
