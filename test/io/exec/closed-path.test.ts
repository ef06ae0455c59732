/**
 * PATH has a folder that the user may not enter, so the system reports every missing program as forbidden.
 *
 * No folder is closed to root, so root gives up its rights here. That is why these tests have a process of their own.
 */
import assert from "node:assert/strict";
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { deniedToolFault } from "../../../src/agent/host/checks.js";
import { findProcess } from "../../../src/agent/host/find-process.js";
import { installShutGate } from "../../../src/agent/host/nftables/boot-fence.js";
import { baseEnvironment, runCommand } from "../../../src/io/exec/run-command.js";
import { startFault } from "../../../src/io/exec/start-fault.js";
import { Service } from "../../../src/kinds/databases/service.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";

const NOBODY = 65534;

if (process.getuid?.() === 0) {
  process.setuid?.(NOBODY);
  // It may be root's own.
  delete process.env["TMPDIR"];
}

interface Folders {
  readonly closed: string;
  readonly open: string;
}

/** Sets PATH to a closed folder, and then an open one that holds these shell scripts. */
function pathWith(t: TestContext, scripts: Readonly<Record<string, string>> = {}): Folders {
  const open = temporaryDirectory("path");
  const closed = join(open, "closed");
  mkdirSync(closed, { mode: 0 });
  t.after(() => {
    chmodSync(closed, 0o700);
    removeDirectory(open);
  });
  for (const [name, text] of Object.entries(scripts))
    writeFileSync(join(open, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  process.env["PATH"] = `${closed}:${open}`;
  return { closed, open };
}

async function spawnCode(program: string): Promise<string | undefined> {
  const { spawnError } = await runCommand({ command: [program], env: baseEnvironment(), timeoutMs: 90_000 });
  return spawnError?.code;
}

async function advice(program: string): Promise<string> {
  const fault = await startFault(program);
  return fault === null ? "" : `${fault.message}: ${fault.remedy}`;
}

test("a missing program is not taken for a forbidden one", async (t) => {
  const { open } = pathWith(t, { file: "" });
  symlinkSync(join(open, "nothing"), join(open, "dangling"));
  for (const program of ["absent", "dangling"]) {
    assert.equal(await spawnCode(program), "ENOENT");
    assert.match(await advice(program), /was not found in PATH: install it/);
  }
  process.env["PATH"] = join(open, "file");
  assert.equal(await spawnCode("absent"), "ENOENT");
});

test("a program that may not be run is named, and not the closed folder before it", async (t) => {
  const { open } = pathWith(t, { hook: "" });
  assert.deepEqual([await spawnCode("hook"), await advice("hook")], [undefined, ""]);
  chmodSync(join(open, "hook"), 0o644);
  assert.equal(await spawnCode("hook"), "EACCES");
  assert.ok((await advice("hook")).endsWith(`chmod 755 ${open}/hook`));
});

test("a path or link into a closed folder gets advice about the folder", async (t) => {
  const { closed, open } = pathWith(t);
  symlinkSync(join(closed, "hook"), join(open, "link"));
  for (const program of [join(closed, "hook"), "link"]) {
    assert.equal(await spawnCode(program), "EACCES");
    assert.match(await advice(program), /a folder that this user may not enter/);
  }
});

test("Podman is asked where Docker is missing", async (t) => {
  pathWith(t, { podman: "echo running 7" });
  const watch = { kind: "container", name: "web", confirmMs: 0, isOnlyAtPrimary: false } as const;
  assert.deepEqual(await findProcess(watch), { kind: "running", pid: 7 });
});

test("a missing nft is not blamed on a missing capability", async (t) => {
  pathWith(t);
  await assert.rejects(installShutGate({ cluster: "shop", agent: "a", groups: [] }), /nft is missing/);
});

test("a wrapper whose program is missing is not blamed on a missing capability", async (t) => {
  pathWith(t, { arping: "exec absent" });
  assert.match((await deniedToolFault("arping"))?.message ?? "", /lacks a library or a program/);
});

test("a database's program is found behind the closed folder", async (t) => {
  const { open } = pathWith(t, { server: "" });
  const product = { name: "Redis", owner: "redis", processes: "server" };
  const service = new Service(product, { data: open, unit: null, bin: null });
  assert.equal(await service.program("server"), join(open, "server"));
  await assert.rejects(service.program("absent"), /absent was not found: install Redis/);
});
