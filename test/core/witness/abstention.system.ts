/** What the pause of a witness with a large view costs, and that its earlier opinions decide nothing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, SMALL_CLUSTER } from "../../../sim/document.js";
import { leads, World } from "../../../sim/world.js";
import { allTargets } from "../../../src/core/model/config.js";
import type { State } from "../../../src/core/model/state.js";

/** Twenty groups at rest at site a. */
function cluster() {
  const config = documentOf({ ...SMALL_CLUSTER, tickMs: 50, groups: 20 });
  const world = new World({ seed: 3, config, loss: 0, delayMs: [5, 15] });
  world.run(8000);
  const state = (): State => world.processes.find(leads)?.witness?.state ?? assert.fail("no leader");
  const primaries = (): string =>
    [...new Set(Object.values(state().groups).map(({ ticket }) => ticket.site))].join();
  assert.equal(primaries(), "a");
  const setSite = (at: string, how: "up" | "refused"): void => {
    for (const { key, site } of allTargets(config)) if (site === at) world.outside.set(key, how);
  };
  const pause = (processes: World["processes"], meanwhile?: () => void): void => {
    for (const one of processes) world.pause(one);
    meanwhile?.();
    world.run(600);
    for (const one of processes) world.resume(one);
  };
  return { world, state, primaries, setSite, pause };
}

for (const role of ["follower", "leader"])
  test(`the pause of a ${role} is logged once, not for each target, and no group is sent again`, () => {
    const { world, state, pause } = cluster();
    const paused = world.processes.find((one) => leads(one) === (role === "leader")) ?? assert.fail();
    const { appliedIndex } = state();
    let changed = 0;
    world.watch({
      onEffect: (_, effect) => {
        if (effect.kind !== "send" || effect.message.kind !== "view_part") return;
        const { groups, seq } = effect.message.part;
        changed += groups.filter(({ changedSeq }) => changedSeq === seq).length;
      },
    });
    pause([paused]);
    world.run(3000);
    const records = state().history.filter(({ index }) => index > appliedIndex);
    assert.ok(
      records.some(
        ({ message }) => message === `witness ${paused.id} has repeated its checks, and counts again`,
      ),
    );
    assert.deepEqual([records.filter(({ group }) => group !== null).length, changed], [0, 0]);
  });

test("a failure that ended while the witnesses were paused moves nothing, and never counts again", () => {
  const { world, state, primaries, setSite, pause } = cluster();
  setSite("b", "refused");
  world.run(2000);
  setSite("a", "refused");
  world.run(2000);
  const { clusterTimeMs } = state();
  pause(world.processes, () => {
    setSite("a", "up");
    setSite("b", "up");
  });
  const counted = new Set<string>();
  world.watch({
    onState: ({ witness }) => {
      for (const { abstaining, sinceMs, observations } of Object.values(witness?.state.witnesses ?? {}))
        if (!abstaining && sinceMs > clusterTimeMs)
          for (const { opinion } of Object.values(observations)) counted.add(opinion);
    },
  });
  world.run(5000);
  assert.deepEqual([primaries(), counted.has("up"), counted.has("down")], ["a", true, false]);
});

test("a failure that began while the witnesses were paused moves every group", () => {
  const { world, primaries, setSite, pause } = cluster();
  pause(world.processes, () => setSite("a", "refused"));
  world.run(8000);
  assert.equal(primaries(), "b");
});
