/**
 * A rolling upgrade from a release, with agents and TLS, while clients write. The release's command and
 * `AdminClient` get from the mixed and from the upgraded cluster what they got from their own.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { act } from "../e2e/harness/act.js";
import { command } from "../e2e/harness/command.js";
import { WITNESSES } from "../e2e/harness/document.js";
import { serviceKilled } from "../e2e/harness/tickets/acts.js";
import { GROUP, skipTickets, type TicketsScene } from "../e2e/harness/tickets/scene.js";
import { clockMs } from "../e2e/harness/tickets/watched.js";
import { until } from "../support/until.js";
import { expectUndisturbed, upgradeAgent, withAgents } from "./agents-scene.js";
import { clientOf, libraryCalls } from "./library.js";
import { expectMetrics, scrape } from "./metrics.js";
import { THIS } from "./packages.js";
import { type Answers, expectAll, mainVerbs } from "./programs.js";
import { type Released, skipWithoutHistory } from "./released.js";
import { expectNoErrors, expectSameStates, keepDataInMemory, Rolling } from "./rolling.js";

keepDataInMemory();

/** Uses the command and the library in `root`, each while `leader` leads. They move the group to site b and back. */
async function useClients(
  root: string,
  scene: TicketsScene,
  leader: string,
  whileAtB?: () => Promise<void>,
): Promise<Answers> {
  await scene.lead(leader);
  const verbs = await mainVerbs(root, scene.cluster);
  assert.equal(await scene.calm(), "b");
  await whileAtB?.();
  await scene.lead(leader);
  const calls = await libraryCalls(root, scene.cluster);
  assert.equal(await scene.calm(), "a");
  return new Map([...verbs, ...calls]);
}

/** Declares the test of one release. */
export function testOldClients(release: Released): void {
  test(`a cluster of ${release.version} with agents and TLS is upgraded, and its old clients go on working`, {
    skip: skipWithoutHistory(release) || skipTickets(),
    timeout: 600_000,
  }, async (t) => {
    const rolling = new Rolling(release, THIS, (line) => t.diagnostic(line));
    const old = rolling.roots.released;
    await withAgents(rolling, { tls: true }, async (scene) => {
      const { cluster } = scene;
      const fromMs = clockMs();
      const admin = await clientOf(old, cluster);
      await until("the cluster keeps the configuration", () =>
        (admin as unknown as { adoptConfig(): Promise<object> }).adoptConfig(),
      );
      const kept = await admin.grantAccess({ name: "kept" });
      const revoked = await admin.grantAccess({ name: "revoked" });
      await admin.revokeAccess({ name: "revoked" });
      const answers = await useClients(old, scene, await cluster.leader());
      const metrics = await scrape(cluster);

      await act(t, "the leader, a follower and the standby's agent are upgraded", () =>
        expectUndisturbed(scene, async () => {
          await rolling.change(cluster, "this", ["leader", "follower"]);
          await upgradeAgent(scene, rolling, "b");
        }),
      );
      const upgraded = WITNESSES.find((id) => rolling.builds.get(id) === "this") ?? "";
      await act(t, "the new command revokes no agent by mistake, whichever witness it asks", async () => {
        for (const address of cluster.adminAddresses) {
          const login = ["--identity", cluster.identityFile, "--address", address];
          assert.match((await command(["access", "revoke", "agent/a", ...login])).stderr, /or give --force/);
          assert.equal((await command(["access", "revoke", "viewer/gone", ...login])).exit, 0);
        }
      });
      await act(t, "the old clients work with the mixed cluster", async () => {
        expectAll(answers, await useClients(old, scene, upgraded), "mixed cluster");
        await expectSameStates(cluster);
      });
      await act(t, "the last witness is upgraded", () =>
        expectUndisturbed(scene, () => rolling.change(cluster, "this", ["follower"])),
      );
      await act(t, "the old clients work with the new cluster, and the last agent is upgraded", async () => {
        const now = await useClients(old, scene, upgraded, () => upgradeAgent(scene, rolling, "a"));
        expectAll(answers, now, "new cluster");
      });
      await act(t, "metrics keep their types and labels", async () =>
        expectMetrics(metrics, await scrape(cluster)),
      );
      await act(t, "a token keeps its role, and a revoked one stays revoked", async () => {
        const viewer = await clientOf(old, cluster, kept.token);
        assert.equal((await viewer.status()).cluster, "e2e");
        await assert.rejects(viewer.hold({ group: GROUP, reason: "a viewer" }), { code: "not_allowed" });
        await assert.rejects((await clientOf(old, cluster, revoked.token)).status(), { code: "no_identity" });
      });
      await act(t, "the new cluster fails over, and both sites never served at once", async () => {
        await serviceKilled(scene);
        assert.equal(await scene.calm(), "b");
        assert.equal(scene.overlapMs({ fromMs, toMs: clockMs() }), 0);
      });
      await expectNoErrors(cluster);
    });
  });
}
