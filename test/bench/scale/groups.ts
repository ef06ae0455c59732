/**
 * The document of `npm run bench -- scale`: many groups, each with two sites, three targets a site and one name.
 * Every group has addresses of its own, so that no two probes ask the same thing.
 */
import { parse, stringify } from "yaml";
import { SERVICES, type Section, SITES, type SiteName, WITNESSES, ZONE } from "../../e2e/harness/document.js";

/** The first of the ports of a site's services. */
export const FIRST_PORT: Readonly<Record<SiteName, number>> = { a: 8101, b: 8201 };

export const groupId = (group: number): string => `svc-${String(group).padStart(4, "0")}`;
export const nameOf = (group: number): string => `${groupId(group)}.${ZONE}`;
const hostPart = (group: number): string => `${Math.floor(group / 250)}.${(group % 250) + 1}`;

/** What the name of a group says when it points to this site. */
export const addressOf = (group: number, site: SiteName): string =>
  `10.${site === "a" ? 101 : 102}.${hostPart(group)}`;

export interface ManyGroups {
  readonly count: number;
  readonly interval: string;
  /** Each site has only one target, a TCP port, a single probe changes an opinion, and there are no names to move. */
  readonly isLight?: boolean;
  /** Those that differ from profile `wan`. */
  readonly timings?: Section;
  readonly route: Section;
  /** Where a witness serves its metrics. */
  readonly metricsOf: (id: string) => string;
  /** Absent: there is no dashboard. */
  readonly dashboardOf?: (id: string) => string;
}

/** The document of a test cluster with these groups for its own, one line each: a thousand have to fit into 1 MiB. */
export function withManyGroups(
  document: string,
  { count, interval, isLight = false, timings, route, metricsOf, dashboardOf }: ManyGroups,
): string {
  const { groups: _, ...head } = parse(document) as Section & { witnesses: Record<string, Section> };
  for (const id of WITNESSES)
    head.witnesses[id] = { ...head.witnesses[id], metrics: metricsOf(id), dashboard: dashboardOf?.(id) };
  const lines = Array.from({ length: count }, (_, group) => {
    const sites = Object.fromEntries(SITES.map((site) => [site, siteOf(group, site, isLight)]));
    // A long hold-down would make the run wait, and would hide a second move.
    const section = {
      holdDown: "1s",
      fence: "none",
      sites,
      ...(isLight ? { stability: "1s" } : { route: [route] }),
    };
    const style = { collectionStyle: "flow", flowCollectionPadding: false, lineWidth: 0 } as const;
    return `  ${groupId(group)}: ${stringify(section, style)}`;
  });
  const probes = { interval, ...(isLight && { timeout: "4s", fall: 1, rise: 1 }) };
  return `${stringify({ ...head, timings: { profile: "wan", ...timings }, probes })}groups:\n${lines.join("")}`;
}

function siteOf(group: number, site: SiteName, isLight: boolean): Section {
  const targets = SERVICES.map((service, i) => {
    const address = `127.${site === "a" ? 10 : 20}.${hostPart(group)}:${FIRST_PORT[site] + i}`;
    return [service, service === "db" ? { tcp: address } : { http: `http://${address}/health` }];
  });
  return {
    targets: Object.fromEntries(targets.filter(([service]) => !isLight || service === "db")),
    ...(!isLight && { records: { [nameOf(group)]: { A: addressOf(group, site) } } }),
  };
}
