/**
 * The commands on pages of the manual: blocks of shell, and `pointsman` commands in the text. A `text` block is a
 * sample of their output, in which `…` stands for anything, and numbers and the witnesses' names may differ.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { THIS } from "../../../upgrade/packages.js";
import type { Machine } from "./machine.js";
import { matches } from "./transcript.js";

const general = (text: string): string => text.replace(/\bw-[a-z]\b/g, "w-x").replace(/\d+/g, "0");

export class Pages {
  readonly #commands: { page: string; text: string; isUsed: boolean }[];
  readonly #samples: { page: string; text: string }[];
  readonly #outputs: string[] = [];

  /** Reads every page in that folder of the manual. */
  constructor(folder: string, except: readonly string[] = []) {
    const path = join(THIS, "docs", folder);
    const pages = readdirSync(path)
      .map((file) => file.replace(".md", ""))
      .filter((page) => !except.includes(page));
    const read = (page: string): string => readFileSync(join(path, `${page}.md`), "utf8");
    this.#samples = pages.flatMap((page) =>
      [...read(page).matchAll(/```text\n(.*?)```/gs)].map(([, text = ""]) => ({ page, text })),
    );
    this.#commands = pages.flatMap((page) => {
      const found = read(page).matchAll(/```(?:sh|console)\n(.*?)```|`((?:sudo )?pointsman [^`]*)`/gs);
      return [...found].map(([, block, inline]) => ({
        page,
        text: (block ?? inline ?? "").trim(),
        isUsed: false,
      }));
    });
  }

  /** The first block or command of the page that contains `part`. */
  take(page: string, part: string): string {
    const command = this.#commands.find((one) => one.page === page && one.text.includes(part));
    assert.ok(command !== undefined, `${page} has no command with "${part}"`);
    command.isUsed = true;
    return command.text;
  }

  /** Types it, with the reader's own names for the page's, and accepts what it proposes. Every line must succeed. */
  type(
    machine: Machine,
    page: string,
    part: string,
    own: Readonly<Record<string, string>> = {},
  ): Promise<string> {
    const text = Object.entries(own).reduce(
      (all, [from, to]) => all.replaceAll(from, to),
      this.take(page, part),
    );
    const terminal = machine.type(`set -e\n${text}`, (line) =>
      /\[y\/N\]|\[Y\/n\]/.test(line) ? "y" : line === "> " ? "" : undefined,
    );
    return terminal.succeeds().finally(() => this.#outputs.push(general(terminal.output)));
  }

  /** Every command must have been taken, and every sample printed by one of them. */
  expectAllUsed(): void {
    assert.deepEqual(
      this.#commands.filter(({ isUsed }) => !isUsed),
      [],
    );
    const isPrinted = (sample: string): boolean =>
      this.#outputs.some((output) =>
        sample.split("\n").every((line) => matches(output, general(line.trim()))),
      );
    assert.deepEqual(
      this.#samples.filter(({ text }) => !isPrinted(text)),
      [],
    );
  }
}
