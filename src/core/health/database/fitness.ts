/**
 * Whether a site's data allows it to take over, from what one witness has heard (docs/internals/protocol.md, C1 and
 * C5).
 */
import type { SiteId } from "../../base/ids.js";
import {
  type DataClaim,
  type DataFacts,
  hasAllWrites,
  isSourceUnwatched,
  LOG_FILE_BYTES,
} from "../../model/database/data.js";
import { shortfall } from "../../model/database/history.js";
import { describeBehind, describeNoSync, describeWaiting, formatBytes } from "../../model/database/text.js";
import { formatMs } from "../evidence-text.js";
import { confirmedAt, type DataEvidence, type Fitness, heardAt } from "./evidence.js";
import { behindOf } from "./expected.js";

const ROLE_TEXT: Readonly<Record<DataFacts["role"], string>> = {
  primary: "is writable",
  standby: "is a standby",
  stopped: "is not running",
  empty: "is empty",
  unknown: "does not answer",
};

export const UNSYNCED_TEXT = "it is not synced, so it may lack acknowledged writes";

export function fitnessOf(evidence: DataEvidence, site: SiteId): Fitness {
  const { source } = evidence.state;
  if (source === undefined) return asFirstPrimary(evidence, site);
  const heard = evidence.sites.get(site) ?? { opinion: "unknown", text: "no report yet" };
  if (!("claim" in heard)) return heard;
  const { role, following } = heard.claim.facts;
  if (site === source.site) {
    const behind = behindOf(evidence);
    if (behind !== undefined) return down(describeBehind(behind, evidence.group.id, site));
    if (role === "empty") return down("its database is empty");
    if (following !== undefined) return down(`its database is a standby of ${following}`);
    return { opinion: "up", text: "it has the newest data" };
  }
  if (role === "primary" && site === evidence.state.ticket.site)
    return { opinion: "up", text: "it has been promoted" };
  // A lost primary's last report would otherwise look like a second writable database.
  if (role === "primary" && heard.ageMs > evidence.leaseMs) return down("its database has not rejoined yet");
  const why =
    whyNoRoom(evidence, heard.claim) ??
    whyNoStandby(evidence, site, heard.claim) ??
    whyIncomplete(evidence, site);
  if (why !== null) return down(why);
  if (hasAllWrites(evidence.state, site)) return { opinion: "up", text: "it has every acknowledged write" };
  return evidence.reading === undefined
    ? { opinion: "unknown", text: `the last position of the database at ${source.site} is not known` }
    : { opinion: "up", text: "its lag is within `data.loss`" };
}

/** A site may be the first primary only if its database is writable, and no other site's could be. */
function asFirstPrimary({ sites }: DataEvidence, site: SiteId): Fitness {
  const all = [...sites].map(([at, heard]) => {
    if (!("claim" in heard)) return { ...heard, isAsNeeded: false };
    const { role, startsWritable } = heard.claim.facts;
    const isReadOnly = role !== "primary" && role !== "unknown" && startsWritable !== true;
    const text = `the database at ${at} ${ROLE_TEXT[role]}${startsWritable ? ", and would start writable" : ""}`;
    return { opinion: "up", text, isAsNeeded: at === site ? role === "primary" : isReadOnly };
  });
  const text = all.map((one) => one.text).join("; ");
  if (all.some(({ opinion }) => opinion === "unknown")) return { opinion: "unknown", text };
  return { opinion: all.every(({ isAsNeeded }) => isAsNeeded) ? "up" : "down", text };
}

/**
 * The write failure that the source's agent reports now. An old report must not keep a standby from replacing a lost
 * site.
 */
function failureOfSource(evidence: DataEvidence): DataClaim["unwritable"] {
  const { source } = evidence.state;
  const heard = source && heardAt(evidence, source.site);
  return heard !== undefined && heard.ageMs <= evidence.leaseMs ? heard.claim.unwritable : undefined;
}

/**
 * Why the site's disk makes it unfit. A nearly full disk is better than a dead primary, but is no escape from a storage
 * error, because it would soon be full too.
 */
function whyNoRoom(evidence: DataEvidence, { facts: { disk } }: DataClaim): string | null {
  if (disk === undefined) return null;
  return disk.hasFailed || failureOfSource(evidence)?.isStorage === true ? disk.why : null;
}

function whyNoStandby({ group, limits }: DataEvidence, site: SiteId, { facts }: DataClaim): string | null {
  const { role, member, diverged, problem, progress, whyAsynchronous, applyMs = 0 } = facts;
  if (limits.lossBytes === null && whyAsynchronous !== undefined) return describeNoSync(whyAsynchronous);
  if (diverged?.isWaiting === true) return describeWaiting(diverged, group.id, site);
  if (role !== "standby" && progress !== undefined) return "its database is being rebuilt";
  if (role !== "standby")
    return `its database ${ROLE_TEXT[role]}${problem === undefined ? "" : `: ${problem}`}`;
  if (problem !== undefined) return problem;
  if (member === "leaderless") return "its servers have no leader";
  if (member === "spare") return "the agent of its leading server is not reporting";
  if (applyMs <= limits.applyMs) return null;
  const cause =
    facts.blockingReader === undefined ? "" : `, because replay waits for ${facts.blockingReader}: end that`;
  return `it needs longer than \`data.apply\` (${formatMs(limits.applyMs)}) to apply what it has received${cause}`;
}

function whyIncomplete(evidence: DataEvidence, site: SiteId): string | null {
  const { limits, state, reading, unreadMs, slackMs } = evidence;
  if (state.ticket.unconfirmed === true)
    return "after a restore or a takeover, nobody knows which writes it has missed";
  if (isSourceUnwatched(state)) return "nobody knows which writes it has missed while the group was removed";
  const follower = reading?.followers.find((one) => one.site === site);
  if (hasAllWrites(state, site)) return whyShortOfConfirmed(evidence, site);
  if (limits.lossBytes === null) return UNSYNCED_TEXT;
  if (reading === undefined) return null;
  if (follower === undefined) return "it was not streaming when the primary was last read";
  const timeline = heardAt(evidence, site)?.claim.facts.timeline;
  if (timeline !== reading.timeline)
    return `it is on timeline ${timeline}, and the primary on ${reading.timeline}`;
  if (unreadMs > slackMs)
    return failureOfSource(evidence) === undefined
      ? "the primary went on while its agent could not read its position"
      : "the primary does not answer, so the lag is unknown";
  return whyBeyondLoss(evidence, site);
}

export function whyShortOfConfirmed(evidence: DataEvidence, site: SiteId): string | null {
  const isStandby = heardAt(evidence, site)?.claim.facts.role === "standby";
  return isStandby && receivedAt(evidence, site) < (confirmedAt(evidence, site) ?? 0)
    ? "it has less than it confirmed earlier: it was restored, or another server uses its name"
    : null;
}

/**
 * Whether the standby's own report shows all that it has confirmed. A forced move needs this stricter form of
 * `whyShortOfConfirmed`, because the standby's agent compares nothing before it.
 */
export function showsAllConfirmed(evidence: DataEvidence, site: SiteId): boolean {
  const facts = heardAt(evidence, site)?.claim.facts;
  const confirmed = evidence.reading?.followers.find((one) => one.site === site);
  return facts?.role === "standby" && confirmed !== undefined && facts.position >= confirmed.position;
}

/**
 * Whether the standby lacks writes from the source's last reading. A drain proves only that the standby has what the
 * source has now, which may be an older copy.
 */
export function lacksLastReading(evidence: DataEvidence, site: SiteId): boolean {
  const { reading, slackMs } = evidence;
  const { claim, ageMs = 0 } = heardAt(evidence, site) ?? {};
  const own = claim?.facts.history?.branches;
  if (own === undefined || reading === undefined || reading.ageMs - ageMs <= slackMs) return false;
  return shortfall(own, reading.branches ?? []) > 0 && behindBytes(evidence, site) !== 0;
}

/** Why the site's lag exceeds `data.loss`. It lacks at least that much, even if the source is on a new timeline. */
export function whyBeyondLoss(evidence: DataEvidence, site: SiteId): string | null {
  const { lossBytes } = evidence.limits;
  const behind = (evidence.reading?.position ?? 0) - receivedAt(evidence, site);
  if (lossBytes === null || behind <= lossBytes || heardAt(evidence, site) === undefined) return null;
  if (isLagUnknown(evidence, site))
    return "its lag is unknown, because it is not in the primary's last log file";
  return `it is further behind than \`data.loss\` (${formatBytes(lossBytes)}) allows`;
}

/** How far a standby is behind the source's last reading; null: the two cannot be compared. */
export function behindBytes(evidence: DataEvidence, site: SiteId): number | null {
  const { reading } = evidence;
  const facts = heardAt(evidence, site)?.claim.facts;
  if (reading === undefined || facts?.role !== "standby" || facts.timeline !== reading.timeline) return null;
  return isLagUnknown(evidence, site) ? null : Math.max(0, reading.position - receivedAt(evidence, site));
}

/** Only the source can measure a distance between two log files. */
function isLagUnknown(evidence: DataEvidence, site: SiteId): boolean {
  const { position = 0 } = evidence.reading ?? {};
  const facts = heardAt(evidence, site)?.claim.facts;
  if (facts?.history?.isCounted !== true || receivedAt(evidence, site) !== facts.position) return false;
  return facts.position < position - (position % LOG_FILE_BYTES);
}

/**
 * The standby's position. Its own report usually trails what it has confirmed to the source, so the higher of the two
 * counts, unless the report is clearly the later one.
 */
function receivedAt(evidence: DataEvidence, site: SiteId): number {
  const { reading, slackMs } = evidence;
  const heard = heardAt(evidence, site);
  const own = heard?.claim.facts.position ?? 0;
  if (heard?.claim.disputes === true) return own;
  if (reading === undefined || (own > 0 && reading.ageMs - (heard?.ageMs ?? 0) > slackMs)) return own;
  return Math.max(own, reading.followers.find((one) => one.site === site)?.position ?? 0);
}

function down(text: string): Fitness {
  return { opinion: "down", text };
}
