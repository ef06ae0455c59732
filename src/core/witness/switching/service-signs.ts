/** What this witness's own checks, and the agents' reports, show of when a site has served. Times are monotonic. */
import { checkSpecOf } from "../../../kinds/checks/specs.js";
import type { SiteId } from "../../base/ids.js";
import type { Detector, Lapse } from "../../health/health.js";
import { agentsAt, leaseTerms, needsOneAgent } from "../../model/agents/lease.js";
import { type ProbeSpec, type TargetConfig, targetKey } from "../../model/config.js";
import type { PolicyInput } from "../../policy/policy.js";
import type { GapRecords } from "../leases/gap-records.js";
import type { FailureAges } from "../views/failure-ages.js";

export type SignInput = Pick<PolicyInput, "config" | "group" | "state">;

export interface SignSources {
  readonly detector: Pick<Detector, "timesOf" | "watchClosely">;
  readonly failureAges: Pick<FailureAges, "isOutvoted">;
  readonly gaps: Pick<GapRecords, "servingOf">;
}

/** What this witness knows of one check or agent of a site. */
export interface Sign {
  readonly isFailing: boolean;
  /** Good news is overdue, as after this witness was paused. That may hide a failure, but does not show one. */
  readonly isOverdue?: boolean;
  /** When it last showed that clients were served; minus infinity if it never did. */
  readonly wellAtMonoMs: number;
  /** Since when it has shown that without a break; absent if that is not known. */
  readonly wellSinceMonoMs?: number | undefined;
  readonly lapses?: readonly Lapse[];
}

/** An agent or check that was last well more than this many intervals ago is overdue. */
const MISSED_INTERVALS = 2;

export function checkSigns(
  { detector, failureAges }: SignSources,
  { group, state }: SignInput,
  site: SiteId,
  counts: (target: TargetConfig) => boolean,
  monoMs: number,
): Sign[] {
  const targets = group.sites.find((one) => one.site === site)?.targets.filter(counts) ?? [];
  return targets.flatMap(({ id, probe, intervalMs }): Sign | [] => {
    const key = targetKey(group.id, site, id);
    if (state.newChecks?.includes(key) || failureAges.isOutvoted(key)) return [];
    const {
      failingSinceMs = null,
      wellMs = -Infinity,
      passingSinceMs,
      lapses = [],
    } = detector.timesOf(key) ?? {};
    const isFailing = failingSinceMs !== null;
    if (probe.kind === "heartbeat" && !isFailing) return [];
    // A monitoring server may report a failure any time after it began.
    if (asksMonitor(probe)) return isFailing ? { isFailing, wellAtMonoMs: -Infinity } : [];
    const isOverdue = Number.isFinite(wellMs) && monoMs - wellMs > MISSED_INTERVALS * intervalMs;
    return { isFailing, isOverdue, wellAtMonoMs: wellMs, wellSinceMonoMs: passingSinceMs, lapses };
  });
}

export function agentSigns(
  { gaps }: SignSources,
  { config, group }: SignInput,
  site: SiteId,
  monoMs: number,
): Sign[] {
  const sinceMonoMs = monoMs - MISSED_INTERVALS * leaseTerms(config.timings).renewEveryMs;
  const signs = agentsAt(group, site).flatMap((agent): Sign | [] => {
    const { isServing, isSpare, atMonoMs, lapse } = gaps.servingOf(agent, group.id);
    if (isSpare && agentsAt(group, site).length > 1) return [];
    // The tick allows for the time that even the fastest report takes to arrive.
    return {
      isFailing: !isServing,
      isOverdue: atMonoMs < sinceMonoMs,
      wellAtMonoMs: atMonoMs - config.timings.tickMs,
      wellSinceMonoMs: isServing ? lapse?.untilMs : undefined,
      lapses: lapse === undefined ? [] : [{ ...lapse, fromMs: lapse.fromMs - config.timings.tickMs }],
    };
  });
  if (!needsOneAgent(group, site)) return signs;
  return signs.toSorted((one, other) => other.wellAtMonoMs - one.wellAtMonoMs || 0).slice(0, 1);
}

/** The latest time, up to `atMs`, that is in none of the lapses. */
export function beforeLapses(atMs: number, lapses: readonly Lapse[]): number {
  const lapse = lapses.find(({ fromMs, untilMs }) => fromMs < atMs && atMs < untilMs);
  return lapse === undefined ? atMs : beforeLapses(lapse.fromMs, lapses);
}

function asksMonitor(probe: ProbeSpec): boolean {
  if (probe.kind === "combined") return probe.parts.some((part) => asksMonitor(part.probe));
  return probe.kind !== "heartbeat" && checkSpecOf(probe).monitor !== undefined;
}
