/**
 * Data that rejoins have found only at their own site. An agent repeats its finding until its next promotion, so the
 * state remembers which findings have been reported.
 */
import type { Epoch, SiteId } from "../../base/ids.js";
import type { GroupState } from "../state.js";
import type { Diverged } from "./data.js";

/** A site that has not been compared with the source since the switch of this epoch replaced it. */
export interface FormerSource {
  readonly site: SiteId;
  readonly epoch: Epoch;
}

/** A finding that is in the history. */
export interface ReportedFinding extends Pick<Diverged, "id"> {
  readonly site: SiteId;
}

/** A rejoin has compared the site's database with the source. */
export interface ComparedCommand {
  readonly kind: "compared";
  readonly group: string;
  readonly site: SiteId;
  /** Absent: a former source follows again, and has set nothing aside. */
  readonly diverged?: Diverged;
  /** The former source came back with all its writes, so if it sets nothing aside, the switch lost none. */
  readonly isIntact?: boolean;
}

export function isReported({ toldFindings = [] }: GroupState, { site, id }: ReportedFinding): boolean {
  return toldFindings.some((one) => one.site === site && one.id === id);
}

export function isUnreported(group: GroupState, site: SiteId, found: Diverged): boolean {
  return found.transactions !== 0 && !isReported(group, { site, id: found.id });
}

/** The epoch of the switch that the site's next finding corrects; undefined: no switch explains it. */
export function replacedIn({ formerSources }: GroupState, site: SiteId): Epoch | undefined {
  return formerSources?.find((one) => one.site === site)?.epoch;
}
