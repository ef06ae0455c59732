/**
 * A step of the build: joins the compiled modules of the parts that must start quickly into one file each.
 *
 * A bundle has all of our modules that it can reach, so no class or table exists twice in a process. Nothing is
 * minified or renamed without need, and each module is headed by its path, so that stack traces stay readable.
 */
import { chmodSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
import { COMMAND_BUNDLES } from "./cli/bundles.js";
import { bundlePath } from "./io/bundled.js";

const modules = fileURLToPath(new URL(".", import.meta.url));
const root = join(modules, "../..");
const folder = dirname(bundlePath("any"));

/** The packages that are copied into a bundle, with their dependencies. Others are loaded from node_modules if used. */
const PACKAGES: Readonly<Record<string, readonly string[]>> = {
  admin: ["commander", "picocolors", "@grpc/grpc-js", "protobufjs"],
  agent: ["commander", "picocolors", "pino", "protobufjs"],
  config: ["yaml", "zod"],
};

function pluginFor(name: string): Plugin {
  return {
    name,
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /^[^./]/ }, ({ path, importer }) => {
        const isCopied = PACKAGES[name]?.some((one) => `${path}/`.startsWith(`${one}/`));
        return isCopied || !importer.startsWith(modules) ? undefined : { external: true };
      });
      // A command line loads only the command that it names, so a bundle never follows these imports.
      onResolve({ filter: /^\.\/commands\// }, ({ path, resolveDir }) =>
        COMMAND_BUNDLES[name]?.includes(basename(path, ".js"))
          ? undefined
          : { external: true, path: relative(folder, join(resolveDir, path)) },
      );
      // Our modules find other files from their own place.
      onLoad({ filter: /\.js$/ }, ({ path }) => {
        if (!path.startsWith(modules)) return undefined;
        const url = `new URL("${relative(folder, path)}", require("node:url").pathToFileURL(__filename)).href`;
        return { contents: readFileSync(path, "utf8").replaceAll("import.meta.url", url) };
      });
    },
  };
}

/** V8 keeps the source, at two bytes a character if one needs them. esbuild escapes all but regular expressions. */
function inAscii(source: string): string {
  return source.replaceAll(
    /[\u0080-\uffff]/g,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Writes a bundle, and returns the files that it was made of. */
async function bundle(name: string, entry: string): Promise<string[]> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: [join(modules, entry)],
    plugins: [pluginFor(name)],
    bundle: true,
    platform: "node",
    target: "node20",
    // Unlike a module, it can leave a package unloaded until its importer is needed.
    format: "cjs",
    banner: { js: '"use strict";' },
    legalComments: "none",
    metafile: true,
    write: false,
  });
  // A process may start while a checkout is being built.
  writeFileSync(`${bundlePath(name)}.new`, inAscii(outputFiles[0]?.text ?? ""));
  renameSync(`${bundlePath(name)}.new`, bundlePath(name));
  return Object.keys(metafile.inputs);
}

/** The licences of the packages that those files belong to. */
function licencesOf(files: readonly string[]): string {
  const packages = new Set(
    files.flatMap((file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []),
  );
  const textOf = (path: string): string => {
    const { name, version, license } = JSON.parse(readFileSync(join(root, path, "package.json"), "utf8"));
    const texts = readdirSync(join(root, path))
      .filter((file) => /^(licen[cs]e|notice)/i.test(file))
      .map((file) => readFileSync(join(root, path, file), "utf8").trim());
    return [`== ${name} ${version} (${license})`, ...texts].join("\n\n");
  };
  return `${[...packages].sort().map(textOf).join("\n\n")}\n`;
}

mkdirSync(folder, { recursive: true });
const inputs = await Promise.all([
  ...Object.keys(COMMAND_BUNDLES).map((name) => bundle(name, "cli/command-line.js")),
  bundle("config", "config/load-in-child.js"),
]);
writeFileSync(join(folder, "LICENSES.txt"), licencesOf(inputs.flat()));

// npm makes the commands executable only when it first links them, so `npx pointsman` would fail after a clean build.
const { bin } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  bin: Record<string, string>;
};
for (const script of Object.values(bin)) chmodSync(join(root, script), 0o755);
