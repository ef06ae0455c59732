/**
 * The leader logs the gaps that agents report, and measures the gap of each switch. Every witness also notes when each
 * agent last served.
 *
 * Agents report times on their own clocks. The report that arrived fastest relates such a clock to this witness's, so
 * neither wall clocks nor a delayed report distort a time.
 */
import type { WitnessId } from "../../base/ids.js";
import type { Lapse } from "../../health/health.js";
import type { AgentGroupReport, AgentReport } from "../../model/agents/agent.js";
import type { Gap, GapCommand } from "../../model/agents/gap.js";
import { agentsAt, needsOneAgent, siteInGroup } from "../../model/agents/lease.js";
import { findGroup, type GroupConfig } from "../../model/config.js";
import { writesOf } from "../../model/database/writable.js";
import { lookup } from "../../model/group.js";
import { movesOf } from "../../model/move.js";
import type { GroupState, Plan } from "../../model/state.js";
import type { WitnessContext } from "../witness-context.js";
import { claimsOf } from "./agent-faults.js";
import type { LeaseGrantor } from "./lease-grantor.js";

const PROPOSE_EVERY_MS = 250;
/** One host may have a gap in a thousand groups, and their failovers need the log first. */
const PROPOSALS_AT_ONCE = 25;
/** Time for the other witnesses to relay a report, and with it whether they were short of CPU. Unit: ms. */
const RELAYED_MS = 1000;
/** A shortage of CPU that is reported later than this after a gap does not explain it. Unit: ms. */
const SHORTAGE_AFTER_MS = 10_000;
/** An agent asks its database about writes once a second, and waits for the answer. Unit: ms. */
const WRITES_NOTICED_MS = 3000;

export interface Serving {
  /** By its last report. */
  readonly isServing: boolean;
  readonly isSpare: boolean;
  readonly isIndirect: boolean;
  /** When its gate was last known to be open and its database writable; minus infinity if never. */
  readonly atMonoMs: number;
  /** The last time between two reports of service in which there was none. */
  readonly lapse: Lapse | undefined;
}

interface Served {
  atMonoMs: number;
  isInterrupted: boolean;
  lapse?: Lapse;
}

/** One run of an agent. */
interface AgentRun {
  readonly report: AgentReport;
  readonly firstHeardAtMonoMs: number;
  readonly heardAtMonoMs: number;
  /** When its clock read 0. */
  readonly startedAtMonoMs: number;
}

export class GapRecords {
  readonly #context: WitnessContext;
  readonly #grantor: LeaseGrantor;
  /** By agent: its current process, after the last one before it that has served. */
  readonly #runs = new Map<string, readonly AgentRun[]>();
  /** By agent and group. */
  readonly #served = new Map<string, Map<string, Served>>();
  readonly #shortOfCpuAtMonoMs = new Map<WitnessId, number>();
  #proposedAtMonoMs = Number.NEGATIVE_INFINITY;

  constructor(context: WitnessContext, grantor: LeaseGrantor) {
    this.#context = context;
    this.#grantor = grantor;
  }

  /** Called on every witness, since the next leader needs the last report of an agent that has restarted. */
  onReport(report: AgentReport, relay: WitnessId | null, heardAtMonoMs: number): void {
    const { agent, incarnation, seq, clockMs } = report;
    if (relay !== null && report.isRelayShortOfCpu) this.#shortOfCpuAtMonoMs.set(relay, heardAtMonoMs);
    if (clockMs === undefined) return;
    const all = this.#runs.get(agent) ?? [];
    const known = all.find((one) => one.report.incarnation === incarnation);
    const firstHeardAtMonoMs = known?.firstHeardAtMonoMs ?? heardAtMonoMs;
    const heard = { report, firstHeardAtMonoMs, heardAtMonoMs, startedAtMonoMs: heardAtMonoMs - clockMs };
    if (known === undefined) this.#runs.set(agent, [...all.filter(hasServed).slice(-1), heard]);
    else if (seq >= known.report.seq) {
      const driftMs = 2 * this.#grantor.terms.maxClockDrift * (heardAtMonoMs - known.heardAtMonoMs);
      const startedAtMonoMs = Math.min(heard.startedAtMonoMs, known.startedAtMonoMs + driftMs);
      // A late report of a process that has ended passes for a successor's, until the real one reports again.
      const runs = all.with(all.indexOf(known), { ...heard, startedAtMonoMs });
      this.#runs.set(agent, runs.sort(bySendingTime));
    }
    const run = this.#runs.get(agent)?.at(-1);
    if (run?.report === report) this.#noteServing(run);
  }

  /** The first reports may have waited for a connection, which makes all times in them seem later. */
  #isClockKnown({ firstHeardAtMonoMs, heardAtMonoMs }: AgentRun): boolean {
    return heardAtMonoMs - firstHeardAtMonoMs >= this.#grantor.terms.renewEveryMs;
  }

  #noteServing(run: AgentRun): void {
    const { agent, groups } = run.report;
    const sentAtMonoMs = sendingTimeOf(run);
    const byGroup = this.#served.get(agent) ?? new Map<string, Served>();
    this.#served.set(agent, byGroup);
    for (const claim of groups) {
      const { group, data } = claim;
      // Nothing shows that the agent served before its first report.
      const served = byGroup.get(group) ?? { atMonoMs: -Infinity, isInterrupted: true };
      byGroup.set(group, served);
      if (isServing(claim)) {
        if (!this.#isClockKnown(run)) continue;
        // The gate may have been shut only between two reports.
        const wasShut = claim.shut !== undefined && run.startedAtMonoMs + claim.shut.atMs > served.atMonoMs;
        if (served.isInterrupted || wasShut)
          served.lapse = { fromMs: served.atMonoMs, untilMs: sentAtMonoMs };
        served.atMonoMs = sentAtMonoMs;
      } else if (data?.unwritable !== undefined && data.facts.role === "primary") {
        const writableAtMonoMs = sentAtMonoMs - data.unwritable.forMs - WRITES_NOTICED_MS;
        served.atMonoMs = Math.min(served.atMonoMs, writableAtMonoMs);
      }
      served.isInterrupted = !isServing(claim);
    }
  }

  servingOf(agent: string, group: string): Serving {
    const run = this.#runs.get(agent)?.at(-1);
    const claim = run && claimsOf(run.report).get(group);
    const { atMonoMs = -Infinity, lapse } = this.#served.get(agent)?.get(group) ?? {};
    return {
      isServing: claim !== undefined && isServing(claim),
      isSpare: claim?.data?.facts.member === "spare",
      isIndirect: claim?.isIndirect === true,
      atMonoMs,
      lapse,
    };
  }

  propose(): void {
    const context = this.#context;
    const { monoMs, awakeMs } = context;
    if (monoMs - this.#proposedAtMonoMs < PROPOSE_EVERY_MS) return;
    this.#proposedAtMonoMs = monoMs;
    if (context.isShortOfCpu) this.#shortOfCpuAtMonoMs.set(context.self, monoMs);
    if (awakeMs - (this.#grantor.leadingSinceMonoMs ?? awakeMs) < RELAYED_MS) return;
    let left = PROPOSALS_AT_ONCE;
    for (const run of [...this.#runs.values()].flat())
      for (const { group, gap } of run.report.groups) {
        if (gap === undefined || context.isProposed(`gap ${group}`)) continue;
        const command = this.#commandFor(run, group, gap);
        if (command !== null && context.propose(`gap ${group}`, command) && --left === 0) return;
      }
  }

  /** How long no gate was open in a plan that has succeeded. Undefined unless both sites' agents have said so. */
  ofSwitch(group: GroupConfig, state: GroupState, plan: Plan): number | undefined {
    if (group.fence.kind !== "agent") return undefined;
    const timeOf = (agent: string, read: (claim: AgentGroupReport) => number | null): number | null => {
      const run = this.#runs.get(agent)?.at(-1);
      const claim = run && claimsOf(run.report).get(group.id);
      const atMs = claim === undefined ? null : read(claim);
      return run === undefined || atMs === null ? null : run.startedAtMonoMs + atMs;
    };
    const firstEpoch = movesOf(state).findLast(({ status }) => status === "done")?.epoch ?? 0;
    const shutAt = ({ shut, serving }: AgentGroupReport): number | null =>
      shut && shut.epoch >= firstEpoch && shut.epoch < plan.epoch && (serving ?? plan.epoch) === plan.epoch
        ? shut.atMs
        : null;
    const shuts = group.sites.flatMap(({ site }) => {
      const times = agentsAt(group, site).map((agent) => timeOf(agent, shutAt));
      return times.every((one) => one !== null) ? times : [];
    });
    const openings = agentsAt(group, plan.to).flatMap(
      (agent) => timeOf(agent, ({ opened }) => (opened?.epoch === plan.epoch ? opened.atMs : null)) ?? [],
    );
    if (shuts.length === 0 || openings.length === 0) return undefined;
    return Math.max(0, Math.round(Math.min(...openings) - Math.max(...shuts)));
  }

  /** Null: the gap is in the log already, or is not due yet. */
  #commandFor(run: AgentRun, group: string, gap: Gap): GapCommand | null {
    const { state, moment } = this.#context;
    const { agent } = run.report;
    const { incarnation } = gap;
    const config = state.config === null ? undefined : findGroup(state.config, group);
    const site = config === undefined ? null : siteInGroup(config, agent);
    const untilMonoMs = run.startedAtMonoMs + gap.atMs + gap.forMs;
    const endedAgoMs = moment.monoMs - untilMonoMs;
    if (config === undefined || site === null || endedAgoMs < RELAYED_MS) return null;
    const last = lookup(state.groups, group)?.recordedGaps?.find((one) => one.agent === agent);
    const isSilent = moment.monoMs - run.heardAtMonoMs > RELAYED_MS;
    // The last report of a process that has ended may repeat a gap from before those of its successor.
    const isOvertaken =
      last !== undefined &&
      isSilent &&
      (!this.#isClockKnown(run) || moment.nowMs - endedAgoMs < last.endedAtMs);
    if (last?.incarnation === incarnation ? gap.number <= last.number : isOvertaken) return null;
    const { sinceMonoMs, ...bound } = this.#startOf(run, group, gap);
    const starved = [...this.#shortOfCpuAtMonoMs].flatMap(([witness, atMonoMs]) =>
      atMonoMs >= sinceMonoMs && atMonoMs <= untilMonoMs + SHORTAGE_AFTER_MS ? [witness] : [],
    );
    const who =
      starved.length === 1 ? `witness ${starved[0]} was` : `witnesses ${starved.sort().join(", ")} were`;
    const { epoch, number, isEpochOver } = gap;
    const others = needsOneAgent(config, site) && !isEpochOver ? agentsAt(config, site) : [];
    const isCovered = others.some(
      (one) => one !== agent && this.#hasServedThroughout(one, group, sinceMonoMs, untilMonoMs),
    );
    return {
      kind: "gap",
      group,
      site,
      agent,
      incarnation,
      epoch,
      number,
      isEpochOver,
      ageMs: Math.round(moment.monoMs - sinceMonoMs),
      forMs: Math.round(untilMonoMs - sinceMonoMs),
      cause: starved.length === 0 ? gap.cause : `${gap.cause}; ${who} short of CPU`,
      ...bound,
      ...(isCovered && { isCovered }),
    };
  }

  /** Whether the agent's gate was open all that time. A database's spare serves nobody. */
  #hasServedThroughout(agent: string, group: string, sinceMonoMs: number, untilMonoMs: number): boolean {
    const run = this.#runs.get(agent)?.at(-1);
    if (run === undefined || run.heardAtMonoMs < untilMonoMs) return false;
    const { serving, opened, shut, data } = claimsOf(run.report).get(group) ?? {};
    const changedAtMonoMs = run.startedAtMonoMs + Math.max(opened?.atMs ?? 0, shut?.atMs ?? 0);
    return serving != null && data?.facts.member !== "spare" && changedAtMonoMs < sinceMonoMs - RELAYED_MS;
  }

  /** A gap that a new process has found began when its predecessor shut the gate, or after its last report. */
  #startOf(run: AgentRun, group: string, gap: Gap): { sinceMonoMs: number } & Pick<GapCommand, "bound"> {
    const sinceMonoMs = run.startedAtMonoMs + gap.atMs;
    if (!gap.isFromStart) return { sinceMonoMs };
    const former = this.#runs
      .get(run.report.agent)
      ?.find((one) => one !== run && one.startedAtMonoMs < sinceMonoMs);
    const claim = former && claimsOf(former.report).get(group);
    const since = (atMs = 0): number => Math.min(sinceMonoMs, (former?.startedAtMonoMs ?? 0) + atMs);
    if (claim?.serving === gap.epoch) return { sinceMonoMs: since(former?.report.clockMs), bound: "at most" };
    if (claim?.shut?.epoch === gap.epoch) return { sinceMonoMs: since(claim.shut.atMs) };
    return { sinceMonoMs, bound: "at least" };
  }
}

/** When the run's last report was sent, on this witness's clock. */
function sendingTimeOf({ startedAtMonoMs, report }: AgentRun): number {
  return startedAtMonoMs + (report.clockMs ?? 0);
}

function bySendingTime(one: AgentRun, other: AgentRun): number {
  return sendingTimeOf(one) - sendingTimeOf(other);
}

function isServing({ serving, trouble, data }: AgentGroupReport): boolean {
  if (serving === null || trouble !== null) return false;
  return data === undefined || writesOf(data, serving).state === "writable";
}

function hasServed({ report }: AgentRun): boolean {
  return report.groups.some(({ serving, shut, gap }) => (serving ?? shut ?? gap) !== undefined);
}
