/** What the reader of docs/guides/application.md has already: Debian's archive, an ACME server, and a name. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { until } from "../../../support/until.js";
import { MACHINES, NAME_SERVER, WIKI } from "../lab/addresses.js";
import { type Lab, skipLab, TRUSTED } from "../lab/lab.js";
import { DB_UNIT } from "../lab/live-services.js";
import type { Machine } from "../lab/machine.js";

/** Filled by `.ci/install`. */
const PACKAGES = "/opt/pointsman-application";

export function skipWiki(): string | false {
  return (
    skipLab() || (!existsSync(PACKAGES) && process.env["CI"] !== "true" && `needs ${PACKAGES}, from .ci/long`)
  );
}

/** Lets `apt install` work without a network. */
export async function useArchive(host: Machine): Promise<void> {
  host.write(
    "/etc/apt/apt.conf.d/offline",
    `Dir::Cache::Archives "${PACKAGES}/archives"; Dir::State::Lists "${PACKAGES}/lists"; APT::Get::Assume-Yes true;`,
  );
  // The lab's machines do not run systemd-tmpfiles, which creates PHP-FPM's folder at boot.
  await host.addUnits({ "php8.2-fpm.service.d/run.conf": "[Service]\nRuntimeDirectory=php" });
  await host.run(`echo 'debconf debconf/frontend select Noninteractive' | debconf-set-selections
    rm -f /etc/apt/apt.conf.d/99needrestart`);
}

/** Gives nginx and PostgreSQL the state of a new installation. */
export async function prepareHost(host: Machine): Promise<void> {
  const units = ["postgresql.service", "postgresql@.service", "timers.target"];
  for (const path of ["/etc/nginx/nginx.conf", ...units.map((unit) => `/lib/systemd/system/${unit}`)])
    host.write(path, readFileSync(path));
  await useArchive(host);
  await host.run(`rm -rf /etc/postgresql/* /var/lib/postgresql/* /var/lib/postgresql/.pgpass
    systemctl add-wants multi-user.target timers.target
    systemctl restart nginx
    pg_createcluster 15 main
    systemctl enable --now ${DB_UNIT}`);
}

/** Starts Pebble, and has every machine trust it. `settings`: the lines of certbot's cli.ini that lead there. */
export async function startAcmeServer(lab: Lab): Promise<{ caFile: string; settings: string }> {
  lab.point(MACHINES["web-a"][0], WIKI);
  const { address, spawnClient } = lab.addClientMachine();
  const [certificate, privateKey, config, caFile] = ["pem", "key", "json", "ca"].map((ending) =>
    join(lab.directory, `pebble.${ending}`),
  ) as [string, string, string, string];
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble -addext";
  const files = ["-keyout", privateKey, "-out", certificate];
  execFileSync("openssl", [...request.split(" "), `subjectAltName=IP:${address}`, ...files], {
    stdio: "pipe",
  });
  const ports = { listenAddress: ":14000", managementListenAddress: ":15000", httpPort: 80, tlsPort: 443 };
  writeFileSync(config, JSON.stringify({ pebble: { ...ports, certificate, privateKey } }));
  // Without reuse, every renewal has to answer a challenge.
  const env = { ...process.env, PEBBLE_VA_NOSLEEP: "1", PEBBLE_WFE_NONCEREJECT: "0", PEBBLE_AUTHZREUSE: "0" };
  spawnClient("pebble", ["-config", config, "-dnsserver", `${NAME_SERVER}:53`], { env, stdio: "ignore" });
  const root = await until("Pebble has a root", async () => {
    const words = ["-fs", "--cacert", certificate, `https://${address}:15000/roots/0`];
    const curl = spawnClient("curl", words, { stdio: ["ignore", "pipe", "ignore"] });
    const [printed] = await Promise.all([curl.stdout && text(curl.stdout), once(curl, "close")]);
    return printed || undefined;
  });
  writeFileSync(caFile, root);
  for (const machine of lab.machines.values())
    appendFileSync(machine.outside(TRUSTED), `\n${root}${readFileSync(certificate, "utf8")}`);
  const settings = `server = https://${address}:14000/dir\nagree-tos = true\nregister-unsafely-without-email = true\n`;
  return { caFile, settings };
}

/** The administrator's own SSH login from one host to the other. */
export async function allowLogin(from: Machine, to: Machine): Promise<void> {
  await from.run(`ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
    ssh-keyscan ${MACHINES[to.name][0]} >> /root/.ssh/known_hosts`);
  appendFileSync(to.outside("/root/.ssh/authorized_keys"), from.read("/root/.ssh/id_ed25519.pub"));
}
