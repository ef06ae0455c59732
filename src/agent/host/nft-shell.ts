/**
 * One long-lived `nft -i`, asked one line at a time.
 *
 * A process of its own for each change costs ten times as much as the change (it loads ten libraries), and a lease is
 * renewed every second. What a frozen `nft` might do late is no concern of this file: each change of the gate names
 * the one before it and fails when that is not the last (gate.ts), however late and by whomever it is carried out.
 *
 * Commands of one line, separated by semicolons, are one transaction. An answer ends with a line that `nft` prints
 * whatever became of the command; errors and output share one pipe, so that they keep their order.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { baseEnvironment } from "../../io/exec/run-command.js";
import { NFT_ANSWER_MAX, NFT_MS_MAX } from "../../io/limits/host.js";

/** Any expression that `describe` knows; it needs neither kernel nor rules. */
const MARKER_COMMAND = "describe mark";
const MARKER = /^meta expression, datatype mark .*\n/m;
/** `nft -i` remembers every line for a person who might want it again: so it is replaced now and then. */
const LINES_MAX = 2000;
/** Where `nft` is built with GNU readline, it prints its prompt and repeats what it reads, also on a pipe. */
const PROMPT = "nft> ";
const REPEATED = /^nft> [^\n]*\n/gm;
/** A killed process that does not go (uninterruptible sleep) is left behind. */
const GONE_MS = 500;

/** `nft` ended, or was killed because it was silent: the command may have been carried out, and may not. */
class NftLost extends Error {
  override readonly name = "NftLost";
}

interface Question {
  readonly line: string;
  readonly resolve: (answer: string) => void;
  readonly reject: (error: Error) => void;
}

export class NftShell {
  readonly #waiting: Question[] = [];
  #child: ChildProcess | null = null;
  /** How many lines the process was given. */
  #lines = 0;
  readonly #linesMax: number;

  /** `linesMax`: a process is asked so much at most. */
  constructor(linesMax: number = LINES_MAX) {
    this.#linesMax = linesMax;
  }
  #current: Question | null = null;
  #timer: NodeJS.Timeout | null = null;
  #heard = "";
  /** Where the last line of that begins, which is not whole yet. */
  #lineAt = 0;

  /** Gives everything that `nft` wrote, errors included. Rejects with NftLost alone. */
  ask(line: string): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ line, resolve, reject });
      this.#next();
    });
  }

  /** Ends the process; what still waits is lost. A later question starts another. */
  close(): void {
    this.#lose("the gate is being closed");
  }

  #next(): void {
    if (this.#current !== null) return;
    const question = this.#waiting.shift();
    if (question === undefined) return;
    this.#current = question;
    this.#heard = this.#heard.endsWith(PROMPT) ? PROMPT : "";
    this.#lineAt = 0;
    if (this.#lines >= this.#linesMax) this.#retire();
    this.#lines++;
    const child = this.#child ?? this.#start();
    this.#timer = setTimeout(() => this.#lose(`nft gave no answer within ${NFT_MS_MAX} ms`), NFT_MS_MAX);
    child.stdin?.write(`${question.line}\n${MARKER_COMMAND}\n`);
  }

  /** It has answered all that it was asked: it may go in its own time. */
  #retire(): void {
    this.#child?.stdin?.end();
    this.#child = null;
  }

  #start(): ChildProcess {
    this.#lines = 1;
    // Dates are written in UTC, and what was typed is kept for nobody. The shell is replaced at once: it only joins the
    // two outputs.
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
      if (this.#child === child) this.#hear(text);
    });
    const onEnd = (): void => {
      if (this.#child === child) this.#lose(`nft ended: ${this.#heard.trim() || "it said nothing"}`);
    };
    child.on("error", onEnd);
    child.on("close", onEnd);
    return child;
  }

  #hear(text: string): void {
    const question = this.#current;
    this.#heard += text;
    if (question === null) {
      // Nothing is said without being asked, but for the prompt.
      this.#heard = this.#heard.slice(-PROMPT.length);
      return;
    }
    if (this.#heard.length > NFT_ANSWER_MAX) return this.#lose("the answer of nft has no end");
    if (!text.includes("\n")) return;
    const marker = MARKER.exec(this.#heard.slice(this.#lineAt));
    if (marker === null) {
      this.#lineAt = this.#heard.lastIndexOf("\n") + 1;
      return;
    }
    this.#settle();
    question.resolve(this.#heard.slice(0, this.#lineAt + marker.index).replace(REPEATED, ""));
    this.#next();
  }

  #settle(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#current = null;
  }

  /** Nothing goes on before the old process is gone, so that what it did can be looked at. */
  #lose(reason: string): void {
    const child = this.#child;
    const lost = this.#current;
    this.#child = null;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const goOn = (): void => {
      this.#current = null;
      lost?.reject(new NftLost(reason));
      this.#next();
    };
    if (child === null || child.exitCode !== null || child.signalCode !== null || child.pid === undefined) {
      goOn();
      return;
    }
    const patience = setTimeout(once, GONE_MS);
    let isGone = false;
    function once(): void {
      clearTimeout(patience);
      if (!isGone) goOn();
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
