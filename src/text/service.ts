/** Whether a group's clients are served, in words that claim no more than the answering witness knows. Pure. */
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { named, span } from "./words.js";

/** A cluster that has had no leader for less than this is assumed to be electing one. Unit: ms. */
const ELECTION_MS = 10_000;

/** The second is a guess, by a witness that has no leader and no evidence. */
const VERDICTS = ["NOT SERVED", "probably not served"] as const;

/** For commands that know too little to give the steps themselves. */
export const SEE_STATUS = "For what to do without a leader: pointsman status";

export interface Unserved {
  readonly group: string;
  readonly verdict: (typeof VERDICTS)[number];
  readonly evidence: string;
}

/** Whether the replicated state is current. A witness that cannot stand for election remembers a silent leader. */
export function isLed({ raft, leaderContactAgeMs }: StatusReport): boolean {
  return raft.outdated === undefined && raft.leader !== null && (leaderContactAgeMs ?? 0) < ELECTION_MS;
}

/** Whether a missing leader was heard so recently that this may be an ordinary election. */
export function isElection({ leaderContactAgeMs }: StatusReport): boolean {
  return leaderContactAgeMs !== null && leaderContactAgeMs < ELECTION_MS;
}

/** The verdict NOT SERVED with its evidence; null if the witness does not say so. */
export function notServedOf({ group, clients }: GroupReport): Unserved | null {
  return clients?.state === "not_served"
    ? { group: group.id, verdict: "NOT SERVED", evidence: clients.message }
    : null;
}

/** The group's outage, or else a leaderless witness's reason to suspect one; null: it has neither. */
export function unservedOf(report: GroupReport, status: StatusReport): Unserved | null {
  const { group, clients, ownProbes } = report;
  if (status.raft.outdated !== undefined) return null;
  const outage = notServedOf(report);
  if (outage !== null || isServed(report) || isLed(status) || isElection(status)) return outage;
  const suspected = (evidence: string): Unserved => ({ group: group.id, verdict: VERDICTS[1], evidence });
  if (clients?.isInterrupted) return suspected(clients.message);
  const probe = ownProbes?.find(({ site }) => site === (group.ticket.site ?? group.observed?.site));
  // A witness that reaches no site at all is more likely cut off itself.
  const reachesAny = status.groups.some((one) => one.ownProbes?.some(({ opinion }) => opinion === "up"));
  return probe?.opinion === "down" && reachesAny
    ? suspected(`${status.witness} sees its last primary, ${probe.site}, down (${probe.text})`)
    : null;
}

/** One headline, such as "shop and mail are NOT SERVED", with its evidence for each degree of certainty. */
export function unservedHeadlines(
  all: readonly Unserved[],
): { readonly headline: string; readonly evidence: string }[] {
  return VERDICTS.flatMap((verdict) => {
    const alike = all.filter((one) => one.verdict === verdict);
    const [first, second] = alike;
    if (first === undefined) return [];
    const headline = `${named(alike.map(({ group }) => group))} ${second ? "are" : "is"} ${verdict}`;
    return { headline, evidence: second ? `for ${first.group}, ${first.evidence}` : first.evidence };
  });
}

/** The lines with which a command's output begins if groups are not served. */
export function unservedLines(status: StatusReport): string[] {
  const all = status.groups.flatMap((report) => unservedOf(report, status) ?? []);
  return unservedHeadlines(all).map(({ headline, evidence }) => `${headline}: ${evidence}`);
}

export function isServed({ clients }: GroupReport): boolean {
  return clients?.state === "served";
}

/** Whether clients have no service right now, even if that is expected or too brief for an alarm. */
export function isWithoutService({ clients }: GroupReport): boolean {
  return clients?.state === "not_served" || clients?.isInterrupted === true;
}

/** Such as "served (http https://www.example.com/)"; null if the report says nothing about clients. */
export function formatClients({ clients }: GroupReport): string | null {
  if (clients === undefined) return null;
  const { state, forMs, check, message, isInterrupted, expected } = clients;
  if (state === "served") return `served (${check})`;
  if (isInterrupted) return expected === undefined ? `interrupted (${check})` : `interrupted: ${message}`;
  if (state !== "not_served") return `${state}: ${message}`;
  return `NOT SERVED${forMs === null ? "" : ` for at least ${span(forMs)}`} (${check})`;
}
