/** The order in which sites are considered as the next primary. */
import type { SiteId } from "../base/ids.js";
import type { PolicyInput } from "./candidates.js";
import { leastDegradedFirst } from "./degraded.js";

/** The sites with a higher priority than `primary`. */
export function betterSites(input: PolicyInput, primary: SiteId): SiteId[] {
  const sites = input.group.sites.map(({ site }) => site);
  return sites.slice(0, Math.max(0, sites.indexOf(primary)));
}

/** All sites except `primary`: the least degraded first, then by priority. */
export function otherSites(input: PolicyInput, primary: SiteId | null): SiteId[] {
  const others = input.group.sites.map(({ site }) => site).filter((site) => site !== primary);
  return leastDegradedFirst(input, others);
}
