/** Replication with verified TLS. No certificate names the moving address, and only the writers use the plain port. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { parseDocument } from "yaml";
import { makeCertificates } from "../../../support/database-certificates.js";
import { until } from "../../../support/until.js";
import { type Deployment, PLACE } from "../tickets/deployment.js";
import { HOSTS, VIP } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { switchover } from "./acts.js";
import { ASYNC, type Case, on as casesOn } from "./cases.js";
import { killForGood, powerOff, startPointsman } from "./faults.js";
import type { Act } from "./play.js";
import type { Redis } from "./redis.js";
import type { DataScene, Servers } from "./scene.js";

const TLS = "/var/lib/redis/tls";
const TLS_PORT = 6380;

async function configure(kind: string, servers: Servers, on: Deployment): Promise<void> {
  const [a, b] = HOSTS.map((site) => on.network.lab.address(PLACE[site]));
  makeCertificates(on.host("a").outside(TLS), { a: `IP:${a}`, b: `IP:${b}` }, "redis");
  execFileSync("cp", ["-a", on.host("a").outside(TLS), on.host("b").outside(TLS)]);
  for (const site of HOSTS) {
    const tls = { caFile: `${TLS}/ca.crt`, certFile: `${TLS}/${site}.crt`, keyFile: `${TLS}/${site}.key` };
    (servers[site] as Redis).configure(
      `tls-port ${TLS_PORT}\ntls-ca-cert-file ${tls.caFile}\ntls-cert-file ${tls.certFile}\ntls-key-file ${tls.keyFile}`,
    );
    const file = on.host(site).outside("/etc/pointsman/agent.yaml");
    const document = parseDocument(readFileSync(file, "utf8"));
    const path = ["groups", GROUP, "database", kind];
    document.setIn([...path, "tls"], tls);
    document.setIn([...path, "hosts"], { a: `${a}:${TLS_PORT}`, b: `${b}:${TLS_PORT}` });
    writeFileSync(file, String(document));
  }
  await servers.a.create();
}

async function assertEncrypted(scene: DataScene): Promise<void> {
  const primary = scene.servers[await scene.settle()] as Redis;
  assert.match(
    await primary.call("CLIENT", "LIST", "TYPE", "replica"),
    new RegExp(`laddr=\\S+:${TLS_PORT} `),
  );
}

const copy: Act = async (scene, { standby }) => {
  await powerOff(scene, standby);
  scene.servers[standby].erase();
  await startPointsman(scene, standby);
  await assertEncrypted(scene);
};

const move: Act = async (scene, roles) => {
  await switchover(scene, roles);
  await assertEncrypted(scene);
  const history = JSON.stringify(await scene.history(scene.judgedIndex));
  assert.ok(history.includes(`a test write through ${VIP} was accepted`), history);
};

const failover: Act = async (scene, { primary, standby }) => {
  await killForGood(scene, primary);
  await scene.writers.served(standby);
  await assertEncrypted(scene);
};

const wrongCertificate: Act = async (scene, { primary, standby }) => {
  const server = scene.servers[primary] as Redis;
  const present = (name: string): Promise<string> =>
    server.call("CONFIG", "SET", "tls-cert-file", `${TLS}/${name}.crt`, "tls-key-file", `${TLS}/${name}.key`);
  await present("other-ca");
  assert.match(await scene.checkAgents(), /TLS with \S+ failed.*that server's CA/);
  await server.dropStandby();
  await until("the standby refuses the primary", () =>
    readFileSync(scene.servers[standby].log).includes("certificate verify failed"),
  );
  assert.equal(await server.call("CLIENT", "LIST", "TYPE", "replica"), "");
  await present(primary);
  assert.equal(await scene.settle(), primary);
};

export function tlsCases(kind: string): Case[] {
  return casesOn(
    "tls",
    { ...ASYNC, databases: (servers, on) => configure(kind, servers, on) },
    { copy, move, failover, "wrong-certificate": wrongCertificate },
  );
}
