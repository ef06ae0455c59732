/**
 * Runs one operator-defined command and always returns: for exec probes and for the hooks of a plan.
 *
 * A command is a program and its arguments, never a shell line. It gets a process group of its own, so that its
 * children can be killed with it, and only the environment that the caller passes: the witness's own holds secrets. The
 * promise resolves within `timeoutMs` plus half a second, whatever the command does: one that ignores SIGTERM is
 * killed, one whose grandchildren keep its output open is not waited for, one that cannot even be killed
 * (uninterruptible sleep) is left behind. A process that leaves the group on purpose (setsid) outlives it.
 *
 * It never rejects: how a command can end is data, and the caller decides what it means. A command that timed out or
 * was aborted may have done its work.
 */
import { type ChildProcess, spawn } from "node:child_process";
import type { Readable } from "node:stream";
import { commandRefusal } from "../allow/guard.js";
import { OUTPUT_BURST } from "../limits/host.js";
import { redact } from "../log/redact.js";
import { isNotInPath } from "./search-path.js";

export interface CommandOptions {
  /** Program and arguments, at least the program. Looked up in the PATH of `env`. */
  readonly command: readonly string[];
  /**
   * What has to be allowed (io/allow/guard.ts) where `command` wraps it. Null: nothing, because it comes from no
   * replicated configuration. Default: `command`.
   */
  readonly configured?: readonly string[] | null;
  /** The whole environment of the command; `baseEnvironment()` is a start. */
  readonly env: Readonly<Record<string, string>>;
  /** Runs it as this user and group, which needs CAP_SETUID and CAP_SETGID. */
  readonly user?: { readonly uid: number; readonly gid: number } | undefined;
  /** Written to its standard input as one line of JSON; left out: the input is empty. */
  readonly stdinJson?: unknown;
  /** Written to its standard input as it is, when there is no `stdinJson`. */
  readonly stdinText?: string;
  /** By then it has ended or has been killed with its group. */
  readonly timeoutMs: number;
  /**
   * Time between SIGTERM and SIGKILL: SIGTERM is sent this long before the timeout, or at once on abort. Default 0: no
   * SIGTERM.
   */
  readonly graceMs?: number;
  /** Ends the command early, as the timeout does. */
  readonly signal?: AbortSignal;
  /** How many trailing bytes of standard output and error to keep, interleaved as they arrived. Default 4096. */
  readonly outputLimit?: number;
  /**
   * What the command leaves running in its group after a normal exit: `keep` (a hook may start a daemon) or `kill`
   * (nothing of a probe outlives it). After a timeout or an abort the group is killed in any case. Default `keep`.
   */
  readonly leftovers?: "keep" | "kill";
}

/**
 * How a command ended. At most one of `exitCode`, `signal` and `spawnError` is set; none when it could not be
 * killed.
 */
export interface CommandResult {
  readonly exitCode: number | null;
  readonly signal: string | null;
  /** It timed out and was signalled. With a grace period it may then have exited by itself, and has an `exitCode`. */
  readonly timedOut: boolean;
  readonly aborted: boolean;
  /** The last `outputLimit` bytes of what it wrote, as text. */
  readonly output: string;
  /** The same of standard output alone. */
  readonly stdout: string;
  /** True when more was written than is kept. */
  readonly outputCut: boolean;
  /** Total bytes written while its output was being read. */
  readonly outputBytes: number;
  readonly durationMs: number;
  /**
   * It never ran: no such program, not executable, out of processes. Code as node names it; always ENOENT for a program
   * that is not in PATH.
   */
  readonly spawnError: { readonly code: string; readonly message: string } | null;
}

/** How long to wait for output after the command exits, if something still holds the pipe open. */
const DRAIN_MS = 50;
/** How long a killed command may take to exit before it is abandoned. */
const ABANDON_MS = 400;

/** The few variables that programs need and that hold no secret. `extra` is added to them. */
export function baseEnvironment(extra: Readonly<Record<string, string>> = {}): Record<string, string> {
  const env: Record<string, string> = {};
  for (const name of ["PATH", "HOME", "LANG", "LC_ALL", "TZ", "TMPDIR"]) {
    const value = process.env[name];
    if (value !== undefined) env[name] = value;
  }
  return { ...env, ...extra };
}

/** Runs the command until it exits or times out. Never rejects. */
export function runCommand(options: CommandOptions): Promise<CommandResult> {
  return new Promise((resolve) => {
    new Run(options, resolve).start();
  });
}

class Run {
  readonly #options: CommandOptions;
  readonly #resolve: (result: CommandResult) => void;
  readonly #tail: Tail;
  readonly #stdout: Tail;
  readonly #startedAt = performance.now();
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #onAbort = (): void => this.#stop("aborted");
  #child: ChildProcess | null = null;
  #ended: { exitCode: number | null; signal: string | null } | null = null;
  #timedOut = false;
  #aborted = false;
  #done = false;

  constructor(options: CommandOptions, resolve: (result: CommandResult) => void) {
    this.#options = options;
    this.#resolve = resolve;
    this.#tail = new Tail(options.outputLimit ?? 4096);
    this.#stdout = new Tail(options.outputLimit ?? 4096);
  }

  start(): void {
    const { command, env, user, signal, timeoutMs, graceMs = 0 } = this.#options;
    const [program, ...args] = command;
    if (signal?.aborted) {
      this.#aborted = true;
      this.#finish(null);
      return;
    }
    if (program === undefined) {
      this.#finish({ code: "EINVAL", message: "the command is empty" });
      return;
    }
    const { configured = command } = this.#options;
    const refusal = configured === null ? null : commandRefusal(configured);
    if (refusal !== null) {
      this.#finish({ code: "EPERM", message: refusal });
      return;
    }
    let child: ChildProcess;
    try {
      child = spawn(program, args, {
        ...user,
        env: { ...env },
        stdio: ["pipe", "pipe", "pipe"],
        detached: true,
      });
    } catch (error) {
      this.#finish(describeSpawnError(error, program, env));
      return;
    }
    this.#child = child;
    child.on("error", (error) => {
      // Also raised when a kill fails; only a child without a process id never ran.
      if (child.pid === undefined) this.#finish(describeSpawnError(error, program, env));
    });
    child.on("exit", (exitCode, exitSignal) => this.#onExit(exitCode, exitSignal));
    child.on("close", () => this.#finish(null));
    for (const stream of [child.stdout, child.stderr]) if (stream !== null) this.#read(stream);
    // A command that does not read its input may close the pipe early; that is allowed.
    child.stdin?.on("error", () => {});
    const { stdinJson, stdinText = "" } = this.#options;
    child.stdin?.end(stdinJson === undefined ? stdinText : `${JSON.stringify(stdinJson)}\n`);

    if (graceMs > 0) {
      this.#after(Math.max(0, timeoutMs - graceMs), () => {
        if (this.#ended !== null) return;
        this.#timedOut = true;
        this.#signalGroup("SIGTERM");
      });
    }
    this.#after(timeoutMs, () => this.#stop("timedOut"));
    signal?.addEventListener("abort", this.#onAbort, { once: true });
  }

  /** Throttles reading: the command blocks on its full pipe, and the witness is free for other work. */
  #read(stream: Readable): void {
    let burst = 0;
    stream.on("error", () => {});
    stream.on("data", (chunk: Buffer) => {
      this.#tail.push(chunk);
      if (stream === this.#child?.stdout) this.#stdout.push(chunk);
      burst += chunk.length;
      if (burst < OUTPUT_BURST.bytes) return;
      burst = 0;
      stream.pause();
      setTimeout(() => stream.resume(), OUTPUT_BURST.pauseMs);
    });
  }

  #stop(why: "timedOut" | "aborted"): void {
    if (this.#done || this.#ended !== null) return;
    if (why === "timedOut") this.#timedOut = true;
    else this.#aborted = true;
    const graceMs = why === "aborted" ? (this.#options.graceMs ?? 0) : 0;
    if (graceMs > 0) this.#signalGroup("SIGTERM");
    this.#after(graceMs, () => {
      this.#signalGroup("SIGKILL");
      this.#after(ABANDON_MS, () => this.#finish(null));
    });
  }

  #onExit(exitCode: number | null, signal: string | null): void {
    if (this.#done) return;
    this.#ended = { exitCode, signal };
    // The group outlives its leader while a grandchild is in it. The id is still its own then; when the group is
    // empty the kill finds nothing.
    if (this.#timedOut || this.#aborted || this.#options.leftovers === "kill") this.#signalGroup("SIGKILL");
    // After a stall, timers run before the pipes are read.
    this.#after(DRAIN_MS, () => setImmediate(() => this.#finish(null)));
  }

  #after(ms: number, action: () => void): void {
    if (ms <= 0) action();
    else this.#timers.push(setTimeout(() => !this.#done && action(), ms));
  }

  #signalGroup(signal: "SIGTERM" | "SIGKILL"): void {
    const pid = this.#child?.pid;
    if (pid === undefined) return;
    try {
      process.kill(-pid, signal);
    } catch {
      // Gone already, or now another user's (setuid program): there is nothing more we can do.
    }
  }

  #finish(spawnError: CommandResult["spawnError"]): void {
    if (this.#done) return;
    this.#done = true;
    for (const timer of this.#timers) clearTimeout(timer);
    this.#options.signal?.removeEventListener("abort", this.#onAbort);
    const child = this.#child;
    for (const stream of [child?.stdin, child?.stdout, child?.stderr]) stream?.destroy();
    child?.unref();
    this.#resolve({
      exitCode: this.#ended?.exitCode ?? null,
      signal: this.#ended?.signal ?? null,
      timedOut: this.#timedOut,
      aborted: this.#aborted,
      output: this.#tail.text(),
      stdout: this.#stdout.text(),
      outputCut: this.#tail.cut,
      outputBytes: this.#tail.total,
      durationMs: performance.now() - this.#startedAt,
      spawnError,
    });
  }
}

/** Beyond this many chunks they are merged, since a command may write one byte at a time. */
const PIECES_MAX = 64;

/** Kept beyond the limit, so that a secret across the cut is recognised. Unit: bytes. */
const MARGIN = 1024;

/** The end of a stream of bytes: never holds more than `limit`, the margin and one piece. */
class Tail {
  readonly #limit: number;
  #pieces: Buffer[] = [];
  #length = 0;
  cut = false;
  total = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  push(chunk: Buffer): void {
    this.total += chunk.length;
    if (this.total > this.#limit) this.cut = true;
    this.#pieces.push(chunk);
    this.#length += chunk.length;
    for (let first = this.#pieces[0]; first !== undefined; first = this.#pieces[0]) {
      if (this.#length - first.length < this.#limit + MARGIN) break;
      this.#length -= first.length;
      this.#pieces.shift();
    }
    if (this.#pieces.length > PIECES_MAX) this.#pieces = [this.#bytes()];
  }

  #bytes(): Buffer {
    const bytes = Buffer.concat(this.#pieces);
    const kept = bytes.subarray(Math.max(0, bytes.length - this.#limit - MARGIN));
    this.#length = kept.length;
    return kept;
  }

  text(): string {
    const kept = this.#bytes();
    if (!this.cut) return kept.toString("utf8");
    const clean = Buffer.from(redact(kept.toString("utf8")));
    // The margin may begin with half a secret, so it is dropped; redaction has changed its length.
    const margin = Buffer.from(redact(kept.toString("utf8", 0, kept.length - this.#limit)));
    const differs = margin.findIndex((byte, at) => byte !== clean[at]);
    const bytes = clean.subarray(differs < 0 ? margin.length : differs).subarray(-this.#limit);
    // A cut may fall inside a character; its leading continuation bytes are dropped.
    let start = 0;
    while (start < 3 && ((bytes[start] ?? 0) & 0xc0) === 0x80) start++;
    return bytes.subarray(start).toString("utf8");
  }
}

function describeSpawnError(
  error: unknown,
  program: string,
  env: CommandOptions["env"],
): { code: string; message: string } {
  const code = (error as NodeJS.ErrnoException)?.code ?? "UNKNOWN";
  // These may be about an entry of PATH that is closed, or is no folder.
  if ((code === "EACCES" || code === "ENOTDIR") && isNotInPath(program, env))
    return { code: "ENOENT", message: `spawn ${program} ENOENT` };
  return { code, message: error instanceof Error ? error.message : String(error) };
}
