/**
 * A primary's database while its group leaves Pointsman (docs/internals/protocol.md, L3).
 *
 * Until the departure is complete, the database stays under the usual rule: after a reboot it is promoted only if it
 * passes the promotion check. Only the source of its permission changes. Its lease has no end, and because the
 * witnesses may be gone, the history that it must have is stored with the departure.
 */
import { type Epoch, epoch, type SiteId } from "../../base/ids.js";
import { type DataReply, NOTHING_EXPECTED, type SourceReading } from "../../model/database/data.js";
import { type Branch, longest } from "../../model/database/history.js";
import { branches } from "../../model/log/command-shape.js";
import { count, optional, shape } from "../../model/log/shape.js";
import type { SavedReply } from "../handover-state.js";

/** The end of a leaving primary's lease. It is finite, because an infinite deadline means that there is none. */
export const ENDLESS_MONO_MS = Number.MAX_SAFE_INTEGER;

/** What the database had when its departure began. Only the witnesses know of a restore that was accepted later. */
export interface LeaveBaseline {
  /** The epoch of the `DataSource`. */
  readonly epoch: Epoch;
  readonly reached: readonly Branch[];
  readonly durable?: readonly Branch[];
  readonly lossBytes: number;
}

export interface LeaveProgress {
  readonly baseline: LeaveBaseline | undefined;
  /** The host has stored the departure and its baseline. */
  isRecorded: boolean;
  /** A `release` job has succeeded on the running primary. */
  isReleased: boolean;
}

const baselineShape = shape<LeaveBaseline>({
  epoch: count,
  reached: branches,
  durable: optional(branches),
  lossBytes: count,
});

export function isLeaveBaseline(value: unknown): value is LeaveBaseline {
  return baselineShape(value, "baseline") === null;
}

/** Undefined: the group has no source, so nothing is known of the database's history. */
export function baselineOf(
  data: DataReply | undefined,
  last: SourceReading | undefined,
): LeaveBaseline | undefined {
  if (data?.source === undefined) return undefined;
  const { reached, durable: known = [], lossBytes } = data.expected ?? NOTHING_EXPECTED;
  const durable = longest(known, last?.durable ?? []);
  return {
    epoch: data.source.epoch,
    reached: longest(reached, last?.branches ?? []),
    ...(durable.length > 0 && { durable }),
    lossBytes,
  };
}

/** What a leader would say of a source with this baseline. */
export function dataOf(site: SiteId, { epoch, reached, durable, lossBytes }: LeaveBaseline): DataReply {
  return {
    isSynchronous: false,
    isLeaving: false,
    isOnHold: false,
    source: { site, epoch, synced: [], token: 0 },
    expected: { ...NOTHING_EXPECTED, reached, ...(durable && { durable }), lossBytes },
  };
}

/** The reply that the database acts on: the ticket stays at this site, whatever a restored cluster says. */
export function replyWhileLeaving(
  { group, site }: { readonly group: string; readonly site: SiteId },
  known: DataReply | undefined,
  heard?: DataReply,
): SavedReply {
  const [before, now] = [known, heard].map((data) => (data?.source?.site === site ? data : undefined));
  const data = before && now ? merged(before, now) : (before ?? now);
  const ticket = { group, held: epoch(0), over: epoch(0), serve: true, coming: null, primary: site };
  return data === undefined ? ticket : { ...ticket, data: { ...data, isLeaving: false } };
}

/** A leader that has restarted may know less than the baseline. Only an accepted restore, a new epoch, lowers it. */
function merged(known: DataReply, heard: DataReply): DataReply {
  const newer = (heard.source?.epoch ?? 0) - (known.source?.epoch ?? 0);
  if (newer !== 0) return newer > 0 ? heard : known;
  const expected = heard.expected ?? NOTHING_EXPECTED;
  const reached = longest(known.expected?.reached ?? [], expected.reached);
  const durable = longest(known.expected?.durable ?? [], expected.durable ?? []);
  return { ...heard, expected: { ...expected, reached, durable } };
}
