/** Automatic moves while the primary is up: away from a site that is shutting down or degraded, and failback. */

import type { SiteId } from "../base/ids.js";
import type { Wanted } from "./approval.js";
import { moveBeforeShutdown } from "./before-shutdown.js";
import {
  type PolicyInput,
  shutdownOfSite,
  verdictOn,
  whyMoveEmpties,
  whyNotCandidate,
  whyUnrepaired,
} from "./candidates.js";
import { stay, switchTo } from "./decisions.js";
import { whyDegraded, whyNotHealthy } from "./degraded.js";
import { duration } from "./evidence-text.js";
import { whyFenceWaits } from "./failsafe.js";
import { budgetLeftMs, holdDownLeftMs, limitsOf } from "./limits.js";
import { betterSites, otherSites } from "./site-order.js";

export function primaryUp(input: PolicyInput, primary: SiteId): Wanted {
  const move = moveBeforeShutdown(input, primary);
  if (move !== null) return move;
  // Any other move could be rolled back to a host that is off.
  if (shutdownOfSite(input, primary) !== undefined)
    return stay(input, "primary_up", `site ${primary} is primary and shutting down`);
  const why = whyDegraded(input, primary);
  if (why === null) return failBack(input, primary);
  const degraded = `site ${primary} is primary and degraded: ${why}`;
  const options = otherSites(input, primary).map((site) => ({
    site,
    error:
      whyNoPlannedMove(input, site, input.group.stabilityMs) ?? whyNotHealthy(input, site, primary, "better"),
  }));
  const to = options.find(({ error }) => error === null)?.site;
  const limits = limitsOf(input);
  if (to !== undefined && limits.length === 0)
    return switchTo(input, "switchover", to, `${degraded}; site ${to} is healthier`);
  const back = failBack(input, primary);
  if (back.kind === "switch") return back;
  const obstacles = to === undefined ? options.map(({ site, error }) => `site ${site} ${error}`) : limits;
  return stay(input, "primary_degraded", [degraded, ...obstacles].join("; "));
}

function failBack(input: PolicyInput, primary: SiteId): Wanted {
  const { failback } = input.group;
  const better = betterSites(input, primary);
  if (failback.kind === "manual" || better.length === 0) {
    return stay(input, "primary_up", `site ${primary} is primary and up`);
  }
  const upForMs = Math.max(failback.afterMs, input.group.stabilityMs);
  const ready = better.find((site) => whyNoFailback(input, site, primary, upForMs) === null);
  const isAllowed = holdDownLeftMs(input) === 0 && budgetLeftMs(input) === 0;
  if (ready !== undefined && isAllowed && awaitedWindows(input).length === 0) {
    return switchTo(
      input,
      "failback",
      ready,
      `site ${ready} has a higher priority than ${primary}, and has been up for ${duration(upForMs)} or longer`,
    );
  }
  return stay(
    input,
    "failback_waits",
    `site ${primary} is primary and up; no failback yet: ${failbackObstacles(input, primary).join("; ")}`,
  );
}

function whyNoFailback(input: PolicyInput, site: SiteId, primary: SiteId, upForMs: number): string | null {
  return whyNoPlannedMove(input, site, upForMs) ?? whyNotHealthy(input, site, primary, "as good");
}

/**
 * Why policy cannot start a planned move to `site` now, as a phrase to follow the site's name; null if it can. A move
 * that fails its precheck excludes no site, so without a pause it would be retried forever.
 */
function whyNoPlannedMove(input: PolicyInput, site: SiteId, upForMs: number): string | null {
  const { group, state, nowMs } = input;
  const obstacle = verdictOn(input, site).plannedFault ?? whyFenceWaits(input) ?? whyMoveEmpties(input);
  const pauseMs =
    state.plan?.kind === "rollback" ? (state.plan.endedAtMs ?? 0) + group.holdDownMs - nowMs : 0;
  return (
    whyNotCandidate(input, site, upForMs) ??
    whyUnrepaired(input, site) ??
    (obstacle === null ? null : `cannot be switched to (${obstacle})`) ??
    (pauseMs > 0 ? `has to wait ${duration(pauseMs)} more, since the last switch was rolled back` : null)
  );
}

/** Why no failback from `primary` happens now, one line each. */
export function failbackObstacles(input: PolicyInput, primary: SiteId): string[] {
  const { failback, stabilityMs } = input.group;
  const upForMs = failback.kind === "automatic" ? Math.max(failback.afterMs, stabilityMs) : 0;
  const lines = betterSites(input, primary).flatMap((site) => {
    const why = whyNoFailback(input, site, primary, upForMs);
    return why === null ? [] : [`site ${site} ${why}`];
  });
  lines.push(...limitsOf(input));
  const windows = awaitedWindows(input);
  if (windows.length > 0) lines.push(`it may begin only within ${windows.join(" or ")}`);
  return lines;
}

/** The windows that a failback is waiting for; empty if one is open or none is configured. */
function awaitedWindows({ group: { failback }, openWindows = [] }: PolicyInput): readonly string[] {
  const windows = (failback.kind === "automatic" && failback.within) || [];
  return windows.some((one) => openWindows.includes(one)) ? [] : windows;
}
