/** A DNS failover with real witnesses and Knot. failover.system.ts has more cases, with BIND. */

import { test } from "node:test";
import { expectAt, withFirstPrimary } from "./harness/failover-scene.js";
import { skipSites } from "./harness/sites.js";

test("Knot: one of three services of the primary is killed, and dig shows the standby", {
  skip: skipSites("knot"),
  timeout: 600_000,
}, async () => {
  await withFirstPrimary("knot", async (scene) => {
    await scene.cluster.kill("a/db");
    await scene.named("b");
    await expectAt(scene, "b", 2);
  });
});
