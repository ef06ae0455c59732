/**
 * Valid but unwise settings in the records of a group: part of advise.ts.
 */
import type { ClusterConfig, GroupConfig } from "../core/model/config.js";
import type { Warn } from "../schema/advice-codes.js";

/** Types that only some sites have. */
export function adviseRecords({ groups }: ClusterConfig, warn: Warn): void {
  for (const group of groups) adviseAbsentTypes(group, warn);
}

/** This may be intended or an oversight. A CNAME at one site and addresses at another is surely intended. */
function adviseAbsentTypes({ id, sites }: GroupConfig, warn: Warn): void {
  for (const { site, records } of sites) {
    const aliases = new Set(
      records.flatMap((set) => (set.type === "CNAME" && !set.isAbsent ? [set.name] : [])),
    );
    for (const { name, type, isAbsent } of records) {
      if (!isAbsent || type === "CNAME" || aliases.has(name)) continue;
      const message = `has no ${type} record, which another site has: it is deleted while site ${site} is primary`;
      const path = ["groups", id, "sites", site, "records", name];
      warn("type_at_some_sites", path, message, "Add it if the site can serve it.");
    }
  }
}
