/** For how long this host's primary database has taken no writes, and whether its site should give way. */

import type { SiteId } from "../../base/ids.js";
import type { DataClaim, DataFacts, DataReply, WriteFailure } from "../../model/database/data.js";
import { cutFaultText } from "../../model/status/readiness.js";

/** How long a storage error must last, because a query's temporary files can fill a disk for a moment. Unit: ms. */
const GIVE_WAY_MS = 5000;
/** The most that a gap between readings counts for. In a longer gap the agent was paused, and saw nothing. Unit: ms. */
const GAP_MAX_MS = 1000;

/** The failure of a primary whose commits wait for a standby that it does not have. */
export function waitForStandby(
  { awaitsStandby }: DataFacts,
  missed: readonly SiteId[],
  data: DataReply | undefined,
): WriteFailure | undefined {
  if (!awaitsStandby && missed.length === 0) return undefined;
  const why = data?.isStrict
    ? "commits wait for a standby, because of `data.strict`: bring one back, or apply `strict: false`"
    : "commits wait for a lost standby until the witnesses have recorded its loss: bring back either";
  return { why, isStorage: false };
}

export class DataWrites {
  unwritable: DataClaim["unwritable"];
  /** For how long the cause has been a storage error. */
  #storageMs = 0;
  #readAtMonoMs = 0;

  onRead(failure: WriteFailure | undefined, monoMs: number): void {
    const before = this.unwritable;
    const gapMs = Math.min(GAP_MAX_MS, Math.round(monoMs - this.#readAtMonoMs));
    this.#readAtMonoMs = monoMs;
    this.#storageMs = failure?.isStorage && before?.isStorage ? this.#storageMs + gapMs : 0;
    this.unwritable = failure && { ...failure, forMs: before === undefined ? 0 : before.forMs + gapMs };
  }

  /**
   * Why the site should give way. Only a lasting storage error counts: any other cause is either intended, or may
   * follow the clients to the next site.
   */
  get trouble(): string | null {
    if (this.unwritable === undefined || this.#storageMs < GIVE_WAY_MS) return null;
    return cutFaultText(`its database takes no writes: ${this.unwritable.why}`);
  }
}
