/**
 * What is legal and unwise in the records of a group: part of advise.ts.
 */
import type { ClusterConfig, GroupConfig } from "../core/model/config.js";
import { routeFinder, wildcardsOver } from "../kinds/routes/zone/zone-names.js";
import type { Warn } from "../schema/advice-codes.js";

/** Types that only some sites have, and names that a wildcard answers for. */
export function adviseRecords({ groups }: ClusterConfig, warn: Warn): void {
  const wildcards = new Set(
    groups.flatMap(
      ({ sites }) => sites[0]?.records.flatMap((set) => (set.isWildcard ? [set.name] : [])) ?? [],
    ),
  );
  for (const group of groups) {
    adviseAbsentTypes(group, warn);
    if (wildcards.size > 0) adviseBelowWildcards(group, wildcards, warn);
  }
}

/** It may be meant, and it may be forgotten. A CNAME at one site and addresses at another is surely meant. */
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

/** A name server answers for a missing name with the wildcard's records, and then refuses to replace them. */
function adviseBelowWildcards(
  { id, sites, route }: GroupConfig,
  wildcards: ReadonlySet<string>,
  warn: Warn,
): void {
  const inCharge = routeFinder(route);
  for (const { site, records } of sites.slice(0, 1))
    for (const name of new Set(records.map((set) => set.name))) {
      const wildcard = wildcardsOver(name).find((one) => one !== name && wildcards.has(one));
      if (wildcard === undefined || !inCharge(name).some(({ kind }) => kind === "rfc2136")) continue;
      const message = `lies below ${wildcard}: until the name exists, the wildcard answers for it and its first move fails`;
      const remedy = "Create the name at the name server, with the records of its primary site.";
      warn("below_wildcard", ["groups", id, "sites", site, "records", name], message, remedy);
    }
}
