/** The guides' paths for PostgreSQL and Redis, on real servers. The other cases are in the folder databases. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { databaseKilled, databaseKilledForGood } from "./harness/data/acts.js";
import { play } from "./harness/data/play.js";
import { POSTGRESQL } from "./harness/data/postgresql.js";
import { REDIS } from "./harness/data/redis.js";
import { DataScene } from "./harness/data/scene.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";

const bin = POSTGRESQL.versions["debian"] ?? "";
const skip = skipTickets() || skipWithout(`${bin}/pg_ctl`);

test("one PostgreSQL and an empty host fail over and back without losing a row", { skip }, async (t) => {
  const scene = await DataScene.create(POSTGRESQL, bin, { lossBytes: null });
  try {
    assert.equal(await scene.settle(), "a");
    t.diagnostic(JSON.stringify(await play(scene, databaseKilled)));
    const failBack = async (): Promise<void> => {
      await scene.pointsman("switchover", GROUP, "--to", "a");
      await scene.writers.served("a");
    };
    t.diagnostic(JSON.stringify(await play(scene, failBack)));
    assert.equal(scene.discarded.size, 0, "the old primary did not rejoin by itself");
  } catch (error) {
    process.stderr.write(`${scene.on.tails()}\n`);
    throw error;
  } finally {
    await scene.destroy();
  }
});

test("Redis fails over, and a change to `loss: none` is refused with its reason", {
  skip: skipTickets() || skipWithout("redis-server"),
}, async (t) => {
  const scene = await DataScene.create(REDIS, REDIS.versions["debian"] ?? "", { lossBytes: 1 << 20 });
  t.after(() => scene.destroy());
  t.diagnostic(JSON.stringify(await play(scene, databaseKilledForGood)));
  const host = scene.on.host("c");
  const file = host.outside("/etc/pointsman/next.yaml");
  const text = readFileSync(host.outside("/etc/pointsman/pointsman.yaml"), "utf8");
  writeFileSync(file, text.replace("1MB", "none"));
  const { exit, stdout, stderr } = await scene.on.command("c", ["config", "apply", file, "--yes"]);
  assert.notEqual(exit, 0);
  assert.match(
    (stdout + stderr).replace(/\s+/g, " "),
    /data\.loss: `loss: none` is refused.*before any replica has it/,
  );
  assert.equal((await scene.report()).data?.lossBytes, 1 << 20);
});
