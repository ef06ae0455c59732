/** A cluster keeps its failsafe while the builds are mixed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { act } from "../e2e/harness/act.js";
import {
  type Deployment,
  type Place,
  type Written,
  withDeployment,
} from "../e2e/harness/tickets/deployment.js";
import { GROUP, skipTickets } from "../e2e/harness/tickets/scene.js";
import { clockMs } from "../e2e/harness/tickets/watched.js";
import { until } from "../support/until.js";
import { THIS } from "./packages.js";
import { installReleased, LATEST, skipWithoutHistory } from "./released.js";
import { keepDataInMemory } from "./rolling.js";

keepDataInMemory();

/** Long enough for a busy machine, which is no fault of an upgrade. */
const LEASE_MS = 8000;

function edit(document: Written): void {
  document.timings = { lease: `${LEASE_MS}ms` };
  document.groups[GROUP] = { ...document.groups[GROUP], stability: "1s" };
}

async function statusSays(on: Deployment, place: Place, line: RegExp): Promise<void> {
  await until(`status says ${line}`, async () => {
    const { stdout, stderr } = await on.command(place, ["status", "--verbose"]);
    assert.match(stdout + stderr, line);
    return true;
  });
}

test(`without a leader, agents of ${LATEST.version} hand over to this build, and the primary keeps serving`, {
  skip: skipWithoutHistory(LATEST) || skipTickets(),
  timeout: 600_000,
}, async (t) => {
  await withDeployment({ root: installReleased(LATEST).root, edit }, async (on) => {
    await on.ready();
    on.host("a").install(THIS);
    await on.witness("a").restart();
    await on.lead("c");
    await statusSays(on, "c", /failsafe: b answers/);
    await Promise.all([on.witness("b").powerOff(), on.witness("c").powerOff()]);
    for (const host of ["a", "b"] as const)
      await act(t, `agent ${host} is upgraded`, async () => {
        on.host(host).install(THIS);
        await on.agent(host).reload();
        await on.served("a", clockMs() + 2 * LEASE_MS);
        await statusSays(on, "a", /NO LEADER; a keeps serving shop with the consent of agent b/);
        assert.deepEqual(on.shuts("a"), []);
        assert.deepEqual(on.kernels.b, [], "the standby let traffic in");
      });
  });
});
