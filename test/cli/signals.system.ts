/** The signals of log rotation and of a closed terminal, sent to real processes. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { until } from "../support/until.js";
import { start } from "./command.js";
import { askerOf, document, startWitness } from "./run-fixture.js";

const STRAY = ["SIGUSR1", "SIGUSR2", "SIGHUP", "SIGPIPE", "SIGWINCH"] as const;

test("stray signals neither end a witness or a watch, nor open the debugger", async () => {
  const { file, data, admin } = await document("signals");
  const witness = startWitness(file, data);
  const hold = (reason: string) => askerOf(admin)("hold", "shop", "--reason", reason);
  await until("it leads", async () => (await hold("first")).exit === 0);
  const watch = start(["watch", "-a", `127.0.0.1:${admin}`]);
  const isWatched = async (reason: string) => (await hold(reason)) && watch.stdout().includes(reason);
  await until("the watch runs", () => isWatched("before-signals"));
  for (const signal of STRAY) for (const { child } of [witness, watch]) child.kill(signal);
  await until("both go on", () => watch.child.signalCode !== null || isWatched("after-signals"));
  watch.child.kill("SIGTERM");
  assert.equal((await watch.done).exit, 0);
  witness.child.kill("SIGTERM");
  assert.equal(await witness.exit, 0);
  assert.doesNotMatch(witness.output() + watch.stderr(), /debugger|inspector/i);
  for (const signal of STRAY.slice(0, 3)) assert.match(witness.output(), new RegExp(`${signal} is ignored`));
});

test("a debugger that SIGUSR1 opened before our first line is closed", async () => {
  const { file, data } = await document("early");
  await writeFile(
    `${file}.cjs`,
    `const { url } = require("node:inspector");
    process.kill(process.pid, "SIGUSR1");
    while (url() === undefined);
    process.on("exit", () => console.log("debugger:", url()));`,
  );
  const witness = start(["run", "--config", file, "--witness", "w1", "--data", data], {
    NODE_OPTIONS: `--inspect-port=0 --require ${file}.cjs`,
  });
  await until("it listens", () => witness.stdout().includes("witness started"));
  witness.child.kill("SIGTERM");
  assert.match((await witness.done).stdout, /debugger: undefined/);
});

test("the process that checks a configuration ignores them too, since `systemctl kill` reaches it", async () => {
  const program = fileURLToPath(new URL("../../src/config/child.js", import.meta.url));
  const child = spawn(process.execPath, ["--inspect-port=0", program, "agent", "agent.yaml", "1"]);
  const ended = Promise.all([once(child, "exit"), text(child.stderr), text(child.stdout)]);
  // More than the pipe holds, so the child is reading when this is written.
  await new Promise((resolve) => child.stdin.write("#".repeat(900_000), resolve));
  for (const signal of STRAY) child.kill(signal);
  child.stdin.end();
  const [exit, stderr] = await ended;
  assert.deepEqual([exit, stderr], [[0, null], ""]);
});
