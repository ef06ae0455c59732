/**
 * The leader records how far each source has got, so that an older copy of its database is recognised even after every
 * process has restarted (docs/internals/protocol.md, C8). An idle database adds nothing to the log.
 */
import type { DataWatch } from "../../health/health.js";
import type { GroupConfig } from "../../model/config.js";
import { isSourceInDoubt, type Reached, type SourceReading } from "../../model/data.js";
import { shortfall } from "../../model/data-history.js";
import { lookup } from "../../model/group.js";
import type { WitnessContext } from "../witness-context.js";

/** Minimum time between two records of the same branch. Unit: ms. */
const RECORD_EVERY_MS = 60_000;
/** Time for a write that has changed `activity` to show in the history too. Unit: ms. */
const SETTLE_MS = 2000;

export class SourceRecords {
  private readonly context: Pick<WitnessContext, "state" | "moment" | "propose" | "isProposed">;
  private readonly data: Pick<DataWatch, "groups" | "claimAt" | "readingOf">;
  /** By group: since when a record is due, and the activity that it covers. */
  private readonly due = new Map<string, { readonly sinceMonoMs: number; readonly activity: string }>();

  constructor(context: SourceRecords["context"], data: SourceRecords["data"]) {
    this.context = context;
    this.data = data;
  }

  update(): void {
    for (const group of this.data.groups) if (!this.record(group)) this.due.delete(group.id);
  }

  /** Returns true while a record is due and has to wait. */
  private record(group: GroupConfig): boolean {
    const { state, moment } = this.context;
    const [current, reading] = [lookup(state.groups, group.id), this.data.readingOf(group.id)];
    const key = `reached ${group.id}`;
    if (current?.source === undefined || reading?.branches === undefined) return false;
    if (isSourceInDoubt(current) || current.source.token === 0 || this.context.isProposed(key)) return false;
    const { reached, source } = current;
    const { epoch, branches, followers } = reading;
    const { role, activity = "" } = this.data.claimAt(group, source.site)?.facts ?? {};
    const isLive = role === "primary" && reading.ageMs < SETTLE_MS;
    if (!isDue(reached, reading, isLive ? activity : null, moment.nowMs)) return false;
    const due = this.due.get(group.id) ?? { sinceMonoMs: moment.monoMs, activity };
    this.due.set(group.id, due);
    if (moment.monoMs - due.sinceMonoMs < SETTLE_MS) return true;
    const command = { group: group.id, epoch, branches, followers, activity: due.activity };
    this.context.propose(key, { kind: "reached", ...command });
    return false;
  }
}

/** `activity`: null if the source is no longer read. Its last reading is then recorded at once, before it is lost. */
function isDue(
  reached: Reached | undefined,
  { branches = [], followers }: SourceReading,
  activity: string | null,
  nowMs: number,
): boolean {
  if (reached === undefined || reached.abandons !== undefined) return true;
  const hasGrown = shortfall(reached.branches, branches) > 0;
  // Another leader may have recorded a later reading than this one has heard.
  if (activity === null) return hasGrown && shortfall(branches, reached.branches.slice(-1)) === 0;
  return (
    branches.at(-1)?.id !== reached.branches.at(-1)?.id ||
    shortfall(branches, reached.branches) > 0 ||
    followers.some(({ site }) => !reached.followers.some((one) => one.site === site)) ||
    (hasGrown && activity !== reached.activity && nowMs - reached.atMs >= RECORD_EVERY_MS)
  );
}
