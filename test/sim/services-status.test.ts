/** What an operator is shown about a group with services. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { withStop } from "../../sim/config-edits.js";
import { parseConfig } from "../../src/config/config.js";
import type { GroupReport } from "../../src/core/model/admin.js";
import { failoverBound } from "../../src/core/witness/status/failover-bound.js";
import { groupFacts } from "../../src/dashboard/server/group-facts.js";
import { formatExpected } from "../../src/text/readiness.js";
import { formatClients } from "../../src/text/service.js";
import { goldenFile } from "../golden/built.js";
import { alone } from "../text/problem-lines.js";
import { Scene } from "./failsafe-fixture.js";

const STOP_MS = 6000;
const start = () => new Scene(1, { stopMs: STOP_MS, tickMs: 50 }).begin();

function reportOf(scene: Scene): GroupReport {
  const answer = scene.ask({ kind: "status", linearizable: false });
  return (answer.kind === "status" && answer.status.groups[0]) || assert.fail();
}

test("the wait for a silent site's services is in the estimates, and is explained while it lasts", () => {
  const scene = start();
  const [group = assert.fail()] = scene.config.groups;
  const bound = failoverBound(scene.config, group);
  assert.ok(bound.totalMs - failoverBound(scene.config, withStop(group, 0)).totalMs >= STOP_MS);
  scene.world.run(10_000);
  const { siteMs, serviceMs } = reportOf(scene).readiness?.outage ?? assert.fail();
  assert.ok(siteMs > STOP_MS && serviceMs < STOP_MS);

  const outage = { serviceMs: 6000, siteMs: 15_000, switchMs: 0, measuredMoves: 0, cacheMs: 0 };
  assert.equal(formatExpected(outage), "in about 6 s (site lost: 15 s)");

  const fromMs = scene.world.agenda.nowMs;
  scene.host("a-1").kill();
  scene.untilFence();
  const report = reportOf(scene);
  for (const text of [
    report.standing.message,
    groupFacts(report, [], alone(scene.state.clusterTimeMs)).detail,
  ])
    assert.match(text ?? "", /services of site a have to stop first; .* goes on 6(\.0)? s after/);
  assert.match(formatClients(report) ?? "", /^(interrupted|unknown)/);
  scene.movesTo("b");
  assert.ok(scene.world.agenda.nowMs - fromMs <= bound.totalMs);
});

test("a site whose agent lists no services draws a warning", () => {
  const scene = start();
  const warnings = () =>
    reportOf(scene).readiness?.warnings.filter(({ code }) => code === "services_missing");
  assert.deepEqual(warnings(), []);
  scene.host("b-1").services.clear();
  scene.crash("b-1");
  scene.world.run(10_000);
  assert.match(warnings()?.[0]?.message ?? "", /no agent of site b lists `services`/);
});

test("the bound of a cold standby covers its own check and its start", () => {
  const sample = readFileSync(goldenFile("every-kind.yaml"), "utf8")
    .split("\ndns:")[0]
    ?.replace(/, dns: \S+/, "");
  const boundWith = (required: string) => {
    const site = `{ targets: { host: { tcp: "192.0.2.1:22" }, app: { tcp: "192.0.2.1:80", interval: 20s, required: ${required} } } }`;
    const file = parseConfig(
      `${sample}\ngroups: { shop: { fence: agent, sites: { a: ${site}, b: ${site} } } }`,
      "c.yaml",
    );
    assert.ok(file.kind === "accepted", JSON.stringify(file));
    return failoverBound(file.config, file.config.groups[0] ?? assert.fail());
  };
  assert.equal(boundWith("primary").totalMs, boundWith("true").totalMs + 30_000);
});

test("a failover names what the agent has reported", () => {
  const scene = start();
  scene.host("a-1").setProcess("ended");
  scene.movesTo("b");
  assert.match(scene.group()?.plan?.reason ?? "", /agent a-1: the process has ended/);
});
