/**
 * One witness's opinion of one group's `client` check. It shares nothing with the checks of the sites, so it cannot
 * change their loss statistics or prolong an abstention. Times are monotonic.
 *
 * Up: the check passes. Down: it has failed for `LASTING_MS`, and nothing explains that. Unknown: all that is between.
 */

import { answerLimitMs } from "../model/config.js";
import type { Opinion, ProbeResult } from "../model/observation.js";
import type {
  ClientCheck,
  ClientMeasurement,
  ClientOutage,
  ExpectedFailure,
} from "../model/status/clients.js";

/** Longer than the restart of a service, or a failover that goes well. Unit: ms. */
const LASTING_MS = 10_000;
/** A single result changes no opinion. */
const IN_A_ROW = 2;
const OUTAGES_MAX = 16;
/** How long to wait for a result, on top of twice the timeout. Unit: ms. */
const GIVE_UP_MS = 5000;

export class ClientWatch {
  readonly check: ClientCheck;
  opinion: Opinion = "unknown";
  /** The last answer that supports the opinion. */
  text = "no result yet";
  expected: ExpectedFailure | null = null;
  hasPassed = false;
  /** When the results that led to "up" or "down" began. */
  sinceMs = 0;
  #dueMs: number;
  #running: { readonly probe: number; readonly sentMs: number } | null = null;
  /** The latest results of one kind. */
  #run = { kind: "none", count: 0, unexpected: 0, sinceMs: 0 };
  #covered: { readonly fromMs: number; readonly untilMs: number } | null = null;
  #outages: readonly ClientOutage[] = [];

  constructor(check: ClientCheck, firstDueMs: number) {
    this.check = check;
    this.#dueMs = firstDueMs;
  }

  /** Whether to send a probe with that number now. */
  start(probe: number, nowMs: number): boolean {
    const [{ intervalMs }, timeoutMs] = [this.check, answerLimitMs(this.check)];
    if (this.#running !== null && nowMs - this.#running.sentMs > 2 * timeoutMs + GIVE_UP_MS)
      this.forget("the probe gave no result", nowMs);
    if (this.#running !== null || nowMs < this.#dueMs) return false;
    this.#running = { probe, sentMs: nowMs };
    this.#dueMs += intervalMs * (Math.floor((nowMs - this.#dueMs) / intervalMs) + 1);
    return true;
  }

  /** Brings the next probe forward, to at most `everyMs` after the last one. */
  hurry(everyMs: number): void {
    if (this.#running === null && this.#covered !== null)
      this.#dueMs = Math.min(this.#dueMs, this.#covered.untilMs + everyMs);
  }

  get isFailing(): boolean {
    return this.#run.kind === "failure";
  }

  /** This witness has not watched for a while, so it starts over. */
  forget(why: string, nowMs: number): void {
    this.#running = null;
    this.#covered = null;
    this.#dueMs = Math.min(this.#dueMs, nowMs);
    this.#run = { kind: "none", count: 0, unexpected: 0, sinceMs: nowMs };
    this.#settle("unknown", why);
  }

  /** `explain`: why a probe sent then may fail, when probes have failed for that long. */
  onResult(
    probe: number,
    result: ProbeResult,
    explain: (sentMs: number, failingMs: number) => ExpectedFailure | null,
  ): void {
    if (this.#running?.probe !== probe) return;
    const { sentMs } = this.#running;
    this.#running = null;
    const kind = result.kind === "ok" ? "pass" : result.kind === "failed" ? "none" : "failure";
    if (kind !== this.#run.kind) this.#run = { kind, count: 0, unexpected: 0, sinceMs: sentMs };
    const run = this.#run;
    const isRepeated = ++run.count >= IN_A_ROW;
    if (kind === "none") this.#covered = null;
    else this.#measure(kind === "pass", sentMs);
    if (kind === "pass") this.hasPassed = true;
    if (!isRepeated && this.opinion !== "unknown") return;
    if (kind !== "failure") return this.#settle(kind === "pass" ? "up" : "unknown", result.text);
    const expected = explain(sentMs, sentMs - run.sinceMs);
    run.unexpected = expected === null ? run.unexpected + 1 : 0;
    const isLasting = run.unexpected >= IN_A_ROW && sentMs - run.sinceMs >= LASTING_MS;
    if (isLasting || this.opinion === "down") this.#settle("down", result.text);
    else this.#settle("unknown", result.text, expected);
  }

  /** `offsetMs`: from monotonic time to cluster time. */
  measurement(offsetMs: number): ClientMeasurement | undefined {
    if (this.#covered === null) return undefined;
    const at = (ms: number): number => Math.max(0, Math.round(ms + offsetMs));
    return {
      intervalMs: this.check.intervalMs,
      fromMs: at(this.#covered.fromMs),
      untilMs: at(this.#covered.untilMs),
      outages: this.#outages.map(({ fromMs, untilMs, resolutionMs }) => ({
        fromMs: at(fromMs),
        untilMs: untilMs === null ? null : at(untilMs),
        resolutionMs: Math.round(resolutionMs),
      })),
    };
  }

  #settle(opinion: Opinion, text: string, expected: ExpectedFailure | null = null): void {
    if (opinion !== this.opinion) this.sinceMs = this.#run.sinceMs;
    this.opinion = opinion;
    this.text = text;
    this.expected = expected;
  }

  #measure(isPass: boolean, sentMs: number): void {
    if (this.#covered === null) this.#outages = [];
    const { fromMs = sentMs, untilMs = sentMs } = this.#covered ?? {};
    const [last, gapMs] = [this.#outages.at(-1), sentMs - untilMs];
    this.#covered = { fromMs, untilMs: sentMs };
    if (isPass && last?.untilMs === null) {
      const resolutionMs = Math.max(last.resolutionMs, gapMs);
      this.#outages = this.#outages.with(-1, { ...last, untilMs: sentMs, resolutionMs });
    } else if (!isPass && last?.untilMs !== null) {
      const dropped = this.#outages.at(-OUTAGES_MAX);
      this.#covered = { fromMs: dropped?.untilMs ?? fromMs, untilMs: sentMs };
      this.#outages = [...this.#outages, { fromMs: sentMs, untilMs: null, resolutionMs: gapMs }].slice(
        -OUTAGES_MAX,
      );
    }
  }
}
