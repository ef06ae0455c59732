/** The one fault of `npm run bench -- postgresql` that the cases of the databases play only by chance. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FAULTS, play } from "../../bench/postgresql/faults.js";
import { startPointsman } from "../../bench/postgresql/pointsman.js";
import { skipWithout } from "../../support/programs.js";
import { THIS } from "../../upgrade/packages.js";
import { POSTGRESQL } from "../harness/data/postgresql.js";
import { skipTickets } from "../harness/tickets/scene.js";

const bin = POSTGRESQL.versions["debian"] ?? "";
const skip = skipTickets() || skipWithout(`${bin}/pg_ctl`);

for (const mode of ["synchronous", "asynchronous"])
  test(`PostgreSQL takes writes and loses none while its ${mode} standby is cut off`, { skip }, async (t) => {
    const pair = await startPointsman(THIS, bin, mode === "synchronous");
    t.after(() => pair.destroy());
    try {
      const { lostOutside, lostInside, overlapMs } = await play(
        pair,
        FAULTS["standby-cut-off"] ?? assert.fail(),
        0,
      );
      assert.equal(lostOutside + lostInside, 0, "acknowledged rows are lost");
      assert.equal(overlapMs, null, "both servers acknowledged writes at once");
    } catch (error) {
      process.stderr.write(`${pair.tails()}\n`);
      throw error;
    }
  });
