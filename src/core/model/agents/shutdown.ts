/**
 * A host's orderly shutdown, as its agent reports it. The report is only a fact: policy decides whether a group moves
 * (policy/before-shutdown.ts), and the log never holds it.
 */
import type { SiteId } from "../../base/ids.js";
import type { GroupConfig } from "../config.js";
import { agentsAt, needsOneAgent } from "./lease.js";

/**
 * - `waiting`: everything on the host still runs, so that its groups can move away.
 * - `proceeding`: the wait is over. This process of the agent stops its services, and never starts them again.
 */
export const SHUTDOWN_STAGES = ["waiting", "proceeding"] as const;
export type ShutdownStage = (typeof SHUTDOWN_STAGES)[number];

/** Undefined: the agent's host is not known to be shutting down. */
export type ShutdownOf = (agent: string) => ShutdownStage | undefined;

/**
 * The stage of the shutdowns that take the site down; undefined if none do. `isUp`: whether an agent could keep up a
 * site that needs only one.
 */
export function shutdownAt(
  group: GroupConfig,
  site: SiteId,
  shutdownOf: ShutdownOf,
  isUp: (agent: string) => boolean,
): ShutdownStage | undefined {
  const agents = agentsAt(group, site);
  const stages = agents.flatMap((agent) => shutdownOf(agent) ?? []);
  if (stages.length === 0) return undefined;
  if (!needsOneAgent(group, site)) return stages.includes("proceeding") ? "proceeding" : "waiting";
  if (agents.some((agent) => shutdownOf(agent) === undefined && isUp(agent))) return undefined;
  return stages.includes("waiting") ? "waiting" : "proceeding";
}
