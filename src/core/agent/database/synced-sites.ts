/**
 * Keeps two lists in step: the log's `synced` sites, and the sites that the primary's commits wait for
 * (docs/internals/protocol.md, C6).
 *
 * Invariant: commits wait for every site that the log names, or that a request in flight could still add. So:
 * - a site is requested only when commits wait for it, and it has stored everything written before that wait began;
 * - the setting changes only while this process's latest request is the committed one. Requests are compare-and-set, so
 *   no earlier one, even of an earlier process, can be applied after that.
 *
 * With `data.strict`, commits always wait for a standby. The last synced sites stay synced when they are lost, so that
 * they can still take over.
 *
 * A site that is shutting down is dropped like a lost one, but while it still confirms commits, so that none waits.
 */
import type { Epoch, SiteId } from "../../base/ids.js";
import type { DataFacts, DataReply, DataSource, SyncRequest } from "../../model/database/data.js";
import type { Followers } from "./followers.js";
import type { DataJob } from "./job.js";

type Sync = Extract<DataJob, { kind: "sync" }>;

function isSameSites(one: readonly SiteId[], other: readonly SiteId[]): boolean {
  return one.length === other.length && one.every((site) => other.includes(site));
}

export function isInEffect({ sites, awaitsStandby }: Sync, facts: DataFacts): boolean {
  const isAwaitingAlike = (facts.awaitsStandby === true) === (awaitsStandby === true);
  return facts.holdsCommits !== true && isAwaitingAlike && isSameSites(facts.waitsFor ?? [], sites);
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
  /** The sites that are to be dropped, or kept out, because they are shutting down. */
  #shuttingDown: readonly SiteId[] = [];

  /** Tokens count up from `incarnation`, which is random, so that no other process uses the same ones. */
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

  /**
   * Whether the job makes commits wait for a lost site that the latest request leaves out. Such a job would hold up the
   * next one, which ends that wait.
   */
  isOutdated({ sites }: Sync, followers: Followers | null): boolean {
    return sites.some((site) => followers?.isLost(site) !== false && !this.#latest?.synced.includes(site));
  }

  onSyncBegun(): void {
    this.#marks.clear();
  }

  onSyncDone({ waitsFor = [], position }: DataFacts): void {
    this.#marks = new Map(waitsFor.map((site) => [site, position]));
  }

  /** Works out which sites should be synced. Returns true if that has led to a new request. */
  update(
    epoch: Epoch,
    { source, isSynchronous, isStrict, shuttingDown = [] }: DataReply,
    facts: DataFacts,
    followers: Followers,
  ): boolean {
    const hasOther = source?.synced.some((site) => !shuttingDown.includes(site) && !followers.isLost(site));
    this.#shuttingDown = isStrict && !hasOther ? [] : shuttingDown;
    const isAwaited = (site: SiteId): boolean =>
      facts.waitsFor?.includes(site) === true &&
      !this.#shuttingDown.includes(site) &&
      !followers.isLost(site) &&
      !(isStrict && followers.hasGoneBack(site));
    for (const site of this.#marks.keys()) if (!isAwaited(site)) this.#marks.delete(site);
    const caughtUp = followers.streaming
      .filter(({ site, position }) => position >= (this.#marks.get(site) ?? Number.POSITIVE_INFINITY))
      .map(({ site }) => site);
    const latest = this.#latest;
    const live =
      isSynchronous && source?.site === this.#site
        ? [...new Set([...(latest ?? source).synced, ...caughtUp])].filter(isAwaited).sort()
        : [];
    const mayStay = (site: SiteId): boolean =>
      followers.missed.includes(site) && followers.hasConfirmed(site) && !followers.hasGoneBack(site);
    const synced = isStrict && live.length === 0 ? (latest?.synced.filter(mayStay) ?? []) : live;
    const after = source?.token ?? 0;
    const isCurrent = latest?.epoch === epoch && isSameSites(latest.synced, synced);
    this.#isCommitted = isCurrent && latest.token === after;
    if (this.#isCommitted || (isCurrent && latest.after === after)) return false;
    this.#latest = { epoch, after, token: ++this.#token, synced };
    this.#requested = synced;
    return true;
  }

  /** The `sync` job that is due, if any. `mayAdd`: the job may include sites that are not synced yet. */
  due(
    facts: DataFacts,
    followers: Followers,
    { mayAdd, isStrict }: Record<"mayAdd" | "isStrict", boolean>,
  ): Sync | null {
    if (this.#latest === null || !this.#isCommitted) return null;
    const { synced } = this.#latest;
    const joining = followers.streaming
      .map(({ site }) => site)
      .filter((site) => !this.#shuttingDown.includes(site))
      .filter(
        (site) => mayAdd && !synced.includes(site) && (this.#marks.has(site) || followers.isClose(site)),
      );
    const sites = [...synced, ...joining].sort();
    const job: Sync = { kind: "sync", sites, ...(isStrict && sites.length === 0 && { awaitsStandby: true }) };
    return isInEffect(job, facts) && joining.every((site) => this.#marks.has(site)) ? null : job;
  }
}
