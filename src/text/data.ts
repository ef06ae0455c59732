/** A group's databases as text, for `status` and the dashboard. Pure. */
import type { DataReport, GroupReport } from "../core/model/admin.js";
import { type DataFacts, type DataLoss, mayHaveLost, type SiteData } from "../core/model/database/data.js";
import {
  describeChoices,
  describeDiverged,
  describeLoss,
  formatBytes,
  formatTransactions,
} from "../core/model/database/text.js";
import { isUnbuilt } from "../core/model/database/unbuilt-standby.js";
import type { TargetVerdict } from "../core/model/observation.js";
import { fitnessAt } from "../core/model/status/diagnose.js";
import type { Paint } from "./terminal.js";
import { listed, span } from "./words.js";

export interface DataPoint {
  readonly site?: string;
  readonly tone: "fine" | "care" | "unknown";
  readonly text: string;
  readonly notes: readonly string[];
  /** It would follow from a standby that cannot reach its primary. */
  readonly isOfLink?: boolean;
  readonly hasFailedRejoin?: boolean;
  readonly hasDiskFault?: boolean;
}

/** Describes the loss guarantee, each site, and the last switch's loss, unless that switch's epoch is `shownEpoch`. */
export function dataPoints(report: GroupReport, shownEpoch?: number): DataPoint[] {
  const { data } = report;
  if (data === undefined) return [];
  const { lastSwitch: last, source } = data;
  const isNews = last !== undefined && last.epoch !== shownEpoch && briefLoss(last) !== null;
  const losses = isNews ? [`after the last switch, ${describeLoss(last)}`] : [];
  const sites = data.sites.toSorted((a, b) => Number(b.site === source) - Number(a.site === source));
  return [
    { ...promiseOf(report, data), notes: [] },
    ...sites.map((one) => ({ site: one.site, ...sitePoint(report, data, one) })),
    ...losses.map((text): DataPoint => ({ tone: "unknown", text, notes: [] })),
  ];
}

/** A switch's data loss in a few words, for a headline; null: nothing suggests a loss. */
export function briefLoss(loss: DataLoss | undefined): string | null {
  if (loss?.setAside?.transactions === 0) return null;
  if (loss?.setAside !== undefined) return `${formatTransactions(loss.setAside)} left behind`;
  return mayHaveLost(loss) ? "data may be lost" : null;
}

export function dataLines(report: GroupReport, paint: Paint, shownEpoch?: number): string[] {
  return dataPoints(report, shownEpoch).flatMap(({ tone, text, notes }, at) =>
    [`${at === 0 ? "data" : "    "}  ${text}`, ...notes.map((note) => `         ${note}`)].map((line) =>
      tone === "fine" ? line : paint.yellow(line),
    ),
  );
}

/** The points that need attention, apart from a rejoin that waits, and the silence of a site that is down. */
export function dataProblems(report: GroupReport): DataPoint[] {
  const [promise, ...points] = dataPoints(report);
  const isObserved = report.group.observed !== undefined;
  const isWaiting = (site?: string): boolean =>
    report.data?.sites.some((one) => one.site === site && one.facts?.diverged?.isWaiting) === true;
  return [
    ...(promise?.tone === "care" ? [promise] : []),
    ...points.filter(({ site, tone, notes }) => {
      if (tone === "unknown") return !isObserved && !isDown(report, site);
      return !isWaiting(site) && (tone === "care" || notes.length > 0);
    }),
  ];
}

/** The facts about a site's database; null if its last report is too old to describe the present. */
export function currentFacts({ staleAfterMs }: DataReport, { facts, ageMs }: SiteData): DataFacts | null {
  return ageMs !== null && ageMs <= staleAfterMs ? facts : null;
}

/** The report without the verdicts that `dataPoints` shows in a clearer form. */
export function withoutDataVerdicts(report: GroupReport): GroupReport {
  const { data } = report;
  if (data === undefined || data.source === null) return report;
  // A verdict on a silent database repeats its last report, which may say that it is writable.
  const judged = data.sites.filter(
    (one) => currentFacts(data, one) !== null || isReplaced(data, one) || isDown(report, one.site),
  );
  // A verdict on which witnesses disagree adds information, so it is kept.
  const isRepeat = (one: TargetVerdict): boolean =>
    judged.some(({ site }) => fitnessAt(report, site) === one) &&
    one.verdict !== "unknown" &&
    (one.up.length === 0 || one.down.length === 0);
  return {
    ...report,
    sites: report.sites.map((site) => ({ ...site, targets: site.targets.filter((one) => !isRepeat(one)) })),
  };
}

export function formatAllowedLoss(lossBytes: number | null): string {
  return lossBytes === null
    ? "a failover loses no acknowledged write"
    : `a failover may lose up to ${formatBytes(lossBytes)}, plus the last seconds of writes`;
}

function promiseOf(
  { group, ownProbes }: GroupReport,
  { lossBytes, isStrict, source, sites }: DataReport,
): Omit<DataPoint, "notes"> {
  if (lossBytes !== null) return { tone: "fine", text: `asynchronous: ${formatAllowedLoss(lossBytes)}` };
  const synced = sites.flatMap(({ site, isSynced }) => (isSynced ? [site] : []));
  if (source === null) return { tone: "unknown", text: "synchronous once there is a primary" };
  // A majority that this witness has not heard may have let the primary write alone.
  if (ownProbes !== undefined || group.ticket.unconfirmed === true)
    return {
      tone: "unknown",
      text: "`loss: none`, but it is not known whether a standby still has every write",
    };
  if (sites.some(({ site, facts }) => site === source && facts?.awaitsStandby))
    return { tone: "care", text: "COMMITS WAIT until there is a standby, because of `data.strict`" };
  return synced.length > 0
    ? {
        tone: "fine",
        text: `${isStrict ? "strictly " : ""}synchronous: every acknowledged write is also at ${listed(synced)}`,
      }
    : {
        tone: "care",
        text: `NOT SYNCHRONOUS now: only ${source} has the newest writes, so no other site may take over`,
        isOfLink: true,
      };
}

function sitePoint(report: GroupReport, data: DataReport, one: SiteData): DataPoint {
  const { site, facts, ageMs, unfit, rejoinFailure } = one;
  if (facts === null) return { tone: "unknown", text: `${site}: no report on its database`, notes: [] };
  if (currentFacts(data, one) === null) {
    const last = isReplaced(data, one) ? "it is no longer the primary" : `its last role was ${facts.role}`;
    return {
      tone: "unknown",
      text: `${site}: no report for ${span(ageMs ?? 0)}; ${last}`,
      notes: [],
      isOfLink: true,
    };
  }
  const { role, problem, progress, diverged } = facts;
  if (diverged?.isWaiting === true)
    return {
      tone: "care",
      text: `${site}: not following; only this site has ${describeDiverged(diverged)}`,
      notes: [`waits for you: ${describeChoices(report.group.id, site)}`],
    };
  const notes = [
    ...(rejoinFailure === undefined ? [] : [`the last attempt to rejoin failed: ${rejoinFailure}`]),
    ...(diverged === undefined || diverged.transactions === 0
      ? []
      : [`set aside by its last rejoin: ${describeDiverged(diverged)}`]),
  ];
  const point = (isFine: boolean, text: string): DataPoint => ({
    tone: isFine ? "fine" : "care",
    text: `${site}: ${text}`,
    notes,
    ...(rejoinFailure !== undefined && { hasFailedRejoin: true }),
    ...(facts.disk?.hasFailed && { hasDiskFault: true }),
    ...(role === "standby" && problem === undefined && facts.following === undefined && { isOfLink: true }),
  });
  if (progress !== undefined) return point(false, `rejoining, ${progress}`);
  if (role === "primary" && problem !== undefined) return point(false, `primary, but ${problem}`);
  if (isUnbuilt(report, site)) return point(true, "empty until the group is enabled");
  if (role === "primary")
    return point(site === (data.source ?? report.group.observed?.site), formatPrimary(facts));
  if (role !== "standby")
    return point(
      false,
      `${role === "unknown" ? "does not answer" : role}${problem === undefined ? "" : ` (${problem})`}`,
    );
  const text = formatStandby(data, one, facts);
  if (data.source === null) return point(true, text);
  if (site === data.source) return point(false, unfit ?? "read-only, and has the newest data");
  const isDetached = facts.following === undefined && isPrimaryRunning(data);
  // Without a leader the verdict is old, and nothing takes over.
  if (report.ownProbes !== undefined) return point(unfit === null && !isDetached, text);
  const { verdict, answer } = fitnessAt(report, site) ?? {};
  if (verdict === "up") return point(!isDetached, `${text}, ${isDetached ? "still counted as fit" : "fit"}`);
  return point(false, `${text}, NOT FIT: ${unfit ?? answer ?? "no majority has judged it yet"}`);
}

function isDown({ sites }: GroupReport, site: string | undefined): boolean {
  return sites.some((one) => one.site === site && one.verdict === "down");
}

/** Whether the site's last report is from before another site took over from it. */
function isReplaced({ source }: DataReport, { site, facts }: SiteData): boolean {
  return facts?.role === "primary" && source !== null && site !== source;
}

function formatPrimary({ timeline, holdsCommits, awaitsStandby, retainedBytes = 0 }: DataFacts): string {
  const kept = retainedBytes === 0 ? "" : `, keeps ${formatBytes(retainedBytes)} of log for standbys`;
  return `primary, ${holdsCommits || awaitsStandby ? "commits are held back" : "writable"}, timeline ${timeline}${kept}`;
}

function isPrimaryRunning(data: DataReport): boolean {
  return data.sites.some((one) => one.site === data.source && currentFacts(data, one)?.role === "primary");
}

function formatStandby(
  data: DataReport,
  { behindBytes }: SiteData,
  { following, applyMs, blockingReader }: DataFacts,
): string {
  const isRead = isPrimaryRunning(data);
  const lag =
    behindBytes === null
      ? "lag unknown"
      : `${formatBytes(behindBytes)} behind${isRead ? "" : " the last known position"}`;
  // A lag of 0 would only mean that commits are stuck, or that nobody has written yet.
  if (isRead && following === undefined)
    return `standby, NOT STREAMING, ${behindBytes === 0 ? "gets no new writes" : lag}`;
  return [
    following === undefined ? "standby, not streaming" : `standby of ${following}`,
    ...(data.source === null ? [] : [lag]),
    ...(applyMs === undefined ? [] : [`apply delay ${span(applyMs)}`]),
    ...(blockingReader === undefined ? [] : [`replay waits for ${blockingReader}`]),
  ].join(", ");
}
