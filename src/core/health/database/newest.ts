/**
 * Which site has the newest data of a group whose log names no source: it was renamed, has got its `data` back, or was
 * removed under an older log version. No agent promotes a database then, so an operator has to name the site.
 */
import type { SiteId } from "../../base/ids.js";
import { mayBeWritable } from "../../model/database/data.js";
import { newestOf, shortfall } from "../../model/database/history.js";
import { forceCommand } from "../../model/database/text.js";
import { type DataEvidence, heardAt } from "./evidence.js";
import { isKnown, isReporting } from "./expected.js";

/** A database that clients need, and that stays read-only until an operator acts. */
export interface Unpromoted {
  readonly site: SiteId;
  /** The reason, followed by the remedy. */
  readonly why: string;
}

/** The database that waits for an operator; undefined if the group has a source, or may yet get one by itself. */
export function unpromotedOf(evidence: DataEvidence): Unpromoted | undefined {
  const { group, state } = evidence;
  if (state.source !== undefined || group.mode === "observe") return undefined;
  const needed = state.ticket.site === null ? [...evidence.sites.keys()] : [state.ticket.site];
  const isReadOnly = (site: SiteId): boolean => {
    const facts = heardAt(evidence, site)?.claim.facts;
    return facts !== undefined && isReporting(evidence, site) && !mayBeWritable(facts);
  };
  const site =
    needed.find((one) => heardAt(evidence, one)?.claim.facts.role !== "empty") ?? state.ticket.site;
  if (site === null || !needed.every(isReadOnly)) return undefined;
  return { site, why: `nothing has promoted one: ${remedyOf(evidence)}` };
}

function remedyOf(evidence: DataEvidence): string {
  const { id } = evidence.group;
  const sites = [...evidence.sites.keys()];
  const factsAt = (site: SiteId) => heardAt(evidence, site)?.claim.facts;
  const choice = `name the site that has your data with ${forceCommand(id, "SITE")}`;
  const unknown = sites.find((site) => !isReporting(evidence, site) || !isKnown(evidence, site));
  if (unknown !== undefined) {
    const what = isReporting(evidence, unknown) ? "the database" : "the database and the agent";
    return `start ${what} at ${unknown}, so that the sites can be compared, or ${choice}`;
  }
  const hasAll = (site: SiteId): boolean => {
    const own = factsAt(site)?.history?.branches;
    return (
      own !== undefined && sites.every((other) => shortfall(own, newestOf(factsAt(other)?.history)) === 0)
    );
  };
  const complete = sites.filter(hasAll);
  if (complete.length === 0) return `each site lacks writes that another has, so ${choice}`;
  const newest =
    complete.find((site) => factsAt(site)?.role === "primary") ??
    complete.find((site) => site === evidence.state.ticket.site || complete.length === 1);
  return newest === undefined
    ? `sites ${complete.join(" and ")} have the same data, so name the site that served last with ${forceCommand(id, "SITE")}`
    : `site ${newest} has the newest data, so run ${forceCommand(id, newest)}`;
}
