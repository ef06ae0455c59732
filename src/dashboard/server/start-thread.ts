/**
 * Starts and stops the dashboard. It runs in its own thread (worker.ts), with its own heap, so that TLS handshakes,
 * HTTP, rendering and their garbage do not hold up Raft. The main thread only answers its calls (witness-calls.ts).
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import type { Credentials } from "../../io/tls/credentials.js";
import type { Settings, ToMain, ToWorker } from "./messages.js";
import { WitnessCalls, type WitnessParts } from "./witness-calls.js";

/** By default, V8 lets the young generation grow to 48 MB. */
const YOUNG_MB = 12;
/** A renewed certificate reaches the thread within this time. Unit: ms. */
const CREDENTIALS_MS = 1000;
/** The pause before a thread that has failed is replaced. Unit: ms. */
const RESTART_MS = 1000;
/** A thread that does not end when asked is terminated after this time. Unit: ms. */
const CLOSE_MS = 1000;

export interface DashboardOptions extends WitnessParts, Omit<Settings, "hasTls"> {}

/** Starts to listen; throws an error with the code `dashboard_listen`. */
export async function startDashboardServer(options: DashboardOptions): Promise<{ close(): Promise<void> }> {
  const { log } = options;
  let thread = new DashboardThread(options);
  await thread.listening;
  let isClosed = false;

  async function restartAfterFailures(): Promise<void> {
    for (;;) {
      const error = await thread.ended;
      if (isClosed) return;
      log.error({ err: error }, `the dashboard failed, and is restarting: ${String(error)}`);
      await sleep(RESTART_MS, undefined, { ref: false });
      if (isClosed) return;
      thread = new DashboardThread(options);
      await thread.listening;
    }
  }

  restartAfterFailures().catch((error: unknown) => {
    if (!isClosed)
      log.error({ err: error }, `the dashboard is off until this witness is restarted: ${String(error)}`);
  });
  return {
    close: () => {
      isClosed = true;
      return thread.close();
    },
  };
}

class DashboardThread {
  /** Rejects if the thread ends first. */
  readonly listening: Promise<void>;
  /** Resolves with the reason. */
  readonly ended: Promise<unknown>;
  readonly #worker: Worker;
  #sentCredentials: Credentials | null = null;

  constructor(options: DashboardOptions) {
    const { host, port, version, localName } = options;
    const files = options.logins.endpoint?.files;
    this.#worker = new Worker(new URL("./worker.js", import.meta.url), {
      workerData: { host, port, version, localName, hasTls: files !== undefined } satisfies Settings,
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB },
      // The thread must not inherit the modules that the operator preloads for the witness, or the witness's log.
      execArgv: [],
      env: {},
      stdout: true,
      stderr: true,
    });
    this.ended = new Promise((resolve) => {
      let reason: unknown = new Error("the dashboard's thread has ended");
      this.#worker.on("error", (error) => {
        reason = error;
      });
      this.#worker.on("exit", () => resolve(reason));
    });
    const calls = new WitnessCalls(options, (message) => this.#post(message));
    this.listening = new Promise((resolve, reject) => {
      this.#worker.on("message", (message: ToMain) =>
        message.kind === "call" ? calls.take(message) : resolve(),
      );
      void this.ended.then(reject);
    });
    if (files === undefined) return;
    this.#sendCredentials(files.current);
    const timer = setInterval(() => this.#sendCredentials(files.current), CREDENTIALS_MS).unref();
    void this.ended.then(() => clearInterval(timer));
  }

  async close(): Promise<void> {
    this.#post({ kind: "close" });
    const timer = setTimeout(() => void this.#worker.terminate(), CLOSE_MS);
    await this.ended;
    clearTimeout(timer);
  }

  #sendCredentials(current: Credentials | null): void {
    if (current === null || current === this.#sentCredentials) return;
    this.#sentCredentials = current;
    const { pem, authorities, domain } = current;
    this.#post({ kind: "credentials", credentials: { pem, authorities, domain } });
  }

  #post(message: ToWorker): void {
    this.#worker.postMessage(message);
  }
}
