/** A takeover in the middle of an upgrade: only the surviving witness runs this build. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  loseMajority,
  meet,
  returnBehindCut,
  says,
  takeOver,
  threeVoters,
} from "../e2e/harness/takeover-acts.js";
import { type Written, withDeployment } from "../e2e/harness/tickets/deployment.js";
import { GROUP, skipTickets } from "../e2e/harness/tickets/scene.js";
import { until } from "../support/until.js";
import { THIS } from "./packages.js";
import { installReleased, LATEST, skipWithoutHistory } from "./released.js";

function edit(document: Written): void {
  document.groups[GROUP] = { ...document.groups[GROUP], stability: "1s", holdDown: "1s" };
}

test(`witnesses and agents of ${LATEST.version} yield to a takeover, and rejoin`, {
  skip: skipWithoutHistory(LATEST) || skipTickets(),
  timeout: 600_000,
}, async (t) => {
  await withDeployment({ root: installReleased(LATEST).root, edit }, async (on) => {
    const lost = ["a", "c"] as const;
    await on.ready();
    await loseMajority(on);
    on.host("b").install(THIS);
    await on.witness("b").restart();
    await says(on, "pointsman status", /NO LEADER/);
    await takeOver(t, on);
    await returnBehindCut(on);
    const stoppedMs = await meet(t, on, () => on.network.lab.heal());
    for (const place of lost)
      await until(`w-${place} follows w-b`, async () => (await on.status(place)).raft.leader === "w-b");
    await threeVoters(t, on);
    for (const place of lost) {
      on.host(place).install(THIS);
      await on.witness(place).restart();
    }
    await threeVoters(t, on);
    await on.ready();
    assert.deepEqual(on.shuts("b"), []);
    assert.equal(on.kernels.a.at(-1)?.atMs, stoppedMs, "site a has served again");
  });
});
