/** Three databases with `loss: none`, from the files that `pointsman init --sites a,b,c` writes. */
import assert from "node:assert/strict";
import { until } from "../../../support/until.js";
import { PLACE, THIRD_SITE } from "../tickets/deployment.js";
import type { HostName } from "../tickets/network.js";
import { type Case, on as casesOn, SYNC } from "./cases.js";
import { boot, breakReplication, powerOff } from "./faults.js";
import type { Act } from "./play.js";
import { assertServesAll, written } from "./rows.js";
import { type DataScene, dataAt } from "./scene.js";

async function moveToB(scene: DataScene): Promise<void> {
  await scene.beginMove("b");
  await scene.writers.served("b");
  assert.equal(await scene.settle(), "b");
}

/** Site b fails. Waits until one survivor serves, and the other could take over from it. */
async function loseB(scene: DataScene): Promise<{ primary: HostName; standby: HostName }> {
  await powerOff(scene, "b");
  const primary = await scene.writers.servedAnywhere();
  await assertServesAll(scene, primary);
  const standby = primary === "a" ? THIRD_SITE : "a";
  const { id } = await written(scene, primary, 10);
  await scene.see(`${standby} follows ${primary}, and is fit`, (report) => {
    const data = dataAt(report, standby);
    return data?.facts?.following === primary && data.unfit === null && scene.servers[standby].has(id);
  });
  return { primary, standby };
}

async function assertRecoversAlone(scene: DataScene, primary: HostName): Promise<void> {
  assert.equal(await scene.settle(), primary);
  assert.deepEqual([...scene.discarded], [], "a rejoin waited for a person");
}

/** Each site is primary in turn. The database at b misses both failovers. */
const twoFailovers: Act = async (scene) => {
  const { on, servers, writers } = scene;
  assert.equal(await scene.settle(), "a");
  await moveToB(scene);
  const { primary, standby } = await loseB(scene);
  // The second failover needs a majority.
  await on.witness("b").start();
  await on.lead("b");
  on.network.lab.isolate(PLACE[primary]);
  // A strict primary would acknowledge nothing before it has a standby again.
  await until(`${standby} is promoted`, () => servers[standby].isWritable());
  await assertServesAll(scene, standby);
  await on.agent("b").start();
  await writers.served(standby);
  on.network.lab.heal();
  await assertRecoversAlone(scene, standby);
};

/** The preferred standby lacks commits that the third site has. No writer was told that they succeeded. */
const thirdSiteAhead: Act = async (scene) => {
  await moveToB(scene);
  const repair = breakReplication(scene, "a");
  const { b, [THIRD_SITE]: third } = scene.servers;
  await b.fill(1024);
  const { filling } = await b.contents();
  await until(
    "the third site has rows that a lacks",
    async () => (await third.contents()).filling === filling,
  );
  const { primary } = await loseB(scene);
  repair();
  await boot(scene, "b");
  await assertRecoversAlone(scene, primary);
};

/** `data`: further keys of the group's `data`. */
export function threeSites(prefix: string, data: object = {}): Case[] {
  const setup = { ...SYNC, hasThirdSite: true, data };
  return [
    ...casesOn(prefix, setup, { "three-sites": twoFailovers }, null),
    ...casesOn(prefix, setup, { "three-sites-one-ahead": thirdSiteAhead }),
  ];
}
