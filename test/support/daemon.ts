/** A server program of others that a test starts, freezes, kills and starts again. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { TestContext } from "node:test";
import { scratchDirectory } from "./directories.js";

export class Daemon {
  /** Its working directory. */
  readonly directory: string;
  readonly #program: string;
  #child: ChildProcess | null = null;

  constructor(t: TestContext, program: string) {
    this.#program = program;
    t.after(() => this.kill());
    this.directory = scratchDirectory(t);
  }

  /** Does not wait until it listens. */
  start(words: readonly string[]): void {
    this.#child = spawn(this.#program, words, { cwd: this.directory, stdio: "ignore" });
  }

  /** Runs `work` while the program stands still: the kernel accepts connections, and nobody answers. */
  async frozen(work: () => Promise<unknown>): Promise<void> {
    this.#child?.kill("SIGSTOP");
    await work().finally(() => this.#child?.kill("SIGCONT"));
  }

  async kill(): Promise<void> {
    if (this.#child?.kill("SIGKILL")) await once(this.#child, "exit");
    this.#child = null;
  }
}
