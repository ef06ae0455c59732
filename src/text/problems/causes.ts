/** Which problem explains which. A rule that is in doubt links nothing, so that no problem is hidden wrongly. */
import type { GroupReport } from "../../core/model/admin.js";
import { PART_CHECKS } from "../../core/model/status/clients.js";
import { SEVERITIES } from "../../core/model/status/condition.js";
import { observedSite } from "../../core/model/status/diagnose.js";
import { DISK_FAULT, type Obstacle } from "../../core/model/status/readiness.js";
import { isOutOfReach } from "../../core/model/step.js";
import { allOf, isRoot, type Problem } from "./problem.js";

/** The obstacles and warnings that follow from a silent agent or a site that is not seen. */
const OF_SILENCE = ["failsafe_unavailable", "promise_unheard", "standby_unseen"];

/** Links each problem that has a cause to the root of its causes, which gets the worst severity among them. */
export function link(problems: readonly Problem[], causeOf: (one: Problem) => Problem | undefined): void {
  const causes = new Map(problems.map((one) => [one, causeOf(one)]));
  for (const one of problems) {
    let root = causes.get(one);
    if (root === undefined) continue;
    for (let next = causes.get(root); next !== undefined; next = causes.get(next)) root = next;
    one.causedBy = root;
    if (SEVERITIES.indexOf(one.severity) < SEVERITIES.indexOf(root.severity)) root.severity = one.severity;
  }
}

/** The direct cause of one of a group's problems, among `all` of them. */
export function causeInGroup(
  one: Problem,
  all: readonly Problem[],
  report: GroupReport,
): Problem | undefined {
  const { group, standing, clients } = report;
  const first = (code: Problem["code"]): Problem | undefined => all.find((other) => other.code === code);
  const [cut] = allOf(all, "link_cut");
  const serving = observedSite(report) ?? group.ticket.site;
  const lostAt = (site?: string | null): Problem | undefined =>
    allOf(all, "site_lost").find(({ facts }) => facts.site === site);
  const hostAt = (site?: string | null): Problem | undefined =>
    lostAt(site) ?? allOf(all, "host_fault").find(({ facts }) => facts.site === site);
  const silentAt = (site?: string | null): Problem | undefined =>
    allOf(all, "agent_silent").find(({ facts }) => facts.site === site);
  const downAt = (site?: string | null): Problem | undefined =>
    hostAt(site) ??
    silentAt(site) ??
    allOf(all, "check_fails").find(
      ({ facts }) =>
        facts.site === site &&
        facts.verdict !== "up" &&
        (facts.isRequired || (facts.isForPromotion && site !== serving)),
    );
  const dataAt = (site: string): Problem | undefined =>
    allOf(all, "rejoin_waits").find(({ facts }) => facts.site === site) ??
    allOf(all, "database").find(({ facts }) => facts.site === site && facts.tone !== "fine");
  /** What keeps the site from reaching the serving one. One witness's bad route does not. */
  const partedFrom = (site?: string): Problem | undefined => {
    const ends =
      site === undefined || site === serving ? report.sites.map((one) => one.site) : [site, serving];
    if (ends.length > 2) return lostAt(serving);
    const isBetween = cut?.facts.isMutual && cut.facts.sites.every((one) => ends.includes(one));
    return ends.map(lostAt).find(Boolean) ?? (isBetween ? cut : undefined);
  };
  const standbys = report.sites.map(({ site }) => site).filter((site) => site !== serving);
  const whyNoStandby = (): Problem | undefined => {
    const causes = standbys.map(
      (site) =>
        (group.failedSites.some((other) => other === site) ? first("sites_failed") : undefined) ??
        downAt(site) ??
        dataAt(site),
    );
    return causes.includes(undefined) ? undefined : causes[0];
  };
  const failed = allOf(all, "switch_failed").find(({ facts }) => facts.status === "failed");
  const moving = first("switch_running") ?? first("about_to_move");

  const ofObstacle = ({ code, witnesses }: Obstacle, isWarning: boolean): Problem | undefined => {
    if (code === "no_candidate") return whyNoStandby();
    if (code === "no_majority")
      return (
        allOf(all, "warning").find(({ facts }) => facts.code === DISK_FAULT) ??
        allOf(all, "site_lost").find(({ facts }) => facts.silent.length > 0)
      );
    if (OF_SILENCE.includes(code))
      return (
        first("site_lost") ?? standbys.map(partedFrom).find(Boolean) ?? standbys.map(downAt).find(Boolean)
      );
    if (!isWarning) return undefined;
    if (code === "data_job_failed")
      return allOf(all, "database").find(({ facts }) => facts.hasFailedRejoin) ?? partedFrom();
    const isAcrossCut =
      cut !== undefined && witnesses.every((witness) => cut.facts.witnesses.includes(witness));
    return isOutOfReach({ code }) ? (first("site_lost") ?? (isAcrossCut ? cut : undefined)) : undefined;
  };

  switch (one.code) {
    case "agent_silent":
      return lostAt(one.facts.site);
    case "check_fails": {
      const { site, verdict, answers } = one.facts;
      const seers = answers.flatMap(({ witnesses }) => witnesses);
      const isAcrossCut =
        verdict !== "down" && seers.every((witness) => cut?.facts.witnesses.includes(witness));
      return hostAt(site) ?? (isAcrossCut ? cut : undefined);
    }
    case "database": {
      const { site, isOfLink } = one.facts;
      if (site === undefined) return isOfLink ? (whyNoStandby() ?? partedFrom()) : undefined;
      return one.facts.tone === "fine"
        ? undefined
        : (hostAt(site) ?? silentAt(site) ?? (isOfLink ? (partedFrom(site) ?? downAt(serving)) : undefined));
    }
    case "not_served":
    case "not_known_served":
      if (clients?.expected === "move" || clients?.expected === "start") return moving ?? first("not_moving");
      return (
        downAt(serving) ??
        (clients?.check === PART_CHECKS.gate ? (moving ?? first("switch_failed")) : undefined)
      );
    case "primary_down":
      return observedSite(report) === null ? downAt(one.facts.site) : undefined;
    case "all_down":
      return downAt(serving) ?? downAt(standbys[0]);
    case "no_primary":
    case "routed_elsewhere":
      return moving ?? (one.code === "no_primary" ? (first("switch_failed") ?? first("not_moving")) : failed);
    case "sites_failed":
      // The hold has the same remedy.
      return group.mode === "hold" ? failed : undefined;
    case "not_moving":
      if (standing.code === "hold_blocks")
        return first(
          standing.withheld === undefined && group.plan?.status === "failed" ? "switch_failed" : "on_hold",
        );
      if (standing.code === "primary_silent") return first("agents_unaccounted");
      return ["all_down", "awaits_approval", "primary_unknown"].includes(standing.code)
        ? first(standing.code as Problem["code"])
        : undefined;
    case "no_standby":
      return whyNoStandby() ?? allOf(all, "not_ready").find(({ facts }) => facts.code === "no_candidate");
    case "not_ready":
    case "warning":
      return ofObstacle(one.facts, one.code === "warning");
    case "switch_reason":
      return one.facts.kind === "failover" ? downAt(one.facts.from) : undefined;
    default:
      return undefined;
  }
}

/** The direct cause of one of the cluster's problems, among `all` problems. */
export function causeInCluster(one: Problem, all: readonly Problem[]): Problem | undefined {
  if (one.code !== "witness_silent" && one.code !== "witness_unreached" && one.code !== "witness_disk")
    return undefined;
  const { witness } = one.facts;
  if (one.code === "witness_disk")
    return allOf(all, "warning").find(
      ({ facts }) => facts.code === DISK_FAULT && facts.witnesses.some((id) => id === witness),
    );
  const lost = allOf(all, "site_lost").find(({ facts }) => facts.silent.includes(witness));
  if (lost !== undefined || one.code === "witness_silent") return lost;
  return (
    allOf(all, "witness_silent").find(({ facts }) => facts.witness === witness) ??
    allOf(all, "link_cut").find(({ facts }) => facts.witnesses.includes(witness))
  );
}

/** A silent witness explains why the loss of a site would leave no majority. */
export function causeOutsideGroup(one: Problem, ofCluster: readonly Problem[]): Problem | undefined {
  if (one.code !== "not_ready" || one.facts.code !== "no_majority") return undefined;
  return allOf(ofCluster, "witness_silent").find(isRoot);
}
