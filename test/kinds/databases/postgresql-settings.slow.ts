/** An operator's everyday changes to a managed server: its limits, a typo in its files, a missing package. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { paired, wrap } from "./postgresql-plays.fixture.js";

paired("a planned move without pg_waldump names the package, and stops nothing", async ({ a, b }) => {
  await wrap(a, "pg_waldump", "exit 1");
  rmSync(`${a.data}-bin/pg_waldump`);
  const { message } = await a.attempt({ kind: "drain", to: b.id });
  assert.match(message, /^pg_waldump was not found.*postgresql-contrib/);
  await a.insert(1);
});
