/** A primary that answers its checks but takes no writes, and conditions that only look like that. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { HostName } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { Disk } from "./disk.js";
import { boot, powerOff } from "./faults.js";
import type { Repair } from "./kind.js";
import type { Act } from "./play.js";
import { type DataScene, dataAt } from "./scene.js";

/** Longer than a failover for a storage error takes, and than a report of any other cause. */
const MOVE_MS = 6000;
const REPORT_MS = 16_000;

function diskAt({ on, kind }: DataScene, site: HostName): Disk {
  return new Disk(on.host(site), kind.home);
}

async function notServed(scene: DataScene, site: HostName, why: RegExp): Promise<void> {
  await scene.see("it is not served", ({ clients }) => clients?.state === "not_served");
  await recorded(scene, new RegExp(`NOT SERVED: the primary database at ${site} .*(${why.source})`));
  const { exit, stdout } = await scene.on.command("c", ["status", "--check"]);
  assert.equal(exit, 2, stdout);
  assert.match(stdout, /NOT SERVED/);
}

function recorded(scene: DataScene, text: RegExp): Promise<unknown> {
  return scene.see(`the history has ${text}`, async () =>
    (await scene.history(scene.judgedIndex)).some(({ message }) => text.test(message)),
  );
}

async function served(scene: DataScene, site: HostName): Promise<void> {
  await scene.writers.served(site);
  await scene.see("the report ends", ({ clients }) => clients?.state === "served");
}

async function assertNoMove(scene: DataScene): Promise<void> {
  const decisions = (await scene.history(scene.judgedIndex)).filter(({ kind }) => kind === "decision");
  assert.deepEqual(decisions, []);
}

const diskFull: Act = async (scene, { primary, standby }) => {
  await diskAt(scene, primary).fill();
  await served(scene, standby);
  await recorded(scene, /NOT SERVED: .* is full/);
  await recorded(scene, /is served again/);
  // The old primary tries to rejoin meanwhile.
  await sleep(MOVE_MS);
  assert.equal((await scene.report()).group.ticket.site, standby);
  await diskAt(scene, primary).makeRoom();
};

const inodesRunOut: Act = async (scene, { primary, standby }) => {
  await diskAt(scene, primary).useUpInodes();
  await served(scene, standby);
  await recorded(scene, /has run out of inodes/);
  await diskAt(scene, primary).makeRoom();
};

/** PostgreSQL crashes at this, and the others refuse it or hang. */
export const logOutgrowsDisk: Act = async (scene, { primary, standby }) => {
  await diskAt(scene, primary).fill();
  scene.servers[primary].outrunStandby().catch(() => {});
  await served(scene, standby);
  await diskAt(scene, primary).makeRoom();
};

const diskFullOnHold: Act = async (scene, { primary }) => {
  await scene.order({ kind: "hold", group: GROUP, by: "operator", reason: "test" });
  await diskAt(scene, primary).fill();
  await notServed(scene, primary, /is full/);
  await scene.see("the hold stops the move", ({ standing }) => standing.code === "hold_blocks");
  await sleep(MOVE_MS);
  await diskAt(scene, primary).makeRoom();
  await served(scene, primary);
  await scene.order({ kind: "resume", group: GROUP, by: "operator" });
  await assertNoMove(scene);
};

const standbyWithoutRoom: Act = async (scene, { primary, standby }) => {
  await Promise.all([diskAt(scene, primary).fill(0.08), diskAt(scene, standby).fill(0.03)]);
  await scene.see(
    "both disks have a warning",
    ({ readiness }) => readiness?.warnings.filter(({ code }) => code === "database_disk").length === 2,
  );
  await diskAt(scene, primary).fill();
  await notServed(scene, primary, /is full/);
  await sleep(MOVE_MS);
  await assertNoMove(scene);
  assert.match(dataAt(await scene.report(), standby)?.unfit ?? "", /95 % full/);
  await diskAt(scene, standby).makeRoom();
  await served(scene, standby);
  await diskAt(scene, primary).makeRoom();
};

const diskReadOnly: Act = async (scene, { primary, standby }) => {
  // As the manual advises after a full disk, which an earlier case may have had.
  await scene.servers[primary].rewriteLog?.();
  // At a client's write, most servers would crash, and an ordinary failover would follow.
  scene.writers.run([]);
  await sleep(1000);
  await diskAt(scene, primary).abort();
  await scene.see("it fails over", ({ group }) => group.ticket.site === standby);
  scene.writers.run();
  await served(scene, standby);
  await powerOff(scene, primary);
  await diskAt(scene, primary).repair();
  await boot(scene, primary);
};

function pagesAndStays(cause: (scene: DataScene, site: HostName) => Promise<Repair>, why: RegExp): Act {
  return async (scene, { primary }) => {
    const repair = await cause(scene, primary);
    await notServed(scene, primary, why).finally(repair);
    await served(scene, primary);
    await recorded(scene, /is served again/);
    await assertNoMove(scene);
  };
}

/** Keeps four connections writing. */
async function load({ servers }: DataScene, site: HostName): Promise<Repair> {
  let isOn = true;
  const workers = Array.from({ length: 4 }, async () => {
    while (isOn) await servers[site].fill(100);
  });
  return () => {
    isOn = false;
    return Promise.all(workers);
  };
}

const harmless: Act = async (scene, { primary }) => {
  const burdens = { ...scene.servers[primary].burdens, load: () => load(scene, primary) };
  for (const [name, begin] of Object.entries(burdens)) {
    const repair = await begin();
    await sleep(REPORT_MS);
    await repair();
    await scene.writers.served(primary);
    await assertNoAlarm(scene, name);
  }
};

/** With `loss: none`, commits wait for it at first. */
const standbysDiskHangs: Act = async (scene, { standby }) => {
  const thaw = diskAt(scene, standby).freeze();
  await sleep(REPORT_MS);
  await thaw();
  await assertNoAlarm(scene, "the standby's disk");
};

async function assertNoAlarm(scene: DataScene, cause: string): Promise<void> {
  await assertNoMove(scene);
  for (const { message } of await scene.history(scene.judgedIndex))
    assert.doesNotMatch(message, /NOT SERVED/, `${cause}: ${message}`);
}

export const WRITE_ACTS: Record<string, Act> = {
  "disk-full": diskFull,
  "inodes-run-out": inodesRunOut,
  "hold-with-disk-full": diskFullOnHold,
  "standby-without-room": standbyWithoutRoom,
  "disk-read-only": diskReadOnly,
  "disk-hangs": pagesAndStays(async (scene, site) => diskAt(scene, site).freeze(), /hang|answer/),
  "read-only-by-hand": pagesAndStays(({ servers }, site) => servers[site].refuseWrites(), /read_only|answer/),
  harmless,
  "harmless-standby-hangs": standbysDiskHangs,
  "log-outgrows-disk": logOutgrowsDisk,
};
