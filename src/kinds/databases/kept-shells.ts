/**
 * Shells that already run, for the brief scripts of a switch. A new shell blocks the agent for a fork, and starts
 * several programs before its script begins.
 *
 * Nothing depends on them: if none is free, or one does not respond, the caller starts a shell as usual. A script is
 * sent only to a shell that has just answered, and is then neither interrupted nor repeated. A shell reads the whole
 * script before it runs any of it, so an agent that dies while sending changes nothing.
 */
import { KeptProcess, type KeptProgram, type ProcessLost } from "../../io/exec/kept-process.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { NO_LIMIT_MS, OUTPUT_LIMIT, programFailed } from "./programs.js";

/** A shell that needs longer to respond may be frozen, and is killed. Unit: ms. */
const RESPONSE_MS = 250;
/** The same for a shell that is started in advance, for which nobody waits. Unit: ms. */
const START_MS = 5000;

export class KeptShells {
  readonly #free: Set<KeptProcess>;
  #isClosed = false;

  /** `prefix`: the words that run a shell as its user. */
  constructor(prefix: readonly string[], count: number) {
    const program: KeptProgram = {
      command: [...prefix, "sh"].map(shellWord).join(" "),
      markerCommand: "echo end-of-answer",
      marker: /end-of-answer\n/,
      timeoutMs: RESPONSE_MS,
      answerMax: OUTPUT_LIMIT,
    };
    this.#free = new Set(Array.from({ length: count }, () => new KeptProcess(program)));
  }

  /** Starts those that do not run. */
  prepare(): void {
    for (const shell of [...this.#free].filter(({ isRunning }) => !isRunning))
      void this.#lend(shell, () => responds(shell, START_MS));
  }

  /**
   * Runs a script as `sh -e` would, without input, and resolves with its output and errors. Null: no shell was at hand,
   * and nothing has run. The script must not use `$0` or `$$`, which are the kept shell's.
   */
  async run(what: string, script: string): Promise<string | null> {
    const [shell] = this.#free;
    if (shell === undefined) return null;
    return this.#lend(shell, async () => {
      if (!(await responds(shell, RESPONSE_MS))) return null;
      const answer = await shell
        .ask(`(set -e; ${script}\n) </dev/null; echo " $?"`, NO_LIMIT_MS)
        .catch(({ output }: ProcessLost) => `${output}\nits shell has ended\n`);
      const [, output = answer, status] = /^(.*) (\d+)\n$/s.exec(answer) ?? [];
      if (status !== "0") throw programFailed(what, output);
      return output.trim();
    });
  }

  /** A running script is finished first. */
  close(): void {
    this.#isClosed = true;
    for (const shell of this.#free) shell.close();
    this.#free.clear();
  }

  async #lend<T>(shell: KeptProcess, work: () => Promise<T>): Promise<T> {
    this.#free.delete(shell);
    try {
      return await work();
    } finally {
      if (this.#isClosed) shell.close();
      else this.#free.add(shell);
    }
  }
}

function responds(shell: KeptProcess, withinMs: number): Promise<boolean> {
  return shell.ask(":", withinMs).then(
    () => true,
    () => false,
  );
}
