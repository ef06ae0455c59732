/** The order in which sites are considered as the next primary. */
import type { SiteId } from "../base/ids.js";
import type { PolicyInput } from "./candidates.js";
import { leastDegradedFirst } from "./degraded.js";

/** The sites that go before `primary` in the order of priority. */
export function betterSites(input: PolicyInput, primary: SiteId): SiteId[] {
  const sites = input.group.sites.map(({ site }) => site);
  return sites.slice(0, Math.max(0, sites.indexOf(primary)));
}

/** All sites but `primary`: the least degraded first, and else in the order of priority. */
export function otherSites(input: PolicyInput, primary: SiteId | null): SiteId[] {
  const others = input.group.sites.map(({ site }) => site).filter((site) => site !== primary);
  return leastDegradedFirst(input, others);
}
