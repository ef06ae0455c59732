/** Asks for what a flag did not say: at a terminal, or one line for each question from a pipe. */
import { createInterface } from "node:readline";
import { InvalidArgumentError } from "commander";
import { usageError } from "../exit-codes.js";

export interface Prompt<T> {
  /** The flag that answers it, such as `--zone <name>`. */
  readonly flag: string;
  readonly text: string;
  /** Rejects a bad answer with `refuse`. */
  readonly parse: (text: string) => T | Promise<T>;
}

export function refuse(remedy: string): never {
  throw new InvalidArgumentError(remedy);
}

export function parseYesOrNo(text: string): boolean {
  return /^y(es)?$/i.test(text) || (/^no?$/i.test(text) ? false : refuse("Give yes or no."));
}

/** The text that was given to `refuse`; throws any other error again. */
export function reasonOf(error: unknown): string {
  if (error instanceof InvalidArgumentError) return error.message;
  throw error;
}

/** Leaves the standard input alone until there is a question. Call `close` at the end. */
export class Prompter {
  #lines: AsyncIterator<string> | null = null;

  /**
   * `usual`: the answer for an empty line, and for the end of a pipe. `given`: the flag's value, which replaces the
   * question. Only a terminal is asked again after a bad answer; otherwise this throws `CliError`.
   */
  async ask<T>({ flag, text, parse }: Prompt<T>, usual?: string, given?: string): Promise<T> {
    for (;;) {
      const typed = given ?? (await this.#read(text, usual));
      if (typed === undefined) throw usageError(`${flag} is missing (${text}); nothing was written`);
      try {
        return await parse(typed);
      } catch (error) {
        if (!(error instanceof InvalidArgumentError)) throw error;
        if (given !== undefined || !process.stdin.isTTY)
          throw usageError(`${flag} is ${JSON.stringify(typed)}. ${error.message}`);
        process.stderr.write(`${error.message}\n`);
      }
    }
  }

  close(): void {
    if (this.#lines !== null) process.stdin.destroy();
  }

  async #read(text: string, usual: string | undefined): Promise<string | undefined> {
    const { stdin, stderr } = process;
    this.#lines ??= createInterface({ input: stdin, crlfDelay: Number.POSITIVE_INFINITY })[
      Symbol.asyncIterator
    ]();
    if (stdin.isTTY) stderr.write(`${text}${usual === undefined ? "" : ` [${usual}]`}\n> `);
    const line = await this.#lines.next();
    if (line.done) return stdin.isTTY ? undefined : usual;
    return line.value.trim() || (usual ?? "");
  }
}
