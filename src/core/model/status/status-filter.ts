/**
 * Which groups a status includes, and how much of each.
 *
 * The witness applies the filter, so that it computes only the requested parts. The command applies it only to a
 * whole status that it has already.
 */

import { atOnce, mapEach, type Work } from "../../base/work.js";
import type { GroupReport, StatusFilter, StatusReport } from "../admin.js";
import { isAwaitedCopy } from "../database/unbuilt-standby.js";
import { lookup } from "../group.js";
import { isNotUp } from "../observation.js";
import type { GroupState } from "../state.js";
import type { ClientStatus } from "./clients.js";
import { hasProblem, isOrdinary } from "./diagnose.js";
import { type Obstacle, refusesClients } from "./readiness.js";

/** Selects no group, for a status of the witness alone. In-process only: on the wire an empty list is no filter. */
export const NO_GROUPS: StatusFilter = { groups: [] };

/** A group that the filter may select. Its report is computed only on demand. */
export interface Candidate {
  readonly state: GroupState;
  readonly sites: readonly { readonly site: string }[];
  readonly report: () => GroupReport;
}

/**
 * The status with the candidates that match the filter, and only their observations. `configured`: the number of all
 * groups, if `candidates` leaves some out.
 */
export function* filteredStatus(
  status: Omit<StatusReport, "groups">,
  candidates: readonly Candidate[],
  { groups: patterns, site, problems, briefAbove }: StatusFilter,
  configured = candidates.length,
): Work<StatusReport> {
  const chosen = candidates
    .filter(({ state }) => patterns?.some((pattern) => matchesGlob(pattern, state.id)) ?? true)
    .filter(({ state }) => site === undefined || isAt(state, site));
  const matching = yield* mapEach(chosen, ({ report }) => report());
  const groups = problems === true ? matching.filter(hasProblem) : matching;
  const brief = briefAbove !== undefined && groups.length > briefAbove;
  const whole = brief ? [] : groups;
  const ids = new Set(whole.map(({ group }) => group.id));
  const targets = whole.flatMap(({ sites }) =>
    sites.flatMap((one) => one.targets.map(({ target }) => target)),
  );
  return {
    ...status,
    witnesses: yield* mapEach(status.witnesses, (record) => ({
      ...record,
      observations: Object.fromEntries(
        targets.flatMap((target) => {
          const seen = lookup(record.observations, target);
          return seen === undefined ? [] : [[target, seen]];
        }),
      ),
    })),
    groups: brief ? yield* mapEach(groups, briefReport) : groups,
    agents: status.agents.map((agent) => ({
      ...agent,
      groups: agent.groups.filter(({ group }) => ids.has(group)),
    })),
    selection: {
      configured,
      matching: matching.length,
      brief,
      unknownSite:
        site !== undefined && !candidates.some(({ sites }) => sites.some((at) => at.site === site)),
    },
  };
}

/** Applies the filter to the status, unless the answering witness has already done so. */
export function ensureFiltered(status: StatusReport, filter: StatusFilter): StatusReport {
  if (status.selection !== undefined) return status;
  const candidates = status.groups.map((one) => ({ state: one.group, sites: one.sites, report: () => one }));
  return atOnce(filteredStatus(status, candidates, filter));
}

/** Whether the site has the ticket or had it last, or a switch from or to it is running. */
function isAt({ ticket, plan, observed }: GroupState, site: string): boolean {
  return (
    (ticket.site ?? observed?.site) === site ||
    (plan?.status === "running" && (plan.from === site || plan.to === site))
  );
}

/** The report without evidence, steps and healthy targets. It still shows each problem and its severity. */
function briefReport(report: GroupReport): GroupReport {
  const { group, sites, fence, standing, readiness, failsafe, clients, ownProbes } = report;
  const { plan, proposal } = group;
  const isKept = (one: Obstacle, at: number): boolean =>
    at === 0 || !isOrdinary(one) || isAwaitedCopy(one) || refusesClients(one);
  return {
    group: {
      ...group,
      plan: plan === null ? null : { ...plan, reason: "", evidence: [], steps: [] },
      proposal: proposal === null ? null : { ...proposal, evidence: [] },
    },
    sites: sites.map((site) => ({
      ...site,
      targets: site.targets
        .filter(isNotUp)
        .map((target) => ({ ...target, up: [], down: [], unknown: [], reasons: [] })),
    })),
    fence,
    standing: { ...standing, evidence: [] },
    ...(failsafe && { failsafe }),
    ...(clients && { clients: withoutMeasurement(clients) }),
    ...(ownProbes && { ownProbes }),
    readiness: {
      ...readiness,
      obstacles: readiness.obstacles.filter(isKept),
      warnings: readiness.warnings.filter(isKept),
    },
  };
}

function withoutMeasurement({ measured: _, ...clients }: ClientStatus): ClientStatus {
  return clients;
}

/**
 * Whether the whole name matches the pattern: `*` stands for any characters, `?` for one. Only the last `*` is ever
 * tried again, so it takes at most the product of the two lengths.
 */
export function matchesGlob(pattern: string, name: string): boolean {
  let [inPattern, inName] = [0, 0];
  let [star, afterStar] = [-1, 0];
  while (inName < name.length) {
    if (pattern[inPattern] === "*") {
      star = inPattern++;
      afterStar = inName;
    } else if (pattern[inPattern] === "?" || pattern[inPattern] === name[inName]) {
      inPattern++;
      inName++;
    } else if (star >= 0) {
      inPattern = star + 1;
      inName = ++afterStar;
    } else return false;
  }
  while (pattern[inPattern] === "*") inPattern++;
  return inPattern === pattern.length;
}
