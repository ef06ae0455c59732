/** Lines that once frightened or misled: a calm system reads calm, and an incident says each thing once. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { ANYWHERE } from "../../sim/world/network.js";
import { renderEnabling } from "../../src/cli/render/enable.js";
import type { GroupReport } from "../../src/core/model/admin.js";
import type { GroupConfig } from "../../src/core/model/config.js";
import type { ConfigTrial } from "../../src/protocol/admin/wire-config.js";
import { DEFAULTS } from "../../src/schema/defaults.js";
import { PLAIN } from "../../src/text/terminal.js";
import { group } from "../core/model/fixture.js";
import { groupWarnings } from "../text/problem-lines.js";
import { cluster } from "./simulated-cluster.js";

/** What `enable` says before it makes site a the first primary. */
function enabling(config: GroupConfig, ...reports: GroupReport[]): string {
  const effect = { group: config.id, kind: "first_primary", to: "a", interrupts: false, text: "starts" };
  const trial = { effects: [effect], silent: [], warnings: [] } as unknown as ConfigTrial;
  return renderEnabling([config], reports, "automatic", trial, PLAIN);
}

test("a lost site is described once, and its database is not called writable", async (context) => {
  const { world, primary, printed } = await cluster(context, { dataLoss: "none", groups: 2, tickMs: 50 });
  primary.powerOff();
  world.crash(world.process("w-a"));
  world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(20_000);
  const text = await printed("status");
  for (const fact of ["site a is lost", "site a does not answer, as for shop"])
    assert.equal(text.split(fact).length, 2, `${fact} in\n${text}`);
  assert.ok(text.trimEnd().split("\n").length <= 9, text);
  assert.match(await printed("explain shop"), /NOT SYNCHRONOUS now: only b has the newest writes/);
  for (const one of [text, await printed("status -v"), await printed("explain shop")])
    assert.doesNotMatch(one, /is writable|last role was primary/);
});

test("a lost site is described once, although each group has agents of its own", async (context) => {
  const shape = { groups: 2, tickMs: 50 };
  const { groups } = documentOf({ ...SMALL_CLUSTER, agents: 1, ...shape });
  const own = groups.map((one, at) => JSON.parse(JSON.stringify(one).replace(/\b([ab])-1/g, `$1-${at + 1}`)));
  const { world, hosts, printed } = await cluster(context, shape, false, { groups: own });
  for (const host of hosts.all.filter(({ site }) => site === "a")) host.powerOff();
  world.crash(world.process("w-a"));
  world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(20_000);
  const text = await printed("status");
  assert.match(text, /site a is lost.*\nGROUP .*\n +! site a does not answer, as for shop\n/);
});

test("a standby that `enable` has yet to copy is a step of the setup, not a fault", async (context) => {
  const { world, hosts, printed, report } = await cluster(context, { dataLoss: "none", tickMs: 50 }, true);
  const standby = hosts.databases("shop").find(({ site }) => site === "b") ?? assert.fail();
  standby.kill();
  world.run(8000);
  assert.match(await printed("status"), /web at b: DOWN/, "a database that has stopped is a fault");

  standby.wipe();
  world.run(8000);
  const text = await printed("status");
  assert.match(text, /can fail over once `enable` has copied the database to b\n.*Next: pointsman enable/s);
  assert.doesNotMatch(text, /!|down/i);
  assert.match(await printed("status --check"), /^POINTSMAN OK/);
  assert.match(await printed("status --problems"), /1 fine, 0 not/);
  const sites = report().sites.map((at) => ({
    ...at,
    targets: at.targets.map((one) => ({ ...one, isNew: true })),
  }));
  assert.deepEqual(groupWarnings({ ...report(), sites }), []);

  const preview = enabling(world.options.config.groups[0] ?? assert.fail(), report());
  assert.match(preview, /The database at b is empty, so it gets a copy of the primary's\./);
  assert.doesNotMatch(preview, /warning/);
});

test("`enable` announces a promote hook only if there is one", () => {
  const said = (promoteMs: number | null, stop = {}): string =>
    enabling(group({ promote: null, fence: { kind: "agent", drainMs: null, promoteMs, ...stop } }));
  const withUnits = said(DEFAULTS.agent.servicesStartMs, { stopMs: 20_000 });
  assert.match(withUnits, /The agents run the group's units only at a\./);
  for (const text of [withUnits, said(null)]) assert.doesNotMatch(text, /hook/);
  for (const text of [said(7000), said(7000, { stopMs: 20_000 })])
    assert.match(text, /The promote hook runs for a\./);
});

test("a switchover names who asked for it once", async (context) => {
  const { printed } = await cluster(context, { agents: 0, tickMs: 50 });
  const accepted = await printed("switchover shop --to b --by ann --wait");
  assert.match(accepted, /^switchover of shop from a to b, by ann: /);
  for (const text of [accepted, await printed("history shop --moves")])
    assert.equal(text.match(/\bann\b/g)?.length, 1, text);
});

for (const isWiped of [false, true])
  test(`a rejoin that finds nothing ends "data may be lost", ${isWiped ? "unless the disk was lost" : "for good"}`, async (context) => {
    const { world, hosts, primary, printed } = await cluster(context, { dataLoss: 1 << 20, tickMs: 50 });
    const [old, next] = hosts.databases("shop");
    assert.ok(old !== undefined && next !== undefined);
    assert.ok(world.runUntil(() => next.has(old.log.at(-1)), 5000));
    primary.powerOff();
    world.run(10_000);
    assert.match(await printed("status"), /data may be lost/);
    if (isWiped) old.wipe();
    primary.start();
    world.run(20_000);
    assert.equal(old.following, "b");
    assert.equal((await printed("status")).includes("may be lost"), isWiped);
    const found = /the old primary has rejoined, and had no write that the new one lacks/;
    assert.equal(found.test(await printed("history shop --moves")), !isWiped);
    if (isWiped) return;
    primary.powerOff();
    world.run(10_000);
    assert.doesNotMatch(await printed("status"), /may be lost/);
  });
