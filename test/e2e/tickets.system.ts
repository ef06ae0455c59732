/**
 * Tickets on real processes: witnesses, agents, nftables and a client in network namespaces, through what a lease is
 * made for. In every act the kernels of both hosts are asked every 20 ms whether they would serve: never two.
 *
 * ordeals/leases.slow.ts plays the other acts, and fails on a needless move.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { act } from "./harness/act.js";
import {
  type ActReport,
  agentKilled,
  agentStopped,
  clockStepped,
  cutOneWay,
  hostFrozen,
  isolated,
  leaderKilledIn,
  serviceKilled,
} from "./harness/tickets/acts.js";
import { skipTickets, TicketsScene } from "./harness/tickets/scene.js";
import { TEST_OPTIONS } from "./harness/tickets/timings.js";

test("two hosts never serve at once", { skip: skipTickets() }, async (t) => {
  const scene = await TicketsScene.create(TEST_OPTIONS);
  const play = (name: string, body: () => Promise<ActReport>, judge?: (report: ActReport) => void) =>
    act(t, name, async () => {
      const report = await body();
      t.diagnostic(`${name}: ${JSON.stringify(report)}`);
      assert.equal(report.overlapMs, 0, "two hosts served at once");
      judge?.(report);
    });
  const moves = (report: ActReport): void => assert.ok(report.switches >= 1, "nothing moved");
  try {
    await play(
      "a service is killed: its host lets go on request",
      () => serviceKilled(scene),
      (report) => {
        moves(report);
        assert.equal(report.fence, "released");
      },
    );
    await play(
      "the primary's host is cut off from the witnesses, clients still reach it",
      () => isolated(scene),
      moves,
    );
    await play("the primary's agent is killed", () => agentKilled(scene), moves);
    await play("the primary's agent is stopped, and goes on later", () => agentStopped(scene), moves);
    await play("the wall clock of the agent is set an hour forward and back", () => clockStepped(scene, 600));
    await play("the primary's host is not heard by the other one's", () => cutOneWay(scene, 1, 2, 4500));
    await play(
      "the leader is killed while the fence waits for a lease",
      () => leaderKilledIn(scene, "fence"),
      moves,
    );
    await play(
      "every process of the primary's host stands still, and wakes up",
      () => hostFrozen(scene),
      moves,
    );
  } catch (error) {
    process.stderr.write(`${await scene.tails()}\n`);
    throw error;
  } finally {
    await scene.destroy();
  }
});
