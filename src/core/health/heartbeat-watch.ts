/**
 * One witness's opinion of the targets that send beats, and what it tells the other witnesses of them.
 *
 *   up       the last beat is younger than the limit (model/heartbeat.ts)
 *   down     this witness has listened for that long, and no beat came
 *   unknown  otherwise: after its start, a change of the target, or its own stall
 *
 * A beat needs to reach only one witness, which tells the others its age, at once and again at a steady pace. Nobody
 * passes on what it was told: a message seems younger by its time on the way, and in a circle a beat would never age.
 */
import { allTargets, type ClusterConfig, type TargetConfig, type TargetKey } from "../model/config.js";
import { type BeatAge, beatLimitMs, overdueMs } from "../model/heartbeat.js";
import type { EvidenceKind, Observation, Opinion } from "../model/observation.js";
import { sayMs } from "./evidence-text.js";
import type { HeardTimes } from "./unheard.js";

/** The first three are up. `back`: its beats have only just come back. */
type Standing = "beating" | "back" | "overdue" | "unknown" | "down";

interface Watched {
  readonly group: string;
  readonly name: string;
  readonly config: TargetConfig;
  readonly sinceMs: number;
  /** It is not down before this, whenever its last beat was. */
  listensUntilMs: number;
  /** When its beats last came back after some were missed. */
  backMs: number;
  standing: Standing;
}

/** Times are monotonic ms. */
export class HeartbeatWatch {
  #watched = new Map<TargetKey, Watched>();
  /** By name: the longest limit of its targets. */
  #limits = new Map<string, number>();
  /** By name: the last beat that is known, and the last that came here itself. */
  readonly #lastMs = new Map<string, number>();
  readonly #ownMs = new Map<string, number>();
  /** The names whose last beat the others have not been told of. */
  readonly #untold = new Set<string>();

  configure(config: ClusterConfig, nowMs: number): void {
    const old = this.#watched;
    this.#watched = new Map();
    this.#limits = new Map();
    for (const { key, group, target } of allTargets(config)) {
      if (target.probe.kind !== "heartbeat") continue;
      const { name } = target.probe;
      const limitMs = beatLimitMs(target);
      const kept = old.get(key);
      const isSame = kept?.name === name && beatLimitMs(kept.config) === limitMs;
      const fresh = {
        sinceMs: nowMs,
        listensUntilMs: nowMs + limitMs,
        backMs: Number.NEGATIVE_INFINITY,
        standing: "unknown",
      } as const;
      this.#watched.set(key, { ...(isSame ? kept : fresh), group: group.id, name, config: target });
      this.#limits.set(name, Math.max(limitMs, this.#limits.get(name) ?? 0));
    }
    for (const known of [this.#lastMs, this.#ownMs, this.#untold])
      for (const name of known.keys()) if (!this.#limits.has(name)) known.delete(name);
  }

  /** A beat came to this witness itself. One that no target expects is ignored. */
  onBeat(name: string, nowMs: number): void {
    if (!this.#limits.has(name)) return;
    this.#lastMs.set(name, nowMs);
    this.#ownMs.set(name, nowMs);
    this.#untold.add(name);
  }

  /** Another witness says when beats came to it. */
  onAges(ages: readonly BeatAge[], nowMs: number): void {
    for (const { name, ageMs } of ages)
      if (this.#limits.has(name)) this.#lastMs.set(name, Math.max(nowMs - ageMs, this.#last(name)));
  }

  /** What the others are to be told now: of the new beats, or of `all` that still count. */
  takeAges(which: "new" | "all", nowMs: number): readonly BeatAge[] {
    const ages = [...(which === "all" ? this.#ownMs.keys() : this.#untold)].map((name) => ({
      name,
      ageMs: Math.round(nowMs - (this.#ownMs.get(name) ?? nowMs)),
    }));
    this.#untold.clear();
    return ages.filter(({ name, ageMs }) => ageMs <= (this.#limits.get(name) ?? 0));
  }

  /** This witness stood still until now, and may have missed beats: that time is not held against their senders. */
  onStall(gapMs: number, nowMs: number): void {
    for (const one of this.#watched.values()) {
      const limitMs = beatLimitMs(one.config);
      one.listensUntilMs = Math.min(nowMs + limitMs, Math.max(this.#downAtMs(one), nowMs) + gapMs);
    }
  }

  /** Judges every target anew; gives the groups of those that stand otherwise than before. */
  judge(nowMs: number): readonly string[] {
    const changed: string[] = [];
    for (const one of this.#watched.values()) {
      const wasMissed = one.standing === "overdue" || one.standing === "down";
      if (wasMissed && nowMs - this.#last(one.name) <= overdueMs(one.config)) one.backMs = nowMs;
      const standing = this.#standingOf(one, nowMs);
      if (standing !== one.standing) changed.push(one.group);
      one.standing = standing;
    }
    return changed;
  }

  /** As judged last; undefined: that target sends no beats. */
  observationOf(target: TargetKey): Observation | undefined {
    const one = this.#watched.get(target);
    if (one === undefined) return undefined;
    const [opinion, kind, text] = wordsOf(one, this.#lastMs.has(one.name));
    return { target, opinion, evidence: { kind, text, count: 1, falseAlarm: null, rttMs: null, loss: null } };
  }

  /**
   * See `HeardTimes`. A target cannot be asked for a beat, so no failover waits for one that is not due yet. One cause
   * that stops the beats of two sites is seen all the same: when one of them is down, the other is overdue. And
   * when that cause ends, the site that beats first waits for the other's next beat.
   */
  timesOf(target: TargetKey): HeardTimes | undefined {
    const one = this.#watched.get(target);
    if (one === undefined) return undefined;
    const well = { isDown: false, answeredMs: Number.POSITIVE_INFINITY, failingSinceMs: null };
    if (one.standing === "back") return { ...well, recoveredMs: one.backMs };
    if (one.standing === "beating") return well;
    const lastMs = this.#lastMs.get(one.name);
    const failingSinceMs = lastMs === undefined ? one.sinceMs : lastMs + one.config.intervalMs;
    return { isDown: one.standing === "down", answeredMs: null, failingSinceMs };
  }

  #standingOf(one: Watched, nowMs: number): Standing {
    const ageMs = nowMs - this.#last(one.name);
    if (ageMs <= overdueMs(one.config))
      return nowMs - one.backMs <= overdueMs(one.config) ? "back" : "beating";
    if (ageMs <= beatLimitMs(one.config)) return "overdue";
    return nowMs > this.#downAtMs(one) ? "down" : "unknown";
  }

  #downAtMs({ name, config, listensUntilMs }: Watched): number {
    return Math.max(listensUntilMs, this.#last(name) + beatLimitMs(config));
  }

  #last(name: string): number {
    return this.#lastMs.get(name) ?? Number.NEGATIVE_INFINITY;
  }
}

function wordsOf({ name, config, standing }: Watched, wasHeard: boolean): [Opinion, EvidenceKind, string] {
  const limit = sayMs(beatLimitMs(config));
  switch (standing) {
    case "beating":
    case "back":
      return ["up", "ok", `heartbeat ${name} arrives`];
    case "overdue":
      return ["up", "ok", `heartbeat ${name} is overdue; down after ${limit} without a beat`];
    case "unknown":
      return ["unknown", "start", `waiting for heartbeat ${name}`];
    case "down": {
      const never = wasHeard
        ? ""
        : ", and none since this witness began to expect it: is the job running, and is its token valid?";
      return ["down", "ambiguous", `no beat of heartbeat ${name} for more than ${limit}${never}`];
    }
  }
}
