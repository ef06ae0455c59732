/** The views of a witness without a leader: its own probes replace every verdict, and the rest is dated. Pure. */

import type { GroupReport, StatusReport } from "../../core/model/admin.js";
import { AGENT_OLD_MS, formatInUse } from "../../text/failsafe.js";
import { lastHeard, lastLed, nextSteps } from "../../text/leaderless.js";
import { surroundingsOf } from "../../text/problems/problem.js";
import { isServed, notServedOf, unservedHeadlines, unservedOf } from "../../text/service.js";
import { plural, span } from "../../text/words.js";
import { type GroupFacts, groupFacts } from "./group-facts.js";
import type { AgentView, ClusterView, GroupView, Overview, SiteView, Summary } from "./view.js";
import { stopped } from "./words.js";

export function leaderlessFacts(report: GroupReport, status: StatusReport): GroupFacts {
  const facts = groupFacts(report, [], surroundingsOf(status));
  const unserved = unservedOf(report, status);
  const site = report.group.ticket.site ?? report.group.observed?.site ?? null;
  const opinion = report.ownProbes?.find((one) => one.site === site)?.opinion;
  const seen =
    opinion === "up" || opinion === "down" ? `${status.witness} sees ${site} ${opinion}` : "unknown";
  const served = isServed(report) ? `served, as ${status.witness} sees it` : seen;
  const isOutdated = status.raft.outdated !== undefined;
  return {
    ...facts,
    row: {
      ...facts.row,
      site,
      state: unserved === null ? "warning" : "down",
      withoutService: unserved !== null,
      status: isOutdated ? "unknown" : (unserved?.verdict ?? formatInUse([report.failsafe]) ?? served),
      readiness: {
        state: "not_ready",
        text: isOutdated ? "unknown" : "no: there is no leader",
        problems: [],
      },
    },
    sites: (report.ownProbes ?? []).map(({ site, opinion }) => ({ site, verdict: opinion, sinceMs: null })),
    agents: facts.agents.map((agent) => agentNow(agent, status)),
  };
}

function agentNow(agent: AgentView, { agents, witness }: StatusReport): AgentView {
  const ageMs = agents.find((one) => one.agent === agent.name)?.ageMs;
  if (ageMs !== undefined && ageMs < AGENT_OLD_MS)
    return { ...agent, tone: "fine", text: `${witness} hears it` };
  return {
    ...agent,
    tone: "down",
    text: `${witness} has not heard it${ageMs === undefined ? "" : ` for ${span(ageMs)}`}`,
  };
}

/** `overview`: made from `leaderlessFacts`. `status`: with all groups. */
export function leaderlessOverview(overview: Overview, cluster: ClusterView, status: StatusReport): Overview {
  return {
    ...overview,
    answer: leaderlessAnswer(cluster, status),
    attention: [],
    nextSteps: nextSteps(status),
  };
}

function leaderlessAnswer({ witnesses, needed }: ClusterView, status: StatusReport): Summary {
  if (status.raft.outdated !== undefined) {
    const headline = "This page is out of date: ask another witness.";
    return { tone: "unknown", title: "? Out of date", headline, text: stopped(status.raft.outdated) };
  }
  const unserved = unservedHeadlines(status.groups.flatMap((report) => unservedOf(report, status) ?? []));
  const inUse = formatInUse(status.groups.map(({ failsafe }) => failsafe));
  const voters = witnesses.filter(({ votes }) => votes);
  const count = voters.filter(({ responds }) => responds).length;
  const hasOutage = status.groups.some((report) => notServedOf(report) !== null);
  const headlines = unserved
    .map(({ headline }) => headline)
    .toSpliced(hasOutage ? 1 : 0, 0, `No leader: nothing can fail over${inUse === null ? "" : `; ${inUse}`}`);
  const facts = [
    ...unserved.map(({ evidence }) => `Evidence: ${evidence}`).slice(0, 1),
    `${count} of ${plural(voters.length, "witness", "witnesses")} ${count === 1 ? "responds" : "respond"}, and ${needed} ${needed === 1 ? "is" : "are"} needed`,
    lastHeard(status),
  ];
  return {
    tone: "down",
    title: `✕ ${unserved[0]?.headline ?? "No leader"}`,
    headline: headlines.map(stopped).join(" "),
    text: facts.map(stopped).join(" "),
  };
}

export function leaderlessGroup(
  view: GroupView,
  report: GroupReport,
  cluster: ClusterView,
  status: StatusReport,
): GroupView {
  const { ticket, routed, observed } = report.group;
  const isUnserved = unservedOf(report, status) !== null;
  const siteNow = ({ site }: SiteView): SiteView => {
    const { opinion = "unknown", text = "no result" } =
      report.ownProbes?.find((one) => one.site === site) ?? {};
    const wasPrimary = ticket.status === "held" && ticket.site === site;
    return {
      site,
      verdict: opinion,
      track: wasPrimary && isUnserved ? "down" : "off",
      badge: opinion === "down" ? "✕ down" : wasPrimary && isUnserved ? "✕ last primary" : opinion,
      text: `${wasPrimary ? `was primary ${lastLed(status)}; ` : ""}${status.witness} sees now: ${opinion === "up" ? "its checks pass" : text}`,
      targets: [],
    };
  };
  return {
    ...view,
    answer: leaderlessAnswer(cluster, { ...status, groups: [report] }),
    entry: {
      ...view.entry,
      text: `${lastLed(status)}, it led to ${routed?.site ?? ticket.site ?? observed?.site ?? "no site"}`,
    },
    sites: view.sites.map(siteNow),
    why: { ...view.why, points: [] },
    readiness: [],
  };
}
