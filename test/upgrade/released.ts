/**
 * The release that users have, as a package, made from the history.
 *
 * The next release is one line here, and its samples (make-samples.ts).
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Installed, install, pack, THIS } from "./packages.js";

/** The released commit. */
export const RELEASED = "910df598e3dfbee793479fef1ceffaea290b85cf";

/** Why the release cannot be built here, with the remedy; null: it can. */
function missingHistory(): string | null {
  const found = spawnSync("git", ["-C", THIS, "cat-file", "-e", `${RELEASED}^{commit}`], { stdio: "ignore" });
  if (found.status === 0) return null;
  const remedy = `git fetch --depth 1 origin ${RELEASED}`;
  return `the released commit is not in this checkout's history: in a clone, ${remedy}`;
}

/** For `test(name, { skip: skipWithoutHistory() }, …)`: in CI nothing is skipped, so that what cannot run fails. */
export function skipWithoutHistory(): string | false {
  return process.env["CI"] === "true" ? false : (missingHistory() ?? false);
}

/** Makes the release's package in `folder`, as `npm pack` does in a checkout of it; gives the path of the file. */
export function packReleased(folder: string): string {
  const missing = missingHistory();
  if (missing !== null) throw new Error(missing);
  const root = mkdtempSync(join(tmpdir(), "pointsman-released-"));
  const run = (command: string, words: readonly string[], input?: Buffer): void => {
    execFileSync(command, words, { cwd: root, input: input ?? "", stdio: ["pipe", "ignore", "inherit"] });
  };
  try {
    const archive = ["-C", THIS, "archive", RELEASED];
    run("tar", ["-x"], execFileSync("git", archive, { maxBuffer: 1 << 30 }));
    const ours = dependencies(THIS);
    if (dependencies(root).every((one) => ours.includes(one)))
      symlinkSync(join(THIS, "node_modules"), join(root, "node_modules"));
    else run("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"]);
    // Its tests are not in the package, and take longest to compile.
    run("node_modules/.bin/tsc", ["-b", "src", "sim"]);
    return pack(root, folder);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

/** Installs the release's package. Takes some 10 s. */
export function installReleased(): Installed {
  return install(packReleased);
}

/** What a checkout is built with, each as NAME@VERSION. */
function dependencies(checkout: string): string[] {
  const manifest = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as Record<string, object>;
  return Object.entries({ ...manifest["dependencies"], ...manifest["devDependencies"] }).map((one) =>
    one.join("@"),
  );
}
