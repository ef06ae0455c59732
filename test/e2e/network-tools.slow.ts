/**
 * The gate beside Debian's ufw, netplan, firewalld and NetworkManager. They run in the pairs that Ubuntu and RHEL use.
 * Each is enabled, reloaded and restarted at the standby and at the primary, and then both hosts reboot.
 *
 * One customer asks at the virtual address. Two more ask at each host's own address, where only the gate stops them.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { MACHINES, routerOf, VIP } from "./harness/lab/addresses.js";
import type { Customer } from "./harness/lab/customer.js";
import { Lab, skipLab } from "./harness/lab/lab.js";
import type { Machine } from "./harness/lab/machine.js";
import { installNetworkTools, skipWithoutNetworkTools } from "./harness/lab/network-tools.js";
import { commandsOf, invitationOf, play } from "./harness/lab/transcript.js";

const OPTIONS = { skip: skipLab() || skipWithoutNetworkTools(), timeout: 1_500_000 };
const INIT = `pointsman init ${VIP}/24 --serving 10.1.0.10 --standby 10.2.0.10 --check /health --cluster shop --site a --dir pointsman-tls`;
const PORTS = "    ports: { tcp: 80, allow: witnesses, refuse: reset }";

const portsIn = (output: string): string[] =>
  [...new Set([...output.matchAll(/blocks? port (\d+)\/tcp/g)].map(([, port = ""]) => port))].sort();
const commandsIn = (output: string): string[] =>
  [...output.matchAll(/to everybody with `(.*)`/g)].map(([, command = ""]) => command);

class Scene {
  primary: "a" | "b" = "a";
  readonly #t: TestContext;
  readonly #lab: Lab;
  readonly #direct = new Map<string, Customer>();

  constructor(t: TestContext, lab: Lab) {
    this.#t = t;
    this.#lab = lab;
  }

  get standby(): "a" | "b" {
    return this.primary === "a" ? "b" : "a";
  }

  host(site: string): Machine {
    return this.#lab.machine(`web-${site}`);
  }

  /** Call once the gates are in effect. */
  addDirectCustomers(): void {
    for (const site of ["a", "b"] as const)
      this.#direct.set(site, this.#lab.addCustomer(site, `http://${MACHINES[`web-${site}`][0]}`));
  }

  isReady(): Promise<void> {
    const ready = new RegExp(`primary ${this.primary} .*ready: would fail over to ${this.standby}`, "s");
    return this.#lab.machine("c").shows("status", ready);
  }

  /** The standby must serve nobody, and nothing may move. Resolves with the customer's visits that went wrong. */
  async #steadily(body: () => Promise<unknown>): Promise<string[]> {
    const direct = this.#direct.get(this.standby);
    const known = direct?.visits().length;
    const decisions = (): Promise<string> =>
      this.#lab.machine("c").run("pointsman history | grep -E ' decision ' | tail -1 | tr -s ' '");
    const before = await decisions();
    await body();
    const visits = await this.#lab.servedBy(this.primary);
    const served = [...visits, ...(direct?.visits().slice(known) ?? [])];
    assert.equal(served.filter(({ site }) => site === this.standby).length, 0);
    assert.equal(await decisions(), before);
    return visits.flatMap(({ failure }) => failure ?? []);
  }

  /** Types the lines at the standby, where no customer may notice, and at the primary, where none may fail. */
  async atBoth(linesFor: (addresses: readonly [string, string]) => readonly string[]): Promise<void> {
    const lines = (site: "a" | "b"): readonly string[] => linesFor(MACHINES[`web-${site}`]);
    const atStandby = (): Promise<string> => this.host(this.standby).run(lines(this.standby).join("\n"));
    assert.deepEqual(await this.#steadily(atStandby), []);
    const host = this.host(this.primary);
    for (const line of lines(this.primary)) {
      const failures = await this.#steadily(() => host.run(line));
      // The tools themselves drop packets for a moment, which the customer's kernel sends again.
      assert.deepEqual(
        failures.filter((one) => !one.includes("was dropped")),
        [],
        line,
      );
      this.#t.diagnostic(
        `${failures.length} connections were delayed by: ${line.split("\n").at(-1)?.trim()}`,
      );
    }
    for (const site of ["a", "b"])
      assert.doesNotMatch(await this.host(site).run("journalctl -u pointsman-agent"), /hands_gate_lost/);
  }

  /** The standby reboots, then takes over from the rebooting primary. `isActive` must succeed on both afterwards. */
  async rebootBoth(isActive: string): Promise<void> {
    const isBack = async (site: string): Promise<void> => {
      await until(`${site} has its tools again`, () => this.host(site).run(`${isActive}; echo yes`), {
        everyMs: 1000,
      });
      assert.deepEqual(portsIn(await this.host(site).type("pointsman agent check").succeeds()), []);
    };
    const failures = await this.#steadily(async () => {
      await this.host(this.standby).reboot();
      await isBack(this.standby);
      await this.isReady();
    });
    assert.deepEqual(failures, []);
    const former = this.host(this.primary);
    await former.shutDown();
    former.switchOff();
    this.primary = this.standby;
    const sites = (await this.#lab.servedBy(this.primary)).flatMap(({ site }) => site ?? []);
    assert.match(sites.join(""), new RegExp(`^${this.standby}*${this.primary}+$`));
    const afterwards = await this.#steadily(async () => {
      await former.switchOn();
      await isBack(this.standby);
    });
    assert.deepEqual(afterwards, []);
    assert.equal(this.#direct.get(this.primary)?.visits().at(-1)?.site, this.primary);
  }
}

test("the host's firewall and network manager neither open the gate nor move the service", OPTIONS, (t) =>
  Lab.with({ service: VIP, machines: ["c"] }, async (lab) => {
    const scene = new Scene(t, lab);
    const [a, b] = [scene.host("a"), scene.host("b")];
    await Promise.all([a, b].map(installNetworkTools));

    await act(t, "init and join name the ports that ufw blocks, and their commands open them", async () => {
      await a.run("ufw allow 80/tcp; ufw --force enable");
      await lab.servedBy("a");
      const init = await a
        .type(`${INIT} --host 10.1.0.10`, (line) => (line === "> " ? "" : undefined))
        .succeeds();
      assert.deepEqual(portsIn(init), ["7400", "7401"]);
      await a.run(commandsIn(init).join("\n"));

      await b.run("ufw --force enable");
      const invite = a.type("pointsman invite witness --site b");
      const join = b.type(await invitationOf(invite));
      await until("join warns", () => commandsIn(join.output).length === 2);
      assert.deepEqual(portsIn(join.output), ["7400", "7401"]);
      await b.run(commandsIn(join.output).join("\n"));
      await Promise.all([join.succeeds(), invite.succeeds()]);
      await play(lab, commandsOf("web-a# pointsman invite witness\nc# sudo pointsman join …"));

      for (const [site, blocked] of Object.entries({ a: ["7404"], b: ["7404", "80"] })) {
        const invite = a.type(`pointsman invite agent --site ${site}`);
        const output = await scene
          .host(site)
          .type(await invitationOf(invite))
          .succeeds();
        await invite.succeeds();
        assert.deepEqual(portsIn(output), blocked);
        await scene.host(site).run(`${commandsIn(output).join("\n")}
          echo '${PORTS}' >>/etc/pointsman/agent.yaml; systemctl reload pointsman-agent`);
      }
      await play(lab, commandsOf("web-a# pointsman enable shop"));
      await scene.isReady();
      await lab.undisturbed("a");
      scene.addDirectCustomers();
    });

    await act(t, "ufw", () =>
      scene.atBoth(() => [
        "ufw disable; ufw --force enable; systemctl enable --now ufw",
        "ufw reload",
        "systemctl restart ufw",
      ]),
    );
    await act(t, "netplan", () =>
      scene.atBoth(([own, shared]) => {
        const eth0 = `{accept-ra: false, addresses: [${own}/24], routes: [{to: default, via: ${routerOf(own)}}]}`;
        const eth1 = `{accept-ra: false, addresses: [${shared}/24]}`;
        return [
          `umask 077; mkdir -p /etc/netplan
          echo 'network: {ethernets: {eth0: ${eth0}, eth1: ${eth1}}}' >/etc/netplan/50-lab.yaml
          umask 022; systemctl enable systemd-networkd; netplan apply`,
          "netplan apply",
          "systemctl restart systemd-networkd",
        ];
      }),
    );
    await act(t, "a reboot with ufw and netplan", () =>
      scene.rebootBoth("ufw status | grep -q ': active'; networkctl | grep -q 'eth1.*configured'"),
    );

    await act(t, "agent check names the ports that firewalld blocks, now or after a reload", async () => {
      const standby = scene.host(scene.standby);
      for (const host of [a, b])
        await host.run(`ufw disable; rm /etc/netplan/* /run/systemd/network/*
          systemctl disable --now ufw systemd-networkd.socket systemd-networkd`);
      // ufw also drops packets while it stops.
      await lab.servedBy(scene.primary);
      await standby.run("systemctl start firewalld; firewall-cmd --add-service=http");
      const check = await standby.run("pointsman agent check");
      assert.deepEqual(portsIn(check), ["7400", "7404", "80"]);
      assert.match(check, /after its next reload it will block port 80\//);
      await standby.run(commandsIn(check).join("\n"));
      assert.deepEqual(portsIn(await standby.run("pointsman agent check")), []);
      await standby.run("systemctl stop firewalld");
      await lab.undisturbed(scene.primary);
    });
    await act(t, "firewalld", () =>
      scene.atBoth(() => [
        `firewall-offline-cmd --add-port=80/tcp --add-port=7400-7404/tcp
        systemctl enable --now firewalld`,
        "firewall-cmd --reload",
        "systemctl restart firewalld",
      ]),
    );
    await act(t, "NetworkManager", () =>
      scene.atBoth(([own, shared]) => {
        const add = "nmcli connection add type ethernet ipv4.method manual ipv6.method ignore";
        return [
          "systemctl enable --now NetworkManager",
          `${add} con-name wan ifname eth0 ipv4.addresses ${own}/24 ipv4.gateway ${routerOf(own)}
          ${add} con-name lan ifname eth1 ipv4.addresses ${shared}/24
          nmcli connection up wan; nmcli connection up lan`,
          "systemctl reload NetworkManager; nmcli connection reload; nmcli device reapply eth1",
          "nmcli connection up lan",
          "systemctl restart NetworkManager",
        ];
      }),
    );
    await act(t, "a reboot with firewalld and NetworkManager", () =>
      scene.rebootBoth("firewall-cmd --state; nmcli -t device | grep -q '^eth1:ethernet:connected'"),
    );
  }),
);
