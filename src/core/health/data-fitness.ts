/**
 * Whether a site's data allows it to take over, from what one witness has heard (docs/internals/protocol.md, C1 and
 * C5).
 */
import type { SiteId } from "../base/ids.js";
import type { GroupConfig } from "../model/config.js";
import {
  type DataClaim,
  type DataConfig,
  type DataFacts,
  hasAllWrites,
  type SourceReading,
} from "../model/data.js";
import { describeNoSync, describeWaiting, formatBytes } from "../model/data-text.js";
import type { Opinion } from "../model/observation.js";
import type { GroupState } from "../model/state.js";
import { formatMs } from "./evidence-text.js";

export interface HeardData {
  readonly claim: DataClaim;
  readonly ageMs: number;
}

export interface DataEvidence {
  readonly group: GroupConfig;
  readonly limits: DataConfig;
  readonly state: GroupState;
  /** By site: the latest report on its database, or why there is none. */
  readonly sites: ReadonlyMap<SiteId, HeardData | Fitness>;
  readonly reading: SourceReading | undefined;
  /** For how long after that reading the source seemed to be working. */
  readonly unreadMs: number;
  /** Two renewals: by how much a reading may trail the database. */
  readonly slackMs: number;
}

export interface Fitness {
  readonly opinion: Opinion;
  readonly text: string;
}

const ROLE_TEXT: Readonly<Record<DataFacts["role"], string>> = {
  primary: "is writable",
  standby: "is a standby",
  stopped: "is not running",
  empty: "is empty",
  unknown: "does not answer",
};

export const UNSYNCED_TEXT = "it is not synced, so it may lack acknowledged writes";

export function heardAt({ sites }: Pick<DataEvidence, "sites">, site: SiteId): HeardData | undefined {
  const heard = sites.get(site);
  return heard !== undefined && "claim" in heard ? heard : undefined;
}

export function fitnessOf(evidence: DataEvidence, site: SiteId): Fitness {
  const { source } = evidence.state;
  if (source === undefined) return asFirstPrimary(evidence, site);
  const heard = evidence.sites.get(site) ?? { opinion: "unknown", text: "no report yet" };
  if (!("claim" in heard)) return heard;
  const { role, following } = heard.claim.facts;
  if (site === source.site) {
    if (role === "empty") return down("its database is empty");
    if (following !== undefined) return down(`its database is a standby of ${following}`);
    return { opinion: "up", text: "it has the newest data" };
  }
  if (role === "primary" && site === evidence.state.ticket.site)
    return { opinion: "up", text: "it has been promoted" };
  const why = whyNoStandby(evidence, site, heard.claim) ?? whyIncomplete(evidence, site);
  if (why !== null) return down(why);
  if (hasAllWrites(evidence.state, site)) return { opinion: "up", text: "it has every acknowledged write" };
  return evidence.reading === undefined
    ? { opinion: "unknown", text: `the last position of the database at ${source.site} is not known` }
    : { opinion: "up", text: "its lag is within `data.loss`" };
}

/** Only the one site whose database is writable may be first, and only if no other could be. */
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
  return applyMs > limits.applyMs
    ? `it needs longer than \`data.apply\` (${formatMs(limits.applyMs)}) to apply what it has received`
    : null;
}

function whyIncomplete(evidence: DataEvidence, site: SiteId): string | null {
  const { limits, state, reading, unreadMs, slackMs } = evidence;
  if (state.ticket.unconfirmed === true)
    return "after a restore or a takeover, nobody knows which writes it has missed";
  const follower = reading?.followers.find((one) => one.site === site);
  if (hasAllWrites(state, site))
    return receivedAt(evidence, site) < (follower?.position ?? 0)
      ? "it has less than it confirmed earlier"
      : null;
  if (limits.lossBytes === null) return UNSYNCED_TEXT;
  if (reading === undefined) return null;
  if (follower === undefined) return "it was not streaming when the primary was last read";
  const timeline = heardAt(evidence, site)?.claim.facts.timeline;
  if (timeline !== reading.timeline)
    return `it is on timeline ${timeline}, and the primary on ${reading.timeline}`;
  if (unreadMs > slackMs) return "the primary went on while its agent could not read its position";
  return whyBeyondLoss(evidence, site);
}

/** It lacks at least this much, even if the source has since begun another timeline. */
export function whyBeyondLoss(evidence: DataEvidence, site: SiteId): string | null {
  const { lossBytes } = evidence.limits;
  const behind = (evidence.reading?.position ?? 0) - receivedAt(evidence, site);
  if (lossBytes === null || behind <= lossBytes || heardAt(evidence, site) === undefined) return null;
  return `it is further behind than \`data.loss\` (${formatBytes(lossBytes)}) allows`;
}

/** How far a standby is behind the source's last reading; null: the two cannot be compared. */
export function behindBytes(evidence: DataEvidence, site: SiteId): number | null {
  const { reading } = evidence;
  const facts = heardAt(evidence, site)?.claim.facts;
  if (reading === undefined || facts?.role !== "standby" || facts.timeline !== reading.timeline) return null;
  return Math.max(0, reading.position - receivedAt(evidence, site));
}

/** The standby's own report trails what it has confirmed to the source, unless it is clearly the later of the two. */
function receivedAt(evidence: DataEvidence, site: SiteId): number {
  const { reading, slackMs } = evidence;
  const heard = heardAt(evidence, site);
  const own = heard?.claim.facts.position ?? 0;
  if (reading === undefined || (own > 0 && reading.ageMs - (heard?.ageMs ?? 0) > slackMs)) return own;
  return Math.max(own, reading.followers.find((one) => one.site === site)?.position ?? 0);
}

function down(text: string): Fitness {
  return { opinion: "down", text };
}
