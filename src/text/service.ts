/** Whether a group's clients are served, in words that claim no more than the answering witness knows. Pure. */
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import { withoutOdds } from "../core/model/legacy-text.js";
import { named, span } from "./words.js";

/** A cluster that has had no leader for less than this is assumed to be electing one. Unit: ms. */
const ELECTION_MS = 10_000;

/** Ordered from most to least certain. Only a `client` check says NOT SERVED. */
const VERDICTS = ["NOT SERVED", "probably not served", "possibly not served"] as const;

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

/** The verdict NOT SERVED with its evidence if the group's `client` check fails; else null. */
export function failedClientCheck({ group, clients }: GroupReport): Unserved | null {
  return clients?.state === "not_served"
    ? { group: group.id, verdict: "NOT SERVED", evidence: clients.message }
    : null;
}

/** Current evidence that the group is not served, or null. With a leader, site verdicts report any other evidence. */
export function unservedOf(report: GroupReport, status: StatusReport): Unserved | null {
  const { group, clients, ownProbes, failsafe } = report;
  if (status.raft.outdated !== undefined) return null;
  const failed = failedClientCheck(report);
  if (failed !== null || clients?.state === "served" || isLed(status) || isElection(status)) return failed;
  const unserved = (verdict: Unserved["verdict"], evidence: string): Unserved => ({
    group: group.id,
    verdict,
    evidence,
  });
  const probe = ownProbes?.find(({ site }) => site === (group.ticket.site ?? group.observed?.site));
  if (probe?.opinion === "down")
    return unserved(
      "probably not served",
      `${status.witness} sees its last primary, ${probe.site}, down (${withoutOdds(probe.text)})`,
    );
  if (group.ticket.status === "revoked")
    return unserved("possibly not served", "the leader was lost while no site was primary");
  if (group.observed !== undefined) return null;
  if (failsafe === undefined || failsafe.state === "in_use" || failsafe.state === "available") return null;
  return unserved(
    "possibly not served",
    "its agents need a leader to let traffic in, because the failsafe is not in use",
  );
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

/**
 * Why the agents let no client in, or null. The `client` check can pass regardless: it is slow to raise an alarm, and
 * fenced ports admit the witnesses.
 */
function whyGatesAreShut({ group: { ticket } }: GroupReport): string | null {
  if (ticket.lease === undefined) return null;
  if (ticket.status === "revoked") return "no site is primary";
  return ticket.unconfirmed === true ? "the agents get no lease until the primary is confirmed" : null;
}

export function areClientsServed(report: GroupReport): boolean {
  return report.clients?.state === "served" && whyGatesAreShut(report) === null;
}

/** The `client` check's result, such as "served (http https://www.example.com/)"; null without such a check. */
export function formatClients(report: GroupReport): string | null {
  if (report.clients === undefined) return null;
  const { state, forMs, check, message } = report.clients;
  if (areClientsServed(report)) return `served (${check})`;
  if (state === "served") return `probably not served: ${whyGatesAreShut(report)}`;
  if (state !== "not_served") return `${state}: ${message}`;
  return `NOT SERVED${forMs === null ? "" : ` for at least ${span(forMs)}`} (${check})`;
}
