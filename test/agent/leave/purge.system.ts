/** The package's script for a purge, on a host with systemd and nftables. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { Host } from "../../e2e/harness/tickets/host.js";
import { INSTALLED, Systemd, skipWithoutSystemd } from "../../e2e/harness/tickets/systemd.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { NetLab } from "../../support/netns.js";
import { THIS } from "../../upgrade/packages.js";

const PURGE = `rm -f /usr/local/bin/pointsman; for step in remove purge; do sh ${INSTALLED}/.ci/release/debian/postrm $step; done`;
const TRACES = "find /etc/systemd -name '*pointsman*'; nft list tables";

test("a purge keeps the fence of a host that has not left, and otherwise nothing", {
  skip: skipWithoutSystemd(),
}, async (t) => {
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
  await machine.addUnits({ "mysql.service.d/zz-pointsman-empty.conf": "[Unit]" });
  assert.equal(await machine.run(PURGE), "");
  assert.equal(await machine.run(TRACES), "");
  await machine.run(
    "systemctl start worker; cd /etc/systemd/system; test -e worker.service.d/own.conf -a ! -e mysql.service.d",
  );
});
