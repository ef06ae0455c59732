/** The standby's agent dies around a switchover, on real hosts that `init` has set up. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { siteId } from "../../src/core/base/ids.js";
import { scratchDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { Hooks } from "./harness/hooks.js";
import { type Written, withDeployment } from "./harness/tickets/deployment.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";
import { clockMs } from "./harness/tickets/watched.js";

test("the old site gets the group back when the new site's agent dies", {
  skip: skipTickets(),
  timeout: 600_000,
}, async (t) => {
  const hooks = new Hooks(scratchDirectory(t, "new-site"));
  const edit = (document: Written): void => {
    // A switchover to a dead agent's site is accepted only until the agent has been silent for a lease.
    document.timings = { lease: "8s" };
    document.groups[GROUP] = { ...document.groups[GROUP], promote: hooks.section("60s") };
  };
  await withDeployment({ root: THIS, delayMs: 15, edit }, async (on) => {
    /** The leadership moves to the standby's site soon after each switch, so this asks again, as the command does. */
    const switchover = async (): Promise<void> => {
      const answer = await until("a leader answers", async () => {
        const one = await on.ask("c", {
          kind: "switchover",
          group: GROUP,
          to: siteId("b"),
          by: "ann",
          reason: "",
        });
        return one.kind === "refused" && ["no_leader", "not_leader", "not_ready"].includes(one.code)
          ? null
          : one;
      });
      assert.equal(answer.kind, "accepted", JSON.stringify(answer));
    };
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

    await act(t, "just before the switchover: nothing is fenced", async () => {
      const kind = await play(async () => {
        await on.agent("b").powerOff();
        await switchover();
      });
      assert.equal(kind, "rollback");
      assert.match((await on.ready()).group.plan?.reason ?? "", /precheck failed/);
    });
    await act(t, "when the old site is fenced, and the new one does not serve yet", async () => {
      const kind = await play(async (epoch) => {
        hooks.hold("promote");
        await switchover();
        await until("the promote hook runs", () => hooks.entries(epoch).length > 0);
        await on.agent("b").powerOff();
        hooks.release("promote");
      });
      assert.equal(kind, "rollback");
    });
    await act(t, "right after the switchover: no hold-down delays the failover", async () => {
      const kind = await play(async (epoch) => {
        await switchover();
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
