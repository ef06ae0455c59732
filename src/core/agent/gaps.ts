/**
 * Measures when one group's gate opens and shuts, and keeps each gap until the leader has recorded it. It only watches
 * the gate, so the lease's safety does not depend on it. Times are those of `HostClock`.
 */
import type { Epoch } from "../base/ids.js";
import type { AgentGroupReply, AgentGroupReport } from "../model/agents/agent.js";
import { formatGapLength, type Gap, type GateChange } from "../model/agents/gap.js";
import type { AgentContext } from "./agent-context.js";
import { isBeforeTicket } from "./bypass.js";
import type { Gate } from "./gate.js";
import type { GapsHandover } from "./handover-state.js";

/** Maximum number of gaps that wait for a leader. Beyond it, the shortest remain only in the agent's log. */
const WAITING_MAX = 200;
/** The same for all groups in a handover, whose state is ignored if it is too large. */
const HANDED_OVER_MAX = 1000;
/** How long reports include a change of the gate, so that the leader can measure a switch. Unit: ms. */
const CHANGE_REPORTED_MS = 900_000;

export class Gaps {
  readonly #gate: Gate;
  readonly #incarnation: number;
  readonly #context: AgentContext;
  /** The open gate, as of the last input; null: it was shut. */
  #open: { readonly epoch: Epoch; readonly seenAtMs: number; readonly untilMs: number } | null = null;
  #current: GapsHandover["current"] = null;
  #waiting: readonly Gap[] = [];
  #count = 0;
  #opened: GateChange | undefined;
  #shut: GateChange | undefined;
  /** In the current gap, the gate had a lease but waited for the database. */
  #hasWaitedForData = false;

  constructor(gate: Gate, incarnation: number, context: AgentContext) {
    this.#incarnation = incarnation;
    this.#gate = gate;
    this.#context = context;
  }

  /** The process starts with a shut gate, although this host may have the ticket under that epoch. */
  startShut(epoch: Epoch): void {
    this.#current = {
      epoch,
      atMs: this.#context.clock.nowMs,
      cause: "the agent was not running",
      isFromStart: true,
    };
  }

  /** What a successor has to report. `groups`: how many share the handover state. */
  note(groups: number): { readonly gaps?: GapsHandover } {
    const [current, waiting] = [this.#current, this.#waiting.slice(-Math.ceil(HANDED_OVER_MAX / groups))];
    return current === null && waiting.length === 0 ? {} : { gaps: { current, waiting } };
  }

  inherit({ current, waiting }: GapsHandover): void {
    this.#current = current ?? this.#current;
    this.#waiting = waiting;
    this.#count = waiting.at(-1)?.number ?? 0;
  }

  onReply(reply: AgentGroupReply): void {
    const { recordedGaps = 0, held, serve, coming } = reply;
    if (this.#waiting.length > 0) this.#waiting = this.#waiting.filter(({ number }) => number > recordedGaps);
    const current = this.#current;
    const awaitsSwitch = current?.isFromStart && ((held !== null && !serve) || coming === current.epoch);
    // A group that was removed has no primary.
    if (awaitsSwitch || isBeforeTicket(reply)) this.#current = null;
  }

  /** Called after every input, before the gate forgets an expired lease. */
  update(monoMs: number, leaseMs: number): void {
    const gate = this.#gate;
    const { nowMs } = this.#context.clock;
    const [epoch, leftMs] = [gate.serving(monoMs), gate.leftMs(monoMs)];
    if (epoch !== null && leftMs > 0) {
      if (this.#open === null && this.#opened?.epoch !== epoch) this.#opened = { epoch, atMs: nowMs };
      this.#open = { epoch, seenAtMs: nowMs, untilMs: nowMs + leftMs };
      return this.#end(epoch !== this.#current?.epoch, leaseMs);
    }
    if (this.#open !== null) this.#begin(Math.min(nowMs, this.#open.untilMs), this.#cause(monoMs, leaseMs));
    if (this.#current === null) return;
    this.#hasWaitedForData ||= gate.isWaitingForData;
    if (gate.hasLost(this.#current.epoch)) this.#end(true, leaseMs);
  }

  /** A suspended host lets nothing in, however long its lease is. */
  onSlept(): void {
    if (this.#open !== null) this.#begin(this.#open.seenAtMs, "the host was suspended");
  }

  get claim(): Pick<AgentGroupReport, "gap" | "opened" | "shut"> {
    const sinceMs = this.#context.clock.nowMs - CHANGE_REPORTED_MS;
    const [[gap], opened, shut] = [this.#waiting, this.#opened, this.#shut];
    return {
      ...(gap && { gap }),
      ...(opened && opened.atMs > sinceMs && { opened }),
      ...(shut && shut.atMs > sinceMs && { shut }),
    };
  }

  #cause(monoMs: number, leaseMs: number): string {
    const { clock } = this.#context;
    if (this.#gate.serving(monoMs) !== null) return "the host's clock was set forward";
    return this.#gate.whyShut(monoMs, clock.pauseWithin(leaseMs));
  }

  #begin(atMs: number, cause: string): void {
    if (this.#open === null) return;
    this.#shut = { epoch: this.#open.epoch, atMs: Math.round(atMs) };
    this.#current = { ...this.#shut, cause, isFromStart: false };
    this.#open = null;
    this.#hasWaitedForData = false;
  }

  #end(isEpochOver: boolean, leaseMs: number): void {
    const current = this.#current;
    if (current === null) return;
    this.#current = null;
    const { clock } = this.#context;
    const forMs = clock.nowMs - current.atMs;
    // In an ordinary switch, one reply both shuts the gate and ends the epoch.
    if (forMs <= 0 && !current.isFromStart) return;
    const cause = [
      current.cause,
      ...(this.#hasWaitedForData ? ["the database then had to become writable again"] : []),
      ...(clock.wasShortOfCpuSince(current.atMs - leaseMs) ? ["the agent's host was short of CPU"] : []),
    ].join("; ");
    const all = [
      ...this.#waiting,
      { ...current, incarnation: this.#incarnation, number: ++this.#count, forMs, cause, isEpochOver },
    ];
    const shortest = all.reduce((found, one) => (one.forMs < found.forMs ? one : found));
    this.#waiting = all.length > WAITING_MAX ? all.filter((one) => one !== shortest) : all;
    if (isEpochOver) return;
    const length = `${current.isFromStart ? "at least " : ""}${formatGapLength(forMs)}`;
    this.#context.warn(
      "gate_gap",
      `the gate of ${this.#gate.group} was shut for ${length}, because ${cause}`,
    );
  }
}
