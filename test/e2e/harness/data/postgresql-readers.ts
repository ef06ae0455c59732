/** Reports on the standby that hold up its replay. The cases `none-*` have no reader, for comparing the times. */
import assert from "node:assert/strict";
import { databaseKilledForGood, switchover } from "./acts.js";
import { type Case, on } from "./cases.js";
import { boot, powerOff } from "./faults.js";
import type { Act } from "./play.js";
import type { Postgresql } from "./postgresql.js";
import { open } from "./postgresql-client.js";
import { dataAt, type Setup } from "./scene.js";

/** What the reader does, and the statements on the primary that then conflict with it. */
const CONFLICTS = {
  lock: ["BEGIN; SELECT count(*) FROM orders", "TRUNCATE orders"],
  snapshot: [
    "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM orders",
    "DELETE FROM orders",
    "VACUUM (TRUNCATE off) orders",
  ],
  pin: ["BEGIN; DECLARE report CURSOR FOR TABLE orders; FETCH report", "VACUUM (FREEZE) orders"],
} as const;

function withReader(conflict: keyof typeof CONFLICTS, act: Act): Act {
  return async (scene, roles) => {
    const primary = scene.servers[roles.primary] as Postgresql;
    const standby = scene.servers[roles.standby] as Postgresql;
    await standby.sql("ALTER SYSTEM SET max_standby_streaming_delay = '10min'");
    await standby.sql("SELECT pg_reload_conf()");
    await primary.sql("DROP TABLE IF EXISTS orders; CREATE TABLE orders AS SELECT generate_series(1, 10)");
    // Removing a row that nobody ever saw conflicts with no snapshot, but needs the page to itself.
    await primary.sql("BEGIN; INSERT INTO orders VALUES (0); ROLLBACK");
    await scene.settle();
    const [read, ...writes] = CONFLICTS[conflict];
    const reader = await open(standby.place.managementAddress, "postgres");
    const bystander = await open(standby.place.managementAddress, "postgres");
    const { value: pid } = await reader.query("SELECT pg_backend_pid()");
    assert.equal((await reader.query(read)).error, undefined);
    for (const statement of writes) await primary.sql(statement);
    await scene.see("status names the reader", (report) =>
      dataAt(report, roles.standby)?.facts?.blockingReader?.includes(`process ${pid}`),
    );
    assert.equal((await reader.query("SELECT 1")).value, "1", "the reader was ended without need");
    await act(scene, roles);
    await assert.rejects(reader.query("SELECT 1"));
    assert.equal((await bystander.query("SELECT 1")).value, "1");
    bystander.close();
  };
}

const lostAfterBacklog: Act = async (scene, { primary, standby }) => {
  await scene.servers[primary].fill(40 << 20);
  await scene.see("the standby has the backlog, and is unfit because of the reader", (report) => {
    const { unfit, behindBytes } = dataAt(report, standby) ?? {};
    return /data\.apply.*the query of postgres/.test(unfit ?? "") && (behindBytes ?? Infinity) < 100_000;
  });
  await powerOff(scene, primary);
  await scene.writers.served(standby);
  await boot(scene, primary);
};

export function readerCases(setup: Setup): Case[] {
  return on(
    "reader",
    { ...setup, data: { apply: "1s" } },
    {
      "none-switchover": switchover,
      "none-failover": databaseKilledForGood,
      "snapshot-switchover": withReader("snapshot", switchover),
      "lock-failover": withReader("lock", databaseKilledForGood),
      "pin-failover": withReader("pin", databaseKilledForGood),
      "backlog-failover": withReader("snapshot", lostAfterBacklog),
    },
  );
}
