/** A planned move that serves nobody is no success, but its exit code stays. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { clientKey } from "../../src/core/model/status/clients.js";
import { cluster } from "./simulated-cluster.js";

test("a switchover whose clients are served warns of nothing", async (context) => {
  const { command } = await cluster(context, { client: true });
  const { exit, stderr } = await command("switchover shop --to b --wait");
  assert.equal(exit, 0);
  assert.doesNotMatch(stderr, /warning/);
});

test("a switchover after which the client check fails warns, and prints the way back", async (context) => {
  const { world, command } = await cluster(context, { client: true });
  world.outside.set(clientKey("shop"), "down");
  const { exit, stdout, stderr } = await command("switchover shop --to b --wait --json");
  assert.equal(exit, 0);
  assert.equal(JSON.parse(stdout).plan.to, "b");
  assert.match(
    stderr,
    /warning: clients .* at b: .*client check.*\nTo move it back: pointsman switchover shop --to a --wait/,
  );
});
