/**
 * Drains a site, or moves its groups back, by ordinary switchovers in sequence.
 *
 * The cluster remembers that the site is under maintenance and which groups were there. After an interruption the
 * command can therefore be run again, even from another machine, and continues with the remaining groups.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { AdminClient } from "../../client/admin-client.js";
import { AdminError } from "../../client/error.js";
import type { GroupReport, StatusReport } from "../../core/model/admin.js";
import { runningPlan } from "../../core/model/group.js";
import { outageMsOf } from "../../core/model/move.js";
import { planName } from "../../core/model/plan-text.js";
import { describeOutage } from "../../core/model/status/move-outage.js";
import { Deadline } from "../../io/net/deadline.js";
import { costLines, costsOfSite } from "../../text/absence.js";
import { type Cli, printable } from "../../text/terminal.js";
import { CliError, EXIT, usageError } from "../exit-codes.js";
import { cannotMoveLine, type DrainedGroup, type DrainResult } from "../render/drain-site.js";
import type { ChangeOptions } from "../request/options.js";

export interface DrainOptions extends ChangeOptions {
  readonly to?: string;
  readonly back: boolean;
  readonly partial: boolean;
  readonly dryRun: boolean;
  readonly reason?: string;
  /** For each move. Unit: ms. */
  readonly waitTimeout: number;
}

/** One switchover, of a single group or of groups that move together. The request names the first group. */
interface Unit {
  readonly reports: readonly GroupReport[];
  readonly to: string | null;
  /** Why it cannot move; null: it can. */
  readonly problem: string | null;
}

const POLL_MS = 500;

/** Throws `CliError` or `AdminError` only before anything is moved. */
export async function drainSite(
  client: AdminClient,
  site: string,
  options: DrainOptions,
  cli: Cli,
): Promise<DrainResult> {
  const { back: isBack, to = null, partial, by, reason = "" } = options;
  const say = (text: string): void => (options.json ? cli.note : cli.out)(printable(text));
  const status = await statusAtRest(client, site, options, cli);
  const units = await planUnits(client, status, site, options);
  const blocked = units
    .filter(({ problem }) => problem !== null)
    .flatMap((unit) => rowsOf(unit, "cannot_move"));
  const movable = units.filter(({ problem }) => problem === null);
  const costs = isBack ? [] : costsOfSite(status, site, destinationsOf(movable));
  for (const line of costLines(`While the hosts and witnesses of site ${site} are off:`, costs)) say(line);
  if (options.dryRun || (blocked.length > 0 && !partial)) {
    const isUnderMaintenance = status.maintenance?.some((one) => one.site === site) === true;
    const groups = [...blocked, ...movable.flatMap((unit) => rowsOf(unit, "planned"))];
    return {
      site,
      isBack,
      to,
      hasBegun: false,
      isComplete: blocked.length === 0,
      isUnderMaintenance,
      groups,
      costs,
    };
  }
  for (const row of blocked) say(cannotMoveLine(row));
  if (!isBack) await client.setMaintenance({ site, active: true, by, reason });
  const groups = [...blocked];
  let hasStopped = false;
  for (const [at, unit] of movable.entries()) {
    hasStopped ||= cli.interrupted.aborted;
    if (hasStopped) {
      groups.push(...rowsOf(unit, "planned"));
      continue;
    }
    const rows = await move(
      client,
      unit,
      `${isBack ? "back from" : "for"} the maintenance of ${site}`,
      options,
      cli,
    );
    for (const { group, problem, outage } of rows) {
      const words =
        problem ?? `moved to ${unit.to}${outage === undefined ? "" : `, ${describeOutage(outage)}`}`;
      say(`${at + 1}/${movable.length} ${group}: ${words}`);
    }
    groups.push(...rows);
    // The cause of one failed move could give every other group an outage too.
    hasStopped = rows.some(({ outcome }) => outcome === "unknown" || (outcome === "failed" && !partial));
  }
  // The report is printed even if no leader answers any more.
  const noted = (error: unknown): null => {
    if (!(error instanceof AdminError)) throw error;
    cli.note(printable(error.message));
    return null;
  };
  if (!isBack) groups.push(...((await latecomers(client, site, groups).catch(noted)) ?? []));
  const areMoved = groups.every(({ outcome }) => outcome === "moved");
  const isOver =
    isBack &&
    areMoved &&
    (await client.setMaintenance({ site, active: false, by, reason }).catch(noted)) !== null;
  const isComplete = isBack ? isOver : areMoved;
  return { site, isBack, to, hasBegun: true, isComplete, isUnderMaintenance: !isOver, groups, costs };
}

function destinationsOf(units: readonly Unit[]): Map<string, string> {
  return new Map(
    units.flatMap(({ reports, to }) => reports.map(({ group }) => [group.id, to ?? ""] as const)),
  );
}

/** Waits for switches from or to the site, such as one that an interrupted run has begun. */
async function statusAtRest(
  client: AdminClient,
  site: string,
  options: DrainOptions,
  cli: Cli,
): Promise<StatusReport> {
  for (const deadline = Deadline.in(options.waitTimeout); ; await sleep(POLL_MS)) {
    const status = await client.status({ linearizable: true });
    const plan = status.groups
      .map(({ group }) => runningPlan(group))
      .find((one) => one?.from === site || one?.to === site);
    if (plan == null || options.dryRun || deadline.leftMs === 0 || cli.interrupted.aborted) return status;
    cli.progress(`waiting for the ${planName(plan.kind)} of ${plan.group} to ${plan.to}`);
  }
}

function isAt({ group }: GroupReport, site: string): boolean {
  return (group.ticket.site ?? group.observed?.site) === site || runningPlan(group)?.to === site;
}

/** The switchovers that are needed, in the order of the configuration. */
async function planUnits(
  client: AdminClient,
  status: StatusReport,
  site: string,
  options: DrainOptions,
): Promise<Unit[]> {
  const { groups, maintenance = [] } = status;
  const sites = [...new Set(groups.flatMap((report) => report.sites.map((one): string => one.site)))];
  const unknown = [site, options.to].find((name) => name !== undefined && !sites.includes(name));
  if (unknown !== undefined)
    throw new CliError(
      EXIT.refused,
      "unknown_site",
      `no group has a site ${unknown}; there are: ${sites.join(", ")}`,
    );
  if (options.to === site) throw usageError(`--to names the site that is to be emptied: give another one`);
  const former = maintenance.find((one) => one.site === site)?.groups;
  if (options.back && former === undefined)
    throw new CliError(
      EXIT.refused,
      "no_maintenance",
      `site ${site} is not under maintenance, so no groups are known to move back`,
    );
  const left = new Map(
    groups
      .filter((report) =>
        options.back ? former?.includes(report.group.id) && !isSettledAt(report, site) : isAt(report, site),
      )
      .map((report) => [report.group.id, report]),
  );
  const units: Unit[] = [];
  for (const [id, first] of left) {
    const reports = (first.together ?? [id]).flatMap((member) => left.get(member) ?? []);
    for (const { group } of reports) left.delete(group.id);
    const open = first.sites
      .map((one): string => one.site)
      .filter((name) => name !== site && !maintenance.some((one) => one.site === name));
    units.push(
      await chooseTarget(
        client,
        reports,
        options.back ? [site] : options.to === undefined ? open : [options.to],
      ),
    );
  }
  return units;
}

function isSettledAt({ group: { ticket, plan } }: GroupReport, site: string): boolean {
  return ticket.site === site && plan?.status === "done";
}

/** The first of `targets` that could take the groups now, or else one that will be able to after a wait. */
async function chooseTarget(
  client: AdminClient,
  reports: readonly GroupReport[],
  targets: readonly string[],
): Promise<Unit> {
  const held = reports.find(({ group }) => group.mode === "hold")?.group;
  if (held !== undefined) return { reports, to: null, problem: `${held.id} is on hold (${held.holdReason})` };
  const problems: string[] = [];
  let later: string | null = null;
  for (const to of targets) {
    const { refusal } = await client.plan({ group: reports[0]?.group.id ?? "", to });
    if (refusal === null) return { reports, to, problem: null };
    const isUp = reports.every(({ sites }) =>
      sites.some(({ site, verdict }) => site === to && verdict === "up"),
    );
    if (isUp && refusal.code === "not_eligible" && refusal.remedy === "wait") later ??= to;
    problems.push(refusal.message);
  }
  return {
    reports,
    to: later,
    problem: later === null ? problems.join("; ") || "it has no other site to go to" : null,
  };
}

function rowsOf(
  { reports, to, problem }: Unit,
  outcome: DrainedGroup["outcome"],
  why = problem,
): DrainedGroup[] {
  return reports.map(({ group }) => ({
    group: group.id,
    from: group.ticket.site,
    to,
    outcome,
    problem: why,
    tookMs: null,
    outageMs: null,
  }));
}

async function move(
  client: AdminClient,
  unit: Unit,
  why: string,
  options: DrainOptions,
  cli: Cli,
): Promise<DrainedGroup[]> {
  const [group, to] = [unit.reports[0]?.group.id ?? "", unit.to ?? ""];
  const deadline = Deadline.in(options.waitTimeout);
  let isBegun = false;
  try {
    while (deadline.leftMs > 0 && !cli.interrupted.aborted) {
      const { refusal } = await client.plan({ group, to });
      if (refusal?.remedy !== "wait") break;
      cli.progress(printable(`${group} waits: ${refusal.message}`));
      await sleep(POLL_MS);
    }
    if (cli.interrupted.aborted) return rowsOf(unit, "planned", "it was interrupted");
    const reason = options.reason === undefined ? why : options.reason;
    const accepted = await client.switchover({ group, to, by: options.by, reason });
    isBegun = true;
    cli.progress(`moving ${group} to ${to}`);
    const { reached, message } = await client.waitForSwitch(group, accepted, {
      timeoutMs: options.waitTimeout,
    });
    if (!reached) return rowsOf(unit, "failed", message);
  } catch (error) {
    if (!(error instanceof AdminError)) throw error;
    return rowsOf(unit, isBegun || error.kind === "unknown" ? "unknown" : "failed", error.message);
  }
  return Promise.all(
    rowsOf(unit, "moved").map((row, at) => measured(client, row, unit.reports[at]?.group.lastEpoch ?? 0)),
  );
}

/** Adds the times of the move. A partner's plan, or the answering witness, may only have them a moment later. */
async function measured(client: AdminClient, row: DrainedGroup, epochBefore: number): Promise<DrainedGroup> {
  for (const deadline = Deadline.in(10 * POLL_MS); deadline.leftMs > 0; await sleep(POLL_MS / 5)) {
    const { moves = [], kept = true } = (await client.moves({ group: row.group }).catch(() => null)) ?? {};
    const last = moves.findLast(({ epoch, to }) => epoch > epochBefore && to === row.to);
    if (last !== undefined) {
      const { startedAtMs, endedAtMs, outage } = last;
      return {
        ...row,
        tookMs: endedAtMs - startedAtMs,
        outageMs: outageMsOf(last),
        ...(outage && { outage }),
      };
    }
    if (!kept) break;
  }
  return row;
}

/** Groups that arrived at the site, or returned to it, while it was being drained. */
async function latecomers(
  client: AdminClient,
  site: string,
  known: readonly DrainedGroup[],
): Promise<DrainedGroup[]> {
  if (known.some(({ outcome }) => outcome !== "moved")) return [];
  const { groups } = await client.status({ linearizable: true, filter: { site } });
  const reports = groups.filter((report) => isAt(report, site) && runningPlan(report.group)?.from !== site);
  return rowsOf({ reports, to: null, problem: `it came to ${site} meanwhile` }, "failed");
}
