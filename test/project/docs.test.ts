/**
 * What the documents name exists: links, scripts, commands with their flags, paths, decisions. Whoever is
 * misled by a document at 3 am does not come back to it.
 */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { buildProgram } from "../../src/cli/program.js";
import { terminal } from "../../src/text/terminal.js";
import { SCRIPTS } from "../scripts.js";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const NOT_OURS = new Set(["node_modules", "dist", ".git"]);

/** All files of the project, relative to its root. */
const FILES = walk(ROOT).map((file) => relative(ROOT, file));
const TEXTS = FILES.filter((file) => !/\.(png|tgz)$/.test(file));
const DOCUMENTS = FILES.filter((file) => file.endsWith(".md"));
/** Files that people read and copy commands from. */
const COMMANDS = FILES.filter(
  (file) => DOCUMENTS.includes(file) || /^(Dockerfile|docker-compose|examples\/)/.test(file),
);

function walk(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    if (NOT_OURS.has(entry.name) || entry.isSymbolicLink()) return [];
    const path = join(directory, entry.name);
    return entry.isDirectory() ? walk(path) : [path];
  });
}

const textOf = (file: string): string => readFileSync(join(ROOT, file), "utf8");

/** Every match of `pattern` in these files, with the file; the first group is the match. */
function found(files: readonly string[], pattern: RegExp): { file: string; what: string }[] {
  return files.flatMap((file) =>
    [...textOf(file).matchAll(pattern)].map((match) => ({ file, what: match[1] ?? "" })),
  );
}

function headings(file: string): string[] {
  const prose = textOf(file).replace(/```.*?```/gs, "");
  return [...prose.matchAll(/^#+ +(.+)$/gm)].map(([, what = ""]) =>
    what
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

test("every relative link of a document leads to a file, and every anchor to a heading", () => {
  const links = found(DOCUMENTS, /(?:\]\(|<img src=")([^)"\s]+)[)"]/g).filter(
    ({ what }) => !/^[a-z]+:/.test(what),
  );
  assert.ok(links.length > 15, `only ${links.length} links found`);
  const broken = links.filter(({ file, what }) => {
    const [path = "", anchor] = what.split("#");
    const target = path === "" ? file : join(dirname(file), path);
    if (!existsSync(join(ROOT, target))) return true;
    return anchor !== undefined && !headings(target).includes(anchor);
  });
  assert.deepEqual(broken, []);
});

test("every page and anchor that a message, a script or an example names exists", () => {
  const named = [
    ...found(TEXTS, /\bdocs\/([\w/-]+\.md(?:#[\w-]+)?)/g),
    ...found(
      TEXTS.filter((file) => file.startsWith("src/")),
      /\]\(([\w/-]+\.md(?:#[\w-]+)?)\)/g,
    ),
  ];
  assert.ok(named.length > 200, `only ${named.length} found`);
  const broken = named.filter(({ what }) => {
    const [page = "", anchor] = `docs/${what}`.split("#");
    return !FILES.includes(page) || (anchor !== undefined && !headings(page).includes(anchor));
  });
  assert.deepEqual(broken, []);
});

test("the index links to every page, and every picture is shown", () => {
  const linked = found(["docs/README.md"], /\]\(([^)#]+)/g).map(({ what }) => join("docs", what));
  const shown = found(DOCUMENTS, /\b(images\/[\w.-]+)/g).map(({ what }) => join("docs", what));
  const known = new Set(["docs/README.md", ...linked, ...shown]);
  assert.deepEqual(
    FILES.filter((file) => file.startsWith("docs/") && !known.has(file)),
    [],
  );
});

test("the README and the manual stay short enough to read", () => {
  const words = (files: readonly string[]): number => found(files, /(\S+)/g).length;
  const manual = DOCUMENTS.filter((file) => /^docs\/(?!reference|internals)/.test(file));
  assert.ok(words(["README.md"]) <= 900, `the README has ${words(["README.md"])} words`);
  assert.ok(words(manual) <= 34_000, `the manual has ${words(manual)} words`);
});

test("every npm script that a file names exists, and so does the program named after it", () => {
  const { scripts } = JSON.parse(textOf("package.json")) as { scripts: Record<string, string> };
  const named = found(TEXTS, /\bnpm run (?:-s )?([a-z][\w:-]*\b(?: -- [a-z][\w:-]*\b)?)/g);
  assert.ok(named.length > 100, `only ${named.length} scripts found`);
  const missing = named.filter(({ what }) => {
    const [script = "", name] = what.split(" -- ");
    if (!(script in scripts)) return true;
    return name !== undefined && !SCRIPTS[script]?.some((program) => program.name === name);
  });
  assert.deepEqual(missing, []);
});

test("every command and flag of pointsman that a document names exists", () => {
  const program = buildProgram(terminal());
  // A command stands in back quotes, or alone in a line of a block, after a prompt or a runner of some kind.
  const inline = found(COMMANDS, /`pointsman ([^`\n]+)`/g);
  const block = found(COMMANDS, /^(?!.*`)[#$ ]*(?:[\w ./-]*\s)?pointsman ([a-z][^#\n]*)/gm);
  const lines = [...inline, ...block.filter(({ what }) => !/^(is|with|on|under|in|and)\b/.test(what))];
  assert.ok(
    inline.length > 20 && block.length > 5,
    `only ${inline.length} and ${block.length} commands found`,
  );
  const wrong = lines.flatMap(({ file, what }) => {
    const words = what.trim().split(/\s+/);
    let command: Command = program;
    const [verb = ""] = words;
    if (/^[a-z][a-z-]*,?$/.test(verb)) {
      const known = program.commands.find((one) => one.name() === verb.replace(",", ""));
      if (known === undefined) return [`${file}: pointsman ${what}: no verb ${verb}`];
      command = known.commands.find((one) => one.name() === words[1]) ?? known;
    }
    const flags = words.flatMap((word) => /^(--[a-z-]+)/.exec(word)?.[1] ?? []);
    if (what.trim() === "--help --all") return [];
    return flags
      .filter((flag) => !["--help", "--version"].includes(flag))
      .filter((flag) => !command.options.some((option) => option.long === flag))
      .map((flag) => `${file}: pointsman ${what}: ${command.name()} has no ${flag}`);
  });
  assert.deepEqual(wrong, []);
});

test("every path that a document names exists", () => {
  const bases = ["", "src", "src/core", "docs"];
  const paths = found(
    DOCUMENTS,
    /`([\w@-][\w./@-]*\.(?:ts|md|json|proto|service|yml)|[\w-]+(?:\/[\w-]+)+\/?)`/g,
  );
  assert.ok(paths.length > 20, `only ${paths.length} paths found`);
  const missing = paths.filter(({ file, what }) => {
    // `http.expectBody.json` and `grpc.service` are keys of the document, not files.
    if (/^(http|grpc)\./.test(what)) return false;
    if (!what.includes("/")) return !FILES.some((one) => basename(one) === what);
    const places = [dirname(file), ...bases].map((base) => join(ROOT, base, what));
    return !places.some((place) => existsSync(place) || existsSync(place.replace(/\/$/, "")));
  });
  assert.deepEqual(missing, []);
});

test("the tree in ARCHITECTURE.md is the tree of the project, with every folder", () => {
  const block = /^proto\/pointsman\/v1 [\s\S]*?(?=^```)/m.exec(textOf("ARCHITECTURE.md"))?.[0] ?? "";
  const stack: string[] = [];
  const paths: string[] = [];
  for (const line of block.split("\n").filter((one) => one.trim() !== "")) {
    const depth = /^ */.exec(line)?.[0].length ?? 0;
    stack.length = depth / 2;
    // "probe/ exec/   words": several directories may stand in one line.
    const names = line.trim().split(/ {2,}/)[0]?.split(" ") ?? [];
    for (const name of names.filter((one) => /[/.]/.test(one))) paths.push(join(...stack, name));
    stack.push(names[0] ?? "");
  }
  assert.ok(paths.length > 15, block);
  assert.deepEqual(
    paths.filter((path) => !existsSync(join(ROOT, path))),
    [],
  );
  const listed = new Set(paths.map((path) => path.replace(/\/$/, "")));
  const folders = ["src", "src/core", "src/kinds"].flatMap((parent) =>
    readdirSync(join(ROOT, parent), { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map((entry) => join(parent, entry.name)),
  );
  assert.deepEqual(
    folders.filter((folder) => !listed.has(folder)),
    [],
  );
});

test("a decision that the code refers to stands in docs/internals/decisions.md under that heading", () => {
  const headings = [...textOf("docs/internals/decisions.md").matchAll(/^## (.*)$/gm)].map(
    (match) => match[1],
  );
  const cited = found(
    FILES.filter((file) => file.endsWith(".ts")),
    /docs\/internals\/decisions\.md,[\s*/]+"([^"]+)"/g,
  );
  assert.ok(cited.length > 5, `only ${cited.length} found`);
  assert.deepEqual(
    cited.filter(({ what }) => !headings.includes(what.replace(/[\s*/]+/g, " "))),
    [],
  );
});

test("no table of a document is broken in two by an empty line", () => {
  const broken = found(DOCUMENTS, /\|\n\n(\|(?! *-)[^\n]*)\n(?!\|-)/g);
  assert.deepEqual(broken, []);
});

test("every source file and document that a comment names exists", () => {
  const sources = FILES.filter((file) => /^(src|sim|test)\/.*\.ts$/.test(file));
  const named = found(sources, /^ *(?:\*|\/\/|\/\*\*).*?\b(docs\/[\w/-]+\.md|(?<![*.])[a-z][\w.-]*\.ts)\b/gm);
  assert.ok(named.length > 200, `only ${named.length} found`);
  const names = new Set(FILES.map((file) => basename(file)));
  assert.deepEqual(
    named.filter(({ what }) => !(what.includes("/") ? FILES.includes(what) : names.has(what))),
    [],
  );
});

test("nothing names a document that is not in the project", () => {
  const readable = FILES.filter((file) => /\.(ts|md|ya?ml|proto|txt)$/.test(file));
  const strangers = found(readable, /\b((?:DESIGN|STYLE|RAFT|ECOSYSTEM)(?:\.md|,? section)[^\n]{0,20})/g);
  assert.deepEqual(
    strangers.filter(({ file }) => file !== "test/project/docs.test.ts"),
    [],
  );
});
