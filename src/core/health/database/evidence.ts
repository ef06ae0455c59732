/** What one witness knows about one group's databases at one moment. */
import type { Epoch, SiteId } from "../../base/ids.js";
import type { GroupConfig } from "../../model/config.js";
import type { DataClaim, DataConfig, SourceReading } from "../../model/database/data.js";
import type { Branch } from "../../model/database/history.js";
import type { Opinion } from "../../model/observation.js";
import type { GroupState } from "../../model/state.js";

export interface HeardData {
  readonly claim: DataClaim;
  readonly ageMs: number;
  /** The time since the database's agent was first heard. */
  readonly knownMs: number;
  /**
   * The highest epoch that the agent had seen at its first report, and at its latest. The first is kept because a
   * resume overwrites the agent's own.
   */
  readonly seen: readonly [Epoch, Epoch];
  /** The branches that the database had when it last streamed from the present source. */
  readonly followed: readonly Branch[];
}

export interface DataEvidence {
  readonly group: GroupConfig;
  readonly limits: DataConfig;
  readonly state: GroupState;
  /** By site: the latest report on its database, or why there is none. */
  readonly sites: ReadonlyMap<SiteId, HeardData | Fitness>;
  readonly reading: SourceReading | undefined;
  /** For how long after that reading the source seemed to be working. */
  readonly unreadMs: number;
  /** Two renewals: by how much a reading may trail the database. */
  readonly slackMs: number;
  readonly leaseMs: number;
  /** The time since this witness started. */
  readonly awakeMs: number;
}

export interface Fitness {
  readonly opinion: Opinion;
  readonly text: string;
}

export function heardAt({ sites }: Pick<DataEvidence, "sites">, site: SiteId): HeardData | undefined {
  const heard = sites.get(site);
  return heard !== undefined && "claim" in heard ? heard : undefined;
}

/** The last position that was confirmed to the source in the site's name; undefined: none is known. */
export function confirmedAt({ reading, state }: DataEvidence, site: SiteId): number | undefined {
  const known = [...(reading?.followers ?? []), ...(state.reached?.followers ?? [])];
  return known.find((one) => one.site === site)?.position;
}
