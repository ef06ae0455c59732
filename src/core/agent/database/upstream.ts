/** Which site a standby follows, and when it needs a rejoin (docs/internals/protocol.md, C7 and C8). */
import type { Epoch, SiteId } from "../../base/ids.js";
import type { SourceReading } from "../../model/database/data.js";
import type { SavedReply } from "../handover-state.js";

/** Time for a restart, a reconnection or a failover to happen before the agent steps in. Unit: ms. */
export const TIMEOUT_MS = 3000;
/** A reading of the source describes the present for this long. Unit: ms. */
const FRESH_MS = 1000;

export class Upstream {
  readonly #site: SiteId;
  #followed: { readonly site: SiteId; readonly atMonoMs: number } | null = null;
  /** When the last rejoin ended, or else when the database was first read. */
  triedAtMonoMs = 0;

  constructor(site: SiteId) {
    this.#site = site;
  }

  onFollowing(site: SiteId, atMonoMs: number): void {
    this.#followed = { site, atMonoMs };
  }

  onPrimary(): void {
    this.#followed = null;
  }

  /** The site that the database should follow now; null: none. `own`: the last epoch that this host has held. */
  wanted(reply: SavedReply | null, own: Epoch): SiteId | null {
    if (reply === null || reply.primary === this.#site || reply.primary !== reply.data?.source?.site)
      return null;
    // A deposed leader may name a source that this host has since replaced.
    const newestEpoch = Math.max(reply.over + 1, reply.coming ?? 0);
    return newestEpoch >= own ? reply.primary : null;
  }

  isFollowing(site: SiteId, monoMs: number): boolean {
    return this.#followed?.site === site && monoMs - this.#followed.atMonoMs < TIMEOUT_MS;
  }

  /**
   * Whether the source has been read just now, or since this standby last followed it or tried to. A source without new
   * readings may be an older copy that has started writable.
   */
  isSourceRead(reading: SourceReading | undefined, monoMs: number): boolean {
    const followedAtMonoMs = this.#followed?.atMonoMs ?? Number.NEGATIVE_INFINITY;
    const sinceMonoMs = Math.max(this.triedAtMonoMs, followedAtMonoMs + FRESH_MS);
    return reading !== undefined && monoMs - reading.ageMs >= Math.min(sinceMonoMs, monoMs - FRESH_MS);
  }
}
