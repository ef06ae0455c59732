/**
 * Measures a move's time without service (model/move-outage.ts). No decision depends on it.
 *
 * The start is fixed just before the first step that changes anything, because later evidence misleads: the old service
 * may be back, and its checks pass through a shut gate. Plans that fail keep that start for the one that succeeds.
 * Only the leader that fixed the start gives a figure, since cluster time loses some time with each change of leader.
 * Without evidence for either end there is no figure.
 */
import { checkSpecOf } from "../../../kinds/checks/specs.js";
import type { SiteId } from "../../base/ids.js";
import type { Detector } from "../../health/health.js";
import {
  cacheSeconds,
  isRequiredOfPrimary,
  type ProbeSpec,
  type TargetConfig,
  targetKey,
} from "../../model/config.js";
import { agentsAt, leaseTerms, needsOneAgent } from "../../model/lease.js";
import { logVersionOf, OUTAGE_VERSION } from "../../model/log-version.js";
import { hasActed, type Move, movesOf } from "../../model/move.js";
import { formerTtlLeftMs, type MoveOutage } from "../../model/move-outage.js";
import { leavesFailedSite } from "../../model/primary-checks.js";
import type { GroupState, Plan, StepName } from "../../model/state.js";
import type { PolicyInput } from "../../policy/policy.js";
import type { GapRecords } from "../leases/gap-records.js";
import type { FailureAges } from "../views/failure-ages.js";
import type { WitnessContext } from "../witness-context.js";

type Input = Pick<PolicyInput, "config" | "group" | "state" | "verdicts" | "nowMs">;

interface Parts {
  readonly detector: Pick<Detector, "timesOf">;
  readonly failureAges: Pick<FailureAges, "isOutvoted">;
  readonly gaps: Pick<GapRecords, "servingOf">;
}

/** What this witness knows of one check or agent of a site. */
interface Sign {
  readonly isFailing: boolean;
  /** When it last showed that clients were served; minus infinity if it never did. */
  readonly wellAtMonoMs: number;
}

interface Start {
  /** Cluster time. */
  readonly atMs: number;
  /** Where the names pointed. */
  readonly routedTo: SiteId | undefined;
  readonly cacheMs: number;
}

/** An agent whose last good report is older than this many intervals may have stopped serving. */
const MISSED_REPORTS = 2;
const RESOLUTION_MS = 100;

export class OutageMeter {
  readonly #context: Pick<WitnessContext, "state" | "monoMs">;
  readonly #parts: Parts;
  /** By group: the start of its latest outage; null if that is unknown. */
  readonly #starts = new Map<string, Start | null>();

  constructor(context: Pick<WitnessContext, "state" | "monoMs">, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Called on losing leadership. */
  end(): void {
    this.#starts.clear();
  }

  /** Called before the leader proposes to begin a step. */
  beforeStep(input: Input, plan: Plan, step: StepName): void {
    if (step === "precheck" || sinceLastSuccess(input.state, plan).some(hasActed)) return;
    this.#starts.set(input.group.id, this.#startOf(input, plan));
  }

  /** The figure of a plan whose steps have all succeeded or were skipped. */
  measure(input: Input, plan: Plan): MoveOutage | undefined {
    const { config, group, state } = input;
    const start = this.#starts.get(group.id);
    const last = plan.steps.findLast(({ step }) => step !== "announce");
    if (start == null || logVersionOf(this.#context.state) < OUTAGE_VERSION) return undefined;
    if (last?.status !== "done" || last.finishedAtMs === null || !hasActed(plan)) return undefined;
    // `verify` has waited for the checks that only a primary passes.
    if (this.#signsOf(input, plan.to, ({ required }) => required).some(({ isFailing }) => isFailing))
      return undefined;
    const haveNamesMoved =
      start.routedTo !== plan.to ||
      sinceLastSuccess(state, plan).some(
        ({ to, steps }) =>
          to !== plan.to && steps.some(({ step, attempt }) => step === "route" && attempt > 0),
      );
    const cacheMs = haveNamesMoved ? roundUp(Math.max(start.cacheMs, 1000 * cacheSeconds(config, group))) : 0;
    // A step's time is that of the tick before it.
    const switchMs = roundUp(last.finishedAtMs + config.timings.tickMs - start.atMs);
    return { upToMs: switchMs + cacheMs, ...(cacheMs > 0 && { cacheMs }) };
  }

  #startOf(input: Input, plan: Plan): Start | null {
    const { config, group, state, verdicts, nowMs } = input;
    const { site, unconfirmed } = state.ticket;
    // After a restore or a takeover, the log may lack moves.
    if (site === null || unconfirmed || state.takeover !== undefined) return null;
    const { monoMs } = this.#context;
    const signs = this.#signsOf(input, site, isRequiredOfPrimary);
    const failing = signs.filter(({ isFailing }) => isFailing);
    // A witness that does not see the failure cannot date it.
    if (leavesFailedSite(plan) && failing.length === 0) return null;
    // At a failed site, a check that still passes may just not have been probed again.
    const counted = leavesFailedSite(plan) ? signs : failing;
    const atMs = nowMs - monoMs + Math.min(monoMs, ...counted.map(({ wellAtMonoMs }) => wellAtMonoMs));
    const seen = verdicts.find((one) => one.site === site);
    const othersMs = [state.notServed?.sinceMs, seen?.verdict === "down" ? seen.sinceMs : null];
    if (!Number.isFinite(atMs) || othersMs.some((sinceMs) => sinceMs != null && sinceMs < atMs)) return null;
    const cacheMs = Math.max(1000 * cacheSeconds(config, group), formerTtlLeftMs(state.formerTtl, nowMs));
    return { atMs, routedTo: state.routed?.site, cacheMs };
  }

  #signsOf(input: Input, site: SiteId, counts: (target: TargetConfig) => boolean): Sign[] {
    const { group, state } = input;
    const targets = group.sites.find((one) => one.site === site)?.targets.filter(counts) ?? [];
    const checks = targets.flatMap(({ id, probe }): Sign | [] => {
      const key = targetKey(group.id, site, id);
      if (state.newChecks?.includes(key) || this.#parts.failureAges.isOutvoted(key)) return [];
      const { failingSinceMs = null, wellMs = -Infinity } = this.#parts.detector.timesOf(key) ?? {};
      const isFailing = failingSinceMs !== null;
      if (probe.kind === "heartbeat" && !isFailing) return [];
      // A monitoring server may report a failure any time after it began.
      if (asksMonitor(probe)) return isFailing ? { isFailing, wellAtMonoMs: -Infinity } : [];
      return { isFailing, wellAtMonoMs: wellMs };
    });
    return [...checks, ...this.#agentSigns(input, site)];
  }

  #agentSigns({ config, group }: Input, site: SiteId): Sign[] {
    const sinceMonoMs = this.#context.monoMs - MISSED_REPORTS * leaseTerms(config.timings).renewEveryMs;
    const signs = agentsAt(group, site).flatMap((agent): Sign | [] => {
      const { isServing, isSpare, atMonoMs } = this.#parts.gaps.servingOf(agent, group.id);
      if (isSpare && agentsAt(group, site).length > 1) return [];
      // The tick allows for the time that even the fastest report takes to arrive.
      return {
        isFailing: !isServing || atMonoMs < sinceMonoMs,
        wellAtMonoMs: atMonoMs - config.timings.tickMs,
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

function asksMonitor(probe: ProbeSpec): boolean {
  if (probe.kind === "combined") return probe.parts.some((part) => asksMonitor(part.probe));
  return probe.kind !== "heartbeat" && checkSpecOf(probe).monitor !== undefined;
}

function roundUp(ms: number): number {
  return RESOLUTION_MS * Math.ceil(ms / RESOLUTION_MS);
}
