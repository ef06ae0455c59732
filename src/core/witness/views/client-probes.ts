/**
 * Runs the groups' `client` checks, and knows when a failure is to be expected. Each opinion travels in this witness's
 * view, under a key that is no site's target, so it is neither written to the log nor part of any verdict.
 */
import { nextFraction, randomState } from "../../base/random.js";
import { ClientWatch, type Detector, ProbePace } from "../../health/health.js";
import {
  answerLimitMs,
  type ClusterConfig,
  cacheSeconds,
  findGroup,
  type GroupConfig,
  groupOfTarget,
  type TargetKey,
} from "../../model/config.js";
import { lookup } from "../../model/group.js";
import type { Observation, ProbeResult } from "../../model/observation.js";
import { isDrill } from "../../model/old-records.js";
import { isZoneRoute } from "../../model/route.js";
import { clientKey, type ExpectedFailure, PLANNED_MS } from "../../model/status/clients.js";
import type { WitnessContext } from "../witness-context.js";

/** Added to a TTL, for secondary name servers and neighbour caches. Unit: ms. */
const SETTLE_MS = 5000;
/** The first probes are spread over this time. Unit: ms. */
const SPREAD_MS = 1000;
/** The interval while a drill's outage is measured: just under the usual tick. Unit: ms. */
const DRILL_INTERVAL_MS = 80;

interface Probed {
  readonly group: GroupConfig;
  readonly watch: ClientWatch;
  readonly addedAtMonoMs: number;
  /** When a new configuration last changed the group's records. */
  readonly recordsAtMonoMs: number;
}

export class ClientProbes {
  readonly #context: WitnessContext;
  readonly #detector: Pick<Detector, "touch" | "ownProbes">;
  readonly #pace = new ProbePace();
  #config: ClusterConfig | null = null;
  #probed = new Map<string, Probed>();
  #turns: readonly Probed[] = [];
  #turn = 0;
  #probes = 0;
  #hasHadLeader = false;

  constructor(context: WitnessContext, detector: Pick<Detector, "touch" | "ownProbes">) {
    this.#context = context;
    this.#detector = detector;
  }

  /** By group; only those that have a client check. */
  get all(): ReadonlyMap<string, Probed> {
    const { config } = this.#context.state;
    if (config !== this.#config && config !== null) this.#configure(config);
    return this.#probed;
  }

  onTick(stalled: boolean, busy = 0): void {
    const context = this.#context;
    const { all } = this;
    this.#hasHadLeader ||= context.role.leader !== null;
    for (const { group, watch } of stalled ? all.values() : []) {
      watch.forget("this witness was paused", context.monoMs);
      this.#detector.touch(group.id);
    }
    for (let left = all.size, allowed = this.#pace.onTick(busy); left > 0 && allowed > 0; left--) {
      this.#turn = (this.#turn + 1) % all.size;
      const one = this.#turns[this.#turn];
      if (one !== undefined && this.#isMeasuringDrill(one)) one.watch.hurry(DRILL_INTERVAL_MS);
      if (one === undefined || this.awaitsNames(one) || !one.watch.start(this.#probes, context.monoMs))
        continue;
      // The allow lists know a secret by its object in the current configuration.
      const check = one.group.client ?? one.watch.check;
      context.emit({
        kind: "probe",
        target: clientKey(one.group.id),
        probe: this.#probes++,
        spec: check.probe,
        timeoutMs: answerLimitMs(check),
      });
      this.#detector.touch(one.group.id);
      allowed--;
    }
  }

  onProbed(target: TargetKey, probe: number, result: ProbeResult): void {
    const one = this.all.get(groupOfTarget(target));
    if (one === undefined) return;
    one.watch.onResult(probe, result, (sentMs, failingMs) => this.#explain(one, sentMs, failingMs));
    this.#detector.touch(one.group.id);
  }

  /** What this witness's view of the group gains. */
  observationsOf(group: string): readonly Observation[] {
    const watch = this.all.get(group)?.watch;
    if (watch === undefined) return [];
    const { opinion, text } = watch;
    const kind = opinion === "up" ? "ok" : "ambiguous";
    return [
      {
        target: clientKey(group),
        opinion,
        evidence: { kind, text, count: 0, falseAlarm: null, rttMs: null, loss: null },
      },
    ];
  }

  /** The group's names are about to be created. A resolver that was asked too early could deny them for an hour. */
  awaitsNames({ group, addedAtMonoMs }: Probed): boolean {
    const { state, monoMs } = this.#context;
    if (monoMs - addedAtMonoMs > group.stabilityMs + PLANNED_MS) return false;
    const current = lookup(state.groups, group.id);
    const isStarting =
      current?.plan == null || (current.plan.kind === "initial" && current.plan.status === "running");
    return isStarting && current?.mode === "automatic" && group.route.some(isZoneRoute);
  }

  /** During a drill's move, and then until the check passes, but no longer than a failure is expected. */
  #isMeasuringDrill({ group, watch }: Probed): boolean {
    const { state } = this.#context;
    const plan = lookup(state.groups, group.id)?.plan;
    if (plan == null || state.config === null || !isDrill(state, plan)) return false;
    if (plan.status !== "running" && !watch.isFailing) return false;
    return (
      this.#context.moment.nowMs - plan.startedAtMs < PLANNED_MS + 1000 * cacheSeconds(state.config, group)
    );
  }

  #explain(
    { group, watch, recordsAtMonoMs }: Probed,
    sentMs: number,
    failingMs: number,
  ): ExpectedFailure | null {
    const { state, moment, wallMs } = this.#context;
    const { plan, ticket, observed } = lookup(state.groups, group.id) ?? {};
    if (plan == null || state.config === null)
      return watch.hasPassed || observed?.site != null ? null : "start";
    // After a restart, cluster time resumes at the last entry, which may be a move of weeks ago.
    const byWallMs = plan.startedAtMs + wallMs - (plan.startedWallMs ?? wallMs);
    const nowMs = this.#hasHadLeader ? moment.nowMs : Math.max(moment.nowMs, byWallMs);
    const ageMs = (atMs: number): number => nowMs - (moment.monoMs - sentMs) - atMs;
    const isMoving = plan.kind !== "failover" && (plan.status === "running" || plan.status === "rolled_back");
    // A rollback shares the allowance of the move that it undoes.
    const spentMs = plan.kind === "rollback" ? failingMs : Math.min(failingMs, ageMs(plan.startedAtMs));
    if (isMoving && spentMs < PLANNED_MS) return plan.kind === "initial" ? "start" : "move";
    // Caches are not the cause if the new address would not help.
    if (
      this.#detector
        .ownProbes(state, group)
        .some(({ site, opinion }) => site === ticket?.site && opinion === "down")
    )
      return null;
    const cachedMs = 1000 * cacheSeconds(state.config, group) + SETTLE_MS;
    if (sentMs - recordsAtMonoMs < cachedMs) return "ttl";
    const route = plan.steps.find(({ step, status }) => step === "route" && status === "done");
    const movedAtMs = route?.finishedAtMs ?? (plan.status === "done" ? plan.endedAtMs : null);
    if (movedAtMs === null) return null;
    if (plan.kind !== "initial") return ageMs(movedAtMs) < cachedMs ? "ttl" : null;
    return !watch.hasPassed && ageMs(movedAtMs) < Math.max(cachedMs, PLANNED_MS) ? "start" : null;
  }

  /** An unchanged check keeps its opinion. */
  #configure(config: ClusterConfig): void {
    const { monoMs, options, timings } = this.#context;
    const recordsOf = (group?: GroupConfig): string =>
      JSON.stringify(group?.sites.map(({ records }) => records));
    this.#turns = config.groups.flatMap((group): Probed[] => {
      if (group.client === undefined) return [];
      const old = this.#probed.get(group.id);
      if (old?.group === group) return [old];
      const before = (this.#config && findGroup(this.#config, group.id)) ?? group;
      const recordsAtMonoMs =
        recordsOf(before) === recordsOf(group) ? (old?.recordsAtMonoMs ?? -Infinity) : monoMs;
      if (old !== undefined && JSON.stringify(old.watch.check) === JSON.stringify(group.client))
        return [{ ...old, group, recordsAtMonoMs }];
      const phaseMs = SPREAD_MS * nextFraction(randomState(options.seed, `client check of ${group.id}`));
      return [
        {
          group,
          watch: new ClientWatch(group.client, monoMs + phaseMs),
          addedAtMonoMs: monoMs,
          recordsAtMonoMs,
        },
      ];
    });
    this.#config = config;
    this.#probed = new Map(this.#turns.map((one) => [one.group.id, one]));
    this.#pace.configure(
      timings.tickMs,
      this.#turns.map(({ watch }) => watch.check.intervalMs),
    );
  }
}
