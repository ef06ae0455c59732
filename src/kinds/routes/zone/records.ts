/** Which of a group's records a zone route manages. */
import type { DnsRecordSet } from "../../../core/model/config.js";
import type { RouteConfig, ZoneRoute } from "../../../core/model/route.js";
import type { Routed } from "../../../core/model/state.js";
import type { StepContext } from "../../step-context.js";
import type { SiteRecords } from "./switch.js";
import { routesOf } from "./zone-names.js";

/** The records at the names that may be ours: any site's, including those from a former configuration. */
export function knownRecords(
  route: ZoneRoute,
  { group, routed, formerRecords = [] }: Pick<StepContext, "group" | "routed" | "formerRecords">,
): readonly SiteRecords[] {
  const known = [...group.sites, ...formerRecords].map((at) => ({
    site: at.site,
    records: recordsOf(at, route, group.route),
  }));
  if (routed?.records === undefined) return known;
  return [...known, { site: routed.site, records: recordsOf(routed, route, group.route) }];
}

/** The site's records that this route is in charge of. */
export function recordsOf(
  at: Pick<Routed, "records">,
  route: ZoneRoute,
  routes: readonly RouteConfig[],
): DnsRecordSet[] {
  return (at.records ?? []).filter((set) => routesOf(set.name, routes).includes(route));
}
