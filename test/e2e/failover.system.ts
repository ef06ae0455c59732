/**
 * The main job at real hosts and a real name server: what fails, what moves, and what must not. One scene for
 * all, because the start of three witnesses is the dear part: each case begins where the one before it ended.
 */

import { test } from "node:test";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { GROUP, SERVICES, type SiteName, type WitnessName } from "./harness/document.js";
import { expectAt, withFirstPrimary } from "./harness/failover-scene.js";
import { PLACE, skipSites } from "./harness/sites.js";

test("three witnesses, two sites of three services, and a BIND", {
  skip: skipSites("bind"),
  timeout: 600_000,
}, async (t) => {
  await withFirstPrimary("bind", async (scene) => {
    const { cluster, lab } = scene;
    /** Waits until the tie-breaker knows that a witness sees all three services of a site down. */
    const seesDown = (id: WitnessName, site: SiteName) =>
      until(`${id} sees site ${site} down`, async () => {
        const record = (await cluster.status("w-c")).witnesses.find(({ witness }) => witness === id);
        const down = Object.entries(record?.observations ?? {}).filter(
          ([target, { opinion }]) => target.startsWith(`${GROUP}/${site}/`) && opinion === "down",
        );
        return down.length === SERVICES.length;
      });

    for (const [leader, where] of [
      ["w-a", "where the leader is"],
      ["w-c", "and the leader hears it"],
    ] as const)
      await act(t, `one witness is cut from the primary site, ${where}: it is outvoted`, async () => {
        await cluster.lead(leader);
        lab.cutBoth(PLACE.a, PLACE.b);
        await seesDown("w-b", "a");
        await seesDown("w-a", "b");
        await expectAt(scene, "a", 1);
        lab.heal();
        // Repeated cuts teach w-a that its path to b has outages, so it would need minutes for the later failover.
        await cluster.stop("w-a");
        await cluster.startWitness("w-a");
        await cluster.leader();
        await cluster.calm("w-c");
      });

    await act(t, "one of three services of the primary is killed: dig shows the standby", async () => {
      await cluster.kill("a/api");
      await scene.named("b");
      await expectAt(scene, "b", 2);
    });

    await act(t, "the service comes back: its site is up again, as the standby", async () => {
      await cluster.startService("a/api");
      await cluster.calm("w-c");
      await expectAt(scene, "b", 2);
    });

    await act(t, "the primary site is cut off from the rest: dig shows the standby", async () => {
      lab.isolate(PLACE.b);
      await scene.named("a");
      await expectAt(scene, "a", 3);
      await until(
        "the isolated witness does not lead",
        async () => (await cluster.status("w-b")).raft.role !== "leader",
      );
    });

    await act(t, "the cut is healed: the old site's witness catches up", async () => {
      lab.heal();
      await cluster.leader();
      await until("the witness of the old site catches up", async () => {
        const [old, own] = await Promise.all([cluster.status("w-b"), cluster.status("w-c")]);
        return old.raft.applied >= own.raft.commit;
      });
      await cluster.calm("w-b");
      await expectAt(scene, "a", 3, "w-b");
    });
  });
});
