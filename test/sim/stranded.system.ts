/** The configuration changes while a witness is cut off from the leader: its opinion must come to count again. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Clients } from "../../sim/clients.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { parsePlan } from "../../sim/fault-plan.js";
import { runSimulation } from "../../sim/run.js";
import { leads, World } from "../../sim/world.js";

function scene(smallParts = false) {
  const config = documentOf({ ...SMALL_CLUSTER, tickMs: 50 });
  const world = new World({ seed: 1, config, loss: 0, delayMs: [1, 2], ...(smallParts && { smallView: 1 }) });
  const clients = new Clients(world);
  // Long enough for the preferred witness to lead.
  world.run(15_000);
  const leader = world.processes.find(leads) ?? assert.fail("no leader");
  const [stranded, relay] = world.processes.filter((one) => one !== leader);
  assert.ok(stranded && relay);
  const elected: string[] = [];
  world.watch({
    onEffect: ({ id }, effect) => {
      if (effect.kind === "publish" && effect.event.kind === "role" && effect.event.role === "leader")
        elected.push(id);
    },
  });
  const cut = (from: { id: string }, to: { id: string }) =>
    world.network.impose(from.id, to.id, { cut: true });
  const changeConfig = () => {
    // The first request may only move the configuration into the cluster.
    for (let i = 0; i < 2; i++) {
      clients.ask({ wish: "apply", edit: "ttl", group: "shop", at: leader.id, patient: true });
      world.run(200);
    }
    assert.notEqual(stranded.witness?.config?.version, leader.witness?.config?.version);
  };
  return { world, leader, stranded, relay, elected, cut, changeConfig };
}

test("seed 7300083: the group leaves its dead site", () => {
  const file = new URL(
    "../../../sim/regressions/a-new-configuration-behind-a-cut-link.json",
    import.meta.url,
  );
  assert.equal(runSimulation({ plan: parsePlan(readFileSync(file, "utf8")) }).violation, null);
});

for (const [isTwoWay, smallParts] of [
  [true, false],
  [false, true],
]) {
  test(`a failover that needs the stranded witness happens: ${JSON.stringify({ isTwoWay, smallParts })}`, () => {
    const { world, leader, stranded, relay, elected, cut, changeConfig } = scene(smallParts);
    cut(leader, stranded);
    if (isTwoWay) cut(stranded, leader);
    world.outside.setHostile("shop/b/web", ["silent"], leader.id);
    world.run(5000);
    assert.deepEqual(elected, [], "a cut link alone changes no leader");
    changeConfig();
    world.outside.set("shop/a/web", "refused");
    world.run(8000);
    assert.deepEqual([elected, world.outside.name("shop")?.site], [[relay.id], "b"]);
  });
}

test("a witness that was down during the change catches up under the same leader", () => {
  const { world, leader, stranded, elected, cut, changeConfig } = scene();
  world.crash(stranded);
  changeConfig();
  world.run(5000);
  world.agenda.in(1000, cut(leader, stranded));
  world.start(stranded);
  world.run(5000);
  assert.deepEqual([elected, stranded.witness?.config?.version], [[], leader.witness?.config?.version]);
});

test("transfers for a witness that receives nothing become rare", () => {
  const { world, leader, stranded, relay, elected, cut, changeConfig } = scene();
  cut(leader, stranded);
  cut(relay, stranded);
  changeConfig();
  world.run(120_000);
  assert.ok(elected.length >= 2 && elected.length <= 6, `leaders: ${elected}`);
});
