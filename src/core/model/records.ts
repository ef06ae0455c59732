/**
 * Records that a new configuration has changed, and that the name servers do not have yet.
 *
 * The leader writes them under an epoch of their own, so that a name server refuses a late write as it refuses a late
 * switch. This is not a plan: the ticket is not touched, and a failover never waits for it.
 */
import { isEmbedded } from "../../kinds/routes/embedded/spec.js";
import type { Epoch, SiteId } from "../base/ids.js";
import type { DnsRecordSet, GroupConfig } from "./config.js";
import { isZoneRoute, type ZoneRoute } from "./route.js";
import type { GroupState } from "./state.js";

/** What an earlier configuration had for a site. */
export interface FormerRecords {
  readonly site: SiteId;
  readonly records: readonly DnsRecordSet[];
}

export interface OutdatedRecords {
  /** The group's last epoch at the time of the change: only a later one is guaranteed to write the new records. */
  readonly after: Epoch;
  /** What may still exist at the name servers, and is ours to replace. Oldest first, at most `FORMER_RECORDS_MAX`. */
  readonly former?: readonly FormerRecords[];
  /** The epoch of the update; absent: it has not begun. */
  readonly epoch?: Epoch;
  /** Why the update has failed so far; absent: it has not. */
  readonly problem?: { readonly code: string; readonly message: string };
}

export const FORMER_RECORDS_MAX = 64;

/** The routes to which records have to be sent. The embedded name server answers from the configuration itself. */
export function externalZonesOf({ route }: GroupConfig): readonly ZoneRoute[] {
  return route.filter(isZoneRoute).filter((one) => !isEmbedded(one));
}

/**
 * The site whose records may be written now; null: none. After a switch that failed, or a restore, it is not known
 * where the names should point, and the next switch writes the new records.
 */
export function siteToUpdate({ outdated, ticket, plan }: GroupState): SiteId | null {
  const isSettled = plan?.status === "done" && ticket.status === "held" && ticket.unconfirmed !== true;
  return outdated !== undefined && isSettled ? ticket.site : null;
}
