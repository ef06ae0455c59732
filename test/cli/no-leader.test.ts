/** What the last witness tells people: what it sees itself, that the rest is old, and what to do. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ANYWHERE } from "../../sim/world/network.js";
import { cluster } from "./simulated-cluster.js";

const TAKEOVER = "sudo pointsman takeover --to b";

test("with the primary's site and the tie-breaker lost, nothing old looks current", async (context) => {
  const { world, primary, printed, page } = await cluster(context);
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  primary.powerOff();
  world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(15_000);

  for (const line of ["agents", "plan shop --to b", "members", "status", "explain shop"]) {
    const text = await printed(line);
    assert.doesNotMatch(
      text,
      /ready: |(?<!was )open|all witnesses$|should answer|up, say|(?<!was) up +up|(?<!ago: )primary a/m,
    );
    assert.match(text, /pointsman status/, line);
  }
  for (const line of ["status", "status --problems", "explain shop", "agents"]) {
    const text = await printed(line);
    assert.match(text, /^NO LEADER.*\nshop is probably not served: w-b sees its last primary, a, down/);
    assert.match(text, /[12]\d s ago: primary a|last heard from a leader [12]\d s ago/);
    assert.ok(text.includes(TAKEOVER), text);
  }
  assert.match(await printed("status"), /w-b sees now: a DOWN \(no answer\), b up\n/);
  assert.match(await printed("status -v"), /w-b sees now\n +a +was up +DOWN: .*\n +b +was up +up\n/);
  assert.match(
    await printed("status --check"),
    /^POINTSMAN CRITICAL: NO LEADER.*; shop is probably not served/,
  );

  const { overview, detail, "row/shop": row } = page();
  for (const { answer } of [overview, detail])
    assert.match(answer.headline, /^No leader.* shop is probably not served/);
  assert.deepEqual([row?.state, row?.readiness?.text], ["down", "no: there is no leader"]);
  assert.deepEqual(
    detail.sites.map(({ verdict }) => verdict),
    ["down", "up"],
  );
  assert.deepEqual(
    overview.sites.map(({ tone }) => tone),
    ["down", "fine"],
  );
  assert.deepEqual(
    overview.agents.map(({ tone }) => tone),
    ["down", "fine"],
  );
  assert.ok(JSON.stringify(overview).includes(TAKEOVER));
  assert.doesNotMatch(JSON.stringify(page()), /yes, to|up for|is primary and up|heard by w-a/i);
});

test("no takeover is advised while the primary serves, or when no site is lost", async (context) => {
  const { world, standby, printed, page } = await cluster(context);
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  for (const fault of [() => {}, () => standby.stop()]) {
    fault();
    world.run(12_000);
    for (const text of [await printed("status"), JSON.stringify(page())]) {
      assert.match(text, /pointsman status --address/);
      assert.doesNotMatch(text, /pointsman takeover/);
    }
  }
});

test("a witness that is cut off from every site does not guess at an outage", async (context) => {
  const { world, printed } = await cluster(context);
  world.network.impose("w-b", ANYWHERE, { cut: true });
  world.network.impose(ANYWHERE, "w-b", { cut: true });
  world.run(15_000);
  assert.match(await printed("status"), /sees now: a DOWN .*, b DOWN /);
  for (const line of ["status", "status --check"]) {
    const text = await printed(line);
    assert.match(text, /no leader/i);
    assert.doesNotMatch(text, /not served/i);
  }
});
