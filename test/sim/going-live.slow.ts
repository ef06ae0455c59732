/** A group that is introduced in stages: what changes while it waits must not move it unasked. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Clients } from "../../sim/clients.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { NAMES } from "../../sim/world/outside.js";
import { leads, World } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import type { ClusterConfig, GroupConfig } from "../../src/core/model/config.js";

/** Longer than an election, a switch, and the interval between two DNS lookups. */
const SETTLE_MS = 12_000;

function configOf(mode: GroupConfig["mode"], version: number): ClusterConfig {
  const document = documentOf({ ...SMALL_CLUSTER, tickMs: 50 });
  return { ...document, version, groups: document.groups.map((group) => ({ ...group, mode })) };
}

/** The name points to site a. */
function scene(mode: GroupConfig["mode"]) {
  const world = new World({ seed: 1, config: configOf(mode, 1), loss: 0, delayMs: [1, 2] });
  const clients = new Clients(world);
  world.outside.serve("shop", siteId("a"));
  world.run(SETTLE_MS);
  const leader = () => world.processes.find(leads) ?? assert.fail("no leader");
  const ask = (wish: "hold" | "resume" | "approve"): void => {
    clients.ask({ wish, group: "shop", to: siteId("a"), at: leader().id, patient: true });
    world.run(SETTLE_MS);
  };
  const status = () => {
    const answer = leader().witness?.status();
    assert.ok(answer?.kind === "status" && answer.status.groups[0] !== undefined);
    return { ...answer.status, ...answer.status.groups[0] };
  };
  return { world, ask, status };
}

for (const canReadDns of [true, false]) {
  test(`what a dead witness once read does not choose the first primary; DNS is readable: ${canReadDns}`, () => {
    const { world, ask, status } = scene("hold");
    world.crash(world.processes.find((process) => !leads(process)) ?? assert.fail("no follower"));
    world.outside.serve("shop", siteId("b"));
    if (!canReadDns) world.network.impose("*", NAMES, { cut: true });
    world.run(SETTLE_MS);
    ask("resume");
    const { group, standing } = status();
    assert.deepEqual(
      [group.ticket.site, standing.code],
      canReadDns ? ["b", "primary_up"] : [null, "initial_unclear"],
    );
  });
}

test("a change from mode approve to hold waits until the group is held, so nothing moves without approval", () => {
  const { world, ask, status } = scene("approve");
  ask("approve");
  for (const process of world.processes) {
    world.crash(process);
    world.start(process, configOf("hold", 2));
    world.run(SETTLE_MS);
  }
  world.outside.set("shop/a/web", "refused");
  world.run(SETTLE_MS);
  assert.deepEqual([status().configVersion, status().standing.code], [1, "awaits_approval"]);
  assert.match(status().configRefusal ?? "", /pointsman hold shop/);
  ask("hold");
  assert.deepEqual(
    [status().configVersion, status().group.mode, status().group.ticket.site],
    [2, "hold", "a"],
  );
});
