/** The start of a server through its unit, with stand-ins for systemd's programs. */
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Service } from "../../../src/kinds/databases/service.js";
import { scratchDirectory } from "../../support/directories.js";

test("a unit that does not start is reported with the server's first errors, if it has logged any", async (t) => {
  const bin = scratchDirectory(t, "unit");
  const path = process.env["PATH"];
  process.env["PATH"] = bin;
  t.after(() => {
    process.env["PATH"] = path;
  });
  const install = (name: string, script: string): void =>
    writeFileSync(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const product = { name: "MariaDB", owner: "mysql", processes: "mariadbd" };
  const service = new Service(product, { data: bin, unit: "mariadb", bin: null });
  const launch = (): Promise<void> => service.launch(async () => [], new AbortController().signal);

  install("systemctl", "echo Job for mariadb.service failed; exit 1");
  await assert.rejects(launch(), { message: "starting MariaDB failed: Job for mariadb.service failed" });
  install("journalctl", "printf '%s\\n' '[Note] Starting' '[ERROR] unknown variable x' '[ERROR] Aborting'");
  await assert.rejects(launch(), {
    message: "MariaDB did not start: [ERROR] unknown variable x [ERROR] Aborting",
  });
});

test("a server between the stop and the start of somebody's restart is not taken for dead", async (t) => {
  const bin = scratchDirectory(t, "unit");
  const path = process.env["PATH"];
  process.env["PATH"] = `${bin}:${path}`;
  t.after(() => {
    process.env["PATH"] = path;
  });
  // The server is a file, which appears at the second look at the job.
  const script = `cd ${bin}; [ -e job ] || exec echo Job=; [ ! -e asked ] || : > server; : > asked; echo Job=7`;
  writeFileSync(join(bin, "systemctl"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  class Restarted extends Service {
    override async isRunning(): Promise<boolean> {
      return existsSync(join(bin, "server"));
    }
  }
  const product = { name: "Redis", owner: "redis", processes: "redis-server" };
  const service = new Restarted(product, { data: bin, unit: "redis", bin: null });
  const { signal } = new AbortController();
  assert.equal(await service.isRunningAfterJob(signal), false);
  writeFileSync(join(bin, "job"), "");
  assert.equal(await service.isRunningAfterJob(signal), true);
});
