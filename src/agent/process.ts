/**
 * An agent as a process of its own: signals, pid file and exit code, and how it relieves a running one on a reload.
 *
 * A successor writes the pid file before it signals its predecessor. systemd reads that file when the main process
 * ends, and follows it instead of restarting the unit.
 */
import { renameSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentConfig, AgentConfigResult } from "../config/agent-file.js";
import { storageError } from "../format/storage-error.js";
import { createLog, type Log, type LogFormat, type LogLevel } from "../io/log/log.js";
import { receivedSignals } from "../io/signals.js";
import { codeOf, EXIT_CONFIG, EXIT_UNAVAILABLE, logFailure, messageOf } from "../runtime/failure.js";
import { onStopSignal } from "../runtime/stop.js";
import { formatProblem } from "../schema/problem.js";
import { findHolder, released } from "./agent-name.js";
import { type RunningAgent, startAgent } from "./main.js";
import { type ReloadCommand, reloadCommand } from "./reload.js";

export interface AgentOptions {
  /** The path of the agent's file. */
  readonly file?: string;
  readonly pidFile?: string;
  readonly logLevel?: LogLevel;
  readonly logFormat?: LogFormat;
}

/** The unit restarts an agent at once, for the sake of its lease. One that cannot start must not spin. Unit: ms. */
const FAILED_START_MS = 1_000;

/** Runs one agent until it is stopped or has handed over; resolves with the exit code. Never rejects. */
export async function runAgent(loaded: AgentConfigResult, options: AgentOptions): Promise<number> {
  const { logLevel: level = "info", logFormat: format = "auto", pidFile } = options;
  const log = createLog({ witness: null, level, format, output: 1 });
  const command = reloadCommand();
  if (loaded.kind === "refused") {
    for (const problem of loaded.errors) log.error({ code: problem.code }, formatProblem(problem));
    command?.finish(EXIT_CONFIG);
    return EXIT_CONFIG;
  }
  const config = { ...loaded.config, ...(options.file !== undefined && { file: resolve(options.file) }) };
  const own = log.child({ agent: config.agent });
  const signals = new Signals(own);
  try {
    if (command === null) signals.listen();
    const relieve = command === null ? undefined : () => relieveRunning(config, command, pidFile, signals);
    const agent = await startAgent(config, own, relieve);
    signals.passTo(agent);
    try {
      writePid(pidFile);
    } catch (thrown) {
      // The agent is serving by now, and a reload checks the file before it relies on it.
      own.error({ code: codeOf(thrown) ?? "internal" }, messageOf(thrown));
    }
    command?.finish(0);
    return await agent.ended;
  } catch (thrown) {
    const code = logFailure(own, thrown);
    command?.finish(code);
    if (command === null && process.env["INVOCATION_ID"] !== undefined) await sleep(FAILED_START_MS);
    return code;
  } finally {
    signals.close();
  }
}

/** Asks the running agent to hand over, and waits as long as that takes: it finishes its hooks first. */
async function relieveRunning(
  { cluster, agent }: AgentConfig,
  command: ReloadCommand,
  pidFile: string | undefined,
  signals: Signals,
): Promise<void> {
  const holder = findHolder(`${cluster}/${agent}`);
  if (holder === null) {
    const message = `no agent ${cluster}/${agent} runs on this host as a process of this user: start it. After a change of \`cluster\` or \`agent\`, stop it and start it. An agent inside a witness restarts with the witness`;
    throw Object.assign(new Error(message), { code: "agent_not_running" });
  }
  if (!command.isWaiting())
    throw Object.assign(new Error("the reload was interrupted; the agent keeps running"), {
      code: "reload_failed",
    });
  writePid(pidFile);
  signals.listen();
  if (holder.holds()) process.kill(holder.pid, "SIGUSR2");
  await released(holder);
}

/** Throws a StorageError. */
function writePid(path: string | undefined): void {
  if (path === undefined) return;
  try {
    writeFileSync(`${path}.new`, `${process.pid}\n`);
    renameSync(`${path}.new`, path);
  } catch (thrown) {
    throw storageError(thrown, "write the pid file", path);
  }
}

/** Keeps the signals that arrive while the agent starts: a stop must shut the gates that it is about to adopt. */
class Signals {
  readonly #log: Log;
  readonly #early: ("stop" | "handOver")[] = [];
  #agent: RunningAgent | null = null;
  #remove: (() => void) | undefined;

  constructor(log: Log) {
    this.#log = log;
  }

  listen(): void {
    const pass = (verb: "stop" | "handOver") => (): void => {
      if (this.#agent === null) this.#early.push(verb);
      else this.#agent[verb]();
    };
    // After a second signal the kernel ends what is still open.
    this.#remove = onStopSignal(
      this.#log,
      pass("stop"),
      () => process.exit(EXIT_UNAVAILABLE),
      pass("handOver"),
    );
    // A restart may have been asked for while the program was loading.
    if (receivedSignals.has("SIGUSR2")) pass("handOver")();
  }

  passTo(agent: RunningAgent): void {
    this.#agent = agent;
    for (const verb of this.#early) agent[verb]();
  }

  close(): void {
    this.#remove?.();
  }
}
