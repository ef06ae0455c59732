/** The order of a group's conditions, and that all surfaces agree on them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { GroupReport } from "../../../src/core/model/admin.js";
import { isAlarm } from "../../../src/core/model/status/condition.js";
import { diagnose, hasProblem } from "../../../src/core/model/status/diagnose.js";
import { ensureFiltered } from "../../../src/core/model/status/status-filter.js";
import { cluster } from "../../cli/simulated-cluster.js";

const SMALL = { agents: 0, oneCheck: true, tickMs: 50 };
const alarmsOf = (report: GroupReport): string[] =>
  diagnose(report)
    .filter(isAlarm)
    .map(({ severity, code }) => `${severity} ${code}`);

test("conditions come worst first", async (context) => {
  const { world, command, report } = await cluster(context, SMALL);
  assert.deepEqual(diagnose(report()), []);
  await command("hold shop --reason repair");
  world.outside.set("shop/a/web", "refused");
  world.run(4000);
  const conditions = diagnose(report());
  assert.deepEqual(
    [...new Set(conditions.map(({ severity }) => severity))],
    ["critical", "warning", "notice", "info"],
  );
  assert.deepEqual(alarmsOf(report()), ["critical primary_down", "warning on_hold", "warning not_moving"]);
});

for (const isObserved of [false, true])
  test(`${isObserved ? "observed" : "enabled"}: an alarm is a problem, and is as severe in a brief report`, async (context) => {
    const { world, report } = await cluster(context, SMALL, isObserved);
    const severities = new Set<string | undefined>();
    for (const state of ["refused", "up"] as const)
      for (const site of ["a", "b"]) {
        world.outside.set(`shop/${site}/web`, state);
        for (let ms = 0; ms < 4000; ms += 50) {
          world.run(50);
          const response = world.process("w-b").witness?.status();
          assert.ok(response?.kind === "status");
          const brief = ensureFiltered(response.status, { briefAbove: 0 }).groups[0] ?? assert.fail();
          const [worst] = diagnose(report());
          assert.equal(diagnose(brief)[0]?.severity, worst?.severity);
          if (worst !== undefined && isAlarm(worst)) assert.ok(hasProblem(report()) && hasProblem(brief));
          severities.add(worst?.severity);
        }
      }
    assert.ok(severities.has("critical") && severities.has("warning"));
  });

test("a primary that stays unknown during a hold is critical on the dashboard too", async (context) => {
  const { world, command, printed, report, page } = await cluster(context, SMALL);
  await command("hold shop --reason repair");
  world.crash(world.process("w-c"));
  world.outside.set("shop/a/web", "refused", "w-a");
  world.run(40_000);
  assert.deepEqual(alarmsOf(report()).slice(0, 2), ["critical primary_unknown", "warning on_hold"]);
  assert.match(await printed("status --check"), /^POINTSMAN CRITICAL/);
  assert.match(page().detail.answer.headline, /has a problem, and is not being moved/);
});

test("an observed group with a cloned agent has a problem", async (context) => {
  const report = (await cluster(context, SMALL, true)).report();
  const readiness = report.readiness ?? assert.fail();
  const obstacles = [...readiness.obstacles, { code: "agent_twice", message: "", witnesses: [] }];
  const cloned = { ...report, readiness: { ...readiness, obstacles } };
  assert.deepEqual([report, cloned].map(hasProblem), [false, true]);
  assert.deepEqual(alarmsOf(cloned), ["critical agent_fault"]);
});

test("changed records that cannot be written are a problem, but no alarm", async (context) => {
  const report = (await cluster(context, SMALL)).report();
  const outdated = { after: report.group.lastEpoch };
  const problem = { code: "dns_refused", message: "" };
  const reports = [outdated, { ...outdated, problem }].map((one) => ({
    ...report,
    group: { ...report.group, outdated: one },
  }));
  assert.deepEqual(reports.map(hasProblem), [false, true]);
  assert.deepEqual(reports.flatMap(alarmsOf), []);
});

test("a database's restart under a hold is not critical, but its host's loss is", async (context) => {
  const { world, primary, command, report } = await cluster(context, { dataLoss: "none", client: true });
  await command("hold shop --reason patch");
  primary.databases.get("shop")?.database.shutDown();
  world.run(20_000);
  assert.equal(report().sites[0]?.verdict, "down");
  assert.deepEqual(alarmsOf(report()), ["warning on_hold"]);
  primary.powerOff();
  world.run(20_000);
  assert.equal(alarmsOf(report())[0], "critical primary_down");
});
