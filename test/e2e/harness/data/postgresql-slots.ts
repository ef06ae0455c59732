/** Replication slots, and the consumers that a DBA attaches to them. Those run at the tie-breaker's host. */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { until } from "../../../support/until.js";
import { PLACE } from "../tickets/deployment.js";
import type { HostName } from "../tickets/network.js";
import { switchover } from "./acts.js";
import { ASYNC, type Case, on as casesOn } from "./cases.js";
import { Disk } from "./disk.js";
import { boot, powerOff } from "./faults.js";
import type { PatroniMember } from "./patroni-member.js";
import { type Act, settleAndJudge } from "./play.js";
import type { Postgresql } from "./postgresql.js";
import { written } from "./rows.js";
import type { DataScene, Servers } from "./scene.js";
import { withinLoss } from "./standby-acts.js";

function at({ servers }: DataScene, site: HostName): Postgresql {
  return servers[site] as Postgresql;
}

async function hasSetting(server: Postgresql, name: string): Promise<boolean> {
  return (await server.sql(`SELECT current_setting('${name}', true) IS NOT NULL`)) === "t";
}

async function alter(server: Postgresql, change: string): Promise<void> {
  await server.sql(`ALTER SYSTEM ${change}`);
  await server.sql("SELECT pg_reload_conf()");
}

/** The primary's address and login, for a client at another host. */
function conninfo({ place, home }: Postgresql, hosts = place.addresses[place.site]): string {
  const password = readFileSync(place.host.outside(`${home}/.pgpass`), "utf8")
    .trim()
    .split(":")
    .at(-1);
  return `host=${hosts} dbname=postgres user=pointsman password=${password}`;
}

function cautioned(scene: DataScene, text: RegExp): Promise<unknown> {
  return scene.see(`readiness says ${text}`, ({ readiness }) => text.test(JSON.stringify(readiness)));
}

async function withOwnStandby(servers: Servers): Promise<void> {
  const [a, b] = [servers.a as Postgresql, servers.b as Postgresql];
  await a.create("wal_level = logical\nhot_standby_feedback = on\n");
  if (await hasSetting(a, "sync_replication_slots")) await alter(a, "SET sync_replication_slots = on");
  await b.run("pg_basebackup", "-d", conninfo(a), "-NRC", "-S", "mine", "-c", "fast");
  await b.start();
}

async function withLogicalPatroni(servers: Servers): Promise<void> {
  const a = servers.a as PatroniMember;
  await a.create();
  await a.patch({
    ignore_slots: [{ type: "logical" }, { name: "archive" }],
    postgresql: { parameters: { wal_level: "logical" } },
  });
  await until("Patroni has loaded that", () =>
    a.sql("SELECT name FROM pg_settings WHERE pending_restart").then(Boolean),
  );
  await a.control("restart", "--force", "a");
}

const adoptedStandby: Act = async (scene, { primary }) => {
  const remedy = await until(
    "the replaced slot is named",
    async () => /slot mine is unused.*?`(.*?)`/.exec(await scene.checkAgents())?.[1],
  );
  await at(scene, primary).sql(remedy);
  assert.doesNotMatch(await scene.checkAgents(), /slot mine/);
};

const stalledConsumers: Act = async (scene, roles) => {
  const [server, host] = [at(scene, roles.primary), scene.on.host("c")];
  const children: ChildProcess[] = [];
  const consume = async (program: string, slot: string, ...words: string[]): Promise<ChildProcess> => {
    const command = [`${server.place.bin}/${program}`, "-n", "-d", conninfo(server), "-S", slot];
    await host.run([...command, "--create-slot"]);
    const child = host.spawn([...command, ...words, `/var/lib/${slot}`], { stdio: "ignore" });
    children.push(child);
    await until(`${slot} streams`, () =>
      server
        .sql(`SELECT active_pid FROM pg_replication_slots WHERE slot_name = '${slot}' AND active`)
        .then(Boolean),
    );
    return child;
  };
  try {
    // Without a timeout, a move that waits for them fails.
    await alter(server, "SET wal_sender_timeout = 0");
    mkdirSync(host.outside("/var/lib/archive"));
    await consume("pg_recvlogical", "healthy", "--start", "-f");
    const first = await written(scene, roles.primary, 1);
    (await consume("pg_recvlogical", "frozen", "--start", "-f")).kill("SIGSTOP");
    (await consume("pg_receivewal", "archive", "-D")).kill("SIGSTOP");
    await server.fill(12 << 20);
    assert.match(
      await scene.checkAgents(),
      /slot frozen \(like healthy\) stays behind.*slot archive is physical/,
    );
    await scene.settle();
    await switchover(scene, roles);
    const decoded = new Set(
      readFileSync(host.outside("/var/lib/healthy"), "utf8").match(/(?<=id\[bigint\]:)\d+/g),
    );
    const rows = scene.writers.acks.filter(
      ({ site, sentMs }) => site === roles.primary && sentMs >= first.sentMs,
    );
    assert.deepEqual(
      rows.filter(({ id }) => !decoded.has(`${id}`)),
      [],
    );
  } finally {
    for (const child of children) child.kill("SIGKILL");
  }
  await scene.settle();
  await until("the idle slots are named", async () => /frozen.* is unused/.test(await scene.checkAgents()));
  await server.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots");
  await alter(server, "RESET wal_sender_timeout");
};

const subscriberContinues: Act = async (scene, roles) => {
  const { on, kind, writers } = scene;
  const server = at(scene, roles.primary);
  const managementAddress = on.network.lab.managementAddress(PLACE.c);
  const subscriber = kind.server({ ...server.place, host: on.host("c"), managementAddress }) as Postgresql;
  on.otherLogs.set("subscriber", subscriber.log);
  const canMove = await hasSetting(server, "sync_replication_slots");
  const either = `${conninfo(server, Object.values(server.place.addresses).join())} target_session_attrs=read-write connect_timeout=2`;
  try {
    await subscriber.create("wal_retrieve_retry_interval = 500ms\nwal_receiver_status_interval = 1s\n");
    await server.sql("GRANT SELECT ON numbers TO pointsman; CREATE PUBLICATION feed FOR TABLE numbers");
    await subscriber.sql(
      `CREATE SUBSCRIPTION feed CONNECTION '${either}' PUBLICATION feed ${canMove ? "WITH (failover)" : ""}`,
    );
    if (!canMove) await cautioned(scene, /slot feed .*stays behind.*17 or later/);
    let { primary, standby } = roles;
    // Before the failover, the standby falls behind, and the subscriber must not get the rows that are then lost.
    for (const act of canMove ? [switchover, switchover, withinLoss, switchover] : []) {
      await scene.settle();
      const isSynced = async (): Promise<boolean> => {
        await at(scene, primary).sql("SELECT pg_log_standby_snapshot()");
        return (
          (await at(scene, standby).sql(
            "SELECT synced AND NOT temporary FROM pg_replication_slots WHERE failover",
          )) === "t"
        );
      };
      await until("the slot is synchronised", isSynced, { everyMs: 500 });
      await act(scene, { primary, standby });
      [primary, standby] = [standby, primary];
      await settleAndJudge(scene);
      const rows = "SELECT concat(count(*), ' ', sum(id)) FROM numbers";
      await until(
        "the subscriber has the primary's rows",
        async () => (await subscriber.sql(rows)) === (await at(scene, primary).sql(rows)),
      );
      writers.run();
    }
    await subscriber.sql("DROP SUBSCRIPTION feed");
  } finally {
    await subscriber.destroy();
  }
};

/** Before version 18, only a slot's size invalidates it. */
const invalidated: Act = async (scene, { primary, standby }) => {
  const server = at(scene, primary);
  const timeout = "idle_replication_slot_timeout";
  const hasTimeout = await hasSetting(server, timeout);
  await powerOff(scene, standby);
  await (hasTimeout ? alter(server, `SET ${timeout} = 1`) : server.outrunStandby());
  const status = `CHECKPOINT; SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'pointsman_${standby}'`;
  await until("the slot is lost", async () => (await server.sql(status)) === "lost", { everyMs: 500 });
  if (hasTimeout) await alter(server, `RESET ${timeout}`);
  await boot(scene, standby);
};

const diskFills: Act = async (scene, { primary, standby }) => {
  const [server, disk] = [at(scene, primary), new Disk(scene.on.host(primary), scene.kind.home)];
  const started = await server.sql("SELECT pg_postmaster_start_time()");
  for (const change of ["max_slot_wal_keep_size = '10GB'", "max_wal_size = '64MB'"])
    await alter(server, `SET ${change}`);
  await disk.fill(0.22);
  assert.match(await scene.checkAgents(), /no room for max_slot_wal_keep_size/);
  await powerOff(scene, standby);
  // Half as much again as the disk has room for.
  for (let segment = 0; segment < 40; segment++) await server.sql("SELECT pg_switch_wal(), pg_sleep(0.4)");
  assert.equal(await server.sql("SELECT pg_postmaster_start_time()"), started);
  await boot(scene, standby);
  await Promise.all([scene.servers[standby].during("copy"), scene.settle()]);
  await disk.makeRoom();
};

const SMALL_DISKS = casesOn("slots", { ...ASYNC, hasSmallDisks: true }, { "disk-fills": diskFills });

export const SLOT_CASES: readonly Case[] = [
  ...casesOn(
    "slots",
    { ...ASYNC, databases: withOwnStandby },
    {
      "adopted-standby": adoptedStandby,
      subscriber: subscriberContinues,
      "stalled-consumers": stalledConsumers,
      invalidated,
    },
  ),
  ...SMALL_DISKS,
];

export const PATRONI_SLOT_CASES: readonly Case[] = [
  ...casesOn("slots", { ...ASYNC, databases: withLogicalPatroni }, { "stalled-consumers": stalledConsumers }),
  ...SMALL_DISKS,
];
