/** The leader logs what the agents report about their databases, so that these facts outlive every process. */
import type { Epoch, SiteId } from "../../base/ids.js";
import type { DataWatch } from "../../health/health.js";
import type { GroupConfig } from "../../model/config.js";
import {
  type Diverged,
  isSourceInDoubt,
  type Reached,
  type SourceReading,
} from "../../model/database/data.js";
import { type Branch, newestOf, shortfall } from "../../model/database/history.js";
import { isReported, isUnreported, replacedIn } from "../../model/database/set-aside.js";
import { lookup } from "../../model/group.js";
import { DURABLE_VERSION, FIELDS_VERSION, logVersionOf } from "../../model/log/log-version.js";
import { syncRefusal } from "../../state-machine/database/apply-data.js";
import type { WitnessContext } from "../witness-context.js";

/** Minimum time between two records of the same branch. Unit: ms. */
const RECORD_EVERY_MS = 60_000;
/** Time for a write that has changed `activity` to show in the history too. Unit: ms. */
const SETTLE_MS = 2000;

type Context = Pick<WitnessContext, "state" | "moment" | "propose" | "isProposed">;

/** What has been seen of a former source's database since the switch of that epoch. */
interface FormerDatabase {
  readonly epoch: Epoch;
  /** The database has been neither emptied nor replaced by a copy. */
  readonly isKept: boolean;
  /** The database has gone back in time. */
  readonly isBehind: boolean;
}

export class DataRecords {
  readonly #context: Context;
  readonly #data: DataWatch;
  /** By group: when a `reached` command became due, and the activity that it will cover. */
  readonly #due = new Map<string, { readonly sinceMonoMs: number; readonly activity: string }>();
  /** By group and site. */
  readonly #kept = new Map<string, FormerDatabase>();

  constructor(context: Context, data: DataWatch) {
    this.#context = context;
    this.#data = data;
  }

  /** Logs each finding of a rejoin, once. */
  proposeCompared(): void {
    for (const group of this.#data.groups) {
      const current = lookup(this.#context.state.groups, group.id);
      const key = `compared ${group.id}`;
      if (current?.source === undefined || this.#context.isProposed(key)) continue;
      const { source } = current;
      for (const { site } of group.sites) {
        // Any of a site's servers may have a finding, not only the one that speaks for it.
        const servers = this.#data.currentFactsAt(group, site);
        const diverged = servers
          .flatMap((one) => one.diverged ?? [])
          .find((one) => isUnreported(current, site, one));
        const epoch = replacedIn(current, site);
        const hasRejoined = epoch !== undefined && servers.some(({ following }) => following === source.site);
        const isIntact = epoch !== undefined && this.#isIntact(group, site, epoch);
        if (diverged !== undefined || hasRejoined)
          this.#context.propose(key, {
            kind: "compared",
            group: group.id,
            site,
            ...(diverged && { diverged: this.#loggable(diverged) }),
            ...(isIntact && { isIntact }),
          });
      }
    }
  }

  #loggable(diverged: Diverged): Diverged {
    const { tables: _, ...plain } = diverged;
    return logVersionOf(this.#context.state) >= FIELDS_VERSION ? diverged : plain;
  }

  /** Logs what a source has resumed without, once. */
  proposeResumed(): void {
    for (const group of this.#data.groups) {
      const current = lookup(this.#context.state.groups, group.id);
      const key = `resumed ${group.id}`;
      if (current === undefined) continue;
      // The source may have moved on while there was no leader to hear of it.
      for (const { site } of group.sites) {
        const missing = this.#data.currentClaimAt(group, site)?.resumedWithout;
        if (missing === undefined || isReported(current, { site, id: missing.id })) continue;
        if (!this.#context.isProposed(key))
          this.#context.propose(key, { kind: "resumed", group: group.id, site, ...missing });
      }
    }
  }

  /** Logs each restart or recovery of a database, once. */
  proposeRestarted(): void {
    for (const group of this.#data.groups) {
      const { recordedRestarts = [] } = lookup(this.#context.state.groups, group.id) ?? {};
      const key = `restarted ${group.id}`;
      for (const { site } of group.sites) {
        const claim = this.#data.currentClaimAt(group, site);
        const isLoggable = logVersionOf(this.#context.state) >= FIELDS_VERSION;
        const restart =
          claim?.recovery && isLoggable ? { ...claim.recovery, isRecovery: true } : claim?.restart;
        if (restart === undefined || recordedRestarts.includes(restart.id)) continue;
        if (!this.#context.isProposed(key))
          this.#context.propose(key, { kind: "restarted", group: group.id, site, ...restart });
      }
    }
  }

  /**
   * Whether a former source still had all its writes when it was compared. An emptied one had none, and one that went
   * back in time had lost some. So may one that acknowledges a write before storing it.
   */
  #isIntact(group: GroupConfig, site: SiteId, epoch: Epoch): boolean {
    const key = `${group.id}/${site}`;
    const [facts] = this.#data.currentFactsAt(group, site);
    const known = this.#kept.get(key);
    // A leader that has not watched the rejoin cannot tell whether it was a copy.
    const wasKept = known?.epoch === epoch ? known.isKept : facts?.following === undefined;
    const isKept = wasKept && facts?.role !== "empty" && facts?.progress === undefined;
    const wasBehind = known?.epoch === epoch && known.isBehind;
    const isBehind = wasBehind || this.#data.currentClaimAt(group, site)?.behind !== undefined;
    this.#kept.set(key, { epoch, isKept, isBehind });
    if (isBehind || facts === undefined || (facts.whyAsynchronous !== undefined && !facts.isDurable))
      return false;
    return isKept || facts.diverged?.transactions === 0;
  }

  /** Logs the change to the synced sites that the primary's agent has requested. */
  proposeSynced(): void {
    for (const group of this.#data.groups) {
      const current = lookup(this.#context.state.groups, group.id);
      const key = `synced ${group.id}`;
      if (current?.ticket.site == null || this.#context.isProposed(key)) continue;
      const { request, facts } = this.#data.claimAt(group, current.ticket.site) ?? {};
      if (request === undefined || request.token === request.after || syncRefusal(current, request) !== null)
        continue;
      const isFirstRecord = current.source?.site !== current.ticket.site;
      const record = isFirstRecord && facts?.history && { branches: newestOf(facts.history) };
      this.#context.propose(key, { kind: "synced", group: group.id, ...request, ...record });
    }
  }

  /**
   * Logs how far each source has got, so that an older copy of its database is recognised even after every process has
   * restarted (docs/internals/protocol.md, C8). An idle database adds nothing to the log.
   */
  proposeReached(): void {
    for (const group of this.#data.groups) if (!this.#record(group)) this.#due.delete(group.id);
  }

  /** Returns true while a record is due and has to wait. */
  #record(group: GroupConfig): boolean {
    const { state, moment } = this.#context;
    const [current, reading] = [lookup(state.groups, group.id), this.#data.readingOf(group.id)];
    const key = `reached ${group.id}`;
    if (current?.source === undefined || reading?.branches === undefined) return false;
    if (isSourceInDoubt(current) || current.source.token === 0 || this.#context.isProposed(key)) return false;
    const { reached, source } = current;
    const { epoch, branches, followers } = reading;
    const { role, activity = "" } = this.#data.claimAt(group, source.site)?.facts ?? {};
    const isLive = role === "primary" && reading.ageMs < SETTLE_MS;
    const durable = logVersionOf(state) >= DURABLE_VERSION ? reading.durable : undefined;
    const isChanged =
      isDue(reached, reading, isLive ? activity : null, moment.nowMs) ||
      hasReachedDisk(reached, durable, moment.nowMs);
    if (!isChanged) return false;
    const due = this.#due.get(group.id) ?? { sinceMonoMs: moment.monoMs, activity };
    this.#due.set(group.id, due);
    if (moment.monoMs - due.sinceMonoMs < SETTLE_MS) return true;
    const command = {
      group: group.id,
      epoch,
      branches,
      ...(durable && { durable }),
      followers,
      activity: due.activity,
    };
    this.#context.propose(key, { kind: "reached", ...command });
    return false;
  }
}

/** Whether the record is due again, because writes that a crash could have taken at its time are on disk now. */
function hasReachedDisk(
  reached: Reached | undefined,
  durable: readonly Branch[] | undefined,
  nowMs: number,
): boolean {
  if (reached === undefined || durable === undefined || shortfall(durable, reached.branches) > 0)
    return false;
  if (reached.durable === undefined) return true;
  return shortfall(reached.durable, reached.branches) > 0 && nowMs >= reached.atMs + RECORD_EVERY_MS;
}

/**
 * Whether a new record is due. `activity` is null if the source is no longer read; its last reading is then recorded at
 * once, before it is lost.
 */
function isDue(
  reached: Reached | undefined,
  { branches = [], followers }: SourceReading,
  activity: string | null,
  nowMs: number,
): boolean {
  if (reached === undefined || reached.abandons !== undefined || reached.wasRemoved) return true;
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
