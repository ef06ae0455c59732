/** Chooses what the agent reports as happening to a group's service, from all that it knows. */
import type { ServiceChange } from "../model/agents/service-change.js";
import type { Database } from "./database/database.js";
import type { Watches } from "./watches.js";

interface Sources {
  readonly database: Database | undefined;
  readonly watches: Watches;
  /** What the host has found among its units. */
  readonly unitChange: ServiceChange | null;
}

/** `trouble`: that of the report. A restart is no excuse for a trouble that has another cause. */
export function serviceClaim(
  { database, watches, unitChange }: Sources,
  trouble: string | null,
  monoMs: number,
): ServiceChange | undefined {
  const ofDatabase = database?.change(monoMs);
  const crash = [ofDatabase, unitChange].find((one) => one?.state === "crashed");
  if (crash) return crash;
  if (database?.keepsCrashing(monoMs)) return undefined;
  if (trouble !== null && (trouble !== watches.trouble || watches.change === undefined)) return undefined;
  const changes = [ofDatabase, watches.change, unitChange].flatMap((one) => one ?? []);
  return changes.find(({ state }) => state === "restarting") ?? changes[0];
}
