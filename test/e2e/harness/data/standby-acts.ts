/** Standbys that must not take over, and rejoins that go wrong. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { DATA_TARGET, DISCARD_MAX } from "../../../../src/core/model/database/data.js";
import { GROUP } from "../tickets/scene.js";
import { switchover } from "./acts.js";
import { boot, breakReplication, killForGood, powerOff, startPointsman } from "./faults.js";
import type { Act, Roles } from "./play.js";
import { type DataScene, dataAt } from "./scene.js";

/** Neither a switchover nor the death of the primary's database moves the group. The agent restarts that database. */
async function assertRefused(scene: DataScene, { primary, standby }: Roles, why: RegExp): Promise<void> {
  const { lastEpoch } = await scene.see(`the standby is unfit: ${why}`, (report) => {
    const check = report.sites
      .find(({ site }) => site === standby)
      ?.targets.find(({ target }) => target.endsWith(DATA_TARGET));
    return why.test(dataAt(report, standby)?.unfit ?? "") && check?.verdict === "down" && report.group;
  });
  assert.equal((await scene.requestMove(standby)).kind, "refused");
  scene.servers[primary].kill();
  await scene.writers.served(primary);
  await scene.see("the primary is seen up", ({ standing }) => standing.code === "primary_up");
  assert.equal((await scene.report()).group.lastEpoch, lastEpoch, "a switch was begun");
}

export function impaired(defect: "paused" | "slow", why: RegExp): Act {
  return async (scene, roles) => {
    const repair = await scene.servers[roles.standby].impair(defect);
    await assertRefused(scene, roles, why);
    await repair();
  };
}

export const notStreaming: Act = async (scene, roles) => {
  const repair = breakReplication(scene, roles.standby);
  await scene.servers[roles.primary].dropStandby();
  await assertRefused(scene, roles, /stream/);
  repair();
};

export const beyondLoss: Act = async (scene, roles) => {
  const repair = breakReplication(scene, roles.standby);
  await scene.servers[roles.primary].fill(1.2 * (scene.setup.lossBytes ?? 0));
  await assertRefused(scene, roles, /behind/);
  repair();
};

/** The standby is behind, but within `loss`, so only the reported lag can account for the older rows. */
export const withinLoss: Act = async (scene, { primary, standby }) => {
  const repair = breakReplication(scene, standby);
  await sleep(2500);
  const row = scene.writers.latest("outside", primary, 0) ?? assert.fail();
  await killForGood(scene, primary);
  await scene.writers.served(standby);
  assert.equal(await scene.servers[standby].has(row.id), false, "the standby was not behind");
  repair();
};

/** Causes the fault while the standby has every acknowledged row, as it always has with `loss: none`. */
export async function whenCaughtUp({ setup, writers }: DataScene, fault: () => Promise<void>): Promise<void> {
  if (setup.lossBytes === null) return fault();
  writers.run([]);
  await sleep(500);
  await fault();
  writers.run();
}

/** Kills the primary when it is ahead by too little to ask. Waits for the failover, and for `meanwhile`. */
async function failOverAhead(
  scene: DataScene,
  { primary, standby }: Roles,
  meanwhile?: () => Promise<void>,
): Promise<void> {
  let repair = (): void => {};
  let killed: Promise<void> | undefined;
  await whenCaughtUp(scene, async () => {
    repair = breakReplication(scene, standby);
    await scene.servers[primary].fill(1);
    killed = killForGood(scene, primary);
  });
  await Promise.all([killed, meanwhile?.(), scene.writers.served(standby)]);
  repair();
}

/** The old primary is rewound right after the promotion. */
export const rejoinAtOnce: Act = (scene, roles) =>
  failOverAhead(scene, roles, () => scene.servers[roles.primary].during("rewind"));

interface Obstacle {
  /** The old primary's file with the writers' rows. */
  readonly table: string;
  /** What a check must say while both sites are well. */
  readonly warning: RegExp;
  repair(): Promise<void>;
}

/** Fails over while something prevents every rewind and copy. The old primary must keep its data. */
export async function rebuildFails(scene: DataScene, roles: Roles, obstacle: Obstacle): Promise<void> {
  const found = await scene.checkAgents();
  await failOverAhead(scene, roles);
  const { rejoinFailure = "" } = await scene.rejoinTried(roles.primary);
  assert.ok(existsSync(obstacle.table), `the old primary is erased, and not rebuilt: ${rejoinFailure}`);
  assert.match(rejoinFailure, obstacle.warning);
  assert.match(found, obstacle.warning);
  await obstacle.repair();
  await scene.pointsman("rejoin", GROUP, "--site", roles.primary);
}

/** Somebody promotes the standby behind its agent's back, writes to it, and makes it a standby again. */
async function diverge(scene: DataScene, { primary, standby }: Roles): Promise<void> {
  const server = scene.servers[standby];
  scene.writers.run(["outside", primary]);
  await scene.on.agent(standby).stop();
  await server.promote();
  for (let count = 0; count < 2 * DISCARD_MAX; count++) await server.fill(100_000);
  await server.restartReadOnly();
  scene.writers.run();
  await scene.on.agent(standby).start();
  const { transactions } = await scene.see("the rejoin waits for an operator", (report) => {
    const diverged = dataAt(report, standby)?.facts?.diverged;
    return diverged?.isWaiting === true && diverged;
  });
  assert.ok((transactions ?? 0) >= 2 * DISCARD_MAX, `the rejoin counted ${transactions} transactions`);
}

export const diverged: Act = async (scene, roles) => {
  await diverge(scene, roles);
  await assertRefused(scene, roles, /./);
};

/** A half rebuilt database is not promoted, even by force. */
async function interrupt(scene: DataScene, roles: Roles, activity: "rewind" | "copy"): Promise<void> {
  const { primary, standby } = roles;
  await scene.servers[standby].during(activity);
  await powerOff(scene, standby);
  const repair = breakReplication(scene, standby);
  await startPointsman(scene, standby);
  await scene.on.heard(standby);
  await assertRefused(scene, roles, /./);
  await scene.requestMove(standby, true);
  await scene.see(
    "the group stays",
    ({ group: { plan, ticket } }) => plan?.status === "done" && ticket.site === primary,
  );
  repair();
  await scene.settle();
  await switchover(scene, roles);
}

export const rewindKilled: Act = async (scene, roles) => {
  await diverge(scene, roles);
  await Promise.all([interrupt(scene, roles, "rewind"), scene.consent(await scene.report(), roles.standby)]);
};

export const copyKilled: Act = async (scene, roles) => {
  await powerOff(scene, roles.standby);
  scene.servers[roles.standby].erase();
  await startPointsman(scene, roles.standby);
  await interrupt(scene, roles, "copy");
};

export const ownLogMissing: Act = async (scene, { primary, standby }) => {
  await whenCaughtUp(scene, () => powerOff(scene, primary));
  scene.servers[primary].eraseLog();
  await scene.writers.served(standby);
  await startPointsman(scene, primary);
  await Promise.all([scene.servers[primary].during("copy"), scene.settle()]);
};

export const primarysLogMissing: Act = async (scene, { primary, standby }) => {
  await powerOff(scene, standby);
  await scene.servers[primary].outrunStandby();
  await boot(scene, standby);
  await Promise.all([scene.servers[standby].during("copy"), scene.settle()]);
};
