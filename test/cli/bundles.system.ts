/** The bundles start without our other modules, and behave as those modules do. */
import assert from "node:assert/strict";
import { isAscii } from "node:buffer";
import { spawnSync } from "node:child_process";
import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { COMMAND_BUNDLES } from "../../src/cli/bundles.js";
import { bundlePath } from "../../src/io/bundled.js";
import { scratchDirectory } from "../support/directories.js";
import { run } from "./command.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const LOADERS = ["cli/main.js", "cli/bundles.js", "io/bundled.js", "io/signals.js", "config/child.js"];

const bare = scratchDirectory({ after }, "bundles");
for (const file of ["package.json", "dist/bundle", ...LOADERS.map((one) => `dist/src/${one}`)])
  cpSync(join(ROOT, file), join(bare, file), { recursive: true });
for (const folder of ["proto", "node_modules"]) symlinkSync(join(ROOT, folder), join(bare, folder));

function runBare(words: readonly string[], nodeFlags: readonly string[] = []) {
  const line = [...nodeFlags, join(bare, "dist/src/cli/main.js"), ...words];
  return spawnSync(process.execPath, line, { encoding: "utf8" });
}

test("each bundled command has the help that its modules give", async () => {
  for (const command of Object.values(COMMAND_BUNDLES).flat()) {
    const { status, stdout, stderr } = runBare([command, "--help"]);
    assert.equal(status, 0, stderr);
    assert.equal(stdout.trim(), (await run([command, "--help"])).stdout.trim());
  }
});

test("a bundle finds the protocol's files, and turns its own errors into codes", () => {
  const { stdout } = runBare(["status", "--json", "-a", "127.0.0.1:1"]);
  assert.equal(JSON.parse(stdout).error.code, "admin_unreachable");
});

test("an agent's file is checked by the bundles alone", () => {
  const { status, stdout } = runBare(["agent", "--config", join(bare, "package.json")]);
  assert.equal(status, 78);
  assert.match(stdout, /package\.json:2:3: name: is not a known key/);
});

test("a stack trace from a bundle names our functions", () => {
  const sabotage =
    "data:text/javascript,Object.defineProperty(process.stdout,'write',{get(){throw Error()}})";
  assert.match(
    runBare(["status", "--help"], ["--import", sabotage]).stderr,
    /at Object\.writeOut \(.*admin\.cjs:\d+/,
  );
});

test("a witness or an agent imports none of our modules later, when an upgrade may have replaced them", () => {
  for (const name of ["witness", "agent"]) {
    const text = readFileSync(bundlePath(name), "utf8");
    const later = [...text.matchAll(/\b(?:import|require)\("(\.[^"]*)"\)/g)].map(([, path]) => path);
    assert.deepEqual(
      later.filter((path) => !path?.startsWith("../src/cli/commands/")),
      [],
    );
  }
});

test("the licence of each package in a bundle is beside it", () => {
  const licences = readFileSync(join(ROOT, "dist/bundle/LICENSES.txt"), "utf8");
  for (const name of [...Object.keys(COMMAND_BUNDLES), "config"]) {
    const headings = readFileSync(bundlePath(name), "utf8").matchAll(
      /^\/\/ .*node_modules\/((?:@[^/]+\/)?[^/]+)/gm,
    );
    for (const [, from] of headings) assert.match(licences, new RegExp(`^== ${from} .*\n\n(?!== ).`, "m"));
  }
});

test("a bundle is ASCII, so that its source takes one byte a character in memory", () => {
  for (const name of [...Object.keys(COMMAND_BUNDLES), "config"])
    assert.ok(isAscii(readFileSync(bundlePath(name))), name);
});

test("a bundle still recognises characters beyond ASCII", () => {
  const file = join(bare, "agent.yaml");
  writeFileSync(file, "cluster： shop\n");
  assert.match(runBare(["agent", "--config", file]).stdout, /the colon is a full-width character/);
});

test("a clean build leaves a command that `npx` can start", () => {
  const { status, stderr } = spawnSync(join(ROOT, "dist/src/cli/main.js"), ["--version"], {
    encoding: "utf8",
  });
  assert.equal(status, 0, stderr);
});
