/** `exec` routes with `read`: the configuration, the steps of a switch, and the leader's watch between switches. */

import assert from "node:assert/strict";
import { describe, type TestContext, test } from "node:test";
import { adviseCommandsHere, commandsOfCluster } from "../../../src/config/commands.js";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import { agentTarget } from "../../../src/core/model/agents/lease.js";
import type { GroupState, State } from "../../../src/core/model/state.js";
import { failoverBound } from "../../../src/core/witness/status/failover-bound.js";
import { usesIn } from "../../../src/io/allow/uses.js";
import type { Leadership } from "../../../src/witness/steps/route-watch.js";
import { until } from "../../support/until.js";
import { actuatorOf, configure, order, restingGroup } from "../../witness/steps/fixture.js";
import { fileProvider } from "./file-provider.js";

const configOf = (exec: object, more = "") =>
  configure(`    route: ${JSON.stringify([{ exec }])}\n    ${more}`);

async function sceneOf(t: TestContext, value: string, keys: object = {}, more = "") {
  // The programs end before their directory is removed.
  t.after(() => actuator.close());
  const provider = await fileProvider(t, value);
  const config = configOf({ ...provider.exec, ...keys }, more);
  const group = config.groups[0] ?? assert.fail();
  const { actuator } = actuatorOf(t, config);
  const faults = async (): Promise<string> => {
    const found = await actuator.preflight({ group, primary: siteId("b"), routed: null, epoch: epoch(7) });
    return (found ?? []).map(({ stops, code, message }) => `${stops} ${code} ${message}`).join("\n");
  };
  const reports = (text: RegExp) => until(`the faults match ${text}`, async () => text.test(await faults()));
  return { ...provider, config, group, actuator, faults, reports };
}

/** A leader whose group has just moved to b. */
function leaderOf(
  { config, group }: Awaited<ReturnType<typeof sceneOf>>,
  change: Partial<GroupState> = {},
  opinion = "up",
): Leadership {
  const plan = { ...order(config, "route").plan, startedWallMs: Date.now(), endedAtMs: 2000 };
  const seen = { opinion, sinceMs: 0, evidence: {} };
  const observations = Object.fromEntries(
    group.sites[1]?.targets.map(({ id }) => [`shop/b/${id}`, seen]) ?? [],
  );
  const records = config.witnesses.map(({ id }) => [
    id,
    { witness: id, stale: false, observations: { ...observations, [`shop/b/${agentTarget("b")}`]: seen } },
  ]);
  const witnesses: State["witnesses"] = Object.fromEntries(records);
  const state = { config, witnesses, groups: { shop: { ...restingGroup(plan), ...change } } };
  return { state: () => state, isLeader: () => true, confirm: async () => 3000, report: () => {} };
}

test("values that cannot identify each site are refused", () => {
  for (const [keys, error] of [
    [{ read: ["/r"] }, /needs `values`/],
    [{ readEvery: "1m" }, /needs `read`/],
    [{ values: { a: 1 } }, /lacks site b/],
    [{ values: { a: 1, b: 2, c: 3 } }, /is not a site of this group/],
    [{ values: { a: 1, b: "1" } }, /same value for two sites/],
    [{ values: { a: 1, b: 2 ** 60 } }, /in quotes/],
    [{ values: { a: 1, b: "" } }, /not a valid value/],
    [{ values: { a: 1, b: "x " } }, /not a valid value/],
  ] as const)
    assert.throws(() => configOf({ command: ["/m"], ...keys }), error);
});

describe("a switch", { concurrency: true }, () => {
  test("only standard output shows the first primary, and a failure shows none", async (t) => {
    for (const [value, before, expected] of [
      [" 42\r\n\n", "echo eni-a >&2", /^b:$/],
      ["\n", "", /^:$/],
      ["eni-x", "", /^:.*"eni-x", which is not in `values`/],
      ["42\neni-a", "", /^:.*not in `values`/],
      ["42", "echo 42; exit 3", /^:.*cannot be read.*exit code 3/],
    ] as const) {
      const { actuator, group, set } = await sceneOf(t, value);
      set("read", before);
      const { signs, problem } = await actuator.look(group);
      assert.match(`${signs.map(({ site }) => site)}:${problem}`, expected);
    }
  });

  test("the command gets the value, and is not run for an address that is there", async (t) => {
    const { actuator, config, group, calls, faults } = await sceneOf(t, "eni-a");
    for (const number of [7, 8])
      assert.equal((await actuator.run(order(config, "route", { epoch: number }))).kind, "done");
    assert.deepEqual(calls("move"), ["w-b 42 shop:7:route"]);
    assert.equal(await faults(), "");
    assert.deepEqual(calls("rehearse"), ["w-b eni-a shop:7:rehearsal"]);
    assert.equal(calls("read").length, 2, "preflight checks do not read");
    assert.equal(failoverBound(config, group).routeMs, 13_000);
  });

  test("a slow read explains why the provider refused the move", async (t) => {
    const { actuator, config, set } = await sceneOf(t, "42");
    set("read", "until [ -s move.calls ]; do sleep 0.1; done");
    set("move", "exit 1");
    assert.match((await actuator.run(order(config, "route"))).message, /nothing to move/);
  });

  for (const read of [["/bin/false"], ["/bin/sleep", "600"], ["/nonexistent/read"]])
    test(`${read[0]} as read neither stops nor fails a failover`, async (t) => {
      const { actuator, config, value } = await sceneOf(t, "eni-a", { read }, "verify: { timeout: 1s }");
      assert.equal((await actuator.run(order(config, "route"))).kind, "done");
      assert.equal(value(), "42");
      const { kind, message } = await actuator.run(order(config, "verify"));
      assert.match(`${kind} ${message}`, /^done not verified: the route cannot be read/);
    });

  test("read is checked like every other program", async (t) => {
    const { config, faults } = await sceneOf(t, "42", { read: ["/nonexistent/read"] });
    assert.match(JSON.stringify(usesIn(config)), /nonexistent/);
    assert.equal((await adviseCommandsHere(commandsOfCluster(config)))[0]?.path.at(-1), "read");
    assert.match(await faults(), /^nobody hook_not_started .*nonexistent/);
  });

  test("verify waits for a slow provider", async (t) => {
    const { actuator, config, set } = await sceneOf(t, "eni-a");
    set("read", "[ $(wc -l < read.calls) -lt 3 ] || echo 42 > value");
    assert.match((await actuator.run(order(config, "verify"))).message, /the value of site b$/);
  });

  test("verify fails on a wrong value, and its next attempt repeats the command", async (t) => {
    const { actuator, config, value } = await sceneOf(t, "eni-a", {}, "verify: { timeout: 3s }");
    assert.equal((await actuator.run(order(config, "verify"))).code, "route_mismatch");
    await actuator.run(order(config, "verify", { attempt: 2 }));
    assert.equal(value(), "42");
  });
});

describe("between switches", { concurrency: true }, () => {
  const later = { confirm: async () => 303_000 };

  test("each repair has its own key, and a second one is reported as a contest", async (t) => {
    const scene = await sceneOf(t, "eni-a", {}, "fence: agent");
    scene.actuator.routeWatch.update({ ...leaderOf(scene), ...later });
    await scene.reports(/^nobody route_repeated/);
    await until("it has read again", () => scene.calls("read").length > 2);
    scene.set("value", "eni-a");
    await scene.reports(/^nobody route_contested/);
    assert.equal(scene.value(), "42");
    assert.equal(new Set(scene.calls("move")).size, 2);
  });

  for (const [why, value, change, opinion, leader] of [
    ["on hold", "eni-a", { mode: "hold" }, "up", {}],
    ["b is not up", "eni-a", {}, "unknown", {}],
    ["did not finish", "eni-a", { routed: null }, "up", {}],
    ["a person may have moved it", "eni-a", {}, "up", later],
    ["not in `values`", "eni-x", {}, "up", {}],
    ["reads no value", "", {}, "up", {}],
  ] as const)
    test(`a difference is only reported: ${why}`, async (t) => {
      const scene = await sceneOf(t, value);
      scene.actuator.routeWatch.update({ ...leaderOf(scene, change, opinion), ...leader });
      await scene.reports(new RegExp(`^nobody route_mismatch .*${why}`));
      scene.set("value", "42");
      await scene.reports(/^$/);
      assert.deepEqual(scene.calls("move"), []);
    });

  test("a repair that fails is reported with its output", async (t) => {
    const scene = await sceneOf(t, "eni-a");
    scene.set("move", "echo denied; exit 1");
    scene.actuator.routeWatch.update(leaderOf(scene));
    await scene.reports(/route_mismatch .*Moving it back failed.*denied/);
  });

  test("a witness that is still starting is not asked for its state", async (t) => {
    const scene = await sceneOf(t, "42");
    const starting = { ...leaderOf(scene), isLeader: () => false, state: () => assert.fail() };
    assert.doesNotThrow(() => scene.actuator.routeWatch.update(starting));
  });

  test("a leader that no majority confirms moves nothing", async (t) => {
    const scene = await sceneOf(t, "eni-a");
    scene.actuator.routeWatch.update({ ...leaderOf(scene), confirm: async () => null });
    await until("it has read again", () => scene.calls("read").length > 1);
    assert.deepEqual(scene.calls("move"), []);
  });

  test("a switch ends a running repair before it reads", async (t) => {
    const scene = await sceneOf(t, "eni-a");
    scene.set("move", "trap 'echo 42 > value; exit' TERM; : > move; echo begun > value; sleep 600 & wait");
    scene.actuator.routeWatch.update(leaderOf(scene));
    await until("the repair runs", () => scene.value() === "begun");
    await scene.actuator.run(order(scene.config, "route", { epoch: 8, to: "a" }));
    await scene.actuator.close();
    assert.equal(scene.value(), "eni-a");
  });
});
