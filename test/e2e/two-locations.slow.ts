/**
 * Two locations with `failsafe: always`, and the third witness at the standby's. The primary needs nobody to keep
 * serving; in return, only an operator can replace a primary site that is silent.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PRIMARY_SILENT } from "../../src/core/model/agents/failsafe.js";
import { THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { PLACE, type Written, withDeployment } from "./harness/tickets/deployment.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";
import { clockMs } from "./harness/tickets/watched.js";

/** Long enough for a busy machine. */
const LEASE_MS = 5000;

function edit(document: Written): void {
  document.timings = { lease: `${LEASE_MS}ms` };
  document.witnesses["w-c"] = { ...document.witnesses["w-c"], site: "b" };
  document.groups[GROUP] = { ...document.groups[GROUP], failsafe: "always", stability: "1s" };
}

test("with two locations, only an operator takes the service from a silent primary", {
  skip: skipTickets(),
  timeout: 600_000,
}, async (t) => {
  await withDeployment({ root: THIS, edit }, async (on) => {
    const { lab } = on.network;
    const atRest = () =>
      on.report(
        "the primary needs no promise, and both sites are up",
        ({ failsafe, sites }) =>
          failsafe?.state === "available" && sites.every(({ verdict }) => verdict === "up"),
      );
    const noticed = () =>
      on.report("the failover waits for an operator", ({ standing }) => standing.code === PRIMARY_SILENT, [
        "b",
        "c",
      ]);
    const servesOn = () => on.served("a", clockMs() + 2 * LEASE_MS);
    const { ticket } = (await atRest()).group;
    assert.equal(ticket.site, "a");
    // By then the agent has heard, with a renewal, that it needs none.
    const fromMs = (await on.served("a", clockMs() + LEASE_MS)).atMs;
    const expectUnmoved = async (): Promise<void> => {
      assert.equal((await atRest()).group.lastEpoch, ticket.epoch);
      await on.served("a");
      await on.expectTrueStatus("served");
      assert.deepEqual(on.shuts("a"), []);
      assert.deepEqual(on.kernels.b, [], "the standby let traffic in");
    };

    await act(t, "the standby site is lost with the majority, and returns", async () => {
      const lost = [on.witness("b"), on.witness("c"), on.agent("b"), on.service("b")];
      lab.isolate(PLACE.a);
      await Promise.all(lost.map((unit) => unit.powerOff()));
      await servesOn();
      await on.expectTrueStatus("served", ["a"]);
      lab.heal();
      await Promise.all(lost.map((unit) => unit.start()));
      await on.heard("b");
      await expectUnmoved();
    });
    await act(t, "the link is cut, and returns", async () => {
      lab.isolate(PLACE.a);
      await Promise.all([noticed(), servesOn()]);
      lab.heal();
      await on.heard("a");
      await expectUnmoved();
    });
    await act(t, "the primary site is lost: a switchover needs --primary-off", async () => {
      lab.isolate(PLACE.a);
      await Promise.all([on.witness("a"), on.agent("a"), on.service("a")].map((unit) => unit.powerOff()));
      await noticed();
      const switchover = (...flags: string[]) =>
        on.command("b", ["switchover", GROUP, "--to", "b", ...flags]);
      for (const flags of [[], ["--primary-down"]]) {
        const { exit, stderr } = await switchover(...flags);
        assert.notEqual(exit, 0);
        assert.match(stderr, /--primary-off/);
      }
      assert.deepEqual(on.kernels.b, [], "the standby let traffic in");
      const { exit, stdout, stderr } = await switchover("--primary-off");
      assert.equal(exit, 0, stdout + stderr);
      assert.equal(on.overlapMs({ fromMs, toMs: (await on.served("b")).atMs }), 0);
    });
  });
});
