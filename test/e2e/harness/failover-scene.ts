/** What the DNS failover tests share: how they begin, and what they check after a move. */

import assert from "node:assert/strict";
import type { NameServerKind } from "../../support/name-servers.js";
import { ADDRESS, GROUP, type SiteName } from "./document.js";
import { type Scene, withSites } from "./sites.js";

/** The tests count epochs, so a service that stalls on a busy machine must not count as down. */
const PROBES = { interval: "500ms", timeout: "3s" };

/** Runs `body` once site a is primary, in epoch 1. */
export function withFirstPrimary(
  nameServer: NameServerKind,
  body: (scene: Scene) => Promise<void>,
): Promise<void> {
  return withSites({ nameServer, prepare: async () => ({ extra: { probes: PROBES } }) }, async (scene) => {
    await scene.cluster.settled("w-c", "a");
    await scene.cluster.calm("w-c");
    await scene.named("a");
    await body(scene);
  });
}

/** The ticket, both records, and one decision an epoch. */
export async function expectAt(scene: Scene, site: SiteName, epoch: number, via = "w-c"): Promise<void> {
  const group = await scene.cluster.settled(via, site);
  assert.equal(group.ticket.epoch, epoch);
  assert.deepEqual(scene.dig(), [ADDRESS[site]]);
  assert.deepEqual(scene.digEpoch(), [`"epoch=${epoch} site=${site} group=${GROUP}"`]);
  const decisions = (await scene.cluster.history(via)).filter(({ kind }) => kind === "decision");
  assert.deepEqual(
    decisions.map((record) => record.epoch),
    Array.from({ length: epoch }, (_, i) => i + 1),
    "one decision an epoch",
  );
}
