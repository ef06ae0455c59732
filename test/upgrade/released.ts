/**
 * The releases that users have, as packages built from the git history.
 *
 * Only `LATEST` runs beside this build. The others are here for the files that they wrote, and to be refused.
 * The next release needs an entry in `RELEASES`, a new `LATEST`, and its samples (make-samples.ts).
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { type Installed, installedIn, installInto, pack, THIS } from "./packages.js";

export interface Released {
  readonly version: string;
  readonly commit: string;
  /** The highest log version that it reads. */
  readonly logVersion: number;
  /** Shell command that builds the contents of its package. Leaves out its tests, which take longest to compile. */
  readonly build: string;
}

export const RELEASES = {
  "0.1.0": {
    version: "0.1.0",
    commit: "910df598e3dfbee793479fef1ceffaea290b85cf",
    logVersion: 0,
    build: "tsc -b src sim",
  },
  "0.2.0": {
    version: "0.2.0",
    commit: "ed5f92127f6bf7949e478fe87bcfe747fcb4eab2",
    logVersion: 9,
    build:
      "tsc -b --noCheck src/dashboard && node dist/src/former-paths.js && tsc -p src/tsconfig.types.json",
  },
  "0.3.0": {
    version: "0.3.0",
    commit: "7ade74fa2fec08550d611588223d22dfcd529313",
    logVersion: 11,
    build:
      "tsc -b --noCheck src src/dashboard/page && node dist/src/former-paths.js && tsc -p src/tsconfig.types.json",
  },
  "0.4.0": {
    version: "0.4.0",
    commit: "4878d00750a175c595b36f7e05bfdad0f49a238f",
    logVersion: 14,
    build:
      "tsc -b --noCheck src src/dashboard/page && node dist/src/former-paths.js && node dist/src/bundle.js && tsc -p src/tsconfig.types.json",
  },
  "0.5.0": {
    version: "0.5.0",
    commit: "19de347773613942686525b9831a85ad76e7bced",
    logVersion: 15,
    build:
      "tsc -b --noCheck src src/dashboard/page && node dist/src/former-paths.js && node dist/src/bundle.js && tsc -p src/tsconfig.types.json",
  },
} as const satisfies Record<string, Released>;

export const LATEST: Released = RELEASES["0.5.0"];

/** The archive of files that the release wrote. */
export function samplesOf({ commit }: Released): string {
  return join(THIS, "test/upgrade/samples", `${commit.slice(0, 7)}.tgz`);
}

/** Holds one installation for each commit. `npm ci` empties it. */
const CACHE = join(THIS, "node_modules/.cache/pointsman-releases");

/** Why the release cannot be built here, with the remedy; null if it can. */
function missingHistory({ version, commit }: Released): string | null {
  const found = spawnSync("git", ["-C", THIS, "cat-file", "-e", `${commit}^{commit}`], { stdio: "ignore" });
  if (found.status === 0) return null;
  return `release ${version} is not in this checkout's history: in a clone, git fetch --depth 1 origin ${commit}`;
}

/** For the `skip` option of a test. In CI nothing is skipped, so that what cannot run fails. */
export function skipWithoutHistory(release: Released): string | false {
  return process.env["CI"] === "true" ? false : (missingHistory(release) ?? false);
}

/** Makes the release's package in `folder`, as `npm pack` does in a checkout of it; gives the path of the file. */
function packReleased(release: Released, folder: string): string {
  const missing = missingHistory(release);
  if (missing !== null) throw new Error(missing);
  const root = temporaryDirectory("released");
  const env = { ...process.env, PATH: `${join(root, "node_modules/.bin")}:${process.env["PATH"]}` };
  const run = (command: string, words: readonly string[], input?: Buffer): void => {
    execFileSync(command, words, { cwd: root, env, input: input ?? "", stdio: ["pipe", 2, 2] });
  };
  try {
    const archive = ["-C", THIS, "archive", release.commit];
    run("tar", ["-x"], execFileSync("git", archive, { maxBuffer: 1 << 30 }));
    const ours = dependencies(THIS);
    if (dependencies(root).every((one) => ours.includes(one)))
      symlinkSync(join(THIS, "node_modules"), join(root, "node_modules"));
    else run("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"]);
    run("sh", ["-c", release.build]);
    return pack(root, folder);
  } finally {
    removeDirectory(root);
  }
}

/**
 * The release's installed package; the packed file lies in the project's folder. It is built on first use and shared by
 * all test files: do not write to it.
 */
export function installReleased(release: Released): Installed {
  const project = join(CACHE, release.commit);
  if (existsSync(project)) return installedIn(project);
  mkdirSync(CACHE, { recursive: true });
  const unfinished = mkdtempSync(`${project}-`);
  try {
    installInto(unfinished, packReleased(release, unfinished));
    renameSync(unfinished, project);
  } catch (error) {
    // Another process may have finished first.
    if (!existsSync(project)) throw error;
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return installedIn(project);
}

/** What a checkout is built with, each as NAME@VERSION. */
function dependencies(checkout: string): string[] {
  const manifest = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as Record<string, object>;
  return Object.entries({ ...manifest["dependencies"], ...manifest["devDependencies"] }).map((one) =>
    one.join("@"),
  );
}
