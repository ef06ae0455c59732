/**
 * Which witness reaches which site, and what that usually means. A refused connection shows that the site is reachable;
 * a site is unreachable when none of its targets answers.
 */
import { DATA_TARGET } from "../core/model/database/data.js";
import type { SiteVerdict } from "../core/model/observation.js";
import type { WitnessRecord } from "../core/model/state.js";
import { columns } from "./table.js";
import { listed } from "./words.js";

type Reach = "yes" | "no" | "unknown";

interface Row {
  readonly witness: string;
  /** Null: a tie-breaker. */
  readonly home: string | null;
  readonly isStale: boolean;
  readonly reach: ReadonlyMap<string, Reach>;
}

type Members = readonly { readonly witness: string; readonly site: string | null }[];

/** Some witnesses do not reach a site that others reach. */
export interface Cut {
  readonly witnesses: readonly string[];
  /** The sites that they miss. */
  readonly sites: readonly string[];
  /** Each of two sites misses the other, and nothing else. */
  readonly isMutual: boolean;
  /** A majority sees those sites up. */
  readonly areUp: boolean;
}

function rowsOf(sites: readonly SiteVerdict[], witnesses: readonly WitnessRecord[], members: Members): Row[] {
  return witnesses.map((record) => ({
    witness: record.witness,
    home: members.find(({ witness }) => witness === record.witness)?.site ?? null,
    isStale: record.stale,
    reach: new Map(sites.map((site) => [site.site, reachOf(record, site)])),
  }));
}

/** The table, and each site that no witness elsewhere reaches; empty unless a witness is known to miss a site. */
export function renderReach(
  sites: readonly SiteVerdict[],
  witnesses: readonly WitnessRecord[],
  members: Members,
): string[] {
  const names = sites.map(({ site }) => site);
  const rows = rowsOf(sites, witnesses, members);
  if (!rows.some(({ reach }) => [...reach.values()].includes("no"))) return [];
  const table = rows.map(({ witness, home, reach }) => [
    home === null ? witness : `${witness} (at ${home})`,
    ...reach.values(),
  ]);
  return [
    ...columns([["", ...names.map((site) => `site ${site}`)], ...table]),
    ...sites.flatMap(({ site }) => ofSite(site, rows) ?? []),
  ];
}

function reachOf({ stale, abstaining, observations }: WitnessRecord, { targets }: SiteVerdict): Reach {
  // What a witness knows of a database, it may have heard through others.
  const direct = targets.filter(({ target }) => !target.endsWith(`/${DATA_TARGET}`));
  const kinds = direct.map(({ target }) => observations[target]?.evidence.kind);
  if (stale || abstaining) return "unknown";
  if (kinds.includes("ok") || kinds.includes("definite")) return "yes";
  return kinds.includes("ambiguous") ? "no" : "unknown";
}

/** Null unless one cut explains all that the witnesses miss. */
export function cutOf(
  sites: readonly SiteVerdict[],
  witnesses: readonly WitnessRecord[],
  members: Members,
): Cut | null {
  if (sites.every(({ targets }) => targets.every(({ down }) => down.length === 0))) return null;
  const rows = rowsOf(sites, witnesses, members);
  if (sites.some(({ site }) => ofSite(site, rows) !== null)) return null;
  const missed = (row: Row): string[] => [...row.reach].flatMap(([site, is]) => (is === "no" ? [site] : []));
  const missing = rows.filter((row) => missed(row).length > 0);
  const homes = [...new Set(missing.map(({ home }) => home))];
  const isMutual =
    homes.length === 2 &&
    missing.every((row) => missed(row).join() === homes.find((home) => home !== row.home));
  if (!isMutual && missing.length !== 1) return null;
  const cutSites = sites.filter(({ site }) => missing.some((row) => missed(row).includes(site)));
  return {
    witnesses: missing.map(({ witness }) => witness),
    sites: cutSites.map(({ site }) => site),
    isMutual,
    areUp: cutSites.every(({ verdict }) => verdict === "up"),
  };
}

export function describeCut({ witnesses, sites, isMutual, areUp }: Cut): { line: string; remedy: string } {
  const [who, where] = [listed(witnesses), listed(sites)];
  if (isMutual)
    return {
      line: `the link between sites ${where} is cut${areUp ? "; both are healthy, so nothing moves" : ""}`,
      remedy: "Repair the network between them",
    };
  const line = `only ${who} does not reach ${sites.length === 1 ? "site" : "sites"} ${where}`;
  return {
    line,
    remedy: sites.length === 1 ? "Check the route and the firewall between them" : "Check its own network",
  };
}

/** The diagnosis if no witness elsewhere reaches the site; null if one does, or none can tell. */
function ofSite(site: string, rows: readonly Row[]): string | null {
  const outside = rows.filter(({ home }) => home !== site).map(({ reach }) => reach.get(site));
  if (outside.includes("yes") || !outside.includes("no")) return null;
  const inside = rows.filter(({ home }) => home === site);
  const names = listed(inside.map(({ witness }) => witness));
  if (inside.some(({ reach }) => reach.get(site) === "yes"))
    return `site ${site} answers only from inside, although ${names} can be heard: check its firewall and routes`;
  if (inside.length > 0 && inside.every(({ isStale }) => isStale))
    return `site ${site} has failed or is cut off: nothing there answers, and nothing is heard from ${names}`;
  return `no witness reaches the services of site ${site}: check their hosts`;
}
