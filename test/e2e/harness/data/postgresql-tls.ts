/** Replication with verified TLS. The role can log in only with its certificate, and none names the moving address. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { parseDocument } from "yaml";
import { makeCertificates, serverSettings } from "../../../support/database-certificates.js";
import { until } from "../../../support/until.js";
import type { Deployment } from "../tickets/deployment.js";
import { HOSTS, type HostName, VIP } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { switchover } from "./acts.js";
import { type Case, on as casesOn, SYNC } from "./cases.js";
import { powerOff, startPointsman } from "./faults.js";
import { type Act, type Roles, settleAndJudge } from "./play.js";
import type { Postgresql } from "./postgresql.js";
import type { DataScene, Servers } from "./scene.js";
import { rejoinAtOnce } from "./standby-acts.js";

export const TLS = "/var/lib/postgresql/tls";
export const ONLY_CERTIFICATES = [
  "hostssl postgres,replication pointsman all cert",
  "host postgres,replication pointsman all reject",
];
export const LOGIN = {
  sslmode: "verify-full",
  sslrootcert: `${TLS}/ca.crt`,
  sslcert: `${TLS}/pointsman.crt`,
  sslkey: `${TLS}/pointsman.key`,
};

export function useCertificate(on: Deployment, site: HostName, name: string): Promise<void> {
  return on
    .host(site)
    .run(["sh", "-ec", `cd ${TLS}; cp -p $0.crt server.crt; cp -p $0.key server.key`, name]);
}

export async function installCertificates(servers: Servers, on: Deployment): Promise<void> {
  const { a, b } = (servers.a as Postgresql).place.addresses;
  makeCertificates(on.host("a").outside(TLS), {
    a: `IP:${a},DNS:localhost`,
    b: `IP:${b},DNS:localhost`,
    "only-b": `IP:${b}`,
  });
  execFileSync("cp", ["-a", on.host("a").outside(TLS), on.host("b").outside(TLS)]);
  for (const site of HOSTS) await useCertificate(on, site, site);
}

function setTls(on: Deployment, site: HostName): void {
  const file = on.host(site).outside("/etc/pointsman/agent.yaml");
  const document = parseDocument(readFileSync(file, "utf8"));
  const tls = { caFile: LOGIN.sslrootcert, certFile: LOGIN.sslcert, keyFile: LOGIN.sslkey };
  document.setIn(["groups", GROUP, "database", "postgresql", "tls"], tls);
  writeFileSync(file, String(document));
}

async function configured(servers: Servers, on: Deployment): Promise<void> {
  const a = servers.a as Postgresql;
  await installCertificates(servers, on);
  for (const site of HOSTS) setTls(on, site);
  await a.create(serverSettings(TLS));
  const access = a.file("pg_hba.conf");
  writeFileSync(access, [...ONLY_CERTIFICATES, readFileSync(access)].join("\n"));
  await a.sql("SELECT pg_reload_conf()");
}

/** Here a password would do, so nothing but the agent keeps the connection from getting weaker. */
async function handMade(servers: Servers, on: Deployment): Promise<void> {
  const { a, b } = servers as Record<HostName, Postgresql>;
  await installCertificates(servers, on);
  await a.create(serverSettings(TLS));
  const uri = `postgresql://pointsman@${a.place.addresses.a}?${new URLSearchParams(LOGIN)}`;
  await b.run("pg_basebackup", "-d", uri, "-RNc", "fast");
  await b.start();
}

async function assertVerified(scene: DataScene): Promise<void> {
  const { a, b } = scene.servers as Record<HostName, Postgresql>;
  const [primary, standby] = (await scene.settle()) === "a" ? [a, b] : [b, a];
  assert.match(await standby.sql("SELECT conninfo FROM pg_stat_wal_receiver"), /sslmode='?verify-full/);
  const client = "SELECT client_dn FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)";
  assert.equal(await primary.sql(client), "/CN=pointsman");
}

const moved: Act = async (scene, roles) => {
  await switchover(scene, roles);
  await assertVerified(scene);
  const history = JSON.stringify(await scene.history(scene.judgedIndex));
  assert.ok(history.includes(`a test write through ${VIP} was committed`), history);
};

const rewound: Act = async (scene, roles) => {
  await rejoinAtOnce(scene, roles);
  await assertVerified(scene);
};

const copied: Act = async (scene, { standby }) => {
  await powerOff(scene, standby);
  scene.servers[standby].erase();
  await startPointsman(scene, standby);
  await assertVerified(scene);
};

const wrongCertificate: Act = async (scene, { primary, standby }) => {
  const server = scene.servers[primary] as Postgresql;
  const present = async (name: string): Promise<void> => {
    await useCertificate(scene.on, primary, name);
    await server.sql("SELECT pg_reload_conf()");
  };
  await present("other-ca");
  assert.match(await scene.checkAgents(), /certificate verify failed.*that server's CA/);
  await server.dropStandby();
  await until("the standby refuses the primary", () =>
    readFileSync(scene.servers[standby].log).includes("certificate verify failed"),
  );
  assert.equal(await server.sql("SELECT count(*) FROM pg_stat_replication"), "0");
  await present(primary);
};

/** PostgreSQL 15 has no such setting, but there too the command would show, because it drops comments. */
const withoutAlterSystem: Act = async (scene, roles) => {
  const servers = Object.values(scene.servers) as Postgresql[];
  for (const server of servers) {
    const isKnown = await server.sql("SELECT count(*) FROM pg_settings WHERE name = 'allow_alter_system'");
    const line = isKnown === "1" ? "allow_alter_system = off" : "";
    appendFileSync(server.file("postgresql.auto.conf"), `${line} # policy\n`);
    await server.sql("SELECT pg_reload_conf()");
  }
  await moved(scene, roles);
  for (const server of servers)
    assert.match(readFileSync(server.file("postgresql.auto.conf"), "utf8"), /# policy/);
};

export const TLS_ACTS: Record<string, Act> = {
  copy: copied,
  "failover-and-rewind": rewound,
  "wrong-certificate": wrongCertificate,
  "move-without-alter-system": withoutAlterSystem,
};

const adopted: Act = async (scene, roles) => {
  await assertVerified(scene);
  assert.match(
    await scene.checkAgents(),
    /site a connects without sslcert, sslmode=verify-full, sslrootcert/,
  );
  setTls(scene.on, "a");
  await scene.on.agent("a").reload();
  assert.doesNotMatch(await scene.checkAgents(), /connects without/);
  await scene.settle();
  await moved(scene, roles);
};

/** As after `adopted`. Site b, whose agent knows of TLS only from the hand-made standby, gets that role first. */
function withBAs(role: keyof Roles, act: Act): Act {
  return async (scene, roles) => {
    setTls(scene.on, "a");
    await scene.on.agent("a").reload();
    await scene.settle();
    if (roles[role] === "b") return act(scene, roles);
    await switchover(scene, roles);
    await settleAndJudge(scene);
    await scene.settle();
    await act(scene, { primary: roles.standby, standby: roles.primary });
  };
}

export const TLS_CASES: readonly Case[] = [
  ...casesOn("tls", { ...SYNC, databases: configured }, TLS_ACTS),
  ...casesOn(
    "tls",
    { ...SYNC, databases: handMade },
    { adopted, "adopted-rewind": withBAs("primary", rewound), "adopted-copy": withBAs("standby", copied) },
  ),
];
