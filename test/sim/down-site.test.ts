/** Moves away from a site that is down, in virtual time: steps that fail, and who is told. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Clients } from "../../sim/clients.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { leads, World } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import type { Notice } from "../../src/core/model/notify.js";

/** Longer than a switch with all its attempts. */
const LONG_MS = 30_000;

/** Site a serves. */
function scene() {
  const config = documentOf({ ...SMALL_CLUSTER, tickMs: 50, notify: true });
  const world = new World({ seed: 1, config, loss: 0, delayMs: [1, 2] });
  const clients = new Clients(world);
  const told: Notice[] = [];
  world.receivers.onAttempt = ({ receiver, message }) => {
    if (receiver.id === "chat") told.push(...message.notices);
  };
  const wait = (): void => void world.run(LONG_MS);
  const ask = (wish: "hold" | "resume" | "switchover"): void => {
    clients.ask({ wish, group: "shop", to: siteId("b"), at: "w-c", patient: true });
    wait();
  };
  const group = () => world.processes.find(leads)?.witness?.state.groups["shop"] ?? assert.fail("no leader");
  const end = (): string => `${group().plan?.kind} ${group().plan?.status}, ticket at ${group().ticket.site}`;
  const loseA = (): void => {
    for (const target of ["web", "db"]) world.outside.set(`shop/a/${target}`, "refused");
  };
  wait();
  assert.equal(end(), "initial done, ticket at a");
  return { world, told, wait, ask, group, end, loseA };
}

/** Site a is down, and a hold keeps the group there. */
function heldAtDownSite() {
  const one = scene();
  one.ask("hold");
  one.loseA();
  one.wait();
  return one;
}

test("a switchover from a site that is down is not rolled back after the promotion, and a resume finishes it", () => {
  const { world, told, ask, group, end } = heldAtDownSite();
  world.outside.refusesUpdates = true;
  ask("switchover");
  assert.equal(end(), "switchover failed, ticket at b");
  assert.match(
    group().holdReason ?? "",
    /not rolled back, because a is down\. Remove the cause, then resume/,
  );
  assert.ok(told.some(({ event }) => event === "switch_failed"));
  world.outside.refusesUpdates = false;
  ask("resume");
  assert.match(end(), /done, ticket at b$/);
  assert.equal(world.outside.name("shop")?.site, "b");
});

test("a switchover from a site that is down goes on without its drain", () => {
  const { world, ask, group, end } = heldAtDownSite();
  world.outside.hooks.set("drain", "fails");
  ask("switchover");
  assert.equal(end(), "switchover done, ticket at b");
  assert.equal(group().plan?.steps.find(({ step }) => step === "drain")?.outcome?.code, "hook_failed");
});

test("a site that goes down only during the switchover is still the way back", () => {
  const { world, ask, group, loseA } = scene();
  ask("hold");
  world.outside.refusesUpdates = true;
  const flags: unknown[] = [];
  world.watch({
    onEffect: (_, effect) => {
      if (effect.kind !== "actuate") return;
      flags.push(effect.leavesDownSite);
      if (effect.key.step === "drain") loseA();
    },
  });
  ask("switchover");
  assert.deepEqual([group().plan?.kind, group().plan?.to], ["rollback", "a"]);
  assert.deepEqual(new Set(flags), new Set([undefined]));
});

test("the steps of a switchover are told that its old site is down", () => {
  const { world, ask } = heldAtDownSite();
  const flags = new Set<unknown>();
  world.watch({
    onEffect: (_, effect) => void (effect.kind === "actuate" && flags.add(effect.leavesDownSite)),
  });
  ask("switchover");
  assert.deepEqual(flags, new Set([true]));
});

test("a failover that keeps retrying its route notifies once, and goes on when the cause is gone", () => {
  const { world, told, wait, group, end, loseA } = scene();
  world.outside.refusesUpdates = true;
  loseA();
  wait();
  wait();
  assert.equal(end(), "failover running, ticket at b");
  const blocked = told.filter(({ event }) => event === "switch_blocked");
  assert.deepEqual(
    blocked.map(({ text, count }) => [text, count]),
    [
      [
        "shop: the failover to b is stuck: route has failed 5 times, and is tried until it succeeds [dns_refused]: the server refuses updates",
        1,
      ],
    ],
  );
  world.outside.refusesUpdates = false;
  wait();
  assert.deepEqual([end(), group().notedCode], ["failover done, ticket at b", null]);
});
