/** Waits for what the status says about a scene's readiness. */
import assert from "node:assert/strict";
import { Violation } from "../../sim/violation.js";
import type { Readiness } from "../../src/core/model/status/readiness.js";
import { LEASE_MS, type Scene } from "./failsafe-fixture.js";

function readiness(scene: Scene): Readiness {
  const answer = scene.ask({ kind: "status", linearizable: false });
  return (answer.kind === "status" && answer.status.groups[0]?.readiness) || assert.fail("no readiness");
}

/** Runs until the group is not ready for that reason, and returns the message. */
export function untilObstacle(scene: Scene, code: string): string {
  for (let waitedMs = 0; waitedMs < 10 * LEASE_MS; waitedMs += 200) {
    const { state, obstacles } = readiness(scene);
    const found = obstacles.find((one) => one.code === code);
    if (found !== undefined && state !== "ready") return found.message;
    scene.world.run(200);
  }
  throw new Violation("Untold", `no ${code} in ${JSON.stringify(readiness(scene))}`);
}

export function untilReady(scene: Scene): void {
  for (let waitedMs = 0; readiness(scene).state !== "ready"; waitedMs += 200) {
    if (waitedMs > 20 * LEASE_MS) throw new Violation("Stuck", JSON.stringify(readiness(scene)));
    scene.world.run(200);
  }
}
