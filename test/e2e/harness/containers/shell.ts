/** Types the commands of a page into a shell. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { THIS } from "../../../upgrade/packages.js";

/** Resolves with the standard output; rejects with all that was printed. */
export type Shell = (script: string, input?: string) => Promise<string>;

export function shellIn(cwd: string, env: NodeJS.ProcessEnv): Shell {
  return (script, input) =>
    new Promise((resolve, reject) => {
      const options = { cwd, env, timeout: 600_000, maxBuffer: 2 ** 26 };
      const child = execFile("bash", ["-euo", "pipefail", "-c", script], options, (error, out, err) =>
        error === null ? resolve(out) : reject(new Error(`${script}\n${out}${err}`)),
      );
      child.stdin?.on("error", () => {}).end(input);
    });
}

/** The code blocks of a page. Each is found by a part of its text, and `unused` lists those that nobody asked for. */
export class Blocks {
  readonly #all: readonly string[];
  readonly #used = new Set<string>();

  constructor(page: string) {
    const text = readFileSync(join(THIS, page), "utf8");
    this.#all = [...text.matchAll(/^```(?:sh|yaml)\n(.*?)^```/gms)].map(([, block = ""]) => block);
  }

  with(part: string): string {
    const [block, ...others] = this.#all.filter((one) => one.includes(part));
    assert.ok(block !== undefined && others.length === 0, `not exactly one block has ${part}`);
    this.#used.add(block);
    return block;
  }

  get unused(): readonly string[] {
    return this.#all.filter((one) => !this.#used.has(one));
  }
}
