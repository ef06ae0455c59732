/** A cluster with agents is upgraded, rolled back halfway, upgraded again, and then given TLS. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { act } from "../e2e/harness/act.js";
import { serviceKilled, switchedOver } from "../e2e/harness/tickets/acts.js";
import { GROUP, skipTickets } from "../e2e/harness/tickets/scene.js";
import { expectUndisturbed, upgradeAgent, withAgents } from "./agents-scene.js";
import { installThis } from "./packages.js";
import { answersTo, expectAll } from "./programs.js";
import { LATEST, skipWithoutHistory } from "./released.js";
import { expectNoErrors, keepDataInMemory, Rolling, WRITTEN } from "./rolling.js";
import { changeOverAndBack } from "./tls.js";

keepDataInMemory();

/** What scripts ask about agents. */
const OF_AGENTS = [["agents"], ["status", GROUP]];

test(`witnesses and agents of ${LATEST.version} are upgraded, go back, and are upgraded again`, {
  skip: skipWithoutHistory(LATEST) || skipTickets(),
  timeout: 600_000,
}, async (t) => {
  const rolling = new Rolling(LATEST, installThis().root, (line) => t.diagnostic(line));
  await withAgents(rolling, {}, async (scene) => {
    const { cluster } = scene;
    const earlierFile = readFileSync(scene.agentFile("b"));
    const shown = await answersTo(rolling.roots.released, cluster, OF_AGENTS);
    await expectUndisturbed(scene, async () => {
      await act(t, "two are upgraded, the leader first, and the agent of the standby", async () => {
        await rolling.change(cluster, "this", ["leader", "follower"]);
        scene.showAgentItsFolder("b");
        await upgradeAgent(scene, rolling, "b");
      });
      await act(t, "both go back while the third has not moved, and all goes on", () =>
        rolling.change(cluster, "released", ["follower", "leader"]),
      );
      await act(t, "all are upgraded", () =>
        rolling.change(cluster, "this", ["leader", "follower", "follower"]),
      );
    });
    assert.deepEqual(scene.gates("a"), { opened: 1, shut: 0 }, scene.beforeShut("a"));
    assert.deepEqual(scene.gates("b"), { opened: 0, shut: 0 });
    await act(t, "a switchover to the upgraded agent; the other one is upgraded, too", async () => {
      assert.equal((await switchedOver(scene)).overlapMs, 0);
      scene.showAgentItsFolder("a");
      await upgradeAgent(scene, rolling, "a");
    });
    await act(t, "scripts see the agents as before", async () => {
      for (const root of Object.values(rolling.roots))
        expectAll(shown, await answersTo(root, cluster, OF_AGENTS), `the command in ${root}`);
    });
    await act(t, "a failover back, of all that it concerns", async () => {
      const report = await serviceKilled(scene);
      assert.deepEqual([report.overlapMs, report.fence], [0, "released"]);
      assert.equal(await scene.calm(), "a");
    });
    await act(t, "the standby's agent goes back, serves, and is upgraded again", async () => {
      writeFileSync(scene.agentFile("b"), earlierFile);
      await upgradeAgent(scene, rolling, "b", "released");
      for (const site of ["b", "a"]) {
        assert.equal((await switchedOver(scene)).overlapMs, 0);
        assert.equal(await scene.calm(), site);
      }
      scene.showAgentItsFolder("b");
      await upgradeAgent(scene, rolling, "b");
    });
    await act(t, "from plain to required TLS and back: no write and no lease is lost", () =>
      changeOverAndBack(scene, rolling, WRITTEN),
    );
    await expectNoErrors(cluster, ["no_tls"]);
  });
});
