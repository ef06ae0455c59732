/** A simulated cluster whose target `db` has the weight 10 at site a, 15 at b and 20 at c. */
import assert from "node:assert/strict";
import { Clients } from "../../sim/clients.js";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { leads, World } from "../../sim/world.js";
import type { GroupState } from "../../src/core/model/state.js";
import { reportOf } from "../../src/core/witness/status/report.js";

/** Longer than the stability, the hold-down, the wait for a failback and a switch. */
export const LONG_MS = 12_000;
const CLIENTS = new WeakMap<World, Clients>();

/** Site a serves. */
export function settled(shape: Partial<ClusterShape> = {}): World {
  const config = documentOf({ ...SMALL_CLUSTER, tickMs: 50, weights: true, ...shape });
  const world = new World({ seed: 1, config, loss: 0, delayMs: [1, 2] });
  world.run(5000);
  if (shape.approve === true) ask(world, "approve");
  assert.equal(groupOf(world).ticket.site, "a");
  return world;
}

export function groupOf(world: World, id = "shop"): GroupState {
  return world.processes.find(leads)?.witness?.state.groups[id] ?? assert.fail("no leader");
}

export function ask(world: World, wish: "approve" | "hold"): void {
  const clients = CLIENTS.get(world) ?? new Clients(world);
  CLIENTS.set(world, clients);
  clients.ask({ wish, group: "shop", at: "w-c", patient: true });
  world.run(5000);
}

export function degrade(world: World, ...sites: string[]): void {
  for (const site of sites) world.outside.set(`shop/${site}/db`, "refused");
  world.run(LONG_MS);
}

export function hostStatusOf(world: World): string {
  const leader = world.processes.find(leads)?.witness ?? assert.fail("nobody leads");
  const { code, message } = reportOf(leader.state, "shop", leader.present())?.standing ?? {};
  return `${code}: ${message}`;
}
