/** Simulated clusters whose witnesses run different releases. */
import assert from "node:assert/strict";
import { watchStates } from "../../sim/checks/states.js";
import { type Process, World } from "../../sim/world.js";
import type { AdminRequest, AdminResponse } from "../../src/core/model/admin.js";
import {
  LOG_ADDITIONS,
  type Release,
  releaseWith,
  THIS_RELEASE,
} from "../../src/core/model/log/log-version.js";
import { twoSites } from "./two-sites.js";

/** A release before the previous one. It refuses nobody. */
export const TOO_OLD: Release = { ...THIS_RELEASE, logVersion: 11, oldestLogVersion: 0 };
/** This release, as if its log version had introduced holds, preferred leaders and one refusal code. */
export const WITH_HOLDS = releaseWith([
  ...LOG_ADDITIONS.slice(0, -1),
  ["hold", "configure.config.leaders", "refuse.code=not_held"],
]);
/** A cluster that begins with these releases. */
export function begun(seed: number, releases: readonly Release[]): World {
  const w = new World({ seed, config: twoSites(), loss: 0.02, delayMs: [5, 15] });
  watchStates(w);
  for (const [at, process] of w.processes.entries()) install(w, process, releases[at] ?? THIS_RELEASE);
  assert.ok(
    w.runUntil(() => w.processes.every(({ witness }) => (witness?.state.members.length ?? 0) === 3), 20_000),
  );
  return w;
}

/** Stops the witness and starts it with that release. */
export function install(w: World, process: Process, release: Release): void {
  w.crash(process);
  w.run(500);
  process.release = release;
  w.start(process);
}

/** What the leader answers. */
export function ask(w: World, request: AdminRequest): AdminResponse {
  const leader = w.processes.find(({ witness }) => witness?.leaderContactAgeMs(1e15) === 0);
  assert.ok(leader !== undefined);
  let answer: AdminResponse | null = null;
  w.request(leader, request, (given) => {
    answer = given;
  });
  w.runUntil(() => answer !== null, 5000);
  assert.ok(answer !== null);
  return answer;
}
