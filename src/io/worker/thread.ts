/**
 * A thread that can be terminated, for work whose time or memory use is controlled from outside (tasks.ts).
 *
 * The thread that votes and renews leases only hands the work over. A task that takes too long or too much memory is
 * terminated with its thread, and the next task gets a new one, which costs 50 ms in that case only. Because it takes 9
 * MB, the thread starts with the first task and ends when idle.
 */
import { readFileSync } from "node:fs";
import { Worker } from "node:worker_threads";
import type { Tasks } from "./tasks.js";

/** Read now: when a thread is started, after an upgrade perhaps, the file may be another release's. */
const PROGRAM = `${readFileSync(new URL("./tasks.js", import.meta.url), "utf8")}
import { parentPort } from "node:worker_threads";
parentPort.on("message", ({ name, args }) => {
  let reply;
  try {
    reply = { answer: tasks[name](...args) };
  } catch (error) {
    reply = { error: String(error).slice(0, 200) };
  }
  parentPort.postMessage(reply);
});
parentPort.postMessage("ready");`;
const PROGRAM_URL = new URL(`data:text/javascript;base64,${Buffer.from(PROGRAM).toString("base64")}`);

/** A thread starts in 50 ms, on a busy machine in a second. Unit: ms. */
const START_MS = 10_000;

/** Why there is no answer: it took too long; it never had its turn; it took too much memory; it threw an error. */
export type TaskFailure = "late" | "waited" | "memory" | "error";

export class TaskError extends Error {
  override readonly name = "TaskError";
  readonly why: TaskFailure;

  constructor(why: TaskFailure, message: string) {
    super(message);
    this.why = why;
  }
}

export interface TaskThreadOptions {
  /** A task that uses more is terminated. Unit: MB. */
  readonly memoryMb: number;
  /** A thread without work ends after this time. Unit: ms. */
  readonly idleMs: number;
}

export interface TaskBudget {
  /** From the moment at which the task begins. Unit: ms. */
  readonly timeMs: number;
  /** How long it may wait for that moment. Unit: ms. */
  readonly waitMs: number;
  /** It is likely to take all of its time: the others go first. */
  readonly isSlow?: boolean;
}

interface Job {
  readonly message: { readonly name: string; readonly args: readonly unknown[] };
  readonly budget: TaskBudget;
  readonly waitUntilMs: number;
  resolve(answer: unknown): void;
  reject(error: TaskError): void;
}

export class TaskThread {
  readonly #options: TaskThreadOptions;
  #waiting: readonly Job[] = [];
  #running: Job | null = null;
  #worker: Worker | null = null;
  /** The timeout of the running task, or the idle timer after the last one. */
  #timer: NodeJS.Timeout | undefined;

  constructor(options: TaskThreadOptions) {
    this.#options = options;
  }

  /** Runs the task in the thread. Rejects with `TaskError`. */
  run<Name extends keyof Tasks>(
    name: Name,
    args: Parameters<Tasks[Name]>,
    budget: TaskBudget,
  ): Promise<ReturnType<Tasks[Name]>> {
    return new Promise((resolve, reject) => {
      const waitUntilMs = performance.now() + budget.waitMs;
      const answer = resolve as (answer: unknown) => void;
      const job = { message: { name, args }, budget, waitUntilMs, resolve: answer, reject };
      this.#waiting = [...this.#waiting, job];
      this.#next();
    });
  }

  #next(): void {
    if (this.#running !== null) return;
    clearTimeout(this.#timer);
    const job = this.#take();
    if (job === undefined) {
      // It does not keep the process alive.
      this.#worker?.unref();
      this.#timer = setTimeout(() => this.#drop(), this.#options.idleMs).unref();
      return;
    }
    this.#running = job;
    if (this.#worker === null) this.#start();
    else this.#post(this.#worker, job);
  }

  /** The next job to run; jobs that have waited too long are rejected. */
  #take(): Job | undefined {
    const nowMs = performance.now();
    const isLate = (job: Job): boolean => job.waitUntilMs < nowMs;
    const late = this.#waiting.filter(isLate);
    const others = this.#waiting.filter((job) => !isLate(job));
    const next = others.find(({ budget }) => budget.isSlow !== true) ?? others[0];
    this.#waiting = others.filter((job) => job !== next);
    for (const job of late) job.reject(new TaskError("waited", "other checks used up the available time"));
    return next;
  }

  #start(): void {
    this.#limit(START_MS);
    let worker: Worker;
    try {
      worker = new Worker(PROGRAM_URL, {
        resourceLimits: { maxOldGenerationSizeMb: this.#options.memoryMb, maxYoungGenerationSizeMb: 4 },
        // Modules that the operator preloads into a witness do not apply to this thread.
        execArgv: [],
        env: {},
      });
    } catch (error) {
      this.#end(new TaskError("error", `no thread could be started (${(error as Error).message})`));
      return;
    }
    this.#worker = worker;
    const ifCurrent = (act: () => void): void => {
      if (this.#worker === worker) act();
    };
    worker.on("message", (reply: "ready" | { readonly answer: unknown } | { readonly error: string }) =>
      ifCurrent(() => {
        const job = this.#running;
        if (job === null) return;
        if (reply === "ready") this.#post(worker, job);
        else if ("error" in reply) this.#settle(() => job.reject(new TaskError("error", reply.error)));
        else this.#settle(() => job.resolve(reply.answer));
      }),
    );
    worker.on("error", (error: NodeJS.ErrnoException) =>
      ifCurrent(() => {
        const isMemory = error.code === "ERR_WORKER_OUT_OF_MEMORY";
        this.#end(new TaskError(isMemory ? "memory" : "error", error.message));
      }),
    );
    worker.on("exit", () => ifCurrent(() => this.#end(new TaskError("error", "its thread ended"))));
  }

  #post(worker: Worker, job: Job): void {
    this.#limit(job.budget.timeMs);
    worker.ref();
    worker.postMessage(job.message);
  }

  /** Ends the task after that time, unless its answer has arrived but has not been read yet. */
  #limit(timeMs: number): void {
    clearTimeout(this.#timer);
    const job = this.#running;
    this.#timer = setTimeout(() => {
      setImmediate(() => {
        if (this.#running === job) this.#end(new TaskError("late", `it took more than ${timeMs} ms`));
      });
    }, timeMs);
  }

  /** The task is over, and so is its thread. */
  #end(error: TaskError): void {
    this.#drop();
    const job = this.#running;
    if (job !== null) this.#settle(() => job.reject(error));
  }

  #settle(conclude: () => void): void {
    this.#running = null;
    conclude();
    this.#next();
  }

  #drop(): void {
    const worker = this.#worker;
    this.#worker = null;
    worker?.terminate().catch(() => {});
  }
}
