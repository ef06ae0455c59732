/** Behind the example's two PgBouncers, a planned move of PostgreSQL only makes clients wait. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { skipWithoutNetns } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import { PASSWORD, POSTGRESQL, Postgresql } from "../harness/data/postgresql.js";
import { open, PORT } from "../harness/data/postgresql-client.js";
import { exampleText, type Replacements, setAgentGroup } from "../harness/planned-moves/example-files.js";
import type { Request } from "../harness/planned-moves/requests.js";
import { type MovesScene, playMoves } from "../harness/planned-moves/scene.js";
import { PROXY, publicAddress } from "../harness/planned-moves/web-sites.js";
import { type Deployment, PLACE, PLACES } from "../harness/tickets/deployment.js";
import { Host } from "../harness/tickets/host.js";
import { HOSTS, type HostName, TicketsNetwork, VIP } from "../harness/tickets/network.js";
import { Unit } from "../harness/tickets/unit.js";

const HOOK = "/etc/pointsman/hooks/pgbouncer-pause";
/** The test's client knows only one port and one database, and no passwords. */
const OWN_SETTINGS = `
listen_port = ${PORT}
unix_socket_dir =
auth_type = hba
auth_hba_file = /run/hba
auth_file = /run/users
logfile = /run/pgbouncer.log
log_connections = 0
log_disconnections = 0
`;
const ACCESS = `
host postgres app 0.0.0.0/0 trust
host pgbouncer pointsman 0.0.0.0/0 scram-sha-256
host pgbouncer pointsman ::1/128 scram-sha-256
`;

const servers = {} as Record<HostName, Postgresql>;
const poolers: Host[] = [];

function example(name: string, { lab }: TicketsNetwork): string {
  const replacements: Replacements = {
    "10.50.0.10": VIP,
    "10.1.0.20": lab.address(PROXY.a),
    "10.2.0.20": lab.address(PROXY.b),
    eth1: "lan0",
    6432: String(PORT),
    "database=shop": "database=postgres",
    "shop = ": "postgres = ",
  };
  return exampleText(`pgbouncer/${name}`, replacements);
}

function installHook(host: Host, network: TicketsNetwork): void {
  mkdirSync(host.outside("/etc/pointsman/hooks"));
  writeFileSync(host.outside(HOOK), example("pgbouncer-pause", network), { mode: 0o755 });
  writeFileSync(host.outside("/etc/pointsman/pgpass"), `*:${PORT}:pgbouncer:pointsman:${PASSWORD}\n`, {
    mode: 0o600,
  });
}

async function startPooler(on: Deployment, number: number): Promise<void> {
  const { network } = on;
  const host = await Host.boot(network.lab, number, join(on.host("c").directory, `pooler-${number}`));
  poolers.push(host);
  network.join(number);
  installHook(host, network);
  writeFileSync(host.outside("/run/pgbouncer.ini"), example("pgbouncer.ini", network) + OWN_SETTINGS);
  writeFileSync(host.outside("/run/hba"), ACCESS);
  writeFileSync(host.outside("/run/users"), `"app" ""\n"pointsman" "${PASSWORD}"\n`);
  await host.run(["chown", "postgres", "/run"]);
  host.spawn(["pgbouncer", "-u", "postgres", "/run/pgbouncer.ini"], { stdio: "ignore" });
  on.otherLogs.set(`pooler-${number}`, host.outside("/run/pgbouncer.log"));
  await new Unit(host, "expire", () => example("pgbouncer-expire.service", network)).start();
}

async function setUp(on: Deployment): Promise<void> {
  const { lab } = on.network;
  const addresses = { a: lab.address(PLACE.a), b: lab.address(PLACE.b) };
  const bin = POSTGRESQL.versions["debian"] ?? "";
  for (const site of HOSTS) {
    const host = on.host(site);
    servers[site] = new Postgresql({
      site,
      host,
      bin,
      addresses,
      managementAddress: lab.managementAddress(PLACE[site]),
    });
    on.otherLogs.set(`database-${site}`, servers[site].log);
    setAgentGroup(host, example("agent.yaml", on.network), { database: servers[site].settings });
  }
  for (const place of PLACES) installHook(on.host(place), on.network);
  await servers.a.create();
  for (const site of HOSTS) await startPooler(on, PROXY[site]);
}

/** Every acknowledged row is at the primary. The rows are then deleted, because each load counts from 1. */
async function checkRows(requests: readonly Request[], turns: readonly HostName[]): Promise<void> {
  const primary = servers[turns.at(-1) ?? "a"];
  const present = new Set((await primary.contents()).ids);
  assert.deepEqual(
    requests.filter(({ id, work }) => work !== undefined && !present.has(id)),
    [],
  );
  await primary.sql("DELETE FROM numbers");
}

async function blockPause(scene: MovesScene): Promise<void> {
  const { query, close } = await open(scene.on.network.lab.managementAddress(PROXY.a), "app");
  try {
    await query("BEGIN; INSERT INTO numbers VALUES (-1)");
    await scene.ended(await scene.beginMove(), "rollback");
    assert.equal((await query("COMMIT")).error, undefined);
    assert.ok(await servers[scene.primary].has(-1));
  } finally {
    close();
  }
}

test("planned moves behind PgBouncer", { skip: skipWithoutNetns() || skipWithout("pgbouncer") }, (t) => {
  const setup = {
    port: PORT,
    others: 2,
    cluster: (network: TicketsNetwork) => parse(example("cluster.yaml", network)),
    setUp,
    load: () => ({
      protocol: "postgresql" as const,
      entrances: HOSTS.map((site) => ({ host: publicAddress(PROXY[site]), port: PORT })),
      keepsAlive: true,
      probes: HOSTS.map((site) => ({ host: TicketsNetwork.address(site), port: PORT })),
    }),
    check: checkRows,
    tearDown: async (on: Deployment) => {
      for (const site of HOSTS) await on.agent(site).powerOff();
      for (const server of Object.values(servers)) await server.destroy();
      for (const host of poolers) host.kill();
    },
  };
  return playMoves(t, setup, async (scene) => {
    await scene.act("a long transaction calls the move off", 0, () => blockPause(scene));
    await scene.act("a pause that no witness ends", 0, async (load) => {
      await scene.on.host(scene.primary).run([HOOK, "pause"]);
      await load.paused();
    });
  });
});
