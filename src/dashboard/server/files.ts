/**
 * The files of the page, read and compressed once at the start.
 *
 * There is no bundler: the modules are those that `tsc` wrote, found by their imports. They are served side by side, so
 * each import is rewritten to a bare file name; a content security policy without inline scripts allows no import map.
 */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { basename, dirname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { gzip } from "node:zlib";

const ENTRY = fileURLToPath(new URL("../page/app.js", import.meta.url));
const STYLE = fileURLToPath(new URL("../../../../src/dashboard/page/style.css", import.meta.url));
const IMPORT = /^((?:import|export) [^;\n]* from )"([^"]+)";$/gm;

/** The colour and shape of the tab's icon, by tone. */
const ICONS = {
  fine: ["#0c5f5c", "M6 12.5l4 4 8-8.5"],
  down: ["#b5331a", "M7 7l10 10M17 7L7 17"],
  move: ["#1d5aa8", "M5 12h13M13 6.5l5.5 5.5-5.5 5.5"],
  care: ["#8a5a00", "M12 5.5v8M12 18v.1"],
  unknown: ["#56626b", "M6 12h12"],
} as const;

export interface PageFile {
  readonly type: string;
  readonly plain: Buffer;
  readonly gzipped: Buffer;
}

export interface PageFiles {
  /** By path, such as "/app.js". */
  readonly byPath: ReadonlyMap<string, PageFile>;
  /** Changes with any of them, and with the version. */
  readonly release: string;
}

export async function loadPageFiles(version: string): Promise<PageFiles> {
  const modules = await readModules();
  const texts: (readonly [path: string, type: string, text: string])[] = [
    ["/", "text/html", html([...modules.keys()])],
    ["/style.css", "text/css", await readFile(STYLE, "utf8")],
    ...[...modules].map(([name, text]) => [`/${name}`, "text/javascript", text] as const),
    ...Object.entries(ICONS).map(
      ([tone, [colour, path]]) => [`/icon-${tone}.svg`, "image/svg+xml", icon(colour, path)] as const,
    ),
  ];
  const hash = createHash("sha256").update(version);
  const byPath = new Map<string, PageFile>();
  for (const [path, type, text] of texts) {
    const plain = Buffer.from(text);
    hash.update(plain);
    byPath.set(path, { type: `${type}; charset=utf-8`, plain, gzipped: await promisify(gzip)(plain) });
  }
  return { byPath, release: hash.digest("hex").slice(0, 16) };
}

/** By file name. */
async function readModules(): Promise<Map<string, string>> {
  const files = new Set([ENTRY]);
  const modules = new Map<string, string>();
  for (const file of files) {
    const text = (await readFile(file, "utf8")).replace(IMPORT, (_, start: string, from: string) => {
      const imported = from.startsWith(".")
        ? resolve(dirname(file), from)
        : createRequire(file).resolve(from);
      files.add(imported);
      return `${start}"./${basename(imported)}";`;
    });
    modules.set(basename(file), text.replace(/^\/\/# sourceMappingURL=.*$/m, ""));
  }
  return modules;
}

function html(modules: readonly string[]): string {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Pointsman</title>
<link rel="icon" href="icon-unknown.svg">
<link rel="stylesheet" href="style.css">
${modules.map((name) => `<link rel="modulepreload" href="${name}">`).join("\n")}
<script type="module" src="app.js"></script>
<body><noscript>This page needs JavaScript. <code>pointsman status</code> shows the same in a terminal.</noscript></body>
</html>
`;
}

function icon(colour: string, path: string): string {
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24"><rect width="24" height="24" rx="6" fill="${colour}"/><path d="${path}" fill="none" stroke="#fff" stroke-width="3" stroke-linecap="round" stroke-linejoin="round"/></svg>`;
}
