/**
 * How long targets have been failing, by this witness's own probes. Only reports use this.
 *
 * A verdict is only as old as the majority behind it: it leaves out detection, and any time without a leader.
 */
import { memoize } from "../../base/memoize.js";
import { type Detector, evaluateTarget } from "../../health/health.js";
import { agentTarget } from "../../model/agents/lease.js";
import type { TargetKey } from "../../model/config.js";
import { lookup } from "../../model/group.js";
import type { WitnessRecord } from "../../model/state.js";
import type { WitnessContext } from "../witness-context.js";

/** A witness that is alone with a failure for this long has a bad path, not just a head start. Unit: ms. */
const OUTVOTED_MS = 10_000;
const COUNT_EVERY_MS = 1000;

const downIn = memoize(({ observations }: WitnessRecord) =>
  Object.entries(observations).flatMap(([target, { opinion, sinceMs }]) =>
    opinion === "down" ? { target: target as TargetKey, sinceMs } : [],
  ),
);

export class FailureAges {
  readonly #context: WitnessContext;
  readonly #detector: Pick<Detector, "timesOf">;
  /** The targets that failed here while a majority saw them up, and have not passed since. */
  #outvoted: ReadonlySet<TargetKey> = new Set();
  #countedAtMonoMs = Number.NEGATIVE_INFINITY;
  /** Without a leader, the opinions in the log are old. */
  #ledSinceMonoMs = 0;

  constructor(context: WitnessContext, detector: Pick<Detector, "timesOf">) {
    this.#context = context;
    this.#detector = detector;
  }

  onTick(): void {
    const { state, role, monoMs } = this.#context;
    const { config, witnesses } = state;
    if (config === null || monoMs - this.#countedAtMonoMs < COUNT_EVERY_MS) return;
    this.#countedAtMonoMs = monoMs;
    const { nowMs } = this.#context.moment;
    if (role.leader === null) this.#ledSinceMonoMs = monoMs;
    const outvoted = this.#down.filter(
      ({ target, sinceMs }) =>
        this.#outvoted.has(target) ||
        (Math.min(nowMs - sinceMs, monoMs - this.#ledSinceMonoMs) > OUTVOTED_MS &&
          evaluateTarget(config, target, { required: true }, witnesses).verdict === "up"),
    );
    this.#outvoted = new Set(outvoted.map(({ target }) => target));
  }

  /** Whether the target's failure is only that of this witness's path. */
  isOutvoted(target: TargetKey): boolean {
    return this.#outvoted.has(target);
  }

  /** By target that this witness has reported down. Unit: ms. */
  all(): Record<string, number> {
    const ages: Record<string, number> = {};
    for (const { target } of this.#down) {
      const ageMs = this.of(target);
      if (ageMs !== undefined) ages[target] = ageMs;
    }
    return ages;
  }

  /** Undefined: this witness cannot date the failure. Unit: ms. */
  of(target: TargetKey): number | undefined {
    const times = this.#detector.timesOf(target);
    if (times?.failingSinceMs == null || this.#outvoted.has(target)) return undefined;
    // An agent's failure is dated from its last good report.
    if (times.answeredMs === null && target.includes(`/${agentTarget("")}`)) return undefined;
    return Math.max(0, Math.round(this.#context.monoMs - times.failingSinceMs));
  }

  get #down(): ReturnType<typeof downIn> {
    const record = lookup(this.#context.state.witnesses, this.#context.self);
    return record === undefined ? [] : downIn(record);
  }
}
