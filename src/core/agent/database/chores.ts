/** The brief jobs that a managed database gets while no other is due. */
import type { DataFacts } from "../../model/database/data.js";
import type { SavedReply } from "../handover-state.js";
import type { DataJob } from "./job.js";

/** The most urgent first. */
export function choresOf(facts: DataFacts, { data, coming }: SavedReply, leaseMs: number): DataJob[] {
  if (data === undefined) return [];
  // This is the age that the leader stated, so a standby that is merely cut off keeps its readers.
  const isSourceLost = !data.isOnHold && (data.reading?.ageMs ?? 0) > leaseMs;
  const jobs: DataJob[] = [];
  // With a long backlog the standby is unfit, and no switch would begin before it has replayed that.
  if (facts.blockingReader !== undefined && (coming !== null || isSourceLost)) jobs.push({ kind: "unblock" });
  if (facts.needsUpkeep) jobs.push({ kind: "upkeep" });
  return jobs;
}

/** Whether a stop that is noticed during this job may be the agent's own. Chores leave the server running. */
export function mayStopServer(job: DataJob | undefined): boolean {
  return job !== undefined && job.kind !== "upkeep" && job.kind !== "unblock";
}
