/** A group's readiness as text. Pure. */

import type { Obstacle, Outage, Readiness } from "../core/model/status/readiness.js";
import { hasUnrecognized } from "../protocol/protobuf/unrecognized.js";
import type { Paint } from "./terminal.js";
import { plural, span } from "./words.js";

/** "ready: b in about 4 s", or the worst obstacle. */
function formatReadiness(
  { state, to, needsApproval, outage, obstacles: [worst] }: Readiness,
  formatTime = formatExpected,
): string {
  if (worst?.code === "observing")
    return `${outage === null ? "" : `it would fail over to ${to} ${formatTime(outage)}, but `}${worst.message}`;
  if (worst !== undefined)
    return `${state === "pending" ? "not ready yet" : "NOT READY"}: ${formatObstacle(worst)}`;
  if (hasUnrecognized(state)) return `readiness: ${state}`;
  if (needsApproval || outage === null) return `ready: ${to}, after your approval`;
  return `ready: ${to} ${formatTime(outage)}`;
}

/** The loss of a site is named if it takes this much longer. Unit: ms. */
const MUCH_LONGER_MS = 1500;

/** "in about 3 s (site lost: 9 s; worst case: 20 s)". */
export function formatExpected({ serviceMs, siteMs, worstMs }: Outage): string {
  const longer = [
    ...(siteMs - serviceMs < MUCH_LONGER_MS ? [] : [`site lost: ${roughly(siteMs)}`]),
    ...(worstMs === undefined ? [] : [`worst case: ${roundedUp(worstMs)}`]),
  ];
  return `in about ${roughly(serviceMs)}${longer.length === 0 ? "" : ` (${longer.join("; ")})`}`;
}

/** For lists of groups, which have no room for the worst case. */
export function formatTypical({ worstMs: _, ...typical }: Outage): string {
  return formatExpected(typical);
}

/** A short form, which many groups can share. */
export function readinessInBrief(readiness: Readiness): string {
  const [worst] = readiness.obstacles;
  if (worst === undefined) return formatReadiness(readiness, formatTypical);
  return `${readiness.state === "pending" ? "not ready yet" : "NOT READY"} [${worst.code}]`;
}

/** The sentence, who found it, and the code. */
export function formatObstacle({ code, message, witnesses }: Obstacle): string {
  return `${message}${witnesses.length === 0 ? "" : ` (found by ${witnesses.join(", ")})`} [${code}]`;
}

/**
 * The answer, then each further obstacle, warning and caution on its own line, after `margin`.
 * `shown`: a sentence that is printed above, and is not repeated.
 */
export function renderReadiness(readiness: Readiness, paint: Paint, shown?: string, margin = "  "): string[] {
  const obstacles = readiness.obstacles.map((one) =>
    one.message === shown ? { ...one, message: "see above" } : one,
  );
  const colour = readiness.state === "not_ready" || hasUnrecognized(readiness.state) ? paint.yellow : String;
  return [
    colour(formatReadiness({ ...readiness, obstacles })),
    ...obstacles.slice(1).map((one) => colour(`${margin}also: ${formatObstacle(one)}`)),
    ...readiness.warnings.map((one) => paint.yellow(`${margin}warning: ${formatObstacle(one)}`)),
    ...(readiness.cautions ?? []).map((one) => `${margin}caution: ${formatObstacle(one)}`),
  ];
}

/** The breakdown of the expected time without service. `stopMs`: that of the primary's lease. */
export function renderOutage(
  { serviceMs, siteMs, switchMs, measuredMoves: moves, cacheMs, worstMs }: Outage,
  stopMs = 0,
): string[] {
  return [
    `clients are typically without service for ${roughly(serviceMs)} if a service fails, or ${roughly(siteMs)} if the whole site does`,
    moves === 0
      ? "the time of the switch itself is not included: measure it with `pointsman drill`"
      : `the switch itself takes ${switchMs === 0 ? "almost none" : span(switchMs)} of that, going by the last ${moves === 1 ? "move" : plural(moves, "move")}`,
    ...(stopMs < MUCH_LONGER_MS
      ? []
      : [
          `a lost site cannot confirm that it has stopped, so it is given ${span(stopMs)} for that (\`stop\`)`,
        ]),
    ...(worstMs === undefined
      ? []
      : [
          `worst case: ${roundedUp(worstMs)}, if the leader is lost too and every check and step takes its whole timeout; retries and packet loss add to that`,
        ]),
    ...(cacheMs === 0 ? [] : [`DNS caches may keep the old answer for up to ${span(cacheMs)} longer`]),
  ];
}

function roundedUp(ms: number): string {
  return roughly(1000 * Math.ceil(ms / 1000));
}

/** Whole seconds: the estimate is no better than that. */
function roughly(ms: number): string {
  return ms < 60_000 ? `${Math.max(1, Math.round(ms / 1000))} s` : span(ms);
}
