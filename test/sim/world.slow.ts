/** The cluster over long stretches of virtual time: cut lines, loss, hold-downs and refused configurations. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { siteId } from "../../src/core/base/ids.js";
import type { AdminResponse } from "../../src/core/model/admin.js";
import { isNote } from "../../src/core/model/record.js";
import { twoSites } from "./two-sites.js";
import { begun, leader, settled, shop, world } from "./world-fixture.js";

test("a primary that one witness alone cannot see stays primary", () => {
  const w = begun(world(4));
  w.network.impose("w-b", "site a", { cut: true });
  w.run(60_000);
  assert.ok(settled(w, "a"));
  assert.equal(w.outside.changes.length, 1);
});

test("when every site looks down nothing moves, and the log says why", () => {
  const w = begun(world(5));
  for (const id of ["w-a", "w-b", "w-c"])
    for (const site of ["a", "b"]) w.network.impose(id, `site ${site}`, { cut: true });
  w.run(60_000);
  assert.equal(w.outside.changes.length, 1);
  const history = leader(w).witness?.state.history ?? [];
  assert.ok(
    history.some((record) => isNote(record) && /every site/.test(record.message)),
    "noted",
  );
});

test("a refused newer configuration: each witness that has it says why, the log does not grow, and it is applied later", () => {
  const w = begun(world(13));
  const codes: string[] = [];
  w.watch({
    onEffect: (_, effect) => {
      if (effect.kind === "publish" && effect.event.kind === "warning") codes.push(effect.event.code);
    },
  });
  const config = twoSites();
  const other = w.process("w-c");
  w.crash(other);
  // Without the site that is primary: no configuration may take that away.
  const groups = config.groups.map((group) => ({ ...group, sites: group.sites.slice(1) }));
  w.start(other, { ...config, version: 2, groups });
  w.run(5000);
  const refusal = (): string | null => {
    let said: string | null = null;
    w.request(other, { kind: "status", linearizable: false }, (answer) => {
      if (answer.kind === "status") said = answer.status.configRefusal;
    });
    w.run(1000);
    return said;
  };
  assert.notEqual(leader(w), other);
  assert.match(refusal() ?? "", /^site a is the primary of shop: switch over/, "a follower knows it, too");
  w.request(leader(w), { kind: "transfer", to: other.id }, () => undefined);
  w.run(5000);
  assert.equal(leader(w), other);
  const before = other.witness?.state.appliedIndex ?? 0;
  w.run(60_000);
  assert.ok((other.witness?.state.appliedIndex ?? 0) - before < 5, "the log does not grow");
  assert.ok(codes.includes("config_refused"), "it is said");
  const reason = "site a is given up";
  w.request(
    other,
    { kind: "switchover", group: "shop", to: siteId("b"), by: "test", reason },
    () => undefined,
  );
  assert.ok(
    w.runUntil(() => other.witness?.state.config?.version === 2, 60_000),
    "then it is used by itself",
  );
  assert.equal(refusal(), null);
});

test("what a witness sees reaches a leader that it cannot reach, through one that both can", () => {
  const w = begun(world(14));
  w.request(leader(w), { kind: "transfer", to: w.process("w-a").id }, () => undefined);
  assert.ok(w.runUntil(() => w.process("w-a").witness?.leaderContactAgeMs(1e15) === 0, 5000));
  // The link between the sites is cut; the tie-breaker reaches both, and the leader is at the primary's site.
  for (const [from, to] of [
    ["w-a", "w-b"],
    ["w-b", "w-a"],
    ["w-a", "site b"],
    ["w-b", "site a"],
  ]) {
    w.network.impose(from ?? "", to ?? "", { cut: true });
  }
  w.run(10_000);
  assert.ok(settled(w, "a"), "nothing moves by the cut alone");
  w.outside.set("shop/a/api", "refused");
  assert.ok(
    w.runUntil(() => w.outside.name("shop")?.site === "b", 10_000),
    "the failover happens",
  );
});

test("a write brought to a follower is decided once, although the leader's answer is lost again and again", () => {
  const w = begun(world(9, { loss: 0.3 }));
  const follower = w.processes.find((process) => process !== leader(w));
  assert.ok(follower);
  const answers: AdminResponse[] = [];
  w.request(follower, { kind: "hold", group: "shop", by: "test", reason: "work" }, (response) =>
    answers.push(response),
  );
  assert.ok(w.runUntil(() => answers.length > 0, 20_000));
  w.run(5000);
  assert.equal(answers.length, 1);
  const holds = leader(w).witness?.state.history.filter((record) => record.kind === "hold") ?? [];
  assert.ok(holds.length <= 1, `${holds.length} holds`);
});

test("thirty per cent loss for five minutes moves nothing, and a killed service is still seen", () => {
  const w = begun(world(10));
  w.network.loss = 0.3;
  w.run(300_000);
  assert.equal(w.outside.changes.length, 1, "no failover under loss alone");
  w.outside.set("shop/a/api", "refused");
  assert.ok(
    w.runUntil(() => w.outside.name("shop")?.site === "b", 20_000),
    "the failover happens under loss",
  );
});

test("a hold-down outlasts the leader under which it began", () => {
  const w = begun(world(21, { group: { holdDownMs: 30_000 } }));
  w.outside.set("shop/a/web", "refused");
  assert.ok(w.runUntil(() => settled(w, "b"), 20_000));
  w.outside.set("shop/a/web", "up");
  w.crash(leader(w));
  w.run(8000);
  const switchedMs = w.agenda.nowMs;
  w.outside.set("shop/b/web", "refused");
  w.run(10_000);
  assert.ok(w.agenda.nowMs - switchedMs < 30_000);
  assert.equal(shop(leader(w))?.ticket.site, "b", "the last switch was too recent");
  assert.ok(w.runUntil(() => shop(leader(w))?.ticket.site === "a", 40_000));
});
