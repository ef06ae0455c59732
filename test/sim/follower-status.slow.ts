/** An operator may ask any witness: a follower gives the same reason as the leader for why a group stays. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Clients } from "../../sim/clients.js";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { leads, World } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import type { GroupConfig } from "../../src/core/model/config.js";

/** Longer than an election and a switch. */
const SETTLE_MS = 8000;

function scene(
  shape: Partial<ClusterShape>,
  mode: GroupConfig["mode"],
  change = (group: GroupConfig) => group,
) {
  const document = documentOf({ ...SMALL_CLUSTER, tickMs: 50, ...shape });
  const config = { ...document, groups: document.groups.map((group) => change({ ...group, mode })) };
  const world = new World({
    seed: 1,
    config,
    loss: 0,
    delayMs: [1, 2],
    ...(shape.smallParts && { smallView: 1 }),
  });
  const clients = new Clients(world);
  world.run(SETTLE_MS);
  // A restart clears the views that this follower got before there was a leader.
  const follower = world.processes.find((process) => !leads(process)) ?? assert.fail("no follower");
  world.crash(follower);
  world.start(follower);
  world.run(SETTLE_MS);

  function ask(wish: "hold" | "approve"): void {
    clients.ask({ wish, group: "shop", to: siteId("a"), at: "w-c", patient: true });
    world.run(SETTLE_MS);
  }

  function loseA(): void {
    world.outside.set("shop/a/web", "refused");
    world.run(SETTLE_MS);
  }

  /** `expected` matches "code: message" at every running witness: now, and after the loss of the leader. */
  function assertAllSay(expected: RegExp): void {
    const assertNow = (): void => {
      for (const { id, witness } of world.processes) {
        if (witness === null) continue;
        const answer = witness.status();
        const standing = answer.kind === "status" ? answer.status.groups[0]?.standing : undefined;
        assert.match(`${id} says ${standing?.code}: ${standing?.message}`, expected);
      }
    };
    assertNow();
    world.crash(world.processes.find(leads) ?? assert.fail("no leader"));
    world.run(SETTLE_MS);
    assertNow();
  }

  return { world, ask, loseA, assertAllSay };
}

// Views travel whole, in parts, and to the leader alone.
for (const shape of [{}, { smallParts: true }, { witnesses: 9 }]) {
  const cluster = JSON.stringify(shape);

  test(`every witness says that only the hold prevents the failover: ${cluster}`, () => {
    const { ask, loseA, assertAllSay } = scene(shape, "automatic");
    ask("hold");
    loseA();
    assertAllSay(/hold_blocks: .*the hold prevents a failover to b/);
  });

  test(`every witness says that the failover awaits approval: ${cluster}`, () => {
    const { ask, loseA, assertAllSay } = scene(shape, "approve");
    ask("approve");
    loseA();
    assertAllSay(/awaits_approval: .*failover/);
  });

  test(`every witness says that the failover waits for a rare check of the standby: ${cluster}`, () => {
    const intervalMs = 30_000;
    const { world, loseA, assertAllSay } = scene(shape, "automatic", (group) => ({
      ...group,
      sites: group.sites.map((at) => ({
        ...at,
        targets: at.targets.map((one) =>
          at.site === "b" && one.id === "api" ? { ...one, intervalMs } : one,
        ),
      })),
    }));
    world.run(2 * intervalMs);
    world.outside.set("shop/b/api", "silent");
    loseA();
    assertAllSay(/failover_waits/);
  });

  test(`every witness says which site would be the first primary: ${cluster}`, () => {
    scene(shape, "hold").assertAllSay(/hold_blocks: .*the hold prevents a first switch to a/);
  });
}
