/** MySQL and MariaDB with verified TLS. The account needs its certificate, and none names the moving address. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { parse, stringify } from "yaml";
import { makeCertificates } from "../../../support/database-certificates.js";
import { until } from "../../../support/until.js";
import type { Deployment } from "../tickets/deployment.js";
import { HOSTS, type HostName } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { switchover } from "./acts.js";
import { ASYNC, type Case, on as casesOn } from "./cases.js";
import type { Server } from "./kind.js";
import type { Instance } from "./mysql-instance.js";
import type { Act } from "./play.js";
import type { Servers } from "./scene.js";
import { rejoinAtOnce } from "./standby-acts.js";

const TLS = "/var/lib/mysql/tls";

function at(servers: Servers, site: HostName): Server & Instance {
  return servers[site] as Server & Instance;
}

function useCertificate(on: Deployment, site: HostName, name: string): Promise<void> {
  return on
    .host(site)
    .run(["sh", "-ec", `cd ${TLS}; cp -p $0.crt server.crt; cp -p $0.key server.key`, name]);
}

/** Site b is empty, so its copy needs the certificates too. */
async function databases(servers: Servers, on: Deployment): Promise<void> {
  for (const site of HOSTS) {
    const host = on.host(site);
    const file = host.outside("/etc/pointsman/agent.yaml");
    const agent = parse(readFileSync(file, "utf8"));
    const keys = agent.groups[GROUP].database[at(servers, site).isMysql ? "mysql" : "mariadb"];
    keys.tls = { caFile: `${TLS}/ca.crt`, certFile: `${TLS}/pointsman.crt`, keyFile: `${TLS}/pointsman.key` };
    writeFileSync(file, stringify(agent));
    const names = Object.fromEntries(HOSTS.map((one) => [one, `IP:${keys.hosts[one].split(":")[0]}`]));
    if (site === "a") makeCertificates(host.outside(TLS), names, "mysql");
    else execFileSync("cp", ["-a", on.host("a").outside(TLS), host.outside(TLS)]);
    await useCertificate(on, site, site);
    appendFileSync(
      host.outside(keys.config),
      `ssl_ca=${TLS}/ca.crt\nssl_cert=${TLS}/server.crt\nssl_key=${TLS}/server.key\n`,
    );
  }
  await servers.a.create();
  await at(servers, "a").sql("ALTER USER pointsman@'%' REQUIRE X509");
}

const wrongCertificate: Act = async (scene, { primary, standby }) => {
  const [source, replica] = [at(scene.servers, primary), at(scene.servers, standby)];
  const present = async (name: string): Promise<void> => {
    await useCertificate(scene.on, primary, name);
    await source.sql(source.isMysql ? "ALTER INSTANCE RELOAD TLS" : "FLUSH LOCAL SSL");
  };
  // It is from the right CA, but has another host's name.
  await present(standby);
  assert.match(await scene.checkAgents(), /does not match.*for the name in `hosts/);
  await source.dropStandby();
  await until("the replica refuses the primary", () =>
    readFileSync(replica.log).includes("SSL connection error"),
  );
  assert.deepEqual(
    await source.sql("SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog%'"),
    [],
  );
  await present(primary);
};

export const MYSQL_TLS_CASES: readonly Case[] = casesOn(
  "tls",
  { ...ASYNC, databases },
  { "copy-and-move": switchover, failover: rejoinAtOnce, "wrong-certificate": wrongCertificate },
);
