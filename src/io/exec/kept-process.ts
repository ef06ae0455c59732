/**
 * A long-lived program that is given one request at a time on its standard input.
 *
 * Starting a program blocks the agent for milliseconds, and costs ten times as much as most requests. Each request is
 * followed by a command whose output marks the end of the answer. Errors and output share one pipe, so that they keep
 * their order. An idle program does not keep this process alive, and ends with it.
 *
 * A frozen program should be replaced soon, but on a busy host its successor would miss the same limit for ever. So the
 * limit doubles after each miss, until an answer comes in the usual time again.
 */
import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { SLOW_TOOL_MS_MAX } from "../limits/host.js";
import { baseEnvironment } from "./run-command.js";

/** Programs keep a history or leak memory, so each is replaced after this much input. Unit: characters. */
const INPUT_MAX = 2_000_000;
/** What a shorter request counts as. */
const REQUEST_MIN = 1000;
/** A killed process that does not exit (uninterruptible sleep) is left behind. */
const GONE_MS = 500;
/** No marker is longer. Unit: characters. */
const MARKER_MAX = 256;
/** Enough for the limit to reach `SLOW_TOOL_MS_MAX`, and about a minute together. */
const TRIES = 5;
const CRASH_SIGNALS: ReadonlySet<string | null> = new Set(["SIGSEGV", "SIGBUS", "SIGILL", "SIGABRT"]);

export interface KeptProgram {
  /** Read by a shell. */
  readonly command: string;
  readonly markerCommand: string;
  /** Matches the one or two lines that `markerCommand` prints. */
  readonly marker: RegExp;
  /** What the program may print between two requests. */
  readonly prompt?: string;
  /** The usual limit for an answer. Unit: ms. */
  readonly timeoutMs: number;
  /** Unit: characters. */
  readonly answerMax: number;
}

/** The program exited or was killed: the request may or may not have run. */
export class ProcessLost extends Error {
  override readonly name = "ProcessLost";
  /** A failure of the host, and never a bug, wherever it ends up. */
  readonly code = "hands_tool_failed";
  /** What it had printed of its answer. */
  readonly output: string;
  /** Its exit status, or why it was killed. */
  readonly end: number | "timed_out" | "killed_here" | "killed_elsewhere" | "crashed";

  constructor(message: string, output: string, end: ProcessLost["end"]) {
    super(message);
    this.output = output;
    this.end = end;
  }
}

/** Whether this error, or its cause, is a program that did not answer in time. */
export function isTimeout(error: unknown): boolean {
  return lossOf(error)?.end === "timed_out";
}

/** Whether this error, or its cause, is a program that crashed. */
export function isCrash(error: unknown): boolean {
  return lossOf(error)?.end === "crashed";
}

/** Repeats idempotent work while it fails because a program was lost. Rejects with the last error. */
export async function retryLost<T>(work: () => Promise<T>, tries: number = TRIES): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (attempt === tries || lossOf(error) === null) throw error;
    }
  }
}

function lossOf(error: unknown): ProcessLost | null {
  if (error instanceof ProcessLost) return error;
  return error instanceof Error ? lossOf(error.cause) : null;
}

interface Request {
  readonly text: string;
  readonly fixedMs: number | undefined;
  readonly resolve: (answer: string) => void;
  readonly reject: (error: ProcessLost) => void;
}

export class KeptProcess {
  readonly #program: KeptProgram;
  readonly #name: string;
  readonly #inputMax: number;
  readonly #waiting: Request[] = [];
  #child: ChildProcess | null = null;
  /** How many characters the process was given. */
  #input = 0;
  #current: Request | null = null;
  #timer: NodeJS.Timeout | undefined;
  #limitMs: number;
  #askedAtMs = 0;
  #output = "";
  /** Its end, which may hold the beginning of the marker. Searching the output itself would copy it for each chunk. */
  #tail = "";

  constructor(program: KeptProgram, inputMax: number = INPUT_MAX) {
    this.#program = program;
    this.#name = program.command.split(" ")[0] ?? "";
    this.#inputMax = inputMax;
    this.#limitMs = program.timeoutMs;
  }

  get isRunning(): boolean {
    return this.#child !== null;
  }

  /**
   * Returns everything that the program wrote, errors included. Rejects only with ProcessLost. `fixedMs`: a limit that
   * does not grow.
   */
  ask(text: string, fixedMs?: number): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ text, fixedMs, resolve, reject });
      this.#next();
    });
  }

  /** Ends the process; a running request is lost. A later request starts a new one. */
  close(): void {
    this.#lose(`${this.#name} is no longer needed`);
  }

  protected countInput(text: string): void {
    this.#input += text.length;
  }

  #next(): void {
    if (this.#current !== null) return;
    const request = this.#waiting.shift();
    if (request === undefined) return;
    const { prompt = "", markerCommand } = this.#program;
    this.#current = request;
    this.#output = this.#output.endsWith(prompt) ? prompt : "";
    this.#tail = this.#output;
    if (this.#input >= this.#inputMax) this.#retire();
    const limitMs = request.fixedMs ?? this.#limitMs;
    const onTimeout = (): void => {
      if (this.#current !== request) return;
      if (request.fixedMs === undefined) this.#limitMs = Math.min(2 * limitMs, SLOW_TOOL_MS_MAX);
      this.#lose(`${this.#name} gave no answer within ${limitMs} ms`, "timed_out");
    };
    this.#askedAtMs = performance.now();
    // After a stall of this process, timers run before the pipe is read.
    this.#timer = setTimeout(() => setImmediate(onTimeout), limitMs);
    try {
      this.#child ??= this.#start();
    } catch (error) {
      return this.#lose(`${this.#name} could not be started: ${String(error)}`);
    }
    this.#input += Math.max(request.text.length, REQUEST_MIN);
    this.#child.stdin?.write(`${request.text}\n${markerCommand}\n`);
  }

  /** It has answered every request, so it may exit in its own time. */
  #retire(): void {
    this.#child?.stdin?.end();
    this.#child = null;
  }

  #start(): ChildProcess {
    this.#input = 0;
    // Dates are written in UTC, and no history is saved. The shell is replaced at once: it only joins the two outputs.
    const env = baseEnvironment({ LC_ALL: "C", TZ: "UTC", HOME: "/dev/null" });
    const child = spawn("/bin/sh", ["-c", `exec ${this.#program.command} 2>&1`], {
      env,
      stdio: ["pipe", "pipe", "ignore"],
      // An interrupt from the terminal is for us; this one ends when its input does.
      detached: true,
    });
    child.unref();
    for (const pipe of [child.stdin, child.stdout]) (pipe as Socket | null)?.unref().on("error", () => {});
    child.stdout?.setEncoding("utf8");
    child.stdout?.on("data", (text: string) => {
      if (this.#child === child) this.#onOutput(text);
    });
    child.on("error", (error) => {
      if (this.#child === child) this.#lose(`${this.#name} could not be started: ${error.message}`);
    });
    child.on("close", (status, signal) => {
      if (this.#child !== child) return;
      if (CRASH_SIGNALS.has(signal)) return this.#lose(`${this.#name} crashed with ${signal}`, "crashed");
      this.#lose(`${this.#name} ended: ${this.#output.trim() || "no output"}`, status ?? "killed_elsewhere");
    });
    return child;
  }

  #onOutput(text: string): void {
    const request = this.#current;
    this.#output += text;
    if (this.#output.length > this.#program.answerMax)
      return this.#lose(`the output of ${this.#name} is too long`);
    if (request === null) return;
    this.#tail = this.#tail.slice(-MARKER_MAX) + text;
    const marker = this.#program.marker.exec(this.#tail);
    if (marker === null) return;
    clearTimeout(this.#timer);
    this.#current = null;
    const { timeoutMs } = this.#program;
    if (performance.now() - this.#askedAtMs < timeoutMs) this.#limitMs = timeoutMs;
    request.resolve(this.#output.slice(0, marker.index - this.#tail.length));
    this.#next();
  }

  /** Waits for the old process to exit before continuing, so that its effects can be inspected. */
  #lose(reason: string, end: ProcessLost["end"] = "killed_here"): void {
    const child = this.#child;
    const lost = this.#current;
    this.#child = null;
    clearTimeout(this.#timer);
    const proceed = (): void => {
      if (lost === null || this.#current !== lost) return;
      clearTimeout(this.#timer);
      this.#current = null;
      lost.reject(new ProcessLost(reason, this.#output, end));
      this.#next();
    };
    if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return proceed();
    if (lost !== null) this.#timer = setTimeout(proceed, GONE_MS);
    child.once("exit", proceed);
    try {
      process.kill(-child.pid, "SIGKILL");
    } catch {
      // It has just ended.
    }
  }
}
