/**
 * What each group gives up while a site is switched off, or once a witness is removed. Pure.
 *
 * It needs only the status. Unlike readiness, it describes the layout that remains: a standby counts unless it is down
 * or under maintenance.
 */
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import type { Member } from "../core/model/members.js";

/** docs/reference/readiness.md explains the codes. */
export interface Cost {
  readonly group: string;
  readonly code:
    | "no_service"
    | "no_failover"
    | "commits_wait"
    | "one_copy"
    | "no_failsafe"
    | "no_majority"
    | "no_spare";
  /** One sentence without a full stop. */
  readonly message: string;
}

type GroupCost = Omit<Cost, "group">;

/** The voters during the absence. */
interface Voters {
  readonly running: readonly Member[];
  /** The size of a majority. */
  readonly needed: number;
}

/** `moves`: by group, the site to which it goes first. */
export function costsOfSite(status: StatusReport, site: string, moves: ReadonlyMap<string, string>): Cost[] {
  const all = votersOf(status);
  const voters = votersLeft(status, all, (one) => one.site === site);
  const hasVoter = all.some((one) => one.site === site);
  return ofEachGroup(status, (report) => {
    const primary = moves.get(report.group.id) ?? report.group.ticket.site;
    if (primary === site)
      return [{ code: "no_service", message: `it stays at ${site}, and goes down with it` }];
    const standbys = standbysOf(status, report, primary).filter((one) => one !== site);
    if (!report.sites.some((one) => one.site === site))
      return hasVoter ? witnessCosts(voters, primary, standbys.length > 0, stopsWithoutLeader(report)) : [];
    const hasMajority = voters.running.length >= voters.needed;
    const needsPromises = (report.failsafe?.promises.length ?? 0) > 0;
    // Only a leader can drop the site's agents from those that must promise.
    const losesFailsafe = needsPromises && (standbys.length === 0 || !hasMajority);
    const costs: GroupCost[] = [];
    if (standbys.length === 0) costs.push({ code: "no_failover", message: "no failover is possible" });
    if (report.data?.lossBytes === null) costs.push(...dataCosts(report, standbys.length > 0, hasMajority));
    if (losesFailsafe) costs.push({ code: "no_failsafe", message: "there is no failsafe" });
    return [
      ...costs,
      ...witnessCosts(voters, primary, standbys.length > 0, losesFailsafe || stopsWithoutLeader(report)),
    ];
  });
}

/** None for a learner. A name that is being replaced stands for the new member, which is one. */
export function costsOfRemoval(status: StatusReport, witness: string): Cost[] {
  const removed = status.members.findLast(({ member }) => member.witness === witness)?.member;
  if (removed?.role !== "voter") return [];
  const left = votersOf(status).filter((one) => one !== removed);
  const voters = votersLeft(status, left, () => false);
  return ofEachGroup(status, (report) => {
    const primary = report.group.ticket.site;
    const hasStandby = standbysOf(status, report, primary).length > 0;
    return witnessCosts(voters, primary, hasStandby, stopsWithoutLeader(report));
  });
}

/** Whether the group's primary would stop serving if the leader were lost now. */
export function stopsWithoutLeader(report: GroupReport): boolean {
  const hasFailsafe = report.failsafe?.state === "available" || report.failsafe?.state === "in_use";
  return report.fence === "agent" && hasPrimary(report) && !hasFailsafe;
}

/** The heading, and a line for each set of groups with the same costs. Nothing if there are no costs. */
export function costLines(heading: string, costs: readonly Cost[]): string[] {
  const texts = new Map<string, string[]>();
  for (const { group, message } of costs) texts.set(group, [...(texts.get(group) ?? []), message]);
  const groups = new Map<string, string[]>();
  for (const [group, messages] of texts) {
    const text = messages.join("; ");
    groups.set(text, [...(groups.get(text) ?? []), group]);
  }
  return costs.length === 0
    ? []
    : [heading, ...[...groups].map(([text, all]) => `  ${all.join(", ")}: ${text}`)];
}

function dataCosts({ data }: GroupReport, hasStandby: boolean, hasMajority: boolean): GroupCost[] {
  if (!hasStandby && data?.isStrict === true)
    return [{ code: "commits_wait", message: "writes are blocked, because of `data.strict`" }];
  if (!hasMajority)
    return [
      { code: "commits_wait", message: "writes may be blocked, because only a leader can drop a standby" },
    ];
  return hasStandby
    ? []
    : [{ code: "one_copy", message: "writes reach one site only, despite `loss: none`" }];
}

/** `stops`: the primary serves only while there is a leader. */
function witnessCosts(
  { running, needed }: Voters,
  primary: string | null,
  hasStandby: boolean,
  stops: boolean,
): GroupCost[] {
  const stopped = [...(stops ? ["the primary"] : []), ...(hasStandby ? ["all failovers"] : [])].join(" and ");
  if (running.length < needed) {
    const message = `the witnesses have no majority${stopped === "" ? "" : `, which stops ${stopped}`}`;
    return [{ code: "no_majority", message }];
  }
  const costs: GroupCost[] = [];
  if (hasStandby && running.filter(({ site }) => site === null || site !== primary).length < needed)
    costs.push({ code: "no_failover", message: `no failover is possible if all of site ${primary} fails` });
  if (running.length === needed && stopped !== "")
    costs.push({ code: "no_spare", message: `one more lost witness stops ${stopped}` });
  return costs;
}

function ofEachGroup(status: StatusReport, costsOf: (report: GroupReport) => readonly GroupCost[]): Cost[] {
  return status.groups
    .filter(hasPrimary)
    .flatMap((report) => costsOf(report).map((cost) => ({ group: report.group.id, ...cost })));
}

/** A group that only observes has none, and so has nothing to lose. */
function hasPrimary({ group }: GroupReport): boolean {
  return group.ticket.site !== null;
}

function standbysOf(
  { maintenance = [] }: StatusReport,
  report: GroupReport,
  primary: string | null,
): string[] {
  return report.sites
    .filter(({ site, verdict }) => site !== primary && verdict !== "down")
    .map(({ site }): string => site)
    .filter((site) => !maintenance.some((one) => one.site === site));
}

function votersOf({ members }: StatusReport): Member[] {
  return members.map(({ member }) => member).filter(({ role }) => role === "voter");
}

function votersLeft(
  status: StatusReport,
  voters: readonly Member[],
  isOff: (one: Member) => boolean,
): Voters {
  const isHeard = (one: Member): boolean =>
    status.witnesses.some(({ witness, stale }) => witness === one.witness && !stale);
  return {
    running: voters.filter((one) => isHeard(one) && !isOff(one)),
    needed: Math.floor(voters.length / 2) + 1,
  };
}
