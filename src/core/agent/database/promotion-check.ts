/**
 * The last check before a database is made writable (docs/internals/protocol.md, C8 and C9): the source must have what
 * it once had, and a standby what was confirmed in its name.
 *
 * The leader says what is expected (health/database/expected.ts), and expects no confirmations in a forced move. The
 * check has two stages, because an ordinary reading may be older than that expectation:
 *
 * 1. `passes` accepts any reading that lacks nothing, unless fingerprints have to be compared. It fails none.
 * 2. Otherwise an `inspect` or `start` job takes a fresh reading, and `evaluate` decides. Only here may a source lack
 *    what a crash can take, up to `data.loss`. For a standby, see `isShortOf` in confirmations.ts.
 */
import type { SiteId } from "../../base/ids.js";
import {
  type Behind,
  type DataFacts,
  type DataReply,
  type Expected,
  mayBeWritable,
  NOTHING_EXPECTED,
  type SourceReading,
} from "../../model/database/data.js";
import { type Branch, evaluateHistory, longest, newestOf, shortfall } from "../../model/database/history.js";
import { type MissingLog, missingLog } from "../../model/database/resumed.js";
import { describeBehind, forceCommand } from "../../model/database/text.js";
import type { StepOutcome } from "../../model/state.js";
import { isShortOf } from "./confirmations.js";
import type { DataJob } from "./job.js";

/** What the agent knows at this moment. */
export interface Known {
  readonly facts: DataFacts;
  readonly data: DataReply | undefined;
  readonly reading: SourceReading | undefined;
  /** This server replaces, or may replace, its site's former leader, so it need not match the other sites. */
  readonly isSuccessor: boolean;
}

export class PromotionCheck {
  readonly #group: string;
  readonly #site: SiteId;
  /** The database has passed, and has not been seen read-only since. */
  #hasPassed = false;
  /** The server's directory may have been replaced since an agent last promoted it. */
  #wasDown: boolean;
  /** This process has read the database as the source, so it need not wait for the standbys' reports. */
  #hasWatched = false;
  /** The server has passed as a primary, and no other has led its site since. */
  #hasLed = false;
  /** The history in the database's last reading since it passed. */
  #branches: readonly Branch[] = [];
  /** The last reading in which the database was not writable. */
  #lastReadOnly: DataFacts | undefined;
  /** What was known when the running job began; null: that job is not for this check. */
  #asked: Known | null = null;
  /** The log that the database lacked, within `loss`, when it last passed. */
  #missing: MissingLog | undefined;
  /** The log that the database lacked when it last became writable. */
  resumedWithout: MissingLog | undefined;
  /** Why the source has failed the check. */
  behind: Behind | undefined;
  /** Somebody else has made the database writable, and it has failed the check or could not be checked. */
  isWronglyWritable = false;

  constructor(group: string, site: SiteId, wasDown: boolean) {
    this.#group = group;
    this.#site = site;
    this.#wasDown = wasDown;
  }

  /** Earlier results no longer apply. */
  reset(): void {
    this.behind = undefined;
    this.#asked = null;
    this.#missing = undefined;
    this.#hasWatched = false;
  }

  onRead(facts: DataFacts): void {
    if (!mayBeWritable(facts)) this.#lastReadOnly = facts;
    if (facts.member === "spare") this.#hasLed = false;
  }

  onReadOnly(): void {
    this.#hasPassed = false;
    this.isWronglyWritable = false;
    this.#wasDown = true;
    this.#branches = [];
  }

  /** `hasAbandoned`: the job had `abandons`. */
  onPromoted(hasAbandoned: boolean): void {
    this.#hasPassed = true;
    if (hasAbandoned) this.#onResumed();
  }

  /** Keeps the first measurement of a loss, because only that one was compared with the reading from before it. */
  #onResumed(): void {
    if (this.#missing !== undefined && this.#missing.id !== this.resumedWithout?.id)
      this.resumedWithout = this.#missing;
    this.#missing = undefined;
  }

  /** Whether the history is shorter than at the last reading: a quick restore may fit between two of them. */
  hasShrunk({ history }: DataFacts): boolean {
    return history !== undefined && shortfall(history.branches, this.#branches) > 0;
  }

  /** Takes a reading of the writable source; returns whether others may rely on it. */
  onPrimary(known: Known): boolean {
    this.#hasPassed = this.passes(known);
    if (!this.#hasPassed) return false;
    this.#hasWatched = true;
    this.#hasLed = true;
    if (known.facts.history !== undefined) this.#branches = newestOf(known.facts.history);
    return true;
  }

  passes(known: Known): boolean {
    if (this.#hasPassed) return true;
    if (!this.#isSource(known)) return this.#hasConfirmed(known);
    const { reached, elsewhere, doubt } = expectedOf(known);
    // Only the `inspect` job compares fingerprints. A successor has been a standby, and its election must not wait for
    // a job.
    const mayBeRewritten = this.#wasDown && (this.#hasWatched || !known.isSuccessor);
    if (mayBeRewritten && reached.some(({ fingerprint }) => fingerprint !== undefined)) return false;
    const own = known.facts.history?.branches ?? [];
    return (
      doubt === undefined && !this.#isPending(known) && shortfall(own, longest(reached, elsewhere)) === 0
    );
  }

  /** The job whose reading decides the check; null: a standby's report is still awaited. */
  jobFor(known: Known): DataJob | null {
    if (!this.#isSource(known)) return { kind: "start" };
    return this.#isPending(known) ? null : this.inspection(known);
  }

  inspection(known: Known): DataJob {
    return { kind: "inspect", expected: expectedOf(known).reached };
  }

  onBegun(known: Known): void {
    this.#asked = known;
  }

  /** The outcome of a job that has just ended: a failure, if it was for this check and the database has not passed. */
  evaluate(job: DataJob, outcome: StepOutcome, now: Known): StepOutcome {
    const asked = this.#asked;
    this.#asked = null;
    if (asked === null || job.kind === "stop") return outcome;
    const failure = (message: string, retriable: boolean): StepOutcome => ({
      ...outcome,
      kind: "failed",
      code: "database_behind",
      message,
      retriable,
    });
    if (job.kind === "start") {
      if (outcome.kind !== "done" || this.#hasConfirmed(now)) return outcome;
      // Somebody else has made the standby writable. Once it is read-only again, it can be compared.
      this.isWronglyWritable = now.facts.role === "primary";
      const remedy = `bring the former primary back, or accept the loss with ${forceCommand(this.#group, this.#site)}`;
      // The failure is retriable, because the standby may still be replaying its log.
      return failure(`the standby does not show all that was confirmed in its name: ${remedy}`, true);
    }
    const { role, history } = now.facts;
    if (outcome.kind !== "done" || history === undefined) {
      this.isWronglyWritable = role === "primary" && this.#wasDown && !this.#hasPassed;
      return outcome.kind === "done" ? failure("its history is not known", true) : outcome;
    }
    // The standbys of a running primary may have overtaken this reading.
    const expected = expectedOf(role === "primary" ? asked : now);
    // An election within a site is a failover, which may lose up to `data.loss`.
    const isElected = now.isSuccessor && !this.#hasLed;
    const durable = history.durable === undefined ? expected.reached : (expected.durable ?? []);
    this.behind = evaluateHistory(history, { ...expected, durable: isElected ? [] : durable });
    this.#hasPassed = this.behind === undefined;
    this.#missing = this.#hasPassed
      ? missingLog(history.branches, expected.reached, role === "primary")
      : undefined;
    if (role === "primary") this.#onResumed();
    this.isWronglyWritable = role === "primary" && !this.#hasPassed;
    return this.behind === undefined
      ? outcome
      : failure(describeBehind(this.behind, this.#group, this.#site), false);
  }

  /** What the source gives up if it is promoted now. */
  abandons(known: Known): readonly Branch[] | undefined {
    if (!this.#isSource(known) || known.facts.member === "spare") return undefined;
    const { reached, abandons } = expectedOf(known);
    const { role, history } = known.facts;
    const isShort = role !== "primary" && shortfall(history?.branches ?? [], reached) > 0;
    return abandons ?? (isShort ? reached : undefined);
  }

  #isSource({ data }: Known): boolean {
    return data?.source?.site === this.#site;
  }

  #isPending({ data, facts }: Known): boolean {
    const hasKeptRunning = facts.role === "primary" && !this.#wasDown;
    const knowsEnough = this.#hasWatched && data?.source?.token !== 0;
    return data?.expected?.isPending === true && !knowsEnough && !hasKeptRunning;
  }

  #hasConfirmed({ data, facts }: Known): boolean {
    const confirmed = data?.expected?.confirmed.find(({ site }) => site === this.#site);
    // A promotion drops an incomplete last record, and new writes hide a gap, so the reading before it counts.
    const compared = facts.role === "primary" ? (this.#lastReadOnly ?? facts) : facts;
    return !isShortOf(compared, confirmed?.position ?? 0);
  }
}

function expectedOf({ data, reading, isSuccessor }: Known): Expected {
  const expected = data?.expected ?? NOTHING_EXPECTED;
  return {
    ...expected,
    reached: longest(expected.reached, reading?.branches ?? []),
    durable: longest(expected.durable ?? [], reading?.durable ?? []),
    elsewhere: isSuccessor ? [] : longest(expected.elsewhere, confirmedByAll(expected, reading)),
  };
}

/**
 * What every standby had confirmed at the source's last reading, if one of them can take over. Their own reports come
 * through the leader, so a server that restarts quickly would be compared with outdated ones.
 */
function confirmedByAll(expected: Expected, reading: SourceReading | undefined): readonly Branch[] {
  const head = reading?.branches?.at(-1);
  if (reading === undefined || head === undefined) return [];
  if (expected.elsewhere.length === 0 || expected.confirmed.length === 0) return [];
  const lags = expected.confirmed.map(
    ({ site }) => reading.position - (reading.followers.find((one) => one.site === site)?.position ?? 0),
  );
  const length = head.length - Math.max(0, ...lags);
  return length > 0 ? [{ id: head.id, length }] : [];
}
