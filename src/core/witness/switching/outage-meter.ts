/**
 * Measures a move's time without service (model/status/move-outage.ts). No decision depends on it.
 *
 * The start is fixed with the first step that changes anything, because later evidence misleads: the old service may be
 * back, and its checks pass through a shut gate. Plans that fail keep that start for the one that succeeds, and so does
 * a move whose site is never seen to serve. Each witness fixes it by its own evidence and clock, since any may lead at
 * the end, and cluster time loses some time with each change of leader. Without evidence for either end there is no
 * figure.
 */
import { checkSpecOf } from "../../../kinds/checks/specs.js";
import type { SiteId } from "../../base/ids.js";
import { type Detector, evaluateSite, type Lapse } from "../../health/health.js";
import { agentsAt, leaseTerms, needsOneAgent } from "../../model/agents/lease.js";
import {
  type ClusterConfig,
  cacheSeconds,
  findGroup,
  isRequiredOfPrimary,
  type ProbeSpec,
  type TargetConfig,
  targetKey,
} from "../../model/config.js";
import { lookup } from "../../model/group.js";
import { hasActed, type Move, type MoveStep, movesOf } from "../../model/move.js";
import { leavesFailedSite } from "../../model/primary-checks.js";
import type { GroupState, Plan, StepRecord } from "../../model/state.js";
import { formerTtlLeftMs, type MoveOutage } from "../../model/status/move-outage.js";
import { comesAfter, setOf } from "../../model/together.js";
import type { PolicyInput } from "../../policy/policy.js";
import type { GapRecords } from "../leases/gap-records.js";
import type { FailureAges } from "../views/failure-ages.js";
import type { WitnessContext } from "../witness-context.js";

type Context = Pick<WitnessContext, "self" | "isLeader" | "state" | "monoMs" | "moment" | "timings">;
type Input = Pick<PolicyInput, "config" | "group" | "state">;

interface Parts {
  readonly detector: Pick<Detector, "timesOf">;
  readonly failureAges: Pick<FailureAges, "isOutvoted">;
  /** See status/freshness.ts. */
  readonly freshness: { readonly currentAtMonoMs: number };
  readonly gaps: Pick<GapRecords, "servingOf">;
}

/** What this witness knows of one check or agent of a site. */
interface Sign {
  readonly isFailing: boolean;
  /** Good news is overdue, as after this witness was paused. That may hide a failure, but does not show one. */
  readonly isOverdue?: boolean;
  /** When it last showed that clients were served; minus infinity if it never did. */
  readonly wellAtMonoMs: number;
  readonly lapses?: readonly Lapse[];
}

interface Start {
  /** The `startedAtMs` of the plan that acted first. */
  readonly planAtMs: number;
  readonly atMonoMs: number;
  /** Where the names pointed; undefined if that is not one known site. */
  readonly routedTo: SiteId | undefined;
  readonly cacheMs: number;
}

/** An agent or check that was last well more than this many intervals ago is overdue. */
const MISSED_INTERVALS = 2;
const RESOLUTION_MS = 100;

export class OutageMeter {
  readonly #context: Context;
  readonly #parts: Parts;
  /** By group: the start of its latest outage; null if that is unknown. */
  readonly #starts = new Map<string, Start | null>();
  #stalledAtMonoMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  onStalled(): void {
    this.#stalledAtMonoMs = this.#context.monoMs;
  }

  /** A `begin` of the current term was applied, and gave that state. */
  onBegun(state: GroupState): void {
    const { config } = this.#context.state;
    const group = config === null ? undefined : findGroup(config, state.id);
    const { plan } = state;
    if (config === null || group === undefined || plan === null || attemptsToAct(plan) !== 1) return;
    if (sinceLastSuccess(state, plan).find(hasActed) !== plan) return;
    const actsAtMonoMs = this.#context.isLeader ? this.#context.monoMs : this.#beforeCommitMonoMs;
    this.#starts.set(state.id, this.#startOf({ config, group, state }, plan, actsAtMonoMs));
  }

  /** The figure of a plan whose steps have all succeeded or were skipped. */
  measure(input: Input, plan: Plan): MoveOutage | undefined {
    const { config, group, state } = input;
    const { self, monoMs, moment } = this.#context;
    const start = this.#starts.get(group.id);
    const plans = sinceLastSuccess(state, plan);
    if (start == null || start.planAtMs !== plans.find(hasActed)?.startedAtMs) return undefined;
    if (state.takeover !== undefined) return undefined;
    const last = plan.steps.findLast(isBeforeAnnounce);
    if (last?.status !== "done" || last.finishedAtMs === null) return undefined;
    // `verify` has waited for the checks that only a primary passes.
    if (this.#signsOf(input, plan.to, ({ required }) => required).some(({ isFailing }) => isFailing))
      return undefined;
    const haveNamesMoved =
      start.routedTo !== plan.to ||
      plans.some(
        ({ to, steps }) =>
          to !== plan.to && steps.some(({ step, attempt }) => step === "route" && attempt > 0),
      );
    const cacheMs = haveNamesMoved ? roundUp(Math.max(start.cacheMs, 1000 * cacheSeconds(config, group))) : 0;
    const atMonoMs = Math.min(start.atMonoMs, ...this.#predecessorStarts(config, plan, start));
    if (!Number.isFinite(atMonoMs)) return undefined;
    const endedAgoMs = last.by === self ? moment.nowMs - last.finishedAtMs : 0;
    // A step's time is that of the tick before it.
    const switchMs = roundUp(monoMs - endedAgoMs + config.timings.tickMs - atMonoMs);
    return { upToMs: switchMs + cacheMs, ...(cacheMs > 0 && { cacheMs }) };
  }

  /** A group's checks may pass while one that it depends on has failed. Minus infinity: that start is unknown. */
  #predecessorStarts(config: ClusterConfig, plan: Plan, own: Start): number[] {
    return this.#movingWith(config, plan)
      .filter((id) => comesAfter(config, plan.group, id))
      .map((id) => this.#starts.get(id))
      .map((start) => (start != null && start.planAtMs >= own.planAtMs ? start.atMonoMs : -Infinity));
  }

  /** The other groups whose plans were decided together with this one. */
  #movingWith(config: ClusterConfig, { group, index }: Plan): string[] {
    return setOf(config, group)
      .map(({ id }) => id)
      .filter((id) => id !== group && lookup(this.#context.state.groups, id)?.plan?.index === index);
  }

  /** A time before the commit of the entry that a follower is applying; minus infinity if the entry may be old. */
  get #beforeCommitMonoMs(): number {
    const { monoMs, timings } = this.#context;
    const { currentAtMonoMs } = this.#parts.freshness;
    // After a pause, the leader's messages have waited in the socket.
    const isPrompt =
      monoMs - currentAtMonoMs < timings.electionMaxMs &&
      monoMs - this.#stalledAtMonoMs > timings.electionMaxMs;
    // No message takes that long on a link that can keep a leader.
    return isPrompt ? currentAtMonoMs - timings.electionMinMs : -Infinity;
  }

  #startOf(input: Input, plan: Plan, actsAtMonoMs: number): Start | null {
    const { config, group, state } = input;
    // The ticket may be at the new site already. After a restore, the log may lack moves.
    const arrival = movesOf(state).findLast(({ status }) => status === "done");
    if (arrival === undefined || plan.kind === "initial" || state.ticket.unconfirmed) return null;
    const site = arrival.to;
    const signs = this.#signsOf(input, site, isRequiredOfPrimary);
    const failing = signs.filter(({ isFailing, isOverdue }) => isFailing || isOverdue);
    const seen = evaluateSite(config, group, site, this.#context.state.witnesses, state);
    const isTakenAlong = seen.verdict !== "down" && this.#movingWith(config, plan).length > 0;
    // A witness that does not see the failure cannot date it.
    if (leavesFailedSite(plan) && failing.length === 0 && !isTakenAlong) return null;
    // At a failed site, a check that still passes may just not have been probed again.
    const counted = leavesFailedSite(plan) ? signs : failing;
    const { nowMs, monoMs } = this.#context.moment;
    // Cluster time can only have lost time, which makes the arrival seem later.
    const arrivedAtMs = arrival.steps.findLast(isBeforeAnnounce)?.finishedAtMs ?? arrival.endedAtMs;
    const arrivedAtMonoMs = monoMs - (nowMs - arrivedAtMs) + config.timings.tickMs;
    // A check that passes again may have been failing when another began to.
    const servedAtMonoMs = beforeLapses(
      Math.min(...counted.map(({ wellAtMonoMs }) => wellAtMonoMs)),
      signs.flatMap(({ lapses = [] }) => lapses).filter(({ untilMs }) => untilMs > arrivedAtMonoMs),
    );
    const atMonoMs = Math.min(actsAtMonoMs, servedAtMonoMs);
    const othersSawItSooner = [state.notServed?.sinceMs, seen.verdict === "down" ? seen.sinceMs : null].some(
      (sinceMs) => sinceMs != null && nowMs - sinceMs > monoMs - atMonoMs,
    );
    if (!Number.isFinite(atMonoMs) || othersSawItSooner) return null;
    const cacheMs = Math.max(1000 * cacheSeconds(config, group), formerTtlLeftMs(state.formerTtl, nowMs));
    const start = { planAtMs: plan.startedAtMs, atMonoMs, routedTo: state.routed?.site, cacheMs };
    return servedAtMonoMs >= arrivedAtMonoMs ? start : this.#joinedToPrevious(input, start);
  }

  /** Nothing shows that the site served after the move to it, so the outage of that move may never have ended. */
  #joinedToPrevious({ config, group, state }: Input, start: Start): Start | null {
    const [arrival, before] = movesOf(state)
      .filter(({ status }) => status === "done")
      .reverse();
    const previous = this.#starts.get(group.id);
    if (previous == null || arrival?.outage === undefined) return null;
    if (before !== undefined && previous.planAtMs <= before.startedAtMs) return null;
    // That outage may have begun with another group's, whose start is no longer known.
    if (setOf(config, group.id).some(({ id }) => id !== group.id && comesAfter(config, group.id, id)))
      return null;
    return {
      planAtMs: start.planAtMs,
      atMonoMs: Math.min(previous.atMonoMs, start.atMonoMs),
      routedTo: previous.routedTo === start.routedTo ? start.routedTo : undefined,
      cacheMs: Math.max(previous.cacheMs, start.cacheMs),
    };
  }

  #signsOf(input: Input, site: SiteId, counts: (target: TargetConfig) => boolean): Sign[] {
    const { group, state } = input;
    const targets = group.sites.find((one) => one.site === site)?.targets.filter(counts) ?? [];
    const checks = targets.flatMap(({ id, probe, intervalMs }): Sign | [] => {
      const key = targetKey(group.id, site, id);
      if (state.newChecks?.includes(key) || this.#parts.failureAges.isOutvoted(key)) return [];
      const {
        failingSinceMs = null,
        wellMs = -Infinity,
        lapses = [],
      } = this.#parts.detector.timesOf(key) ?? {};
      const isFailing = failingSinceMs !== null;
      if (probe.kind === "heartbeat" && !isFailing) return [];
      // A monitoring server may report a failure any time after it began.
      if (asksMonitor(probe)) return isFailing ? { isFailing, wellAtMonoMs: -Infinity } : [];
      const isOverdue =
        Number.isFinite(wellMs) && this.#context.monoMs - wellMs > MISSED_INTERVALS * intervalMs;
      return { isFailing, isOverdue, wellAtMonoMs: wellMs, lapses };
    });
    return [...checks, ...this.#agentSigns(input, site)];
  }

  #agentSigns({ config, group }: Input, site: SiteId): Sign[] {
    const sinceMonoMs = this.#context.monoMs - MISSED_INTERVALS * leaseTerms(config.timings).renewEveryMs;
    const signs = agentsAt(group, site).flatMap((agent): Sign | [] => {
      const { isServing, isSpare, atMonoMs, lapse } = this.#parts.gaps.servingOf(agent, group.id);
      if (isSpare && agentsAt(group, site).length > 1) return [];
      // The tick allows for the time that even the fastest report takes to arrive.
      return {
        isFailing: !isServing,
        isOverdue: atMonoMs < sinceMonoMs,
        wellAtMonoMs: atMonoMs - config.timings.tickMs,
        lapses: lapse === undefined ? [] : [{ ...lapse, fromMs: lapse.fromMs - config.timings.tickMs }],
      };
    });
    if (!needsOneAgent(group, site)) return signs;
    return signs.toSorted((one, other) => other.wellAtMonoMs - one.wellAtMonoMs || 0).slice(0, 1);
  }
}

/** The plan, after those that have failed since the last one that succeeded. */
function sinceLastSuccess(state: GroupState, plan: Plan): readonly (Move | Plan)[] {
  const moves = movesOf(state);
  return [...moves.slice(moves.findLastIndex(({ status }) => status === "done") + 1), plan];
}

/** The latest time, up to `atMs`, that is in none of the lapses. */
function beforeLapses(atMs: number, lapses: readonly Lapse[]): number {
  const lapse = lapses.find(({ fromMs, untilMs }) => fromMs < atMs && atMs < untilMs);
  return lapse === undefined ? atMs : beforeLapses(lapse.fromMs, lapses);
}

function isBeforeAnnounce({ step }: MoveStep | StepRecord): boolean {
  return step !== "announce";
}

function attemptsToAct({ steps }: Plan): number {
  return steps.reduce((sum, { step, attempt }) => (step === "precheck" ? sum : sum + attempt), 0);
}

function asksMonitor(probe: ProbeSpec): boolean {
  if (probe.kind === "combined") return probe.parts.some((part) => asksMonitor(part.probe));
  return probe.kind !== "heartbeat" && checkSpecOf(probe).monitor !== undefined;
}

function roundUp(ms: number): number {
  return RESOLUTION_MS * Math.ceil(ms / RESOLUTION_MS);
}
