/** Packages as users get them: made by `npm pack`, and installed away from the repository. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** The root of this checkout. */
export const THIS = fileURLToPath(new URL("../../..", import.meta.url)).replace(/\/$/, "");

/** Read before a test moves it: a native module cannot be loaded from memory that is mounted `noexec`. */
const TEMPORARY = tmpdir();

/** A package that a project of its own depends on. */
export interface Installed {
  /** The folder of that project: a program in it can import "pointsman". */
  readonly project: string;
  /** Of the package: below it lies `dist/src/cli/main.js`. */
  readonly root: string;
}

/** Packs a built checkout into `folder`; gives the path of the file. */
export function pack(checkout: string, folder: string): string {
  // Without scripts: `prepare` would compile again, under the feet of the tests that run meanwhile.
  const printed = npm(checkout, ["pack", "--ignore-scripts", "--silent", "--pack-destination", folder]);
  return join(folder, printed.trim().split("\n").at(-1) ?? "");
}

/** Makes the folder `project` depend on the package in the file `packed`. */
export function installInto(project: string, packed: string): void {
  writeFileSync(join(project, "package.json"), '{ "type": "module" }');
  npm(project, ["install", "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund", packed]);
}

/** The `pointsman` command of the package or built checkout in `root`. */
export function commandIn(root: string): string {
  return join(root, "dist/src/cli/main.js");
}

export function installedIn(project: string): Installed {
  return { project, root: join(project, "node_modules/pointsman") };
}

let current: Installed | undefined;

/** Installs the package of this checkout, once, into a temporary project, which is removed when this process exits. */
export function installThis(): Installed {
  if (current !== undefined) return current;
  const project = mkdtempSync(join(TEMPORARY, "pointsman-package-"));
  process.once("exit", () => rmSync(project, { recursive: true, force: true }));
  installInto(project, pack(THIS, project));
  current = installedIn(project);
  return current;
}

/** Whether `root` is this checkout or its package, and not a release or a checkout that a benchmark compares. */
export function isThisBuild(root: string): boolean {
  return root === THIS || root === current?.root;
}

function npm(cwd: string, words: readonly string[]): string {
  return execFileSync("npm", words, { cwd, encoding: "utf8", stdio: "pipe" });
}
