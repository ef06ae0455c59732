/** Moves away from a site that is down, in virtual time: failing steps, and notifications. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { watchDecisions } from "../../sim/checks/decisions.js";
import { Clients } from "../../sim/clients.js";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { leads, World } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import type { GroupConfig } from "../../src/core/model/config.js";
import type { Notice } from "../../src/core/model/notify.js";

/** Longer than a switch with all its attempts. */
const LONG_MS = 30_000;

/** Site a serves. */
function scene(shape: Partial<ClusterShape> = {}, ofShop: Partial<GroupConfig> = {}) {
  const document = documentOf({ ...SMALL_CLUSTER, tickMs: 50, notify: true, ...shape });
  const config = {
    ...document,
    groups: document.groups.map((one) => (one.id === "shop" ? { ...one, ...ofShop } : one)),
  };
  const world = new World({ seed: 1, config, loss: 0, delayMs: [1, 2] });
  const clients = new Clients(world);
  const told: Notice[] = [];
  world.receivers.onAttempt = ({ receiver, message }) => {
    if (receiver.id === "chat") told.push(...message.notices);
  };
  const wait = (): void => void world.run(LONG_MS);
  const ask = (wish: "hold" | "resume" | "abort" | "switchover" | "force failover", id = "shop"): void => {
    clients.ask({ wish, group: id, to: siteId("b"), at: "w-c", patient: true });
    wait();
  };
  const group = () => world.processes.find(leads)?.witness?.state.groups["shop"] ?? assert.fail("no leader");
  const end = (): string => `${group().plan?.kind} ${group().plan?.status}, ticket at ${group().ticket.site}`;
  const loseA = (): void => {
    for (const target of ["web", "db"]) world.outside.set(`shop/a/${target}`, "refused");
  };
  wait();
  assert.equal(end(), "initial done, ticket at a");
  return { world, clients, told, wait, ask, group, end, loseA };
}

/** Site a is down, and a hold keeps the group there. */
function heldAtDownSite(shape: Partial<ClusterShape> = {}, ofShop: Partial<GroupConfig> = {}) {
  const one = scene(shape, ofShop);
  one.ask("hold");
  one.loseA();
  one.wait();
  return one;
}

for (const step of ["promote", "route"] as const) {
  test(`a switchover from a site that is down is not rolled back when ${step} fails, and a resume finishes it`, () => {
    const { world, told, ask, group, end } = heldAtDownSite();
    const breakStep = (isBroken: boolean): void => {
      if (step === "route") world.outside.refusesUpdates = isBroken;
      else world.outside.hooks.set(step, isBroken ? "fails" : "works");
    };
    breakStep(true);
    ask("switchover");
    assert.equal(end(), "switchover failed, ticket at b");
    assert.match(
      group().holdReason ?? "",
      /not rolled back, because a was down\. Remove the cause, then resume/,
    );
    assert.ok(told.some(({ event }) => event === "switch_failed"));
    breakStep(false);
    ask("resume");
    assert.match(end(), /done, ticket at b$/);
    assert.equal(world.outside.name("shop")?.site, "b");
  });
}

test("a switchover from a site that is down is still rolled back when its drain fails", () => {
  const { world, told, ask, end } = heldAtDownSite();
  world.outside.hooks.set("drain", "fails");
  ask("switchover");
  assert.equal(end(), "rollback done, ticket at a");
  assert.match(told.map(({ text }) => text).join("\n"), /repeat the switchover with --primary-down/);
});

test("a forced failover moves nothing while the primary is up, and skips every group's drain once it is down", () => {
  const { world, wait, ask, end, loseA } = scene({ groups: 2, together: "with" });
  world.outside.hooks.set("drain", "fails");
  ask("hold");
  ask("force failover");
  assert.equal(end(), "initial done, ticket at a");
  loseA();
  wait();
  ask("force failover");
  assert.equal(end(), "switchover done, ticket at b");
});

test("a forced failover that is repeated after a failed promotion still leaves a site that is down", () => {
  const { world, ask, group, end } = heldAtDownSite();
  world.outside.hooks.set("promote", "fails");
  ask("force failover");
  ask("force failover");
  assert.match(group().holdReason ?? "", /not rolled back, because the old site was down/);
  world.outside.hooks.set("promote", "works");
  ask("force failover");
  assert.deepEqual([end(), group().plan?.leavesDownSite], ["switchover done, ticket at b", true]);
});

const SETS: readonly Partial<ClusterShape>[] = [
  { groups: 1 },
  { groups: 2, together: "with" },
  { groups: 2, together: "chain" },
];

for (const shape of SETS) {
  test(`a forced failover whose fence fails never returns to the dead site: ${JSON.stringify(shape)}`, () => {
    for (let broken = 0; broken < (shape.groups ?? 1); broken++) {
      for (const remedy of ["resume", "force failover"] as const) {
        const { world, ask } = heldAtDownSite({ ...shape, fence: true });
        const ids = world.options.config.groups.map(({ id }) => id);
        const id = ids[broken] ?? "";
        const moved: string[] = [];
        world.watch({
          onEffect: (_, effect) => {
            if (effect.kind === "actuate" && ["promote", "route"].includes(effect.key.step))
              moved.push(`${effect.key.group} at ${effect.plan.to}`);
          },
        });
        world.outside.groupHooks.set(`${id} fence`, "fails");
        ask("force failover");
        const { holdReason } = world.processes.find(leads)?.witness?.state.groups[id] ?? {};
        assert.match(
          holdReason ?? "",
          /a may still serve: make sure that it does not\. Then repair the fence hook, repeat the switchover/,
        );
        assert.ok(!moved.includes(`${id} at b`));
        world.outside.groupHooks.set(`${id} fence`, "works");
        for (const one of remedy === "resume" ? ids : [id]) ask(remedy, one);
        const atB = new Set(ids.map((one) => `${one} at b`));
        assert.deepEqual(new Set(moved), atB, `${remedy} after the fence of ${id} failed`);
        assert.deepEqual(new Set(ids.map((one) => `${one} at ${world.outside.name(one)?.site}`)), atB);
      }
    }
  });
}

/** Site a is down, and the move to b keeps retrying `step`. */
function stuckAt(
  step: "drain" | "fence" | "promote",
  wish: "switchover" | "force failover",
  shape: Partial<ClusterShape> = {},
  onFailure: "retry" | null = null,
) {
  const retry = { limit: 100, backoffMs: 3_000, backoffMaxMs: 3_000 };
  const steps = { [step]: { onFailure, retry, deadlineMs: null } };
  const one = heldAtDownSite({ ...shape, fence: true }, { steps });
  watchDecisions(one.world);
  one.world.outside.groupHooks.set(`shop ${step}`, "fails");
  one.ask(wish);
  assert.match(one.end(), /^switchover running/);
  return one;
}

for (const shape of SETS) {
  test(`an abort takes no group back to a site that is still down: ${JSON.stringify(shape)}`, () => {
    for (const step of ["promote", "fence"] as const) {
      for (const wish of ["force failover", "switchover"] as const) {
        const { world, clients, wait, ask, end } = stuckAt(step, wish, shape);
        for (const { id } of world.options.config.groups) {
          ask("abort", id);
          assert.match(
            JSON.stringify(clients.asked.at(-1)?.answers),
            /too_late.*shop cannot go back to site a/,
            `${wish}, ${step}, ${id}`,
          );
        }
        world.outside.groupHooks.set(`shop ${step}`, "works");
        wait();
        assert.equal(end(), "switchover done, ticket at b");
      }
    }
  });
}

test("a forced failover can be aborted once the old site has recovered", () => {
  const { world, wait, ask, end } = stuckAt("fence", "force failover");
  for (const target of ["web", "db"]) world.outside.set(`shop/a/${target}`, "up");
  wait();
  ask("abort");
  assert.equal(end(), "rollback done, ticket at a");
});

test("a switchover that is stuck draining a dead site can be aborted, and repeated without the drain", () => {
  for (const shape of SETS) {
    const { world, wait, ask, end } = stuckAt("drain", "switchover", shape);
    if (shape.groups === 2) world.outside.set("mail/a/web", "refused");
    wait();
    ask("abort");
    assert.equal(end(), "rollback done, ticket at a");
    ask("force failover");
    assert.equal(end(), "switchover done, ticket at b");
  }
});

test("a forced failover that retries without end can be aborted", () => {
  const { ask, end } = stuckAt("fence", "force failover", {}, "retry");
  ask("abort");
  assert.equal(end(), "rollback done, ticket at a");
});

test("an abort does not take a healthy group away from a partner whose forced failover has failed", () => {
  const retry = { limit: 100, backoffMs: 3_000, backoffMaxMs: 3_000 };
  const steps = { promote: { onFailure: null, retry, deadlineMs: null } };
  const { world, wait, ask, end } = scene({ groups: 2, together: "with" }, { steps });
  ask("hold");
  world.outside.set("mail/a/web", "refused");
  wait();
  world.outside.hooks.set("promote", "fails");
  ask("force failover");
  ask("abort");
  assert.equal(end(), "switchover running, ticket at b");
});

test("a site that is down but was drained gets its traffic back when the fence fails", () => {
  const { world, ask, end } = heldAtDownSite({ fence: true });
  world.outside.hooks.set("fence", "fails");
  ask("switchover");
  assert.equal(end(), "rollback done, ticket at a");
});

test("a drained partner gets its traffic back when the fence of a group without a drain fails", () => {
  const { world, ask } = heldAtDownSite({ fence: true, groups: 2, together: "chain" }, { drain: null });
  world.outside.groupHooks.set("shop fence", "fails");
  ask("switchover");
  const { plan } = world.processes.find(leads)?.witness?.state.groups["mail"] ?? {};
  assert.deepEqual([plan?.kind, plan?.status], ["rollback", "done"]);
});

test("a forced failover whose fence fails is rolled back if the configuration says so", () => {
  const fence = { onFailure: "rollback", retry: null, deadlineMs: null } as const;
  const { world, ask, end } = heldAtDownSite({ fence: true }, { steps: { fence } });
  world.outside.hooks.set("fence", "fails");
  ask("force failover");
  assert.equal(end(), "rollback done, ticket at a");
});

test("a site that goes down only during the switchover is still the way back", () => {
  const { world, ask, group, loseA } = scene();
  ask("hold");
  world.outside.refusesUpdates = true;
  world.watch({
    onEffect: (_, effect) => void (effect.kind === "actuate" && effect.key.step === "drain" && loseA()),
  });
  ask("switchover");
  assert.deepEqual([group().plan?.kind, group().plan?.to], ["rollback", "a"]);
});

test("a site is down for all groups that move together, if it is down for one", () => {
  const { world, ask, end } = heldAtDownSite({ groups: 2, together: "chain" });
  const [, second] = world.options.config.groups;
  world.outside.groupHooks.set(`${second?.id} promote`, "fails");
  ask("switchover");
  assert.equal(end(), "switchover done, ticket at b");
  const { plan, mode } = world.processes.find(leads)?.witness?.state.groups[second?.id ?? ""] ?? {};
  assert.deepEqual([plan?.kind, plan?.status, mode], ["switchover", "failed", "hold"]);
});

test("no group is promoted while a partner's failed drain could still take it back to a site that is down", () => {
  const { world, ask, end } = heldAtDownSite({ groups: 2, together: "with" });
  world.outside.groupHooks.set(`${world.options.config.groups[1]?.id} drain`, "fails");
  const promoted: string[] = [];
  world.watch({
    onEffect: (_, effect) => {
      if (effect.kind === "actuate" && effect.key.step === "promote") promoted.push(effect.plan.to);
    },
  });
  ask("switchover");
  assert.equal(end(), "rollback done, ticket at a");
  assert.deepEqual(new Set(promoted), new Set(["a"]));
});

test("each step that is retried without end notifies", () => {
  const { world, told, wait, loseA } = scene(
    {},
    { steps: { promote: { onFailure: "retry", retry: null, deadlineMs: null } } },
  );
  world.outside.hooks.set("promote", "fails");
  world.outside.refusesUpdates = true;
  loseA();
  wait();
  world.outside.hooks.set("promote", "works");
  wait();
  assert.deepEqual(
    told.flatMap(({ text }) => /stuck: (\w+)/.exec(text)?.[1] ?? []),
    ["promote", "route"],
  );
});

test("a failover that keeps retrying its route notifies once, and goes on when the cause is gone", () => {
  const { world, told, wait, group, end, loseA } = scene();
  world.outside.refusesUpdates = true;
  loseA();
  wait();
  wait();
  assert.equal(end(), "failover running, ticket at b");
  const blocked = told.filter(({ event }) => event === "switch_blocked");
  assert.deepEqual(
    blocked.map(({ text, count }) => [text, count]),
    [
      [
        "shop: the failover to b is stuck: route has failed 5 times, and is tried until it succeeds [dns_refused]: the server refuses updates",
        1,
      ],
    ],
  );
  world.outside.refusesUpdates = false;
  wait();
  assert.deepEqual([end(), group().notedCode], ["failover done, ticket at b", null]);
});
