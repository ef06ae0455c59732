/** The long run with real processes: verdicts, priorities, CPU time, interruption, the budget, and a second start. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test as anyTest } from "node:test";
import { skipWithoutSystemd } from "../e2e/harness/tickets/systemd.js";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { THIS } from "../upgrade/packages.js";
import type { Load } from "./job.js";
import { play } from "./play.js";
import { allJobs } from "./stages.js";

const folder = temporaryDirectory("long");
after(() => removeDirectory(folder));
const log = join(folder, "log");

/** A job needs a control group, just as a test's systemd does. */
const test = (name: string, body: () => unknown) =>
  anyTest(name, { skip: skipWithoutSystemd() }, async () => void (await body()));

function playLine(line: string, load: Load, isTestFile = false, signal = new AbortController().signal) {
  const job = { name: "job", stage: "stage", load, command: ["sh", "-c", line], isTestFile };
  return play({ job, cases: [] }, log, { root: folder, variables: { TEST_SEED: "7" }, signal });
}

async function shell(...words: Parameters<typeof playLine>) {
  const result = await playLine(...words);
  return result && { failed: result.failed };
}

function long(...words: string[]): string {
  // Node.js starts no test file from what it takes for another one.
  const env = { ...process.env, LONG_DIR: folder, NODE_TEST_CONTEXT: undefined };
  const { status, stdout, stderr } = spawnSync("node", ["dist/test/long/main.js", ...words], {
    cwd: THIS,
    env,
    encoding: "utf8",
  });
  return `${status} ${stdout}${stderr}`;
}

test("a proof runs at the lowest priority, with the run's seed", async () => {
  assert.deepEqual(await shell('chrt -p $$; echo "seed $TEST_SEED"', "proof"), { failed: [] });
  assert.match(readFileSync(log, "utf8"), /SCHED_IDLE.*seed 7\n$/s);
});

test("a job's CPU time includes a daemon that nobody waits for, and the daemon ends with the job", async () => {
  const daemon =
    'echo $$ >daemon; until [ $(cut -d" " -f14 /proc/$$/stat) -ge 30 ]; do i=0; while [ $((i += 1)) -lt 9999 ]; do :; done; done; touch spent; sleep 1000';
  const result = await playLine(
    `setsid -f sh -c '${daemon}'; until [ -e spent ]; do sleep 0.5; done`,
    "timed",
  );
  assert.ok(result !== null && result.cpuMs >= 300, JSON.stringify(result));
  const stat = `/proc/${readFileSync(join(folder, "daemon"), "utf8").trim()}/stat`;
  assert.ok(!existsSync(stat) || / Z /.test(readFileSync(stat, "utf8")));
});

test("fast-check takes the run's seed", () => {
  const { command } = allJobs(1).find(({ name }) => name === "test/core/base/base.test.ts") ?? assert.fail();
  const script = 'import("fast-check").then((fc) => console.log(fc.readConfigureGlobal().seed))';
  const options = { cwd: THIS, env: { ...process.env, TEST_SEED: "7" }, encoding: "utf8" } as const;
  assert.equal(spawnSync("node", [command[1] ?? "", "-e", script], options).stdout, "7\n");
});

test("a run whose budget ends before its core stops its jobs, and does not pass", () => {
  const output = long("--minutes", "0.1");
  assert.match(output, /^1 .*core +not finished.*cut short.*\n0 rotating jobs were played.*NOT FINISHED/s);
});

test("a test file passes only with exit code 0 and a clean report", async () => {
  const ending = (report: string, code: number) =>
    shell(`echo '${report}' >"$3"; exit ${code}`, "timed", true);
  assert.deepEqual(await ending("[]", 0), { failed: [] });
  assert.deepEqual(await ending('["x"]', 1), { failed: ["x"] });
  assert.deepEqual(await ending("[]", 1), { failed: null });
  assert.deepEqual(await shell("true", "timed", true), { failed: null });
});

test("a job's clusters keep their logs only if it fails", async () => {
  for (const code of [1, 0]) {
    await shell(`mkdir -p "$POINTSMAN_E2E_KEEP"; exit ${code}`, "timed");
    assert.equal(existsSync(`${log}.d`), code === 1);
  }
});

test("an interrupted job has no verdict, and its children end too", async () => {
  const interruption = new AbortController();
  const result = shell("sleep 1000 & echo $! >pid; wait", "timed", false, interruption.signal);
  const pid = await until("the child runs", () => readFileSync(join(folder, "pid"), "utf8").trim() || null);
  interruption.abort();
  assert.equal(await result, null);
  await until(
    "the child is gone",
    () => !existsSync(`/proc/${pid}`) || / Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8")),
  );
});

test("a case that failed before an interruption stays on the record", async () => {
  const interruption = new AbortController();
  const result = shell('echo null >"$3"; touch failed; sleep 1000', "timed", true, interruption.signal);
  await until("the case has failed", () => existsSync(join(folder, "failed")));
  interruption.abort();
  assert.deepEqual(await result, { failed: null });
});

test("a second start plays nothing again, unless it is told to repeat", () => {
  assert.match(long("--status", "explore/scenarios"), /^1 .*explore +not finished +0 of 1/s);
  assert.match(long("explore/scenarios"), /^0 .*1 of 1 jobs to play.*explore +ok +1 of 1/s);
  assert.match(long("explore/scenarios"), /^0 .*0 of 1 jobs to play.*explore +ok +1 of 1/s);
  assert.match(long("--repeat", "explore/scenarios"), /^0 .*1 of 1 jobs to play/s);
  assert.match(long("--status", "explore"), /^1 .*explore +not finished +1 of 2/s);
  assert.match(long("--status", "--all", "explore"), /^1 .*explore +not finished +0 of 2/s);
  assert.match(long("--status", "--search", "explore"), /^1 .*seed \d{7,},.*explore +not finished +0 of 1/s);
  assert.match(long("--minutes", "soon"), /^2 --minutes is "soon"/);
  assert.match(long("no such thing"), /^2 .*proofs: sim /s);
  assert.match(long("--after", "no-such-commit"), /^2 --after is "no-such-commit"/);
});
