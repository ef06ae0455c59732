/** Standbys whose databases the agents have yet to copy. Their checks fail until then, which says nothing new. */
import type { SiteId } from "../../base/ids.js";
import type { GroupReport } from "../admin.js";
import type { Obstacle } from "../status/readiness.js";
import type { DataStatus } from "./data.js";

/** The copies that `enable` will make for an observed group's empty standbys. `freshMs`: older reports are ignored. */
export function awaitedCopies(data: DataStatus | undefined, serving: SiteId, freshMs: number): Obstacle[] {
  return (data?.sites ?? [])
    .filter(
      ({ site, facts, ageMs }) => site !== serving && facts?.role === "empty" && (ageMs ?? 0) <= freshMs,
    )
    .map(({ site }) => ({
      code: "observing",
      message: `the database at ${site} is empty, and is copied from ${serving} when you enable the group`,
      witnesses: [],
      site,
    }));
}

/** Whether the obstacle is one of `awaitedCopies`. */
export function isAwaitedCopy({ code, site }: Obstacle): boolean {
  return code === "observing" && site !== undefined;
}

/** Whether the site's database waits for `enable`, or is being rebuilt. */
export function isUnbuilt({ readiness, data }: GroupReport, site: string): boolean {
  if (readiness.obstacles.some((one) => isAwaitedCopy(one) && one.site === site)) return true;
  const { facts, ageMs } = data?.sites.find((one) => one.site === site) ?? {};
  return facts?.progress !== undefined && (ageMs ?? 0) <= (data?.staleAfterMs ?? 0);
}
