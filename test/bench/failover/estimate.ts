/**
 * Compares the typical failover time that `status` gives before a fault with the time that the failover then takes.
 *
 * The settings are the guided setup's, without the client check, which decides nothing, and with short pauses between
 * moves. Each round has a new cluster, because witnesses wait longer for a site that has come back before.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { loadavg } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { queryDns } from "../../../src/io/dns-client/query.js";
import { NAME, type Section, ZONE } from "../../e2e/harness/document.js";
import { inside, PLACE } from "../../e2e/harness/sites.js";
import { other } from "../../e2e/harness/tickets/acts.js";
import { HOST, HOSTS, type HostName, TicketsNetwork } from "../../e2e/harness/tickets/network.js";
import { TicketsScene } from "../../e2e/harness/tickets/scene.js";
import { clockMs, HTTP_PORT, PORT } from "../../e2e/harness/tickets/watched.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { guidedSettings, isClose, type SetupName } from "../../support/guided-settings.js";
import { median } from "../../support/median.js";
import { type NameServer, startNameServer } from "../../support/name-servers.js";
import { until } from "../../support/until.js";

const FAULTS = ["serviceKilled", "siteLost"] as const;
type Fault = (typeof FAULTS)[number];

const DELAY_MS = 15;
/** A new leader cannot end a fence within its first lease. Unit: ms. */
const SETTLE_MS = 3000;

interface Play {
  readonly estimateMs: number;
  readonly worstMs: number;
  readonly tookMs: number;
}

/** The times are medians. */
export interface Comparison extends Play {
  readonly setup: SetupName;
  readonly fault: Fault;
  readonly allMs: readonly number[];
  /** The machine's load average over the last minute. */
  readonly load: number;
  /** The estimate is close to the median, and no round took longer than the worst case. */
  readonly isAccurate: boolean;
}

async function withCluster<T>(setup: SetupName, body: (scene: TicketsScene) => Promise<T>): Promise<T> {
  const directory = temporaryDirectory("estimate");
  let server: NameServer | undefined;
  let scene: TicketsScene | undefined;
  const document = async (
    { cluster, version, witnesses, tls }: Section,
    { lab }: TicketsNetwork,
  ): Promise<Section> => {
    server = await startNameServer("bind", {
      zone: ZONE,
      host: lab.address(PLACE.nameServer),
      alsoListen: [lab.managementAddress(PLACE.nameServer)],
      port: 53,
      argvPrefix: inside(lab, PLACE.nameServer),
      records: [`www IN A ${TicketsNetwork.address("a")}`],
    });
    const key = {
      name: "pointsman",
      algorithm: server.key.algorithm,
      secretFile: join(directory, "tsig.key"),
    };
    writeFileSync(key.secretFile, server.key.secret.toString("base64"), { mode: 0o600 });
    const sites = HOSTS.map((id) => ({
      id,
      hosts: [TicketsNetwork.address(id)],
      target: { http: `http://${lab.address(HOST[id])}:${HTTP_PORT}/` },
    }));
    const route = { zone: ZONE, server: server.address, key };
    const settings = guidedSettings(setup, { sites, route }, { holdDown: "1s", stability: "1s" });
    return { ...settings, cluster, version, witnesses, tls };
  };
  try {
    scene = await TicketsScene.create({
      timings: {},
      probes: {},
      document,
      tls: true,
      others: 1,
      delayMs: DELAY_MS,
      withoutAgents: setup === "dns",
      ...(setup !== "address" && {
        address: "own",
        holds: () => ({ ports: { tcp: [PORT], open: [HTTP_PORT] } }),
      }),
    });
    return await body(scene);
  } finally {
    await server?.close();
    await scene?.destroy();
    removeDirectory(directory);
  }
}

/** Waits until the name server gives the host's address. */
async function named({ network: { lab } }: TicketsScene, host: HostName): Promise<void> {
  const server = `${lab.managementAddress(PLACE.nameServer)}:53`;
  const isNamed = async (): Promise<boolean> =>
    (await queryDns(server, NAME, "A", { timeoutMs: 1000 })).answers[0]?.value ===
    TicketsNetwork.address(host);
  await until(`the name points at ${host}`, isNamed, { everyMs: 20 });
}

async function play(scene: TicketsScene, setup: SetupName, fault: Fault, round: number): Promise<Play> {
  const { cluster, network } = scene;
  const from = await scene.calm();
  // Left alone, the lead also ends up outside the primary's site.
  await scene.lead("w-c");
  await sleep(SETTLE_MS + ((round * 618) % 1000));
  const { serviceMs, siteMs, worstMs } = await until("the group is ready", async () => {
    const readiness = (await cluster.status("w-c")).groups[0]?.readiness;
    assert.ok(readiness?.state === "ready", JSON.stringify(readiness));
    return readiness.outage;
  });
  if (fault === "serviceKilled") await cluster.kill(`service-${from}`);
  else network.lab.isolate(HOST[from]);
  const faultMs = clockMs();
  if (setup !== "address") await named(scene, other(from));
  await scene.served(other(from), faultMs);
  const tookMs = Math.round(clockMs() - faultMs);
  if (fault === "serviceKilled") scene.startService(from);
  return {
    estimateMs: fault === "serviceKilled" ? serviceMs : siteMs,
    worstMs: worstMs ?? assert.fail("no worst case"),
    tookMs,
  };
}

export async function benchEstimate(
  setups: readonly SetupName[],
  rounds: number,
  say: (line: string) => void,
): Promise<Comparison[]> {
  const comparisons: Comparison[] = [];
  for (const setup of setups) {
    const plays: Record<Fault, Play[]> = { serviceKilled: [], siteLost: [] };
    for (let round = 1; round <= rounds; round++)
      await withCluster(setup, async (scene) => {
        for (const fault of FAULTS) {
          const one = await play(scene, setup, fault, round);
          plays[fault].push(one);
          say(`${setup}, ${fault}, round ${round}: expected ${one.estimateMs} ms, took ${one.tookMs} ms`);
        }
      });
    comparisons.push(...FAULTS.map((fault) => compare(setup, fault, plays[fault])));
  }
  return comparisons;
}

function compare(setup: SetupName, fault: Fault, plays: readonly Play[]): Comparison {
  const all = (figure: keyof Play): number[] => plays.map((one) => one[figure]);
  const [estimateMs, tookMs] = [median(all("estimateMs")), median(all("tookMs"))];
  const isAccurate = isClose(estimateMs, tookMs) && plays.every((one) => one.tookMs <= one.worstMs);
  const [load = 0] = loadavg();
  return {
    setup,
    fault,
    estimateMs,
    tookMs,
    worstMs: median(all("worstMs")),
    allMs: all("tookMs"),
    load,
    isAccurate,
  };
}
