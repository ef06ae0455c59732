/** The agent's record of time: a clock that includes suspend, and what has recently delayed the process. */
import { formatGapLength } from "../model/agents/gap.js";
import type { AgentInput } from "./contract.js";

/** A longer wait for a tick counts as a pause of the process. Unit: ms. */
const PAUSE_MS = 400;

export class HostClock {
  /** Starts at 0, unless a predecessor has handed over gaps, whose times are on its clock. */
  nowMs = 0;
  /** How far the wall clock has jumped forward since the process started. */
  wallJumpMs = 0;
  #startMs: number | null = null;
  #firstWallOffsetMs: number | null = null;
  #pause = { forMs: 0, endedAtMs: Number.NEGATIVE_INFINITY };
  #shortOfCpuAtMs = Number.NEGATIVE_INFINITY;

  onTick({ monoMs, asleepMs, wallOffsetMs, isShortOfCpu }: Extract<AgentInput, { kind: "tick" }>): void {
    this.#startMs ??= monoMs + asleepMs - this.nowMs;
    const nowMs = Math.round(monoMs + asleepMs - this.#startMs);
    if (nowMs - this.nowMs > PAUSE_MS) this.#pause = { forMs: nowMs - this.nowMs, endedAtMs: nowMs };
    if (isShortOfCpu) this.#shortOfCpuAtMs = nowMs;
    this.nowMs = nowMs;
    if (wallOffsetMs === undefined) return;
    this.#firstWallOffsetMs ??= wallOffsetMs;
    this.wallJumpMs = wallOffsetMs - this.#firstWallOffsetMs;
  }

  /** Describes the last pause, if it was recent and long enough to cost a lease. */
  pauseWithin(leaseMs: number): string | null {
    const { forMs, endedAtMs } = this.#pause;
    return endedAtMs > this.nowMs - leaseMs && forMs > leaseMs / 2
      ? `the agent was paused for ${formatGapLength(forMs)}`
      : null;
  }

  wasShortOfCpuSince(sinceMs: number): boolean {
    return this.#shortOfCpuAtMs > sinceMs;
  }
}
