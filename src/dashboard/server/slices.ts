/**
 * Does the part of the dashboard's work that stays in the main thread, in short slices: a slice ends after
 * `DASHBOARD_TURN_MS`, and the next begins when timers and sockets have had their turn.
 */
import { getHeapSpaceStatistics } from "node:v8";
import type { Histogram } from "../../core/base/histogram.js";
import { DASHBOARD_RARE_TURN_MS, DASHBOARD_TURN_MS } from "../../io/limits/dashboard.js";
import { threadTimeMs } from "./thread-time.js";

/** A slice that has waited for so long gets `DASHBOARD_RARE_TURN_MS`. Unit: ms. */
const LONG_WAIT_MS = 20;
/** More than a slice allocates. With less free space, a collection is near. Unit: bytes. */
const YOUNG_ROOM_MIN = 256 * 1024;
/** How often a slice is postponed by 1 ms. V8 may not collect until other work has filled the space. */
const POSTPONEMENTS_MAX = 100;

/** Work that can be interrupted wherever it yields. */
export type Work<T> = Iterator<void, T, void>;

/** The length of each slice. Unit: seconds. */
export interface SliceTimes {
  /** By the clock. */
  readonly elapsed: Histogram;
  /** Only while the thread ran on a core; empty where the system does not tell. */
  readonly cpu: Histogram;
}

export class Slices {
  readonly #times: SliceTimes;
  readonly #youngRoom: () => number;
  /** Each does one piece, and says whether it has finished. */
  readonly #waiting: (() => boolean)[] = [];
  /** Long tasks that have not begun. Each starts a slice: its first piece takes 2 to 3 ms if V8 has to compile it. */
  readonly #starting: (() => boolean)[] = [];
  #isDue = false;

  /** `youngRoom` gives the bytes that can be allocated before the next collection of young objects. */
  constructor(times: SliceTimes, youngRoom: () => number = freeYoungBytes) {
    this.#youngRoom = youngRoom;
    this.#times = times;
  }

  /** Resolves with the work's result, or rejects with what it throws. Works take turns, piece by piece. */
  run<T>(work: Work<T>): Promise<T> {
    return this.#add(this.#starting, work);
  }

  /** The same for work that is one short piece. */
  call<T>(piece: () => T): Promise<T> {
    return this.#add(this.#waiting, { next: () => ({ done: true, value: piece() }) });
  }

  #add<T>(queue: (() => boolean)[], work: Work<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      queue.push(() => {
        try {
          const step = work.next();
          if (step.done === true) resolve(step.value);
          return step.done === true;
        } catch (thrown) {
          reject(thrown);
          return true;
        }
      });
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isDue || this.#waiting.length + this.#starting.length === 0) return;
    this.#isDue = true;
    const sinceMs = performance.now();
    const start = (postponed: number): void => {
      // A slice that triggers a garbage collection holds Raft up for the slice and the collection together.
      if (postponed < POSTPONEMENTS_MAX && this.#youngRoom() < YOUNG_ROOM_MIN)
        return void setTimeout(() => setImmediate(start, postponed + 1), 1);
      this.#slice(performance.now() - sinceMs < LONG_WAIT_MS ? DASHBOARD_TURN_MS : DASHBOARD_RARE_TURN_MS);
    };
    setImmediate(start, 0);
  }

  #slice(turnMs: number): void {
    const cpuFromMs = threadTimeMs();
    const fromMs = performance.now();
    this.#waiting.unshift(...this.#starting.splice(0, 1));
    let tookMs = 0;
    while (tookMs < turnMs) {
      const piece = this.#waiting.shift();
      if (piece === undefined) break;
      if (!piece()) this.#waiting.push(piece);
      tookMs = performance.now() - fromMs;
    }
    this.#times.elapsed.observe(tookMs / 1000);
    if (cpuFromMs !== null) this.#times.cpu.observe(((threadTimeMs() ?? cpuFromMs) - cpuFromMs) / 1000);
    this.#isDue = false;
    this.#schedule();
  }
}

function freeYoungBytes(): number {
  const young = getHeapSpaceStatistics().find((space) => space.space_name === "new_space");
  return young?.space_available_size ?? Number.POSITIVE_INFINITY;
}
