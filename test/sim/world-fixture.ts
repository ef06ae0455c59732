/** A simulated cluster of two sites, and queries about its state. */
import assert from "node:assert/strict";
import { watchStates } from "../../sim/checks/states.js";
import { type Process, World } from "../../sim/world.js";
import type { GroupConfig } from "../../src/core/model/config.js";
import type { GroupState } from "../../src/core/model/state.js";
import { twoSites } from "./two-sites.js";

export function world(seed: number, options: { loss?: number; group?: Partial<GroupConfig> } = {}): World {
  const made = new World({
    seed,
    config: twoSites(options.group),
    loss: options.loss ?? 0,
    delayMs: [5, 15],
  });
  watchStates(made);
  return made;
}

export function shop(process: Process): GroupState | undefined {
  return process.witness?.state.groups["shop"];
}

/** All running witnesses agree that `site` is primary and that nothing is under way. */
export function settled(w: World, site: string): boolean {
  return w.processes.every((process) => {
    if (process.witness === null) return true;
    const group = shop(process);
    return group?.ticket.status === "held" && group.ticket.site === site && group.plan?.status === "done";
  });
}

export function begun(w: World): World {
  assert.ok(
    w.runUntil(() => settled(w, "a"), 20_000),
    "site a becomes primary",
  );
  w.run(1500);
  return w;
}

export function leader(w: World): Process {
  const found = w.processes.find((process) => process.witness?.leaderContactAgeMs(1e15) === 0);
  assert.ok(found, "somebody leads");
  return found;
}
