/**
 * What a new user starts with: machines with the .deb installed, a live shop on web-a and web-b, BIND with a key, a
 * mail server and a customer. The last three run on the router between the networks; nothing leads out of the lab.
 *
 * `LAB_LOGS` names a folder in which the logs stay.
 */
import assert from "node:assert/strict";
import { execFileSync, type SpawnOptions } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { startNameServer, testKey } from "../../../support/name-servers.js";
import { NetLab } from "../../../support/netns.js";
import type { Comparison } from "../../../support/true-status.js";
import { until } from "../../../support/until.js";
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
import { Customer, linesOf } from "./customer.js";
import { Machine, ROUTER } from "./machine.js";
import type { LoggedMail } from "./mail.js";
import type { Visit } from "./visitor.js";

export interface LabOptions {
  /** What the customer asks; at first, it leads to web-a. */
  readonly service: typeof NAME | typeof VIP;
  /** The machines that run from the start, besides web-a and web-b. */
  readonly machines: readonly MachineName[];
  /** Of the name's record, in seconds. Default 30. */
  readonly ttl?: number;
  /** How often a customer asks. Default 50. */
  readonly everyMs?: number;
  /** A release's package, which each machine installs. Default: this build's is in the machines' image. */
  readonly deb?: Buffer;
}

/** Where each machine has the output of tsig-keygen. */
export const KEY_FILE = "/root/tsig.key";
const NAMES = Object.keys(MACHINES);
/** Besides the shop's. */
const CUSTOMERS_MAX = 2;
export const TRUSTED = "/etc/ssl/certs/ca-certificates.crt";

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

export class Lab {
  /** Has terminal.log, client.log, mail.log, and each machine's journal as NAME/units.log. */
  readonly directory = mkdtempSync(join(process.env["LAB_LOGS"] ?? tmpdir(), "pointsman-lab-"));
  readonly machines = new Map<string, Machine>();
  readonly #net = NetLab.create({ sites: ROUTER + NAMES.length + CUSTOMERS_MAX, carriers: 0 });
  readonly #key = execFileSync("tsig-keygen", ["-a", "hmac-sha256", "pointsman"], {
    encoding: "utf8",
  });
  /** The key's secret, in base64. */
  readonly secret = /secret "(.*)"/.exec(this.#key)?.[1] ?? "";
  /** Of the shop. */
  readonly customer = new Customer(join(this.directory, "client.log"), "shop", () => this.#witnesses());
  #customers = 0;
  #everyMs = 0;
  #deb: Buffer | undefined;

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

  /** Runs the `ssh` lines that `init` printed on that machine. The lab has no SSH server, so a function stands in. */
  deploy(from: Machine, lines: readonly string[]): void {
    const hosts = [...this.machines.values()].map(
      ({ name }) => `*@${MACHINES[name][0]}) ${this.directory}/${name}/shell -c "$2";;`,
    );
    const script = `ssh() { case $1 in ${hosts.join(" ")} *) false;; esac; }\n${lines.join("\n")}`;
    execFileSync("sh", ["-ec", script], { cwd: from.outside("/root"), stdio: "pipe" });
  }

  /** Boots a new machine with the package, and brings the DNS key. */
  async add(name: MachineName, addresses?: readonly string[]): Promise<Machine> {
    const number = ROUTER + 1 + NAMES.indexOf(name);
    const host = await Host.boot(this.#net, number, join(this.directory, name));
    const machine = new Machine(name, this.#net, number, host, this.#deb === undefined);
    this.machines.set(name, machine);
    await machine.switchOn(addresses);
    if (this.#deb !== undefined) {
      machine.write("/tmp/pointsman.deb", this.#deb);
      machine.hasRelease = true;
      await machine.run("dpkg --install /tmp/pointsman.deb; rm /tmp/pointsman.deb");
    }
    await machine.run("! command -v node");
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

  /** Changes a name's record, as a person would. */
  point(address: string, name = NAME): void {
    const input = `server ${NAME_SERVER}\nzone ${ZONE}\ndel ${name} A\nadd ${name} 30 A ${address}\nsend\n`;
    this.#net.run(ROUTER, "nsupdate", ["-y", `hmac-sha256:pointsman:${this.secret}`], { input });
  }

  mails(): readonly LoggedMail[] {
    return this.#lines("mail.log").map((line) => JSON.parse(line));
  }

  servedBy(site: string): Promise<readonly Visit[]> {
    return this.customer.servedBy(site);
  }

  undisturbed(site: string): Promise<void> {
    return this.customer.undisturbed(site);
  }

  /** Starts the customer of another group, which logs to NAME.log. `url`: as in visitor.ts. */
  addCustomer(name: string, url: string): Customer {
    const log = join(this.directory, `${name}.log`);
    this.#spawn(this.addClientMachine().number, "visitor", [log, url, String(this.#everyMs)]);
    return new Customer(log, name, () => this.#witnesses());
  }

  /** A machine outside all sites, for a test's own programs. */
  addClientMachine() {
    const number = ROUTER + NAMES.length + ++this.#customers;
    const [own, router] = [`10.9.${number}.1`, `10.9.${number}.254`];
    const peer = `peer eth0 netns ${this.#net.namespace(number)}`;
    const ip = (at: number, input: string): unknown => this.#net.run(at, "ip", ["-batch", "-"], { input });
    ip(ROUTER, `link add c${number} up type veth ${peer}\naddr add ${router}/24 dev c${number}\n`);
    ip(number, `addr add ${own}/24 dev eth0\nlink set eth0 up\nroute add default via ${router}\n`);
    const spawnClient = (command: string, args: readonly string[], options: SpawnOptions = {}) =>
      this.#net.spawn(number, command, args, options);
    return { number, address: own, spawnClient };
  }

  /** Those of this build that have been started, and are not cut off. */
  async #witnesses(): Promise<Comparison["witnesses"]> {
    const witnesses: Record<string, Comparison["witnesses"][string]> = {};
    for (const machine of this.machines.values()) {
      if (machine.hasRelease || !(await machine.hasReachableWitness())) continue;
      witnesses[`the witness on ${machine.name}`] = async () =>
        JSON.parse(await machine.run("pointsman status --json 2>/dev/null"));
    }
    return witnesses;
  }

  #spawn(number: number, program: string, words: readonly string[]): void {
    const path = fileURLToPath(new URL(`./${program}.js`, import.meta.url));
    this.#net.spawn(number, process.execPath, [path, ...words], { stdio: ["ignore", "ignore", "inherit"] });
  }

  #lines(file: string): string[] {
    return linesOf(join(this.directory, file));
  }

  async #start({ service, machines, ttl = 30, everyMs = 50, deb }: LabOptions): Promise<void> {
    this.#deb = deb;
    this.#everyMs = everyMs;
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
    this.#spawn(ROUTER, "mail", [directory]);
    this.#spawn(ROUTER, "visitor", [join(directory, "client.log"), `http://${service}`, String(everyMs)]);
    await until("the customer asks", () => this.#lines("client.log").length > 0);
    await until("the mail server has its CA", () => this.#lines("mail-ca.crt").length > 0);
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
