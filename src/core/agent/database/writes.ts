/** For how long this host's primary database has taken no writes, and whether its site should give way. */

import type { SiteId } from "../../base/ids.js";
import type { DataClaim, DataFacts, DataReply, WriteFailure } from "../../model/database/data.js";
import { cutFaultText } from "../../model/status/readiness.js";

/** How long a storage error must last, because a query's temporary files can fill a disk for a moment. Unit: ms. */
const GIVE_WAY_MS = 5000;
/** How long a server must answer nothing. Load, locks and a full pool still let it greet a connection. Unit: ms. */
const FROZEN_MS = 20_000;
/** The most that a gap between readings counts for. In a longer gap the agent was paused, and saw nothing. Unit: ms. */
const GAP_MAX_MS = 1000;

/**
 * The failure of a primary whose commits wait for a standby that it does not have. `syncFailure`: the witnesses have
 * recorded that, and this is why the wait has not ended nevertheless.
 */
export function waitForStandby(
  { awaitsStandby }: DataFacts,
  missed: readonly SiteId[],
  data: DataReply | undefined,
  syncFailure: string | undefined,
): WriteFailure | undefined {
  if (!awaitsStandby && missed.length === 0) return undefined;
  if (syncFailure !== undefined && !data?.isStrict)
    return withCause("its agent cannot end the wait of commits for a standby", syncFailure);
  const why = data?.isStrict
    ? "commits wait for a standby, because of `data.strict`: bring one back, or apply `strict: false`"
    : "commits wait for a lost standby until the witnesses have recorded its loss: bring back either";
  return { why, isStorage: false };
}

/** Why the source is not writable, if its server has said why it stopped, or a job why it failed. */
export function knownCause(
  { role, holdsCommits, whyStopped }: DataFacts,
  jobFailure: string | undefined,
): WriteFailure | undefined {
  if (role === "stopped") return withCause("it is not running", jobFailure ?? whyStopped);
  if (role === "standby") return withCause("it is read-only", jobFailure);
  return holdsCommits ? withCause("its commits are held back", jobFailure) : undefined;
}

function withCause(effect: string, cause: string | undefined): WriteFailure | undefined {
  return cause === undefined ? undefined : { why: cutFaultText(`${effect}: ${cause}`), isStorage: false };
}

export class DataWrites {
  unwritable: DataClaim["unwritable"];
  /** For how long the cause has been a storage error. */
  #storageMs = 0;
  /** For how long the server has answered nothing; null: it has answered, or that is unknown. */
  #silentMs: number | null = null;
  #readAtMonoMs = 0;

  onRead(failure: WriteFailure | undefined, isSilent: boolean, monoMs: number): void {
    const before = this.unwritable;
    const gapMs = Math.min(GAP_MAX_MS, Math.round(monoMs - this.#readAtMonoMs));
    this.#readAtMonoMs = monoMs;
    this.#storageMs = failure?.isStorage && before?.isStorage ? this.#storageMs + gapMs : 0;
    this.#silentMs = !isSilent ? null : this.#silentMs === null ? 0 : this.#silentMs + gapMs;
    this.unwritable = failure && { ...failure, forMs: before === undefined ? 0 : before.forMs + gapMs };
  }

  /**
   * Why the site should give way. Only a lasting storage error counts: any other cause is either intended, or may
   * follow the clients to the next site. A frozen server counts too, if leaving it loses nothing (`hasSynced`).
   */
  trouble(hasSynced: boolean): string | null {
    if (hasSynced && (this.#silentMs ?? 0) >= FROZEN_MS)
      return `its database is frozen: it has answered nothing for ${FROZEN_MS / 1000} s`;
    if (this.unwritable === undefined || this.#storageMs < GIVE_WAY_MS) return null;
    return cutFaultText(`its database takes no writes: ${this.unwritable.why}`);
  }
}
