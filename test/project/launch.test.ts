/** `npm run SCRIPT -- NAME` finds its program, and passes on the arguments and the exit code. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { SCRIPTS } from "../scripts.js";

const LAUNCH = fileURLToPath(new URL("../launch.js", import.meta.url));
const launch = (...words: string[]) => spawnSync(process.execPath, [LAUNCH, ...words], { encoding: "utf8" });

test("every listed program exists", () => {
  for (const { file } of Object.values(SCRIPTS).flat()) assert.ok(existsSync(file), file.href);
});

test("a missing or wrong name fails, and lists the names", () => {
  for (const { status, stderr } of [launch("bench"), launch("bench", "coast")]) {
    assert.equal(status, 2);
    assert.match(stderr, /^ {2}cost +CPU time/m);
  }
});

test("a program gets only its own arguments, and sets the exit code", () => {
  const help = launch("prove", "soak", "--help");
  assert.equal(help.status, 0, help.stderr);
  assert.match(help.stdout, /--rounds N/);
  const wrong = launch("prove", "soak", "--wrong");
  assert.equal(wrong.status, 2);
  assert.match(wrong.stderr, /Unknown option '--wrong'/);
});
