/** What the witnesses' log holds about a database: too little after their restore, and no more while it is idle. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parse, stringify } from "yaml";
import { PLACES, type Place } from "../tickets/deployment.js";
import { HOSTS } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { clockMs } from "../tickets/watched.js";
import { boot, powerOff } from "./faults.js";
import type { Act } from "./play.js";
import { assertServesAll, written } from "./rows.js";
import { type DataScene, dataAt } from "./scene.js";
import { whenCaughtUp } from "./standby-acts.js";

/** Longer than the leader waits between two records of a database that changes. */
const QUIET_MS = 65_000;
/** The entries that may still follow the last write. */
const TRAILING_MAX = 2;

/** Pauses the writers, and waits until the log has stopped growing. */
export async function assertLogRests(scene: DataScene): Promise<void> {
  const { on, writers } = scene;
  writers.run([]);
  const length = async (): Promise<number> => (await on.status("c")).raft.applied;
  const first = await length();
  for (let [last, sinceMs] = [first, clockMs()]; clockMs() < sinceMs + QUIET_MS; await sleep(1000)) {
    const now = await length();
    if (now === last) continue;
    [last, sinceMs] = [now, clockMs()];
    const told = (await scene.history(first)).map(({ message }) => message).join("; ");
    // The end of a fault is logged some seconds after the group is ready.
    const leftOver = told.includes("is ready for a failover again") ? 1 : 0;
    assert.ok(
      now - first <= TRAILING_MAX + leftOver,
      `the log has grown by ${now - first} entries since the last write: ${told}`,
    );
  }
}

/** The backup is from before a failover. The cluster has another name afterwards. */
export const witnessesRestored: Act = async (scene, { primary: outdated, standby: newest }) => {
  const { on, writers } = scene;
  const backup = join(on.host("c").directory, "shop.backup");
  await scene.pointsman("backup", "--out", backup);
  await whenCaughtUp(scene, () => powerOff(scene, outdated));
  await writers.served(newest);
  await written(scene, newest, 40);
  await Promise.all([powerOff(scene, newest), on.witness("c").powerOff()]);
  await Promise.all(PLACES.map((place) => restoreAt(scene, place, backup)));
  await Promise.all([on.witness("c").start(), ...HOSTS.map((site) => boot(scene, site))]);
  await on.leader();
  await scene.see("both agents report their databases", (report) =>
    HOSTS.every((site) => dataAt(report, site)?.facts?.role === "standby"),
  );

  const { exit, stdout, stderr } = await on.command("c", ["resume", GROUP]);
  if (exit === 0) await assertServesAll(scene, await writers.servedAnywhere());
  const remedy = ["switchover", GROUP, "--to", newest, "--despite-checks"];
  assert.match((stdout + stderr).replace(/\s+/g, " "), new RegExp(remedy.join(" ")));
  await scene.forceSwitchover(newest, "--wait");
  await scene.pointsman("resume", GROUP);
  await assertServesAll(scene, await writers.servedAnywhere());
  await scene.allowNoLoss();
};

/** As docs/incidents/restore.md says. */
async function restoreAt({ on }: DataScene, place: Place, backup: string): Promise<void> {
  const [host, config, data] = [on.host(place), "/etc/pointsman/pointsman.yaml", "/var/lib/pointsman"];
  const change = (path: string, keys: object): void => {
    const file = host.outside(path);
    writeFileSync(file, stringify({ ...parse(readFileSync(file, "utf8")), ...keys }));
  };
  change(config, { cluster: "restored", version: 2 });
  rmSync(host.outside(data), { recursive: true });
  const flags = ["--from", backup, "--config", config, "--witness", `w-${place}`, "--data", data];
  await host.run(["pointsman", "restore", ...flags]);
  if (place === "c") return;
  change("/etc/pointsman/agent.yaml", { cluster: "restored" });
  rmSync(host.outside("/var/lib/pointsman-agent/epochs.json"));
}
