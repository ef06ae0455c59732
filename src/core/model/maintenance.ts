/** A site under maintenance: no group is moved to it automatically. */
import type { SiteId } from "../base/ids.js";

export interface Maintenance {
  readonly site: SiteId;
  readonly by: string;
  readonly reason: string;
  readonly sinceWallMs: number;
  /** The groups that were primary there when it began, so that they can be moved back. */
  readonly groups: readonly string[];
}

/** Begins or ends the maintenance of a site; idempotent. */
export interface MaintenanceCommand {
  readonly kind: "maintenance";
  readonly site: SiteId;
  readonly active: boolean;
  readonly by: string;
  readonly reason: string;
}

export function isUnderMaintenance(
  { maintenance }: { readonly maintenance?: readonly Maintenance[] | undefined },
  site: SiteId | null,
): boolean {
  return maintenance?.some((one) => one.site === site) === true;
}
