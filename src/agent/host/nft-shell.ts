/**
 * One long-lived `nft -i`, fed one line at a time.
 *
 * A new process for each change costs ten times as much as the change (it loads ten libraries), and a lease is renewed
 * every second. This file need not worry about a frozen `nft` acting late: each change of the gate names its
 * predecessor and fails unless that is the latest (gate.ts), whenever and by whichever process it runs.
 *
 * Commands of one line, separated by semicolons, are one transaction. An answer ends with a line that `nft` prints
 * whether or not the command succeeded; errors and output share one pipe, so that they keep their order.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { baseEnvironment } from "../../io/exec/run-command.js";
import { NFT_ANSWER_MAX, NFT_MS_MAX } from "../../io/limits/host.js";

/** Any expression that `describe` knows; it needs neither kernel nor rules. */
const MARKER_COMMAND = "describe mark";
const MARKER = /^meta expression, datatype mark .*\n/m;
/** `nft -i` keeps every line in its history, so the process is replaced periodically. */
const LINES_MAX = 2000;
/** Where `nft` is built with GNU readline, it prints its prompt and echoes its input, even on a pipe. */
const PROMPT = "nft> ";
const REPEATED = /^nft> [^\n]*\n/gm;
/** A killed process that does not exit (uninterruptible sleep) is left behind. */
const GONE_MS = 500;

/** `nft` exited, or was killed for not responding: the command may or may not have run. */
class NftLost extends Error {
  override readonly name = "NftLost";
}

interface Request {
  readonly line: string;
  readonly resolve: (answer: string) => void;
  readonly reject: (error: Error) => void;
}

export class NftShell {
  readonly #waiting: Request[] = [];
  #child: ChildProcess | null = null;
  /** How many lines the process was given. */
  #lines = 0;
  readonly #linesMax: number;

  /** `linesMax`: maximum number of lines sent to one process. */
  constructor(linesMax: number = LINES_MAX) {
    this.#linesMax = linesMax;
  }
  #current: Request | null = null;
  #timer: NodeJS.Timeout | null = null;
  #output = "";
  /** Its last, still incomplete line. Searching the output itself would copy all of it for each chunk. */
  #tail = "";

  /** Returns everything that `nft` wrote, errors included. Rejects only with NftLost. */
  ask(line: string): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ line, resolve, reject });
      this.#next();
    });
  }

  /** Ends the process; pending requests are lost. A later request starts a new one. */
  close(): void {
    this.#lose("the gate is being closed");
  }

  #next(): void {
    if (this.#current !== null) return;
    const request = this.#waiting.shift();
    if (request === undefined) return;
    this.#current = request;
    this.#output = this.#output.endsWith(PROMPT) ? PROMPT : "";
    this.#tail = this.#output;
    if (this.#lines >= this.#linesMax) this.#retire();
    this.#lines++;
    const child = this.#child ?? this.#start();
    this.#timer = setTimeout(() => this.#lose(`nft gave no answer within ${NFT_MS_MAX} ms`), NFT_MS_MAX);
    child.stdin?.write(`${request.line}\n${MARKER_COMMAND}\n`);
  }

  /** It has answered every request, so it may exit in its own time. */
  #retire(): void {
    this.#child?.stdin?.end();
    this.#child = null;
  }

  #start(): ChildProcess {
    this.#lines = 1;
    // Dates are written in UTC, and no history is saved. The shell is replaced at once: it only joins the two outputs.
    const env = baseEnvironment({ LC_ALL: "C", TZ: "UTC", HOME: "/dev/null" });
    const child = spawn("/bin/sh", ["-c", "exec nft -i 2>&1"], {
      env,
      stdio: ["pipe", "pipe", "ignore"],
      // An interrupt from the terminal is for us; this one ends when its input does.
      detached: true,
    });
    this.#child = child;
    child.stdin?.on("error", () => {});
    child.stdout?.setEncoding("utf8");
    child.stdout?.on("data", (text: string) => {
      if (this.#child === child) this.#onOutput(text);
    });
    const onEnd = (): void => {
      if (this.#child === child) this.#lose(`nft ended: ${this.#output.trim() || "no output"}`);
    };
    child.on("error", onEnd);
    child.on("close", onEnd);
    return child;
  }

  #onOutput(text: string): void {
    const request = this.#current;
    this.#output += text;
    if (request === null) {
      // Only the prompt is printed unasked.
      this.#output = this.#output.slice(-PROMPT.length);
      return;
    }
    if (this.#output.length > NFT_ANSWER_MAX) return this.#lose("the output of nft is too long");
    this.#tail += text;
    if (!text.includes("\n")) return;
    const marker = MARKER.exec(this.#tail);
    if (marker === null) {
      this.#tail = text.slice(text.lastIndexOf("\n") + 1);
      return;
    }
    this.#settle();
    request.resolve(this.#output.slice(0, marker.index - this.#tail.length).replace(REPEATED, ""));
    this.#next();
  }

  #settle(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#current = null;
  }

  /** Waits for the old process to exit before continuing, so that its effects can be inspected. */
  #lose(reason: string): void {
    const child = this.#child;
    const lost = this.#current;
    this.#child = null;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const proceed = (): void => {
      this.#current = null;
      lost?.reject(new NftLost(reason));
      this.#next();
    };
    if (child === null || child.exitCode !== null || child.signalCode !== null || child.pid === undefined) {
      proceed();
      return;
    }
    const exitTimer = setTimeout(once, GONE_MS);
    let isGone = false;
    function once(): void {
      clearTimeout(exitTimer);
      if (!isGone) proceed();
      isGone = true;
    }
    child.once("exit", once);
    child.kill("SIGKILL");
  }
}

/** A transaction of several lines, as `ask` takes it. */
export function oneLine(text: string): string {
  return text
    .split("\n")
    .map((line) => line.trim())
    .map((line) => (/[{;]$/.test(line) ? `${line} ` : `${line}; `))
    .join("");
}
