/**
 * One witness's opinion of the targets that send beats, and what it tells the other witnesses about them.
 *
 *   up       the last beat is younger than the limit (model/heartbeat.ts)
 *   down     this witness has listened for that long, and no beat came
 *   unknown  otherwise: after its start, a change of the target, or its own stall
 *
 * A beat needs to reach only one witness, which sends its age to the others, at once and then periodically. Ages are
 * never forwarded: transit time makes a beat seem younger, so one that circulated would never age.
 */
import { allTargets, type ClusterConfig, type TargetConfig, type TargetKey } from "../model/config.js";
import { type BeatAge, beatLimitMs, overdueMs } from "../model/heartbeat.js";
import type { EvidenceKind, Observation, Opinion } from "../model/observation.js";
import { formatMs } from "./evidence-text.js";
import type { HeardTimes } from "./unheard.js";

/** The first three count as up. `back`: the beats have only just resumed. */
type BeatStatus = "beating" | "back" | "overdue" | "unknown" | "down";

interface Watched {
  readonly group: string;
  readonly name: string;
  readonly config: TargetConfig;
  readonly sinceMs: number;
  /** The target is not down before this time, however old its last beat is. */
  listensUntilMs: number;
  /** When its beats last resumed after some were missed. */
  backMs: number;
  status: BeatStatus;
}

/** Times are monotonic ms. */
export class HeartbeatWatch {
  #watched = new Map<TargetKey, Watched>();
  /** By name: the longest limit of its targets. */
  #limits = new Map<string, number>();
  /** By name: the last known beat, and the last one that arrived here directly. */
  readonly #lastMs = new Map<string, number>();
  readonly #ownMs = new Map<string, number>();
  /** The names whose last beat has not been reported to the other witnesses. */
  readonly #unreported = new Set<string>();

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
        status: "unknown",
      } as const;
      this.#watched.set(key, { ...(isSame ? kept : fresh), group: group.id, name, config: target });
      this.#limits.set(name, Math.max(limitMs, this.#limits.get(name) ?? 0));
    }
    for (const known of [this.#lastMs, this.#ownMs, this.#unreported])
      for (const name of known.keys()) if (!this.#limits.has(name)) known.delete(name);
  }

  /** A beat has arrived directly at this witness. It is ignored if no target expects it. */
  onBeat(name: string, nowMs: number): void {
    if (!this.#limits.has(name)) return;
    this.#lastMs.set(name, nowMs);
    this.#ownMs.set(name, nowMs);
    this.#unreported.add(name);
  }

  /** Another witness reports when it received beats. */
  onAges(ages: readonly BeatAge[], nowMs: number): void {
    for (const { name, ageMs } of ages)
      if (this.#limits.has(name)) this.#lastMs.set(name, Math.max(nowMs - ageMs, this.#last(name)));
  }

  /** The ages to send to the other witnesses now: of the `new` beats, or of `all` that still count. */
  takeAges(which: "new" | "all", nowMs: number): readonly BeatAge[] {
    const ages = [...(which === "all" ? this.#ownMs.keys() : this.#unreported)].map((name) => ({
      name,
      ageMs: Math.round(nowMs - (this.#ownMs.get(name) ?? nowMs)),
    }));
    this.#unreported.clear();
    return ages.filter(({ name, ageMs }) => ageMs <= (this.#limits.get(name) ?? 0));
  }

  /** This witness was paused until now and may have missed beats: that time does not count against their senders. */
  onStall(gapMs: number, nowMs: number): void {
    for (const one of this.#watched.values()) {
      const limitMs = beatLimitMs(one.config);
      one.listensUntilMs = Math.min(nowMs + limitMs, Math.max(this.#downAtMs(one), nowMs) + gapMs);
    }
  }

  /** Re-evaluates every target; returns the groups of those whose status has changed. */
  evaluate(nowMs: number): readonly string[] {
    const changed: string[] = [];
    for (const one of this.#watched.values()) {
      const wasMissed = one.status === "overdue" || one.status === "down";
      if (wasMissed && nowMs - this.#last(one.name) <= overdueMs(one.config)) one.backMs = nowMs;
      const status = this.#statusOf(one, nowMs);
      if (status !== one.status) changed.push(one.group);
      one.status = status;
    }
    return changed;
  }

  /** The latest opinion; undefined if the target sends no beats. */
  observationOf(target: TargetKey): Observation | undefined {
    const one = this.#watched.get(target);
    if (one === undefined) return undefined;
    const [opinion, kind, text] = describeStatus(one, this.#lastMs.has(one.name));
    return { target, opinion, evidence: { kind, text, count: 1, falseAlarm: null, rttMs: null, loss: null } };
  }

  /**
   * See `HeardTimes`. A beat cannot be requested, so no failover waits for one that is not yet due. A common cause that
   * stops the beats of two sites is still detected: when one is down, the other is overdue. When that cause ends, the
   * site that beats first waits for the other's next beat.
   */
  timesOf(target: TargetKey): HeardTimes | undefined {
    const one = this.#watched.get(target);
    if (one === undefined) return undefined;
    const well = { isDown: false, answeredMs: Number.POSITIVE_INFINITY, failingSinceMs: null };
    if (one.status === "back") return { ...well, recoveredMs: one.backMs };
    if (one.status === "beating") return well;
    const lastMs = this.#lastMs.get(one.name);
    const failingSinceMs = lastMs === undefined ? one.sinceMs : lastMs + one.config.intervalMs;
    const failing = { isDown: one.status === "down", answeredMs: null, failingSinceMs };
    return lastMs === undefined ? failing : { ...failing, wellMs: lastMs };
  }

  #statusOf(one: Watched, nowMs: number): BeatStatus {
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

function describeStatus(
  { name, config, status }: Watched,
  wasHeard: boolean,
): [Opinion, EvidenceKind, string] {
  const limit = formatMs(beatLimitMs(config));
  switch (status) {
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
