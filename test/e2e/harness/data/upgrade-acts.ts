/** Restarts under a hold, as for a minor upgrade: who is paged, and what becomes of unlogged tables. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { MOVE_EMPTIES } from "../../../../src/core/model/status/readiness.js";
import { until } from "../../../support/until.js";
import { startWebhookReceiver, type WebhookReceiver } from "../listeners.js";
import type { HostName } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { LEASE_MS } from "./acts.js";
import { ASYNC, type Case, on, SYNC } from "./cases.js";
import { failoverBegun, preventStart, stopDatabase } from "./faults.js";
import type { PatroniMember } from "./patroni-member.js";
import type { Act } from "./play.js";
import type { Postgresql } from "./postgresql.js";
import { written } from "./rows.js";
import { type DataScene, dataAt } from "./scene.js";
import { snapshot } from "./snapshot.js";

const HOLD = { kind: "hold", group: GROUP, by: "operator", reason: "upgrade" } as const;
const RESUME = { kind: "resume", group: GROUP, by: "operator" } as const;
const FILL = "DROP TABLE IF EXISTS cache; CREATE UNLOGGED TABLE cache AS SELECT generate_series(1, 1000)";
const COUNT = "SELECT count(*) FROM cache";

/** That of the current deployment. */
let receiver: WebhookReceiver;

const notify: NonNullable<Case["setup"]["notify"]> = async ({ lab }) => {
  await receiver?.close();
  receiver = await startWebhookReceiver(lab.managementHost);
  return { chat: { webhook: receiver.url, gather: "100ms" } };
};

/** Returns a function that gives the critical messages since. */
async function hold(scene: DataScene): Promise<() => string> {
  const from = receiver.received.length;
  await scene.order(HOLD);
  return () =>
    receiver.received
      .slice(from)
      .flatMap(({ body }) => (body["severity"] === "critical" ? JSON.stringify(body) : []))
      .join("\n");
}

async function quietly(scene: DataScene, primary: HostName, work: () => Promise<void>): Promise<void> {
  const pages = await hold(scene);
  await work();
  await scene.order(RESUME);
  await scene.writers.served(primary);
  assert.equal(await scene.settle(), primary);
  await sleep(LEASE_MS);
  assert.ok(receiver.received.length > 0, "the receiver gets nothing");
  assert.equal(pages(), "");
}

function restart({ kind, servers }: DataScene, site: HostName): Promise<void> {
  if (kind.name === "patroni") return (servers[site] as PatroniMember).control("restart", site, "--force");
  return (servers[site] as Postgresql).run("pg_ctl", "restart", "-l", `${kind.home}/server.log`);
}

async function stopFor(scene: DataScene, site: HostName, ms: number): Promise<void> {
  await stopDatabase(scene, site);
  await sleep(ms);
  await scene.servers[site].start();
}

const quickRestart: Act = async (scene, { primary, standby }) => {
  await quietly(scene, primary, () => restart(scene, standby));
  await quietly(scene, primary, () => restart(scene, primary));
};

const minuteDown: Act = (scene, { primary, standby }) =>
  quietly(scene, primary, async () => {
    await stopFor(scene, standby, 15_000);
    await stopFor(scene, primary, 60_000);
  });

const unloggedTables: Act = async (scene, { primary }) => {
  const server = scene.servers[primary] as Postgresql;
  const isPatroni = scene.kind.name === "patroni";
  await server.sql(FILL);
  assert.match(await scene.checkAgents(), /a move would empty `unlogged tables in /);
  if (!isPatroni) {
    await until("the agent has seen it", async () =>
      /pointsman/.test(await server.sql("SHOW restore_command")),
    );
  }
  await quietly(scene, primary, () => restart(scene, primary));
  assert.equal(await server.sql(COUNT), "1000");
  await quietly(scene, primary, () => stopFor(scene, primary, 2 * LEASE_MS));
  assert.equal(await server.sql(COUNT), isPatroni ? "0" : "1000");
  await server.sql("DROP TABLE cache");
  await scene.see(
    "planned moves are allowed again",
    (report) => !JSON.stringify(report).includes(MOVE_EMPTIES),
  );
};

/** When the hold ends, the agent tries to start the server first. */
const stillDown: Act = async (scene, { primary, standby }) => {
  const pages = await hold(scene);
  await stopDatabase(scene, primary);
  const repair = preventStart(scene, primary);
  await sleep(LEASE_MS);
  assert.equal(pages(), "");
  await scene.order(RESUME);
  await failoverBegun(scene, primary).finally(repair);
  await scene.writers.served(standby);
  await until("the failover pages", () => pages().includes("switch_done"));
};

/** A restore is as quiet as a restart, but only until the hold ends. */
const backInTime: Act = async (scene, { primary, standby }) => {
  const pages = await hold(scene);
  const putBack = await snapshot(scene, primary, "directory");
  await Promise.all([written(scene, primary, 30), sleep(LEASE_MS)]);
  await stopDatabase(scene, primary);
  await putBack();
  await scene.servers[primary].start();
  await scene.see("status says that the database has gone back in time", (report) =>
    /has gone back in time/.test(dataAt(report, primary)?.unfit ?? ""),
  );
  await sleep(LEASE_MS);
  assert.equal(pages(), "");
  await scene.order(RESUME);
  await scene.writers.served(standby);
  await until("the failover pages", () => pages().includes("switch_done"));
};

/** The primary dies when the standby has confirmed the first part of a record. */
const partialRecord: Act = async (scene, { primary, standby }) => {
  const [old, next] = [scene.servers[primary] as Postgresql, scene.servers[standby] as Postgresql];
  await scene.order(HOLD);
  scene.writers.run([]);
  // Without a commit, only whole pages are flushed.
  await until("the standby has part of a record", async () => {
    await old.sql("BEGIN; SELECT pg_logical_emit_message(false, 'large', repeat('x', 100000)); ROLLBACK");
    await sleep(LEASE_MS);
    return (await next.sql("SELECT pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn()")) === "t";
  });
  old.kill();
  await restart(scene, standby);
  await sleep(LEASE_MS);
  await scene.see("the standby is fit", (report) => dataAt(report, standby)?.unfit === null);
  await scene.order(RESUME);
  scene.writers.run();
  await scene.writers.served(standby);
};

const ACTS: Record<string, Act> = {
  "quick-restart": quickRestart,
  "minute-down": minuteDown,
  "unlogged-tables": unloggedTables,
  "still-down": stillDown,
  "back-in-time": backInTime,
};

export const UPGRADE_CASES: readonly Case[] = on(
  "upgrade",
  { ...SYNC, notify },
  { ...ACTS, "partial-record": partialRecord },
);
export const PATRONI_UPGRADE_CASES: readonly Case[] = on("upgrade", { ...ASYNC, notify }, ACTS);
