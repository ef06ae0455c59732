/** How well the other sites keep up with this host's primary database, according to its successive readings. */
import type { SiteId } from "../../base/ids.js";
import type { DataFacts, Follower } from "../../model/database/data.js";

/** How long a follower may go unlisted, because a dying primary loses its healthy followers first. Unit: ms. */
const ABSENT_MS = 1000;
/** How long a follower may make no progress. Behind a dead link, it stays listed for up to a minute. Unit: ms. */
const STALLED_MS = 3000;
/** A follower is close if it has everything that was written until this long ago. Unit: ms. */
const CLOSE_MS = 1000;

interface Progress extends Follower {
  readonly listedAtMonoMs: number;
  /** When the follower last advanced, or had everything. */
  readonly movedAtMonoMs: number;
  /** A past position of the primary, which the follower has yet to reach. */
  readonly goal: { readonly position: number; readonly atMonoMs: number };
  /** The follower has everything that was written up to this time. */
  readonly completeToMonoMs: number;
}

export class Followers {
  readonly #sites = new Map<SiteId, Progress>();
  /** By site: what has been confirmed in its name, by any server, since commits began to wait for it. */
  #awaited = new Map<SiteId, number>();
  /** By site: when another server last streamed under its name. */
  readonly #impersonated = new Map<SiteId, number>();
  readonly #sinceMonoMs: number;
  #readAtMonoMs: number;

  constructor(monoMs: number) {
    this.#sinceMonoMs = monoMs;
    this.#readAtMonoMs = monoMs;
  }

  onRead(primary: DataFacts, monoMs: number): void {
    this.#readAtMonoMs = monoMs;
    const present = { position: primary.position, atMonoMs: monoMs };
    for (const { site, position } of primary.followers ?? []) {
      const last = this.#sites.get(site);
      const goal = last === undefined || position >= primary.position ? present : last.goal;
      const hasReached = position >= goal.position;
      this.#sites.set(site, {
        site,
        position,
        listedAtMonoMs: monoMs,
        movedAtMonoMs:
          last === undefined || hasReached || position > last.position ? monoMs : last.movedAtMonoMs,
        goal: hasReached ? present : goal,
        completeToMonoMs: hasReached ? goal.atMonoMs : (last?.completeToMonoMs ?? Number.NEGATIVE_INFINITY),
      });
    }
    for (const { site, listedAtMonoMs } of this.#sites.values())
      if (monoMs - listedAtMonoMs > ABSENT_MS) this.#sites.delete(site);
    const { followers = [], impostors = [], waitsFor = [] } = primary;
    this.#awaited = new Map(waitsFor.map((site) => [site, this.#awaited.get(site) ?? 0]));
    for (const { site, position } of [...followers, ...impostors])
      if (position > (this.#awaited.get(site) ?? position)) this.#awaited.set(site, position);
    for (const { site } of impostors) this.#impersonated.set(site, monoMs);
  }

  /** Like `streaming`, but includes every confirmation that has released a commit in a site's name. */
  get confirmed(): readonly Follower[] {
    const awaited = [...this.#awaited].flatMap(([site, position]) =>
      position > 0 ? { site, position } : [],
    );
    return [...this.streaming.filter(({ site }) => !this.#awaited.get(site)), ...awaited];
  }

  /** For how long the database has been read as a primary. */
  get watchedMs(): number {
    return this.#readAtMonoMs - this.#sinceMonoMs;
  }

  get streaming(): readonly Follower[] {
    return [...this.#sites.values()].map(({ site, position }) => ({ site, position }));
  }

  /** Whether commits that wait for the site would hang, or be released by another server. */
  isLost(site: SiteId): boolean {
    return this.#isImpersonated(site) || this.#isSilent(site);
  }

  /** The sites that commits wait for in vain. */
  get missed(): readonly SiteId[] {
    return [...this.#awaited.keys()].filter((site) => this.#isSilent(site) && !this.#isImpersonated(site));
  }

  /** Whether the site's confirmed position is known, so that an older copy of its database would be recognised. */
  hasConfirmed(site: SiteId): boolean {
    return (this.#awaited.get(site) ?? 0) > 0;
  }

  /** Whether the site now streams from a position below the one that it had confirmed. */
  hasGoneBack(site: SiteId): boolean {
    return (this.#sites.get(site)?.position ?? Number.POSITIVE_INFINITY) < (this.#awaited.get(site) ?? 0);
  }

  #isSilent(site: SiteId): boolean {
    const last = this.#sites.get(site);
    return last === undefined
      ? this.watchedMs > ABSENT_MS
      : this.#readAtMonoMs - last.movedAtMonoMs > STALLED_MS;
  }

  /** Whether commits could begin to wait for the site without a long pause. */
  isClose(site: SiteId): boolean {
    if (this.#isImpersonated(site)) return false;
    const last = this.#sites.get(site);
    return (
      last?.listedAtMonoMs === this.#readAtMonoMs && this.#readAtMonoMs - last.completeToMonoMs <= CLOSE_MS
    );
  }

  #isImpersonated(site: SiteId): boolean {
    return this.#readAtMonoMs - (this.#impersonated.get(site) ?? Number.NEGATIVE_INFINITY) <= STALLED_MS;
  }
}
