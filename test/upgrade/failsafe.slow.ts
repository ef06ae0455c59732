/**
 * A cluster that `init` of 0.2.0 set up is upgraded one process at a time, with no file changed. At each stage `status`
 * says what the failsafe still needs, and at the end the primary outlives the majority.
 *
 * A cluster of a later release has the failsafe, and keeps it while the builds are mixed.
 */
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
import { installReleased, RELEASES, skipWithoutHistory, WITH_INIT } from "./released.js";
import { keepDataInMemory } from "./rolling.js";

keepDataInMemory();

const RELEASE = RELEASES["0.2.0"];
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

async function upgradeWitness(on: Deployment, place: Place): Promise<void> {
  on.host(place).install(THIS);
  await on.witness(place).restart();
  // Only the leader knows the releases of the other witnesses.
  await on.lead("c");
}

test(`a cluster of ${RELEASE.version} gets the failsafe by upgrading, and status leads the way`, {
  skip: skipWithoutHistory(RELEASE) || skipTickets(),
  timeout: 600_000,
}, async (t) => {
  await withDeployment({ root: installReleased(RELEASE).root, edit }, async (on) => {
    const { ticket } = (await on.ready()).group;
    assert.equal(ticket.site, "a");
    const fromMs = clockMs();
    const stage = (name: string, change: () => Promise<unknown>, at: Place, line: RegExp) =>
      act(t, name, async () => {
        await change();
        await statusSays(on, at, line);
        await on.served("a");
        assert.equal((await on.status(at)).groups[0]?.group.lastEpoch, ticket.epoch);
        assert.deepEqual(on.shuts("a"), []);
        assert.deepEqual(on.kernels.b, [], "the standby let traffic in");
      });
    const needs = (what: string) =>
      new RegExp(`failsafe: UNAVAILABLE: it needs the new release at ${what}$`, "m");

    await stage(
      "the tie-breaker",
      () => upgradeWitness(on, "c"),
      "c",
      needs("witnesses w-a, w-b and at agents a, b"),
    );
    await stage(
      "the standby's witness",
      () => upgradeWitness(on, "b"),
      "c",
      needs("witness w-a and at agents a, b"),
    );
    await stage(
      "the standby's agent",
      () => on.agent("b").reload(),
      "c",
      needs("witness w-a and at agent a"),
    );
    await stage("the primary's witness", () => upgradeWitness(on, "a"), "c", needs("agent a"));
    await stage(
      "the primary's agent",
      () => on.agent("a").reload(),
      "c",
      /failsafe: b answers \(through witnesses only\); to outlive all witnesses, set `listen` for agent b$/m,
    );
    await stage(
      "the majority is lost for more than two leases",
      async () => {
        await Promise.all([on.witness("b").powerOff(), on.witness("c").powerOff()]);
        await on.served("a", clockMs() + 2 * LEASE_MS);
      },
      "a",
      /NO LEADER; a keeps serving shop with the consent of agent b/,
    );
    await act(t, "the majority returns, and a killed service still fails over", async () => {
      await Promise.all([on.witness("b").start(), on.witness("c").start()]);
      await on.ready();
      await on.service("a").powerOff();
      const { atMs } = await on.served("b");
      assert.equal(on.overlapMs({ fromMs, toMs: (await on.served("b", atMs + 1000)).atMs }), 0);
    });
  });
});

for (const release of WITH_INIT.filter((one) => one !== RELEASE))
  test(`without a leader, agents of ${release.version} hand over to this build, and the primary keeps serving`, {
    skip: skipWithoutHistory(release) || skipTickets(),
    timeout: 600_000,
  }, async (t) => {
    await withDeployment({ root: installReleased(release).root, edit }, async (on) => {
      await on.ready();
      await upgradeWitness(on, "a");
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
