/** A takeover without agents, against a real name server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../support/until.js";
import { command } from "./harness/command.js";
import { ADDRESS } from "./harness/document.js";
import { PLACE, skipSites, withSites } from "./harness/sites.js";

test("a takeover moves the name, and the rejoined cluster moves it back", {
  skip: skipSites("bind"),
  timeout: 600_000,
}, async (t) => {
  await withSites({ nameServer: "bind" }, async (scene) => {
    const { cluster, lab } = scene;
    await cluster.settled("w-c", "a");
    await cluster.calm("w-c");
    lab.isolate(PLACE.tieBreaker);
    lab.isolate(PLACE.a);
    await until("w-b sees site a down", async () => {
      const { groups } = await cluster.status("w-b");
      return groups[0]?.ownProbes?.some(({ site, opinion }) => site === "a" && opinion === "down");
    });
    const survivor = ["-a", cluster.adminAddresses[1] ?? ""];
    const { exit, stdout, stderr } = await command(["takeover", "--to", "b", "--primary-off", ...survivor]);
    t.diagnostic(stdout + stderr);
    assert.equal(exit, 0, stdout + stderr);
    assert.deepEqual(scene.dig(), [ADDRESS.b]);
    assert.match((await command(["status", ...survivor])).stdout, /came back at b by a takeover/);

    lab.heal();
    await until("all three vote", async () => {
      const { members } = await cluster.status("w-b");
      return members.every(({ member }) => member.role === "voter");
    });
    assert.deepEqual(scene.dig(), [ADDRESS.b]);
    await cluster.calm("w-a");
    await cluster.switchover("w-a", "a", "site a is back");
    await cluster.settled("w-a", "a");
    assert.deepEqual(scene.dig(), [ADDRESS.a]);
  });
});
