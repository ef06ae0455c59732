/** Faults of hosts, lines and processes, whatever the kind of database. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { existsSync, renameSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { AuditRecord, StepName } from "../../../../src/core/model/state.js";
import { until } from "../../../support/until.js";
import { PLACE, PLACES, type Place } from "../tickets/deployment.js";
import { type HostName, VIP } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { type DataScene, other } from "./scene.js";

/** Cuts a site off from the other sites and from its clients, or ends every cut. */
export function cutOff({ on: { network } }: DataScene, site: HostName, isCut: boolean): void {
  if (isCut) network.lab.isolate(PLACE[site]);
  else network.lab.heal();
  network.bridge(site, !isCut);
}

/** Drops what a standby's database receives from the primary's. Checks and agents still pass. Returns the repair. */
export function breakReplication({ on, kind }: DataScene, standby: HostName): () => void {
  const { lab } = on.network;
  const nft = (input: string): void => void lab.run(PLACE[standby], "nft", ["-f", "-"], { input });
  // A handshake has no payload, so it is shorter.
  const rule = `ip saddr ${lab.address(PLACE[other(standby)])} tcp sport ${kind.port} ip length > 60 drop`;
  nft(`table ip broken { chain in { type filter hook input priority 0; ${rule}; }; }`);
  return () => nft("delete table ip broken");
}

/** Keeps a host's own test write from reaching the virtual address. Returns the repair. */
export function stallTestWrite({ on, kind }: DataScene, site: HostName): () => void {
  const nft = (input: string): void => void on.network.lab.run(PLACE[site], "nft", ["-f", "-"], { input });
  const rule = `iif lo ip daddr ${VIP} tcp dport ${kind.port} drop`;
  nft(`table ip stalled { chain in { type filter hook input priority 0; ${rule}; }; }`);
  return () => nft("delete table ip stalled");
}

/** Ends every process of the host, and resets what its kernel held. Unflushed writes survive, unlike in a power cut. */
export async function powerOff(scene: DataScene, site: HostName, host = scene.on.host(site)): Promise<void> {
  const pids = host.processes();
  // A zombie would still own its pid file.
  await until(
    `every process at ${site} is gone`,
    () => host.kill() === 0 && !pids.some((pid) => existsSync(`/proc/${pid}`)),
  );
  writeFileSync(host.outside("/run/boot_id"), `${randomUUID()}\n`);
  const script = `ip address flush to ${VIP}/32; nft list tables | grep pointsman | sed 's/^/delete /' | nft -f -
    rm -rf /run/pointsman*; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id`;
  await host.run(["sh", "-ec", script]);
}

/** Stops the database cleanly, behind its agent's back. */
export async function stopDatabase({ on, servers }: DataScene, site: HostName): Promise<void> {
  const pids = on.host(site).processes(servers[site].program);
  await servers[site].shutDown();
  await until(`the database at ${site} ends`, () => !pids.some((pid) => existsSync(`/proc/${pid}`)));
}

/** The database starts first, and runs for `aheadMs` without its agent. */
export async function boot(scene: DataScene, site: HostName, aheadMs = 0): Promise<void> {
  await scene.servers[site].start();
  await sleep(aheadMs);
  await startPointsman(scene, site);
}

export async function startPointsman({ on }: DataScene, site: HostName): Promise<void> {
  await Promise.all([on.witness(site).start(), on.agent(site).start()]);
}

/** A witness's hook that takes a moment, and then does what `setHook` says. */
export const HOOK = [
  "/bin/sh",
  "-c",
  "sleep 0.3; f=/run/hook-$POINTSMAN_STEP-$POINTSMAN_TO; while grep -qs hangs $f; do sleep 0.1; done; ! grep -qs fails $f",
];

export function setHook(
  { on }: DataScene,
  step: StepName,
  to: HostName,
  how: "hangs" | "fails" | "works",
): void {
  for (const place of PLACES) {
    const file = on.host(place).outside(`/run/hook-${step}-${to}`);
    writeFileSync(`${file}.new`, how);
    renameSync(`${file}.new`, file);
  }
}

export interface Strike {
  readonly step: StepName;
  readonly leader: Place;
  /** Starts the switch. */
  readonly cause: () => Promise<unknown> | undefined;
  /** Must take effect before its first `await`. */
  readonly fault: () => Promise<void>;
}

/** Causes a fault in a step of the next switch. Returns whether the history confirms that it fell into that step. */
export async function strike(scene: DataScene, { step, leader, cause, fault }: Strike): Promise<boolean> {
  const connection = await scene.on.connect(leader);
  let begun: AuditRecord | undefined;
  let atMs = 0;
  try {
    for await (const event of connection.watch({ group: GROUP, since: null }, AbortSignal.timeout(60_000))) {
      // The fault may take the answer with it.
      if (event.kind === "started") cause()?.catch(() => {});
      if (event.kind !== "audit" || event.record.kind !== "step_begun" || event.record.step !== step)
        continue;
      const ended = fault();
      [begun, atMs] = [event.record, Date.now()];
      await ended;
      break;
    }
  } finally {
    connection.close();
  }
  const { index, epoch } = begun ?? assert.fail(`${step} never began`);
  await scene.see(
    "the switch ends",
    ({ group: { plan } }) => plan !== null && plan.epoch >= (epoch ?? 0) && plan.status !== "running",
  );
  const records = await scene.history(index);
  // A record has the time of the leader's last tick, so a hit may count as a miss, but no miss as a hit.
  const finished = records.find((one) => one.kind === "step_finished" && one.step === step);
  return finished === undefined || finished.wallMs > atMs;
}
