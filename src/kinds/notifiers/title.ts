/** The subject of a message: its one most important piece of news, in names and fixed words only. */

import { shortened } from "../../core/base/shortened.js";
import { REJOIN_WAITS } from "../../core/model/database/data.js";
import {
  ALL_EVENTS,
  type Digest,
  isCritical,
  type Notice,
  type NotifyEvent,
  rankOf,
} from "../../core/model/notify.js";
import { isUnchecked } from "../../core/model/old-records.js";
import type { PlanKind } from "../../core/model/state.js";
import { oneLine } from "../../io/log/printable.js";

/** Maximum number of names in a title, and of characters. */
const TITLE = { names: 3, characters: 300 } as const;

const DONE: Readonly<Record<PlanKind, string>> = {
  initial: "started",
  failover: "FAILED OVER",
  failback: "failed back",
  switchover: "switched over",
  rollback: "rolled back",
};

/** A notice, or an event that the message only counts. */
type News = Pick<Notice, "event" | "switch"> & Partial<Notice>;

export function titleOf(cluster: string, { notices, omitted }: Digest): string {
  const listed = notices.filter((one, at) => !notices.slice(at + 1).some((later) => repairs(later, one)));
  const unlisted = ALL_EVENTS.flatMap((event) => (omitted[event] ? [{ event, switch: null }] : []));
  const all: News[] = [...listed, ...unlisted];
  const [first] = all.toSorted(byImportance);
  if (first === undefined) return inCluster(cluster, "resolved");
  const alike = all.filter((one) => clauseOf(one, "") === clauseOf(first, ""));
  const names = [...new Set(alike.flatMap(({ subject }) => subject ?? []))];
  const hasOthers = alike.some(({ subject }) => subject === undefined);
  const who = hasOthers ? withOthers(names) : shortened(names, TITLE.names);
  const label =
    first.takeover && first.event !== "not_served" && first.event !== "served" ? "TAKEOVER: " : "";
  return inCluster(cluster, label + clauseOf(first, who, hasOthers || names.length > 1));
}

/** The cluster comes last and is labelled, because it often has the name of its first service. */
export function inCluster(cluster: string, news: string): string {
  const suffix = ` (cluster ${cluster})`;
  return oneLine(news, TITLE.characters - suffix.length) + suffix;
}

/** Sorts the most important news first. */
export function byImportance(one: News, other: News): number {
  return (
    tierOf(one) - tierOf(other) ||
    Number(one.outdated === true) - Number(other.outdated === true) ||
    rankOf(one) - rankOf(other) ||
    Number(stays(one)) - Number(stays(other))
  );
}

/** After critical news comes a leave, which no later message recalls, and then the awaited end of an outage. */
function tierOf(news: News): number {
  if (news.event === "not_served") return 0;
  if (news.outdated) return 5;
  if (isCritical(news)) return 1;
  if (news.leave !== undefined) return 2;
  return news.event === "served" ? 3 : 4;
}

/** Whether the later notice reports that a switch has succeeded where the earlier one failed. */
function repairs(later: Notice, earlier: Notice): boolean {
  const hasSucceeded = later.event === "switch_done" && later.switch?.kind !== "rollback";
  return hasSucceeded && earlier.event === "switch_failed" && later.subject === earlier.subject;
}

/** A takeover gives a new ticket even to a site that has one, and calls that a failover too. */
function stays({ switch: move }: News): boolean {
  return move?.kind === "failover" && move.from === null;
}

function withOthers(names: readonly string[]): string {
  return names.length === 0 ? "others" : `${names.slice(0, TITLE.names).join(", ")} and others`;
}

/** The news in a few words. `who`: the names of its subjects. */
function clauseOf(news: News, who: string, isPlural = false): string {
  const { event, switch: move, cause, observing, leave, outdated } = news;
  const verb = (singular: string, plural: string): string => (isPlural ? plural : singular);
  if (leave !== undefined) {
    const leaves = leave === "running" ? verb("is leaving", "are leaving") : verb("has left", "have left");
    return leave === "needs_attention"
      ? `${who} ${leaves} Pointsman, but a former standby needs attention`
      : `${who} ${leaves} Pointsman, and no longer ${verb("fails", "fail")} over`;
  }
  if (cause === REJOIN_WAITS) return `a rejoin of ${who} needs your decision`;
  if (observing && move === null)
    return `${who} ${verb("is", "are")} only observed, and could not have failed over`;
  const way = wayOf(news);
  if (event === "switch_blocked" && move !== null) return `${who} would have failed over${way}`;
  if (event === "switch_done" && stays(news)) return `${who} ${verb("stays", "stay")}${way}`;
  if (event === "served" && isUnchecked(news)) return `the outage of ${who} is no longer tracked`;
  const is = outdated ? verb("was", "were") : verb("is", "are");
  const cannot = outdated ? `${who} could not fail over` : `${who} CANNOT FAIL OVER`;
  const twice = `an agent of ${who} ${outdated ? "ran twice" : "RUNS TWICE"}`;
  const kind = kindOf(news);
  const clauses: Record<NotifyEvent, string> = {
    not_served: `${who} ${is} NOT SERVED`,
    no_leader: `NO LEADER heard by ${who}`,
    switch_failed: `${kind} FAILED for ${who}`,
    switch_blocked: cause === "agent_twice" ? twice : cannot,
    proposal: `${outdated ? "approval was needed" : "APPROVAL NEEDED"} for ${kind} of ${who}${way}`,
    data_set_aside: `${who} had transactions that the primary lacks`,
    gate_gap: `clients of ${who} were shut out for a time`,
    on_hold: `${who} ${is} on hold`,
    not_ready: `${who} ${is} not ready to fail over`,
    witness_lost: `witness lost: ${who}`,
    credentials: `credentials need attention: ${who}`,
    switch_done: move?.drill
      ? `drill moved ${who}${way}`
      : `${who} ${move === null ? "moved" : DONE[move.kind]}${way}`,
    switch_begun: `${kind} of ${who}${way} started`,
    resumed: `${who} ${is} no longer on hold`,
    ready: `${who} ${is} ready for a failover again`,
    witness_back: `witness back: ${who}`,
    served: `${who} ${is} served again`,
    leader_back: `leader heard again by ${who}`,
  };
  return `${outdated ? "earlier, " : ""}${clauses[event]}`;
}

function kindOf(news: News): string {
  const { switch: move } = news;
  if (move?.drill) return "drill";
  return move === null || move.kind === "initial" || stays(news) ? "switch" : move.kind;
}

function wayOf(news: News): string {
  const { event, switch: move } = news;
  if (move === null) return "";
  if (event === "switch_done" && stays(news)) return ` at ${move.to}`;
  return `${move.from === null || move.from === move.to ? "" : ` from ${move.from}`} to ${move.to}`;
}
