/** The supplied units and the package's scripts on a host with systemd: who enables the fence, and who may lift it. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Host } from "../../../e2e/harness/tickets/host.js";
import { INSTALLED, Systemd, skipWithoutSystemd } from "../../../e2e/harness/tickets/systemd.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { NetLab } from "../../../support/netns.js";
import { until } from "../../../support/until.js";
import { THIS } from "../../../upgrade/packages.js";

const skip = skipWithoutSystemd();
const SCRIPTS = `${INSTALLED}/.ci/release/debian`;
const STATE = "systemctl is-enabled pointsman-fence || :; systemctl is-active pointsman-fence || :";
const SHOP = {
  group: "shop",
  addresses: [],
  routes: [],
  hooks: { drain: null, promote: null, demote: null },
  ports: { ports: [{ protocol: "tcp", from: 80, to: 80 }], allow: [], refuse: "reset" },
};

async function boot(t: TestContext): Promise<{ machine: Systemd; isServed: () => Promise<boolean> }> {
  const lab = NetLab.create({ sites: 2 });
  const directory = temporaryDirectory("fence-unit");
  const host = await Host.boot(lab, 1, directory);
  const machine = new Systemd(host);
  t.after(() => {
    machine.powerOff();
    lab.destroy();
    removeDirectory(directory);
  });
  host.install(THIS);
  await machine.boot();
  const groups = { shop: { ports: { tcp: [80] } } };
  const file = { cluster: "acme", site: "a", witnesses: { w: "127.0.0.1:7400" }, groups };
  writeFileSync(host.outside("/etc/pointsman/agent.yaml"), JSON.stringify(file));
  await machine.addUnits({
    "pointsman-fence.service": readFileSync(join(THIS, "examples/systemd/pointsman-fence.service"), "utf8"),
    "web.service": `[Service]\nExecStart=/usr/local/bin/node -e "http.createServer((_, answer) => answer.end()).listen(80)"`,
  });
  // A container's image may forbid packages to stop units.
  await machine.run("rm -f /usr/sbin/policy-rc.d; systemctl start web");
  const isServed = async (): Promise<boolean> => {
    const curl = lab.spawn(2, "curl", ["-s", "--noproxy", "*", "-m", "1", lab.address(1)], {
      stdio: "ignore",
    });
    return (await once(curl, "exit"))[0] === 0;
  };
  await until("the service answers", isServed);
  return { machine, isServed };
}

test("the fence at boot is enabled however the agent was set up, and that shuts nothing", {
  skip,
}, async (t) => {
  const { machine, isServed } = await boot(t);
  await machine.run("pointsman agent units");
  assert.equal(await machine.run(STATE), "disabled\ninactive", "nothing would open it yet");
  await machine.run(`systemctl enable pointsman-agent; sh ${SCRIPTS}/postinst configure 0.5.0`);
  assert.equal(await machine.run(STATE), "enabled\ninactive", "an upgrade, while the agent is stopped");
  assert.ok(await isServed());

  await machine.run("systemctl disable pointsman-fence pointsman-agent; systemctl start pointsman-agent");
  assert.equal(await machine.run(STATE), "enabled\ninactive", "a start");
  await until("the agent has begun", () => readFileSync(machine.log, "utf8").includes("of site a started"));
  await machine.run("systemctl disable pointsman-fence; systemctl reload pointsman-agent");
  assert.equal(await machine.run(STATE), "enabled\ninactive", "a reload");
  await machine.run("systemctl enable pointsman-agent; systemctl disable --now pointsman-agent");
  assert.equal(await machine.run(STATE), "enabled\ninactive", "a standby whose agent is disabled");
});

test("the package is not removed from a primary, whose lease ends even if a flush follows the kill of its unit", {
  skip,
}, async (t) => {
  const { machine, isServed } = await boot(t);
  const config = { cluster: "acme", agent: "a", site: "a", groups: [SHOP], watchdog: null };
  machine.write("/tmp/config", JSON.stringify(config));
  // The host's side of an agent, in the supplied unit's sandbox. It takes its orders from a pipe.
  const worker = `node ${INSTALLED}/dist/test/agent/host/worker.js "$$(cat /tmp/config)" <>/run/orders >/run/answers`;
  await machine.addUnits({
    "pointsman-agent.service.d/worker.conf": `[Service]\nExecStart=\nExecStart=/bin/sh -c 'exec ${worker}'\nRestart=no`,
  });
  await machine.run("mkfifo /run/orders; systemctl start pointsman-agent");
  let id = 0;
  const order = async (verb: string, more = {}): Promise<void> => {
    await machine.run(`echo '${JSON.stringify({ id: ++id, verb, group: "shop", ...more })}' > /run/orders`);
    await until(verb, () => machine.read("/run/answers").includes(`"id":${id},`));
  };
  await order("start");
  await order("arm", { forMs: 600_000 });
  await order("open");
  await assert.rejects(machine.run(`sh ${SCRIPTS}/prerm remove`), /serves shop.*`pointsman leave shop`/s);
  await machine.run("systemctl is-active pointsman-agent");
  assert.ok(await isServed());

  await until("the guard has a unit", () =>
    machine.run("systemctl list-units | grep 'pointsman-backstop.*running'"),
  );
  await order("arm", { slot: 1, forMs: 3000 });
  await order("open", { slot: 1, fresh: false });
  await machine.run("systemctl kill -s KILL pointsman-agent; nft flush ruleset");
  await until("the lease has ended", async () => !(await isServed()));
  assert.match(await machine.run("ip xfrm policy"), /dport 80\s+dir in action block/);

  await machine.run("systemctl start pointsman-agent");
  await order("start");
  await order("arm", { forMs: 600_000 });
  await machine.run(`sh ${SCRIPTS}/prerm remove; ! systemctl is-active pointsman-agent`);
});
