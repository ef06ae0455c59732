/**
 * The dashboard's thread (render-worker.ts), as Raft's thread sees it. That thread has a heap of its own, so neither
 * its work nor the collection of its garbage holds up Raft.
 */
import { Worker } from "node:worker_threads";
import { changesOf, type Split } from "./copy.js";
import type { Reply, Results, Task } from "./render-worker.js";
import type { Reading } from "./renderer.js";
import type { Work } from "./slices.js";

/** The parts of a reading that grow with the number of groups. */
const SPLIT: Split = {
  state: {
    config: { groups: {} },
    groups: {},
    retired: {},
    history: {},
    witnesses: { "*": { observations: {}, preflights: {} } },
  },
  present: { heard: { "*": { unheard: {}, looks: {} } } },
};

/** V8 would let the space for young objects grow to 48 MB. */
const YOUNG_MB = 12;

export class RenderThread {
  readonly #worker: Worker;
  readonly #waiting: { resolve(result: unknown): void; reject(error: unknown): void }[] = [];
  #sent: Reading | undefined;
  #failure: unknown = null;

  constructor() {
    this.#worker = new Worker(new URL("./render-worker.js", import.meta.url), {
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB },
      // What the operator has Node load for a witness is not for this thread, and neither is the witness's log.
      execArgv: [],
      env: {},
      stdout: true,
      stderr: true,
    });
    this.#worker.on("message", (reply: Reply) => {
      const waiting = this.#waiting.shift();
      if ("error" in reply) waiting?.reject(reply.error);
      else waiting?.resolve(reply.result);
    });
    this.#worker.on("error", (error) => this.#fail(error));
    this.#worker.on("exit", () => this.#fail(new Error("the dashboard's thread has ended")));
    this.#worker.unref();
  }

  /** It answers nothing any more. */
  get hasEnded(): boolean {
    return this.#failure !== null;
  }

  /** Sends what differs from the last reading. One at a time, each followed by the task `frame`. */
  *send({ state, ...rest }: Reading): Work<void> {
    // No page shows these, and they can be large.
    const { access: _a, configVersions: _c, notifications: _n, ...shown } = state;
    const reading = { ...rest, state: { ...shown, sessions: [] } };
    for (const change of changesOf(this.#sent, reading, SPLIT)) {
      this.#worker.postMessage(change);
      yield;
    }
    this.#sent = reading;
  }

  /** Rejects with what the task throws, or with what ended the thread. */
  ask<Asked extends Task>(task: Asked): Promise<Results[Asked["kind"]]> {
    return new Promise((resolve, reject) => {
      if (this.hasEnded) return reject(this.#failure);
      this.#waiting.push({ resolve, reject });
      this.#worker.postMessage(task);
    });
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }

  #fail(error: unknown): void {
    this.#failure ??= error;
    for (const { reject } of this.#waiting.splice(0)) reject(this.#failure);
  }
}
