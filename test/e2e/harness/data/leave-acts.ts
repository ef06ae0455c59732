/** `pointsman leave`, interrupted. The group is no longer managed afterwards, so the act judges the result itself. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { awaitedAgents } from "../../../../src/core/model/agents/leave.js";
import { until } from "../../../support/until.js";
import type { HostName } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { clockMs } from "../tickets/watched.js";
import { Barrier } from "./barrier.js";
import { boot, powerOff } from "./faults.js";
import type { Act } from "./play.js";
import { outdatedCopy } from "./restore-acts.js";
import { assertReadOnly, assertServesAll, written } from "./rows.js";
import type { DataScene } from "./scene.js";
import { snapshot } from "./snapshot.js";

const BEHIND = /has gone back in time, and stays read-only/;
/** The wait is longer than the pause between two attempts of an agent to leave. */
const LEAVE = ["leave", GROUP, "--yes", "--wait", "4s"];

/** The primary's host reboots three times: with an older copy, with the newer files, and after the leave. */
export const rebootedInLeave: Act = async (scene, { primary, standby }) => {
  const { servers, writers } = scene;
  const fromMs = clockMs();
  const putOlderBack = await outdatedCopy(scene, primary, "directory", "beyond loss");
  await scene.order({ kind: "resume", group: GROUP, by: "operator" });
  assert.equal(await scene.settle(), primary);
  await powerOffInLeave(scene, primary);

  const putNewerBack = await snapshot(scene, primary, "directory");
  await putOlderBack();
  await bootsReadOnly(scene, primary);

  await powerOff(scene, primary);
  await putNewerBack();
  await boot(scene, primary);
  await scene.see(
    "the leave finishes by itself",
    ({ group: { leave } }) => leave !== undefined && awaitedAgents(leave).length === 0,
  );
  await writers.served(primary);
  await assertServesAll(scene, primary);
  await scene.pointsman("leave", GROUP, "--yes");

  // Without an agent, nothing adds the virtual address in this lab, so only the local writer gets through.
  await powerOff(scene, primary);
  await servers[primary].start();
  await written(scene, primary, 1);
  await assertServesAll(scene, primary);
  await assertReadOnly(scene, standby, fromMs);
};

/** The power fails when the host has recorded its departure, and its database is not released yet. */
async function powerOffInLeave(scene: DataScene, site: HostName): Promise<void> {
  const host = scene.on.host(site);
  const isRecorded = (): boolean => existsSync(host.outside(`/var/lib/pointsman-agent/left-${GROUP}`));
  const barrier = new Barrier(host, /database: release begins/);
  // MySQL's job needs no server, and its option file is changed only afterwards, by a task that runs as root.
  const beforeTask = new Barrier(host, /^flock .*root-main/, "send");
  const leaving = scene.on.command("c", LEAVE);
  await barrier.reached().catch(async (error: Error) => {
    assert.fail(`${error.message}: ${JSON.stringify(await leaving)}`);
  });
  assert.ok(isRecorded(), "the release has begun before the departure is recorded");
  await powerOff(scene, site);
  barrier.lift();
  beforeTask.lift();
  assert.notEqual((await leaving).exit, 0, "the leave has finished without the primary");
}

/** The older copy takes no write, and both `status` and `leave` say why. */
async function bootsReadOnly(scene: DataScene, site: HostName): Promise<void> {
  const { on, writers } = scene;
  const bootedAtMs = clockMs();
  const saysWhy = async (words: readonly string[]): Promise<boolean> => {
    const { stdout, stderr } = await on.command("c", words);
    // A row from the older copy ends the wait, and fails the assertion after it.
    if (writers.latest(site, site, bootedAtMs) !== undefined) return true;
    assert.match(`${stdout}${stderr}`.replace(/\s+/g, " "), BEHIND);
    return true;
  };
  await boot(scene, site);
  for (const words of [["status"], LEAVE]) {
    await until(`\`${words[0]}\` says that the database has gone back in time`, () => saysWhy(words), {
      everyMs: 1000,
    });
    await assertReadOnly(scene, site, bootedAtMs);
  }
  const { leave } = (await scene.report()).group;
  assert.equal(leave && awaitedAgents(leave).length, 1, "the leave no longer waits for the primary");
}
