/** One host's part of `pointsman leave`, from the agent's sandbox, with real systemd, nftables and nginx. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { GroupFault } from "../../../src/agent/host/preflight-checks.js";
import { managedFile } from "../../../src/agent/host/systemd/database-units.js";
import type { Departure, LeavePlan, LeaveRole } from "../../../src/agent/leave/contract.js";
import { STANDBY } from "../../../src/kinds/databases/redis/seal.js";
import { Host } from "../../e2e/harness/tickets/host.js";
import { INSTALLED, Systemd, skipWithoutSystemd } from "../../e2e/harness/tickets/systemd.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { NetLab } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { THIS } from "../../upgrade/packages.js";

const HOLDER = join(INSTALLED, relative(THIS, fileURLToPath(new URL("./holder.js", import.meta.url))));
const FILE = "/etc/pointsman/agent.yaml";
const VIP = "10.50.0.10";
const DISK = "/srv/shop-data";
const MOUNT = "srv-shop\\x2ddata.mount";
/** Longer than a lease of holder.ts, and than an address's lifetime. */
const LAPSE_MS = 6500;
const WANTED = "[Install]\nWantedBy=multi-user.target";

const HEAD = `# Ours.\ncluster: my-shop\nsite: a\nwitnesses: { w: "127.0.0.1:7400" }\n`;
const SHOP = `  shop:
    addresses: [{ address: ${VIP}/24, interface: vip0 }]
    ports: { tcp: [8081] }
    services: [{ unit: '${MOUNT}' }, { unit: worker.service }, { unit: report.timer }]
`;
const API = "  # The other one.\n  api:\n    ports: { tcp: [8082] } # nginx too\n";

class Machine extends Systemd {
  readonly #lab: NetLab;

  constructor(host: Host, lab: NetLab) {
    super(host);
    this.#lab = lab;
  }

  async install(): Promise<void> {
    await this.boot();
    await this.run(`echo 'tmpfs ${DISK} tmpfs noauto' > /etc/fstab; ip link add vip0 type veth peer vip1
      ip link set vip0 up; ip link set vip1 up; install -d /var/lib/nginx`);
    this.serve([8081, 8082]);
    await this.addUnits({
      "worker.service": `[Service]\nExecStart=/bin/sleep infinity\n${WANTED}`,
      "report.service": "[Service]\nType=oneshot\nExecStart=/bin/true",
      "report.timer": "[Timer]\nOnActiveSec=1h",
      "nginx.service": readFileSync("/lib/systemd/system/nginx.service", "utf8"),
      "nftables.service": readFileSync("/lib/systemd/system/nftables.service", "utf8"),
      "pointsman-fence.service": readFileSync(join(THIS, "examples/systemd/pointsman-fence.service"), "utf8"),
      "pointsman-agent.service.d/test.conf": `[Service]\nExecStart=\nExecStart=/usr/local/bin/node ${HOLDER}
ExecReload=\nExecReload=/bin/touch /run/reloaded\nPIDFile=`,
    });
  }

  serve(ports: readonly number[]): void {
    const listens = ports.map((port) => `listen ${port};`).join(" ");
    this.write(
      "/etc/nginx/nginx.conf",
      `pid /run/nginx.pid; events {} http { server { ${listens} return 200 ok; } }`,
    );
  }

  async start(groups: string, primary: string): Promise<void> {
    writeFileSync(this.outside(FILE), `${HEAD}groups:\n${groups}`);
    await this.run(`echo ${primary} > /run/primary; pointsman agent units
      systemctl enable --now nginx pointsman-fence pointsman-agent`);
    await this.listens();
    if (primary.includes("shop"))
      await until("shop serves", () => this.run("systemctl is-active report.timer"));
  }

  async listens(): Promise<void> {
    await until("the agent listens", () => this.run("ss -Hltn | grep :9000"), { timeoutMs: 60_000 });
  }

  async call<T>(...call: unknown[]): Promise<T> {
    return JSON.parse(await this.run(`curl -sS -d '${JSON.stringify(call)}' 127.0.0.1:9000`));
  }

  /** The agent may end before it has answered `finish`. */
  async leave(together: readonly Departure[]): Promise<void> {
    for (const { group } of [...together, ...together])
      assert.equal(await this.call("release", group, together), null);
    assert.equal(await this.call("finish").catch(() => null), null);
  }

  /** The kernel's addresses and rules belong to the lab, so a reboot has to remove them. */
  async reboot(): Promise<void> {
    await this.run(
      "systemctl kill -s STOP pointsman-agent || :; nft flush ruleset; ip xfrm policy flush; ip address flush dev vip0",
    );
    this.powerOff();
    await this.boot();
  }

  /** Asks from the other site, `times` times. Resolves with the number of failures. */
  async failures(port: number, times = 1): Promise<number> {
    const ask = `curl -sf --noproxy '*' -m ${times === 1 ? 1 : 5} -o /dev/null ${this.#lab.address(1)}:${port}`;
    const script = `n=0; for i in $(seq ${times}); do ${ask} || n=$((n+1)); sleep 0.05; done; exit $n`;
    const [failures] = await once(this.#lab.spawn(2, "sh", ["-c", script], { stdio: "ignore" }), "exit");
    return failures;
  }

  states(): Promise<string> {
    return this.run(`systemctl is-active '${MOUNT}' worker report.timer nginx | xargs`);
  }

  async assertRetired(tables = ""): Promise<void> {
    await until("the agent has stopped", () => !this.hasProcesses("pointsman-agent.service"));
    assert.equal(
      await this.run("systemctl is-enabled pointsman-agent pointsman-fence | xargs"),
      "disabled disabled",
    );
    assert.equal(
      await this.run(
        "nft list tables; ip xfrm policy; find /etc/systemd -name '*-pointsman-*' -o -name '*-lease*'",
      ),
      tables,
    );
    assert.equal(this.read(FILE).replace(/^ +#.*\n/gm, ""), HEAD);
  }
}

function onHost(name: string, body: (host: Machine) => Promise<void>, ...programs: string[]): void {
  test(name, {
    skip: skipWithoutSystemd() || skipWithout("/usr/sbin/nginx", "curl", ...programs),
  }, async () => {
    const lab = NetLab.create({ sites: 2 });
    const directory = temporaryDirectory("leave");
    const host = await Host.boot(lab, 1, directory);
    const machine = new Machine(host, lab);
    try {
      host.install(THIS);
      await machine.install();
      await body(machine);
    } catch (error) {
      process.stderr.write(readFileSync(machine.log, "utf8").slice(-3000));
      throw error;
    } finally {
      machine.powerOff();
      lab.destroy();
      removeDirectory(directory);
    }
  });
}

function as(role: LeaveRole, ...groups: string[]): Departure[] {
  return groups.map((group) => ({ group, role }));
}

onHost("a primary serves without a gap, and after a reboot, even if its entry is put back", async (host) => {
  await host.start(SHOP + API, "shop");
  host.write("/etc/network/interfaces", "iface vip0 inet static\n  address 10.50.0.2/24\n");
  const plan = await host.call<LeavePlan>("describe", "shop", as("primary", "shop"));
  assert.deepEqual(plan.obstacles, []);
  assert.match(plan.settings.join(), /interfaces:\n +iface vip0 inet static\n +address 10.50.0.10\/24$/);
  const workerPid = (): Promise<string> => host.run("systemctl show -p MainPID worker");
  const before = await workerPid();
  const failures = host.failures(8081, 200);
  await host.leave(as("primary", "shop"));
  await sleep(LAPSE_MS);
  assert.equal(await failures, 0);
  assert.equal(await workerPid(), before);
  assert.match(await host.run(`ip address show to ${VIP}`), /valid_lft forever/);
  assert.equal(host.read(FILE), `${HEAD}groups:\n${API}`);
  assert.equal(await host.failures(8082), 1, "the other group is still fenced");
  await host.run("test -e /run/reloaded; systemctl stop pointsman-agent");
  assert.deepEqual([await host.failures(8081), await host.failures(8082)], [0, 1]);

  writeFileSync(host.outside(FILE), `${HEAD}groups:\n${SHOP}${API}`);
  await host.reboot();
  await host.listens();
  assert.equal(await host.states(), "active active active active");
  assert.deepEqual([await host.failures(8081), await host.failures(8082)], [0, 1]);
  assert.match(await host.run("pointsman agent units"), /shop has left Pointsman/);

  const refused = await host.call<LeavePlan>("describe", "api", as("standby", "api"));
  assert.match(
    refused.obstacles.join(),
    /nginx.service .* also listens on 8081, perhaps for another service/,
  );
  assert.match(await host.call("release", "api", as("standby", "api")), /remove port 8082/);
  assert.deepEqual([await host.failures(8081), await host.failures(8082)], [0, 1]);
  host.serve([8081]);
  await host.run("systemctl reload nginx; while ss -Hltn | grep -q :8082; do sleep 0.1; done");
  await host.leave(as("standby", "api"));
  await host.assertRetired("table inet pointsman.shut.my-shop.api");
  assert.equal(await host.states(), "active active active active");
});

onHost("a standby starts nothing, now or after a reboot", async (host) => {
  await host.start(SHOP + API, "");
  const both = as("standby", "shop", "api");
  host.serve([8081, 8082, 80]);
  await host.run("systemctl restart nginx");
  assert.match((await host.call<LeavePlan>("describe", "api", both)).obstacles.join(), /also listens on 80,/);
  host.serve([8081, 8082]);
  await host.run("systemctl restart nginx");
  host.write("/etc/network/interfaces", `iface vip0 inet static\n  address ${VIP}/24\n`);
  await host.addUnits({
    "app.service": `[Unit]\nWants=worker.service\nRequires=pointsman-fence.service\n[Service]\nExecStart=/bin/sleep infinity\n${WANTED}`,
  });
  await host.run(`systemctl enable worker app; ip address add ${VIP}/24 dev vip0`);
  const { steps, warnings, obstacles } = await host.call<LeavePlan>("describe", "shop", both);
  assert.match(steps.join("\n"), /^stop and disable nginx.service/m);
  assert.match(warnings.join(), /interfaces gives this standby 10.50.0.10/);
  for (const obstacle of [
    /has 10.50.0.10 on vip0/,
    /app.service would start worker/,
    /app.service depends on pointsman-fence/,
  ])
    assert.match(obstacles.join(), obstacle);
  assert.match(await host.call("release", "shop", both), /app.service would start worker/);
  await host.run("systemctl disable app; rm /etc/systemd/system/app.service");
  assert.match(
    await host.call("release", "shop", both),
    /has 10.50.0.10 on vip0.*remove it from \/etc\/network\/interfaces/,
  );
  await host.run(`ip address del ${VIP}/24 dev vip0`);
  await host.leave(both);
  await host.assertRetired();
  assert.equal(await host.states(), "inactive inactive inactive inactive");
  await host.reboot();
  assert.equal(await host.states(), "inactive inactive inactive inactive");
  assert.equal(await host.run("nft list tables"), "");
});

const OPEN = "systemctl disable --now pointsman-shut-my-shop.shop";
/** The group has managed units too, and nothing listens on 8083 until `startLate`. */
const WITH_LATE = SHOP.replace("[8081]", "[8081, 8082, 8083]");

async function startLate(host: Machine): Promise<void> {
  const server = "require('http').createServer((_, r) => r.end()).listen(8083)";
  await host.addUnits({
    "late.service": `[Service]\nExecStart=/usr/local/bin/node -e "${server}"\n${WANTED}`,
  });
  await host.run("systemctl enable --now late");
  await until("the late program answers its own host", () => host.run("curl -sf 127.0.0.1:8083"));
}

onHost(
  "a port whose program was not found stays shut, until the command that the leave names",
  async (host) => {
    await host.start(WITH_LATE, "");
    host.write("/etc/nftables.conf", "flush ruleset\n");
    await host.run("systemctl enable --now nftables; systemctl restart pointsman-agent");
    await host.listens();
    const plan = await host.call<LeavePlan>("describe", "shop", as("standby", "shop"));
    await host.leave(as("standby", "shop"));
    await until("the agent has stopped", () => !host.hasProcesses("pointsman-agent.service"));
    await startLate(host);
    assert.equal(await host.failures(8083), 1);
    assert.ok(plan.steps.includes("remove the firewall rules for port 8081, 8082"), plan.steps.join());
    for (const text of [plan.warnings.join(), readFileSync(host.log, "utf8")])
      assert.match(text, new RegExp(`port 8083 stays shut.*\`${OPEN}\``));

    const isShutAfter = async (what: string): Promise<void> => {
      await until(`the rules are back after ${what}`, () => host.run("nft list tables | grep shut"));
      await until("the late program runs", () => host.run("curl -sf 127.0.0.1:8083"));
      assert.equal(await host.failures(8083), 1, what);
    };
    for (const line of ["reload nftables", "restart nftables", "stop nftables; systemctl start nftables"]) {
      await host.run(`systemctl ${line}`);
      await isShutAfter(line);
    }
    await host.run("systemctl disable nftables; systemctl start nginx");
    assert.equal(await host.failures(8081), 0, "a port whose program was disabled is shut");
    const purge = `rm -f /usr/local/bin/pointsman; sh ${INSTALLED}/.ci/release/debian/postrm purge`;
    assert.match(await host.run(purge), new RegExp(`^[^\\n]*${OPEN}.service$`));
    await host.reboot();
    await isShutAfter("a purge and a reboot");

    await host.run(OPEN);
    assert.equal(await host.failures(8083), 0);
    await host.reboot();
    assert.equal(await host.run(`${purge}; nft list tables; find /etc/systemd -name '*pointsman-shut*'`), "");
  },
);

/** The standby leaves shop with port 8083 shut, and then its agent starts again as the primary of `group`. */
async function comeBack(host: Machine, group: string, entry: string): Promise<void> {
  await host.start(WITH_LATE, "");
  await host.leave(as("standby", "shop"));
  await until("the agent has stopped", () => !host.hasProcesses("pointsman-agent.service"));
  await startLate(host);
  await host.run("rm /var/lib/pointsman-agent/left-shop");
  writeFileSync(host.outside(FILE), `${HEAD}groups:\n  ${group}:\n    ${entry}\n`);
  await host.run(`echo ${group} > /run/primary; pointsman agent units; systemctl start pointsman-agent`);
  await host.listens();
}

function report(host: Machine, group: string, memory: object, claim: object = {}): Promise<unknown> {
  return host.call("reclaimPorts", { groups: [{ group, ...memory, ...claim }] }, { [group]: memory });
}

const BY_ADDRESS = `addresses: [{ address: ${VIP}/24, interface: vip0 }]`;

onHost("a group that is added again takes its shut port over, once its gate is in effect", async (host) => {
  await comeBack(host, "web", "ports: { tcp: [8083] }");
  await report(host, "web", { seen: 0 });
  await report(host, "web", { seen: 1 }, { ungated: true });
  assert.equal((await host.failures(8083)) + (await host.failures(8083)) + (await host.failures(8083)), 3);
  // A standby that has only heard of the first primary.
  await report(host, "web", { seen: 0, ungated: false });
  await until("the primary serves", async () => (await host.failures(8083)) === 0);
  await until("nothing is left", () => host.run("! find /etc/systemd | grep pointsman-shut"));
});

onHost("a group that is back without ports loses its shut port, also from a saved firewall", async (host) => {
  await comeBack(host, "shop", BY_ADDRESS);
  await host.run("nft list table inet pointsman.shut.my-shop.shop > /run/saved.nft");
  assert.equal(await host.failures(8083), 1);
  await report(host, "shop", { seen: 1 });
  await until("the port is open", async () => (await host.failures(8083)) === 0);
  await until("nothing is left", () => host.run("! find /etc/systemd | grep pointsman-shut"));

  await host.run("nft -f /run/saved.nft");
  assert.equal(await host.failures(8083), 1);
  assert.deepEqual(await host.call("checkPorts"), []);
  assert.equal(await host.failures(8083), 0);

  await host.run("sed s/my-shop/other/ /run/saved.nft | nft -f -");
  const [fault] = await host.call<GroupFault[]>("checkPorts");
  await host.run(/`(.*)`/.exec(fault?.message ?? "")?.[1] ?? assert.fail("another cluster's is not named"));
  assert.equal(await host.failures(8083), 0);
});

onHost("a shut port that no group takes over is a fault while a program listens there", async (host) => {
  await comeBack(host, "web", BY_ADDRESS);
  const named = new RegExp(`port 8083 is shut.*\`${OPEN}\``);
  assert.match(await host.run("pointsman agent check || :"), named);
  await report(host, "web", { seen: 1 });
  const [fault] = await host.call<GroupFault[]>("checkPorts");
  assert.deepEqual([fault?.group, fault?.code, fault?.blocks], ["web", "hands_port_shut", true]);
  assert.match(fault?.message ?? "", named);
  assert.equal(await host.failures(8083), 1);
  await host.run("systemctl stop late");
  assert.deepEqual(await host.call("checkPorts"), []);
});

onHost("a primary that loses power in the middle serves again without a lease", async (host) => {
  await host.start(SHOP, "shop");
  // The lock keeps root's part from beginning.
  await host.run("systemd-run flock /var/lib/pointsman-agent sleep infinity");
  const interrupted = host.call("release", "shop", as("primary", "shop")).catch(() => "interrupted");
  await until("it has begun", () => host.run("cat /var/lib/pointsman-agent/left-shop"));
  await host.run("systemctl kill -s KILL pointsman-agent; rm /run/primary");
  assert.equal(await interrupted, "interrupted");
  assert.equal(await host.failures(8081, 100), 0);
  assert.equal(await host.states(), "active active active active");
  await host.reboot();
  await until("it has finished", () => host.run("grep true /var/lib/pointsman-agent/left-shop"), {
    timeoutMs: 60_000,
  });
  assert.equal(await host.states(), "active active active active");
  assert.match(await host.run(`ip address show to ${VIP}`), /valid_lft forever/);
  await host.leave(as("primary", "shop"));
  await host.assertRetired();
  assert.equal(await host.failures(8081), 0);
  assert.match(await host.run(`ip address show to ${VIP}`), /valid_lft forever/);
});

onHost(
  "Redis's unit keeps a managed server read-only without its agent, until the group leaves",
  async (host) => {
    const config = "/etc/redis/redis.conf";
    const mark = managedFile("/var/lib/pointsman-agent", "cache");
    const replaceAndWrite = (): Promise<string> =>
      host.run(`printf 'dir /var/lib/redis\\nappendonly yes\\n' > ${config}
      systemctl reset-failed; systemctl restart redis-server; redis-cli SET key 1`);
    const check = (): Promise<string> => host.run("pointsman agent check 2>&1 || :");
    await host.addUnits({
      "redis-server.service": readFileSync("/lib/systemd/system/redis-server.service", "utf8"),
    });
    // PrivateDevices needs these in the host's own /dev.
    await host.run("cd /dev; mkdir -p pts shm; ln -sf pts/ptmx ptmx");
    await host.start(
      `  cache:
    ports: { tcp: [6379] }
    database: { redis: { data: /var/lib/redis, unit: redis-server, hosts: { a: 127.0.0.1, b: 127.0.0.2 } } }
`,
      "",
    );
    await host.run(`echo '${STANDBY}' > ${config}.pointsman`);
    assert.equal(await replaceAndWrite(), "OK", "a server that is only observed is left alone");
    await host.run(`touch ${mark}`);
    assert.match(await replaceAndWrite(), /READONLY/);

    // As after an upgrade from a release that wrote no such drop-in.
    await host.run("rm /etc/systemd/system/redis-server.service.d/zz-*; systemctl daemon-reload");
    assert.match(await check(), /warn.*would start writable just after/i);
    await host.run("pointsman agent units");
    assert.doesNotMatch(await check(), /would start writable just after/);

    await host.run(`chown root: ${config}; chmod 644 ${config}; : > ${config}`);
    await assert.rejects(host.run("systemctl restart redis-server"));
    await host.run(`systemctl stop redis-server; chown redis: ${config}`);
    assert.match(await replaceAndWrite(), /READONLY/);
    await host.leave(as("standby", "cache"));
    assert.equal(await host.run("find /etc/systemd -path '*redis-server.service.d*'"), "");
  },
  "redis-server",
);
