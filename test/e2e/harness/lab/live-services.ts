/** The further services of docs/start/add-service.md, as they run before Pointsman knows of them. */
import { readFileSync } from "node:fs";
import { MACHINES } from "./addresses.js";
import type { Customer } from "./customer.js";
import type { Lab } from "./lab.js";
import type { Machine } from "./machine.js";

export const API_NAME = "api.example.com";
export const WORKER = "api-worker.service";
export const DB_NAME = "db.example.com";
export const DB_ADDRESS = "10.50.0.12";
export const DB_UNIT = "postgresql@15-main";
/** The configuration of eth1 on the database's hosts. */
export const NETWORK_FILE = "/etc/systemd/network/eth1.network";

const SITES = ["a", "b"] as const;
const enabled = (lines: string): string => `[Service]\n${lines}\n[Install]\nWantedBy=multi-user.target`;

/** A web server of its own on both web hosts, and a worker that is enabled at site a. */
export async function startApi(lab: Lab): Promise<Customer> {
  for (const site of SITES) {
    const host = lab.machine(`web-${site}`);
    const conf = host.read("/etc/nginx/nginx.conf").replace("listen 80", "listen 8080");
    host.write("/etc/nginx/api.conf", conf.replace("nginx.pid", "api.pid"));
    await host.addUnits({
      "api.service": enabled("ExecStart=/usr/sbin/nginx -c /etc/nginx/api.conf -g 'daemon off;'"),
      [WORKER]: enabled("ExecStart=/bin/sleep infinity\nRestart=always"),
    });
    await host.run(`systemctl enable --now api ${site === "a" ? WORKER : ""}`);
  }
  lab.point(MACHINES["web-a"][0], API_NAME);
  const customer = lab.addCustomer("api", `http://${API_NAME}:8080`);
  await customer.servedBy("a");
  return customer;
}

export function sql(host: Machine, query: string): Promise<string> {
  host.write("/tmp/query.sql", query);
  return host.run("cd /; timeout 20 runuser -u postgres -- psql -v ON_ERROR_STOP=1 -qAtf /tmp/query.sql");
}

/** Debian's PostgreSQL on both database hosts. That of site a gets the virtual `address` from systemd-networkd. */
export async function installDatabases(lab: Lab, address: string | null): Promise<void> {
  const units = ["postgresql.service", "postgresql@.service", "systemd-networkd.service"];
  for (const site of SITES) {
    const name = `db-${site}` as const;
    const host = await lab.add(name);
    await host.addUnits(
      Object.fromEntries(units.map((unit) => [unit, readFileSync(`/lib/systemd/system/${unit}`, "utf8")])),
    );
    const addresses = [MACHINES[name][1], ...(site === "a" && address !== null ? [address] : [])];
    host.write(
      NETWORK_FILE,
      `[Match]\nName=eth1\n[Network]\n${addresses.map((one) => `Address=${one}/24\n`).join("")}`,
    );
    await host.run(`sed -i '/^Also=/d; /^Alias=/d' /etc/systemd/system/systemd-networkd.service
      rm -rf /etc/postgresql/* /var/lib/postgresql/* /var/lib/postgresql/.pgpass
      pg_createcluster 15 main
      echo "listen_addresses = '*'" >> /etc/postgresql/15/main/postgresql.conf
      systemctl enable --now systemd-networkd ${DB_UNIT}`);
  }
}

/** A database at a virtual address, whose customer both hosts admit. */
export async function startDatabase(lab: Lab): Promise<Customer> {
  await installDatabases(lab, DB_ADDRESS);
  for (const site of SITES)
    await lab
      .machine(`db-${site}`)
      .run(`echo 'host postgres shop 10.9.0.0/16 trust' >> /etc/postgresql/15/main/pg_hba.conf
      pg_ctlcluster 15 main reload`);
  await sql(
    lab.machine("db-a"),
    `CREATE USER shop; CREATE TABLE visits (at timestamptz);
    CREATE FUNCTION visit() RETURNS text SECURITY DEFINER LANGUAGE sql AS
      $$ INSERT INTO visits VALUES (now()) RETURNING substr(pg_read_file('/etc/hostname'), 4, 1) $$;`,
  );
  const customer = lab.addCustomer("db", `postgresql://shop@${DB_ADDRESS}`);
  await customer.servedBy("a");
  return customer;
}
