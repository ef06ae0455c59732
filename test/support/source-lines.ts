/** Translates stack traces after a failure; `--enable-source-maps` would slow down the start of every test file. */
import { existsSync, readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { fileURLToPath } from "node:url";

/** Replaces each position in a compiled file by its position in the TypeScript source. */
export function withSourceLines(text: string): string {
  return text.replace(
    /(file:\/\/\/\S+?\.js):(\d+):(\d+)/g,
    (position, url: string, line: string, column: string) => {
      const file = new URL(`${url}.map`);
      if (!existsSync(file)) return position;
      const map = new SourceMap(JSON.parse(readFileSync(file, "utf8")));
      const entry = map.findEntry(Number(line) - 1, Number(column) - 1);
      if (!("originalSource" in entry)) return position;
      return `${fileURLToPath(new URL(entry.originalSource, file))}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
    },
  );
}
