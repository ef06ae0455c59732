/**
 * What must be true when a job starts (docs/internals/protocol.md, C2 to C4 and C8). database.ts chooses jobs so that
 * it is. If it is not, the agent stops, and the host's deadline ends the database's writes.
 */
import { assert } from "../../base/assert.js";
import type { SiteId } from "../../base/ids.js";
import type { SavedReply } from "../handover-state.js";
import type { DataJob } from "./job.js";
import { type DatabaseState, timeLeftMs } from "./state.js";

export interface JobStart {
  readonly monoMs: number;
  readonly site: SiteId;
  readonly state: DatabaseState;
  readonly reply: SavedReply | null;
  /** Another job is running. */
  readonly isBusy: boolean;
  /** This host has begun to leave as the group's primary (leave.ts). */
  readonly isDeparting: boolean;
  /** The database has everything that it should have (promotion-check.ts). */
  readonly passesCheck: boolean;
  /** The source has given a recent reading, which it does only once it has passed that check itself. */
  readonly isSourceRead: boolean;
}

export function assertMayStart(job: DataJob, start: JobStart): void {
  const { monoMs, site, state, reply } = start;
  const must = (holds: boolean, fault: string): void =>
    assert(holds, () => `${job.kind} of a database that is ${state.kind}: ${fault}`);
  if (job.kind === "stop") return must(state.kind === "stopping", "its success would not count");
  must(!start.isBusy, "another job is running");
  if (job.kind === "release")
    return must(
      reply?.data === undefined || (start.isDeparting && start.passesCheck),
      "it would start writable unchecked",
    );
  // A planned move may be the first thing that happens to the operator's primary.
  must(
    state.kind !== "unmanaged" || (job.kind === "drain" && reply?.data !== undefined),
    "it is the operator's",
  );
  // A `sync` ends the hold on a promoted database's commits.
  if (job.kind === "promote" || job.kind === "sync")
    must(state.kind === "leased" && timeLeftMs(state, monoMs) > 0, "the host has no running deadline");
  if (job.kind === "promote") must(start.passesCheck, "it has not passed the promotion check");
  if (job.kind === "rejoin") {
    must(state.kind === "fenced", "it may be writable");
    must(job.from !== site && job.from === reply?.data?.source?.site, `${job.from} is not the source`);
    must(job.from === reply?.primary, "the source does not hold the ticket");
    must(start.isSourceRead, "the source gives no readings");
  }
}
