/** The overview page: the headline, what needs attention, and the sites. Pure. */

import { isNote } from "../../core/model/record.js";
import type { AuditRecord } from "../../core/model/state.js";
import { listed, named, plural, span } from "../../text/words.js";
import type { GroupFacts } from "./group-facts.js";
import { answerOf, countSites, type SiteCount } from "./headline.js";
import {
  type AgentView,
  type Attention,
  type ClusterView,
  GROUP_STATES,
  type GroupCondition,
  type Overview,
  type Tone,
} from "./view.js";
import { recordView } from "./words.js";

/** Above this number, groups with the same cause share a line; groups with warnings always do. */
const ALIKE_MAX = 3;
const ATTENTION_MAX = 12;
const LATEST = 5;

export const TONE_OF_STATE: Readonly<Record<GroupCondition, Tone>> = {
  down: "down",
  approval: "care",
  moving: "move",
  warning: "care",
  hold: "hold",
  fine: "fine",
};

const TOGETHER: Readonly<Record<GroupCondition, string>> = {
  down: "are not being moved",
  approval: "wait for your approval",
  moving: "are being moved",
  warning: "have warnings",
  hold: "are on hold",
  fine: "are served",
};

/** `nowMs`: cluster time. */
export function overviewOf(
  cluster: ClusterView,
  groups: readonly GroupFacts[],
  history: readonly AuditRecord[],
  nowMs: number,
): Overview {
  const sites = countSites(groups);
  const answer = answerOf(cluster, groups, sites);
  const lines = groupLines(groups);
  const isUrgent = ({ tone, label }: Attention): boolean => tone === "down" || label !== "Look";
  const attention = [
    ...lines.filter(isUrgent),
    ...clusterLines(cluster),
    ...lines.filter((line) => !isUrgent(line)),
  ];
  const news = history.filter(
    ({ kind }) => kind !== "observation" && !isNote({ kind }) && !kind.startsWith("step_"),
  );
  return {
    answer,
    attention,
    sites: sites.map((count) => siteLine(count, cluster.leader === null ? null : nowMs)),
    latest: news
      .slice(-LATEST)
      .reverse()
      .map((record) => recordView({ ...record, detail: [] })),
    agents: agentsOf(groups),
  };
}

function groupLines(groups: readonly GroupFacts[]): Attention[] {
  const byCause = new Map<string, GroupFacts[]>();
  for (const state of GROUP_STATES) {
    for (const facts of state === "fine" ? [] : groups) {
      if (facts.state !== state) continue;
      const alike = byCause.get(facts.cause) ?? [];
      byCause.set(facts.cause, alike);
      alike.push(facts);
    }
  }
  return [...byCause.values()]
    .flatMap((alike) => {
      const [first] = alike;
      if (first === undefined || alike.length <= (first.state === "warning" ? 1 : ALIKE_MAX))
        return alike.map(groupLine);
      const { row, state, headline, detail, progress } = first;
      // A group that is only about to move still has its old site.
      const site = state === "moving" && progress === null ? null : row.site;
      return {
        ...groupLine(first),
        text: `${alike.length} groups ${state === "down" && first.unserved ? "are NOT SERVED" : TOGETHER[state]}${site === null ? "" : ` ${state === "moving" ? "to" : "at"} ${site}`}: ${named(alike.map(({ row }) => row.id))}`,
        notes: [`For example: ${headline}. ${detail}`],
        progress: null,
        link: `/?show=${state}`,
      };
    })
    .slice(0, ATTENTION_MAX);
}

function groupLine({ row, state, headline, detail, advice, output, progress }: GroupFacts): Attention {
  return {
    tone: TONE_OF_STATE[state],
    text: headline,
    notes: [detail, ...output.slice(-2)],
    advice,
    progress,
    link: `/groups/${row.id}`,
    label: state === "approval" ? "Review" : state === "moving" ? "Follow" : "Look",
  };
}

function clusterLines({ witnesses, needed, warnings }: ClusterView): Attention[] {
  const line = {
    tone: "care",
    advice: null,
    progress: null,
    link: "/witnesses",
    label: "Witnesses",
  } as const;
  const voters = witnesses.filter(({ votes }) => votes);
  const silent = voters.filter(({ responds }) => !responds).map(({ id }) => id);
  const count = voters.length - silent.length;
  if (silent.length > 0) {
    const risk = count <= needed ? " If one more is lost, no failover is possible." : "";
    const note = `There is no contact with ${listed(silent)}.${risk}`;
    return [{ ...line, text: `Only ${count} of ${voters.length} witnesses respond`, notes: [note] }];
  }
  if (warnings.length === 0) return [];
  return [
    {
      ...line,
      text: `${plural(warnings.length, "warning")} about the witnesses`,
      notes: warnings.slice(0, ALIKE_MAX),
    },
  ];
}

/** `nowMs`: null without a leader, because own probes do not say since when. */
function siteLine(
  { site, groups, up, down, downSinceMs }: SiteCount,
  nowMs: number | null,
): Overview["sites"][number] {
  if (down === groups)
    return {
      site,
      tone: "down",
      text: nowMs === null ? "✕ down" : `✕ down for ${span(nowMs - downSinceMs)}`,
    };
  if (down > 0) return { site, tone: "down", text: `✕ down for ${down} of ${groups} groups` };
  if (up === groups) return { site, tone: "fine", text: "up" };
  return {
    site,
    tone: "unknown",
    text: up === 0 ? "unknown" : `unknown for ${groups - up} of ${groups} groups`,
  };
}

/** Each agent once, with its worst state in any group. */
function agentsOf(groups: readonly GroupFacts[]): AgentView[] {
  const byName = new Map<string, AgentView>();
  for (const agent of groups.flatMap(({ agents }) => agents)) {
    const known = byName.get(agent.name);
    const worst = known === undefined || known.tone === "fine" ? agent : known;
    byName.set(agent.name, { ...worst, leases: agent.leases + (known?.leases ?? 0) });
  }
  return [...byName.values()];
}
