/** A simulated cluster in which the target `api` of each site sends heartbeats. */
import assert from "node:assert/strict";
import { watchHeartbeats } from "../../sim/checks/heartbeats.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { World } from "../../sim/world.js";

export const EVERY_MS = 10_000;
export const LIMIT_MS = 3.5 * EVERY_MS;

/** Site a serves. */
export function settled(seed = 1): World {
  const plain = documentOf({ ...SMALL_CLUSTER, tickMs: 50, heartbeats: true });
  const groups = plain.groups.map((group) => ({
    ...group,
    sites: group.sites.map((at) => ({
      ...at,
      targets: at.targets.map((one) => (one.id === "api" ? { ...one, intervalMs: EVERY_MS } : one)),
    })),
  }));
  const world = new World({ seed, config: { ...plain, groups }, loss: 0, delayMs: [1, 2] });
  watchHeartbeats(world);
  world.run(11_000);
  assert.equal(epochOf(world), 1);
  return world;
}

export function epochOf({ processes }: World): number {
  return Math.max(...processes.map(({ witness }) => witness?.state.groups["shop"]?.lastEpoch ?? 0));
}

export function opinionsOf({ processes }: World, target: string): (string | undefined)[] {
  const records = processes[0]?.witness?.state.witnesses ?? {};
  return Object.values(records).map(({ observations }) => observations[target]?.opinion);
}
