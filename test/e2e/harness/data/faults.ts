/** Faults of hosts, lines and processes, whatever the kind of database. */
import { randomUUID } from "node:crypto";
import { existsSync, renameSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { StepName } from "../../../../src/core/model/state.js";
import { until } from "../../../support/until.js";
import { PLACE, PLACES } from "../tickets/deployment.js";
import { type HostName, VIP } from "../tickets/network.js";
import { type DataScene, other } from "./scene.js";

/** Cuts a site off from the other sites and from its clients, or ends every cut. */
export function cutOff({ on: { network } }: DataScene, site: HostName, isCut: boolean): void {
  if (isCut) network.lab.isolate(PLACE[site]);
  else network.lab.heal();
  network.bridge(site, !isCut);
}

/** Drops what a standby's database receives from the primary's. Checks and agents still pass. Returns the repair. */
export function breakReplication(scene: DataScene, standby: HostName): () => void {
  // A handshake has no payload, so it is shorter.
  return dropFromPrimary(scene, standby, "broken", "ip length > 60");
}

/** Lets a standby receive at most 8 MB a second from the primary's database. Returns the repair. */
export function throttleReplication(scene: DataScene, standby: HostName): () => void {
  return dropFromPrimary(scene, standby, "throttled", "ip length > 1000 limit rate over 8 mbytes/second");
}

function dropFromPrimary(
  { on, kind }: DataScene,
  standby: HostName,
  table: string,
  which: string,
): () => void {
  const { lab } = on.network;
  const nft = (input: string): void => void lab.run(PLACE[standby], "nft", ["-f", "-"], { input });
  const rule = `ip saddr ${lab.address(PLACE[other(standby)])} tcp sport ${kind.port} ${which} drop`;
  nft(`table ip ${table} { chain in { type filter hook input priority 0; ${rule}; }; }`);
  return () => nft(`delete table ip ${table}`);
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
    ip xfrm policy flush; rm -rf /run/pointsman*; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id`;
  await host.run(["sh", "-ec", script]);
}

/** Stops the database cleanly, behind its agent's back. */
export async function stopDatabase({ on, servers }: DataScene, site: HostName): Promise<void> {
  const pids = on.host(site).processes(servers[site].program);
  await servers[site].shutDown();
  await until(`the database at ${site} ends`, () => !pids.some((pid) => existsSync(`/proc/${pid}`)));
}

/**
 * Makes every start of that site's database fail, and returns the repair. Only root may then listen on a port below
 * 10000, which stops each kind of server, and Patroni too, without a change to its files.
 */
export function preventStart({ on }: DataScene, site: HostName): () => void {
  const allowFrom = (port: number): void => {
    const script = `echo ${port} > /proc/sys/net/ipv4/ip_unprivileged_port_start`;
    on.network.lab.run(PLACE[site], "sh", ["-c", script]);
  };
  allowFrom(10_000);
  return () => allowFrom(1024);
}

/** Looks often, because the old primary has to start again for its rejoin. */
export function failoverBegun(scene: DataScene, from: HostName): Promise<unknown> {
  return scene.see(
    `the group leaves ${from}`,
    ({ group: { plan, ticket } }) => plan?.status === "running" || ticket.site !== from,
    "c",
    20,
  );
}

/**
 * Kills the primary's database at once, so that the group fails over. If that can lose writes, the agent first tries to
 * restart the server, so it cannot start until the failover has begun.
 */
export async function killForGood(scene: DataScene, site: HostName): Promise<void> {
  if (scene.setup.lossBytes === null) return scene.servers[site].kill();
  const repair = preventStart(scene, site);
  scene.servers[site].kill();
  await failoverBegun(scene, site).finally(repair);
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
