/**
 * The gate of one group in a host's kernel: two slots, each open or shut and with its own timer
 * (src/core/agent/contract.ts). It keeps working when the agent is stopped or dead.
 *
 * Timers use the machine's monotonic clock, which stops during sleep, and may fire late by the allowed slack. A second
 * condition, on the wall clock, closes a slot that expired while the machine slept.
 */
import type { OpenGate, Slot } from "../../src/core/agent/contract.js";
import { KERNEL_SLACK_MS } from "../../src/core/model/agents/lease.js";
import type { Dice } from "../dice.js";
import type { MachineClock } from "../world/clock.js";

interface SlotState {
  isOpen: boolean;
  endsAtMonoMs: number;
  endsAtWallMs: number;
}

export class KernelGate {
  readonly #clock: MachineClock;
  readonly #dice: Dice;
  #slots: readonly [SlotState, SlotState] = [shut(), shut()];
  /** The epoch under which a slot was last opened. */
  epoch = 0;
  /** Everything passes: no agent has run here yet, or it leaves the traffic alone. */
  isBypassed = false;
  /** The group has left Pointsman, and this host serves it without a lease. */
  isFreed = false;

  /** The latest unbroken time in which new connections are held back, on the machine's monotonic clock. */
  #heldBack = { sinceMs: 0, untilMs: 0 };

  constructor(clock: MachineClock, dice: Dice) {
    this.#clock = clock;
    this.#dice = dice;
  }

  arm(slot: Slot, forMs: number, nowMs: number): void {
    const state = this.#slots[slot];
    state.isOpen = false;
    state.endsAtMonoMs = this.#clock.monoMs(nowMs) + forMs + this.#dice.between(0, KERNEL_SLACK_MS);
    state.endsAtWallMs = this.#wallMs(nowMs) + forMs;
  }

  open(slot: Slot, epoch: number): void {
    this.#slots[slot].isOpen = true;
    this.#slots[slot === 0 ? 1 : 0].isOpen = false;
    this.epoch = epoch;
    this.isBypassed = false;
  }

  close(): void {
    this.#slots = [shut(), shut()];
    this.isBypassed = false;
    this.isFreed = false;
  }

  holdBack(forMs: number, nowMs: number): void {
    const monoMs = this.#clock.monoMs(nowMs);
    const { sinceMs, untilMs } = this.#heldBack;
    this.#heldBack = { sinceMs: monoMs < untilMs ? sinceMs : monoMs, untilMs: monoMs + forMs };
  }

  /** Whether new connections have been held back ever since that time on the machine's monotonic clock. */
  holdsBackSince(monoMs: number, nowMs: number): boolean {
    return this.#heldBack.sinceMs <= monoMs && this.#clock.monoMs(nowMs) < this.#heldBack.untilMs;
  }

  /** Both clocks of a machine share one oscillator, so they have the same drift. */
  #wallMs(nowMs: number): number {
    return this.#clock.wallMs(nowMs) + nowMs * (this.#clock.rate - 1);
  }

  /** The open slot that lets traffic in now, as a new process reads it. */
  door(nowMs: number): OpenGate | null {
    const slot = this.#slots[0].isOpen ? 0 : 1;
    const { endsAtMonoMs, endsAtWallMs } = this.#slots[slot];
    const leftMs = Math.min(endsAtMonoMs - this.#clock.monoMs(nowMs), endsAtWallMs - this.#wallMs(nowMs));
    return this.passes(nowMs) ? { slot, leftMs: Math.floor(leftMs) } : null;
  }

  /** Traffic passes now under a lease. */
  passes(nowMs: number): boolean {
    const [monoMs, wallMs] = [this.#clock.monoMs(nowMs), this.#wallMs(nowMs)];
    return this.#slots.some((one) => one.isOpen && monoMs < one.endsAtMonoMs && wallMs < one.endsAtWallMs);
  }
}

function shut(): SlotState {
  return { isOpen: false, endsAtMonoMs: 0, endsAtWallMs: 0 };
}
