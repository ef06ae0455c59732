/** What people see of a group's databases, and `rejoin`. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { ClusterShape } from "../../sim/document.js";
import { ANYWHERE } from "../../sim/world/network.js";
import { epoch } from "../../src/core/base/ids.js";
import { isNote } from "../../src/core/model/record.js";
import { dataLines } from "../../src/text/data.js";
import { PLAIN } from "../../src/text/terminal.js";
import { dataFamilies } from "../../src/witness/metrics/data.js";
import { A, B, decideCommand, withPrimary } from "../core/model/fixture.js";
import { groupWarnings } from "../text/problem-lines.js";
import { cluster } from "./simulated-cluster.js";

const LOSS = /data may be lost: the last known lag was [\d.]+ k?B, and up to [\d.]+ s of later writes/i;

async function withData(context: TestContext, dataLoss: number | "none", shape: Partial<ClusterShape> = {}) {
  const scene = await cluster(context, { dataLoss, tickMs: 50, ...shape });
  const { world, hosts, report } = scene;
  return {
    ...scene,
    at: (id: string) => hosts.databases("shop").find(({ site }) => site === id) ?? assert.fail(),
    /** Those that start with "shop" are also sent to receivers. */
    notes: () =>
      world
        .process("w-b")
        .witness?.state.history.flatMap(({ kind, message }) => (isNote({ kind }) ? [message] : []))
        .join("\n") ?? "",
    metric: (name: string, site?: string) =>
      dataFamilies([report()])
        .flatMap((one) =>
          one.name === `pointsman_data_${name}` && one.type === "gauge" ? [...one.samples] : [],
        )
        .find(({ labels }) => labels?.["site"] === site)?.value,
  };
}

for (const sites of [2, 3])
  test(`${sites} sites: writes that a cut-off primary took are never lost without a word`, async (context) => {
    const { world, command, printed, page, notes, metric } = await withData(context, 1 << 20, { sites });
    assert.match(
      await printed("status -v"),
      /a: primary, writable.*\n +b: standby of a, \d+ B behind.*, fit\n/,
    );
    const heal = world.network.impose("site a", ANYWHERE, { cut: true });
    world.run(25_000);
    assert.match(await printed("status"), /^shop failed over to b \(data may be lost\)/);
    assert.match(await printed("status -v"), /a: no report for 2\d s; it is no longer the primary/);
    assert.equal(metric("retained_bytes", "a"), undefined);
    assert.equal(metric("last_loss_epoch"), 2);
    for (const line of ["status", "explain shop", "history shop --moves"])
      assert.match(await printed(line), LOSS);
    assert.match(JSON.stringify(page().detail.data), LOSS);

    heal();
    world.run(25_000);
    const waiting = await printed("status");
    assert.equal(waiting.split("pointsman rejoin shop --site a --discard").length, 2, waiting);
    for (const text of [waiting, notes(), JSON.stringify(page())]) {
      assert.match(
        text,
        /the old primary had \d+ transactions that the new one lacks, possibly acknowledged/,
      );
      assert.match(text, /to keep them, copy them to the primary or go back to this site/);
    }
    assert.ok(Number(metric("set_aside_transactions", "a")) > 10);
    assert.match(notes(), /^shop .*--site a --discard.*rejoin_waits\]/m);
    assert.equal(metric("rejoin_waiting", "a"), 1);
    assert.equal((await command("rejoin shop --site a")).exit, 0);
    world.run(5000);
    assert.equal(metric("rejoin_waiting", "a"), 1, "a retry discards nothing");
    assert.match(
      await printed("rejoin shop --site a --discard"),
      /discarding.*\d+ transactions \(kept in \S+\)/,
    );
    world.run(20_000);
    assert.match(notes(), /is ready for a failover again.*$/);
    assert.match(
      await printed("switchover shop --to a --wait"),
      /no acknowledged write was lost: the old primary was drained\n$/,
    );
    const after = await printed("status");
    assert.doesNotMatch(after, /may be lost/);
    assert.match(await printed("history shop --moves"), /the old primary had \d+ transactions/);
    assert.doesNotMatch(after, /timeline/);
    // The leader hands over to a witness at another site.
    world.run(3000);
    const [{ data, group }] = JSON.parse(await printed("status --json")).groups;
    assert.deepEqual(
      [data.source, data.lastLoss.epoch, group.plan.loss],
      ["a", 2, { behindBytes: 0, unseenMs: 0, basis: "drained" }],
    );
  });

test("a rejoin that makes no sense is refused", async (context) => {
  const [{ command }, plain] = [await withData(context, "none"), await cluster(context)];
  for (const [{ exit, stderr }, why] of [
    [await command("rejoin shop --site a --discard"), /site a has the newest data/],
    [await command("rejoin shop --site b --discard"), /no data at b is waiting/],
    [await command("rejoin shop --site x"), /no site x; there are: a, b/],
    [await plain.command("rejoin shop --site b"), /has no `data`/],
  ] as const) {
    assert.equal(exit, 1);
    assert.match(stderr, why);
  }
});

test("a primary that writes alone does not look synchronous, nor its dead standby up to date", async (context) => {
  const { world, standby, printed, notes, metric } = await withData(context, "none");
  assert.match(await printed("status -v"), /synchronous: every acknowledged write is also at b/);
  assert.match(await printed("plan shop --to b"), /confirm that b has every write.*commit a test write/s);
  standby.powerOff();
  world.run(20_000);
  assert.doesNotMatch(await printed("status"), /loses no acknowledged write/);
  assert.match(await printed("explain shop"), /NOT SYNCHRONOUS now: only a has the newest writes/);
  assert.match(await printed("status -v"), /b: no report for 2\d s; its last role was standby/);
  assert.deepEqual([metric("synced", "b"), metric("behind_bytes", "b")], [0, undefined]);
  assert.match(notes(), /not ready for a failover/);
});

test("a standby that becomes unfit is reported with its newest reason", async (context) => {
  const { world, at, printed, notes } = await withData(context, "none");
  at("b").ailments.add("paused");
  world.run(15_000);
  assert.match(notes(), /not ready for a failover: site b is not fit.*paused/);
  assert.equal((await printed("status")).split("paused").length, 2);
  at("b").ailments.add("unreadable");
  world.run(10_000);
  assert.match(await printed("plan shop --to b"), /not fit to take over \(its database does not answer/);
});

test("the rejoin after a planned move alarms nobody, unless it drags on", async (context) => {
  const { world, at, command, notes, report } = await withData(context, "none");
  at("a").ailments.add("paused");
  assert.equal((await command("switchover shop --to b --wait")).exit, 0);
  world.run(30_000);
  assert.equal(report().readiness?.state, "pending");
  assert.doesNotMatch(notes(), /not ready/);
  world.run(45_000);
  assert.match(notes(), /not ready/);
});

test("a drill does not advise to move back to a database that has not rejoined", async (context) => {
  const { at, command } = await withData(context, "none");
  at("a").ailments.add("paused");
  const { stdout, stderr } = await command("drill shop --to b --wait-timeout 3s");
  assert.match(stdout, /to move back: the database at a has to rejoin first/);
  assert.doesNotMatch(stdout + stderr, /despite-checks/);
});

test("a rejoin shows its progress, and why it last failed", async (context) => {
  const report = (await withData(context, "none")).report();
  const data = report.data ?? assert.fail();
  const facts = { role: "stopped", timeline: "", position: 0, progress: "copying: 1 GB of 8 GB" } as const;
  const sites = data.sites.map((one) => ({ ...one, facts, rejoinFailure: "no space left" }));
  assert.match(
    dataLines({ ...report, data: { ...data, sites } }, PLAIN).join("\n"),
    /b: rejoining, copying: 1 GB of 8 GB\n.*failed: no space left/,
  );
});

test("a standby that does not stream from a running primary does not look up to date", async (context) => {
  const report = (await withData(context, "none")).report();
  const data = report.data ?? assert.fail();
  const facts = { role: "standby", timeline: "1", position: 1 } as const;
  const sites = data.sites.map((one) => (one.site === "b" ? { ...one, facts, behindBytes: 0 } : one));
  assert.match(
    groupWarnings({ ...report, data: { ...data, sites } }).join("\n"),
    /b: standby, NOT STREAMING, gets no new writes, still counted as fit$/,
  );
  const unmeasured = sites.map((one) => ({ ...one, behindBytes: null }));
  assert.match(
    groupWarnings({ ...report, data: { ...data, sites: unmeasured } }).join("\n"),
    /b: standby, NOT STREAMING, lag unknown/,
  );
});

test("a takeover does not let anybody rely on `loss: none`", async (context) => {
  const { world, primary, printed } = await withData(context, "none");
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  primary.powerOff();
  world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(15_000);
  assert.match(await printed("status"), /not known whether a standby still has every write/);
  assert.match(
    await printed("takeover --to b --despite-checks"),
    /may lack acknowledged writes, despite `loss: none`/,
  );
  assert.match(
    await printed("takeover --to b --despite-checks --primary-off"),
    /b is primary; .*may be lost/,
  );
});

test("a failover that fails after its grant still says what may be lost", () => {
  const log = withPrimary();
  const ofPlan = { group: "shop", epoch: epoch(2) };
  log.must(decideCommand({ ...ofPlan, plan: "failover", from: A, to: B, steps: ["promote"] }));
  log.must({ kind: "grant", ...ofPlan, site: B, loss: { behindBytes: 2048, unseenMs: 1500 } });
  log.must({ kind: "close", ...ofPlan, status: "failed", reason: "broke", hold: null });
  assert.match(log.state.history.at(-1)?.message ?? "", LOSS);
});
