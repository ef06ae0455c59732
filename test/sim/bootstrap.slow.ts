/** The first start of a cluster, and witnesses that come back with an empty disk. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { World } from "../../sim/world.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import { seeds } from "./seeds.js";
import { twoSites } from "./two-sites.js";

function world(seed: number, config: ClusterConfig = twoSites()): World {
  return new World({ seed, config, loss: 0.05, delayMs: [5, 15] });
}

const leads = (w: World): boolean =>
  w.processes.some(({ witness }) => witness?.leaderContactAgeMs(1e15) === 0);
const isDecided = (w: World): boolean =>
  w.processes.every(({ witness }) => witness === null || witness.state.groups["shop"]?.routed?.site === "a");

function warningsOf(w: World): string[] {
  const said: string[] = [];
  w.watch({
    onEffect: ({ id }, effect) => {
      if (effect.kind === "publish" && effect.event.kind === "warning")
        said.push(`${id} ${effect.event.code}: ${effect.event.message}`);
    },
  });
  return said;
}

test("two witnesses that lost their disks together do not start a second cluster beside the third", () => {
  for (const seed of seeds(5)) {
    const w = world(seed);
    assert.ok(w.runUntil(() => isDecided(w), 20_000));
    const warnings = warningsOf(w);
    for (const id of ["w-b", "w-c"]) {
      w.crash(w.process(id));
      w.wipe(w.process(id));
    }
    // The survivor may be down in the meantime, so nobody tells them that they were members.
    if (seed % 2 === 0) w.crash(w.process("w-a"));
    for (const id of ["w-b", "w-c"]) w.start(w.process(id));
    w.run(20_000);
    if (seed % 2 === 0) w.start(w.process("w-a"));
    w.run(10_000);
    assert.ok(!leads(w), `seed ${seed}: somebody leads`);
    assert.equal(w.process("w-b").witness?.state.appliedIndex, 0);
    assert.ok(
      warnings.some((text) => /^w-[bc] no_voice: w-a belongs to a cluster that began without/.test(text)),
    );
  }
});

test("a first start waits for the last witness, names it, and begins when it arrives", () => {
  const w = world(7);
  const late = w.process("w-c");
  w.crash(late);
  const warnings = warningsOf(w);
  w.run(15_000);
  assert.ok(!leads(w));
  assert.ok(
    warnings.some((text) => text.includes("w-a no_voice: the cluster has not begun (it waits for w-c)")),
  );
  w.start(late);
  assert.ok(w.runUntil(() => isDecided(w), 10_000));
  const { state } = w.process("w-b").witness ?? {};
  assert.deepEqual(
    state?.members.map(({ disk }) => disk),
    w.processes.map(({ disk }) => disk.id),
    "all disks are bound from the first configuration on",
  );
});

test("a witness that is missing at the first start can be removed from the configuration", () => {
  const w = world(8);
  const [a, b, c] = w.processes;
  assert.ok(a && b && c);
  w.crash(c);
  w.run(5000);
  const config = twoSites();
  const smaller = { ...config, witnesses: config.witnesses.filter(({ id }) => id !== "w-c") };
  for (const process of [a, b]) {
    w.crash(process);
    w.start(process, smaller);
  }
  assert.ok(w.runUntil(() => isDecided(w), 20_000));
});
