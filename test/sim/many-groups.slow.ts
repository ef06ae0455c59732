/** Configurations with many groups, in virtual time: what is sent, what is evaluated, and which group goes first. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { watchCost } from "../../sim/checks/cost.js";
import { watchRouteSlots } from "../../sim/checks/route-slots.js";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { leads, World } from "../../sim/world.js";
import { allTargets, type GroupConfig } from "../../src/core/model/config.js";
import type { GroupState } from "../../src/core/model/state.js";
import { upperMedian } from "../support/median.js";

/** A cluster whose groups are all settled at site a, with the cost checkers attached. */
function settled(shape: Partial<ClusterShape>) {
  const config = documentOf({ ...SMALL_CLUSTER, tickMs: 50, ...shape });
  const world = new World({ seed: 3, config, loss: 0, delayMs: [5, 15] });
  watchCost(world);
  watchRouteSlots(world);
  const groups = (): GroupState[] => Object.values(world.processes.find(leads)?.witness?.state.groups ?? {});
  const restAt = (site: string, withinMs = 30_000): void => {
    const isThere = ({ ticket, plan }: GroupState): boolean =>
      ticket.site === site && plan?.status === "done";
    for (let ms = 0; groups().length === 0 || !groups().every(isThere); ms += 100) {
      assert.ok(ms < withinMs, `all groups are at ${site} within ${withinMs} ms`);
      world.run(100);
    }
  };
  const setSite = (at: string, how: "up" | "refused"): void => {
    for (const { key, site } of allTargets(config)) if (site === at) world.outside.set(key, how);
  };
  restAt("a");
  world.run(4000);
  return { world, config, groups, restAt, setSite };
}

test("forty groups wait for a name server that takes two: the important ones first, each with one attempt", () => {
  const { world, groups, restAt, setSite, config } = settled({ groups: 40, concurrency: 2 });
  // Slow enough that all groups have to queue.
  world.network.delayMs = [40, 50];
  setSite("a", "refused");
  restAt("b");
  const routes = groups().map(({ plan }) => plan?.steps.find(({ step }) => step === "route"));
  assert.deepEqual(new Set(groups().map(({ lastEpoch }) => lastEpoch)), new Set([2]));
  assert.deepEqual(new Set(routes.map((step) => step?.attempt)), new Set([1]));
  const medianOf = (priority: number): number => {
    const times = routes.flatMap((step, at) =>
      config.groups[at]?.priority === priority ? [step?.begunAtMs ?? 0] : [],
    );
    return upperMedian(times);
  };
  assert.ok(medianOf(2) < medianOf(1) && medianOf(1) < medianOf(0), `${[2, 1, 0].map(medianOf)}`);
});

test("a leader that came back with nothing in memory has every view again long before the groups were all repeated", () => {
  const { world, restAt, setSite } = settled({ groups: 200 });
  const [restarted, lost] = [world.processes.find((one) => !leads(one)), world.processes.find(leads)];
  assert.ok(restarted !== undefined && lost !== undefined);
  world.crash(restarted);
  world.start(restarted);
  world.run(500);
  world.request(lost, { kind: "transfer", to: restarted.id }, () => undefined);
  assert.ok(world.runUntil(() => leads(restarted), 2000));
  world.crash(lost);
  setSite("a", "refused");
  restAt("b", 6000);
});

test("after a stall the probes of many targets start over several ticks, and the witness has opinions again", () => {
  const { world } = settled({ groups: 60 });
  const stalled = world.processes.find((one) => !leads(one));
  assert.ok(stalled !== undefined);
  const abstaining: boolean[] = [];
  world.watch({
    onState: ({ witness }) => void abstaining.push(witness?.state.witnesses[stalled.id]?.abstaining === true),
  });
  world.pause(stalled);
  world.run(1200);
  world.resume(stalled);
  world.run(3000);
  assert.deepEqual([abstaining.includes(true), abstaining.at(-1)], [true, false]);
});

test("a new cluster looks up the names of all its groups, a few at a time", () => {
  const world = new World({
    seed: 3,
    config: documentOf({ ...SMALL_CLUSTER, groups: 40 }),
    loss: 0,
    delayMs: [5, 15],
  });
  const looks = new Map<number, string[]>();
  world.watch({
    onEffect: ({ id }, effect) => {
      const { nowMs } = world.agenda;
      if (id === "w-a" && effect.kind === "look")
        looks.set(nowMs, [...(looks.get(nowMs) ?? []), effect.group.id]);
    },
  });
  world.run(3000);
  assert.equal(Math.max(...[...looks.values()].map(({ length }) => length)), 4);
  assert.equal(new Set([...looks.values()].flat()).size, 40);
});

test("a group that waits for its failback is evaluated although nothing happens to it", () => {
  const { restAt, setSite } = settled({ groups: 3, failbackMs: 5000 });
  setSite("a", "refused");
  restAt("b");
  setSite("a", "up");
  restAt("a", 9000);
});

test("a large view that is slow to arrive is not sent again and again", () => {
  const { world, config } = settled({ groups: 300 });
  const [leader, other] = [world.processes.find(leads), world.processes.find((one) => !leads(one))];
  assert.ok(leader !== undefined && other !== undefined);
  const { incarnation } = other;
  let sent = 0;
  world.watch({
    onEffect: ({ id }, effect) => {
      if (id !== other.id || effect.kind !== "send" || effect.to !== leader.id) return;
      const { message } = effect;
      if (message.kind === "view_part" && message.part.witness === id) sent += message.part.groups.length;
    },
  });
  for (let ms = 0; ms < 2000; ms += 50) {
    const request = { witness: other.id, incarnation, afterSeq: 0 };
    world.input(other, incarnation, {
      kind: "message",
      from: leader.id,
      disk: leader.disk.id,
      logVersion: leader.release.logVersion,
      message: { kind: "view_request", request },
    });
    world.run(50);
  }
  assert.equal(Math.floor(sent / config.groups.length), 3, "once in half a view timeout, which is 750 ms");
});

/**
 * Applies `edit` to the groups of a cluster that has `count`. `sent`: how many groups travel as changed. `ticks`: for
 * each follower, how many ticks pass between applying the change and sending its view. `moves`: how many groups
 * begin to move, for each moment at which some do.
 */
function viewsAfter(
  count: number,
  edit: (groups: readonly GroupConfig[]) => readonly GroupConfig[],
): { readonly sent: number; readonly ticks: readonly number[]; readonly moves: readonly number[] } {
  const { world, config, groups } = settled({ groups: count });
  const leader = world.processes.find(leads);
  assert.ok(leader !== undefined);
  const [{ version }, author] = [config, { by: "test", reason: "", text: "" }];
  world.request(leader, { kind: "config_adopt", source: "cluster", version, ...author }, () => undefined);
  world.run(1000);
  const sent = new Set<string>();
  const [ticksSinceApplied, ticksUntilSent] = [new Map<string, number>(), new Map<string, number>()];
  world.watch({
    onInput: ({ id, witness }, { kind }) => {
      if (kind === "tick" && witness?.state.config?.version === version + 1)
        ticksSinceApplied.set(id, (ticksSinceApplied.get(id) ?? 0) + 1);
    },
    onEffect: (_, effect) => {
      if (effect.kind !== "send" || effect.message.kind !== "view_part") return;
      const { part } = effect.message;
      const { seq, witness, configVersion } = part;
      if (configVersion === version + 1 && !ticksUntilSent.has(witness))
        ticksUntilSent.set(witness, ticksSinceApplied.get(witness) ?? 0);
      for (const view of part.groups) if (view.changedSeq === seq) sent.add(view.group);
    },
  });
  const next = { ...config, version: version + 1, groups: edit(config.groups) };
  const change = { ...author, summary: [] };
  world.request(leader, { kind: "config_apply", config: next, hash: "next", change }, () => undefined);
  world.run(1000);
  assert.equal(leader.witness?.state.config?.version, next.version);
  const times = groups().flatMap(({ plan }) => (plan?.to === "b" ? [plan.startedAtMs] : []));
  const moves = [...new Set(times)].map((one) => times.filter((time) => time === one).length);
  return { sent: sent.size, ticks: [...ticksUntilSent.values()], moves };
}

const changing = (count: number) => (groups: readonly GroupConfig[]) =>
  groups.map((group, at) => (at < count ? { ...group, holdDownMs: group.holdDownMs + 1 } : group));

test("after a small change of the configuration only its groups travel; after a large one, or a removal, all do", () => {
  assert.equal(viewsAfter(40, changing(2)).sent, 2);
  assert.equal(viewsAfter(40, (groups) => groups.slice(1)).sent, 39);
  assert.equal(viewsAfter(150, changing(140)).sent, 150);
});

test("after a large change of the configuration views wait six ticks, and a hundred groups are evaluated per tick", () => {
  const failback = { kind: "automatic", afterMs: 0 } as const;
  const preferringB = (groups: readonly GroupConfig[]) =>
    groups.map((group) => ({ ...group, sites: group.sites.toReversed(), holdDownMs: 0, failback }));
  assert.deepEqual(viewsAfter(260, preferringB), { sent: 260, ticks: [6, 6], moves: [100, 100, 60] });
});

test("after a small change of the configuration no view waits", () => {
  assert.deepEqual(viewsAfter(260, changing(2)), { sent: 2, ticks: [0, 0], moves: [] });
});
