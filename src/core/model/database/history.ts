/**
 * What a database contains, in a form that shows whether it has gone back in time (docs/internals/protocol.md, C8).
 *
 * A position alone cannot show that: a restored server may begin another branch, and pass the old position there.
 */
import type { SiteId } from "../../base/ids.js";
import type { Behind } from "./data.js";
import { formatBytes } from "./text.js";

/** A driver reports at most this many branches, the newest ones. */
export const BRANCHES_MAX = 16;
/** Fewer branches are compared than reported, so that one which a driver no longer lists does not look lost. */
const COMPARED_MAX = 4;

/** The writes that one primary has made in a row, such as a timeline of PostgreSQL. */
export interface Branch {
  /** The same on every server that has any of these writes, and different in an unrelated database. */
  readonly id: string;
  /** How much of the branch this server has. */
  readonly length: number;
  /**
   * Identifies a primary's last write, in its driver's own format. An older copy that somebody starts writable
   * continues the same branch, and may pass its former length with other writes.
   */
  readonly fingerprint?: string;
}

/** A restart, a promotion, or a crash that loses no write never shortens or renames a branch. */
export interface DataHistory {
  /** Oldest first. A primary's last branch is the one that it writes, even while that is empty. */
  readonly branches: readonly Branch[];
  /** True: lengths are numbers of transactions. Absent: bytes. */
  readonly isCounted?: boolean;
  /**
   * For a kind that reports writes before they are on disk: the part of `branches` that a power cut cannot take, or
   * none if that is not known. Absent: a crash takes nothing that the server has reported.
   */
  readonly durable?: readonly Branch[];
  /** Set only by an `inspect` job: the database has a different write where one of the job's fingerprints was taken. */
  readonly isRewritten?: boolean;
}

/** Adds a primary's fingerprint, if it has one, to the branch that it writes. */
export function withFingerprint(history: DataHistory, fingerprint: string | null): DataHistory {
  const last = history.branches.at(-1);
  if (last === undefined || fingerprint === null) return history;
  return { ...history, branches: history.branches.with(-1, { ...last, fingerprint }) };
}

/** The branches against which a later reading is checked. */
export function newestOf(history: DataHistory | undefined): readonly Branch[] {
  return history?.branches.slice(-COMPARED_MAX) ?? [];
}

/** How much of `expected` a database lacks. Infinite if it has none of those branches. */
export function shortfall(own: readonly Branch[], expected: readonly Branch[]): number {
  const lengths = new Map(own.map(({ id, length }) => [id, length]));
  if (expected.length > 0 && !expected.some(({ id }) => lengths.has(id))) return Number.POSITIVE_INFINITY;
  return expected.reduce((sum, { id, length }) => sum + Math.max(0, length - (lengths.get(id) ?? 0)), 0);
}

/** Merges the lists: each branch appears once, with its greatest length and its latest fingerprint. */
export function longest(...lists: readonly (readonly Branch[])[]): readonly Branch[] {
  const merged = new Map<string, Branch>();
  for (const branch of lists.flat()) {
    const known = merged.get(branch.id) ?? branch;
    merged.set(branch.id, known.length > branch.length ? { ...branch, ...known } : { ...known, ...branch });
  }
  return [...merged.values()].slice(-BRANCHES_MAX);
}

/** What the source is compared with. */
export interface HistoryLimits {
  /** What the source is known to have had. It may lack up to `lossBytes` of that. */
  readonly reached: readonly Branch[];
  /** The part of `reached` that no crash can have taken, and that it must have. Absent: none is known. */
  readonly durable?: readonly Branch[];
  readonly lossBytes: number;
  /** The writes that a move to another site would keep. The source must have them all, whatever `lossBytes` allows. */
  readonly elsewhere: readonly Branch[];
  /** Why no history can be shown to be the newest (`doubt` is the wire name). */
  readonly doubt?: string;
  /** The sites whose writes are in `elsewhere` although no failover would go there. Used only to name a site. */
  readonly later?: readonly SiteHistory[];
}

export interface SiteHistory {
  readonly site: SiteId;
  readonly branches: readonly Branch[];
}

/** Why the source may not resume with this history; undefined if it may. */
export function evaluateHistory(history: DataHistory, limits: HistoryLimits): Behind | undefined {
  const [branches, why] = [newestOf(history), whyBehind(history, limits)];
  if (why !== null) return behindAnother(history, limits.later) ?? { branches, why };
  return limits.doubt === undefined ? undefined : { branches, why: limits.doubt, isUnproven: true };
}

/** Names a site that has writes which this history lacks; undefined if there is none. */
export function behindAnother(history: DataHistory, later: readonly SiteHistory[] = []): Behind | undefined {
  const newer = later.find(({ branches }) => shortfall(history.branches, branches) > 0)?.site;
  return newer && { branches: newestOf(history), newer, why: `site ${newer} has writes that it lacks` };
}

function whyBehind(
  { branches, isCounted, isRewritten }: DataHistory,
  { reached, durable = [], lossBytes, elsewhere }: HistoryLimits,
): string | null {
  const missing = shortfall(branches, reached);
  if (missing === Number.POSITIVE_INFINITY) return "it is new, or much older than it was";
  if (isCounted === true && missing > 0) return `it lacks up to ${missing} of the transactions that it had`;
  if (missing > lossBytes) return `it lacks ${formatBytes(missing)} of the log that it had`;
  if (isRewritten === true) return "it lacks writes that it had, although its log is long enough";
  if (shortfall(branches, elsewhere) > 0) return "another site has writes that it lacks";
  return shortfall(branches, durable) > 0
    ? `it lacks ${formatBytes(missing)} of the log that it had, more than a crash can lose`
    : null;
}
