/** The file that `agent units` writes for needrestart, evaluated by Perl on a host with systemd. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { Host } from "../../../e2e/harness/tickets/host.js";
import { Systemd, skipWithoutSystemd } from "../../../e2e/harness/tickets/systemd.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { NetLab } from "../../../support/netns.js";
import { until } from "../../../support/until.js";
import { THIS } from "../../../upgrade/packages.js";

const IDLE = "[Service]\nExecStart=/bin/sleep infinity";
const UNITS = {
  "worker.service": `[Unit]\nRequires=queue.service\n${IDLE}`,
  "queue.service": `[Unit]\nBindsTo=tunnel@a\\x2db.service\n${IDLE}`,
  "tunnel@a\\x2db.service": IDLE,
  "watched.service": IDLE,
  "by-pid.service": `[Service]\nExecStart=/bin/sh -c 'echo $$$$ > "/run/it\\'s.pid"; exec sleep infinity'`,
  "by-name.service": "[Service]\nExecStart=/usr/local/bin/a-rather-long-name infinity",
  "web.service": `[Service]\nExecStart=/usr/local/bin/node -e "net.createServer().listen(8001)"`,
  "other-web.service": `[Service]\nExecStart=/usr/local/bin/node -e "net.createServer().listen(8003)"`,
  "workers.service": IDLE,
};
/** Prints those of its arguments that needrestart would defer. */
const DEFERRED = `use strict; use warnings; our %nrconf;
for my $file (glob '/etc/needrestart/conf.d/zz-*') { eval do { local (@ARGV, $/) = $file; <> }; die $@ if $@; }
for my $unit (@ARGV) { print "$unit\\n" if grep { $unit =~ /$_/ } keys %{$nrconf{override_rc}}; }`;

test("needrestart spares what the groups depend on, even if it starts later, and nothing else", {
  skip: skipWithoutSystemd(),
}, async (t) => {
  const lab = NetLab.create({ sites: 2 });
  const directory = temporaryDirectory("needrestart");
  const host = await Host.boot(lab, 1, directory);
  const machine = new Systemd(host);
  t.after(() => {
    machine.powerOff();
    lab.destroy();
    removeDirectory(directory);
  });
  host.install(THIS);
  await machine.boot();
  const watch = [
    { unit: "watched" },
    { unit: "template@.service" },
    { pidFile: "/run/it's.pid" },
    { process: "a-rather-long-name" },
  ];
  const shop = { ports: { tcp: ["8000-8002"] }, services: [{ unit: "worker" }], watch };
  const file = { cluster: "acme", site: "a", witnesses: { w: "127.0.0.1:7400" }, groups: { shop } };
  writeFileSync(host.outside("/etc/pointsman/agent.yaml"), JSON.stringify(file));
  await machine.addUnits(UNITS);
  machine.write("/tmp/deferred.pl", DEFERRED);
  await machine.run("rm -rf /etc/needrestart; cp /bin/sleep /usr/local/bin/a-rather-long-name");
  assert.match(await machine.run("pointsman agent units"), /wrote \/etc\/needrestart\/conf.d\//);
  assert.doesNotMatch(await machine.run("pointsman agent units"), /wrote|removed/);

  await machine.run("systemctl start by-pid by-name web other-web");
  await until("both servers listen", () => machine.run("test $(ss -Hltn | wc -l) = 2"));
  const all = [...Object.keys(UNITS), "pointsman-shutdown-1.service"];
  const deferred = await machine.run(`perl /tmp/deferred.pl ${all.map((unit) => `'${unit}'`).join(" ")}`);
  assert.deepEqual(
    deferred.split("\n"),
    all.filter((unit) => !["other-web.service", "workers.service"].includes(unit)),
  );
});
