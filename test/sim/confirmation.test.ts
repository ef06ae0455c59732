/** `confirm` in virtual time, with the default interval of one second. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { watchConfirmation } from "../../sim/checks/confirmation.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { leads, World } from "../../sim/world.js";
import type { TargetConfig } from "../../src/core/model/config.js";
import { seeds } from "./seeds.js";

const TICK_MS = 50;
const CONFIRM_MS = 300;
const SEEDS = seeds(8);

/** Site a serves; `web` is an HTTP check and `api` a TCP check. */
function settled(seed: number, change: Partial<TargetConfig> = { confirmMs: CONFIRM_MS }): World {
  const plain = documentOf({ ...SMALL_CLUSTER, tickMs: TICK_MS, confirmMs: 0 });
  const groups = plain.groups.map((group) => ({
    ...group,
    sites: group.sites.map((at) => ({
      ...at,
      targets: at.targets.map(({ confirmMs: _, ...target }) => ({ ...target, intervalMs: 1000, ...change })),
    })),
  }));
  const world = new World({ seed, config: { ...plain, groups }, loss: 0, delayMs: [1, 2] });
  watchConfirmation(world);
  world.run(10_000 + 137 * seed);
  assert.equal(epochOf(world), 1);
  return world;
}

function epochOf(world: World): number | undefined {
  return world.processes.find(leads)?.witness?.state.groups["shop"]?.lastEpoch;
}

/** How long it takes until a failover is decided. Unit: ms. */
function decidedAfter(world: World, target: string): number {
  const fromMs = world.agenda.nowMs;
  world.outside.set(target, "refused");
  assert.ok(world.runUntil(() => epochOf(world) === 2, 20_000));
  return world.agenda.nowMs - fromMs;
}

test("a service that closes its connections is left as soon as it has refused for `confirm`", () => {
  for (const seed of SEEDS) {
    const ms = decidedAfter(settled(seed), "shop/a/web");
    assert.ok(ms >= CONFIRM_MS && ms <= CONFIRM_MS + 4 * TICK_MS, `seed ${seed}: ${ms} ms`);
  }
});

test("without a kept connection, all witnesses probe as soon as one of them was refused", () => {
  for (const seed of SEEDS) {
    const world = settled(seed);
    let firstMs: number | null = null;
    world.watch({
      onInput: (_, input) => {
        if (input.kind === "probed" && input.result.kind === "definite") firstMs ??= world.agenda.nowMs;
      },
    });
    decidedAfter(world, "shop/a/api");
    const ms = world.agenda.nowMs - (firstMs ?? 0);
    assert.ok(ms >= CONFIRM_MS && ms <= CONFIRM_MS + 4 * TICK_MS, `seed ${seed}: ${ms} ms`);
  }
});

for (const [what, change, downMs] of [
  ["shorter than `confirm`", { confirmMs: CONFIRM_MS }, CONFIRM_MS - 10],
  ["shorter than a `confirm` of many intervals", { confirmMs: 6000 }, 5900],
  ["of less than two intervals without `confirm`", {}, 1900],
] as const)
  test(`a restart ${what} moves nothing`, () => {
    for (const seed of SEEDS) {
      const world = settled(seed, change);
      world.outside.set("shop/a/web", "refused");
      world.run(downMs);
      world.outside.set("shop/a/web", "up");
      world.run(3000);
      assert.equal(epochOf(world), 1, `seed ${seed}`);
    }
  });

test("a service that refuses and then falls silent before `confirm` is over is still down", () => {
  const world = settled(1, { confirmMs: 6000 });
  world.outside.set("shop/a/web", "refused");
  world.run(4500);
  world.outside.set("shop/a/web", "silent");
  assert.ok(world.runUntil(() => epochOf(world) === 2, 20_000));
});

test("a server that closes every connection at once is probed twice an interval", () => {
  const world = settled(1);
  const probes = probesOf(world, "w-a");
  for (let ms = 0; ms < 10_000; ms += 20) {
    world.outside.set("shop/a/web", "up");
    world.run(20);
  }
  assert.ok(probes.count > 15 && probes.count <= 21, `${probes.count} probes`);
});

test("two short restarts do not add up", () => {
  const world = settled(1, { confirmMs: 3000 });
  for (let restart = 0; restart < 2; restart++) {
    world.outside.set("shop/a/web", "refused");
    world.run(2500);
    world.outside.set("shop/a/web", "up");
    world.run(3000);
  }
  assert.equal(epochOf(world), 1);
});

/** Counts the probes of `web` at site a that the witness starts from now on. */
function probesOf(world: World, witness: string): { count: number } {
  const probes = { count: 0 };
  world.watch({
    onEffect: ({ id }, effect) => {
      if (id === witness && effect.kind === "probe" && effect.target === "shop/a/web") probes.count++;
    },
  });
  return probes;
}

test("a refusal that only one witness gets makes the others probe, and moves nothing", () => {
  for (const seed of SEEDS) {
    const world = settled(seed);
    let isTold = false;
    world.watch({
      onInput: ({ id }, input) => {
        isTold ||= id === "w-b" && input.kind === "message" && input.message.kind === "probe_again";
      },
    });
    world.outside.set("shop/a/web", "refused", "w-a");
    assert.ok(
      world.runUntil(() => isTold, 5000),
      `seed ${seed}`,
    );
    const probes = probesOf(world, "w-b");
    world.run(TICK_MS + 5);
    assert.ok(probes.count > 0, `seed ${seed}`);
    world.run(2000);
    assert.equal(epochOf(world), 1);
  }
});

test("a service that is down is probed at its interval", () => {
  const world = settled(1);
  decidedAfter(world, "shop/a/web");
  world.run(1000);
  const probes = probesOf(world, "w-a");
  world.run(5000);
  assert.equal(probes.count, 5);
});

test("no failover goes to a standby that has begun to refuse, although it is not down yet", () => {
  const world = settled(1, { confirmMs: 8000 });
  world.outside.set("shop/a/web", "refused");
  world.run(4000);
  world.outside.set("shop/b/web", "refused");
  world.run(10_000);
  assert.equal(epochOf(world), 1);
  world.outside.set("shop/b/web", "up");
  assert.ok(world.runUntil(() => epochOf(world) === 2, 10_000));
});
