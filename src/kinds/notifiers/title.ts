/** The subject of a message: what happened to whom, most severe first, in names and fixed words only. */
import { shortened } from "../../core/base/shortened.js";
import {
  ALL_EVENTS,
  type Digest,
  isCritical,
  isMisleading,
  type Notice,
  type NotifyEvent,
  RECOVERIES,
  rankOf,
} from "../../core/model/notify.js";
import type { PlanKind } from "../../core/model/state.js";
import { oneLine } from "../../io/log/printable.js";

/** Maximum number of clauses in a title, of subjects in each, and of characters. */
const TITLE = { clauses: 3, subjects: 3, characters: 300 } as const;

const DONE: Readonly<Record<PlanKind, string>> = {
  initial: "started",
  failover: "FAILED OVER",
  failback: "failed back",
  switchover: "switched over",
  rollback: "rolled back",
};

type What = Pick<Notice, "event" | "switch" | "cause" | "observing" | "outdated">;

export function titleOf(cluster: string, { notices, omitted }: Digest): string {
  // Only programs get misleading notices, and their message needs a title even if it has no others.
  const shown = notices.every(isMisleading) ? notices : notices.filter((one) => !isMisleading(one));
  const current = shown.filter((one, at) => !shown.slice(at + 1).some((later) => supersedes(later, one)));
  const unlisted = ALL_EVENTS.flatMap((event) =>
    omitted[event] ? [{ event, switch: null, subject: null }] : [],
  );
  const byClause = new Map<string, { what: What; subjects: Set<string> }>();
  for (const what of [...current, ...unlisted].sort((a, b) => rankOf(a) - rankOf(b))) {
    const key = clauseOf(what, "", "");
    const { subjects } = byClause.get(key) ?? { subjects: new Set<string>() };
    byClause.set(key, { what, subjects: what.subject === null ? subjects : subjects.add(what.subject) });
  }
  const clauses = [...byClause.values()].slice(0, TITLE.clauses).map(({ what, subjects }) => {
    const names = [...subjects];
    // Unlisted moves may be of any kind, so they get a clause of their own.
    if (!omitted[what.event] || what.switch !== null)
      return clauseOf(what, shortened(names, TITLE.subjects), names.length > 1 ? "are" : "is");
    return clauseOf(
      what,
      names.length === 0 ? "others" : `${names.slice(0, TITLE.subjects).join(", ")} and others`,
      "are",
    );
  });
  const isTakeover = current.some(({ event, takeover }) => takeover && event !== "served");
  const more = byClause.size > TITLE.clauses ? "; …" : "";
  return inCluster(cluster, `${isTakeover ? "TAKEOVER: " : ""}${clauses.join("; ")}${more}`);
}

/** The cluster comes last and is labelled, because it often has the name of its first service. */
export function inCluster(cluster: string, news: string): string {
  const suffix = ` (cluster ${cluster})`;
  return oneLine(news, TITLE.characters - suffix.length) + suffix;
}

/** Whether the later notice makes the earlier one old news. A critical one never is. */
function supersedes(later: Notice, earlier: Notice): boolean {
  if (later.subject !== earlier.subject || isCritical(earlier)) return false;
  if (earlier.event === "switch_begun") return later.switch?.epoch === earlier.switch?.epoch;
  return RECOVERIES[later.event] === earlier.event || RECOVERIES[earlier.event] === later.event;
}

function clauseOf(what: What, who: string, is: string): string {
  // A withheld failover is in the past tense anyway.
  if (!what.outdated || what.observing) return presentClauseOf(what, who, is);
  return `earlier, ${presentClauseOf(what, who, is === "are" ? "were" : "was")}`;
}

function presentClauseOf({ event, switch: move, cause, observing }: What, who: string, is: string): string {
  if (cause === "agent_twice") return `an agent of ${who} RUNS TWICE`;
  if (observing && move === null) return `${who} ${is} only observed, and could not have failed over`;
  const way =
    move === null
      ? ""
      : `${move.from === null || move.from === move.to ? "" : ` from ${move.from}`} to ${move.to}`;
  const kind = move?.drill ? "drill" : move === null || move.kind === "initial" ? "switch" : move.kind;
  const clauses: Record<NotifyEvent, string> = {
    not_served: `${who} ${is} NOT SERVED`,
    no_leader: `NO LEADER heard by ${who}`,
    switch_failed: `${kind} FAILED for ${who}`,
    switch_blocked: move === null ? `${who} CANNOT FAIL OVER` : `${who} would have failed over${way}`,
    proposal: `APPROVAL NEEDED for ${kind} of ${who}${way}`,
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
    resumed: `${who} resumed`,
    ready: `${who} ${is} ready again`,
    witness_back: `witness back: ${who}`,
    served: `${who} ${is} served again`,
    leader_back: `leader heard again by ${who}`,
  };
  return clauses[event];
}
