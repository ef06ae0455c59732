/**
 * The clocks of one machine. Its monotonic clock starts at any value, runs at its own rate and stops while the machine
 * sleeps. Its uptime keeps counting during sleep, unless the machine does not notice the sleep, as when a virtual
 * machine is paused. Its wall clock can be set forward and back.
 */
export class MachineClock {
  /** Monotonic time at `#sinceMs`. */
  #monoMs: number;
  #sinceMs: number;
  #rate: number;
  #sleep: "awake" | "told" | "untold" = "awake";
  /** The total sleep that the machine knows of. */
  #sleptMs = 0;
  /** When it last woke from an unnoticed sleep. Unit: ms, virtual. */
  wokeAtMs = Number.NEGATIVE_INFINITY;
  /** The offset of the wall clock from true time. */
  wallOffsetMs = 0;
  /** What the scheduler tells the machine's processes. It delays nothing by itself. */
  isShortOfCpu = false;

  /** `rate`: 1.01 runs 1 % fast. */
  constructor(nowMs: number, uptimeMs: number, rate: number) {
    this.#sinceMs = nowMs;
    this.#monoMs = uptimeMs;
    this.#rate = rate;
  }

  get rate(): number {
    return this.#rate;
  }

  monoMs(nowMs: number): number {
    return Math.floor(this.#exactMs(nowMs));
  }

  /** Monotonic time plus the sleep that the machine knows of. */
  uptimeMs(nowMs: number): number {
    return Math.floor(this.#exactMs(nowMs) + this.#sleptMs + this.#sleepingMs(nowMs));
  }

  wallMs(nowMs: number): number {
    return 1e12 + nowMs + this.wallOffsetMs;
  }

  /** Runs at another rate from now on. */
  setRate(nowMs: number, rate: number): void {
    this.#settle(nowMs);
    this.#rate = rate;
  }

  fallAsleep(nowMs: number, isTold: boolean): void {
    this.#settle(nowMs);
    this.#sleep = isTold ? "told" : "untold";
  }

  wake(nowMs: number): void {
    this.#settle(nowMs);
    if (this.#sleep === "untold") this.wokeAtMs = nowMs;
    this.#sleep = "awake";
  }

  /** Restarts the clocks from a new value. */
  reboot(nowMs: number, uptimeMs: number): void {
    this.#sleep = "awake";
    this.#sleptMs = 0;
    this.#sinceMs = nowMs;
    this.#monoMs = uptimeMs;
  }

  #exactMs(nowMs: number): number {
    return this.#monoMs + (this.#sleep === "awake" ? (nowMs - this.#sinceMs) * this.#rate : 0);
  }

  #sleepingMs(nowMs: number): number {
    return this.#sleep === "told" ? nowMs - this.#sinceMs : 0;
  }

  #settle(nowMs: number): void {
    this.#monoMs = this.#exactMs(nowMs);
    this.#sleptMs += this.#sleepingMs(nowMs);
    this.#sinceMs = nowMs;
  }
}
