/** A cluster with agents that a release has founded, for the upgrade tests and the stored samples. */
import assert from "node:assert/strict";
import { ADDRESS, NAME, type Section, SITES, WITNESSES, ZONE } from "../e2e/harness/document.js";
import type { HostName, TicketsNetwork } from "../e2e/harness/tickets/network.js";
import { GROUP, type SceneOptions, TicketsScene } from "../e2e/harness/tickets/scene.js";
import { TEST_OPTIONS } from "../e2e/harness/tickets/timings.js";
import { Writers } from "../e2e/harness/writers.js";
import { until } from "../support/until.js";
import { METRICS_PORT } from "./metrics.js";
import {
  CALM,
  expectNothingLost,
  named,
  primaries,
  type Rolling,
  untilEnoughWrites,
  WRITTEN,
} from "./rolling.js";

/** Two more groups beside the one that agents fence: one that only DNS moves, and one that is written to. */
function withNames(document: Section, { lab }: TicketsNetwork): Section {
  const { groups, witnesses } = document as unknown as {
    groups: Record<string, { readonly sites: Record<string, Section> }>;
    witnesses: Record<string, Section>;
  };
  const byDns = (name: string): Section => ({
    ...{ holdDown: "1s", stability: "1s", route: [{ embedded: ZONE }] },
    fence: "none",
    sites: Object.fromEntries(
      SITES.map((site) => {
        return [site, { ...groups[GROUP]?.sites[site], records: { [name]: { A: ADDRESS[site] } } }];
      }),
    ),
  });
  const zone = { nameServers: [`ns.${ZONE}`], contact: `hostmaster.${ZONE}`, ttl: "1s" };
  return {
    ...document,
    witnesses: Object.fromEntries(
      Object.entries(witnesses).map(([id, witness], i) => {
        const host = lab.managementAddress(i + 1);
        return [id, { ...witness, dns: `${host}:5301`, metrics: `${host}:${METRICS_PORT}` }];
      }),
    ),
    dns: { zones: { [ZONE]: zone } },
    groups: { ...groups, files: byDns(NAME), [WRITTEN]: byDns(`${WRITTEN}.${ZONE}`) },
  };
}

/** Runs `body` once all groups rest at site a. Prints the ends of the logs if it fails. */
export async function withAgents(
  rolling: Rolling,
  options: Pick<SceneOptions, "tls" | "document" | "environment">,
  body: (scene: TicketsScene) => Promise<void>,
): Promise<void> {
  const { document = (unchanged) => unchanged } = options;
  const scene = await TicketsScene.create({
    ...TEST_OPTIONS,
    ...options,
    // Long enough for elections that nobody wins, and for a busy machine: neither is a fault of an upgrade.
    timings: { ...TEST_OPTIONS.timings, lease: "10s", viewTimeout: CALM.timings.viewTimeout },
    probes: CALM.probes,
    root: rolling.root,
    document: (first, network) => document(withNames(first, network), network),
  });
  const { cluster } = scene;
  try {
    assert.equal(await scene.calm(), "a");
    for (const group of ["files", WRITTEN]) await cluster.settled(await cluster.leader(), "a", group);
    await body(scene);
  } catch (error) {
    process.stderr.write(`${scene.agentTails()}\n${await cluster.tails()}\n`);
    throw error;
  } finally {
    await scene.destroy();
  }
}

/** Restarts the agent of the standby host on this build, or takes it back to the release. */
export async function upgradeAgent(
  scene: TicketsScene,
  rolling: Rolling,
  host: HostName,
  to: Rolling["build"] = "this",
): Promise<void> {
  const { cluster } = scene;
  const name = `agent-${host}`;
  rolling.expectBuild(cluster, name, to === "this" ? "released" : "this");
  await cluster.stop(name);
  rolling.build = to;
  scene.startAgent(host);
  const startedMs = performance.now();
  await until(`the leader hears ${name} again`, async () => {
    const elapsedMs = performance.now() - startedMs;
    const { agents } = await cluster.status(await cluster.leader());
    return agents.some(({ agent, ageMs }) => agent === host && ageMs < elapsedMs);
  });
  await scene.calm();
  rolling.expectBuild(cluster, name, to);
}

/** Runs `change` while clients write: no write is lost, no group moves, and site a keeps its lease. */
export async function expectUndisturbed(scene: TicketsScene, change: () => Promise<void>): Promise<void> {
  const { cluster, network } = scene;
  const facts = async () => ({
    primaries: await primaries(cluster),
    a: scene.gates("a"),
    b: scene.gates("b"),
  });
  const before = await facts();
  const writers = new Writers(cluster, WRITTEN);
  try {
    await change();
    await untilEnoughWrites(writers);
  } finally {
    await writers.stop();
  }
  assert.deepEqual(await facts(), before);
  await expectNothingLost(cluster, writers);
  await named(
    WITNESSES.map((_, i) => `${network.lab.managementAddress(i + 1)}:5301`),
    "a",
  );
}
