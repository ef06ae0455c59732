/** Many groups under the same two agents, each with its own address, through idle time and the loss of a site. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { playFleet } from "../../bench/fleet/play.js";
import { fleetOf } from "../../bench/fleet/scene.js";
import { PLAYS_ALL } from "../../support/rotation.js";
import { THIS } from "../../upgrade/packages.js";
import { withDeployment } from "../harness/tickets/deployment.js";
import { skipTickets } from "../harness/tickets/scene.js";
import { LONG_LEASE, PATIENT_PROBES } from "./patience.js";

const SIZES = PLAYS_ALL ? { groups: 100, minutes: 10 } : { groups: 30, minutes: 0.3 };

test("among many groups with agents no lease lapses, each moves once, and none is served twice", {
  skip: skipTickets(),
}, (t) => {
  const settings = { timings: LONG_LEASE, probes: PATIENT_PROBES };
  const fleet = fleetOf({ groups: SIZES.groups, interval: "5s", root: THIS, profile: null, settings });
  return withDeployment(fleet, (on) =>
    playFleet(on, { ...SIZES, timeoutMs: 180_000 }, (phase, measured, faults) => {
      t.diagnostic(`${phase}: ${JSON.stringify(measured)}`);
      for (const [name, count] of Object.entries(faults))
        assert.equal(count, 0, `${phase}: ${name} is ${count}`);
    }),
  );
});
