/**
 * The cluster in virtual time: what must hold in every run, and that equal seeds give equal runs.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Process } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import type { AdminResponse } from "../../src/core/model/admin.js";
import { begun, leader, settled, shop, world } from "./world-fixture.js";

test("the preferred site becomes primary, and the name says so", () => {
  const w = begun(world(1));
  assert.equal(w.outside.name("shop")?.site, "a");
});

test("a killed service of the primary moves the name to the standby, once", () => {
  const w = begun(world(2));
  w.outside.set("shop/a/api", "refused");
  const atMs = w.agenda.nowMs;
  assert.ok(
    w.runUntil(() => settled(w, "b"), 5000),
    "site b becomes primary",
  );
  assert.ok(w.agenda.nowMs - atMs < 1500, `took ${w.agenda.nowMs - atMs} ms`);
  w.run(20_000);
  assert.deepEqual(
    w.outside.changes.map(({ record }) => record.site),
    ["a", "b"],
  );
});

test("a site that falls silent is left for the other", () => {
  const w = begun(world(3));
  for (const target of ["web", "api", "db"]) w.outside.set(`shop/a/${target}`, "silent");
  assert.ok(
    w.runUntil(() => settled(w, "b"), 15_000),
    "site b becomes primary",
  );
});

test("the leader cut off with the primary's site does not stop the failover", () => {
  const w = begun(world(6));
  for (const [from, to] of [
    ["w-a", "w-b"],
    ["w-a", "w-c"],
    ["w-b", "w-a"],
    ["w-c", "w-a"],
    ["w-b", "site a"],
    ["w-c", "site a"],
    ["w-a", "site b"],
  ]) {
    w.network.impose(from ?? "", to ?? "", { cut: true });
  }
  assert.ok(
    w.runUntil(() => shop(w.process("w-b"))?.ticket.site === "b", 20_000),
    "site b becomes primary",
  );
});

for (const step of ["precheck", "drain", "promote", "route", "verify"] as const) {
  test(`a leader that dies after ${step} began leaves a plan that the next one finishes under one epoch`, () => {
    const w = begun(world(7));
    let answer: AdminResponse | null = null;
    const first = leader(w);
    w.request(
      first,
      { kind: "switchover", group: "shop", to: siteId("b"), by: "test", reason: "" },
      (response) => {
        answer = response;
      },
    );
    const begins = (): boolean => {
      const plan = shop(first)?.plan;
      const record = plan?.steps[plan.cursor];
      return plan?.kind === "switchover" && record?.step === step && record.status === "begun";
    };
    assert.ok(w.runUntil(begins, 5000), `${step} begins: ${JSON.stringify(answer)}`);
    w.crash(first);
    assert.ok(
      w.runUntil(() => settled(w, "b"), 20_000),
      "the next leader finishes it",
    );
    assert.equal(w.outside.name("shop")?.epoch, 2);
    w.start(first);
    assert.ok(
      w.runUntil(() => settled(w, "b"), 5000),
      "the old leader catches up",
    );
    w.run(5000);
    assert.deepEqual(new Set(w.outside.changes.map(({ record }) => record.epoch)), new Set([1, 2]));
  });
}

test("a leader that alone cannot reach the name server lets another one carry out the switch", () => {
  const w = begun(world(15));
  w.network.impose(leader(w).id, "names", { cut: true });
  w.outside.set("shop/a/web", "refused");
  assert.ok(
    w.runUntil(() => settled(w, "b"), 15_000),
    "the failover is finished",
  );
  assert.equal(shop(leader(w))?.ticket.epoch, 2, "under its first epoch");
});

test("a leader that is paused in mid-plan and goes on starts no second switch and writes no stale record", () => {
  const w = begun(world(8));
  const first = leader(w);
  w.outside.set("shop/a/web", "refused");
  assert.ok(
    w.runUntil(() => shop(first)?.plan?.status === "running" && shop(first)?.plan?.kind === "failover", 5000),
  );
  w.pause(first);
  w.run(10_000);
  w.resume(first);
  assert.ok(w.runUntil(() => settled(w, "b"), 10_000));
  w.run(10_000);
  assert.equal(shop(first)?.ticket.epoch, 2);
  assert.equal(w.outside.name("shop")?.site, "b");
});

test("what was seen before a power cut moves nothing after it", () => {
  const w = begun(world(12));
  w.outside.set("shop/a/web", "refused");
  const down = (process: Process): number =>
    Object.values(process.witness?.state.witnesses ?? {}).filter(
      (record) => record.observations["shop/a/web"]?.opinion === "down",
    ).length;
  assert.ok(
    w.runUntil(() => w.processes.some((process) => down(process) >= 2), 5000),
    "a majority sees it down",
  );
  // The decision that follows from it is on no disk yet.
  for (const process of w.processes) w.stallDisk(process);
  for (const process of w.processes) w.crash(process);
  // Packets in flight when the power failed reach nobody.
  w.run(100);
  for (const process of w.processes) w.unstallDisk(process);
  w.outside.set("shop/a/web", "up");
  for (const process of w.processes) w.start(process);
  w.run(20_000);
  assert.ok(settled(w, "a"));
  assert.equal(w.outside.changes.length, 1);
});

test("one seed gives one run, to the byte", () => {
  const hash = (): string => {
    const w = world(11, { loss: 0.2 });
    w.run(5000);
    w.outside.set("shop/a/web", "refused");
    w.run(5000);
    return w.digest.hex;
  };
  assert.equal(hash(), hash());
});

test("a leader that is deposed in the middle of a step cancels what it still runs", () => {
  const w = begun(world(22));
  const cancelled: string[] = [];
  const ordered: string[] = [];
  w.watch({
    onEffect: ({ id }, effect) => {
      if (effect.kind === "actuate" && effect.key.step === "route") ordered.push(id);
      if (effect.kind === "cancel") cancelled.push(id);
    },
  });
  const first = leader(w);
  w.outside.set("shop/a/web", "refused");
  assert.ok(w.runUntil(() => ordered.length > 0, 20_000));
  // Nothing reaches it any more, not even the name server's answer.
  w.network.impose("*", first.id, { cut: true });
  w.run(5000);
  assert.ok(cancelled.includes(first.id), `${first.id} goes on with ${ordered.join()}`);
});

for (const [hookMs, outcome] of [
  [200, "done"],
  [1500, "running"],
] as const)
  test(`a transfer during a hook of ${hookMs} ms happens when the plan is ${outcome}`, () => {
    const w = begun(world(15));
    w.outside.hookMs.set("promote", hookMs);
    w.outside.set("shop/a/api", "refused");
    const former = leader(w);
    const next = w.processes.find((process) => process !== former);
    assert.ok(next !== undefined);
    assert.ok(w.runUntil(() => shop(former)?.ticket.site === "b", 5000));
    let answer = "";
    w.request(former, { kind: "transfer", to: next.id }, ({ kind }) => {
      answer = `${kind} ${shop(former)?.plan?.status}`;
    });
    w.run(2000);
    assert.equal(answer, `accepted ${outcome}`);
    assert.equal(leader(w), next);
  });
