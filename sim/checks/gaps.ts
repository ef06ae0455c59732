/**
 * Every gap is on record (S7). Watches the kernels' gates, and compares each time in which the primary's was shut with
 * what its agent reported, and that with the history. An agent that has died since may have taken a gap with it.
 */

import { formatGapLength, type Gap } from "../../src/core/model/agents/gap.js";
import { holdersOf } from "../../src/core/model/agents/lease.js";
import { isNote } from "../../src/core/model/record.js";
import { type AuditRecord, EMPTY_STATE, type State } from "../../src/core/model/state.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import { leads, type World } from "../world.js";

const SAMPLE_MS = 25;
const RECORDED_WITHIN_MS = 60_000;
/** A shorter time before a switch may be attributed to the switch, because reports take time to arrive. */
const BEFORE_SWITCH_MS = 3000;

interface Interval {
  readonly epoch: number;
  readonly fromMs: number;
  untilMs: number;
}

/** One gate, during one run of its agent. Times are on the host's clock, so that its drift does not matter. */
interface Watched {
  readonly host: Host;
  readonly group: string;
  readonly incarnation: number;
  readonly shut: Interval[];
  readonly reported: Map<number, Gap & Interval>;
  current: Interval | "open" | null;
}

export function isGap({ kind, message }: AuditRecord): boolean {
  return isNote({ kind }) && message.startsWith("the gate of ");
}

export function isGapOutsideSwitch(record: AuditRecord): boolean {
  return isGap(record) && !/ until a switch began| while another host served/.test(record.message);
}

export class GapCheck {
  readonly #world: World;
  readonly #watched = new Map<Host, readonly Watched[]>();
  #newest: State = EMPTY_STATE;
  #reportedCount = 0;

  constructor(world: World, hosts: Hosts) {
    this.#world = world;
    if (hosts.all.length === 0) return;
    world.watch({
      onState: ({ witness }) => {
        if (witness !== null && witness.state.appliedIndex > this.#newest.appliedIndex)
          this.#newest = witness.state;
      },
    });
    const { onStep } = hosts;
    hosts.onStep = (host, input, effects) => {
      onStep(host, input, effects);
      for (const effect of effects)
        if (effect.kind === "report")
          for (const { group, gap } of effect.report.groups)
            if (gap !== undefined) this.#onReported(host, group, gap, effect.report.clockMs ?? 0);
    };
    const sample = (): void => {
      for (const host of hosts.all) for (const gate of this.#gatesOf(host)) this.#sample(gate);
      world.agenda.in(SAMPLE_MS, sample);
    };
    sample();
  }

  /** To be called when a majority is healed. */
  finish(records: () => readonly AuditRecord[]): void {
    const world = this.#world;
    const due = [...this.#watched.values()]
      .flat()
      .flatMap((gate) => gate.shut.filter((one) => one !== gate.current).map((shut) => ({ gate, shut })));
    for (let waitedMs = 0; ; waitedMs += 500) {
      const history = records().filter(isGap);
      if (history.length > this.#reportedCount)
        throw new Violation(
          "S7 GapsRecordedOnce",
          `${this.#reportedCount} gaps have ${history.length} records`,
        );
      const missing = due.find(
        ({ gate, shut }) => this.#canReport(gate) && !this.#isRecorded(gate, shut, history),
      );
      if (missing === undefined) return;
      const { gate, shut } = missing;
      if (waitedMs > RECORDED_WITHIN_MS)
        throw new Violation(
          "S7 GapsAreRecorded",
          `the history lacks ${JSON.stringify(shut)} of ${gate.group} at ${gate.host.machine}, which reported ${JSON.stringify([...gate.reported.values()])}`,
        );
      world.run(500);
    }
  }

  #gatesOf(host: Host): readonly Watched[] {
    const { incarnation } = host;
    const known = this.#watched.get(host);
    if (known?.[0]?.incarnation === incarnation) return known;
    const gates = host.groups.map(
      (group): Watched => ({ host, group, incarnation, shut: [], reported: new Map(), current: null }),
    );
    this.#watched.set(host, gates);
    return gates;
  }

  #sample(gate: Watched): void {
    const { host, group, current } = gate;
    // An agent that froze while its gate was opening has never seen it open.
    if (current === null && !host.isResponsive) return;
    gate.current = host.passes(group) ? "open" : null;
    if (gate.current === "open" || current === null) return;
    const { ticket } = this.#newest.groups[group] ?? {};
    const config = this.#newest.config?.groups.find(({ id }) => id === group);
    if (config === undefined || ticket?.status !== "held" || !holdersOf(config, ticket).includes(host.agent))
      return;
    if (ticket.epoch !== host.gates.get(group)?.epoch) return;
    const nowMs = host.clock.uptimeMs(this.#world.agenda.nowMs);
    gate.current = current === "open" ? { epoch: ticket.epoch, fromMs: nowMs, untilMs: nowMs } : current;
    gate.current.untilMs = nowMs;
    if (current === "open") gate.shut.push(gate.current);
  }

  #onReported(host: Host, group: string, gap: Gap, clockMs: number): void {
    const reported = this.#gatesOf(host).find((one) => one.group === group)?.reported;
    if (reported === undefined || reported.has(gap.number)) return;
    const fromMs = host.clock.uptimeMs(this.#world.agenda.nowMs) - clockMs + gap.atMs;
    reported.set(gap.number, { ...gap, fromMs, untilMs: fromMs + gap.forMs });
    this.#reportedCount++;
  }

  /** The process still runs, still speaks for its name, and the leader hears it. */
  #canReport({ host, incarnation }: Watched): boolean {
    const status = this.#world.processes.find(leads)?.witness?.status();
    const heard =
      status?.kind === "status" ? status.status.agents.find(({ agent }) => agent === host.agent) : undefined;
    const isCounted = this.#newest.agentHosts?.[host.agent]?.host === host.id;
    return (
      host.incarnation === incarnation &&
      host.isResponsive &&
      isCounted &&
      (status === undefined || (heard?.ageMs ?? Infinity) < 5000)
    );
  }

  #isRecorded({ host, group, reported }: Watched, shut: Interval, history: readonly AuditRecord[]): boolean {
    // The agent learns the time once per tick.
    const slackMs = 2 * this.#world.options.config.timings.tickMs;
    if (shut.untilMs - shut.fromMs < slackMs) return true;
    const gaps = gapsCovering(shut, reported.values(), slackMs);
    if (gaps.length === 0) return false;
    return gaps.every((gap) => {
      if (gap.isEpochOver && shut.untilMs - Math.max(shut.fromMs, gap.fromMs) < BEFORE_SWITCH_MS) return true;
      const length = gap.isEpochOver || gap.isFromStart ? "" : ` for ${formatGapLength(gap.forMs)} `;
      const parts = [`${group} at ${host.site} `, length, gap.cause];
      return history.some(
        ({ epoch, message }) => epoch === gap.epoch && parts.every((one) => message.includes(one)),
      );
    });
  }
}

/** The gaps that together cover the time, or none. There are several if the gate opened between two samples. */
function gapsCovering<T extends Interval>(shut: Interval, reported: Iterable<T>, slackMs: number): T[] {
  const gaps: T[] = [];
  let startsByMs = shut.fromMs + slackMs;
  for (const gap of reported) {
    if (gap.fromMs > startsByMs || gap.untilMs < shut.fromMs) continue;
    gaps.push(gap);
    if (gap.untilMs >= shut.untilMs - slackMs) return gaps;
    startsByMs = Math.max(startsByMs, gap.untilMs + SAMPLE_MS);
  }
  return [];
}
