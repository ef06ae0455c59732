/**
 * The first line of the dashboard: is anything wrong, and is anything being done about it? Pure.
 *
 * In order of priority: groups without service; approval needed; moves under way; recent moves; groups that are not
 * ready; nothing wrong. Without a leader, leaderless.ts answers instead.
 */

import { formatOutcomes } from "../../text/outcome.js";
import { unservedHeadlines } from "../../text/service.js";
import { listed, named, plural } from "../../text/words.js";
import type { GroupFacts } from "./group-facts.js";
import type { ClusterView, GroupCondition, Summary } from "./view.js";
import { capital, stopped } from "./words.js";

export type AnswerGroup = Pick<
  GroupFacts,
  "row" | "headline" | "sites" | "origin" | "outcome" | "isServed" | "unserved"
>;
export type AnswerCluster = Pick<ClusterView, "warnings"> & {
  readonly witnesses: readonly Pick<ClusterView["witnesses"][number], "id" | "responds">[];
};

/** How one site is doing in all the groups that have targets there. */
export interface SiteCount {
  readonly site: string;
  groups: number;
  up: number;
  down: number;
  /** Since when the last of them is down. Cluster time. */
  downSinceMs: number;
}

export function countSites(groups: readonly AnswerGroup[]): SiteCount[] {
  const counts = new Map<string, SiteCount>();
  for (const { sites } of groups) {
    for (const { site, verdict, sinceMs } of sites) {
      const count = counts.get(site) ?? { site, groups: 0, up: 0, down: 0, downSinceMs: -Infinity };
      counts.set(site, count);
      count.groups++;
      if (verdict !== "unknown") count[verdict]++;
      if (verdict === "down") count.downSinceMs = Math.max(count.downSinceMs, sinceMs ?? 0);
    }
  }
  return [...counts.values()];
}

export function answerOf(
  cluster: AnswerCluster,
  groups: readonly AnswerGroup[],
  sites = countSites(groups),
): Summary {
  if (groups.length === 0)
    return { tone: "unknown", title: "? No groups", headline: "No group is configured yet.", text: "" };
  const inState = (state: GroupCondition) => groups.filter(({ row }) => row.state === state);
  const [stuck, waiting, moving] = [inState("down"), inState("approval"), inState("moving")];
  const unserved = groups.filter(({ row }) => row.withoutService).map(({ row }) => row.id);
  const lost = sites.filter(({ groups, down }) => down === groups).map(({ site }) => site);
  const cause = causeOf(sites, lost);
  const active = [...stuck, ...waiting, ...moving];
  if (active.length === 0) return withOutcomes(allServed(cluster, groups, cause), groups);

  const isFromLost = ({ origin }: AnswerGroup): boolean => origin !== null && lost.includes(origin);
  const activeSet = new Set(active);
  const moved = groups.filter((one) => one.row.justMoved && isFromLost(one) && !activeSet.has(one));
  const parts = (
    [
      [moved.length, "has moved", "have moved"],
      [moving.length, "is moving", "are moving"],
      [waiting.length, "waits for you", "wait for you"],
      [stuck.length, "is not being moved", "are not being moved"],
    ] as const
  ).filter(([count]) => count > 0);
  const all = active.length + moved.length;
  const doing =
    all === 1
      ? active[0]?.headline
      : lost.length === 1 && active.every(isFromLost)
        ? `Of its ${all} groups, ${listed(parts.map(([count, one, many]) => plural(count, one, many)))}`
        : listed(
            parts.map(([count, one, many], at) =>
              at === 0 ? plural(count, `group ${one}`, `groups ${many}`) : plural(count, one, many),
            ),
          );
  const headline = `${cause}${doing}.`;
  const [failed] = unservedHeadlines(groups.flatMap((one) => one.unserved ?? []));
  if (failed !== undefined) {
    const text = `${all === 1 ? cause : `${headline} `}${stopped(`Evidence: ${failed.evidence}`)}`;
    return { tone: "down", title: `✕ ${failed.headline}`, headline: `${failed.headline}.`, text };
  }
  const served = groups.filter(({ isServed }) => isServed).length;
  if (unserved.length > 0) {
    const all = served === 1 ? "The other group is" : `The other ${served} groups are`;
    const others =
      served + unserved.length === groups.length ? all : plural(served, "other group is", "other groups are");
    const rest = served === 0 ? "" : ` ${others} served.`;
    const text = `Clients of ${named(unserved)} are without service.${rest}`;
    return { tone: "down", title: `✕ ${unserved.length} without service`, headline, text };
  }
  const text = "No group is known to be without service.";
  if (stuck.length > 0) return { tone: "down", title: `✕ ${stuck.length} stuck`, headline, text };
  if (waiting.length > 0) return { tone: "care", title: `! ${waiting.length} to approve`, headline, text };
  return { tone: "move", title: `→ ${moving.length} moving`, headline, text };
}

/** A sentence with a space after it; empty when no site is down for any group. */
function causeOf(sites: readonly SiteCount[], lost: readonly string[]): string {
  if (lost.length > 0)
    return lost.length === 1 ? `Site ${lost[0]} is down. ` : `Sites ${listed(lost)} are down. `;
  const [worst] = sites.toSorted((one, other) => other.down - one.down);
  if (worst === undefined || worst.down === 0) return "";
  return `${worst.down} of ${worst.groups} groups ${worst.down === 1 ? "has" : "have"} problems at ${worst.site}. `;
}

/** One recent move takes the headline. Several would bury the present state, so they follow it. */
function withOutcomes(answer: Summary, groups: readonly AnswerGroup[]): Summary {
  const outcomes = groups.flatMap(({ outcome }) => outcome ?? []);
  if (outcomes.length === 0) return answer;
  if (outcomes.length > 1) return { ...answer, text: `${formatOutcomes(outcomes)}.\n${answer.text}` };
  return { ...answer, headline: `${formatOutcomes(outcomes)}.`, text: answer.headline };
}

function allServed(cluster: AnswerCluster, groups: readonly AnswerGroup[], cause: string): Summary {
  const [only] = groups.length === 1 ? groups : [];
  const count = groups.filter(({ isServed }) => isServed).length;
  const served =
    only === undefined
      ? `${count === groups.length ? "All" : `${count} of`} ${groups.length} groups are served`
      : only.row.isObserved
        ? only.headline
        : `${only.row.id} is served from ${only.row.site}`;
  const warned = groups.filter(({ row }) => row.state === "warning");
  const unplaced = groups.filter(({ row }) => row.site === null).map(({ row }) => row.id);
  const unready = warned.filter(({ row }) => row.readiness?.state === "not_ready");
  const ready = groups.filter(({ row }) => row.readiness?.state === "ready").length;
  const silent = cluster.witnesses.filter(({ responds }) => !responds).map(({ id }) => id);
  const observed = groups.filter(({ row }) => row.isObserved).length;
  const text =
    only === undefined
      ? `${plural(ready, "group is", "groups are")} ready to fail over${observed === 0 ? "" : `, and ${plural(observed, "is", "are")} only observed`}.`
      : `Could it fail over now? ${capital(only.row.readiness?.text ?? "not known")}.`;
  const care = (title: string, headline: string): Summary => ({
    tone: "care",
    title: `! ${title}`,
    headline: cause + headline,
    text,
  });
  if (unplaced.length > 0)
    return care(
      "No primary yet",
      `${named(unplaced)} ${unplaced.length === 1 ? "has" : "have"} no primary yet.`,
    );
  const unknown = groups.filter(({ isServed, row }) => !isServed && !row.isObserved).map(({ row }) => row.id);
  if (unknown.length > 0)
    return care(
      "Service unknown",
      `It is not known whether ${named(unknown)} ${unknown.length === 1 ? "is" : "are"} served.`,
    );
  if (unready.length > 0)
    return care(
      `Served, ${unready.length} not ready`,
      `${served}, but ${only === undefined ? `${unready.length} ` : ""}${unready.length === 1 ? "is" : "are"} not ready to fail over.`,
    );
  if (silent.length > 0)
    return care(
      "Witness missing",
      `${served}, but ${named(silent)} ${silent.length === 1 ? "does" : "do"} not respond.`,
    );
  const warnings = warned.length + cluster.warnings.length;
  if (warnings > 0)
    return care(plural(warnings, "warning"), `${served}, with ${plural(warnings, "warning")}.`);
  if (cause !== "") return care("Site down", `${served}.`);
  return { tone: "fine", title: "✓ Nothing is wrong", headline: `Nothing is wrong. ${served}.`, text };
}
