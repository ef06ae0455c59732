/**
 * Estimates a failover's outage. The typical time is the detection time from the configuration, plus the switch time
 * from recent moves; `npm run bench -- failover --only estimate` compares it with real runs.
 */
import { checkSpecOf } from "../../../kinds/checks/specs.js";
import type { SiteId } from "../../base/ids.js";
import { memoize } from "../../base/memoize.js";
import { expectedSilenceMs } from "../../health/health.js";
import { leaseTerms } from "../../model/agents/lease.js";
import {
  type ClusterConfig,
  cacheSeconds,
  type GroupConfig,
  isRequiredOfPrimary,
  isSingleProbe,
  type TargetConfig,
} from "../../model/config.js";
import { readMove, switchMsOf } from "../../model/move.js";
import type { GroupState } from "../../model/state.js";
import type { Outage } from "../../model/status/readiness.js";
import { failoverBound } from "./failover-bound.js";

/** Number of recent moves considered. */
const MOVES = 3;
const NO_MOVES: readonly string[] = [];

interface MoveTimes {
  readonly isFailover: boolean;
  readonly fenceMs: number;
  readonly otherStepsMs: number;
}

/** The last successful moves. An initial placement has no fence, so it only counts on its own. */
const measured = memoize((texts: readonly string[]): readonly MoveTimes[] => {
  const times: MoveTimes[] = [];
  for (let at = texts.length - 1; at >= 0 && times.length < MOVES; at--) {
    const move = readMove(texts[at] ?? "");
    const ms = move === null || (move.from === null && times.length > 0) ? null : switchMsOf(move);
    const fence = move?.steps.find(({ step }) => step === "fence");
    const fenceMs = (fence?.finishedAtMs ?? 0) - (fence?.begunAtMs ?? 0);
    if (ms !== null)
      times.push({ isFailover: move?.kind === "failover", fenceMs, otherStepsMs: Math.max(0, ms - fenceMs) });
  }
  return times;
});

const boundsOf = memoize((config: ClusterConfig) =>
  memoize((group: GroupConfig) => failoverBound(config, group)),
);

export function expectedOutage(
  config: ClusterConfig,
  group: GroupConfig,
  { moves = NO_MOVES, ticket: { lease } }: GroupState,
  primary: SiteId,
): Outage {
  const required =
    group.sites.find(({ site }) => site === primary)?.targets.filter(isRequiredOfPrimary) ?? [];
  // Any one service may fail; for a dead site, the first to be detected counts.
  const refusedMs = Math.max(0, ...required.map(expectedRefusalMs));
  const silences = required.map(expectedSilenceMs);
  // Silent agents are noticed when their lease expires, and the switch has to wait for that anyway.
  const silentMs = lease?.waitMs ?? (silences.length === 0 ? 0 : Math.min(...silences));

  const times = measured(moves);
  const stopMs = lease?.stopMs ?? 0;
  // A silent site is given all of `stop`, which begins shortly before the fence. A site that answers is much quicker.
  const waitedOutMs = stopMs - 2 * leaseTerms(config.timings).renewEveryMs;
  const answered = times.filter((one) => !(lease && one.isFailover && one.fenceMs >= waitedOutMs));
  const fenceMs = lowerMedian(answered.map((one) => one.fenceMs));
  const switchMs = fenceMs + lowerMedian(times.map((one) => one.otherStepsMs));

  const afterMs = config.timings.heartbeatMs + switchMs;
  const serviceMs = Math.round(refusedMs + afterMs);
  const siteMs = Math.round(silentMs + Math.max(0, stopMs - fenceMs) + afterMs);
  const {
    totalWithElectionMs,
    failsafeMs = 0,
    totalWithSlowGateMs = 0,
    needsPowerOff,
  } = boundsOf(config)(group);
  // Measured moves may include retries, which the bound does not.
  const worstMs = Math.max(totalWithElectionMs + failsafeMs, totalWithSlowGateMs, serviceMs, siteMs);
  return {
    serviceMs,
    siteMs,
    switchMs,
    measuredMoves: times.length,
    cacheMs: 1000 * cacheSeconds(config, group),
    ...(!needsPowerOff && { worstMs: Math.ceil(worstMs) }),
  };
}

/** The average time that one witness takes to mark a killed service down. */
function expectedRefusalMs(target: TargetConfig): number {
  const { intervalMs, fall, confirmMs, probe } = target;
  if (probe.kind === "heartbeat") return expectedSilenceMs(target);
  // On average a failure occurs halfway between two probes, but a connection that is kept open closes at once.
  if (confirmMs !== undefined && isSingleProbe(probe) && checkSpecOf(probe).keepsConnection) return confirmMs;
  return intervalMs / 2 + (confirmMs ?? intervalMs * (fall - 1));
}

/** Of two moves the quicker one counts, because a move can be unusually slow, but hardly unusually quick. */
function lowerMedian(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? 0;
}
