/** The writers and the judge of the database cases notice real harm, done here behind Pointsman's back. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { until } from "../support/until.js";
import { type Act, play } from "./harness/data/play.js";
import { POSTGRESQL } from "./harness/data/postgresql.js";
import { DataScene } from "./harness/data/scene.js";
import { skipTickets } from "./harness/tickets/scene.js";

const bin = POSTGRESQL.versions["debian"] ?? "";
const skip = skipTickets() || skipWithout(`${bin}/pg_ctl`);

const promotedByHand: Act = async ({ on, servers, writers }, { standby }) => {
  await on.agent(standby).stop();
  await servers[standby].promote();
  await until("the second database acknowledges a row", () => writers.latest(standby, standby, 0));
  await on.agent(standby).start();
};

test("a second writable database, and the rows lost with it, fail a case", { skip }, async (t) => {
  const scene = await DataScene.create(POSTGRESQL, bin, { lossBytes: 1 << 20 });
  t.after(() => scene.destroy());
  await assert.rejects(
    play(scene, promotedByHand),
    /acknowledged rows are lost.*both databases acknowledged/,
  );
});
