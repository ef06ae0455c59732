/** The brief jobs that a managed database gets while no other is due. */
import type { DataFacts } from "../../model/database/data.js";
import type { SavedReply } from "../handover-state.js";
import type { DataJob } from "./job.js";

/** The chores that are due, the most urgent first. */
export function choresOf(facts: DataFacts, { data, coming }: SavedReply, leaseMs: number): DataJob[] {
  if (data === undefined) return [];
  // The age is the leader's, not this host's, so a standby that is merely cut off keeps its readers.
  const isSourceLost = !data.isOnHold && (data.reading?.ageMs ?? 0) > leaseMs;
  const jobs: DataJob[] = [];
  // A lost source is reason enough: a long backlog makes the standby unfit, so no switch would begin until it is gone.
  if (facts.blockingReader !== undefined && (coming !== null || isSourceLost)) jobs.push({ kind: "unblock" });
  if (facts.needsUpkeep) jobs.push({ kind: "upkeep" });
  return jobs;
}

/** Whether a stop that is noticed during this job may be the agent's own. Chores leave the server running. */
export function mayStopServer(job: DataJob | undefined): boolean {
  return job !== undefined && job.kind !== "upkeep" && job.kind !== "unblock";
}
