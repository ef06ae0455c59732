/**
 * How unlikely is a run of silences? The statistics behind "down because nothing answers".
 *
 * A path is the network route from this witness to one host. A live target produces a run of n silences when n
 * consecutive probes are lost:
 *
 *     chance(n) = h(0) · h(1) · … · h(n−1),   h(d) = P(silence | alive, and the d probes before were silent)
 *
 * A single h for all d models independent loss; h(0) and one other value model a first-order Markov chain. Neither is
 * safe: on a link with short outages as well as light random loss (Gilbert-Elliott), h *grows* with d, and averaging
 * the two kinds would rate runs of twenty as impossible although they occur every hour. So h is kept by depth, in
 * classes that double in size: 0, 1, 2, 3-4, 5-8, 9-16, 17 and more.
 *
 * Each class counts how many of the probes sent to a live target at that depth were silent. A run counts only once the
 * target's own answer (success or failure) has ended it, and not if the target had been declared dead by then: a dead
 * host must not make its path look lossy. The exception is the second time that a target declared dead answers
 * successfully soon afterwards: that was a false alarm, and the path's history must reflect it. Counts decay by
 * 1/MEMORY per probe. All targets of a host share one path; a deep class is fed by the targets that reach it, which
 * lose the most, so sharing errs on the safe side.
 *
 * From counts to a bound: each h is the mean of silent/sent with a prior, plus one standard deviation (Z). The prior
 * for depths 0 and 1 is 8 %, with the weight of 8 probes; for deeper classes it is the previous class, with the same
 * weight. h(0), the rate at which runs begin, is also measured over the last sixty probes, and the larger value is
 * used, so a path that turns bad is recognized within seconds. At one in a million, an unknown path gets n = 8, one
 * with 300 answers 7, and one that loses half of the probes about 28 (test/core/health/silence.test.ts measures these).
 *
 * This cannot account for a path that turns bad at this very moment. The other targets on the same host
 * (same-host-targets.ts) and the quorum, whose paths differ, guard against that.
 */

/** How many probes of a path are remembered: counts decay by 1/MEMORY with each. */
const MEMORY = 1000;
/** The shorter memory of how often runs begin. */
const MEMORY_RECENT = 60;
/** How many standard deviations are added to each share. */
const Z = 1;
const PRIOR_SHARE = 0.08;
const PRIOR_WEIGHT = 8;

/**
 * A run of this many silences means dead, however lossy the path is. The cost: on a path that loses more than 89 % of
 * its probes (0.89^120 = 1e-6), false alarms are more frequent than promised. The gain: a dead host is detected after
 * at most 120 probes (12 s at ten per second, two minutes at one per second). On such a path a longer timeout, within
 * which TCP retransmits, helps more than any statistics.
 */
export const RUN_MAX = 120;

const CLASSES = 7;

/** Class of a depth: 0, 1, 2, 3-4, 5-8, 9-16, 17 and more. */
function classOf(depth: number): number {
  return depth < 2 ? depth : Math.min(CLASSES - 1, 33 - Math.clz32(depth - 1));
}

/** Decaying counts of the probes sent, and of those that went unanswered. */
interface Counts {
  sent: number;
  silent: number;
}

/** What is known of the loss between this witness and one host. */
export class PathLoss {
  readonly #classes: readonly Counts[] = Array.from({ length: CLASSES }, () => ({ sent: 0, silent: 0 }));
  readonly #recent: Counts = { sent: 0, silent: 0 };
  /** How many probes it has learnt from. */
  #probes = 0;
  /** By target: `#probes` at its last false alarm, when it was declared dead and soon answered successfully. */
  readonly #alarms = new Map<string, number>();

  /** A live target answered after `run` silences in a row (0: the previous probe was answered too). */
  learn(run: number): void {
    for (let depth = 0; depth <= run; depth++) {
      const silent = depth < run ? 1 : 0;
      this.#probes++;
      for (const counts of this.#classes) count(counts, MEMORY, 0, 0);
      const at = this.#classes[classOf(depth)];
      if (at !== undefined) count(at, Number.POSITIVE_INFINITY, 1, silent);
      if (depth === 0) count(this.#recent, MEMORY_RECENT, 1, silent);
    }
  }

  /**
   * A target that was declared dead after `declaredDeadAt` silences answered successfully after `run` of them. Each
   * target has its own record, because one outage of a host takes all of them down.
   */
  learnAlarm(run: number, declaredDeadAt: number, target = ""): void {
    // Only a restarted service comes back from the dead this soon, so the first such event is ignored.
    if (run > Math.max(12, 2 * declaredDeadAt)) return;
    const lastAt = this.#alarms.get(target) ?? Number.NEGATIVE_INFINITY;
    if (this.#probes - lastAt < MEMORY * Math.LN2) this.learn(run);
    this.#alarms.set(target, this.#probes);
  }

  /** The recent fraction of silent probes among those sent to live targets, 0 to 1; null before the first. */
  get loss(): number | null {
    const sent = this.#classes.reduce((sum, counts) => sum + counts.sent, 0);
    return sent === 0 ? null : this.#classes.reduce((sum, counts) => sum + counts.silent, 0) / sent;
  }

  /**
   * An upper estimate of the probability that a healthy target on this path produces `run` silences in a row; 1 for
   * none. `floor`: a lower bound for every h, from the current loss of the host's other targets.
   */
  chance(run: number, floor = 0): number {
    const bounds = this.#bounds();
    let chance = 1;
    for (let depth = 0; depth < run; depth++) chance *= Math.max(floor, bounds[classOf(depth)] ?? 1);
    return chance;
  }

  /** The shortest run whose probability is below `falseAlarm`, at most `RUN_MAX`. */
  requiredRun(falseAlarm: number, floor = 0): number {
    const bounds = this.#bounds();
    let chance = 1;
    for (let depth = 0; depth < RUN_MAX; depth++) {
      chance *= Math.max(floor, bounds[classOf(depth)] ?? 1);
      if (chance < falseAlarm) return depth + 1;
    }
    return RUN_MAX;
  }

  /** The upper estimate of h for each class. */
  #bounds(): number[] {
    let prior = PRIOR_SHARE;
    return this.#classes.map((counts, c) => {
      const { mean, bound } = upperShare(
        counts.silent,
        counts.sent,
        c < 2 ? PRIOR_SHARE : prior,
        PRIOR_WEIGHT,
      );
      prior = mean;
      if (c > 0) return bound;
      return Math.max(
        bound,
        upperShare(this.#recent.silent, this.#recent.sent, PRIOR_SHARE, PRIOR_WEIGHT).bound,
      );
    });
  }
}

/** The share of `silent` among `sent` with a prior of that weight: its mean, and Z standard deviations above it. */
export function upperShare(
  silent: number,
  sent: number,
  prior: number,
  weight: number,
): { readonly mean: number; readonly bound: number } {
  const mean = (silent + prior * weight) / (sent + weight);
  return { mean, bound: Math.min(1, mean + Z * Math.sqrt((mean * (1 - mean)) / (sent + weight + 1))) };
}

function count(counts: Counts, memory: number, sent: number, silent: number): void {
  counts.sent = counts.sent * (1 - 1 / memory) + sent;
  counts.silent = counts.silent * (1 - 1 / memory) + silent;
}
