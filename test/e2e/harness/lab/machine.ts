/** A Debian machine of the lab, with systemd, a journal and D-Bus, and without Node.js or a checkout in its path. */
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { NetLab } from "../../../support/netns.js";
import { until } from "../../../support/until.js";
import type { Host } from "../tickets/host.js";
import { PATH, Systemd } from "../tickets/systemd.js";
import { bridgeOf, MACHINES, type MachineName, NAME_SERVER, routerOf } from "./addresses.js";
import { installedLayer } from "./image.js";
import { type Answerer, Terminal } from "./terminal.js";

/** Its number in the `NetLab`. */
export const ROUTER = 1;

const prepare = (name: string, hasPackage: boolean): string => `[ ! -e ../installed ] || exit 0
rm -rf usr/bin/node usr/sbin/policy-rc.d etc/resolv.conf etc/hostname etc/hosts
${hasPackage ? "cp lib/systemd/system/pointsman* ../units" : "rm -rf etc/pointsman var/lib/pointsman*"}
echo 'nameserver ${NAME_SERVER}' > etc/resolv.conf
echo ${name} > etc/hostname
printf '127.0.0.1 localhost\\n127.0.1.1 ${name}\\n' > etc/hosts
for unit in systemd-journald.service systemd-journald.socket dbus.service dbus.socket nginx.service \\
  network-pre.target network.target network-online.target; do cp /lib/systemd/system/$unit ../units; done
cd ../units
printf '[Unit]\\nDefaultDependencies=no\\nAfter=systemd-journald.service\\n[Service]\\nExecStart=journalctl -f -n all -o short-precise\\nStandardOutput=append:/var/log/units\\n' > log.service
printf '[Unit]\\nWants=systemd-journald.service dbus.service log.service\\n' >> basic.target`;

export class Machine extends Systemd {
  readonly name: MachineName;
  /** True: the installed package is a release, not this build. */
  hasRelease = false;
  #isConnected = false;
  readonly #net: NetLab;
  readonly #number: number;
  readonly #directory: string;

  /** `hasPackage`: this build is installed from the first boot. */
  constructor(name: MachineName, net: NetLab, number: number, host: Host, hasPackage: boolean) {
    super(host, prepare(name, hasPackage), hasPackage ? [installedLayer()] : []);
    this.name = name;
    this.#net = net;
    this.#number = number;
    this.#directory = host.directory;
  }

  /** Boots with only its own addresses and no firewall rules. `addresses` can be those of a lost machine. */
  async switchOn(addresses: readonly string[] = MACHINES[this.name]): Promise<void> {
    const number = this.#number;
    for (const [at, address] of addresses.entries()) {
      const peer = `peer eth${at} address 02:00:00:00:0${number}:0${at} netns ${this.#net.namespace(number)}`;
      this.#ip(
        ROUTER,
        `link add m${number}e${at} group ${number} master ${bridgeOf(address)} up type veth ${peer}`,
      );
      // systemd-networkd 252 fails to take over an address that has no broadcast address.
      this.#ip(number, `addr add ${address}/24 brd + dev eth${at}\nlink set eth${at} up`);
      if (at === 0) this.#ip(number, `route add default via ${routerOf(address)}`);
    }
    this.#net.run(number, "nft", ["flush", "ruleset"]);
    this.#net.run(number, "ip", ["xfrm", "policy", "flush"]);
    await this.boot();
    this.#isConnected = true;
    const enter = `exec env -i PATH=${PATH} HOME=/root TERM="$TERM" nsenter ${this.entering.join(" ")} bash "$@"`;
    writeFileSync(join(this.#directory, "shell"), `#!/bin/sh\n${enter}\n`, { mode: 0o755 });
  }

  /** A power cut: the machine answers nothing, not even with a reset. */
  switchOff(): void {
    this.#isConnected = false;
    this.#ip(ROUTER, `link del group ${this.#number}`);
    this.powerOff();
    writeFileSync(join(this.#directory, "shell"), `#!/bin/sh\necho '${this.name} is off' >&2\nexit 1\n`);
  }

  async reboot(): Promise<void> {
    await this.shutDown();
    this.switchOff();
    await this.switchOn();
  }

  /** Pulls its cables, or puts them back. */
  plug(isIn: boolean): void {
    this.#isConnected = isIn;
    this.#ip(ROUTER, `link set group ${this.#number} ${isIn ? "up" : "down"}`);
  }

  /** A witness that has crashed counts too, so that it is missed. */
  async hasReachableWitness(): Promise<boolean> {
    return this.#isConnected && (await this.run("systemctl list-units --no-legend 'pointsman@*'")) !== "";
  }

  /** Starts a command line; when that ends, it goes into the lab's terminal.log. */
  type(line: string, answer: Answerer = () => undefined): Terminal {
    const began = new Date();
    const terminal = new Terminal(this.entering, line, answer);
    void terminal.ended.then((exit) => {
      const end = `(exit ${exit}; ${Date.now() - began.getTime()} ms from ${began.toISOString()})`;
      appendFileSync(
        join(this.#directory, "../terminal.log"),
        `${this.name}# ${line}\n${terminal.output}${end}\n`,
      );
    });
    return terminal;
  }

  /** Waits until `pointsman COMMAND` prints that. */
  async shows(verb: string, pattern: RegExp): Promise<void> {
    const look = async (): Promise<boolean> => {
      assert.match(await this.run(`pointsman ${verb}`), pattern);
      return true;
    };
    await until(`${verb} shows it`, look, { everyMs: 1000 });
    // For the reader of the logs.
    await this.type(`pointsman ${verb}`).ended;
  }

  #ip(number: number, lines: string): void {
    this.#net.run(number, "ip", ["-batch", "-"], { input: `${lines}\n` });
  }
}
