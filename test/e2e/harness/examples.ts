/** The examples of a page, done as a reader does them. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** A block of commands, or a file whose first line is a comment with its name. */
export interface Example {
  /** The heading above it. */
  readonly section: string;
  /** Null: commands. */
  readonly file: string | null;
  readonly text: string;
}

/** Every block of the page; fails for one that is neither. */
export function examplesOf(page: string): Example[] {
  const examples: Example[] = [];
  let section = "";
  const parts = readFileSync(page, "utf8").matchAll(/^#{2,} (.*)$|^( *)```(\w*)\n([\s\S]*?)^ *```$/gm);
  for (const [, heading, indent = "", language, block = ""] of parts) {
    if (heading !== undefined) {
      section = heading;
      continue;
    }
    const text = block.replace(new RegExp(`^${indent}`, "gm"), "");
    const file = language === "sh" ? null : /^(?:#|\/\/) (\S+)\n/.exec(text)?.[1];
    assert.ok(file !== undefined, `an example under "${section}" does not begin with the name of its file`);
    examples.push({ section, file, text });
  }
  return examples;
}

/** Saves the files in `folder`, and gives the commands as one script. `adapt` puts in what is the reader's own. */
export function prepare(
  examples: readonly Example[],
  folder: string,
  adapt: (text: string) => string,
): string {
  for (const { file, text } of examples) {
    if (file === null) continue;
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), adapt(text));
  }
  return examples.flatMap(({ file, text }) => (file === null ? adapt(text) : [])).join("");
}
