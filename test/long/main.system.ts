/** The long run with real processes: verdicts, priorities, interruption, and a second start. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { THIS } from "../upgrade/packages.js";
import type { Load } from "./job.js";
import { play } from "./play.js";

const folder = temporaryDirectory("long");
after(() => removeDirectory(folder));
const log = join(folder, "log");

function shell(line: string, load: Load, isTestFile = false, signal = new AbortController().signal) {
  const job = { name: "job", stage: "stage", load, command: ["sh", "-c", line], isTestFile };
  return play({ job, cases: [] }, log, { root: folder, variables: { TEST_SEED: "7" }, signal });
}

test("a proof runs at the lowest priority, with the run's seed", async () => {
  assert.deepEqual(await shell('echo "$(nice) $TEST_SEED"', "proof"), { failed: [] });
  assert.equal(readFileSync(log, "utf8"), "19 7\n");
});

test("a test file passes only with exit code 0 and a clean report", async () => {
  const ending = (report: string, code: number) =>
    shell(`echo '${report}' >"$3"; exit ${code}`, "cluster", true);
  assert.deepEqual(await ending("[]", 0), { failed: [] });
  assert.deepEqual(await ending('["x"]', 1), { failed: ["x"] });
  assert.deepEqual(await ending("[]", 1), { failed: null });
  assert.deepEqual(await shell("true", "cluster", true), { failed: null });
});

test("a job's clusters keep their logs only if it fails", async () => {
  for (const code of [1, 0]) {
    await shell(`mkdir -p "$POINTSMAN_E2E_KEEP"; exit ${code}`, "cluster");
    assert.equal(existsSync(`${log}.d`), code === 1);
  }
});

test("an interrupted job has no verdict, and its children end too", async () => {
  const interruption = new AbortController();
  const result = shell("sleep 1000 & echo $! >pid; wait", "cluster", false, interruption.signal);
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
  const result = shell('echo null >"$3"; touch failed; sleep 1000', "cluster", true, interruption.signal);
  await until("the case has failed", () => existsSync(join(folder, "failed")));
  interruption.abort();
  assert.deepEqual(await result, { failed: null });
});

test("a second start plays nothing again, unless it is told to repeat", () => {
  const long = (...words: string[]) => {
    const env = { ...process.env, LONG_DIR: folder };
    const { status, stdout, stderr } = spawnSync("node", ["dist/test/long/main.js", ...words], {
      cwd: THIS,
      env,
      encoding: "utf8",
    });
    return `${status} ${stdout}${stderr}`;
  };
  assert.match(long("--status", "explore/scenarios"), /^1 .*explore +not finished +0 of 1/s);
  assert.match(long("explore/scenarios"), /^0 .*1 of 1 jobs to play.*explore +ok +1 of 1/s);
  assert.match(long("explore/scenarios"), /^0 .*0 of 1 jobs to play.*explore +ok +1 of 1/s);
  assert.match(long("--repeat", "explore/scenarios"), /^0 .*1 of 1 jobs to play/s);
  assert.match(long("--status", "explore"), /^1 .*explore +not finished +1 of 2/s);
  assert.match(long("--status", "--all", "explore"), /^1 .*explore +not finished +0 of 2/s);
  assert.match(long("no such thing"), /^2 .*proofs: sim /s);
  assert.match(long("--after", "no-such-commit"), /^2 --after is "no-such-commit"/);
});
