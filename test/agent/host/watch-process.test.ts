/** Watching real processes. systemctl and docker are scripts here, which print what the real ones document. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { findProcess } from "../../../src/agent/host/find-process.js";
import { type Look, watchProcess } from "../../../src/agent/host/watch-process.js";
import type { ProcessWatch } from "../../../src/config/host-config.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { until } from "../../support/until.js";

const RULE = { confirmMs: 0, isOnlyAtPrimary: false };

const STEP_MS = 50;

/** Advances the fake clock in steps, so that the watch can set its next timer in between. */
async function advance(t: TestContext, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += STEP_MS) {
    t.mock.timers.tick(STEP_MS);
    await nextTurn();
  }
}

/** The watch may read the file at any moment, and must not find it half written. */
function replaceFile(path: string, text: string): void {
  writeFileSync(`${path}.new`, text, { mode: 0o755 });
  renameSync(`${path}.new`, path);
}

function scene(t: TestContext) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const directory = temporaryDirectory("watch");
  const ending = new AbortController();
  const path = process.env["PATH"];
  process.env["PATH"] = directory;
  t.after(() => {
    ending.abort();
    process.env["PATH"] = path;
    removeDirectory(directory);
  });
  /** Longer than the kernel keeps, and with what /proc itself uses to set names off. */
  const name = `${process.pid}) (x long-name`;
  const program = join(directory, name);
  copyFileSync("/bin/sh", program);
  return {
    directory,
    name,
    async start(): Promise<ChildProcess> {
      const child = spawn(program, ["-c", "read line"]);
      t.after(() => child.kill("SIGKILL"));
      await once(child, "spawn");
      return child;
    },
    tool(tool: string, prints: string, exit = 0): void {
      replaceFile(join(directory, `${tool}.out`), prints);
      const script = `#!/bin/sh\n/bin/cat "$0.out"\nexit ${exit}\n`;
      replaceFile(join(directory, tool), script);
    },
    watch(kind: ProcessWatch["kind"], watched: string) {
      const told: string[] = [];
      const onFound: Parameters<typeof watchProcess>[1] = (found) =>
        void told.push(!("why" in found) ? "runs" : found.why);
      let look: Look = () => false;
      void watchProcess({ kind, name: watched, ...RULE }, onFound, ending.signal, (next) => {
        look = next;
      });
      const hears = (count: number) =>
        until(`${count} changes`, async () => {
          await advance(t, STEP_MS);
          return told.length >= count;
        });
      return { told, hears, look: () => look() };
    },
  };
}

test("by its pid file: it is missing, starts, is stopped, hands over to a successor, and dies", async (t) => {
  const { directory, start, watch } = scene(t);
  const file = join(directory, "service.pid");
  const { told, hears } = watch("pidFile", file);
  await hears(1);
  const [first, second] = [await start(), await start()];
  replaceFile(file, `${first.pid}\r\n/var/lib/postgresql\n`);
  await hears(2);
  first.kill("SIGSTOP");
  await advance(t, 150);
  replaceFile(file, `${second.pid}\n`);
  first.kill("SIGKILL");
  await once(first, "exit");
  await advance(t, 150);
  second.kill("SIGKILL");
  await hears(3);
  assert.deepEqual(told, [`there is no ${file}`, "runs", `process ${second.pid} of ${file} has ended`]);
});

test("a look sees the end of a process before the next poll does", async (t) => {
  const { name, start, watch } = scene(t);
  const child = await start();
  const { told, hears, look } = watch("process", name);
  assert.equal(look(), false);
  await hears(1);
  assert.equal(look(), true);
  child.kill("SIGKILL");
  await once(child, "exit");
  assert.deepEqual([look(), told], [false, ["runs"]]);
});

test("by its name: it runs while any process has that name", async (t) => {
  const { name, start, watch } = scene(t);
  const [first, second] = [await start(), await start()];
  const { told, hears } = watch("process", name);
  await hears(1);
  first.kill("SIGKILL");
  await once(first, "exit");
  await advance(t, 300);
  assert.equal((await findProcess({ kind: "process", name, ...RULE })).kind, "running");
  assert.deepEqual(told, ["runs"]);
  second.kill("SIGKILL");
  await hears(2);
  await start();
  await hears(3);
  assert.deepEqual(told, ["runs", `no process is named ${name}`, "runs"]);
});

test("the end of a unit's main process is reported before systemd knows of it", async (t) => {
  const { start, tool, watch } = scene(t);
  const main = await start();
  tool("systemctl", `MainPID=${main.pid}\nActiveState=active\n`);
  const { told, hears } = watch("unit", "db.service");
  await hears(1);
  main.kill("SIGKILL");
  await hears(2);
  await advance(t, 300);
  tool("systemctl", "MainPID=0\nActiveState=failed\n");
  await hears(3);
  assert.deepEqual(told, [
    "runs",
    "the main process of unit db.service has ended",
    "unit db.service is failed",
  ]);
});

test("a manager that cannot be asked says nothing of the process", async (t) => {
  const { tool } = scene(t);
  const container = async (): Promise<string> => {
    const found = await findProcess({ kind: "container", name: "web", ...RULE });
    return `${found.kind}: ${found.kind === "running" ? found.pid : "why" in found && found.why}`;
  };
  assert.equal(await container(), "unknown: docker or podman could not be started (ENOENT)");
  tool("podman", "running 42\n");
  assert.equal(await container(), "running: 42");
  tool("docker", "exited 0\n");
  assert.equal(await container(), "absent: container web is exited");
  tool("docker", "Error response from daemon: No such container: web\n", 1);
  assert.equal(await container(), "absent: there is no container web");
  tool("docker", "Cannot connect to the Docker daemon", 1);
  assert.equal(await container(), "unknown: docker or podman said: Cannot connect to the Docker daemon");
  tool("systemctl", "MainPID=0\nLoadState=not-found\nActiveState=inactive\n");
  assert.deepEqual(await findProcess({ kind: "unit", name: "bd", ...RULE }), {
    kind: "unknown",
    why: "there is no unit bd",
  });
  tool("systemctl", "Failed to connect to bus: Host is down", 1);
  assert.equal((await findProcess({ kind: "unit", name: "db", ...RULE })).kind, "unknown");
});

test("a container that is paused is absent, although its process lives", async (t) => {
  const { start, tool, watch } = scene(t);
  const main = await start();
  tool("docker", `running ${main.pid}\n`);
  const { told, hears } = watch("container", "web");
  await hears(1);
  tool("docker", `paused ${main.pid}\n`);
  await advance(t, 5000);
  await hears(2);
  assert.deepEqual(told, ["runs", "container web is paused"]);
});
