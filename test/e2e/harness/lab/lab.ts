/**
 * What a new user starts with: machines with the .deb installed, a live shop on web-a and web-b, BIND with a key, a
 * mail server and a customer. The last three run on the router between the networks; nothing leads out of the lab.
 *
 * `POINTSMAN_DEB` names a package to use instead of building one. `LAB_LOGS` names a folder in which the logs stay.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import type { Mail } from "../../../support/mail-server.js";
import { startNameServer, testKey } from "../../../support/name-servers.js";
import { NetLab } from "../../../support/netns.js";
import { until } from "../../../support/until.js";
import { THIS } from "../../../upgrade/packages.js";
import { Host } from "../tickets/host.js";
import { skipWithoutSystemd } from "../tickets/systemd.js";
import {
  bridgeOf,
  MACHINES,
  MAIL_SERVER,
  type MachineName,
  NAME,
  NAME_SERVER,
  routerOf,
  VIP,
  ZONE,
} from "./addresses.js";
import { Machine, ROUTER } from "./machine.js";
import type { Visit } from "./outside.js";

export interface LabOptions {
  /** What the customer asks; at first, it leads to web-a. */
  readonly service: typeof NAME | typeof VIP;
  /** The machines that run from the start, besides web-a and web-b. */
  readonly machines: readonly MachineName[];
  /** Of the name's record, in seconds. Default 30. */
  readonly ttl?: number;
}

/** Where each machine has the output of tsig-keygen. */
export const KEY_FILE = "/root/tsig.key";
const NAMES = Object.keys(MACHINES);
const TRUSTED = "/etc/ssl/certs/ca-certificates.crt";

const shop = (site: string): string => `pid /run/nginx.pid;
events {}
http {
  access_log off;
  keepalive_requests 1000000;
  server { listen 80; location = / { return 200 ${site}; } location = /health { return 200 ok; } location / { return 404; } }
}`;

export function skipLab(): string | false {
  const programs = ["sbin/named", "sbin/nginx", "bin/sudo", "bin/dbus-daemon", "bin/zstd", "bin/unzip"];
  const missing = programs.find((path) => !existsSync(`/usr/${path}`));
  return (
    skipWithoutSystemd() || (missing !== undefined && process.env["CI"] !== "true" && `needs /usr/${missing}`)
  );
}

let deb: Buffer | undefined;

export function packagedDeb(): Buffer {
  deb ??= buildDeb();
  return deb;
}

function buildDeb(): Buffer {
  const given = process.env["POINTSMAN_DEB"];
  if (given !== undefined) return readFileSync(given);
  const folder = temporaryDirectory("deb");
  try {
    const line = '.ci/release/deb "$0/$(npm pack --silent --ignore-scripts --pack-destination "$0")" "$0"';
    return readFileSync(execFileSync("sh", ["-ec", line, folder], { cwd: THIS, encoding: "utf8" }).trim());
  } finally {
    removeDirectory(folder);
  }
}

export class Lab {
  /** Has terminal.log, client.log, mail.log, and each machine's journal as NAME/units.log. */
  readonly directory = mkdtempSync(join(process.env["LAB_LOGS"] ?? tmpdir(), "pointsman-lab-"));
  readonly machines = new Map<string, Machine>();
  readonly #net = NetLab.create({ sites: ROUTER + NAMES.length, carriers: 0 });
  readonly #key = execFileSync("tsig-keygen", ["-a", "hmac-sha256", "pointsman"], {
    encoding: "utf8",
  });
  /** The key's secret, in base64. */
  readonly secret = /secret "(.*)"/.exec(this.#key)?.[1] ?? "";
  /** The visits before this one have been checked or excused. */
  #judged = 0;

  /** Runs `body` in a new lab, and removes that. */
  static async with(options: LabOptions, body: (lab: Lab) => Promise<void>): Promise<void> {
    const lab = new Lab();
    try {
      await lab.#start(options);
      await body(lab);
    } catch (error) {
      for (const name of lab.machines.keys())
        console.error(lab.#lines(`${name}/units.log`).slice(-4).join("\n"));
      console.error(lab.#lines("terminal.log").slice(-30).join("\n"));
      throw error;
    } finally {
      for (const machine of lab.machines.values()) machine.powerOff();
      lab.#net.destroy();
      if (process.env["LAB_LOGS"] === undefined)
        process.once("exit", () => rmSync(lab.directory, { recursive: true, force: true }));
    }
  }

  machine(name: string): Machine {
    return this.machines.get(name) ?? assert.fail(`the lab has no machine ${name}`);
  }

  /** Boots a new machine, installs the package, and brings the DNS key. */
  async add(name: MachineName, addresses?: readonly string[]): Promise<Machine> {
    const number = ROUTER + 1 + NAMES.indexOf(name);
    const host = await Host.boot(this.#net, number, join(this.directory, name));
    const machine = new Machine(name, this.#net, number, host);
    this.machines.set(name, machine);
    await machine.switchOn(addresses);
    machine.write("/tmp/pointsman.deb", packagedDeb());
    await machine.run("dpkg --install /tmp/pointsman.deb; rm /tmp/pointsman.deb; ! command -v node");
    machine.write(KEY_FILE, this.#key, 0o600);
    machine.write(TRUSTED, readFileSync(join(this.directory, "mail-ca.crt")));
    return machine;
  }

  /** The whole zone, by a transfer. */
  zone(): string {
    const records = this.#net.run(ROUTER, "dig", [`@${NAME_SERVER}`, "+noall", "+answer", ZONE, "AXFR"]);
    assert.match(records, /SOA/);
    return records;
  }

  /** Changes the name's record, as a person would. */
  point(address: string): void {
    const input = `server ${NAME_SERVER}\nzone ${ZONE}\ndel ${NAME} A\nadd ${NAME} 30 A ${address}\nsend\n`;
    this.#net.run(ROUTER, "nsupdate", ["-y", `hmac-sha256:pointsman:${this.secret}`], { input });
  }

  mails(): readonly Mail[] {
    return this.#lines("mail.log").map((line) => JSON.parse(line));
  }

  /** Waits until that site serves the customer steadily, and returns the visits since the last call. */
  async servedBy(site: string): Promise<readonly Visit[]> {
    const known = this.#lines("client.log").length;
    const look = (): readonly Visit[] | false => {
      const visits: Visit[] = this.#lines("client.log")
        .slice(this.#judged)
        .map((line) => JSON.parse(line));
      const latest = visits.slice(known - this.#judged).slice(-30);
      const isSteady = latest.length === 30 && latest.every((visit) => visit.site === site);
      return (
        isSteady && latest.some(({ connection, waiting }) => connection === "kept" && waiting === 0) && visits
      );
    };
    const visits = await until(`${site} serves the customer`, look, { everyMs: 500 });
    this.#judged += visits.length;
    return visits;
  }

  /** Since the last call of this or of `servedBy`, that site must have answered every request. */
  async undisturbed(site: string): Promise<void> {
    const others = (await this.servedBy(site)).filter((visit) => visit.site !== site);
    assert.equal(
      others.length,
      0,
      `${others.length} bad visits: ${JSON.stringify([others[0], others.at(-1)])}`,
    );
  }

  #lines(file: string): string[] {
    const path = join(this.directory, file);
    return existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
  }

  async #start({ service, machines, ttl = 30 }: LabOptions): Promise<void> {
    const net = this.#net;
    const { directory } = this;
    const routers = new Set(Object.values(MACHINES).flat().map(routerOf));
    const script = [
      "sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0",
      ...[NAME_SERVER, MAIL_SERVER.host].map((address) => `ip addr add ${address} dev lo`),
      // A bridge without a MAC address of its own changes it when a machine leaves.
      ...[...routers].flatMap((address) => [
        `ip link add ${bridgeOf(address)} address 02:00:00:00:00:fe up type bridge`,
        `ip addr add ${address}/24 dev ${bridgeOf(address)}`,
      ]),
    ];
    net.run(ROUTER, "sh", ["-ec", script.join("\n")]);
    await startNameServer("bind", {
      zone: ZONE,
      parent: directory,
      host: NAME_SERVER,
      port: 53,
      key: { ...testKey(), secret: Buffer.from(this.secret, "base64") },
      records: [`www ${ttl} A ${MACHINES["web-a"][0]}`, `mail A ${MAIL_SERVER.host}`],
      argvPrefix: ["ip", "netns", "exec", net.namespace(ROUTER)],
    });
    const outside = fileURLToPath(new URL("./outside.js", import.meta.url));
    net.spawn(ROUTER, process.execPath, [outside, directory, service], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    await until("the customer asks", () => this.#lines("client.log").length > 0);
    for (const site of ["a", "b"] as const) {
      const machine = await this.add(`web-${site}`);
      machine.write("/etc/nginx/nginx.conf", shop(site));
      await machine.run("systemctl enable --now nginx");
    }
    if (service === VIP) await this.machine("web-a").run(`ip addr add ${VIP}/24 dev eth1`);
    for (const name of machines) await this.add(name);
    await this.servedBy("a");
  }
}
