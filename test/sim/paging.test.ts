/** A whole cluster whose receiver is slow. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Notifications } from "../../sim/checks/notifications.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { RECEIVERS } from "../../sim/world/receivers.js";
import { leads, World } from "../../sim/world.js";
import type { Outbox } from "../../src/core/model/notify.js";
import { linesOf, type Message, messageOf } from "../../src/kinds/notifiers/message.js";

test("a failover is sent, with a link, while the attempt at a routine message still hangs", () => {
  const document = documentOf({ ...SMALL_CLUSTER, agents: 0 });
  const gone = RECEIVERS.find(({ id }) => id === "gone") ?? assert.fail("no receiver");
  const config = {
    ...document,
    witnesses: document.witnesses.map((one) => ({
      ...one,
      dashboard: `${one.id === "w-b" ? "b.example" : "0.0.0.0"}:7404`,
    })),
    notify: [{ ...gone, events: ["credentials", "switch_done"] as const, timeoutMs: 60_000 }],
  };
  const world = new World({ seed: 3, config, loss: 0, delayMs: [1, 2] });
  const sent: Message[] = [];
  world.receivers.onAttempt = ({ message, dashboard }) =>
    sent.push({ ...messageOf("prod", "gone", message), dashboard });
  world.run(20_000);
  const leader = world.processes.find(leads) ?? assert.fail("no leader");
  world.input(leader, leader.incarnation, {
    kind: "credentials",
    warnings: [{ key: "ci", subject: "ci", text: "expires" }],
  });
  assert.ok(world.runUntil(() => sent.length === 1, 5000));
  world.outside.set("shop/a/web", "refused");
  const hasMoved = (): boolean => {
    const plan = leader.witness?.state.groups["shop"]?.plan;
    return plan?.kind === "failover" && plan.status === "done";
  };
  assert.ok(world.runUntil(hasMoved, 30_000));
  world.run(1000);
  const [, page = assert.fail("no second message")] = sent;
  assert.deepEqual(
    [page.title, linesOf(page).at(-1)],
    ["shop FAILED OVER from a to b (cluster prod)", "http://b.example:7404/#/groups/shop"],
  );
});

test("a lost witness's incident survives being overtaken by a failover, and ends with its return", () => {
  const config = documentOf({ ...SMALL_CLUSTER, agents: 0, notify: true });
  const notify = RECEIVERS.filter(({ id }) => id === "pager").map((one) => ({ ...one, timeoutMs: 10_000 }));
  const world = new World({ seed: 3, config: { ...config, notify }, loss: 0, delayMs: [1, 2] });
  const checker = new Notifications(world, 0);
  world.run(20_000);
  const leader = world.processes.find(leads) ?? assert.fail("no leader");
  const other = world.processes.find((one) => one !== leader) ?? assert.fail("no follower");
  const outbox = (): Outbox | undefined => leader.witness?.state.notifications?.outboxes[0];
  const lifts = world.processes.map(({ id }) => world.network.impose(other.id, id, { cut: true }));
  assert.ok(world.runUntil(() => outbox()?.open?.length === 1, 30_000));
  world.outside.set("shop/a/web", "refused");
  assert.ok(world.runUntil(() => outbox()?.overtaken !== undefined, 10_000));
  assert.ok(world.runUntil(() => outbox()?.message === null, 120_000));
  world.run(10_000);
  for (const lift of lifts) lift();
  world.run(5000);
  checker.finish(() => leader.witness?.state.history ?? []);
  assert.deepEqual(outbox()?.open, []);
});
