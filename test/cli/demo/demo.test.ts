/** The demo with its real processes. It prefers fixed ports, so these tests share a file and run in turn. */
import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Lab } from "../../../src/cli/demo/lab.js";
import { scratchDirectory } from "../../support/directories.js";
import { claimDemoPorts } from "../../support/ports.js";
import { start } from "../command.js";
import { startDemo } from "./fixture.js";

test("the script fails over, finishes a switchover whose leader is killed, and leaves nothing behind", async (t) => {
  await claimDemoPorts(t);
  const { done, directory } = startDemo(t);
  const { exit, stdout, stderr } = await done;
  assert.equal(exit, 0, stdout + stderr);
  const result = JSON.parse(stdout.trimEnd().split("\n").at(-1) ?? "") as {
    ok: boolean;
    switches: { act: string }[];
  };
  assert.equal(result.ok, true);
  assert.deepEqual(
    result.switches.map(({ act }) => act),
    ["failover", "switchover, leader killed in it"],
  );
  assert.match(
    stdout,
    /shop failed over from a to b: .*up to .* without service.*\. No standby until a returns\./,
  );
  assert.match(stdout, /shop started at a: a is primary\n/);
  assert.match(stdout, /shop switched over from b to a: a is primary; up to .* without service/);
  const [, killed, successor] = /(w-.) was the leader.*(w-.) leads now and finished/s.exec(stdout) ?? [];
  assert.notEqual(successor, killed, stdout);
  assert.deepEqual(readdirSync(directory), []);
});

test("a lab that cannot start leaves neither processes nor a directory behind", async (t) => {
  const directory = scratchDirectory(t);
  const { TMPDIR, NODE_OPTIONS } = process.env;
  // Every process that it starts dies at once.
  Object.assign(process.env, { TMPDIR: directory, NODE_OPTIONS: "--no-such-option" });
  try {
    await assert.rejects(Lab.start(), /did not start/);
  } finally {
    for (const [name, value] of Object.entries({ TMPDIR, NODE_OPTIONS })) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
  }
  assert.deepEqual(readdirSync(directory), []);
});

test("a demo that does not get going shows the witnesses' logs, and no stack trace", async (t) => {
  const TMPDIR = scratchDirectory(t);
  const preload = join(TMPDIR, "slow.cjs");
  // No witness comes up, and the demo's long wait is cut short.
  writeFileSync(
    preload,
    `if (process.argv.includes("run")) process.exit(1);
    const set = setTimeout;
    globalThis.setTimeout = (work, ms, ...rest) => set(work, ms >= 60000 ? 1 : ms, ...rest);`,
  );
  const { stderr } = await start(["demo"], { TMPDIR, NODE_OPTIONS: `--require ${preload}` }).done;
  assert.match(stderr, /--- w-a.*--keep.*\[expectation_failed\]/s);
  assert.doesNotMatch(stderr, /internal|\n +at /);
});
