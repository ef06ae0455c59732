/**
 * Measures a move's time without service (model/status/move-outage.ts). No decision depends on it.
 *
 * The start is fixed with the first step that can interrupt clients, because later evidence misleads: the old service
 * may be back, and its checks pass through a shut gate. Plans that fail keep that start for the one that succeeds, and
 * so does a move whose site is never seen to serve. Each witness fixes it by its own evidence and clock, since any may
 * lead at the end, and cluster time loses some time with each change of leader. Without evidence for either end there
 * is no figure.
 */
import type { SiteId } from "../../base/ids.js";
import { evaluateSite, type Lapse } from "../../health/health.js";
import { requestsMsOf } from "../../model/agents/lease.js";
import {
  type ClusterConfig,
  cacheSeconds,
  findGroup,
  isRequiredOfPrimary,
  targetKey,
} from "../../model/config.js";
import { lookup, runningPlan } from "../../model/group.js";
import { FIELDS_VERSION, logVersionOf } from "../../model/log/log-version.js";
import { hasActed, type Move, movesOf } from "../../model/move.js";
import { leavesFailedSite } from "../../model/primary-checks.js";
import { routeDrainMs } from "../../model/route.js";
import type { GroupState, Plan } from "../../model/state.js";
import {
  formerTtlLeftMs,
  type MoveOutage,
  OUTAGE_STARTS_MAX,
  type OutageStart,
  type Wait,
} from "../../model/status/move-outage.js";
import { comesAfter, setOf } from "../../model/together.js";
import type { ClientProbes } from "../views/client-probes.js";
import type { WitnessContext } from "../witness-context.js";
import { outageEnd } from "./outage-end.js";
import { blockerOf, waitsOf } from "./outage-waits.js";
import {
  agentSigns,
  beforeLapses,
  checkSigns,
  type Sign,
  type SignInput,
  type SignSources,
} from "./service-signs.js";

type Context = Pick<
  WitnessContext,
  "self" | "isLeader" | "role" | "state" | "monoMs" | "moment" | "timings" | "send"
>;

interface Parts extends SignSources {
  /** See status/freshness.ts. */
  readonly freshness: { readonly currentAtMonoMs: number };
  readonly clientProbes: Pick<ClientProbes, "all">;
}

interface Start {
  /** The `startedAtMs` of the plan that acted first, and when it was decided and first acted. */
  readonly planAtMs: number;
  readonly decidedAtMonoMs: number;
  readonly actsAtMonoMs: number;
  /** Infinity: nothing has interrupted clients so far. Minus infinity: that is not known. */
  readonly atMonoMs: number;
  /** The latest start that a follower's word may give. */
  readonly latestMonoMs: number;
  /** The site whose `drain` hooks run. They need not stop its service, so its signs decide. */
  readonly draining?: SiteId;
  /** Where the names pointed; undefined if that is not one known site. */
  readonly routedTo: SiteId | undefined;
  readonly cacheMs: number;
  readonly leaderlessMs: number;
  readonly blocker: Wait | null;
}

const RESOLUTION_MS = 100;
/** The leader's time between probes while it dates a planned move's start or a move's end. Unit: ms. */
const CLOSE_WATCH_MS = 200;
const LEADERLESS_MAX = 8;

export class OutageMeter {
  readonly #context: Context;
  readonly #parts: Parts;
  /** By group: the start of its latest outage; null if nobody can know it. */
  readonly #starts = new Map<string, Start | null>();
  /** The groups that have a start, and no figure yet. */
  readonly #open = new Set<string>();
  #unsent: OutageStart[] = [];
  /** The latest times in which this witness heard no leader. */
  #leaderless: readonly Lapse[] = [];
  #ledAtMonoMs = Number.NEGATIVE_INFINITY;
  #stalledAtMonoMs = Number.NEGATIVE_INFINITY;
  /** As of when this witness last missed its leader. The next one may not count the time in between. */
  #beforeGap: Pick<Context, "state" | "moment"> | null = null;

  constructor(context: Context, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  onStalled(): void {
    this.#stalledAtMonoMs = this.#context.monoMs;
  }

  onTick(): void {
    const { state, isLeader } = this.#context;
    this.#noteLeader();
    for (const id of this.#open) {
      const current = lookup(state.groups, id);
      if (current === undefined || current.plan?.status === "done") this.#open.delete(id);
      else if (isLeader && runningPlan(current) !== null) this.#watchClosely(id);
    }
  }

  #noteLeader(): void {
    const { monoMs, timings, isLeader } = this.#context;
    const ledAtMonoMs = isLeader
      ? monoMs
      : Math.max(this.#ledAtMonoMs, this.#parts.freshness.currentAtMonoMs);
    if (ledAtMonoMs - this.#ledAtMonoMs > timings.electionMinMs && Number.isFinite(this.#ledAtMonoMs))
      this.#leaderless = [...this.#leaderless, { fromMs: this.#ledAtMonoMs, untilMs: ledAtMonoMs }].slice(
        -LEADERLESS_MAX,
      );
    this.#ledAtMonoMs = ledAtMonoMs;
    const isNoted = (this.#beforeGap?.moment.monoMs ?? -Infinity) > ledAtMonoMs;
    if (!isNoted && monoMs - ledAtMonoMs > timings.electionMinMs)
      this.#beforeGap = { state: this.#context.state, moment: this.#context.moment };
  }

  /** Includes the time since a leader was last known to be current, which lags behind the first word of a new one. */
  #leaderlessMsSince(sinceMonoMs: number): number {
    const { monoMs, timings } = this.#context;
    this.#noteLeader();
    const isRecent = monoMs - this.#ledAtMonoMs > timings.electionMinMs && Number.isFinite(this.#ledAtMonoMs);
    return [
      ...this.#leaderless,
      ...(isRecent ? [{ fromMs: this.#ledAtMonoMs, untilMs: monoMs }] : []),
    ].reduce((sum, { fromMs, untilMs }) => sum + Math.max(0, untilMs - Math.max(fromMs, sinceMonoMs)), 0);
  }

  #watchClosely(id: string): void {
    const { config } = this.#context.state;
    const { draining } = this.#starts.get(id) ?? {};
    const at =
      config === null ? undefined : findGroup(config, id)?.sites.find(({ site }) => site === draining);
    for (const target of at?.targets.filter(isRequiredOfPrimary) ?? [])
      if (at !== undefined)
        this.#parts.detector.watchClosely(targetKey(id, at.site, target.id), CLOSE_WATCH_MS);
    this.#parts.clientProbes.all.get(id)?.watch.hurry(CLOSE_WATCH_MS);
  }

  /** A `begin` of the current term was applied, and gave that state. */
  onBegun(state: GroupState): void {
    const { config } = this.#context.state;
    const group = config === null ? undefined : findGroup(config, state.id);
    const { plan } = state;
    if (config === null || group === undefined || plan === null) return;
    const input = { config, group, state };
    const actsAtMonoMs = this.#context.isLeader ? this.#context.monoMs : this.#beforeCommitMonoMs;
    const known = this.#starts.get(state.id);
    if (attemptsToAct(plan) === 1 && sinceLastSuccess(state, plan).find(hasActed) === plan)
      this.#begin(input, plan, actsAtMonoMs);
    else if (known?.draining !== undefined && !isGentle(input, plan, this.#context.state))
      this.#starts.set(state.id, this.#afterDrain(input, plan, known, known.draining, actsAtMonoMs));
  }

  #begin(input: SignInput, plan: Plan, actsAtMonoMs: number): void {
    const { isLeader, monoMs, state } = this.#context;
    const start = this.#startOf(input, plan, actsAtMonoMs);
    this.#starts.set(plan.group, start);
    if (start === null) return;
    this.#open.add(plan.group);
    const { planAtMs, atMonoMs, leaderlessMs } = start;
    const isNews = !isLeader && leavesFailedSite(plan) && Number.isFinite(atMonoMs);
    if (isNews && logVersionOf(state) >= FIELDS_VERSION && this.#unsent.length < OUTAGE_STARTS_MAX)
      this.#unsent.push({
        group: plan.group,
        planAtMs: Math.round(planAtMs),
        beforeMs: Math.ceil(monoMs - atMonoMs + this.#context.timings.tickMs),
        leaderlessMs: Math.round(leaderlessMs),
      });
  }

  /** Tells the leader of the starts that were fixed since the last call. */
  flush(): void {
    const [starts, { leader }] = [this.#unsent, this.#context.role];
    if (starts.length === 0) return;
    this.#unsent = [];
    if (leader !== null && !this.#context.isLeader)
      this.#context.send(leader, { kind: "outage_starts", starts });
  }

  /**
   * A follower may have probed the site later, or have run when this witness did not. It applied the first step after
   * this witness did, so counting back from that moment errs on the early side, however long the message took.
   */
  onStarts(starts: readonly OutageStart[]): void {
    for (const { group, planAtMs, beforeMs, leaderlessMs } of starts) {
      const own = this.#open.has(group) ? this.#starts.get(group) : null;
      if (own == null || Math.round(own.planAtMs) !== planAtMs) continue;
      const atMonoMs = Math.min(own.actsAtMonoMs - beforeMs, own.latestMonoMs);
      if (atMonoMs <= own.atMonoMs) continue;
      const isOwnUnknown = own.atMonoMs === -Infinity;
      this.#starts.set(group, {
        ...own,
        atMonoMs,
        ...(isOwnUnknown && { leaderlessMs, latestMonoMs: atMonoMs }),
      });
    }
  }

  /** The figure of a plan whose steps have all succeeded or were skipped. `pending`: ask again at the next tick. */
  measure(input: SignInput, plan: Plan): MoveOutage | undefined | "pending" {
    const { config, group, state } = input;
    const context = this.#context;
    const known = this.#starts.get(group.id);
    const plans = sinceLastSuccess(state, plan);
    if (known == null || known.planAtMs !== plans.find(hasActed)?.startedAtMs) return undefined;
    if (state.takeover !== undefined) return undefined;
    // A step that another leader began may have followed the drain at any time.
    const isUntouched = plan.to === known.draining && plan.from === null;
    const ownMonoMs = Math.min(
      known.atMonoMs,
      known.draining === undefined
        ? Infinity
        : isUntouched
          ? this.#lapseSince(input, known, known.draining)
          : known.actsAtMonoMs,
    );
    const atMonoMs = Math.min(ownMonoMs, ...this.#predecessorStarts(config, plan, known));
    if (atMonoMs === -Infinity) return undefined;
    const haveNamesMoved =
      known.routedTo !== plan.to ||
      plans.some(
        ({ to, steps }) =>
          to !== plan.to && steps.some(({ step, attempt }) => step === "route" && attempt > 0),
      );
    const ttlMs = haveNamesMoved ? roundUp(Math.max(known.cacheMs, 1000 * cacheSeconds(config, group))) : 0;
    const client = ttlMs > 0 ? undefined : this.#parts.clientProbes.all.get(group.id)?.watch.measurement(0);
    const endMonoMs = outageEnd({ context, sources: this.#parts, client }, input, plan, atMonoMs);
    if (endMonoMs === null || endMonoMs === "pending") return endMonoMs ?? undefined;
    const upToMs = roundUp(Math.max(0, endMonoMs - atMonoMs));
    if (logVersionOf(context.state) < FIELDS_VERSION)
      return { upToMs: upToMs + ttlMs, ...(ttlMs > 0 && { cacheMs: ttlMs }) };
    const firstMs = known.decidedAtMonoMs - atMonoMs;
    const waits = waitsOf({ ...known, firstMs, lastMs: firstMs + plan.startedAtMs - known.planAtMs }, plan);
    return { upToMs, ...(ttlMs > 0 && { ttlMs }), ...(waits.length > 0 && { waits }) };
  }

  /** A group's checks may pass while one that it depends on has failed. Minus infinity: that start is unknown. */
  #predecessorStarts(config: ClusterConfig, plan: Plan, own: Start): number[] {
    return this.#movingWith(config, plan)
      .filter((id) => comesAfter(config, plan.group, id))
      .map((id) => this.#starts.get(id))
      .map((start) => {
        if (start == null || start.planAtMs < own.planAtMs) return -Infinity;
        return start.draining === undefined ? start.atMonoMs : Math.min(start.atMonoMs, start.actsAtMonoMs);
      });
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

  #signsOf(input: SignInput, site: SiteId): Sign[] {
    const { monoMs } = this.#context;
    return [
      ...checkSigns(this.#parts, input, site, isRequiredOfPrimary, monoMs),
      ...agentSigns(this.#parts, input, site, monoMs),
    ];
  }

  #startOf(input: SignInput, plan: Plan, actsAtMonoMs: number): Start | null {
    const { config, group, state } = input;
    // The ticket may be at the new site already. After a restore, the log may lack moves.
    const arrival = movesOf(state).findLast(({ status }) => status === "done");
    if (arrival === undefined || plan.kind === "initial" || state.ticket.unconfirmed) return null;
    const site = arrival.to;
    const signs = this.#signsOf(input, site);
    const failing = signs.filter(({ isFailing, isOverdue }) => isFailing || isOverdue);
    const seen = evaluateSite(config, group, site, this.#context.state.witnesses, state);
    const downSinceMs = seen.verdict === "down" ? seen.sinceMs : null;
    const isTakenAlong = seen.verdict !== "down" && this.#movingWith(config, plan).length > 0;
    // At a failed site, a check that still passes may just not have been probed again.
    const counted = leavesFailedSite(plan) ? signs : failing;
    const { nowMs, monoMs } = this.#context.moment;
    const arrivedAtMonoMs = this.#timeOf(group.id, arrival) + config.timings.tickMs;
    // A check that passes again may have been failing when another began to.
    const servedAtMonoMs = beforeLapses(
      Math.min(...counted.map(({ wellAtMonoMs }) => wellAtMonoMs)),
      signs.flatMap(({ lapses = [] }) => lapses).filter(({ untilMs }) => untilMs > arrivedAtMonoMs),
    );
    const drainsGently = Number.isFinite(actsAtMonoMs) && isGentle(input, plan, this.#context.state);
    const atMonoMs = Math.min(drainsGently ? Infinity : actsAtMonoMs, servedAtMonoMs);
    const othersSawItSooner = [state.notServed?.sinceMs, downSinceMs].some(
      (sinceMs) => sinceMs != null && nowMs - sinceMs > monoMs - atMonoMs,
    );
    // A witness cannot date a failure that it does not see, or that it long took for one of its own path.
    const wasOutvoted = seen.targets.some(
      ({ target, required, verdict }) =>
        required && verdict === "down" && this.#parts.failureAges.isOutvoted(target),
    );
    const isUndated =
      othersSawItSooner || wasOutvoted || (leavesFailedSite(plan) && failing.length === 0 && !isTakenAlong);
    const intervalsMs = group.sites.flatMap(({ targets }) => targets.map(({ intervalMs }) => intervalMs));
    const start: Start = {
      planAtMs: plan.startedAtMs,
      decidedAtMonoMs: monoMs - (nowMs - plan.startedAtMs),
      actsAtMonoMs,
      atMonoMs: isUndated ? -Infinity : atMonoMs,
      // A follower that reached the site for much longer had a better path than some clients.
      latestMonoMs: isUndated || atMonoMs === -Infinity ? actsAtMonoMs : atMonoMs + Math.min(...intervalsMs),
      ...(drainsGently && { draining: site }),
      routedTo: state.routed?.site,
      cacheMs: Math.max(1000 * cacheSeconds(config, group), formerTtlLeftMs(state.formerTtl, nowMs)),
      leaderlessMs: this.#leaderlessMsSince(atMonoMs),
      blocker: blockerOf(state, plan, downSinceMs),
    };
    if (start.atMonoMs === -Infinity || servedAtMonoMs >= arrivedAtMonoMs) return start;
    return this.#joinedToPrevious(input, start);
  }

  /** When the move had ended, at the latest: cluster time can only have lost time. */
  #timeOf(id: string, { epoch, steps, endedAtMs }: Move): number {
    const atMs = steps.findLast(({ step }) => step !== "announce")?.finishedAtMs ?? endedAtMs;
    const before = this.#beforeGap;
    const earlier = before === null ? undefined : lookup(before.state.groups, id);
    const wasKnown = earlier !== undefined && movesOf(earlier).some((move) => move.epoch === epoch);
    return Math.min(
      ...[this.#context, ...(wasKnown && before !== null ? [before] : [])].map(
        ({ moment }) => moment.monoMs - (moment.nowMs - atMs),
      ),
    );
  }

  /** The start, once a step follows the drain hooks. */
  #afterDrain(input: SignInput, plan: Plan, start: Start, site: SiteId, actsAtMonoMs: number): Start {
    const lapseMonoMs = this.#lapseSince(input, start, site);
    // A rollback leaves an open gate open, so the signs still decide.
    if (plan.to === site) return { ...start, atMonoMs: Math.min(start.atMonoMs, lapseMonoMs) };
    // A hook may have stopped the service since its last probe.
    const checks = checkSigns(this.#parts, input, site, isRequiredOfPrimary, this.#context.monoMs);
    const atMonoMs = Math.min(actsAtMonoMs, lapseMonoMs, ...checks.map(({ wellAtMonoMs }) => wellAtMonoMs));
    const { draining: _, ...rest } = start;
    return { ...rest, atMonoMs: Math.min(start.atMonoMs, Math.max(start.actsAtMonoMs, atMonoMs)) };
  }

  /** When the site was first seen not to serve since the drain began; infinity if it has not been. */
  #lapseSince(input: SignInput, { actsAtMonoMs }: Start, site: SiteId): number {
    const times = this.#signsOf(input, site).flatMap(
      ({ isFailing, isOverdue, wellAtMonoMs, lapses = [] }) => [
        ...(isFailing || isOverdue ? [wellAtMonoMs] : []),
        ...lapses.flatMap(({ fromMs, untilMs }) => (untilMs > actsAtMonoMs ? fromMs : [])),
      ],
    );
    return Math.max(actsAtMonoMs, Math.min(...times));
  }

  /** Nothing shows that the site served after the move to it, so the outage of that move may never have ended. */
  #joinedToPrevious({ config, group, state }: SignInput, start: Start): Start | null {
    const [arrival, before] = movesOf(state)
      .filter(({ status }) => status === "done")
      .reverse();
    const previous = this.#starts.get(group.id);
    if (previous == null || arrival?.outage === undefined) return null;
    if (before !== undefined && previous.planAtMs <= before.startedAtMs) return null;
    // That outage may have begun with another group's, whose start is no longer known.
    if (setOf(config, group.id).some(({ id }) => id !== group.id && comesAfter(config, group.id, id)))
      return null;
    const previousMonoMs = previous.draining === undefined ? previous.atMonoMs : previous.actsAtMonoMs;
    const atMonoMs = Math.min(previous.atMonoMs, previousMonoMs, start.atMonoMs);
    return {
      ...start,
      atMonoMs,
      latestMonoMs: atMonoMs,
      routedTo: previous.routedTo === start.routedTo ? start.routedTo : undefined,
      cacheMs: Math.max(previous.cacheMs, start.cacheMs),
      blocker: { on: "earlier_switch", ms: start.decidedAtMonoMs - previous.decidedAtMonoMs },
    };
  }
}

/** The plan, after those that have failed since the last one that succeeded. */
function sinceLastSuccess(state: GroupState, plan: Plan): readonly (Move | Plan)[] {
  const moves = movesOf(state);
  return [...moves.slice(moves.findLastIndex(({ status }) => status === "done") + 1), plan];
}

/**
 * Whether the plan's current step interrupts clients only if the signs show it: a drain that neither holds back nor
 * turns away new connections. The agents of 0.5.0 do not report when they begin to drain a database.
 */
function isGentle({ group }: SignInput, { steps, cursor }: Plan, cluster: Context["state"]): boolean {
  const { step } = steps[cursor] ?? {};
  if (step === "precheck") return true;
  const isSeen = group.data === undefined || logVersionOf(cluster) >= FIELDS_VERSION;
  return step === "drain" && isSeen && requestsMsOf(group) + routeDrainMs(group.route) === 0;
}

function attemptsToAct({ steps }: Plan): number {
  return steps.reduce((sum, { step, attempt }) => (step === "precheck" ? sum : sum + attempt), 0);
}

function roundUp(ms: number): number {
  return RESOLUTION_MS * Math.ceil(ms / RESOLUTION_MS);
}
