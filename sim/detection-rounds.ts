/** The end of a healed run: heartbeats and weights move a group when they should, and only then. */
import type { GroupConfig } from "../src/core/model/config.js";
import type { GroupState } from "../src/core/model/state.js";
import { demand, type Scene } from "./demand.js";
import { BEATING, OPTIONAL } from "./document.js";
import { Violation } from "./violation.js";
import type { Process } from "./world.js";

/** Longer than a budget's span, a hold-down, and a plan that is under way. */
const MOVED_WITHIN_MS = 60_000;
/** Several times the limit of a heartbeat. */
const WATCHED_MS = 6000;
/** With a faster clock, one lost beat looks like several. */
const RATE_MAX = 1.1;

export interface DetectionScene extends Pick<Scene, "world"> {
  readonly core: readonly Process[];
  readonly group: GroupConfig;
  readonly current: () => GroupState | undefined;
  /** Resumes the group, and waits until it has a primary and runs no plan. */
  readonly settle: () => void;
}

export function playDetection(scene: DetectionScene): void {
  const targets = scene.group.sites[0]?.targets ?? [];
  if (targets.some(({ probe }) => probe.kind === "heartbeat")) playHeartbeats(scene);
  if (targets.some(({ weight }) => weight !== undefined)) playDegraded(scene);
}

function playHeartbeats(scene: DetectionScene): void {
  const { world, core, group } = scene;
  const { loss } = world.network;
  world.network.loss = 0;
  // A beat that is seconds late counts as another missed beat.
  world.beats.isPunctual = true;
  scene.settle();
  world.run(group.holdDownMs + 2 * group.stabilityMs);
  if (core.every(({ clock }) => clock.rate <= RATE_MAX && clock.rate >= 1 / RATE_MAX)) {
    const primary = scene.current()?.ticket.site;
    world.beats.sends = (witness, site, beat) =>
      site !== primary || (witness === core[0]?.id && beat % 2 === 0);
    staysWhile(scene, "S5 LostBeatsMoveNothing", "every second beat reaches one witness");
    // A beat that was lost just before would look like an earlier failure of one site.
    world.beats.sends = () => true;
    world.run(WATCHED_MS / 2);
    world.beats.sends = () => false;
    staysWhile(scene, "S5 OneCauseMovesNothing", "the beats of all sites stop together");
    world.beats.sends = () => true;
    world.run(WATCHED_MS);
  }
  world.network.loss = loss;
  world.beats.isPunctual = false;
  leavesWhen(scene, BEATING.target);
}

/** Throws if a failover names the heartbeat as its reason. */
function staysWhile({ world, current }: DetectionScene, promise: string, what: string): void {
  const before = current()?.lastEpoch;
  world.run(WATCHED_MS);
  const { lastEpoch, plan, id } = current() ?? {};
  if (lastEpoch !== before && plan?.kind === "failover" && plan.reason.includes(BEATING.target))
    throw new Violation(promise, `${id} moves although only ${what}: ${plan.reason}`);
}

/** checks/decisions.ts checks that no group moves to a worse site. */
function playDegraded(scene: DetectionScene): void {
  const { world, group } = scene;
  scene.settle();
  for (const state of ["refused", "up"] as const) {
    for (const { site } of group.sites) world.outside.set(`${group.id}/${site}/${OPTIONAL}`, state);
    world.run(WATCHED_MS);
  }
  leavesWhen(scene, OPTIONAL, 2 * WATCHED_MS);
}

/** Fails the target at the primary, until `thenMs` after a move is decided. */
function leavesWhen({ world, group, current, settle }: DetectionScene, target: string, thenMs = 0): void {
  settle();
  const before = current();
  const key = `${group.id}/${before?.ticket.site}/${target}`;
  world.outside.set(key, "refused");
  demand(world, "S4 FaultIsActedUpon", MOVED_WITHIN_MS, `${group.id} moves because of ${key}`, () => {
    return current()?.lastEpoch !== before?.lastEpoch;
  });
  world.run(thenMs);
  world.outside.set(key, "up");
}
