/** What chrony's and systemd-timesyncd's files allow, wherever they say it. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { chronySlewPpm, timesyncdSlewPpm } from "../../../src/cli/check/clock-rate.js";
import { scratchDirectory } from "../../support/directories.js";

test("chrony's limit is found in its file or in one that it includes, and is 8.3 % where nobody names one", async (t) => {
  const root = scratchDirectory(t, "chrony");
  const file = join(root, "chrony.conf");
  const others = join(root, "conf.d");
  mkdirSync(others);
  assert.equal(await chronySlewPpm([file]), null);
  writeFileSync(file, `pool example.org iburst\n# maxslewrate 500\nconfdir ${others}\n`);
  assert.equal(await chronySlewPpm([join(root, "none"), file]), 83_333);
  writeFileSync(join(others, "slew.conf"), "maxslewrate 1000\n");
  assert.equal(await chronySlewPpm([file]), 1000);
});

test("what systemd-timesyncd may do follows from how often it asks, wherever its files say that", async (t) => {
  const root = scratchDirectory(t, "timesyncd");
  const file = join(root, "timesyncd.conf");
  assert.equal(await timesyncdSlewPpm(file, join(root, "runs")), null);
  mkdirSync(join(root, "runs"));
  assert.equal(await timesyncdSlewPpm(file, join(root, "runs")), 50_000);
  writeFileSync(file, "[Time]\n#PollIntervalMinSec=1024\nPollIntervalMinSec=2min\n");
  assert.equal(await timesyncdSlewPpm(file, join(root, "runs")), 400_000 / 2 ** 4);
  mkdirSync(`${file}.d`);
  writeFileSync(join(`${file}.d`, "slow.conf"), "[Time]\nPollIntervalMinSec=256\n");
  assert.equal(await timesyncdSlewPpm(file, join(root, "runs")), 6250);
});
