/** A service that runs only at the primary, behind a check with `required: primary`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { watchColdServices } from "../../sim/checks/cold-services.js";
import { type ClusterShape, documentOf, SMALL_CLUSTER, WRONG_PORT } from "../../sim/document.js";
import { rehearse } from "../../sim/rehearsal/rehearsal.js";
import { parseScenario } from "../../sim/rehearsal/scenario.js";
import { takeOver } from "../../sim/world/takeover-command.js";
import { renderExplanation } from "../../src/cli/render/explain.js";
import type { GroupConfig, TargetConfig } from "../../src/core/model/config.js";
import { movesOf } from "../../src/core/model/move.js";
import { healthHistory } from "../../src/dashboard/server/health-history.js";
import { isTroubled } from "../../src/text/problems/find.js";
import { renderStatus } from "../../src/text/status.js";
import { findingsOf } from "../../src/text/summary.js";
import { PLAIN } from "../../src/text/terminal.js";
import { type Edit, Scene, scenario, withGroups } from "./failsafe-fixture.js";

/** Longer than the hold-down and all attempts of `verify`. */
const LONG_MS = 20_000;
const COLD: ClusterShape = { ...SMALL_CLUSTER, agents: 0, fence: true, tickMs: 50, cold: "refused" };

const withGroup = (change: Partial<GroupConfig>): Edit => withGroups((one) => ({ ...one, ...change }));
const withWeb = (change: Partial<TargetConfig>): Edit =>
  withGroups((group) => ({
    ...group,
    sites: group.sites.map((at) => ({
      ...at,
      targets: at.targets.map((one) => (one.id === "web" ? { ...one, ...change } : one)),
    })),
  }));

/** With agents, `web` is the only check; without them, `api` stands for the host. */
function create(seed: number, more: Partial<ClusterShape> = {}, edit: Edit = (config) => config): Scene {
  const shape = { ...COLD, ...more };
  const scene = new Scene(seed, shape, (config) => edit(shape.agents ? config : documentOf(shape)));
  scene.world.coldServices.startMs = [1200, 1200];
  scene.world.coldServices.stopped = shape.cold ?? "refused";
  scene.world.outside.isWrongPortOpen = false;
  watchColdServices(scene.world);
  return scene;
}

function begin(...args: Parameters<typeof create>): Scene {
  const scene = create(...args);
  arrives(scene, "a");
  scene.world.run(4000);
  return scene;
}

function arrives(scene: Scene, site: string, withinMs = LONG_MS): void {
  const isThere = ({ id }: GroupConfig): boolean =>
    scene.group(id)?.ticket.site === site && scene.group(id)?.plan?.status === "done";
  scene.until(`all arrive at ${site}`, () => scene.config.groups.every(isThere), withinMs);
}

/** Every move but the first, some time later. */
function story(scene: Scene, afterMs = LONG_MS): string[] {
  scene.world.run(afterMs);
  return movesOf(scene.group() ?? assert.fail())
    .slice(1)
    .map(({ kind, to, status }) => `${kind} ${to} ${status}`);
}

function statusOf(scene: Scene) {
  const answer = scene.ask({ kind: "status", linearizable: false });
  return answer.kind === "status" ? answer.status : assert.fail();
}

for (const agents of [0, 1])
  scenario(
    `a cold standby takes over when the service dies, and when it hangs (${agents} agents)`,
    (seed) => {
      const scene = begin(seed, { agents }, withGroup({ route: [] }));
      scene.world.outside.set("shop/a/web", "refused");
      arrives(scene, "b");
      scene.world.outside.set("shop/a/web", "up");
      scene.world.outside.set("shop/b/web", "silent");
      assert.deepEqual(story(scene), ["failover b done", "failover a done"]);
    },
  );

scenario("what was seen before a rollback neither passes its verify nor fails the site", (seed) => {
  const scene = begin(seed, {}, withWeb({ intervalMs: 60_000 }));
  const { world } = scene;
  // Views are held up, so the log keeps the opinions from before the move.
  const [input, untilMs] = [world.input.bind(world), world.agenda.nowMs + 1000];
  world.input = (process, incarnation, one) => {
    if (one.kind !== "message" || one.message.kind !== "view" || world.agenda.nowMs > untilMs)
      input(process, incarnation, one);
  };
  scene.switchover("b");
  scene.until("a is stopped", () => !world.coldServices.runs("shop", "a"));
  scene.insist({ kind: "abort", group: "shop", by: "ann", reason: "" });
  assert.deepEqual(story(scene), ["switchover b rolled_back", "rollback a done"]);
});

scenario("a service that is silent while it starts does not count as packet loss", (seed) => {
  const scene = begin(seed, { agents: 1, cold: "silent" });
  const losses = Object.values(scene.state.witnesses).map(
    ({ observations }) => observations["shop/a/web"]?.evidence.loss,
  );
  assert.deepEqual(losses, [0, 0, 0]);
});

scenario("a switchover to a service that does not start is rolled back", (seed) => {
  const scene = begin(seed, { agents: 1 });
  scene.world.outside.set("shop/b/web", "wrong");
  scene.switchover("b");
  assert.deepEqual(story(scene), ["switchover b rolled_back", "rollback a done"]);
  assert.match(scene.group()?.plan?.reason ?? "", /shop\/b\/web did not pass.*status 500/);
});

scenario(
  "a service that is broken everywhere is tried once at each site, and again after a resume",
  (seed) => {
    const scene = begin(seed, { sites: 3, failbackMs: 1000 });
    for (const site of "abc") scene.world.outside.set(`shop/${site}/web`, "wrong");
    assert.deepEqual(story(scene, 3 * LONG_MS), [
      "failover b failed",
      "failover c failed",
      "failover a failed",
    ]);
    assert.ok(findingsOf(statusOf(scene)).some(({ level }) => level === "critical"));
    scene.resume();
    scene.world.run(1000);
    scene.world.outside.set("shop/a/web", "up");
    arrives(scene, "a");
  },
);

scenario("no group fails back to a failed service until an operator confirms the repair", (seed) => {
  const scene = begin(seed, { failbackMs: 1000, groups: 2, together: "chain" });
  scene.world.outside.set("mail/a/web", "refused");
  assert.deepEqual(story(scene), ["failover b done"]);
  assert.match(statusOf(scene).groups[0]?.standing.message ?? "", /pointsman resume mail/);
  scene.world.outside.set("mail/a/web", "up");
  scene.insist({ kind: "resume", group: "mail", by: "ann" });
  arrives(scene, "a");
});

scenario("a group fails back to a site that was down altogether", (seed) => {
  const scene = begin(seed, { failbackMs: 1000 });
  scene.world.outside.set("shop/a/web", "refused");
  scene.world.outside.set("shop/a/api", "silent");
  assert.deepEqual(story(scene, 8000), ["failover b done"]);
  for (const id of ["web", "api"]) scene.world.outside.set(`shop/a/${id}`, "up");
  arrives(scene, "a");
});

scenario("a failover keeps trying its route, although the old site is up as a standby", (seed) => {
  const scene = begin(seed);
  const repairs = scene.world.processes.map(({ id }) => scene.world.outside.take(id, "line"));
  scene.world.outside.set("shop/a/web", "refused");
  assert.deepEqual(story(scene), []);
  for (const repair of repairs) repair();
  arrives(scene, "b");
});

scenario("the site where the check passes is the first primary", (seed) => {
  const scene = create(seed);
  scene.world.coldServices.serve("shop", "b");
  arrives(scene, "b");
  assert.match(scene.group()?.plan?.reason ?? "", /check web passes there/);
});

scenario("a mistyped check moves nothing, in the first configuration or a later one", (seed) => {
  const first = create(seed, {}, withWeb({ probe: WRONG_PORT }));
  assert.deepEqual([story(first), first.group()?.mode], [[], "hold"]);
  const later = begin(seed);
  later.apply(withWeb({ probe: WRONG_PORT }));
  assert.deepEqual(story(later, 8000), []);
  assert.equal(statusOf(later).groups[0]?.readiness?.obstacles[0]?.code, "primary_unseen");
});

scenario("a restored primary has time to start its service after the resume", (seed) => {
  const scene = begin(seed, { agents: 1 });
  scene.world.outside.set("shop/a/web", "refused");
  scene.replaceCluster(scene.state);
  scene.world.run(4000);
  scene.resume();
  assert.deepEqual(story(scene, 8000), []);
});

scenario("a takeover may leave a primary whose host is up, once its service is stopped", (seed) => {
  const { world } = begin(seed);
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  world.outside.set("shop/a/web", "refused");
  world.run(5000);
  takeOver(world, world.process("w-b"), { to: "b" });
  assert.ok(world.runUntil(() => world.coldServices.runs("shop", "b"), LONG_MS));
});

scenario("a cold standby raises no alarm, and reports say why its check does not pass", (seed) => {
  const scene = begin(seed);
  scene.world.outside.set("shop/a/web", "refused");
  story(scene);
  const status = statusOf(scene);
  assert.deepEqual([findingsOf(status), status.groups.filter(isTroubled)], [[], []]);
  assert.equal(status.groups[0]?.readiness?.state, "ready");
  assert.ok((status.groups[0]?.readiness?.outage?.switchMs ?? 0) > 1200, "the start counts as an outage");
  const answer = scene.ask({ kind: "explain", group: "shop" });
  assert.ok(answer.kind === "explain");
  for (const text of [
    renderStatus(status, PLAIN),
    renderExplanation(answer.explanation, status, PLAIN, true),
  ]) {
    assert.match(text, /web.*not expected to pass here/);
    assert.doesNotMatch(text, /DOWN|does not know|web.*unknown/);
  }
  const { verdicts } = healthHistory(scene.state, scene.config, scene.config.groups[0] ?? assert.fail());
  const known = (site: string) =>
    verdicts.get(site)?.flatMap(({ verdict }) => (verdict === "unknown" ? [] : verdict));
  assert.deepEqual([known("a"), known("b")], [["up", "down", "up"], ["up"]]);
});

test("a rehearsal starts the service at the site that takes over", () => {
  const config = documentOf(COLD);
  const run = rehearse(config, parseScenario("at 1s kill web@a\nexpect primary b within 10s", config), 1);
  assert.deepEqual([run.ok, run.groups[0]?.plan?.status], [true, "done"]);
});
