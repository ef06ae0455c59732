/** The start of a server through its unit, with stand-ins for systemd's programs. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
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
