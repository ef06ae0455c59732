/**
 * The last step of a build: writes a forwarding module at each path under `dist` that a release had and that has moved.
 *
 * former-paths.tsv has a former and a present path on each line, relative to `dist/src` and without an extension.
 * A module that was split has several lines.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const dist = fileURLToPath(new URL(".", import.meta.url));
const sources = join(dist, "../../src");
const hasSource = (path: string): boolean =>
  [".ts", ".tsx"].some((end) => existsSync(join(sources, path + end)));

const forwards = new Map<string, string[]>();
for (const line of readFileSync(join(sources, "former-paths.tsv"), "utf8").trimEnd().split(/\r?\n/)) {
  const [former = "", present = ""] = line.split("\t");
  if (hasSource(former)) throw new Error(`src/${former}.ts is at a path in former-paths.tsv: rename it`);
  if (!hasSource(present)) throw new Error(`former-paths.tsv leads to ${present}, which is gone: correct it`);
  forwards.set(former, [...(forwards.get(former) ?? []), present]);
}

for (const [former, present] of forwards) {
  const file = join(dist, former);
  const text = present
    .map((path) => `export * from "./${relative(dirname(file), join(dist, path))}.js";\n`)
    .join("");
  const isProgram = present.some((path) => readFileSync(join(dist, `${path}.js`), "utf8").startsWith("#!"));
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.js`, isProgram ? `#!/usr/bin/env node\n${text}` : text, {
    mode: isProgram ? 0o755 : 0o644,
  });
  writeFileSync(`${file}.d.ts`, text);
}
