/**
 * Commands: whatever a program does, the call comes back in time and leaves nothing running.
 */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { baseEnvironment, type CommandOptions, runCommand } from "../../../src/io/exec/run-command.js";
import { OUTPUT_BURST } from "../../../src/io/limits/host.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { until } from "../../support/until.js";

const HOUR_MS = 3_600_000;

function run(script: string, options: Partial<CommandOptions> = {}) {
  return runCommand({
    command: ["/bin/sh", "-c", script],
    env: baseEnvironment(),
    timeoutMs: HOUR_MS,
    ...options,
  });
}

/** A process that is gone or waits to be reaped. */
function isDead(pid: number): boolean {
  try {
    return /^State:\s+[ZX]/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
  } catch {
    return true;
  }
}

function pidIn(file: string): Promise<number> {
  return until(`${file} holds a pid`, () => Number(readFileSync(file, "utf8")) || null);
}

describe("run-command", () => {
  let dir = "";
  before(() => {
    dir = temporaryDirectory("exec");
  });
  after(() => removeDirectory(dir));

  test("exit code, output of both streams and JSON input come through", async () => {
    const result = await run('read line; echo "got $line"; echo oops >&2; exit 7', {
      stdinJson: { group: "shop" },
    });
    assert.equal(result.exitCode, 7);
    assert.equal(result.timedOut, false);
    assert.equal(result.spawnError, null);
    assert.match(result.output, /got \{"group":"shop"\}/);
    assert.match(result.output, /oops/);
  });

  test("only the environment that was handed in is seen", async () => {
    process.env["POINTSMAN_TEST_SECRET"] = "hunter2";
    try {
      const result = await run("env", { env: baseEnvironment({ POINTSMAN_STEP: "fence" }) });
      assert.match(result.output, /POINTSMAN_STEP=fence/);
      assert.doesNotMatch(result.output, /hunter2/);
    } finally {
      delete process.env["POINTSMAN_TEST_SECRET"];
    }
  });

  test("arguments reach the program without a shell between", async () => {
    const result = await runCommand({
      command: ["printf", "%s|", "$(id)", "a b", ";"],
      env: baseEnvironment(),
      timeoutMs: HOUR_MS,
    });
    assert.equal(result.output, "$(id)|a b|;|");
  });

  test("a program that does not exist is a spawn error, not an exit", async () => {
    const result = await runCommand({ command: ["/nonexistent/hook"], env: {}, timeoutMs: HOUR_MS });
    assert.equal(result.spawnError?.code, "ENOENT");
    assert.equal(result.exitCode, null);
    const odd = await runCommand({ command: ["a\0b"], env: {}, timeoutMs: HOUR_MS });
    assert.notEqual(odd.spawnError, null);
    const empty = await runCommand({ command: [], env: {}, timeoutMs: HOUR_MS });
    assert.equal(empty.spawnError?.code, "EINVAL");
  });

  test("a hook that ignores SIGTERM and forks grandchildren is killed with all of them in time", async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const pidFile = join(dir, "grandchild");
    const pending = run(
      `trap '' TERM; (trap '' TERM; sh -c 'echo $$ > ${pidFile}; while :; do sleep 1; done') & while :; do sleep 1; done`,
      { timeoutMs: 600, graceMs: 200 },
    );
    const grandchild = await pidIn(pidFile);
    t.mock.timers.tick(600);
    const result = await pending;
    assert.equal(result.timedOut, true);
    assert.equal(result.signal, "SIGKILL");
    await until("the grandchild is dead", () => isDead(grandchild));
  });

  test("a hook that heeds SIGTERM may clean up before the time ends", async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const pidFile = join(dir, "polite");
    const script = `trap 'echo cleaned; exit 3' TERM; echo $$ > ${pidFile}; while :; do sleep 0.05; done`;
    const pending = run(script, { timeoutMs: 5000, graceMs: 4500 });
    await pidIn(pidFile);
    t.mock.timers.tick(500);
    const result = await pending;
    assert.match(result.output, /cleaned/);
    assert.equal(result.exitCode, 3);
    assert.equal(result.timedOut, true);
  });

  test("a grandchild that holds the output open does not hold up the result", async () => {
    const pidFile = join(dir, "daemon");
    const result = await run(`sleep 1000 & echo $! > ${pidFile}; echo started`);
    assert.equal(result.exitCode, 0);
    assert.match(result.output, /started/);
    const pid = Number(readFileSync(pidFile, "utf8"));
    assert.equal(isDead(pid), false, "a hook's daemon was killed");
    process.kill(pid, "SIGKILL");
  });

  test("what a probe leaves running is killed when asked", async () => {
    const pidFile = join(dir, "leftover");
    await run(`sleep 1000 & echo $! > ${pidFile}`, { leftovers: "kill" });
    const leftover = await pidIn(pidFile);
    await until("the leftover is dead", () => isDead(leftover));
  });

  test("an abort ends it, and an abort from before means that it never starts", async () => {
    const controller = new AbortController();
    const pending = run("sleep 1000", { signal: controller.signal });
    setTimeout(() => controller.abort(), 100);
    const result = await pending;
    assert.equal(result.aborted, true);
    assert.equal(result.timedOut, false);
    const mark = join(dir, "never");
    const never = await run(`touch ${mark}`, { signal: AbortSignal.abort() });
    assert.equal(never.aborted, true);
    assert.equal(existsSync(mark), false);
  });

  test("endless output keeps its end only, whole characters, and no memory", async () => {
    const result = await run("head -c 30000000 /dev/zero | tr '\\0' 'x'; printf 'ééé'; echo end", {
      outputLimit: 10,
    });
    assert.equal(result.outputCut, true);
    assert.ok(Buffer.byteLength(result.output) <= 10);
    assert.match(result.output, /^x*é+end\n$/);
  });

  test("a command that never stops talking is read in bursts, and leaves this process its time", async () => {
    const pidFile = join(dir, "talker");
    const controller = new AbortController();
    const script = `head -c ${30 * OUTPUT_BURST.bytes} /dev/zero; echo $$ > ${pidFile}; exec yes`;
    const pending = run(script, { signal: controller.signal, outputLimit: 4096 });
    await pidIn(pidFile);
    controller.abort();
    const result = await pending;
    assert.equal(result.aborted, true);
    assert.equal(result.output.length, 4096);
    const bursts = Math.ceil(result.durationMs / OUTPUT_BURST.pauseMs) + 1;
    // A burst ends with the piece that fills it.
    assert.ok(result.outputBytes <= bursts * (OUTPUT_BURST.bytes + 65_536), `${result.outputBytes}`);
  });

  test("single letters are kept as well as long pieces", async () => {
    const script = "i=0; while [ $i -lt 500 ]; do printf $((i % 10)); i=$((i + 1)); done";
    const { output, outputBytes } = await run(script, { outputLimit: 95 });
    assert.equal(output, "0123456789".repeat(10).slice(-95));
    assert.equal(outputBytes, 500);
  });

  test("a command that does not read a large input does not break the witness", async () => {
    const result = await run("exit 0", { stdinJson: "x".repeat(1_000_000) });
    assert.equal(result.exitCode, 0);
  });
});

test("a stalled event loop does not lose the output of a command that has exited", async () => {
  const stall = (ms: number): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  // The other child's signal gets the command reaped before its pipe has been polled.
  spawn("echo").stdout.on("data", () => {
    stall(500);
    setImmediate(stall, 100);
  });
  const result = runCommand({
    command: ["sh", "-c", "sleep 0.4; echo x"],
    env: baseEnvironment(),
    timeoutMs: 60_000,
  });
  stall(200);
  assert.equal((await result).stdout, "x\n");
});
