/** Bad lines between the sites: loss alone moves nothing, and stops no failover that is due. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Dice } from "../../../sim/dice.js";
import { atRest, decisions, failOver, series } from "../../bench/failover/names.js";
import { FAULTS, failOverEach } from "../../bench/harm-failovers.js";
import { bursts, endure, single } from "../../bench/lossy-lines.js";
import { PLAYS_ALL, TEST_SEED } from "../../support/rotation.js";
import { THIS } from "../../upgrade/packages.js";
import { skipSites, withSites } from "../harness/sites.js";
import { withDeployment } from "../harness/tickets/deployment.js";
import { skipTickets, withTickets } from "../harness/tickets/scene.js";
import { LONG_LEASE, PATIENT_PROBES } from "./patience.js";

const PERCENT = 30;
const MINUTES = PLAYS_ALL ? 5 : 0.5;
const FAILOVERS = PLAYS_ALL ? 10 : 2;
/** As `pointsman init` leaves it. Unit: ms. */
const DEFAULT_LEASE_MS = 3000;

for (const [how, pattern] of Object.entries({ "one by one": single, "in bursts": bursts }))
  test(
    `an address stays where it is while ${PERCENT} % of the packets are lost ${how}`,
    { skip: skipTickets() },
    (t) =>
      withTickets({ timings: LONG_LEASE, probes: PATIENT_PROBES, http: true }, async (scene) => {
        const report = await endure(scene, pattern, PERCENT, MINUTES, new Dice(TEST_SEED, "bursts"));
        t.diagnostic(JSON.stringify(report));
        assert.equal(report.overlapMs, 0, "two hosts served at once");
        assert.equal(report.moves, 0, report.reasons.join("\n"));
      }),
  );

test(
  `while ${PERCENT} % of the packets are lost, a name moves when a service dies, and only then`,
  { skip: skipSites("bind") },
  () =>
    withSites({ nameServer: "bind" }, async (scene) => {
      await atRest(scene);
      const before = await decisions(scene);
      scene.lab.lossEverywhere(PERCENT);
      await sleep(MINUTES * 60_000);
      assert.equal(await decisions(scene), before, "loss alone moved the group");
      const lossy = series(scene, `${PERCENT} % loss`);
      for (let round = 0; round < FAILOVERS; round++) await failOver(lossy, round);
    }),
);

test(
  "a primary that reaches only the standby's agent is replaced, and never serves beside it",
  { skip: skipTickets() },
  () =>
    withDeployment({ root: THIS, delayMs: 15 }, async (on) => {
      const pauseMs = new Dice(TEST_SEED, "pause").between(0, 1000);
      const [failover] = await failOverEach(
        FAULTS["site-reaches-only-standby"],
        [on],
        pauseMs,
        DEFAULT_LEASE_MS,
      );
      assert.equal(failover?.overlapMs, 0, "two hosts served at once");
    }),
);
