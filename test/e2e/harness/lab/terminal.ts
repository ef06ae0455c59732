/** One command line, typed by root at a pseudo-terminal of a machine. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { stripVTControlCharacters } from "node:util";
import { PATH } from "../tickets/systemd.js";

/** Takes the line that the cursor is in, and returns what to type there, or undefined if that line asks nothing. */
export type Answerer = (line: string) => string | undefined;

/** A command that prints nothing for so long waits for an answer that it will not get. */
const SILENCE_MS = 150_000;

export class Terminal {
  /** Resolves with the exit code. */
  readonly ended: Promise<number | null>;
  readonly line: string;
  /** Presses Ctrl-C. */
  readonly interrupt: () => void;
  #printed = "";

  /** `entering`: the options of `nsenter`. */
  constructor(entering: readonly string[], line: string, answer: Answerer) {
    this.line = line;
    const words = ["script", "-qec", `cd; stty cols 110 rows 50; ${line}`, "/dev/null"];
    const env = { PATH, HOME: "/root", TERM: "xterm", LANG: "C.UTF-8" };
    const child = spawn("nsenter", [...entering, ...words], { env });
    this.interrupt = () => void child.stdin.write("\x03");
    const silence = setTimeout(this.interrupt, SILENCE_MS);
    let answered = 0;
    child.stdin.on("error", () => undefined);
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      silence.refresh();
      this.#printed += text;
      const lines = this.output.split("\n");
      const reply = lines.length > answered ? answer(lines.at(-1) ?? "") : undefined;
      if (reply === undefined) return;
      answered = lines.length;
      child.stdin.write(`${reply}\r`);
    });
    this.ended = once(child, "close").then(([exit]) => {
      clearTimeout(silence);
      return exit;
    });
  }

  /** Without the lines that were overwritten. */
  get output(): string {
    return stripVTControlCharacters(this.#printed)
      .replace(/\r+\n/g, "\n")
      .replace(/.*\r(?!$)/g, "");
  }

  /** Resolves with the output, or rejects with it if the command fails. */
  async succeeds(): Promise<string> {
    const exit = await this.ended;
    if (exit !== 0) throw new Error(`${this.line} ended with ${exit}:\n${this.output}`);
    return this.output;
  }
}
