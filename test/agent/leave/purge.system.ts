/** The package's script for a purge, on a host with systemd and nftables. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { type TestContext, test } from "node:test";
import { Host } from "../../e2e/harness/tickets/host.js";
import { INSTALLED, Systemd, skipWithoutSystemd } from "../../e2e/harness/tickets/systemd.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { NetLab } from "../../support/netns.js";
import { THIS } from "../../upgrade/packages.js";

const PURGE = `rm -f /usr/local/bin/pointsman; for step in remove purge; do sh ${INSTALLED}/.ci/release/debian/postrm $step; done`;
const TRACES = "find /etc/systemd -name '*pointsman*'; nft list tables; ip xfrm policy";

async function boot(t: TestContext): Promise<{ host: Host; machine: Systemd }> {
  const lab = NetLab.create({ sites: 2 });
  const directory = temporaryDirectory("purge");
  const host = await Host.boot(lab, 1, directory);
  const machine = new Systemd(host);
  t.after(() => {
    machine.powerOff();
    lab.destroy();
    removeDirectory(directory);
  });
  host.install(THIS);
  await machine.boot();
  return { host, machine };
}

test("a purge keeps the fence of a host that has not left, and otherwise nothing", {
  skip: skipWithoutSystemd(),
}, async (t) => {
  const { host, machine } = await boot(t);
  const shop = { ports: { tcp: [80] }, services: [{ unit: "worker.service" }] };
  const file = { cluster: "acme", site: "a", witnesses: { w: "127.0.0.1:7400" }, groups: { shop } };
  writeFileSync(host.outside("/etc/pointsman/agent.yaml"), JSON.stringify(file));
  await machine.addUnits({
    "worker.service": "[Service]\nExecStart=/bin/sleep infinity",
    "worker.service.d/own.conf": "[Service]\nNice=1",
    "pointsman@w-a.service.d/override.conf": "[Service]\nNice=1",
  });
  await machine.run("pointsman agent units; pointsman agent fence --lay; systemctl enable pointsman-agent");

  assert.match(
    await machine.run(PURGE),
    /nft delete table inet pointsman-acme-a.*fence is kept.*`pointsman leave`/s,
  );
  assert.match(await machine.run(TRACES), /table inet pointsman-acme-a/);
  await assert.rejects(machine.run("systemctl start worker"));
  await machine.run("nft flush ruleset");
  assert.match(await machine.run(PURGE), /fence is kept/);
  await assert.rejects(machine.run("systemctl start worker"));

  await machine.run("rm /etc/systemd/system/worker.service.d/zz-*");
  const [lift = ""] =
    /ip xfrm .*/.exec(await machine.run(PURGE)) ?? assert.fail("the policies are not named");
  await machine.run(lift);
  await machine.addUnits({ "mysql.service.d/zz-pointsman-empty.conf": "[Unit]" });
  assert.equal(await machine.run(PURGE), "");
  assert.equal(await machine.run(TRACES), "");
  await machine.run(
    "systemctl start worker; cd /etc/systemd/system; test -e worker.service.d/own.conf -a ! -e mysql.service.d",
  );
});

test("a purge keeps the writes that a rejoin has set aside, says so, and deletes all other data", {
  skip: skipWithoutSystemd(),
}, async (t) => {
  const { machine } = await boot(t);
  const kept = [
    "/var/lib/pointsman-agent/databases/shop/lost/1f/000000010000000000000003",
    "/var/lib/pointsman/agent/databases/cache/lost/2e/dump.rdb",
  ];
  const others = ["epochs.json", "databases/shop/diverged.json", "databases/api/marker.json"];
  for (const file of [
    ...kept,
    ...others.map((one) => `/var/lib/pointsman-agent/${one}`),
    "/var/lib/pointsman/log/1",
  ])
    machine.write(file, "data");
  await machine.run("mkdir /var/lib/pointsman-agent/databases/api/lost");
  const said = await machine.run(PURGE);
  assert.deepEqual(
    (await machine.run("find /var/lib/pointsman* -type f -o -empty")).split("\n").sort(),
    kept,
  );
  assert.match(said, /cache\/lost\/2e is kept.*shop\/lost\/1f is kept/s);

  await machine.run(`rm -r ${kept.map((file) => dirname(file)).join(" ")}`);
  assert.equal(await machine.run(`${PURGE}; find /var/lib -maxdepth 1 -name 'pointsman*'`), "");
});
