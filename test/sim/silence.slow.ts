/** Silence with `confirm: 300ms` in virtual time, with the timings of the profile `wan`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { watchConfirmation } from "../../sim/checks/confirmation.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { loseInBursts } from "../../sim/faults/network.js";
import { Hosts } from "../../sim/hosts/hosts.js";
import { World } from "../../sim/world.js";
import type { TargetConfig } from "../../src/core/model/config.js";
import { PROFILES } from "../../src/schema/defaults.js";
import { scaled } from "../support/scale.js";
import { seeds } from "./seeds.js";

const SEEDS = seeds(6);

/** As with `timeout: 500ms`. By default, the first probe of a silence waits `lateMs`. */
const { lateMs: LATE_MS = 0, ...STATED } = PROFILES.wan.probe;

/** Site a serves, and has one target. */
function settled(
  seed: number,
  change: Partial<TargetConfig> = {},
  agents = 0,
): { world: World; hosts: Hosts } {
  const plain = documentOf({ ...SMALL_CLUSTER, agents });
  const groups = plain.groups.map((group) => ({
    ...group,
    sites: group.sites.map((at) => ({
      ...at,
      targets: at.targets.slice(0, 1).map((one) => ({ ...one, ...STATED, confirmMs: 300, ...change })),
    })),
  }));
  const config = { ...plain, groups, timings: PROFILES.wan.timings };
  const world = new World({ seed, config, loss: 0, delayMs: [1, 2] });
  const hosts = new Hosts(world);
  if (change.probe === undefined) watchConfirmation(world);
  world.run(20_000 + 137 * seed);
  assert.equal(epochOf(world), 1);
  return { world, hosts };
}

function epochOf({ processes }: World): number {
  return Math.max(...processes.map(({ witness }) => witness?.state.groups["shop"]?.lastEpoch ?? 0));
}

/** How long it takes from now until a failover is decided. Unit: ms. */
function decidedAfter(world: World): number {
  const fromMs = world.agenda.nowMs;
  assert.ok(world.runUntil(() => epochOf(world) === 2, 120_000));
  return world.agenda.nowMs - fromMs;
}

function silentFor(world: World): number {
  world.outside.set("shop/a/web", "silent");
  return decidedAfter(world);
}

/** The links from the two other witnesses to site a. */
function beginBursts(world: World): void {
  for (const witness of ["w-b", "w-c"]) loseInBursts(world, witness, "site a", 0.3);
}

test("a silent service is left 2.5 s after the first unanswered probe", () => {
  for (const seed of SEEDS) {
    const ms = silentFor(settled(seed).world);
    assert.ok(ms >= 2400 && ms <= 3900, `seed ${seed}: ${ms} ms`);
  }
});

test("without a `timeout`, only the wait for the first answer comes on top", () => {
  for (const seed of SEEDS) {
    const ms = silentFor(settled(seed, { lateMs: LATE_MS }).world);
    assert.ok(ms >= LATE_MS && ms <= 3900 + LATE_MS - STATED.timeoutMs, `seed ${seed}: ${ms} ms`);
  }
});

for (const [what, change] of [
  ["with a `confirm` of two intervals", { confirmMs: 2000 }],
  ["that is probed by a program", { probe: { kind: "exec", command: ["/bin/true"], expectExit: 0 } }],
] as const)
  test(`a target ${what} is probed at its interval while it is silent`, () => {
    const ms = silentFor(settled(1, change).world);
    assert.ok(ms >= 6000 && ms <= 9000, `${ms} ms`);
  });

test("a silence of just under 2 s moves nothing, even if `falseAlarm` would allow three probes", () => {
  for (const seed of SEEDS) {
    const { world } = settled(seed, { falseAlarm: 0.01 });
    world.outside.set("shop/a/web", "silent");
    world.run(1950);
    world.outside.set("shop/a/web", "up");
    world.run(5000);
    assert.equal(epochOf(world), 1, `seed ${seed}`);
  }
});

test("a silent service that is down is probed at its interval", () => {
  const { world } = settled(1);
  silentFor(world);
  world.run(2000);
  let count = 0;
  world.watch({
    onEffect: ({ id }, effect) => {
      if (id === "w-a" && effect.kind === "probe" && effect.target === "shop/a/web") count++;
    },
  });
  world.run(5000);
  assert.equal(count, 5);
});

test("bursts of loss move nothing, and a service that then falls silent is still left", () => {
  const { world } = settled(1);
  beginBursts(world);
  world.run(scaled(1_800_000, 180_000));
  assert.equal(epochOf(world), 1);
  const ms = silentFor(world);
  assert.ok(ms > 4000 && ms < 32_000, `${ms} ms`);
});

test("a silent agent is given its lease on a clean link, and longer after bursts of loss", () => {
  for (const [hasBursts, leastMs, mostMs] of [
    [false, 2500, 3400],
    [true, 5000, 12_000],
  ] as const) {
    const { world, hosts } = settled(1, {}, 1);
    if (hasBursts) beginBursts(world);
    world.run(60_000);
    assert.equal(epochOf(world), 1);
    hosts.host("a-1").kill();
    const ms = decidedAfter(world);
    assert.ok(ms >= leastMs && ms <= mostMs, `${ms} ms`);
  }
});

test("a probe that times out after a later one was answered is no new silence", () => {
  const { world } = settled(1);
  const kinds: string[] = [];
  let count = 0;
  world.watch({
    onInput: ({ id }, input) => {
      if (id === "w-a" && input.kind === "probed" && input.target === "shop/a/web")
        kinds.push(input.result.kind);
    },
    onEffect: ({ id }, effect) => {
      if (id !== "w-a" || effect.kind !== "probe" || effect.target !== "shop/a/web") return;
      // The first two are lost; the third is sent while the second is under way.
      world.outside.set(effect.target, ++count <= 2 ? "silent" : "up", id);
    },
  });
  assert.ok(world.runUntil(() => count === 3, 5000));
  world.run(5000);
  // The next regular probe does not wait for the second one's timeout.
  assert.deepEqual(kinds.slice(0, 4), ["ambiguous", "ok", "ok", "ambiguous"]);
  assert.equal(count, 3 + 5);
});
