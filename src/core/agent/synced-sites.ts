/**
 * Keeps the log's `synced` sites, and those that the primary's commits wait for, in step (docs/internals/protocol.md,
 * C6).
 *
 * Invariant: commits wait for every site that the log names, or that a request in flight could still add. So:
 * - a site is requested only when commits wait for it, and it has stored everything from before they did;
 * - the setting changes only while this process's latest request is the committed one. Requests are compare-and-set, so
 *   no earlier one, even of an earlier process, can be applied after that.
 */
import type { Epoch, SiteId } from "../base/ids.js";
import type { DataFacts, DataReply, DataSource, SyncRequest } from "../model/data.js";
import type { Followers } from "./followers.js";

export function isSameSites(one: readonly SiteId[], other: readonly SiteId[]): boolean {
  return one.length === other.length && one.every((site) => other.includes(site));
}

export class SyncedSites {
  readonly #site: SiteId;
  #token: number;
  #latest: SyncRequest | null = null;
  #isCommitted = false;
  /** The sites of the last request. They outlast a reset, because the request may still be applied. */
  #requested: readonly SiteId[] = [];
  /** By site: the primary's position when commits began to wait for it. */
  #marks = new Map<SiteId, number>();

  /** `incarnation` is random, so the tokens that are counted from it are this process's own. */
  constructor(site: SiteId, incarnation: number) {
    this.#site = site;
    this.#token = incarnation;
  }

  /** What the next report asks for. */
  get request(): SyncRequest | null {
    return this.#isCommitted ? null : this.#latest;
  }

  /** The sites that commits must wait for when the source resumes. */
  required(source: DataSource | undefined): readonly SiteId[] {
    return [...new Set([...(source?.synced ?? []), ...this.#requested])];
  }

  /** The database is no longer the running primary. */
  reset(): void {
    this.#latest = null;
    this.#isCommitted = false;
    this.#marks.clear();
  }

  onSyncBegun(): void {
    this.#marks.clear();
  }

  onSyncDone({ waitsFor = [], position }: DataFacts): void {
    this.#marks = new Map(waitsFor.map((site) => [site, position]));
  }

  /** Returns true if it has made a new request. */
  update(
    epoch: Epoch,
    { source, isSynchronous }: DataReply,
    facts: DataFacts,
    followers: Followers,
  ): boolean {
    const isAwaited = (site: SiteId): boolean =>
      facts.waitsFor?.includes(site) === true && !followers.isLost(site);
    for (const site of this.#marks.keys()) if (!isAwaited(site)) this.#marks.delete(site);
    const caughtUp = followers.streaming
      .filter(({ site, position }) => position >= (this.#marks.get(site) ?? Number.POSITIVE_INFINITY))
      .map(({ site }) => site);
    const latest = this.#latest;
    const synced =
      isSynchronous && source?.site === this.#site
        ? [...new Set([...(latest ?? source).synced, ...caughtUp])].filter(isAwaited).sort()
        : [];
    const after = source?.token ?? 0;
    const isCurrent = latest?.epoch === epoch && isSameSites(latest.synced, synced);
    this.#isCommitted = isCurrent && latest.token === after;
    if (this.#isCommitted || (isCurrent && latest.after === after)) return false;
    this.#latest = { epoch, after, token: ++this.#token, synced };
    this.#requested = synced;
    return true;
  }

  /** The sites that a `sync` job should set now; null: none is due. `mayAdd`: also those that are not synced yet. */
  due(facts: DataFacts, followers: Followers, mayAdd: boolean): readonly SiteId[] | null {
    if (this.#latest === null || !this.#isCommitted) return null;
    const { synced } = this.#latest;
    const joining = followers.streaming
      .map(({ site }) => site)
      .filter(
        (site) => mayAdd && !synced.includes(site) && (this.#marks.has(site) || followers.isClose(site)),
      );
    const sites = [...synced, ...joining].sort();
    const isInPlace = facts.holdsCommits !== true && isSameSites(facts.waitsFor ?? [], sites);
    return isInPlace && joining.every((site) => this.#marks.has(site)) ? null : sites;
  }
}
