/** `pointsman drain-site`, asking a simulated cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { DrainResult } from "../../src/cli/render/drain-site.js";
import { cluster } from "./simulated-cluster.js";

test("a drain does not begin, or wait, if the other site's agent is dead", async (context) => {
  const { world, standby, command } = await cluster(context);
  standby.kill();
  world.run(10_000);
  const { stdout } = await command("drain-site a --json --wait-timeout 1s");
  const { hasBegun, isUnderMaintenance, groups }: DrainResult = JSON.parse(stdout);
  assert.deepEqual([hasBegun, isUnderMaintenance, groups[0]?.outcome], [false, false, "cannot_move"]);
  assert.match(groups[0]?.problem ?? "", /^site b is down.*; wait until/);
});
