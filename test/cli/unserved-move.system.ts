/** A planned move that serves nobody is no success, but its exit code stays. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { clientKey } from "../../src/core/model/status/clients.js";
import { cluster } from "./simulated-cluster.js";

function withTtl(context: TestContext, ttlSeconds: number) {
  const shape = { ...SMALL_CLUSTER, agents: 1, client: true };
  const groups = documentOf(shape).groups.map((group) => ({
    ...group,
    route: group.route.map((route) => ({ ...route, ttlSeconds })),
  }));
  return cluster(context, shape, false, { groups });
}

test("a switchover does not wait out a long TTL", async (context) => {
  const { command } = await withTtl(context, 300);
  const { stderr } = await command("switchover shop --to b --wait");
  assert.match(stderr, /^DNS caches may lead clients to the old site for .*pointsman status shop$/m);
});

test("a switchover whose clients are served warns of nothing", async (context) => {
  const { command } = await withTtl(context, 2);
  const { exit, stderr } = await command("switchover shop --to b --wait");
  assert.equal(exit, 0);
  assert.doesNotMatch(stderr, /warning/);
});

test("a switchover after which the client check fails warns, and prints the way back", async (context) => {
  const { world, command } = await withTtl(context, 2);
  world.outside.set(clientKey("shop"), "refused");
  const { exit, stdout, stderr } = await command("switchover shop --to b --wait --json");
  assert.equal(exit, 0);
  assert.equal(JSON.parse(stdout).plan.to, "b");
  assert.match(
    stderr,
    /warning: clients .* at b: .*client check.*\nTo move it back: pointsman switchover shop --to a --wait/,
  );
});
