/** Whether systemd would start a crashed PostgreSQL again. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { serviceIn, staysDown } from "../../../src/kinds/databases/postgresql/crash.js";

test("a process's service is found in either version of control groups", () => {
  const debian = "/system.slice/system-postgresql.slice/postgresql@15-main.service";
  assert.equal(serviceIn(`0::${debian}\n`), "postgresql@15-main.service");
  assert.equal(serviceIn(`4:memory:/\n1:name=systemd:${debian}\n0::/\n`), "postgresql@15-main.service");
  assert.equal(
    serviceIn("0::/user.slice/user-5.slice/user@5.service/app.slice/pg.service"),
    "user@5.service",
  );
  assert.equal(serviceIn("0::/user.slice/user-0.slice/session-3.scope\n"), null);
});

test("only a unit that nothing restarts stays down", () => {
  const shown = "Restart=no\nId=pg.service\nUpheldBy=\nJob=";
  assert.equal(staysDown(shown), true);
  for (const other of [
    shown.replace("=no", "=on-failure"),
    shown.replace("Job=", "Job=12"),
    shown.replace("UpheldBy=", "UpheldBy=app.target"),
    shown.replace("pg.", "user@5."),
    "",
  ])
    assert.equal(staysDown(other), false, other);
});
