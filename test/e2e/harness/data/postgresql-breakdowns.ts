/** A PostgreSQL primary that crashes or freezes, and what only looks like that. The settings are the guided setup's. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { PROBES } from "../../../../src/cli/setup/guided-file.js";
import type { HostName } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { clockMs } from "../tickets/watched.js";
import { type Case, on, SYNC } from "./cases.js";
import type { Act } from "./play.js";
import type { Postgresql } from "./postgresql.js";
import { type Connection, open } from "./postgresql-client.js";
import type { DataScene } from "./scene.js";

/** The promise of the manual. The agent's wait, 20 s, is most of it. */
const REPLACED_MS = 30_000;
const OVERLOAD_MS = 120_000;

async function decisions(scene: DataScene): Promise<string[]> {
  const records = await scene.history(scene.judgedIndex);
  return records.flatMap(({ kind, message }) => (kind === "decision" ? message : []));
}

async function assertMovedBecause(scene: DataScene, why: RegExp): Promise<void> {
  await scene.see("the failover ends", ({ group }) => group.plan?.status === "done");
  assert.match((await decisions(scene)).join("\n"), why);
  for (const words of [["status"], ["history", GROUP]]) {
    const { stdout } = await scene.on.command("c", words);
    assert.match(stdout.replace(/\s+/g, " "), why, stdout);
  }
}

function signalAll({ on }: DataScene, site: HostName, signal: NodeJS.Signals): void {
  assert.ok(on.host(site).kill("postgres", signal) > 0, "the database was not running");
}

const killed: Act = async (scene, { primary, standby }) => {
  scene.servers[primary].kill();
  await scene.writers.served(standby);
  await assertMovedBecause(scene, /the database has crashed/);
};

/** A busy backend does not notice the end of its postmaster. */
const postmasterKilled: Act = async (scene, { primary, standby }) => {
  const server = scene.servers[primary] as Postgresql;
  const busy = await open(server.place.managementAddress, "postgres");
  const ended = assert.rejects(busy.query("DO $$ BEGIN LOOP END LOOP; END $$"));
  await sleep(200);
  process.kill(Number.parseInt(readFileSync(server.file("postmaster.pid"), "utf8"), 10), "SIGKILL");
  await scene.writers.served(standby);
  await ended;
  await assertMovedBecause(scene, /the database has crashed/);
};

/** On a busy machine these may outlast `confirm`, so a failover is no fault. Calling them a crash is. */
const restarts: Act = async (scene, { primary }) => {
  const causes = [
    (server: Postgresql) => server.run("pg_ctl", "restart", "-l", `${server.home}/server.log`),
    (server: Postgresql) =>
      server.run("pg_ctl", "restart", "-m", "immediate", "-l", `${server.home}/server.log`),
    async (server: Postgresql) => {
      const pid = await server.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'");
      process.kill(Number(pid), "SIGKILL");
    },
  ];
  let site = primary;
  for (const cause of causes) {
    await cause(scene.servers[site] as Postgresql);
    await scene.writers.servedAnywhere();
    site = await scene.settle();
  }
  const moves = await decisions(scene);
  assert.doesNotMatch(moves.join("\n"), /has crashed/);
  scene.figures = { failovers: moves.length };
};

const frozen: Act = async (scene, { primary, standby }) => {
  const fromMs = clockMs();
  signalAll(scene, primary, "SIGSTOP");
  await scene.writers.served(standby);
  const tookMs = clockMs() - fromMs;
  assert.ok(tookMs < REPLACED_MS, `it was replaced after ${tookMs} ms`);
  await assertMovedBecause(scene, /its database is frozen/);
};

/** It runs again when the failover has just been decided, with commits that were under way. */
const thawsInFailover: Act = async (scene, { primary, standby }) => {
  signalAll(scene, primary, "SIGSTOP");
  await scene.see("the failover is decided", ({ group }) => group.plan?.to === standby);
  scene.on.host(primary).kill("postgres", "SIGCONT");
  await scene.writers.served(standby);
};

const frozenBriefly: Act = async (scene, { primary }) => {
  for (let round = 0; round < 2; round++) {
    signalAll(scene, primary, "SIGSTOP");
    await sleep(14_000);
    signalAll(scene, primary, "SIGCONT");
    await scene.writers.served(primary);
    await sleep(1000);
  }
  assert.deepEqual(await decisions(scene), []);
};

/** No slot is free, a backend spins, and a lock blocks every client, every login and the agent's own queries. */
const overloaded: Act = async (scene, { primary }) => {
  const server = scene.servers[primary] as Postgresql;
  const { managementAddress } = server.place;
  const [locker, spinner] = [
    await open(managementAddress, "postgres"),
    await open(managementAddress, "postgres"),
  ];
  const pool: Connection[] = [];
  await assert.rejects(async () => {
    for (;;) pool.push(await open(managementAddress, "app"));
  }, /connection slots are reserved/);
  const spin = `DO $$ BEGIN WHILE clock_timestamp() < now() + '${OVERLOAD_MS} ms' LOOP
    PERFORM count(*) FROM generate_series(1, 100000); PERFORM pg_sleep(0.05); END LOOP; END $$`;
  const spun = spinner.query(spin);
  assert.equal((await locker.query("BEGIN; LOCK numbers")).error, undefined);
  const waiting = pool.map(({ query }) => query("INSERT INTO numbers SELECT 0 WHERE false"));
  await sleep(OVERLOAD_MS / 2);
  assert.equal((await locker.query("LOCK pg_authid, pg_database")).error, undefined);
  await scene.see("the agent cannot read the server", ({ data }) =>
    data?.sites.some(({ site, facts }) => site === primary && facts?.role === "unknown"),
  );
  await sleep(OVERLOAD_MS / 2);
  locker.close();
  await Promise.all([spun, ...waiting]);
  for (const { close } of [spinner, ...pool]) close();
  await scene.writers.served(primary);
  assert.deepEqual(await decisions(scene), []);
};

export const BREAKDOWN_CASES: readonly Case[] = on(
  "breakdown",
  { ...SYNC, check: PROBES },
  {
    killed,
    "postmaster-killed": postmasterKilled,
    restarts,
    frozen,
    "thaws-in-failover": thawsInFailover,
    "frozen-briefly": frozenBriefly,
    overloaded,
  },
);
