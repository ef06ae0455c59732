/**
 * What witnesses see and what the quorum makes of it: the types shared by detection, policy and reports.
 *
 * An observation is one witness's settled opinion of one target with its evidence. A witness that is silent, stale or
 * abstaining counts as unknown, never as up or down. A verdict is the majority of all configured witnesses.
 */
import type { SiteId, WitnessId } from "../base/ids.js";
import type { TargetKey } from "./config.js";
import type { Preflight } from "./status/readiness.js";

export type Opinion = "up" | "down" | "unknown";

/**
 * Why an opinion is held. `definite`: the target or its host said so. `ambiguous`: silence. `ok`: it answered as
 * expected. `stall`: the witness noticed that it had been paused. `start`: nothing has been seen yet.
 */
export type EvidenceKind = "ok" | "definite" | "ambiguous" | "stall" | "start";

export interface Evidence {
  readonly kind: EvidenceKind;
  /** The last error, or what answered. While the opinion is down, it changes only with the cause. */
  readonly text: string;
  /** How many results in a row support it. */
  readonly count: number;
  /** Silence only: the chance that a healthy target on this path gives such a run; else null. */
  readonly falseAlarm: number | null;
  /** Smoothed round-trip time of successful probes; null before the first. Unit: ms. */
  readonly rttMs: number | null;
  /** Recent share of probes on this path that got no answer from a target that was alive, 0 to 1; null before any. */
  readonly loss: number | null;
  /** With `required: primary`, the epoch under which it was probed; for a database, that of the source. */
  readonly epoch?: number;
}

/** How one probe ended. `expiring`: a warning about a certificate that it was shown. */
export type ProbeResult = ProbeEnd & { readonly expiring?: string };

type ProbeEnd =
  /** `blind`: why this check, although it passes, could not report the target's failure; with the remedy. */
  | { readonly kind: "ok"; readonly rttMs: number; readonly text: string; readonly blind?: string }
  /** The target or its host said no: refused, wrong status, exit code. */
  | { readonly kind: "definite"; readonly rttMs: number; readonly text: string }
  /** Silence: timeout, no route. */
  | { readonly kind: "ambiguous"; readonly text: string }
  /**
   * Says nothing about the target: the witness itself could not probe (no such program, out of sockets). `ran`: it
   * could, and the check gave no opinion (a monitoring plugin's UNKNOWN).
   */
  | { readonly kind: "failed"; readonly text: string; readonly ran?: true };

/** One witness's settled opinion of one target. */
export interface Observation {
  readonly target: TargetKey;
  readonly opinion: Opinion;
  readonly evidence: Evidence;
}

/** Whether both lead to the same verdict. The rest of the evidence changes with every probe. */
export function isSameOpinion(one: Omit<Observation, "target"> | undefined, other: Observation): boolean {
  return one?.opinion === other.opinion && one.evidence.epoch === other.evidence.epoch;
}

/** Whose view it is, and from when. */
export interface ViewHeader {
  readonly witness: WitnessId;
  /** Which run of the witness process this is, a random number; `seq` starts again with each. */
  readonly incarnation: number;
  /** Increases with every message within one incarnation. */
  readonly seq: number;
  /** True while the witness distrusts itself after a stall: all its opinions count as unknown. */
  readonly abstaining: boolean;
  /** Version of the configuration by which it evaluates health; absent from releases that did not report it. */
  readonly configVersion?: number;
}

/** What a witness sees, of one group or of all. */
export interface ViewContent {
  readonly observations: readonly Observation[];
  readonly unheard: readonly UnheardSite[];
  /** Discovery results (`looks` is the wire name), only for groups that have never had a primary. */
  readonly looks: readonly Discovery[];
  /** Absent: none. */
  readonly preflights?: readonly Preflight[];
}

/** A whole view as sent to the leader, repeatedly, so losing one only causes a delay. */
export interface View extends ViewHeader, ViewContent {}

/** What a witness sees of one group. */
export interface GroupView extends ViewContent {
  readonly group: string;
}

/** Some groups of a view that is too large to be sent whole each time (witness/views/view-parts.ts). */
export interface ViewPart extends ViewHeader {
  /** The `seq` at which the numbering below began: what came before it does not belong to this view. */
  readonly firstSeq: number;
  /** The sum of `changedSeq` of all groups of the view, including those that are not in this part. */
  readonly checksum: number;
  readonly groups: readonly NumberedGroupView[];
}

export interface NumberedGroupView extends GroupView {
  /** The `seq` at which the group last changed. */
  readonly changedSeq: number;
}

/** A part was lost: that incarnation is asked for the groups that changed after `afterSeq`. */
export interface ViewRequest extends Pick<ViewHeader, "witness" | "incarnation"> {
  readonly afterSeq: number;
}

/** What a witness found when it checked which site serves a group, before Pointsman gives the ticket to any. */
export interface Discovery {
  readonly group: string;
  readonly signs: readonly ServingSign[];
  /** Why it could not determine where the names point; empty: it could. */
  readonly problem: string;
}

export interface ServingSign {
  readonly site: SiteId;
  /** What shows it, as a whole sentence without a full stop. */
  readonly text: string;
  /** The host runs the group's services, and has nothing else of it (`only`), or its addresses too (`also`). */
  readonly services?: "only" | "also";
}

/**
 * A site that looks healthy to this witness, but has not passed a probe since the site `since` of the same group began
 * to fail: one cause may have hit both (health/unheard.ts).
 */
export interface UnheardSite {
  readonly group: string;
  readonly site: SiteId;
  readonly since: SiteId;
}

/** The quorum's conclusion on one target. */
export interface TargetVerdict {
  readonly target: TargetKey;
  readonly required: boolean;
  /** A check for promotion: the site does not become primary while this is not up. */
  readonly forPromotion?: boolean;
  /** It has `required: primary`; `required` says whether it counts now. */
  readonly atPrimary?: boolean;
  /** It is not probed, because the service is not expected to run at this site now. */
  readonly isIdle?: boolean;
  /** No majority has seen it pass yet: it does not take down the site that holds the ticket. */
  readonly isNew?: boolean;
  /** How much its failure degrades the site; absent: 0. */
  readonly weight?: number;
  readonly verdict: Opinion;
  readonly up: readonly WitnessId[];
  readonly down: readonly WitnessId[];
  readonly unknown: readonly WitnessId[];
  /** Cluster time at which the majority reached this verdict; null when unknown. */
  readonly sinceMs: number | null;
  /** In reports, if it is down: the time since its first failure, if the answering witness saw that. Unit: ms. */
  readonly failingForMs?: number;
  /** What the witnesses that say down give as evidence. */
  readonly reasons: readonly { readonly witness: WitnessId; readonly text: string }[];
  /** What the target answered, if it is down and at least half of those witnesses had a definite answer. */
  readonly answer?: string;
}

/** Whether the target is expected to be up, and is not. */
export function isNotUp({ verdict, isIdle }: TargetVerdict): boolean {
  return verdict !== "up" && isIdle !== true;
}

/** The quorum's conclusion on one site of one group. */
export interface SiteVerdict {
  readonly site: SiteId;
  readonly verdict: Opinion;
  readonly sinceMs: number | null;
  readonly targets: readonly TargetVerdict[];
  /**
   * The fault that a switch to this site would hit, according to the preflight checks; absent: none. It changes no
   * verdict.
   */
  readonly fault?: string;
  /** The same for a planned move, whoever leads it. It also counts faults that concern every site. */
  readonly plannedFault?: string;
  /** What a move away from this site would empty, with the remedy; absent: nothing. */
  readonly emptied?: string;
}

/** The cluster time of a down site's first failure at the answering witness; null if that is not known. */
function failedAtMs({ verdict, targets }: SiteVerdict, nowMs: number): number | null {
  if (verdict !== "down") return null;
  const ages = targets.flatMap(({ required, failingForMs }) => (required ? (failingForMs ?? []) : []));
  return ages.length === 0 ? null : nowMs - Math.max(...ages);
}

/** The time from which "up for" and "down for" count. */
export function shownSinceMs(site: SiteVerdict, nowMs: number): number {
  return Math.min(failedAtMs(site, nowMs) ?? nowMs, site.sinceMs ?? nowMs);
}

/** What one witness's own probes say of a site right now. */
export interface OwnProbe {
  readonly site: SiteId;
  /** Of the site's required checks and agents together. */
  readonly opinion: Opinion;
  /** What the check that decides this has answered. */
  readonly text: string;
}

/** Maximum number of targets in one request to probe again. */
export const PROBE_AGAIN_MAX = 64;
