/**
 * A large database on disk, under load: a first copy, a planned move, a failover, and the old primary's return.
 * A kind supplies a `Workload`. POINTSMAN_E2E_MEGABYTES sets another size.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../support/until.js";
import type { HostName } from "../tickets/network.js";
import { clockMs } from "../tickets/watched.js";
import { type Case, on as casesOn } from "./cases.js";
import { cutOff, killForGood, throttleReplication } from "./faults.js";
import { outageMs } from "./judge.js";
import type { Server } from "./kind.js";
import { assertServesAll } from "./rows.js";
import { type DataScene, dataAt, type Setup } from "./scene.js";

/** Before each switch, so that the servers have changed pages to write. */
const LOAD_MS_MAX = 20_000;
const LOAD_MS_PER_MEGABYTE = 20;
const SMALL_MEGABYTES = 1024;
const REBUILD_MS = 600_000;

export interface Workload {
  /** The smallest loss that the kind can keep. */
  readonly setup: Setup;
  /** Default: 2048. */
  readonly megabytes?: number;
  /** What the old primary's agent must log when it has rejoined. */
  readonly rejoined: RegExp;
  /** For a kind whose copy leaves out the settings: sets up each site's, before any server starts. */
  tune?(server: Server): void;
  /** Starts a primary of at least that size, with the guide's settings. */
  create(server: Server, megabytes: number): Promise<void>;
  /** Loads the virtual address, through any outage, until the signal. Counts the acknowledged transactions. */
  run(scene: DataScene, signal: AbortSignal): Promise<number>;
  /** Reads all of the load's data, and throws if it is inconsistent. */
  audit(server: Server): Promise<{ readonly transactions: number; readonly checksum: string }>;
}

interface Phase {
  readonly tookMs: number;
  /** The longest time without an acknowledged write. */
  readonly gapMs: number;
}

function megabytesOf({ megabytes = 2048 }: Workload): number {
  return Number(process.env["POINTSMAN_E2E_MEGABYTES"] ?? megabytes);
}

async function timed({ writers }: DataScene, work: () => Promise<unknown>): Promise<Phase> {
  const fromMs = clockMs();
  await work();
  await writers.servedAnywhere();
  return { tookMs: Math.round(clockMs() - fromMs), gapMs: outageMs(writers.acks, fromMs) };
}

/** Waits until the site could take over. */
async function rejoin(scene: DataScene, site: HostName): Promise<void> {
  const { facts } = await until(
    `${site} is a fit standby`,
    async () => {
      const data = dataAt(await scene.report(), site);
      return (data?.facts?.diverged?.isWaiting || (data?.facts?.following && data.unfit === null)) && data;
    },
    { everyMs: 250, timeoutMs: REBUILD_MS },
  );
  assert.ok(!facts?.diverged?.isWaiting, `${site} waits for a person: ${JSON.stringify(facts?.diverged)}`);
}

/** `settle` waits for the very latest row, which an asynchronous standby under load may never have. */
async function ready(scene: DataScene, primary: HostName): Promise<void> {
  if (scene.setup.lossBytes === null) return assert.equal(await scene.settle(), primary);
  await scene.writers.served(primary);
  await scene.see(
    "the group is ready",
    ({ group, readiness }) => group.plan?.status !== "running" && readiness?.state === "ready",
  );
}

/** A small copy could end before anybody has looked, so it is slowed down until its progress has been seen. */
async function firstCopy(scene: DataScene, isSmall: boolean): Promise<void> {
  const repair = isSmall ? throttleReplication(scene, "b") : null;
  const seen = new Set<string>();
  const hasAdvanced = async (): Promise<boolean> => {
    const progress = dataAt(await scene.report(), "b")?.facts?.progress;
    if (progress?.startsWith("copying: ")) seen.add(progress);
    return seen.size > 1;
  };
  const isShown = async (): Promise<boolean> => /copying: .+ of /.test(await scene.pointsman("status"));
  await Promise.all([
    until("the copy reports its progress", hasAdvanced, { everyMs: 250 }),
    until("status shows the copy", isShown, { everyMs: 500 }),
  ]);
  repair?.();
  await rejoin(scene, "b");
}

/**
 * A cut always leaves log that only the old primary has. With asynchronous replication, its own clients have had those
 * writes acknowledged, so it rightly waits for a person. A killed server has only what it had not yet sent.
 */
function faultOf({ setup }: DataScene): "site cut off" | "server killed" {
  return setup.lossBytes === null ? "site cut off" : "server killed";
}

async function phases(scene: DataScene, workload: Workload): Promise<Record<string, Phase>> {
  const loadMs = Math.min(LOAD_MS_MAX, LOAD_MS_PER_MEGABYTE * megabytesOf(workload));
  const { on, writers } = scene;
  const copy = await timed(scene, () => firstCopy(scene, megabytesOf(workload) < SMALL_MEGABYTES));
  await on.lead("c");
  await ready(scene, "a");
  const undisturbed = await timed(scene, () => sleep(loadMs));
  const move = await timed(scene, () => scene.beginMove("b").then(() => writers.served("b")));
  const follow = await timed(scene, () => rejoin(scene, "a"));
  await sleep(loadMs);
  await ready(scene, "b");
  const log = (): string => readFileSync(on.agent("b").log, "utf8");
  const { length } = log();
  const isCut = faultOf(scene) === "site cut off";
  const failover = await timed(scene, async () => {
    if (isCut) cutOff(scene, "b", true);
    else await killForGood(scene, "b");
    return writers.served("a");
  });
  if (scene.setup.lossBytes === null) await assertServesAll(scene, "a");
  if (isCut) cutOff(scene, "b", false);
  const rebuild = await timed(scene, () => rejoin(scene, "b"));
  await ready(scene, "a");
  assert.match(log().slice(length), workload.rejoined);
  return { copy, undisturbed, move, follow, failover, rebuild };
}

async function underLoad(scene: DataScene, workload: Workload): Promise<void> {
  const { servers, writers } = scene;
  writers.run();
  await writers.served("a");
  const [load, fromMs] = [new AbortController(), clockMs()];
  const [transactions, times] = await Promise.all([
    workload.run(scene, load.signal),
    phases(scene, workload).finally(() => load.abort()),
  ]);
  const perSecond = Math.round((1000 * transactions) / (clockMs() - fromMs));
  scene.figures = {
    megabytes: megabytesOf(workload),
    fault: faultOf(scene),
    transactions,
    perSecond,
    ...times,
  };
  await scene.settle();
  const [a, b] = await Promise.all([workload.audit(servers.a), workload.audit(servers.b)]);
  assert.deepEqual(a, b);
  assert.ok(transactions > 0, "the load committed nothing");
  if (scene.setup.lossBytes === null)
    assert.ok(
      a.transactions >= transactions,
      `only ${a.transactions} of ${transactions} transactions are left`,
    );
  assert.deepEqual([...scene.discarded], [], "a rejoin waited for a person");
}

export function largeDatabase(workload: Workload): Case[] {
  const databases: Setup["databases"] = async ({ a, b }, on) => {
    const { directory } = on.host("a");
    const type = execFileSync("findmnt", ["-fno", "FSTYPE", "-T", directory], { encoding: "utf8" }).trim();
    assert.notEqual(type, "tmpfs", `${directory} is in memory: set TMPDIR to a folder on a disk`);
    on.network.lab.widen();
    for (const server of [a, b]) workload.tune?.(server);
    await workload.create(a, megabytesOf(workload));
  };
  return casesOn(
    "scale",
    { ...workload.setup, databases },
    { large: (scene) => underLoad(scene, workload) },
    null,
  );
}
