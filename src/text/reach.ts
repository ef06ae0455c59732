/**
 * Which witness reaches which site, and what that usually means. A refused connection shows that the site is reachable;
 * a site is unreachable when none of its targets answers.
 */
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

/** The table and its interpretation; empty unless some witness is known not to reach a site. */
export function renderReach(
  sites: readonly SiteVerdict[],
  witnesses: readonly WitnessRecord[],
  members: readonly { readonly witness: string; readonly site: string | null }[],
): string[] {
  const names = sites.map(({ site }) => site);
  const rows = witnesses.map(
    (record): Row => ({
      witness: record.witness,
      home: members.find(({ witness }) => witness === record.witness)?.site ?? null,
      isStale: record.stale,
      reach: new Map(sites.map((site) => [site.site, reachOf(record, site)])),
    }),
  );
  if (!rows.some(({ reach }) => [...reach.values()].includes("no"))) return [];
  const table = rows.map(({ witness, home, reach }) => [
    home === null ? witness : `${witness} (at ${home})`,
    ...reach.values(),
  ]);
  return [...columns([["", ...names.map((site) => `site ${site}`)], ...table]), ...meanings(sites, rows)];
}

function reachOf({ stale, abstaining, observations }: WitnessRecord, { targets }: SiteVerdict): Reach {
  const kinds = targets.map(({ target }) => observations[target]?.evidence.kind);
  if (stale || abstaining) return "unknown";
  if (kinds.includes("ok") || kinds.includes("definite")) return "yes";
  return kinds.includes("ambiguous") ? "no" : "unknown";
}

function meanings(sites: readonly SiteVerdict[], rows: readonly Row[]): string[] {
  const found = sites.flatMap(({ site }) => ofSite(site, rows) ?? []);
  const missing = rows.filter(({ reach }) => [...reach.values()].includes("no"));
  const [first, second] = missing;
  if (found.length > 0 || first === undefined) return found;
  const missed = (row: Row): string =>
    [...row.reach].flatMap(([site, is]) => (is === "no" ? [site] : [])).join();
  const homes = [...new Set(missing.map(({ home }) => home))];
  const isLine =
    homes.length === 2 && missing.every((row) => missed(row) === homes.find((home) => home !== row.home));
  if (isLine) {
    const areWell = sites.every(({ site, verdict }) => !homes.includes(site) || verdict === "up");
    return [`only the link between ${homes.join(" and ")} is cut${areWell ? "; both are healthy" : ""}`];
  }
  if (second !== undefined) return [];
  const isBlind = [...first.reach].every(([site, is]) => is === "no" || site === first.home);
  return isBlind && missed(first).includes(",")
    ? [`${first.witness} reaches no other site, and the others do: check its own network`]
    : [
        `only ${first.witness} does not reach site ${missed(first)}: check the route and the firewall between them`,
      ];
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
