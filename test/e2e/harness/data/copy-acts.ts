/** Fresh copies and restores of PostgreSQL, with tablespaces, root's key and pgBackRest. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseDocument } from "yaml";
import { DISCARD_MAX } from "../../../../src/core/model/database/data.js";
import { until } from "../../../support/until.js";
import { type Deployment, PLACE, PLACES } from "../tickets/deployment.js";
import { HOSTS, type HostName } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { LEASE_MS } from "./acts.js";
import { ASYNC, type Case, on as casesOn, SYNC } from "./cases.js";
import { boot, powerOff, startPointsman, stopDatabase } from "./faults.js";
import type { Act, Roles } from "./play.js";
import type { Postgresql } from "./postgresql.js";
import { assertSetAside, missingAt, written } from "./rows.js";
import { type DataScene, dataAt, type Servers } from "./scene.js";
import { ownLogMissing, rejoinAtOnce, whenCaughtUp } from "./standby-acts.js";

const HOME = "/var/lib/postgresql";
const MOUNTED = "/var/lib/fast disk";
const MISSING = `${HOME}/spaces/cold`;
const REPOSITORY = "/var/lib/backups";

function serverAt({ servers }: DataScene, site: HostName): Postgresql {
  return servers[site] as Postgresql;
}

function asRoot({ place }: Postgresql, script: string, ...words: string[]): Promise<void> {
  return place.host.run(["sh", "-ec", script, "sh", ...words]);
}

function asOwner({ place }: Postgresql, ...words: string[]): Promise<void> {
  return place.host.run(["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", ...words]);
}

function pgBackRest({ place }: Postgresql): string[] {
  const program = place.bin.includes("/15/") ? "/usr/bin/pgbackrest" : "/opt/pointsman-pgbackrest/pgbackrest";
  return [program, `--config=${REPOSITORY}/pgbackrest.conf`, "--stanza=shop"];
}

function backRest(server: Postgresql, ...words: string[]): Promise<void> {
  return asOwner(server, ...pgBackRest(server), ...words);
}

async function restartWith(server: Postgresql, ...settings: string[]): Promise<void> {
  for (const setting of settings) await server.sql(`ALTER SYSTEM SET ${setting}`);
  await server.shutDown();
  await server.start();
  await until("it is writable", () => server.isWritable());
}

/** The writers' table is on a disk of its own, and its index in a directory that only the first site has. */
async function withTablespaces(servers: Servers, on: Deployment): Promise<void> {
  const a = servers.a as Postgresql;
  for (const site of HOSTS) {
    const mount = 'mkdir "$1"; mount -t tmpfs -o size=200m,mode=700 none "$1"; chown postgres: "$1"';
    await asRoot(servers[site] as Postgresql, mount, MOUNTED);
    on.host(site).mounts.push(MOUNTED);
  }
  await a.create();
  await asOwner(a, "mkdir", "-p", MISSING);
  await a.sql(`CREATE TABLESPACE fast LOCATION '${MOUNTED}'`);
  await a.sql(`CREATE TABLESPACE cold LOCATION '${MISSING}'`);
  await a.sql("ALTER TABLE numbers SET TABLESPACE fast; ALTER INDEX numbers_pkey SET TABLESPACE cold");
}

async function withPgBackRest(servers: Servers, on: Deployment): Promise<void> {
  const a = servers.a as Postgresql;
  const shared = on.host("c").outside(REPOSITORY);
  const mount = 'install -d -o postgres "$0" "$1"; mount --bind "$0" "$1"';
  for (const place of PLACES) await on.host(place).run(["sh", "-ec", mount, shared, REPOSITORY]);
  const settings = `[global]\nrepo1-path=${REPOSITORY}\nlock-path=/run/postgresql\nlog-level-file=off\ncompress-type=lz4
repo1-bundle=y\nstart-fast=y\n[shop]\npg1-path=${HOME}/data\npg1-socket-path=/run/postgresql\n`;
  writeFileSync(`${shared}/pgbackrest.conf`, settings);
  for (const site of HOSTS) {
    const file = on.host(site).outside("/etc/pointsman/agent.yaml");
    const document = parseDocument(readFileSync(file, "utf8"));
    document.setIn(
      ["groups", GROUP, "database", ...Object.keys(a.settings), "copy"],
      [...pgBackRest(a), "restore"],
    );
    writeFileSync(file, String(document));
  }
  await withTablespaces(servers, on);
  await backRest(a, "stanza-create");
  await restartWith(
    a,
    "archive_mode = on",
    `archive_command = '${pgBackRest(a).join(" ")} archive-push %p'`,
    `restore_command = '${pgBackRest(a).join(" ")} archive-get %f %p'`,
  );
  await backRest(a, "backup");
}

const firstCopy: Act = async (scene) => assert.equal(await scene.settle(), "a");

const tablespacesReplaced: Act = async (scene, roles) => {
  const host = scene.on.host(roles.standby);
  await host.run(["mkdir", "-m", "700", `${MOUNTED}/lost+found`]);
  await powerOff(scene, roles.standby);
  await scene.servers[roles.primary].outrunStandby();
  await boot(scene, roles.standby);
  await scene.servers[roles.standby].during("copy");
  await scene.on.agent(roles.standby).crash();
  await scene.settle();
  await until("only the new data is left", () => readdirSync(host.outside(MOUNTED)).length === 2);
  await host.run(["rmdir", `${MOUNTED}/lost+found`]);
};

/** Its writes cannot be counted, so the whole database is kept. */
const tablespacesKept: Act = async (scene, roles) => {
  const server = serverAt(scene, roles.primary);
  const files = await Promise.all(
    ["numbers", "numbers_pkey"].map((name) => server.sql(`SELECT pg_relation_filepath('${name}')`)),
  );
  await ownLogMissing(scene, roles);
  const keptIn = dataAt(await scene.report(), roles.primary)?.facts?.diverged?.keptIn;
  for (const file of files)
    await asRoot(server, 'test -s "$1"; test ! "$1" -ef "$2"', `${keptIn}/${file}`, `${HOME}/data/${file}`);
};

/** PostgreSQL stops a standby that lacks the directory. */
const tablespaceAdded: Act = async (scene, { primary }) => {
  await asOwner(serverAt(scene, primary), "mkdir", `${HOME}/later`);
  await serverAt(scene, primary).sql(`CREATE TABLESPACE later LOCATION '${HOME}/later'`);
};

const rootsKey: Act = async (scene, roles) => {
  const create = `cd ${HOME}/data; openssl req -x509 -nodes -subj /CN=db -keyout server.key -out server.crt
    chown root:postgres server.key; chmod 640 server.key`;
  for (const site of HOSTS) {
    await asRoot(serverAt(scene, site), create);
    await serverAt(scene, site).sql("ALTER SYSTEM SET ssl = on");
  }
  const old = serverAt(scene, roles.primary);
  const key = readFileSync(old.file("server.key"));
  await rejoinAtOnce(scene, roles);
  await scene.settle();
  assert.match(readFileSync(old.file("backup_label.old"), "utf8"), /pg_rewind/);
  assert.deepEqual([await old.sql("SHOW ssl"), readFileSync(old.file("server.key"))], ["on", key]);

  await powerOff(scene, roles.primary);
  await asRoot(old, `rm -r ${HOME}/data/pg_tblspc/*/PG_*`);
  old.erase();
  await startPointsman(scene, roles.primary);
  await scene.settle();
  assert.equal(await old.sql("SHOW ssl"), "on");
};

function assertFromBackup(server: Postgresql): void {
  assert.match(readFileSync(server.file("backup_label.old"), "utf8"), /pgBackRest/);
}

const firstFromBackup: Act = async (scene, roles) => {
  await firstCopy(scene, roles);
  assertFromBackup(serverAt(scene, roles.standby));
};

/** The backup is from an earlier timeline, and only the archive has the log since. */
const replacedFromBackup: Act = async (scene, roles) => {
  const { primary: old, standby: source } = roles;
  await rejoinAtOnce(scene, roles);
  await scene.settle();
  await powerOff(scene, old);
  rmSync(serverAt(scene, old).file("backup_label.old"), { force: true });
  await scene.servers[source].outrunStandby();
  await startPointsman(scene, old);
  for (const progress of [/^copying: \d+ MB of/, /^replaying the log/])
    await scene.see(`status says ${progress}`, (report) =>
      progress.test(dataAt(report, old)?.facts?.progress ?? ""),
    );
  await scene.settle();
  assertFromBackup(serverAt(scene, old));
};

/** The steps of the guide, but with a server that promotes itself. postgresql-guide.slow.ts types them as they are. */
async function pointInTime(
  scene: DataScene,
  { primary, standby }: Roles,
  isStandbyOff = false,
): Promise<void> {
  const [server, { writers }] = [serverAt(scene, primary), scene];
  const { id } = await written(scene, primary, 1);
  const time = await server.sql("SELECT now()");
  await server.fill(1.2 * (scene.setup.lossBytes ?? 0));
  await Promise.all([written(scene, primary, 3 * DISCARD_MAX), sleep(LEASE_MS / 2)]);

  await scene.pointsman("hold", GROUP, "--reason", "restore");
  await whenCaughtUp(scene, () => stopDatabase(scene, primary));
  if (isStandbyOff) await powerOff(scene, standby);
  await backRest(server, "restore", "--delta", "--type=time", `--target=${time}`, "--target-action=promote");
  // The agent may stop the server before pg_ctl has seen it.
  await server.run("pg_ctl", "start", "-W", "-l", `${HOME}/server.log`);
  await scene.see("status says that the database has gone back in time", (report) =>
    /has gone back in time/.test(dataAt(report, primary)?.unfit ?? ""),
  );
  await scene.pointsman("rejoin", GROUP, "--site", primary, "--accept-restore");
  await writers.served(primary);
  if (isStandbyOff) {
    // The standby is ahead, and boots when the new timeline is in the archive.
    await backRest(server, "check");
    await boot(scene, standby, 1000);
  }

  const abandoned = await missingAt(scene, primary);
  assert.ok((await server.has(id)) && abandoned.length > DISCARD_MAX, "the restore has missed its target");
  const diverged = await scene.see("the standby waits for consent", (report) => {
    const found = dataAt(report, standby)?.facts?.diverged;
    return found?.isWaiting === true && found;
  });
  assertSetAside(scene, standby, abandoned, diverged);
  writers.acks = writers.acks.filter((ack) => !abandoned.includes(ack));
  await scene.consent(await scene.report(), standby);
  await scene.pointsman("resume", GROUP);
  assert.equal(await scene.settle(), primary);
}

/** A backup has the settings of its server. The guide's steps make it a database of its own. */
const restoredElsewhere: Act = async (scene, { primary, standby }) => {
  const { on, kind } = scene;
  const { place } = serverAt(scene, primary);
  const managementAddress = on.network.lab.managementAddress(PLACE.c);
  const clone = kind.server({ ...place, host: on.host("c"), managementAddress }) as Postgresql;
  on.otherLogs.set("database-clone", clone.log);
  const baseBackup = (site: HostName) => (): Promise<void> =>
    clone.run("pg_basebackup", "-h", place.addresses[site], "-U", "pointsman", "-Nc", "fast");
  await backRest(serverAt(scene, primary), "backup");
  const restores = [
    { restore: () => backRest(clone, "restore"), hasSignal: false, hasSlot: false },
    { restore: baseBackup(primary), hasSignal: true, hasSlot: false },
    { restore: baseBackup(standby), hasSignal: true, hasSlot: true },
  ];
  for (const { restore, hasSignal, hasSlot } of restores) {
    await asRoot(clone, 'rm -rf "$@"; install -d -o postgres -m 700 "$@"', `${HOME}/data`, MOUNTED, MISSING);
    await restore();
    const settings = readFileSync(clone.file("postgresql.auto.conf"), "utf8");
    assert.match(settings, /^synchronous_standby_names = .*pointsman_/m);
    assert.equal(/^primary_slot_name = 'pointsman_/m.test(settings), hasSlot);
    assert.equal(existsSync(clone.file("standby.signal")), hasSignal);

    rmSync(clone.file("standby.signal"), { force: true });
    writeFileSync(
      clone.file("postgresql.auto.conf"),
      `${settings}synchronous_standby_names = ''\narchive_mode = off\n`,
    );
    try {
      await clone.start();
      await until("it is writable", () => clone.isWritable());
      await clone.sql("INSERT INTO numbers VALUES (-1)");
    } finally {
      await clone.destroy();
    }
  }
};

export function copyCases(kind: "postgresql" | "patroni"): Case[] {
  const isPlain = kind === "postgresql";
  const spaces = { ...(isPlain ? SYNC : ASYNC), databases: withTablespaces };
  const backups = { ...spaces, databases: withPgBackRest };
  return [
    ...casesOn("copy", spaces, { "tablespaces-first": firstCopy }, null),
    ...casesOn("copy", spaces, {
      "tablespaces-replaced": tablespacesReplaced,
      "tablespaces-kept": tablespacesKept,
      "tablespaces-added": tablespaceAdded,
      "roots-key": rootsKey,
    }),
    // Patroni makes a site's first copy itself.
    ...(isPlain ? casesOn("copy", backups, { "pgbackrest-first": firstFromBackup }, null) : []),
    ...casesOn("copy", backups, {
      "pgbackrest-replaced": replacedFromBackup,
      "pgbackrest-point-in-time": pointInTime,
      ...(isPlain && { "pgbackrest-standby-ahead": (scene, roles) => pointInTime(scene, roles, true) }),
    }),
    // A backup's own load can make the standby lag. Without `strict`, the backup would then not name it as synchronous.
    ...(isPlain
      ? casesOn("copy", { ...backups, data: { strict: true } }, { "pgbackrest-elsewhere": restoredElsewhere })
      : []),
  ];
}
