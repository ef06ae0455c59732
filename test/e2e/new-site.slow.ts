/** The standby's agent dies around a switchover, on real hosts with the configuration that `init` writes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { siteId } from "../../src/core/base/ids.js";
import { THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { withDeployment } from "./harness/tickets/deployment.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";
import { clockMs } from "./harness/tickets/watched.js";

test("the old site gets the group back when the new site's agent dies", {
  skip: skipTickets(),
  timeout: 600_000,
}, async (t) => {
  await withDeployment({ root: THIS, delayMs: 15 }, async (on) => {
    const switchover = () =>
      on.ask("c", { kind: "switchover", group: GROUP, to: siteId("b"), by: "ann", reason: "" });
    /** Returns the kind of the plan that ended it. */
    const play = async (fault: (epoch: number) => Promise<void>): Promise<string | undefined> => {
      const { lastEpoch } = (await on.ready()).group;
      const fromMs = clockMs();
      await fault(lastEpoch + 1);
      const { group } = await on.report(
        "site a has the group again",
        ({ group: { plan } }) => plan?.epoch === lastEpoch + 2 && plan.status === "done" && plan.to === "a",
      );
      const span = { fromMs, toMs: (await on.served("a")).atMs };
      assert.match(group.plan?.reason ?? "", /agent b/);
      assert.equal(on.overlapMs(span), 0);
      t.diagnostic(`clients had no answer for ${await on.unansweredMs(span)} ms: ${group.plan?.reason}`);
      await on.agent("b").start();
      await on.heard("b");
      return group.plan?.kind;
    };

    await act(t, "half a second before the switchover: nothing is fenced", async () => {
      const kind = await play(async () => {
        await on.agent("b").powerOff();
        await sleep(500);
        assert.equal((await switchover()).kind, "accepted");
      });
      assert.equal(kind, "rollback");
      assert.match((await on.ready()).group.plan?.reason ?? "", /precheck failed/);
    });
    await act(t, "once the fence has begun", async () => {
      await play(async (epoch) => {
        assert.equal((await switchover()).kind, "accepted");
        await on.report(
          "the fence has begun",
          ({ group: { ticket } }) => ticket.status === "revoked" || ticket.epoch === epoch,
        );
        await on.agent("b").powerOff();
      });
    });
    await act(t, "right after the switchover: no hold-down delays the failover", async () => {
      const kind = await play(async (epoch) => {
        assert.equal((await switchover()).kind, "accepted");
        const { readiness } = await on.report(
          "it is done",
          ({ group: { plan } }) => plan?.epoch === epoch && plan.status === "done",
        );
        assert.doesNotMatch(JSON.stringify(readiness), /hold_down/);
        await on.agent("b").powerOff();
      });
      assert.equal(kind, "failover");
    });
  });
});
