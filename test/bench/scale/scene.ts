/**
 * What `npm run bench -- scale` runs on: three witnesses, the services of two sites and perhaps a BIND, all in one
 * network namespace, where a packet filter can silence a site and no port belongs to anybody else.
 */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, COMMAND } from "../../e2e/harness/cluster.js";
import {
  type Section,
  type SiteName,
  WITNESSES,
  type WitnessName,
  ZONE,
} from "../../e2e/harness/document.js";
import { builtIn, type Machine, siteMachine } from "../../e2e/harness/machine.js";
import { inside } from "../../e2e/harness/sites.js";
import { UNIT_ENVIRONMENT } from "../../e2e/harness/unit-environment.js";
import { type NameServer, startNameServer } from "../../support/name-servers.js";
import { NetLab } from "../../support/netns.js";
import { freePort } from "../../support/ports.js";
import { groupId, withManyGroups } from "./groups.js";
import { followLogs, Progress } from "./progress.js";
import { HOST, Services } from "./services.js";

export interface SceneOptions {
  readonly groups: number;
  readonly interval: string;
  /** As in `ManyGroups`. */
  readonly isLight?: boolean;
  readonly timings?: Section;
  readonly route: "embedded" | "bind";
  /** The built checkout that is measured; null: this one. */
  readonly checkout: string | null;
  /** Where the witnesses write their CPU profiles, or null. */
  readonly profile: string | null;
  /** The longest wait for anything. Unit: s. */
  readonly limit: number;
  /** How many people watch the dashboard; 0: the witnesses have none. */
  readonly viewers: number;
}

export interface Scene {
  readonly options: SceneOptions;
  /** No witness runs at first. */
  readonly cluster: Cluster;
  readonly services: Readonly<Record<SiteName, Services>>;
  readonly progress: Progress;
  readonly groups: readonly string[];
  /** The `pointsman` command that is measured. */
  readonly script: string;
  /** Addresses of the name servers while these witnesses live. */
  nameServers(living: readonly string[]): string[];
  metricsOf(id: string): string;
  dashboardOf(id: string): string;
  /** Follows the logs until it holds; false when the limit is over first. */
  reach(holds: () => boolean | Promise<boolean>, everyMs?: number): Promise<boolean>;
}

export async function withScene<T>(options: SceneOptions, body: (scene: Scene) => Promise<T>): Promise<T> {
  const lab = NetLab.create({ sites: 1, management: true });
  const host = lab.managementAddress(HOST);
  const metricsOf = (id: string): string => `${host}:${7410 + WITNESSES.indexOf(id as WitnessName)}`;
  const dashboardOf = (id: string): string => `${host}:${7420 + WITNESSES.indexOf(id as WitnessName)}`;
  let bind: NameServer | null = null;
  let cluster: Cluster | null = null;
  try {
    const machineOf = (id: string): Machine => witnessMachine(lab, id, options);
    cluster = await Cluster.start({
      machines: { "w-a": machineOf("w-a"), "w-b": machineOf("w-b"), "w-c": machineOf("w-c") },
      embeddedDns: options.route === "embedded",
      environment: UNIT_ENVIRONMENT,
      startServices: false,
      startWitnesses: false,
    });
    const { directory, witnesses } = cluster;
    if (options.route === "bind")
      bind = await startNameServer("bind", { zone: ZONE, host, port: 53, argvPrefix: inside(lab, HOST) });
    const route = bind === null ? { embedded: ZONE } : await routeTo(bind, directory);
    const many = {
      count: options.groups,
      interval: options.interval,
      isLight: options.isLight === true,
      timings: options.timings ?? {},
      route,
      metricsOf,
      ...(options.viewers > 0 && { dashboardOf }),
    };
    await writeFile(cluster.configFile, withManyGroups(cluster.document(WITNESSES), many));
    const services = { a: new Services(lab, "a", directory), b: new Services(lab, "b", directory) };
    await Promise.all([services.a.serve(), services.b.serve()]);
    const progress = new Progress();
    const readLogs = followLogs(witnesses, progress);
    return await body({
      options,
      cluster,
      services,
      progress,
      groups: Array.from({ length: options.groups }, (_, group) => groupId(group)),
      script: options.checkout === null ? COMMAND : join(options.checkout, "dist/src/cli/main.js"),
      metricsOf,
      dashboardOf,
      nameServers: (living) =>
        bind === null
          ? witnesses.flatMap(({ id, dns }) => (dns !== null && living.includes(id) ? [dns] : []))
          : [bind.address],
      reach: async (holds, everyMs = 250) => {
        const endMs = performance.now() + options.limit * 1000;
        for (; ; await sleep(everyMs)) {
          readLogs();
          if (await holds()) return true;
          if (performance.now() > endMs) return false;
        }
      },
    });
  } finally {
    if (cluster !== null) await end(cluster, options);
    await bind?.close();
    lab.destroy();
  }
}

function witnessMachine(lab: NetLab, id: string, { checkout, profile }: SceneOptions): Machine {
  const machine = builtIn(siteMachine(lab, HOST), () => checkout);
  // Node does not take these in NODE_OPTIONS.
  const flags = profile === null ? [] : ["--cpu-prof", `--cpu-prof-dir=${join(profile, id)}`];
  return {
    ...machine,
    port: () => freePort(),
    spawn: (command, args, options) => machine.spawn(command, [...flags, ...args], options),
  };
}

async function routeTo({ address, key }: NameServer, directory: string): Promise<Section> {
  const secretFile = join(directory, "tsig.key");
  await writeFile(secretFile, key.secret.toString("base64"), { mode: 0o600 });
  return { rfc2136: { zone: ZONE, server: address, key: { name: "pointsman", secretFile } } };
}

async function end(cluster: Cluster, { profile, limit }: SceneOptions): Promise<void> {
  if (profile !== null) {
    // Only a process that ends by itself writes its profile.
    const stopped = WITNESSES.filter((id) => cluster.isRunning(id)).map((id) => cluster.stop(id));
    await Promise.race([Promise.all(stopped), sleep(limit * 1000, null, { ref: false })]);
  }
  // Keeps the logs where POINTSMAN_E2E_KEEP asks for that; there are none if no witness was started.
  await cluster.tails().catch(() => "");
  await cluster.destroy();
}
