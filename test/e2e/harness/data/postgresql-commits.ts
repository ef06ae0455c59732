/** Commits that wait for a standby: those of a pool whose primary is cut off, and those of `data.strict`. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../support/until.js";
import { PLACE } from "../tickets/deployment.js";
import type { HostName } from "../tickets/network.js";
import { clockMs } from "../tickets/watched.js";
import { siteCutOff, switchover } from "./acts.js";
import { type Case, on, SYNC } from "./cases.js";
import { boot, breakReplication, powerOff } from "./faults.js";
import type { Act } from "./play.js";
import type { Postgresql } from "./postgresql.js";
import { open, PORT } from "./postgresql-client.js";
import { assertServesAll } from "./rows.js";
import type { DataScene } from "./scene.js";

const POOL_SIZE = 30;

/** PgBouncer runs at the third place. The stream is cut just before the site, so that each connection has a commit. */
const poolCutOff: Act = async (scene, roles) => {
  const { on, servers } = scene;
  const { place } = servers[roles.primary] as Postgresql;
  const [host, address] = [on.host("c"), on.network.lab.managementAddress(PLACE.c)];
  writeFileSync(
    host.outside("/run/pgbouncer.ini"),
    `[databases]
postgres = host=${place.addresses[roles.primary]} user=app
[pgbouncer]
listen_addr = ${address}
listen_port = ${PORT}
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = ${POOL_SIZE}
tcp_user_timeout = 5000
`,
  );
  const bouncer = host.spawn(["pgbouncer", "-u", "postgres", "/run/pgbouncer.ini"], { stdio: "ignore" });
  const acknowledged: number[] = [];
  let next = 5e8;
  const write = async (): Promise<void> => {
    const { query } = await until("PgBouncer answers", () => open(address, "app"));
    for (let id = next++; !(await query(`INSERT INTO numbers VALUES (${id})`)).error; id = next++) {
      acknowledged.push(id);
      await sleep(50);
    }
  };
  const clients = Promise.allSettled(Array.from({ length: POOL_SIZE }, write));
  try {
    await until("the pool commits", () => acknowledged.length > 20 * POOL_SIZE);
    const repair = breakReplication(scene, roles.standby);
    const waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    await until(
      "the whole pool waits",
      async () => Number(await (servers[roles.primary] as Postgresql).sql(waiting)) >= POOL_SIZE,
    );
    await siteCutOff(scene, roles);
    repair();
  } finally {
    host.kill("pgbouncer");
    bouncer.kill();
  }
  await clients;
  const { diverged, following } = (await scene.rejoinTried(roles.primary)).facts ?? {};
  assert.equal(following, roles.standby, `the old primary has not rejoined: ${JSON.stringify(diverged)}`);
  assert.ok(diverged && (diverged.transactions ?? 0) > POOL_SIZE / 2, JSON.stringify(diverged));
  assert.ok(readdirSync(place.host.outside(diverged.keptIn)).length > 1);
  await until("the history reports them", async () =>
    (await scene.history(0)).some(({ message }) =>
      message.includes(`had ${diverged.transactions} transactions`),
    ),
  );
  const present = new Set((await servers[roles.standby].contents()).ids);
  assert.deepEqual(
    acknowledged.filter((id) => !present.has(id)),
    [],
  );
};

/** Waits until status explains the outage, and asserts that nothing was acknowledged since `fromMs`. */
async function assertWaits(scene: DataScene, site: HostName, fromMs: number): Promise<void> {
  await scene.see(
    `the commits at ${site} are said to wait`,
    ({ clients }) => clients?.state === "not_served" && clients.message.includes("data.strict"),
  );
  assert.ok(await scene.servers[site].isWritable());
  assert.deepEqual(
    scene.writers.acks.filter(({ sentMs }) => sentMs > fromMs),
    [],
  );
}

/** The standby has every acknowledged row, however long it was away. */
const standbyThenPrimaryLost: Act = async (scene, { primary, standby }) => {
  const repair = breakReplication(scene, standby);
  await assertWaits(scene, primary, clockMs());
  scene.servers[primary].kill();
  repair();
  await scene.writers.served(standby);
  await assertServesAll(scene, standby);
};

const turnedOffAfterFailover: Act = async (scene, { primary, standby }) => {
  const host = scene.on.host("c");
  const [strict, lenient] = ["pointsman", "next"].map((name) =>
    host.outside(`/etc/pointsman/${name}.yaml`),
  ) as [string, string];
  writeFileSync(lenient, readFileSync(strict, "utf8").replace("strict: true", "strict: false"));
  await powerOff(scene, primary);
  await assertWaits(scene, standby, clockMs());
  assert.equal((await scene.report()).group.plan?.status, "done");
  assert.match((await scene.on.command("c", ["status"])).stdout, /COMMITS WAIT/);
  // Its exit code says that the lost site's witness has not confirmed the change.
  const applied = await scene.on.command("c", ["config", "apply", lenient, "--yes"]);
  assert.match(applied.stdout + applied.stderr, /version 2 is in force/);
  await scene.writers.served(standby);
  const { exit, stdout } = await scene.on.command("c", ["config", "apply", strict, "--yes"]);
  assert.notEqual(exit, 0);
  assert.match(stdout, /stops committing/);
  await boot(scene, primary);
};

export const COMMIT_CASES: readonly Case[] = [
  ...on("pool", SYNC, { "cut-off-while-committing": poolCutOff }),
  ...on(
    "strict",
    { ...SYNC, data: { strict: true } },
    {
      switchover,
      "standby-then-primary-lost": standbyThenPrimaryLost,
      "turned-off-after-failover": turnedOffAfterFailover,
    },
  ),
];
