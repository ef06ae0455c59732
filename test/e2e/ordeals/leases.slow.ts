/**
 * The faults of a group with agents that tickets.system.ts has no time for. Two hosts never serve at once, and a fault
 * that leaves the primary with a majority moves nothing.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type ActReport,
  clockStepped,
  cutOneWay,
  hostFrozen,
  isolatedWithLeader,
  leaderKilledIn,
  serviceKilled,
  switchedOver,
} from "../harness/tickets/acts.js";
import { skipTickets, TicketsScene } from "../harness/tickets/scene.js";
import { TEST_OPTIONS } from "../harness/tickets/timings.js";
import { LONG_LEASE, LONG_LEASE_MS, PATIENT_PROBES } from "./patience.js";
import { SharedScene } from "./shared-scene.js";

const shared = new SharedScene(() =>
  TicketsScene.create({ ...TEST_OPTIONS, timings: LONG_LEASE, probes: PATIENT_PROBES, isWatched: true }),
);

function ordeal(name: string, act: (scene: TicketsScene) => Promise<ActReport>, switches?: number): void {
  test(name, { skip: skipTickets() }, (t) =>
    shared.use(async (scene) => {
      const report = await act(scene);
      t.diagnostic(JSON.stringify(report));
      assert.equal(report.overlapMs, 0, "two hosts served at once");
      if (switches !== undefined) assert.equal(report.switches, switches, "switches");
    }),
  );
}

ordeal("a switchover moves the address once", switchedOver, 1);
ordeal("the end of a watched service moves the address once", serviceKilled, 1);
ordeal("a primary that is cut off with the leader is replaced", isolatedWithLeader);
ordeal("a host that wakes up after 20 s does not serve beside its successor", (scene) =>
  hostFrozen(scene, 20_000),
);
ordeal("an agent's clock that is an hour off moves nothing", (scene) => clockStepped(scene, 1500), 0);

// Whichever host is primary, all six directions are played against it, because nothing moves in between.
const PLACES = [1, 2, 3];
for (const from of PLACES)
  for (const to of PLACES.filter((place) => place !== from))
    ordeal(
      `losing all packets from host ${from} to host ${to} moves nothing`,
      (scene) => cutOneWay(scene, from, to, 1.5 * LONG_LEASE_MS),
      0,
    );

for (const step of ["precheck", "drain", "promote", "route"] as const)
  ordeal(`a switchover ends although the leader is killed once ${step} has begun`, (scene) =>
    leaderKilledIn(scene, step),
  );
