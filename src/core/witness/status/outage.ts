/** Estimates a failover's outage: detection time from the configuration, switch time from recent moves. */
import type { SiteId } from "../../base/ids.js";
import { memoize } from "../../base/memoize.js";
import { expectedSilenceMs } from "../../health/health.js";
import {
  type ClusterConfig,
  cacheSeconds,
  type GroupConfig,
  isRequiredOfPrimary,
} from "../../model/config.js";
import { outageOf, readMove } from "../../model/move.js";
import type { Outage } from "../../model/readiness.js";
import type { GroupState } from "../../model/state.js";

/** Number of recent moves considered. */
const MOVES = 3;
const NO_MOVES: readonly string[] = [];

/** The median of the last successful moves. An initial placement has no fence, so it only counts on its own. */
const measured = memoize(
  (texts: readonly string[]): Pick<Outage, "switchMs" | "measuredMoves"> & { fenceMs: number } => {
    const times: { switchMs: number; fenceMs: number }[] = [];
    for (let at = texts.length - 1; at >= 0 && times.length < MOVES; at--) {
      const move = readMove(texts[at] ?? "");
      const ms = move === null || (move.from === null && times.length > 0) ? null : outageOf(move);
      const fence = move?.steps.find(({ step }) => step === "fence");
      if (ms !== null)
        times.push({ switchMs: ms, fenceMs: (fence?.finishedAtMs ?? 0) - (fence?.begunAtMs ?? 0) });
    }
    times.sort((a, b) => a.switchMs - b.switchMs);
    return { switchMs: 0, fenceMs: 0, ...times[Math.floor(times.length / 2)], measuredMoves: times.length };
  },
);

export function expectedOutage(
  config: ClusterConfig,
  group: GroupConfig,
  { moves = NO_MOVES, ticket }: GroupState,
  primary: SiteId,
): Outage {
  const required =
    group.sites.find(({ site }) => site === primary)?.targets.filter(isRequiredOfPrimary) ?? [];
  // On average a failure occurs halfway between two probes. Any one service may fail; for a dead site, the first to be
  // detected counts.
  const refusedMs = Math.max(
    0,
    ...required.map((target) => {
      const { intervalMs, fall, confirmMs, probe } = target;
      return probe.kind === "heartbeat"
        ? expectedSilenceMs(target)
        : intervalMs / 2 + (confirmMs ?? intervalMs * (fall - 1));
    }),
  );
  const silences = required.map(expectedSilenceMs);
  // Silent agents are noticed when their lease expires, and the switch has to wait for that anyway.
  const silentMs = ticket.lease?.waitMs ?? (silences.length === 0 ? 0 : Math.min(...silences));
  const { fenceMs, ...last } = measured(moves);
  // A silent site's services are given all of `stop`, of which the measured fence has counted a part.
  const stopMs = Math.max(0, (ticket.lease?.stopMs ?? 0) - fenceMs);
  const afterMs = config.timings.heartbeatMs + last.switchMs;
  return {
    serviceMs: Math.round(refusedMs + afterMs),
    siteMs: Math.round(silentMs + stopMs + afterMs),
    ...last,
    cacheMs: 1000 * cacheSeconds(config, group),
  };
}
