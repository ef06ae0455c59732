/** A primary goes back in time. Each act looks for lost rows before it looks at what Pointsman says. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { GroupReport } from "../../../../src/core/model/admin.js";
import { DISCARD_MAX } from "../../../../src/core/model/database/data.js";
import { BLOCKED } from "../../../../src/core/model/status/diagnose.js";
import type { HostName } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { clockMs } from "../tickets/watched.js";
import { LEASE_MS } from "./acts.js";
import { boot, powerOff, stopDatabase } from "./faults.js";
import type { Act } from "./play.js";
import { assertServesAll, assertSetAside, missingAt, written } from "./rows.js";
import { type DataScene, dataAt, other } from "./scene.js";
import { type Extent, snapshot } from "./snapshot.js";
import { whenCaughtUp } from "./standby-acts.js";
import { assertLogRests } from "./witness-acts.js";

/** By then the leader has recorded the last position of a primary that has stopped. */
const LAST_RECORD_MS = 6000;
/** By then every kind of database is known to have a write on disk. */
const ON_DISK_MS = 4000;

type Age = "within loss" | "beyond loss";

/**
 * Takes a snapshot, outdates it, and returns its restore. The group stays on hold, or it would move before the server
 * is back.
 */
export async function outdatedCopy(
  scene: DataScene,
  site: HostName,
  extent: Extent,
  age: Age,
): Promise<() => Promise<void>> {
  await scene.order({ kind: "hold", group: GROUP, by: "operator", reason: "restore" });
  const putBack = await snapshot(scene, site, extent);
  if (extent === "host") await recoversFromPause(scene, site);
  const { lossBytes } = scene.setup;
  if (lossBytes !== null && age === "beyond loss") await scene.servers[site].fill(1.2 * lossBytes);
  // The witnesses hear a position with the next renewal.
  await Promise.all([written(scene, site, 3 * DISCARD_MAX), sleep(LEASE_MS / 2)]);
  return putBack;
}

/** An administrator's restore of the primary, step by step. */
class Restore {
  readonly #scene: DataScene;
  readonly #site: HostName;
  readonly #extent: Extent;
  readonly #putBack: () => Promise<void>;
  #restoredAtMs = Number.POSITIVE_INFINITY;

  private constructor(scene: DataScene, site: HostName, extent: Extent, putBack: () => Promise<void>) {
    [this.#scene, this.#site, this.#extent, this.#putBack] = [scene, site, extent, putBack];
  }

  static async prepare(
    scene: DataScene,
    site: HostName,
    extent: Extent,
    age: Age = "beyond loss",
  ): Promise<Restore> {
    const putBack = await outdatedCopy(scene, site, extent, age);
    return new Restore(scene, site, extent, putBack);
  }

  stop(): Promise<void> {
    return whenCaughtUp(this.#scene, () =>
      (this.#extent === "host" ? powerOff : stopDatabase)(this.#scene, this.#site),
    );
  }

  /** Starts the older database, and waits until Pointsman has recognised it. */
  async start(): Promise<void> {
    const site = this.#site;
    await this.#putBack();
    this.#restoredAtMs = clockMs();
    if (this.#extent === "host") await boot(this.#scene, site);
    else startUnderAgent(this.#scene, site);
    await this.refusedUntil("status says that the database has gone back in time", (report) =>
      /has gone back in time/.test(dataAt(report, site)?.unfit ?? ""),
    );
  }

  /** Fails as soon as the older database acknowledges a row, even past the gate. */
  async refusedUntil(what: string, holds: (report: GroupReport) => boolean): Promise<void> {
    const scene = this.#scene;
    const restoredAtMs = this.#restoredAtMs;
    const hasServed = (): boolean =>
      scene.writers.acks.some((ack) => ack.site === this.#site && ack.sentMs > restoredAtMs);
    await scene.see(what, (report) => hasServed() || holds(report));
    if (!hasServed()) return;
    await assertServesAll(scene, this.#site);
    assert.fail("the restored database has acknowledged a row");
  }

  /** Takes at least a lease, in which the agent would try again. */
  pages(): Promise<void> {
    const endMs = clockMs() + LEASE_MS;
    return this.refusedUntil(
      "a blocked failover is reported",
      ({ group: { notedCode } }) =>
        clockMs() > endMs && notedCode !== "hold_blocks" && BLOCKED.has(notedCode),
    );
  }

  async failsOver(to: HostName): Promise<void> {
    const scene = this.#scene;
    const restoredAtMs = this.#restoredAtMs;
    await this.refusedUntil(`${to} takes over`, () => !!scene.writers.latest("outside", to, restoredAtMs));
    await assertServesAll(scene, to);
    await scene.allowNoLoss();
  }
}

/** A slow snapshot outlasts the paused agent's lease. The primary then restarts, and may go on without its standby. */
async function recoversFromPause(scene: DataScene, primary: HostName): Promise<void> {
  await sleep(LEASE_MS / 2);
  const [standby, row] = [other(primary), await written(scene, primary, 1)];
  await scene.see(
    "the standby is fit after the snapshot",
    (report) => dataAt(report, standby)?.unfit === null && scene.servers[standby].has(row.id),
  );
}

/** The agent may stop the server before it answers, so the caller waits for the outcome instead. */
function startUnderAgent({ servers }: DataScene, site: HostName): void {
  servers[site].start().catch(() => {});
}

function resume(scene: DataScene): Promise<void> {
  return scene.order({ kind: "resume", group: GROUP, by: "operator" });
}

/** `loss` would allow this restore, but a fit standby has more. */
export function standbyWell(extent: Extent): Act {
  return async (scene, { primary, standby }) => {
    const restore = await Restore.prepare(scene, primary, extent, "within loss");
    await restore.stop();
    await restore.start();
    await resume(scene);
    await restore.failsOver(standby);
  };
}

export function standbyRefusing(extent: Extent): Act {
  return async (scene, { primary, standby }) => {
    const restore = await Restore.prepare(scene, primary, extent);
    await restore.stop();
    const repair = await scene.servers[standby].refuseLogins();
    await restore.start().finally(repair);
    await resume(scene);
    await restore.failsOver(standby);
  };
}

/** The standby never gets the later rows. The primary resumes by itself once it has its newer directory again. */
export function directoryWithStandbyAway(age: Age): Act {
  return async (scene, { primary, standby }) => {
    await powerOff(scene, standby);
    await scene.writers.served(primary);
    const restore = await Restore.prepare(scene, primary, "directory", age);
    await sleep(ON_DISK_MS);
    await restore.stop();
    const undo = await snapshot(scene, primary, "directory");
    await restore.start();
    await resume(scene);
    await restore.pages();
    await scene.on.agent(primary).stop();
    await stopDatabase(scene, primary);
    await undo();
    await scene.on.agent(primary).start();
    await scene.writers.served(primary);
    await assertServesAll(scene, primary);
    await boot(scene, standby);
  };
}

/** Both hosts lose their memory, so only the third witness knows of the later rows, or else only the log. */
export function hostWithStandbyAway(witnesses: "running" | "restarted"): Act {
  return async (scene, { primary, standby }) => {
    const restore = await Restore.prepare(scene, primary, "host");
    await restore.stop();
    if (witnesses === "restarted") await sleep(LAST_RECORD_MS);
    await powerOff(scene, standby);
    if (witnesses === "restarted") await scene.on.witness("c").crash();
    await restore.start();
    await resume(scene);
    await waitsForStandby(scene, restore, standby);
  };
}

/** The log stops growing, yet it has the last write: nothing else is left when every host loses power at once. */
export const idleUntilBlackout: Act = async (scene, { primary, standby }) => {
  const restore = await Restore.prepare(scene, primary, "host");
  await resume(scene);
  await scene.settle();
  await assertLogRests(scene);
  await Promise.all([scene.on.witness("c").crash(), powerOff(scene, primary), powerOff(scene, standby)]);
  scene.writers.run();
  await restore.start();
  await waitsForStandby(scene, restore, standby);
};

async function waitsForStandby(scene: DataScene, restore: Restore, standby: HostName): Promise<void> {
  await restore.pages();
  await boot(scene, standby);
  if (scene.setup.lossBytes !== null) await forceIfUnfit(scene, standby);
  await restore.failsOver(standby);
}

/** An asynchronous standby that has restarted may be unable to show its lag. */
async function forceIfUnfit(scene: DataScene, site: HostName): Promise<void> {
  await scene.on.heard(site);
  const { unfit } = await scene.see("the standby is read", (report) => {
    const data = dataAt(report, site);
    return (data?.facts?.role === "standby" || data?.facts?.role === "primary") && data;
  });
  if (unfit !== null) await scene.forceSwitchover(site);
}

/** While the standby is away, the restored primary outgrows it in bytes and in transactions. */
export function accepted(standbyIs: "well" | "away"): Act {
  return async (scene, { primary, standby }) => {
    const { writers, servers, setup } = scene;
    const restore = await Restore.prepare(scene, primary, "directory");
    await restore.stop();
    if (standbyIs === "away") await powerOff(scene, standby);
    await restore.start();
    await scene.pointsman("rejoin", GROUP, "--site", primary, "--accept-restore");
    await writers.served(primary);
    const abandoned = await missingAt(scene, primary);
    assert.ok(abandoned.length > DISCARD_MAX, `the restore undid only ${abandoned.length} rows`);
    if (standbyIs === "away") {
      await servers[primary].fill(2 * (setup.lossBytes ?? 100_000));
      await written(scene, primary, abandoned.length + 2 * DISCARD_MAX);
      await boot(scene, standby);
    }
    const { id } = await written(scene, primary, 1);
    const report = await scene.see(
      "the standby waits for consent, or follows",
      async (report) =>
        (dataAt(report, standby)?.facts?.diverged?.isWaiting || (await servers[standby].has(id))) && report,
    );
    const { diverged, problem } = dataAt(report, standby)?.facts ?? {};
    // Patroni reconnects a booting standby before its agent can object. The rows are then only in the running server.
    if (scene.kind.name === "patroni" && standbyIs === "away" && problem?.includes("overwritten"))
      assert.deepEqual([diverged?.isWaiting, diverged?.transactions], [true, null]);
    else assertSetAside(scene, standby, abandoned, diverged);
    const gone = await missingAt(scene, standby);
    assert.ok(!abandoned.some((ack) => gone.includes(ack)), "the standby has lost rows without consent");
    assert.equal(await servers[standby].has(id), false, "the standby has mixed both histories");
    writers.acks = writers.acks.filter((ack) => !abandoned.includes(ack));
    await resume(scene);
    assert.equal(await scene.settle(), primary);
  };
}
