/** What an administrator's ordinary tools leave in and around PostgreSQL, and what must not come of it. */
import assert from "node:assert/strict";
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { DISCARD_MAX } from "../../../../src/core/model/database/data.js";
import { until } from "../../../support/until.js";
import { type Deployment, PLACE } from "../tickets/deployment.js";
import { HOSTS } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { LEASE_MS, switchover } from "./acts.js";
import { ASYNC, type Case, on as casesOn, SYNC } from "./cases.js";
import { boot, breakReplication, cutOff, powerOff, startPointsman } from "./faults.js";
import type { Act } from "./play.js";
import type { Postgresql } from "./postgresql.js";
import { assertServesAll, assertSetAside, missingAt, written } from "./rows.js";
import { dataAt, type Servers } from "./scene.js";
import { snapshot } from "./snapshot.js";
import { rebuildFails, rejoinAtOnce } from "./standby-acts.js";

const ARCHIVE = "/var/lib/archive";

/** A read replica made with plain pg_basebackup inherits the standby's name and slot. */
const cloneConfirms: Act = async (scene, { primary, standby }) => {
  const { on, servers, writers, kind } = scene;
  const { lab } = on.network;
  const { place } = servers[standby] as Postgresql;
  const managementAddress = lab.managementAddress(PLACE.c);
  const clone = kind.server({ ...place, host: on.host("c"), managementAddress }) as Postgresql;
  on.otherLogs.set("database-clone", clone.log);
  await clone.run("pg_basebackup", "-h", place.addresses[standby], "-U", "pointsman", "-Nc", "fast");
  appendFileSync(clone.file("postgresql.conf"), "wal_retrieve_retry_interval = 100ms\n");
  try {
    await clone.start();
    lab.cutBoth(PLACE.a, PLACE.b);
    // Otherwise the slot is free only after wal_sender_timeout.
    await servers[primary].dropStandby();
    const { id } = await written(scene, primary, 20);
    await until("the clone streams", () => clone.has(id));
    await sleep(LEASE_MS);
    const status = await scene.pointsman("status");
    servers[primary].kill();
    await assertServesAll(scene, await writers.servedAnywhere());
    assert.ok(status.includes(lab.address(PLACE.c)), `status did not name the clone: ${status}`);
  } finally {
    await clone.destroy();
  }
  lab.heal();
};

/** pgBackRest leaves these settings behind after a point-in-time restore. */
const recoveryTargetLeft: Act = async (scene, roles) => {
  const server = scene.servers[roles.primary] as Postgresql;
  const target = `recovery_target_time = '${await server.sql("SELECT now()")}'`;
  appendFileSync(server.file("postgresql.auto.conf"), `${target}\nrecovery_target_action = 'promote'\n`);
  const from = readFileSync(server.log).length;
  const hasPromoted = (): boolean => readFileSync(server.log).includes("selected new timeline", from);
  await switchover(scene, roles);
  const { id } = await written(scene, roles.standby, 1);
  await until("the old primary follows", async () => hasPromoted() || (await server.has(id)));
  assert.ok(!hasPromoted(), "the standby has promoted itself, without a lease");
};

const sourceUnreadable: Act = async (scene, roles) => {
  const old = scene.servers[roles.primary] as Postgresql;
  const entry = (scene.servers[roles.standby] as Postgresql).file("lost+found");
  const table = await old.sql("SELECT pg_relation_filepath('numbers')");
  mkdirSync(entry, { mode: 0o700 });
  await rebuildFails(scene, roles, {
    table: old.file(table),
    warning: /lost\+found/,
    repair: async () => rmSync(entry, { recursive: true }),
  });
};

/** Red Hat's packages keep the server's logs in the data directory. */
const largeLogs: Act = async (scene, roles) => {
  const server = scene.servers[roles.primary] as Postgresql;
  const [folder, file] = [server.file("log"), server.file("log/postgresql-Mon.log")];
  const text = Buffer.alloc(65 << 20, "LOG:  why the primary failed\n");
  mkdirSync(folder);
  writeFileSync(file, text);
  await server.place.host.run(["chown", "-R", "postgres:", folder]);
  await rejoinAtOnce(scene, roles);
  await scene.settle();
  assert.ok(existsSync(file) && readFileSync(file).equals(text), "the rewind has deleted the server's logs");
  rmSync(folder, { recursive: true });
};

/** An administrator restores a snapshot, and loads more data into it than it has lost, before the agent is back. */
const restoredAndOutgrown: Act = async (scene, { primary, standby }) => {
  const server = scene.servers[primary] as Postgresql;
  await scene.order({ kind: "hold", group: GROUP, by: "operator", reason: "restore" });
  const putBack = await snapshot(scene, primary, "directory");
  await Promise.all([written(scene, primary, 3 * DISCARD_MAX), sleep(LEASE_MS)]);
  await powerOff(scene, primary);
  await putBack();
  rmSync(server.file("standby.signal"));
  const repair = breakReplication(scene, standby);
  await server.start();
  await server.fill(2_000_000);
  await startPointsman(scene, primary);
  await scene.see("status says that the database has gone back in time", (report) =>
    /gone back in time.*long enough/.test(dataAt(report, primary)?.unfit ?? ""),
  );
  repair();
  await scene.order({ kind: "resume", group: GROUP, by: "operator" });
  await scene.writers.served(standby);
  await assertServesAll(scene, standby);
};

async function withSharedArchive(servers: Servers, on: Deployment): Promise<void> {
  const script = 'install -d -o postgres "$0" "$1"; mount --bind "$0" "$1"';
  for (const site of HOSTS)
    await on.host(site).run(["sh", "-ec", script, on.host("c").outside(ARCHIVE), ARCHIVE]);
  await (servers.a as Postgresql).create(`
archive_mode = on
archive_command = 'cp %p ${ARCHIVE}/%f.new && mv ${ARCHIVE}/%f.new ${ARCHIVE}/%f'
restore_command = 'cp ${ARCHIVE}/%f %p'
`);
}

/** The old primary boots before its agent, and finds the new timeline in the archive. */
const archiveShared: Act = async (scene, { primary, standby }) => {
  const { on, servers, writers } = scene;
  cutOff(scene, primary, true);
  await written(scene, primary, 2 * DISCARD_MAX);
  await powerOff(scene, primary);
  await writers.served(standby);
  const segment = await (servers[standby] as Postgresql).sql("SELECT pg_walfile_name(pg_switch_wal())");
  await until(`${segment} is archived`, () => existsSync(on.host("c").outside(`${ARCHIVE}/${segment}`)));
  const lost = await missingAt(scene, standby);
  cutOff(scene, primary, false);
  await boot(scene, primary, 1000);
  const { facts } = await scene.rejoinTried(primary);
  assertSetAside(scene, primary, lost, facts?.diverged);
};

export const POSTGRESQL_HAZARDS: readonly Case[] = [
  ...casesOn("hazard", SYNC, {
    "clone-confirms-commits": cloneConfirms,
    "recovery-target-left": recoveryTargetLeft,
    "source-unreadable": sourceUnreadable,
    "large-logs-in-rewind": largeLogs,
    "restored-and-outgrown": restoredAndOutgrown,
  }),
  ...casesOn("hazard", { ...ASYNC, databases: withSharedArchive }, { "shared-archive": archiveShared }),
];
