/**
 * Degraded sites: those that are up, but where targets with a `weight` are down. The weights add up, and the site with
 * the smaller sum is better.
 *
 * The group leaves a serving site only for one that is certainly better. So at the primary a weight counts once its
 * target has been down for the group's stability period, and at any other site until its target has been up for that
 * long. As a result, two sites are never each better than the other, and neither a short failure nor missing
 * information causes a move.
 */
import type { SiteId } from "../base/ids.js";
import type { TargetVerdict } from "../model/observation.js";
import { type PolicyInput, verdictOn } from "./candidates.js";
import { duration, names } from "./evidence-text.js";

function weighted(input: PolicyInput, site: SiteId): readonly TargetVerdict[] {
  return verdictOn(input, site).targets.filter(({ weight }) => weight !== undefined);
}

function sumOf(targets: readonly TargetVerdict[]): number {
  return targets.reduce((sum, { weight = 0 }) => sum + weight, 0);
}

function hasLasted({ nowMs, group }: PolicyInput, { sinceMs }: TargetVerdict): boolean {
  return sinceMs !== null && nowMs - sinceMs >= group.stabilityMs;
}

function listed(targets: readonly TargetVerdict[]): string {
  return names(targets.map(({ target, weight }) => `${target.split("/").at(-1)} (weight ${weight})`));
}

/** The targets that degrade the site now. A check that has never passed is ignored: it is probably misconfigured. */
export function degrading(input: PolicyInput, site: SiteId): readonly TargetVerdict[] {
  return weighted(input, site).filter(({ verdict, isNew }) => verdict === "down" && isNew !== true);
}

/** The sites, the least degraded first; equal ones keep their order. */
export function leastDegradedFirst(input: PolicyInput, sites: readonly SiteId[]): SiteId[] {
  return sites.toSorted((a, b) => sumOf(degrading(input, a)) - sumOf(degrading(input, b)));
}

/** What has degraded the site for the group's stability period, as a clause; null if nothing has. */
export function whyDegraded(input: PolicyInput, site: SiteId): string | null {
  const failed = lastingFailures(input, site);
  return failed.length === 0 ? null : `${listed(failed)} ${failed.length === 1 ? "is" : "are"} down`;
}

function lastingFailures(input: PolicyInput, site: SiteId): readonly TargetVerdict[] {
  return degrading(input, site).filter((target) => hasLasted(input, target));
}

/** Why `site` may not be `wanted` compared with `primary`, as a phrase to follow its name; null if it certainly is. */
export function whyNotHealthy(
  input: PolicyInput,
  site: SiteId,
  primary: SiteId,
  wanted: "better" | "as good",
): string | null {
  const doubtful = weighted(input, site).filter((one) => one.verdict !== "up" || !hasLasted(input, one));
  const gain = sumOf(lastingFailures(input, primary)) - sumOf(doubtful);
  if (wanted === "better" ? gain > 0 : gain >= 0) return null;
  return `is degraded: ${listed(doubtful)} must be up for ${duration(input.group.stabilityMs)} first`;
}
