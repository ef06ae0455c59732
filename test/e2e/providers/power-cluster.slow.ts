/** Real witnesses power a site off with the example hook, as `fence` and as `powerOff`. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { until } from "../../support/until.js";
import { withCluster } from "../harness/cluster.js";
import { GROUP, type Section, ZONE } from "../harness/document.js";
import { skipWithoutIpmi, startController } from "../harness/providers/ipmi.js";
import { closedLab, hookIn, PROVIDER, put, witnessMachines } from "../harness/providers/lab.js";
import { skipTickets, TicketsScene } from "../harness/tickets/scene.js";
import { TEST_OPTIONS } from "../harness/tickets/timings.js";

function powerHook(folder: string): Section {
  const hook = hookIn(folder, "power-fence");
  return { exec: [hook, "off"], rehearse: [hook, "rehearse"], timeout: "60s" };
}

const options = { skip: skipWithoutNetns() || skipWithoutIpmi() };

test("as `fence`, it runs in every switch, and a cut-off site leaves no primary", options, async (t) => {
  const lab = closedLab(t);
  const folder = scratchDirectory(t);
  const [a, b] = [await startController(t, lab, 1), await startController(t, lab, 2)];
  for (const [site, host] of Object.entries({ a, b }))
    put(join(folder, `fence/${GROUP}/${site}/host.conf`), host.options);
  const steps = { fence: { limit: 1 } };
  const group = {
    fence: powerHook(folder),
    route: [{ embedded: ZONE }],
    holdDown: "1s",
    stability: "1s",
    steps,
  };
  const setup = { machines: witnessMachines(lab), embeddedDns: true, groups: { [GROUP]: group } };
  await withCluster(setup, async (cluster) => {
    await cluster.settled("w-c", "a");
    assert.deepEqual([a.isOn(), b.isOn()], [true, true]);
    await cluster.kill("a/web");
    await cluster.settled("w-c", "b");
    assert.deepEqual([a.isOn(), b.isOn()], [false, true]);

    a.powerOn();
    await cluster.startService("a/web");
    await cluster.switchover("w-c", "a", "planned");
    await cluster.settled("w-c", "a");
    assert.deepEqual([a.isOn(), b.isOn()], [true, false]);

    b.powerOn();
    lab.isolate(1);
    await until("the group is on hold", async () => (await cluster.group("w-c")).mode === "hold");
    const { ticket, plan } = await cluster.group("w-c");
    assert.match(plan?.endReason ?? "", /fence/);
    assert.notEqual(ticket.status, "held");
    assert.deepEqual([a.isOn(), b.isOn()], [true, true]);
  });
});

test("as `powerOff`, it runs only for a silent primary", {
  skip: options.skip || skipTickets(),
}, async (t) => {
  const folder = scratchDirectory(t);
  const group = { failsafe: "always", powerOff: powerHook(folder) };
  const scene = await TicketsScene.create({ ...TEST_OPTIONS, others: 1, hooks: {}, group });
  t.after(() => scene.destroy());
  const { cluster } = scene;
  const { lab } = scene.network;
  const [a, b] = [await startController(t, lab, PROVIDER), await startController(t, lab, PROVIDER, 624)];
  for (const [site, host] of Object.entries({ a, b })) {
    put(join(folder, `fence/${GROUP}/${site}/host.conf`), host.options);
    host.powerOn(`kill -9 ${cluster.pid(`agent-${site}`)} ${cluster.pid(`service-${site}`)}`);
  }
  assert.equal(await scene.calm(), "a");
  await cluster.switchover("w-c", "b", "planned");
  await cluster.settled("w-c", "b");
  await until(
    "b needs no leader",
    async () => (await cluster.status("w-c")).groups[0]?.failsafe?.state === "available",
  );
  assert.deepEqual([a.isOn(), b.isOn()], [true, true]);
  lab.isolate(2);
  await cluster.settled("w-c", "a");
  assert.deepEqual([a.isOn(), b.isOn()], [true, false]);
  await scene.served("a");
});
