/**
 * A fake clock for drivers that use real sockets and programs. It replaces the global timers and `performance.now`;
 * `Date`, `node:timers/promises` and Node's internal timers stay real. Node 20's mock timers cover neither
 * `performance.now` nor `refresh`, and do not wait for I/O.
 *
 * While it runs, time passes with turns of the event loop, so a server in this process answers in time under any load.
 * It does not wait for other processes, zlib or crypto: keep it stopped until they have done their part.
 */
import { after, type TestContext } from "node:test";
import * as realTimers from "node:timers";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

/** A running clock gives the event loop `STEP_TURNS` turns before each step of at most `STEP_MS`. */
const STEP_MS = 50;
const STEP_TURNS = 16;
/** No timeout fires on a stopped clock, so this much real time ends a test that hangs. */
const HANG_MS = 300_000;

interface Timer {
  readonly fire: () => void;
  refresh(): Timer;
  ref(): Timer;
  unref(): Timer;
}

/** A file is being read, or a worker has a task. */
const isWaitingForThread = (): boolean =>
  process.getActiveResourcesInfo().some((name) => /^(FSReq|CloseReq|MessagePort)/.test(name));

class LoopClock {
  #nowMs = Math.ceil(performance.now());
  /** When each pending timer is due. */
  readonly #timers = new Map<Timer, number>();
  #isInstalled = true;

  constructor(scope: { after(hook: () => void): void }) {
    const original = { setTimeout, setInterval, clearTimeout, clearInterval };
    const clear = (timer: Timer & NodeJS.Timeout): void => {
      if (!this.#timers.delete(timer)) realTimers.clearTimeout(timer);
    };
    Object.assign(globalThis, {
      setTimeout: this.#schedule.bind(this, false),
      setInterval: this.#schedule.bind(this, true),
      clearTimeout: clear,
      clearInterval: clear,
    });
    performance.now = () => this.#nowMs;
    const hung = new Error("a test hangs under this fake clock; it may be waiting for a timer");
    const watchdog = realTimers.setTimeout(() => {
      console.error(hung);
      process.exit(1);
    }, HANG_MS);
    scope.after(() => {
      this.#isInstalled = false;
      realTimers.clearTimeout(watchdog);
      Object.assign(globalThis, original);
      Reflect.deleteProperty(performance, "now");
    });
  }

  /** Time until the next timer is due; infinite if there is none. */
  get nextMs(): number {
    return Math.min(...this.#timers.values()) - this.#nowMs;
  }

  /** Moves the time at once, as a stall of the process would, and fires the timers that are due by then. */
  jump(ms: number): void {
    this.#nowMs += ms;
    const due = [...this.#timers].filter(([, atMs]) => atMs <= this.#nowMs).sort(([, a], [, b]) => a - b);
    for (const [timer, atMs] of due) if (this.#timers.get(timer) === atMs) timer.fire();
  }

  /** Runs the clock until `work` settles. */
  async run<T>(work: Promise<T>): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([work]).then(() => {
      isSettled = true;
    });
    for (;;) {
      do await sleep(1);
      while (isWaitingForThread());
      for (let turn = 0; turn < STEP_TURNS; turn++) await nextTurn();
      if (isSettled || !this.#isInstalled) return work;
      this.jump(Math.min(STEP_MS, this.nextMs));
    }
  }

  /** Runs the clock for this long. */
  runFor(ms: number): Promise<void> {
    return this.run(new Promise((resolve) => setTimeout(resolve, ms)));
  }

  #schedule(repeats: boolean, callback: (...args: unknown[]) => void, ms = 1, ...args: unknown[]): Timer {
    const timer: Timer = {
      fire: () => {
        if (repeats) timer.refresh();
        else this.#timers.delete(timer);
        callback(...args);
      },
      refresh: () => {
        this.#timers.set(timer, this.#nowMs + Math.max(1, Math.ceil(ms)));
        return timer;
      },
      ref: () => timer,
      unref: () => timer,
    };
    return timer.refresh();
  }
}

/** Installs a clock that moves only when told to: for one test, or without `t` for the whole file. */
export function stoppedClock(t?: TestContext): LoopClock {
  return new LoopClock(t ?? { after });
}

/** Installs a clock that runs by itself: for one test, or without `t` for the whole file. */
export function runningClock(t?: TestContext): void {
  void stoppedClock(t).run(new Promise(() => {}));
}
