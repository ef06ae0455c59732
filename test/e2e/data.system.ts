/** The guide's path for PostgreSQL, on real servers. `npm run bench:data` plays the other cases. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { databaseKilled } from "./data/acts.js";
import { play } from "./data/play.js";
import { POSTGRESQL } from "./data/postgresql.js";
import { DataScene } from "./data/scene.js";
import { GROUP, skipTickets } from "./tickets/scene.js";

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
