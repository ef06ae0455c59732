/**
 * How the command line writes numbers and times: short, with units, the same everywhere.
 *
 * Ages are differences of cluster times. Instants are wall times of the leader that wrote them, shown in UTC,
 * because the engineer compares them with logs of machines in other time zones.
 */

// biome-ignore lint/performance/noBarrelFile: one import for all formatting functions
export { listed, plural, span } from "./words.js";

/** "2026-07-02 03:04:05Z". */
export function instant(wallMs: number): string {
  const date = new Date(wallMs);
  if (Number.isNaN(date.getTime())) return "(no time)";
  return `${date.toISOString().slice(0, 19).replace("T", " ")}Z`;
}
